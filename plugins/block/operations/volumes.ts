/** Creates, grows and repairs volumes. */
import type { DesiredFile } from '../../../crdt/file/desired-file.ts';
import { volumeBytes } from '../../../crdt/kinds/storage.ts';
import { nodeOf } from '../../../daemon/operations/operation.ts';
import type { OperationHooks } from '../../../daemon/operations/operation-hooks.ts';
import type { Operation, OperationContext } from '../../../daemon/operations/operation.ts';
import type { BlockAnswer } from '../answers.ts';
import commands from '../commands.ts';
import { formatSize } from '../format.ts';
import { newId, onPoolHost, pickPools, reserve } from '../offers.ts';
import { blockPut, blockRecords, freeStepBytes, type Volume } from '../records.ts';
import { poolRows, userOf, volumeRow } from '../status.ts';
import { findVolume, save, sizeOf, untilComplete } from './common.ts';
import { refuse } from '../../../daemon/base/errors.ts';
import type { NodeApi } from '../../../daemon/node-api.ts';
import { callOf } from '../../../daemon/commands/call.ts';
import { findHost } from '../../../daemon/operations/find-host.ts';
import { handle, type ParamsOf } from '../../../daemon/operations/handle.ts';
import { pollUntil } from '../../../daemon/operations/until.ts';

type Params<Name extends keyof typeof commands> = ParamsOf<(typeof commands)[Name]>;
type StorageSpec = NonNullable<DesiredFile['storage']>[number];

export function volumeOperations(): readonly Operation[] {
  return [
    handle(commands['storage grow'], grow),
    handle(commands['storage repair'], repair),
    handle(commands['pool accept'], acceptCopy),
  ];
}

/** Adds the volumes of a file's storage to its edit, and reserves their space before it is written. */
export const prepareApply: NonNullable<OperationHooks['prepareApply']> = (context, file) => {
  const node = nodeOf(context);
  const planned = new Map<string, number>();
  const changes = (file.storage ?? []).flatMap((spec) => {
    refuseChange(node, spec);
    if (spec.driver !== 'iscsi') return [];
    const { name, sizeBytes = 0, copies: count = 2 } = spec;
    const known = blockRecords(node.envView()).volumes.get(name);
    if (known !== undefined)
      return known.sizeBytes >= sizeBytes
        ? []
        : { name, volume: grown(node, name, sizeBytes), isNew: false };
    if (count === 1)
      context.progress(`warning: volume ${name} has one copy, and fails with its pool`);
    const copies = pickPools(node, { name, sizeBytes, count }, planned);
    return { name, volume: { id: newId(), sizeBytes, copies }, isNew: true };
  });
  const write = async (): Promise<void> => {
    for (const { name, volume, isNew } of changes)
      await reserve(context, [name, volume], volume.copies, { isNew, isFresh: isNew });
  };
  const puts = changes.map(({ name, volume }) => blockPut('volumes', name, volume));
  return Promise.resolve(changes.length === 0 ? null : { puts, write });
};

function refuseChange(node: NodeApi, { name, driver, sizeBytes = 0, path }: StorageSpec): void {
  const before = node.envView().storage.get(name);
  if (before === undefined || (before.driver !== 'iscsi' && driver !== 'iscsi')) return;
  if (before.driver !== driver || before.path !== path)
    refuse(
      `the driver and the path of storage ${name} cannot change, because its data would not move`,
      'create a storage with another name, and copy the data',
    );
  if (sizeBytes < before.sizeBytes!)
    refuse(
      `volume ${name} cannot shrink`,
      `set its size to at least ${formatSize(before.sizeBytes!)}`,
    );
}

function grown(node: NodeApi, name: string, sizeBytes: number): Volume {
  const volume = findVolume(node, name);
  const { state } = volumeRow(node, name, volume);
  if (sizeBytes > volumeBytes.max || sizeBytes < volume.sizeBytes)
    refuse(
      `volume ${name} has ${formatSize(volume.sizeBytes)}, and cannot have ${formatSize(sizeBytes)}`,
      `choose a larger size, up to ${formatSize(volumeBytes.max)}`,
    );
  if (['degraded', 'rebuilding', 'waiting'].includes(state))
    refuse(`volume ${name} is ${state}`, 'grow it when `trellis pool ls` shows it in sync');
  const full = poolRows(node).find(
    (row) =>
      volume.copies.some(({ pool }) => pool === row.name) &&
      row.freeBytes + freeStepBytes <= sizeBytes - volume.sizeBytes,
  );
  if (full)
    refuse(
      `volume ${name} cannot grow to ${formatSize(sizeBytes)} (pool ${full.name}: ${full.problem || `only ${formatSize(full.freeBytes)} is free`})`,
      'see `trellis pool ls`',
    );
  return { ...volume, sizeBytes };
}

async function grow(
  context: OperationContext,
  { name, size, dryRun, timeoutMs }: Params<'storage grow'>,
): Promise<BlockAnswer> {
  const node = nodeOf(context);
  const before = findVolume(node, name).sizeBytes;
  const sizeBytes = size.startsWith('+') ? before + sizeOf(size.slice(1)) : sizeOf(size);
  const volume = grown(node, name, sizeBytes);
  const [from, to] = [formatSize(before), formatSize(sizeBytes)];
  if (dryRun) return { plan: [`grow ${name} from ${from} to ${to}; this cannot be undone`] };
  const isInUse = userOf(node, name) !== undefined;
  await reserve(context, [name, volume], volume.copies, { isNew: false, isFresh: false });
  await save(context, `grow volume ${name} to ${to}`, [blockPut('volumes', name, volume)]);
  if (!isInUse) return { plan: [`reserved ${to} for ${name}, which grows when it is next used`] };
  await pollUntil(context, {
    timeoutMs,
    check: () => (userOf(node, name)?.sizeBytes ?? 0) >= sizeBytes || null,
    timedOut: () => ({ what: `growing ${name}`, todo: 'it continues; check `trellis pool ls`' }),
  });
  return { plan: [`${name} now has ${to}`] };
}

async function repair(
  context: OperationContext,
  { name, dryRun, wait, timeoutMs }: Params<'storage repair'>,
): Promise<BlockAnswer> {
  const node = nodeOf(context);
  const storage = node.envView().storage.get(name);
  // A storage has no volume yet if it was copied from another environment.
  const isFresh = storage?.driver === 'iscsi' && !blockRecords(node.envView()).volumes.has(name);
  const before = isFresh
    ? { id: newId(), sizeBytes: storage.sizeBytes!, copies: [] }
    : findVolume(node, name);
  const { state, copies } = volumeRow(node, name, before);
  const areFresh = copies.every((one) => one.state === 'fresh' && one.isOnline);
  if (state === 'detached' && copies.length > 0 && areFresh)
    return { plan: [`${name} has not been used yet, and needs no repair`] };
  if (!isFresh && (state === 'waiting' || !copies.some((one) => one.state === 'complete')))
    refuse(
      `volume ${name} has no copy that is known to be complete`,
      `start its pool hosts, or accept one copy with \`trellis storage init ${name} --on HOST\``,
    );
  const lost = copies.filter(
    (one) => one.state === 'behind' && (state !== 'detached' || !one.isOnline),
  );
  const beside = before.copies.filter(({ id }) => lost.every((one) => one.id !== id));
  const count = (storage?.copies ?? 2) - beside.length;
  if (count <= 0) return { plan: [`${name} is ${state}, and needs no repair`] };
  const excludes = (pool: string) =>
    lost.some((one) => one.pool === pool) ? 'it has the lost copy' : null;
  const added = pickPools(node, { name, sizeBytes: before.sizeBytes, count, beside, excludes });
  const plan = [
    ...lost.map(({ pool }) => `stop using the copy of ${name} in pool ${pool}`),
    ...added.map(({ pool }) => `create a copy of ${name} in pool ${pool}`),
  ];
  if (dryRun) return { plan };
  const volume = { ...before, copies: [...beside, ...added] };
  await reserve(context, [name, volume], added, { isNew: true, isFresh });
  await save(context, `repair volume ${name}`, [blockPut('volumes', name, volume)]);
  if (!wait) return { plan: [`${name} is getting a new copy; follow it with \`trellis pool ls\``] };
  for (const { id } of added) await untilComplete(context, name, id, timeoutMs);
  return { plan: [`${name} is in sync`] };
}

/** `trellis storage init` for a volume: continues with the copy on one host, although another may be newer. */
async function acceptCopy(
  context: OperationContext,
  { name, dryRun, ...given }: Params<'pool accept'>,
): Promise<BlockAnswer> {
  const node = nodeOf(context);
  const host = findHost(node, given.host);
  const volume = findVolume(node, name);
  const { state, copies } = volumeRow(node, name, volume);
  if (userOf(node, name)?.isMounted)
    refuse(`volume ${name} is ${state}`, 'it needs no help to start');
  const pools = poolRows(node).flatMap((one) => (one.host === host.name ? one.name : []));
  const kept =
    volume.copies.find(({ pool }) => pools.includes(pool)) ??
    refuse(
      `${host.name} has no copy of ${name}`,
      `choose ${copies.map((one) => one.host).join(' or ')}`,
    );
  const plan = [
    `start ${name} from its copy on ${host.name}, and lose any writes that only another copy has`,
    `keep other copies unused; afterward, run \`trellis storage repair ${name}\``,
  ];
  if (dryRun) return { plan };
  // The others leave the volume first, or one that returns in between could be overwritten.
  await save(context, `start volume ${name} from ${host.name}`, [
    blockPut('volumes', name, { ...volume, copies: [kept] }),
  ]);
  await onPoolHost(context, kept.pool, callOf('pool/accept-copy', { copy: kept.id })).catch(
    async (error: unknown) => {
      await save(context, `keep the copies of volume ${name}`, [blockPut('volumes', name, volume)]);
      throw error;
    },
  );
  return { plan };
}
