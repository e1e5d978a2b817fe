/** Checks for `doctor` that this host can reach each pool, also with packets of full size. */
import { connect } from 'node:net';
import { bad, good, type CheckResult, type NamedCheck } from '../../daemon/sdk/health.ts';
import type { NodeApi } from '../../daemon/sdk/cluster.ts';
import { poolHost } from './records.ts';
import { iscsiPort } from './schema.ts';
import { poolRows, portalAddress } from './status.ts';

const [headerBytes, paddingBytes, timeoutMs] = [48, 8_000, 3_000];
const loginOpcode = 0x43;

export function poolChecks(node: NodeApi): readonly NamedCheck[] {
  return poolRows(node).flatMap(({ name, problem }): NamedCheck[] => {
    const address = problem === '' && portalAddress(node, poolHost(node, name)!);
    return address ? [[`pool ${name}`, () => checkPortal(address)]] : [];
  });
}

/** Sends a padded login request without a name, which the target rejects only after it has received all of it. */
function checkPortal(address: string): Promise<CheckResult> {
  const request = Buffer.alloc(headerBytes + paddingBytes);
  request.writeUInt8(loginOpcode);
  request.writeUInt32BE(paddingBytes, 4);
  const portal = `${address}:${iscsiPort}`;
  let result = bad(`cannot connect to ${portal}`, `open ${iscsiPort}/tcp on the pool's host`);
  let isConnected = false;
  const socket = connect({ host: address, port: iscsiPort, timeout: timeoutMs }, () => {
    result = bad(
      `${portal} accepts connections, but does not respond to large packets`,
      'set the same MTU on both hosts and on the switches between them',
    );
    isConnected = true;
    socket.write(request);
  });
  return new Promise<CheckResult>((resolve) => {
    socket.on('data', () => resolve(good(`${portal} responds to large packets`)));
    socket.on('timeout', () => resolve(result));
    // tgt closes every connection while it has no targets.
    for (const event of ['error', 'close'])
      socket.on(event, () =>
        resolve(isConnected ? good(`${portal} is reachable, and exports no volume yet`) : result),
      );
  }).finally(() => socket.destroy());
}
