/** Derives the state of pools, volumes and copies from the hosts' reports. Every host computes the same. */
import { memoized } from '../../crdt/memoized.ts';
import type { HostView } from '../../crdt/model.ts';
import type { Storage } from '../../crdt/objects.ts';
import type { PlanInputs } from '../../crdt/plan.ts';
import type { VolumeCopyRow, PoolRow, IscsiVolumeRow } from './answers.ts';
import { blockFactOf, blockRecords, poolHost, type Volume, type VolumeReport } from './records.ts';
import { envMembers } from '../../daemon/exclusive/members.ts';
import type { NodeApi } from '../../daemon/node-api.ts';
import { hostPaths } from '../../daemon/plan/host-paths.ts';

const storageIn = memoized(({ storage = [] }: PlanInputs) =>
  storage.filter(({ driver }) => driver === 'iscsi'),
);

export function volumeStorage(node: NodeApi): readonly Storage[] {
  const inputs = node.committedPlan()?.inputs;
  return inputs ? storageIn(inputs) : [];
}

/** Returns the address at which this host reaches a pool host. With encryption on, it is in the private network. */
export function portalAddress(node: NodeApi, host: HostView): string | null | undefined {
  return hostPaths({
    self: node.self.host,
    hosts: () => node.hosts(),
    envView: () => node.envView(),
    factOf: (topic, owner) => node.fact(topic, owner),
  })(host)?.hostAddress;
}

export function poolRows(node: NodeApi): readonly PoolRow[] {
  return [...blockRecords(node.envView()).pools].map(([name, { path, sizeBytes }]) => {
    const host = poolHost(node, name);
    const { pools, copies } = blockFactOf(node, host);
    const { freeBytes = 0, error = 'its host has not reported yet' } =
      pools.find((one) => one.name === name) ?? {};
    const away = host === undefined ? 'its host was removed' : 'its host is offline';
    const problem = host?.liveness === 'alive' ? error : away;
    return {
      name,
      host: host?.name ?? '',
      path,
      sizeBytes,
      reservedBytes: copies.reduce((sum, one) => sum + (one.pool === name ? one.sizeBytes : 0), 0),
      freeBytes: problem === '' ? freeBytes : 0,
      problem,
    };
  });
}

export function userOf(
  node: NodeApi,
  name: string,
): (VolumeReport & { readonly host: HostView }) | undefined {
  return envMembers(node)
    .filter(({ liveness }) => liveness !== 'dead')
    .flatMap((host) =>
      blockFactOf(node, host).volumes.flatMap((one) => (one.name === name ? { ...one, host } : [])),
    )
    .toSorted((a, b) => b.epoch - a.epoch)[0];
}

export function volumeRow(node: NodeApi, name: string, volume: Volume): IscsiVolumeRow {
  const user = userOf(node, name);
  const found = volume.copies.map(({ id, pool }) => {
    const host = poolHost(node, pool);
    return { id, pool, host, stored: blockFactOf(node, host).copies.find((one) => one.id === id) };
  });
  const [newest] = found
    .flatMap(({ stored }) => stored ?? [])
    .toSorted((a, b) => b.generation - a.generation);
  const copies = found.map(({ id, pool, host, stored }): VolumeCopyRow => {
    const row = { id, pool, host: host?.name ?? '', isOnline: host?.liveness === 'alive' };
    if (user?.isMounted) {
      if (user.complete.includes(id)) return { ...row, state: 'complete' };
      return { ...row, state: user.rebuilding.includes(id) ? 'rebuilding' : 'behind' };
    }
    if (stored?.isFresh) return { ...row, state: 'fresh' };
    if (newest === undefined || (newest.attached.includes(id) && newest.attached.length > 1))
      return { ...row, state: 'unknown' };
    return { ...row, state: newest.attached.includes(id) ? 'complete' : 'behind' };
  });
  const row = { name, sizeBytes: volume.sizeBytes, host: user?.host.name ?? '', copies };
  if (user === undefined && !isNeeded(node, name, volume))
    return { ...row, state: 'unused', details: '' };
  const why = volume.machine ? 'its host is not running' : `see \`trellis lease show ${name}\``;
  if (user === undefined) return { ...row, state: 'detached', details: why };
  const details = user.problem;
  if (!user.isMounted) return { ...row, state: 'waiting', details };
  if (user.rebuilding.length > 0)
    return { ...row, state: 'rebuilding', details: `${user.percent}% copied` };
  const isWhole = copies.every(({ state }) => state === 'complete');
  return { ...row, state: isWhole ? 'in sync' : 'degraded', details };
}

export function isNeeded(node: NodeApi, name: string, { machine }: Volume): boolean {
  const { storage, metal = {} } = node.envView();
  return machine === undefined
    ? [storage.get(name), ...volumeStorage(node)].some(
        (one) => one?.name === name && one.driver === 'iscsi',
      )
    : `machine/${machine}` in metal;
}

/** Lists the volumes, each with the copies that it has left behind. Copies without a volume form a row of their own. */
export function volumeRows(node: NodeApi): readonly IscsiVolumeRow[] {
  const { volumes, pools } = blockRecords(node.envView());
  if (pools.size + volumes.size === 0) return [];
  const rows = new Map([...volumes].map(([name, one]) => [name, volumeRow(node, name, one)]));
  for (const host of envMembers(node))
    for (const { id, volume: name, pool, sizeBytes } of blockFactOf(node, host).copies) {
      const unused = { name, sizeBytes, state: 'unused', host: '', details: '' } as const;
      const row = rows.get(name) ?? { ...unused, copies: [] };
      if (row.copies.some((one) => one.id === id)) continue;
      const isOnline = host.liveness === 'alive';
      const left = { id, pool, host: host.name, isOnline, state: 'left' } as const;
      rows.set(name, { ...row, copies: [...row.copies, left] });
    }
  return [...rows.values()];
}

export function lacksCopy({ name, state, copies }: IscsiVolumeRow, node: NodeApi): boolean {
  const wanted = node.envView().storage.get(name)?.copies ?? 2;
  const complete = copies.filter((one) => one.state === 'complete');
  return state === 'degraded' || (state === 'in sync' && complete.length < wanted);
}
