/** Implements `trellis forward`. Each connection looks for an instance again, so the port follows its service. */
import { once } from 'node:events';
import { createServer, type AddressInfo, type Socket } from 'node:net';
import { pipeline } from 'node:stream/promises';
import { exchange } from './exchange.ts';
import { buffer } from 'node:stream/consumers';
import { ClusterError, refuse, reasonOf } from '../../../daemon/sdk/basics.ts';
import { plainText } from '../../../daemon/sdk/commands.ts';
import type { Run } from '../../../daemon/sdk/cli.ts';

export async function run(run: Run): Promise<number> {
  const {
    service,
    ports,
    address = '127.0.0.1',
  } = run.params as { service: string; ports: string; address?: string };
  const [, local, target = '0'] = /^(?:(\d+):)?(\d+)$/.exec(ports) ?? [];
  if (Number(target) === 0 || Math.max(Number(target), Number(local ?? 0)) > 65_535)
    throw new ClusterError('USAGE', {
      reason: `${ports} is not a port such as 5432 or 8080:80`,
      command: 'forward',
    });
  const transfer = { service, transfer: 'connect', target } as const;
  await buffer(exchange(run, { ...transfer, transfer: 'probe' }));
  const serve = (socket: Socket): void => {
    const input = socket.iterator({ destroyOnReturn: false }) as AsyncIterable<Buffer>;
    socket.on('error', () => socket.destroy());
    pipeline(exchange(run, transfer, input), socket).then(
      () => socket.destroySoon(),
      (error: unknown) => run.terminal.note(plainText(`a connection ended: ${reasonOf(error)}`)),
    );
  };
  const server = createServer({ allowHalfOpen: true, noDelay: true }, serve);
  await once(server.listen(Number(local ?? target), address), 'listening').catch((error: unknown) =>
    refuse(
      reasonOf(error),
      `choose another local port, as in \`trellis forward ${service} 0:${target}\``,
    ),
  );
  const { port } = server.address() as AddressInfo;
  const text = `forwarding ${address}:${port} to port ${target} of ${service}; press Ctrl-C to stop`;
  run.terminal.out(`${run.options.isJson ? JSON.stringify({ address, port }) : text}\n`);
  await once(server, 'close');
  return 0;
}
