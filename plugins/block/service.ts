/** What other plugins use: the state of a volume, and creating, cloning and opening the volumes of diskless hosts. */
import type { LeafPut } from '../../crdt/document/leaves.ts';
import { volumeBytes } from '../../crdt/kinds/storage.ts';
import type { EnvView, HostView } from '../../crdt/model.ts';
import { listed } from '../../crdt/listed.ts';
import { nodeOf, type OperationContext } from '../../daemon/operations/operation.ts';
import type { HostContext } from '../../daemon/process/plugin.ts';
import type { IscsiVolumeRow } from './answers.ts';
import type { OpenCopy } from './attachment.ts';
import { chooseCopies } from './choose-copies.ts';
import { formatSize } from './format.ts';
import { createOptions } from './host/raid-array.ts';
import { newId, pickPools, reserve, type CopiesWanted } from './offers.ts';
import { blockKey, sizeOf } from './operations/common.ts';
import {
  blockFactOf,
  blockPut,
  blockRecords,
  poolHost,
  type Volume,
  type VolumeCopy,
} from './records.ts';
import { iscsiPort } from './schema.ts';
import { volumeRow, volumeRows } from './status.ts';
import { refuse } from '../../daemon/base/errors.ts';
import type { NodeApi } from '../../daemon/node-api.ts';
import type { HostTools } from '../../daemon/operations/tools.ts';

/** Two system partitions, and room for Trellis and some images. */
const rootBytesMin = 8 * 2 ** 30;

export function volumeNamed(node: NodeApi, name: string): IscsiVolumeRow | undefined {
  const volume = blockRecords(node.envView()).volumes.get(name);
  return volume && volumeRow(node, name, volume);
}

/** Returns why a host must not reboot for an update, or null. For a volume with only one copy, no time is better. */
export function soleCopyBlocker(node: NodeApi, host: HostView): string | null {
  const found = volumeRows(node).find(({ state, copies }) => {
    const complete = copies.filter((one) => one.state === 'complete');
    const isOnly = complete.length === 1 && complete[0]!.host === host.name;
    return isOnly && (state === 'degraded' || state === 'rebuilding');
  });
  return found ? `it has the only complete copy of volume ${found.name}` : null;
}

export interface RootVolumePlan {
  readonly name: string;
  readonly text: string;
  readonly put: LeafPut;
  /** Reserves the space. Call it before `put` is written. */
  reserve(): Promise<void>;
}

interface RootVolumeWanted {
  readonly host: string;
  readonly machine: string;
  /** The size as the operator typed it, or the host to clone. */
  readonly from: string | HostView;
  /** Whether the machine can reach a pool host without a router. */
  readonly isNear: (host: HostView) => boolean;
  /** The bytes that the same command takes from each pool. */
  readonly planned: Map<string, number>;
}

export function planRootVolume(
  tools: HostTools,
  context: OperationContext,
  { host, machine, from, isNear, planned }: RootVolumeWanted,
): RootVolumePlan {
  const node = nodeOf(context);
  const name = `${host}.root`;
  if (blockRecords(node.envView()).volumes.has(name))
    refuse(
      `volume ${name} already exists`,
      `choose another --name, or remove its host or machine and run \`trellis pool discard ${name}\``,
    );
  const source = typeof from === 'string' ? null : cloneSource(context, from);
  const sizeBytes = source?.volume.sizeBytes ?? sizeOf(from as string);
  if (sizeBytes < rootBytesMin || sizeBytes > volumeBytes.max)
    refuse(`a diskless host cannot have ${formatSize(sizeBytes)}`, 'choose a size from 8Gi to 4Ti');
  const excludes = (pool: string): string | null =>
    isNear(poolHost(node, pool)!) ? null : "it is outside the machine's subnet";
  const excludesFirst = (pool: string): string | null =>
    source && !source.copies.has(pool) ? 'it has no complete copy to clone' : excludes(pool);
  const pick = (wanted: Omit<CopiesWanted, 'name' | 'sizeBytes'>): VolumeCopy[] =>
    pickPools(node, { name, sizeBytes, ...wanted }, planned);
  const first = pick({ count: source ? 1 : 2, excludes: excludesFirst });
  const rest = pick({ count: 2 - first.length, beside: first, excludes });
  const volume = { id: newId(), sizeBytes, copies: [...first, ...rest], machine };
  return {
    name,
    text: `a ${source ? `clone of ${source.name}` : `volume of ${formatSize(sizeBytes)}`} in pools ${listed(volume.copies.map(({ pool }) => pool))}`,
    put: blockPut('volumes', name, volume),
    reserve: async () => {
      const isSourceInUse = source !== null && source.host.liveness !== 'dead';
      if (isSourceInUse)
        await (await tools.plugin(blockKey).load()).flush(source.host.id, source.volume.machine!);
      const cloneOf = source?.copies.get(first[0]!.pool);
      const how = { isNew: true, isFresh: !source, cloneOf, isSourceInUse };
      await reserve(context, [name, volume], first, how);
      await reserve(context, [name, volume], rest, { isNew: true, isFresh: false });
    },
  };
}

/** Finds a host's volume, and the copies that may be cloned, by pool. */
function cloneSource(
  context: OperationContext,
  host: HostView,
): { name: string; volume: Volume; host: HostView; copies: ReadonlyMap<string, string> } {
  const node = nodeOf(context);
  const [name, volume] =
    [...blockRecords(node.envView()).volumes].find(
      ([, { machine }]) => machine !== undefined && machine === host.meta['machine'],
    ) ?? refuse(`${host.name} is not diskless`, 'only diskless hosts can be cloned');
  // A host that is off has not said which of its copies is newer, but either is a valid state of its disk.
  const last = blockFactOf(node, host).volumes.find((one) => one.name === name)?.complete ?? [];
  const usable = volumeRow(node, name, volume).copies.filter(
    ({ id, state }) => state === 'complete' || (state === 'unknown' && last.includes(id)),
  );
  return { name, volume, host, copies: new Map(usable.map(({ pool, id }) => [pool, id])) };
}

/**
 * Opens a machine's volume under a new epoch, and returns the text that its initrd reads: the state for the daemon,
 * the array with the options to create it, and a line for each copy. Rejects with the reason to wait.
 */
export async function openRootVolume(context: HostContext, machine: string): Promise<string> {
  const { node } = context.member;
  const volume = blockRecords(node.envView())
    .volumes.values()
    .find((one) => one.machine === machine);
  if (volume === undefined) throw new Error('its volume was discarded');
  const agent = await context.find(blockKey)!.load();
  const epochs = volume.copies.map(
    ({ id, pool }) =>
      blockFactOf(node, poolHost(node, pool)).copies.find((one) => one.id === id)?.epoch ?? 0,
  );
  const epoch = Math.max(Math.floor(context.clock.wallMs() / 1_000), Math.max(...epochs) + 1);
  const askAll = async (ids: readonly string[], more: object) => {
    const asked = volume.copies.filter(({ id }) => ids.includes(id));
    const ask = (copy: (typeof asked)[number]) =>
      agent.ask(copy, { owner: machine, epoch, ...more }, ({ address }) => address);
    return new Map(await Promise.all(asked.map(async (one) => [one.id, await ask(one)] as const)));
  };
  const reasons = (replies: ReadonlyMap<string, OpenCopy | string>): string =>
    listed([...replies.values()].filter((one) => typeof one === 'string'));
  const ids = volume.copies.map(({ id }) => id);
  const opened = await askAll(ids, {});
  const choice = chooseCopies(opened);
  if ('missing' in choice) throw new Error(`no copy is known to be up to date: ${reasons(opened)}`);
  const copies = choice.sources.map((id) => ({ id, ...(opened.get(id) as OpenCopy) }));
  const isBlank = choice.isFresh && !copies.some(({ hasSuperblock }) => hasSuperblock);
  const history = { generation: choice.generation, attached: choice.sources };
  const refusals = isBlank ? '' : reasons(await askAll(choice.sources, { history }));
  if (refusals !== '') throw new Error(refusals);
  return [
    JSON.stringify({ owner: machine, epoch, ...history }),
    [
      `/dev/md/trellis-${volume.id}`,
      ...(isBlank ? createOptions(copies.length, volume.sizeBytes) : []),
    ].join(' '),
    ...copies.map(({ id, address, target, initiator, password }) =>
      [address, iscsiPort, target, initiator, id, password].join(' '),
    ),
    '',
  ].join('\n');
}

export function poolPaths(view: EnvView): readonly string[] {
  return [...blockRecords(view).pools.values()].map(({ path }) => path);
}
