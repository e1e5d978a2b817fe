/**
 * Finds what an edit does to existing data: non-empty data that is no longer mounted, or a writable file that is
 * replaced. Data that cannot be measured counts as non-empty.
 */
import { posix } from 'node:path';
import type { LeafPut } from '../../../crdt/document/leaves.ts';
import { instancesTopic } from '../../../crdt/facts/instances-fact.ts';
import { isAtOrBelow } from '../../../crdt/files/names.ts';
import { hex } from '../../../crdt/ids.ts';
import { firstOf } from '../../../crdt/listed.ts';
import type { EnvView, HostView } from '../../../crdt/model.ts';
import type { Service, Storage } from '../../../crdt/objects.ts';
import { isSameValue } from '../../../crdt/same-value.ts';
import { shellQuote } from '../../../crdt/text.ts';
import { isProjectStorage } from '../../../crdt/projects/ownership.ts';
import { ownerOf } from '../../../crdt/projects/project.ts';
import { formatBytes } from '../../base/sizes.ts';
import { systemCrypto } from '../../base/crypto.ts';
import { reasonOf } from '../../base/errors.ts';
import { envDoc, type NodeApi } from '../../node-api.ts';
import { withContainerSettingsOf } from '../../plan/rollout/revisions.ts';
import { callOf } from '../../commands/call.ts';
import { earlierCopies, storageReports } from '../data/earlier-copies.ts';
import { withFiles } from '../data/inspect-path.ts';
import { newestReport, reportsOn } from '../../health/state/replicas.ts';
import type { UnusedFiles } from '../../answers/apply.ts';
import { runOn } from '../find-host.ts';
import { declaredVolumes, volumesOnHosts } from '../images/image-config.ts';
import { nodeOf, type OperationContext } from '../operation.ts';
import { viewAfter } from '../planning/plan-after.ts';
import type { DataSize } from '../../answers/deployment.ts';
import {
  dataDirectoryOf,
  dataVariable,
  differences,
  losesVolume,
  type Difference,
  type Side,
} from './mounted-data.ts';
import { viewWithRemoved } from './removed-projects.ts';
import { aliveHosts } from '../../exclusive/members.ts';
import { imageKey, imageOf } from '../../../crdt/stored-images.ts';
import { imageTagOf } from '../../../crdt/projects/image-tags.ts';

export interface DataChange extends UnusedFiles {
  readonly text: string;
  /** Identifies the change, whatever the size of its data. */
  readonly key: string;
}

/** These commands exist to remove a service or to move its data, and describe that themselves. */
const ownPreviews =
  /^(service\/rm|project\/(import-dir|adopt|eject)|cluster\/(adopt|init)|backup\/)/;
const measuredMax = 100;
const unknown: DataSize = { hasData: true, bytes: null };

/** One call asks several times, because an edit is previewed before it is written. */
const sizes = new WeakMap<AbortSignal, Map<string, Promise<DataSize>>>();

export async function dataChangesOf(
  context: OperationContext,
  puts: readonly LeafPut[],
): Promise<readonly DataChange[]> {
  if (ownPreviews.test(context.editing?.call ?? '')) return [];
  const node = nodeOf(context);
  const now = viewAfter(node, puts);
  const projects = [...now.storage.values()].filter(isProjectStorage);
  const was = viewWithRemoved(node, projects);
  const saved = await changesBetween(context, was, now, [...was.services.values()]);
  const { view, services } = rolledBackVersions(node, was, now);
  const running = await changesBetween(context, view, now, services);
  return [...saved, ...running.filter(({ key }) => saved.every((one) => one.key !== key))];
}

/**
 * After an automatic rollback, a service uses the data of its previous version, which the configuration does not show.
 * Returns that version of each such service that the edit deploys again, and the configuration with those versions.
 */
function rolledBackVersions(
  node: NodeApi,
  was: EnvView,
  now: EnvView,
): { readonly view: EnvView; readonly services: readonly Service[] } {
  const rollbacks = node.committedPlan()?.inputs.changes?.filter(({ isBack }) => isBack) ?? [];
  const found = rollbacks.flatMap(({ former, formerImage }) => {
    const [saved, next] = [was.services.get(former.name), now.services.get(former.name)];
    if (saved === undefined) return [];
    const isLeftAlone =
      next !== undefined &&
      imageIdOf(was, saved) === imageIdOf(now, next) &&
      isSameValue(saved.update, next.update) &&
      isSameValue(saved, withContainerSettingsOf(next, saved));
    return isLeftAlone ? [] : { service: withContainerSettingsOf(former, saved), formerImage };
  });
  if (found.length === 0) return { view: was, services: [] };
  const [services, images] = [new Map(was.services), new Map(was.images)];
  for (const { service, formerImage } of found) {
    services.set(service.name, service);
    if (formerImage !== null) images.set(imageKey(imageTagOf(was, service)), formerImage);
  }
  return { view: { ...was, services, images }, services: found.map(({ service }) => service) };
}

async function changesBetween(
  context: OperationContext,
  was: EnvView,
  now: EnvView,
  services: readonly Service[],
): Promise<readonly DataChange[]> {
  const node = nodeOf(context);
  const names = services
    .filter((one) => ownerOf(now, one).services.length > 0 && isChanged(was, now, one.name))
    .map(({ name }) => name);
  if (names.length === 0) return [];
  const [before, after] = await sidesOf(context, was, now, names);
  const restored = context.editing?.deploying.details.data?.project;
  const stored = differences(before, after, names).map(async (one, index) => {
    const size = index < measuredMax ? await measure(context, one.storage, one.path) : unknown;
    if (!size.hasData) return [];
    const { storage, instead = '' } = one;
    const isInside = index < measuredMax && storage && isAtOrBelow(instead, storage.path);
    const target = isInside ? await measure(context, storage, instead) : unknown;
    const [isDown, isRestored] = [
      isRemoved(node, storage),
      restored !== undefined && storage?.name === restored,
    ];
    return describe(one, { bytes: size.bytes, target, isDown, isRestored });
  });
  return [...(await Promise.all(stored)).flat(), ...lostVolumes(node, after, names)];
}

export function ticketOf(changes: readonly DataChange[]): string {
  const text = changes.map(({ key }) => key).toSorted();
  return hex(systemCrypto.sha256(Buffer.from(text.join('\n')))).slice(0, 16);
}

function imageIdOf(view: EnvView, service: Service | undefined): string | undefined {
  return (
    service && (imageOf(service, view.images)?.imageId ?? service.imageVersion ?? service.image)
  );
}

function isChanged(before: EnvView, after: EnvView, name: string): boolean {
  const [was, now] = [before.services.get(name), after.services.get(name)];
  const dataOf = (view: EnvView, service: Service | undefined): string => {
    const { follows, mounts, imageVolumes, keeps, carries, ...rest } = service ?? ({} as Service);
    const others = [rest.hostPaths, rest.networkVolumes, rest.tmpfs, imageIdOf(view, service)];
    return JSON.stringify([
      follows,
      mounts,
      imageVolumes,
      keeps,
      carries,
      others,
      dataDirectoryOf(service),
    ]);
  };
  return dataOf(before, was) !== dataOf(after, now);
}

async function sidesOf(
  context: OperationContext,
  before: EnvView,
  after: EnvView,
  names: readonly string[],
): Promise<readonly [Side, Side]> {
  const [was, now] = [new Map<string, readonly string[]>(), new Map<string, readonly string[]>()];
  const unread = new Set<string>();
  const added = [...after.services.keys()].filter((name) => !before.services.has(name));
  for (const name of [...names, ...added]) {
    const [old, next] = [before.services.get(name), after.services.get(name)];
    const isSameImage = imageIdOf(before, old) === imageIdOf(after, next);
    let from = old && (await declaredVolumes(context, before, old));
    if (old && next && !isSameImage) from ??= await volumesOnHosts(context, old);
    // The new image is pulled only if the old one has a volume that could move.
    const mayPull = from !== undefined && from.length > 0;
    const to = isSameImage ? from : next && (await declaredVolumes(context, after, next, mayPull));
    // If an image cannot be read, assume that it has not changed, and that it declares every mounted path.
    const known = from ?? to;
    was.set(name, known ?? Object.keys(next?.mounts ?? {}));
    if (known) now.set(name, to ?? known);
    else unread.add(name);
  }
  return [
    { view: before, declared: was, unread },
    { view: after, declared: now },
  ];
}

function measure(
  context: OperationContext,
  storage: Storage | undefined,
  path: string,
): Promise<DataSize> {
  const known = sizes.get(context.signal) ?? new Map<string, Promise<DataSize>>();
  sizes.set(context.signal, known);
  if (!known.has(path))
    known.set(path, storage ? measureOnHost(context, storage, path) : Promise.resolve(unknown));
  return known.get(path)!;
}

async function measureOnHost(
  context: OperationContext,
  storage: Storage,
  path: string,
): Promise<DataSize> {
  if (isRemoved(nodeOf(context), storage)) return await measureRemoved(context, storage, path);
  const reports = reportsOn(nodeOf(context), storage);
  const { host, row } = newestReport(reports) ?? {};
  // A replica can lag, and its directory is empty if it keeps the data in snapshots.
  if (storage.isExclusive && row?.state !== 'active') return unknown;
  // Without a lease, each host has its own files.
  if (host === undefined || (!storage.isExclusive && reports.length > 1)) return unknown;
  return await askSize(context, host, storage, path);
}

function isRemoved(node: NodeApi, storage: Storage | undefined): boolean {
  return storage !== undefined && !node.envView().storage.has(storage.name);
}

/** Removed storage has no primary, so any host's files count. */
async function measureRemoved(
  context: OperationContext,
  storage: Storage,
  path: string,
): Promise<DataSize> {
  const node = nodeOf(context);
  const hosts = await withFiles(context, aliveHosts(node, storage.role), storage.path);
  const found = await Promise.all(hosts.map((host) => askSize(context, host, storage, path)));
  if (found.length > 0) return found.find(({ hasData }) => hasData) ?? found[0]!;
  const reports = await storageReports(context, node);
  const copies = earlierCopies(reports, storage, node.reader(envDoc(node)));
  return { hasData: copies.some(({ isEmpty }) => isEmpty !== true), bytes: null };
}

async function askSize(
  context: OperationContext,
  host: Pick<HostView, 'id' | 'name'>,
  storage: Storage,
  path: string,
): Promise<DataSize> {
  const call = callOf('storage/measure', { name: storage.name, path });
  return await runOn(context, host, call).catch((error: unknown) => {
    context.log.info('storage.not-measured', { path, reason: reasonOf(error) });
    return unknown;
  });
}

interface Found {
  readonly bytes: number | null;
  /** The data at the path that replaces it. */
  readonly target: DataSize;
  readonly isDown: boolean;
  /** Set for a rollback with data, which replaces all files of the storage. */
  readonly isRestored: boolean;
}

function describe(difference: Difference, found: Found): DataChange {
  const { bytes } = found;
  const { kind, service, target, path, instead } = difference;
  const size = bytes === null ? '' : ` (${formatBytes(bytes)})`;
  const common = { path, bytes, key: [kind, path, instead].join(' ') };
  if (kind === 'replaced-file') {
    const text = `${service} has written to ${target}${size}, which the new file replaces; the written file is kept, and returns if you deploy the previous file again`;
    return { ...common, service, text };
  }
  const lost = `without the data in ${path}${size}`;
  const switched = `${service} switches to ${instead}${found.isRestored ? '' : contentsOf(found.target)} ${lost}`;
  const what = {
    moved: `the new image of ${service} no longer keeps its data at ${target}, so it may start ${lost}`,
    redirected: `${dataVariable} of ${service} names another directory, so it may start ${lost}`,
    unmounted: instead === undefined ? `${path}${size} is no longer used by ${service}` : switched,
  }[kind];
  const text = `${what}; ${remedyFor(difference, found)}`;
  return { ...common, text, ...(instead !== undefined && { service, instead }) };
}

function contentsOf({ hasData, bytes }: DataSize): string {
  if (!hasData) return ', which is empty,';
  return bytes === null ? '' : `, which has its own data (${formatBytes(bytes)}),`;
}

function remedyFor(
  { storage, path, instead = '' }: Difference,
  { target, isDown, isRestored }: Found,
): string {
  if (isRestored) return 'that data remains only in the snapshot that the rollback takes';
  if (isDown) return 'that data is kept, and is used again if you deploy the previous file';
  const kept = 'that data is kept, and is used again if you undo this change';
  if (storage?.isExclusive !== true || !isAtOrBelow(instead, storage.path)) return kept;
  const isNested = isAtOrBelow(instead, path) || isAtOrBelow(path, instead);
  if (isNested || (target.hasData && target.bytes !== null)) return kept;
  const parts = [path, instead].map((one) => posix.relative(storage.path, one) || '.');
  const copy = ['trellis storage copy', ...[storage.name, ...parts].map(shellQuote)].join(' ');
  const project = shellQuote(storage.source);
  return `${kept}; to carry it over, first run \`trellis project stop ${project} --wait\` and \`${copy}\`, then deploy, and run \`trellis project start ${project}\``;
}

/** A service without storage has its image's volumes in Docker, on each of its hosts. */
function lostVolumes(node: NodeApi, after: Side, names: readonly string[]): readonly DataChange[] {
  const volumes = node.hosts().flatMap((host) =>
    (node.fact(instancesTopic, host.node)?.value.volumes ?? [])
      .filter(({ service, isUsed, hasData }) => names.includes(service) && isUsed && hasData)
      .filter(({ service, path }) => losesVolume(after, service, path))
      .map((volume) => ({ ...volume, host: host.name })),
  );
  return [...Map.groupBy(volumes, ({ service, path }) => `${service} ${path}`)].map(
    ([key, own]) => {
      const { service, path, name } = own[0]!;
      const hosts = firstOf([...new Set(own.map(({ host }) => host))]);
      const text = `${service} may start without the data that it has at ${path} on ${hosts}; \`trellis volume ls\` shows that volume and its size`;
      return { key, path: name, service, bytes: null, text };
    },
  );
}
