/** `trellis pool …`: adds, lists and removes pools, and implements the calls that act on a pool's own host. */
import { z } from 'zod';
import { volumeBytes } from '../../../crdt/kinds/storage.ts';
import type { HostView } from '../../../crdt/model.ts';
import { isRented } from '../../../crdt/rented-hosts.ts';
import { pathsOverlap, storagePathProblem } from '../../../crdt/storage-path.ts';
import { ClusterError, refuse } from '../../../daemon/base/errors.ts';
import { nodeOf } from '../../../daemon/operations/operation.ts';
import type { Operation, OperationContext } from '../../../daemon/operations/operation.ts';
import { defaultPoolDirectory } from '../../storage-api.ts';
import type { BlockAnswer, PoolRow } from '../answers.ts';
import commands from '../commands.ts';
import { formatSize } from '../format.ts';
import { prepareDirectory, prepareDisk } from '../host/prepare-pool.ts';
import { onPoolHost, pickPools, reserve } from '../offers.ts';
import { blockPut, blockRecords, poolHost } from '../records.ts';
import { poolRows, volumeRow, volumeRows } from '../status.ts';
import { blockKey, explained, findVolume, save, sizeOf, untilComplete } from './common.ts';
import { timeoutFactor } from '../../../daemon/base/timeout-factor.ts';
import type { NodeApi } from '../../../daemon/node-api.ts';
import { callOf, type CallParams } from '../../../daemon/commands/call.ts';
import { findHost, runOn } from '../../../daemon/operations/find-host.ts';
import { handle, type ParamsOf } from '../../../daemon/operations/handle.ts';
import { pollUntil } from '../../../daemon/operations/until.ts';
import type { HostTools } from '../../../daemon/operations/tools.ts';

type Params<Name extends keyof typeof commands> = ParamsOf<(typeof commands)[Name]>;

export function poolOperations(tools: HostTools): readonly Operation[] {
  const server = async () => (await tools.plugin(blockKey).load()).pools;
  const done = (what: string, work: Promise<void>) => explained(what, work).then(() => null);
  const [id, name] = [z.string().regex(/^[0-9a-f]{12}$/), z.string().regex(/^[a-z0-9._-]{1,80}$/)];
  return [
    handle(commands['pool ls'], (context, given) => {
      const node = nodeOf(context, given);
      return { pools: poolRows(node), volumes: volumeRows(node) };
    }),
    handle(commands['pool add'], addPool),
    handle(commands['pool rm'], removePool),
    handle(commands['pool discard'], discard),
    handle(commands['pool prepare'], (_, { path, disk, fingerprint, dryRun }) => {
      const problem = path === undefined ? null : storagePathProblem(path);
      if (problem !== null) throw new ClusterError('INVALID', { reason: `--path ${problem}` });
      return explained(
        'cannot add the pool',
        disk === undefined
          ? prepareDirectory(path ?? defaultPoolDirectory, dryRun)
          : prepareDisk(disk, dryRun ? undefined : fingerprint),
      );
    }),
    handle(commands['pool reserve'], {
      params: {
        pool: name,
        volume: name,
        volumeId: id,
        sizeBytes: z.int().min(volumeBytes.min).max(volumeBytes.max),
        isFresh: z.boolean(),
        cloneOf: id.optional(),
        isSourceInUse: z.boolean().default(false),
      },
      privilege: ({ cloneOf }) => (cloneOf === undefined ? null : "copy a host's disk"),
      run: async (_, given) => await done(`pool ${given.pool}`, (await server()).reserve(given)),
    }),
    handle(commands['pool delete-copy'], async (_, { copy }) =>
      done('cannot delete the copy', (await server()).discard(copy)),
    ),
    handle(commands['pool accept-copy'], async (_, { copy }) =>
      done('cannot use the copy', (await server()).accept(copy)),
    ),
  ];
}

/** Validates where a pool is to be. Without a path or a disk, it is in the default directory. */
function placeOf(
  node: NodeApi,
  host: HostView,
  given: Params<'pool add'>,
): { disk: string | undefined; path: string | undefined; own: readonly PoolRow[] } {
  const { volumes } = blockRecords(node.envView());
  const disk = given.erase ?? given.disk;
  const isMixed = disk !== (given.disk ?? disk) || (disk && given.path);
  if (isMixed || (disk ?? given.size) === undefined)
    throw new ClusterError('USAGE', {
      reason: 'give --size, optionally with --path, or name one disk with --disk or --erase',
      command: 'pool add',
    });
  if (
    isRented(host) ||
    volumes.values().some((one) => one.machine && one.machine === host.meta['machine'])
  )
    refuse(`${host.name} is rented or diskless`, 'choose a permanent host with its own disk');
  const own = poolRows(node).filter((one) => one.host === host.name);
  // Without a place, the command resizes the host's only pool.
  const [only] = disk === undefined && own.length === 1 ? own : [];
  const path = given.path?.replace(/(?<=.)\/+$/, '') ?? only?.path;
  const outer = own.find(
    (one) => path !== undefined && one.path !== path && pathsOverlap(one.path, path),
  );
  if (outer) refuse(`${path} overlaps pool ${outer.name}`, 'choose another --path');
  return { disk, path, own };
}

async function addPool(context: OperationContext, given: Params<'pool add'>): Promise<BlockAnswer> {
  const node = nodeOf(context);
  const host = findHost(node, given.host);
  const { pools } = blockRecords(node.envView());
  const { disk, path, own } = placeOf(node, host, given);
  const wantedBytes = given.size === undefined ? undefined : sizeOf(given.size);
  const prepare = (more: CallParams<'pool/prepare'>) =>
    runOn(context, host, callOf('pool/prepare', { path, disk, ...more }));
  const found = await prepare({ dryRun: true });
  if (found.disk?.isEmpty === false && given.erase === undefined)
    refuse(
      `disk ${found.disk.id} holds data: ${found.disk.contents}`,
      `to destroy it, use --erase ${found.disk.id}`,
    );
  const known = own.find((one) => one.path === found.path);
  const names = Array.from(
    { length: pools.size + 1 },
    (_, n) => `${host.name}${n ? `.${n + 1}` : ''}`,
  );
  const name = known?.name ?? names.find((one) => !pools.has(one))!;
  const [least, most] = [known?.reservedBytes ?? 0, (known?.reservedBytes ?? 0) + found.freeBytes];
  if (wantedBytes !== undefined && (wantedBytes < least || wantedBytes > most))
    refuse(
      `pool ${name} cannot have ${formatSize(wantedBytes)}: ${formatSize(least)} is reserved, and ${formatSize(found.freeBytes)} more is free in ${found.path}`,
      'choose another --size',
    );
  const put = (sizeBytes: number) => [
    blockPut('pools', name, { host: host.id, path: found.path, sizeBytes }),
  ];
  await save(context, `add pool ${name}`, put(wantedBytes ?? most), true);
  if (given.dryRun) {
    const offer = known
      ? `resize pool ${name} from ${formatSize(known.sizeBytes)} to ${formatSize(wantedBytes ?? most)}`
      : `offer ${formatSize(wantedBytes ?? most)} in ${found.path} on ${host.name} as pool ${name}, which installs tgt`;
    if (!found.disk) return { plan: [offer] };
    const { id, contents } = found.disk;
    return { plan: [`format disk ${id} of ${host.name} (${contents})`, offer] };
  }
  const sizeBytes = wantedBytes ?? Infinity;
  const { freeBytes } = await prepare({ fingerprint: found.disk?.fingerprint });
  await save(context, `add pool ${name}`, put(Math.floor(Math.min(sizeBytes, least + freeBytes))));
  const row = () => poolRows(node).find((one) => one.name === name)!;
  context.progress(`starting tgt on ${host.name}`);
  await pollUntil(context, {
    timeoutMs: 300_000 * (timeoutFactor() ?? 1),
    check: () => row().problem === '' || null,
    timedOut: () => ({ what: `pool ${name} (${row().problem})`, todo: 'check `trellis pool ls`' }),
  });
  return { plan: [`pool ${name} offers ${formatSize(row().sizeBytes)} in ${found.path}`] };
}

async function removePool(
  context: OperationContext,
  { pool, dryRun, timeoutMs }: Params<'pool rm'>,
): Promise<BlockAnswer> {
  const node = nodeOf(context);
  const { pools, volumes } = blockRecords(node.envView());
  const record = pools.get(pool);
  if (record === undefined)
    throw new ClusterError('NOT_FOUND', { kind: 'pool', name: pool, list: 'trellis pool ls' });
  const planned = new Map<string, number>();
  const moves = [...volumes].flatMap(([name, volume]) => {
    const beside = volume.copies.filter((one) => one.pool !== pool);
    if (beside.length === volume.copies.length) return [];
    const { state } = volumeRow(node, name, volume);
    if (['waiting', 'detached', 'unused'].includes(state))
      refuse(
        `volume ${name} is ${state}, so its copy cannot move`,
        state === 'unused'
          ? `delete it with \`trellis pool discard ${name}\`, or apply its file again`
          : 'start a host that uses it',
      );
    // An interrupted removal has already added the new copy.
    const count = Math.max(0, (node.envView().storage.get(name)?.copies ?? 2) - beside.length);
    const excludes = (other: string) => (other === pool ? 'it is being removed' : null);
    const wanted = { name, sizeBytes: volume.sizeBytes, count, beside, excludes };
    return { name, added: pickPools(node, wanted, planned) };
  });
  const lines = moves.flatMap(({ name, added }) =>
    added.map((one) => `copy ${name} to pool ${one.pool}`),
  );
  if (dryRun) return { plan: [...lines, `remove pool ${pool}`] };
  for (const { name, added } of moves) {
    const before = findVolume(node, name);
    await reserve(context, [name, before], added, { isNew: true, isFresh: false });
    const copies = [...before.copies, ...added];
    await save(context, `copy volume ${name}`, [blockPut('volumes', name, { ...before, copies })]);
    const staying = copies.filter((one) => one.pool !== pool);
    for (const { id } of staying) await untilComplete(context, name, id, timeoutMs);
    const after = blockPut('volumes', name, { ...findVolume(node, name), copies: staying });
    await save(context, `move volume ${name} out of pool ${pool}`, [after]);
    if (poolHost(node, pool)?.liveness === 'alive')
      for (const { id } of copies.filter((one) => one.pool === pool))
        await onPoolHost(context, pool, callOf('pool/delete-copy', { copy: id }));
  }
  await save(context, `remove pool ${pool}`, [blockPut('pools', pool, null)]);
  return { plan: [`removed pool ${pool}; ${record.path} and its disk stay as they are`] };
}

async function discard(
  context: OperationContext,
  { name, dryRun }: Params<'pool discard'>,
): Promise<BlockAnswer> {
  const node = nodeOf(context);
  const row = volumeRows(node).find((one) => one.name === name);
  if (row === undefined)
    throw new ClusterError('NOT_FOUND', { kind: 'iSCSI volume', name, list: 'trellis pool ls' });
  const copies = row.copies.filter(({ state }) => row.state === 'unused' || state === 'left');
  if (copies.length === 0)
    refuse(`volume ${name} is still needed`, 'remove its storage or its diskless host first');
  const line = (verb: string) =>
    copies.map(({ pool, isOnline }) =>
      isOnline
        ? `${verb} the copy of ${name} in pool ${pool}`
        : `pool ${pool} is offline, and keeps its copy until you run this again`,
    );
  if (dryRun) return { plan: line('permanently delete') };
  if (row.state === 'unused')
    await save(context, `discard volume ${name}`, [blockPut('volumes', name, null)]);
  for (const { id, pool, isOnline } of copies)
    if (isOnline) await onPoolHost(context, pool, callOf('pool/delete-copy', { copy: id }));
  return { plan: line('deleted') };
}
