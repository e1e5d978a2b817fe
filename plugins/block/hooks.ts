/** Makes volumes part of `apply`, and reports the problems of pools and volumes. */
import { listed } from '../../crdt/listed.ts';
import type { HostView } from '../../crdt/model.ts';
import { type Symptom, objectRefs } from '../../daemon/base/problem.ts';
import { defineHooks } from '../../daemon/operations/operation-hooks.ts';
import type { IscsiVolumeRow } from './answers.ts';
import { prepareApply } from './operations/volumes.ts';
import { volumeProtection } from './protection.ts';
import { lacksCopy, poolRows, userOf, volumeRows, portalAddress } from './status.ts';
import { refuse } from '../../daemon/base/errors.ts';
import { soleVolumeCopies } from './sole-copies.ts';
import { poolHost } from './records.ts';
import { connect } from 'node:net';
import { iscsiPort } from './schema.ts';
import type { NodeApi } from '../../daemon/node-api.ts';
import { pollUntil } from '../../daemon/operations/until.ts';
import { bad, good, type CheckResult, type NamedCheck } from '../../daemon/health/check-result.ts';

const [headerBytes, paddingBytes, timeoutMs] = [48, 8_000, 3_000];
const loginOpcode = 0x43;

function volumesOn(node: NodeApi, { name }: HostView): readonly string[] {
  return volumeRows(node).flatMap((row) =>
    row.copies.some(({ host, state }) => host === name && state !== 'left') ? row.name : [],
  );
}

function volumeProblems(
  isWanted: (row: IscsiVolumeRow, node: NodeApi) => boolean,
  text: (row: IscsiVolumeRow) => string,
  todo: (name: string) => string,
): (node: NodeApi) => readonly Symptom[] {
  return (node) =>
    volumeRows(node)
      .filter((row) => isWanted(row, node))
      .map((row) => ({
        subject: `volume ${row.name}`,
        text: `volume ${row.name} ${text(row)}${row.details && `: ${row.details}`}`,
        todo: todo(row.name),
      }));
}

export default defineHooks({
  prepareApply,
  doctorChecks: poolChecks,
  protection: volumeProtection,
  waitUntilReady: async (context, { storage = [] }, timeoutMs) => {
    const names = storage.flatMap(({ name, driver }) => (driver === 'iscsi' ? name : []));
    const pending = () => names.find((name) => userOf(context.node!, name)?.isMounted !== true);
    if (names.length > 0)
      await pollUntil(context, {
        timeoutMs,
        check: () => pending() === undefined || null,
        timedOut: () => ({ what: `mounting volume ${pending()}`, todo: 'check `trellis pool ls`' }),
      });
  },
  // The data does not go back with an undo, so the list of its copies must not either.
  beforeEdit: ({ editing }, edit) => {
    if (editing?.call !== 'history/undo' && editing?.call !== 'operator/revert') return edit;
    const puts = edit.puts.filter(
      ({ object, pointer }) => object !== 'settings' || !/^\/(volumes|pools)\//.test(pointer),
    );
    if (puts.length === 0 && edit.puts.length > 0)
      refuse('a change of a pool or volume cannot be undone', 'see `trellis help pool`');
    return { ...edit, puts };
  },
  checks: [
    {
      code: 'volume-waiting',
      find: volumeProblems(
        ({ state, details }) => state === 'waiting' && details !== '',
        () => 'cannot start',
        (name) =>
          `start its pool hosts, or accept a possible loss with \`trellis storage init ${name} --on HOST\``,
      ),
    },
    {
      code: 'volume-degraded',
      find: volumeProblems(
        lacksCopy,
        () => 'is missing a copy',
        (name) => `bring its pool back, or run \`trellis storage repair ${name}\``,
      ),
    },
    {
      code: 'volume-unused',
      find: volumeProblems(
        ({ state, copies }) => state === 'unused' || copies.some((one) => one.state === 'left'),
        () => 'has unused copies',
        (name) => `free their space with \`trellis pool discard ${name}\``,
      ),
    },
    {
      code: 'pool-failed',
      find: (node) =>
        poolRows(node)
          .filter(({ problem }) => problem !== '')
          // An offline host has its own alert.
          .filter(({ name }) => (poolHost(node, name)?.liveness ?? 'alive') === 'alive')
          .map(({ name, host, problem }) => ({
            subject: `pool ${name}`,
            objects: objectRefs('host', host ? [host] : []),
            text: `pool ${name} is unusable: ${problem}`,
            todo: `remove the cause, or run \`trellis pool rm ${name}\``,
          })),
    },
  ],
  backgroundWork: (node) =>
    volumeRows(node)
      .filter(({ state }) => state === 'rebuilding')
      .map(({ name, details }) => ({
        kind: 'storage',
        name,
        summary: `a copy of volume ${name} is being rebuilt`,
        details,
      })),
  soleCopies: soleVolumeCopies,
  beforeHostRemoval: ({ node }, host) => ({
    puts: [],
    warnings: volumesOn(node!, host).map(
      (name) =>
        `volume ${name} loses its copy on ${host.name}; replace it with \`trellis storage repair ${name}\``,
    ),
  }),
  beforeLeave: (node) => {
    const self = node.hosts().find(({ id }) => id === node.self.host);
    const names = self ? volumesOn(node, self) : [];
    if (names.length > 0)
      refuse(`this host has copies of ${listed(names)}`, 'move them first with `trellis pool rm`');
  },
});

/** Checks for `doctor` that this host can reach each pool, also with packets of full size. */
function poolChecks(node: NodeApi): readonly NamedCheck[] {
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
