/** `trellis map`: draws hosts, services and storage as one diagram, in JSON, SVG or PDF. */
import { ClusterError, invalid } from '../../base/errors.ts';
import type { MapAnswer, MapFile } from '../../answers/map.ts';
import {
  boxId,
  type MapInput,
  type KnownHost,
  type KnownLease,
  type KnownService,
} from '../../map/input.ts';
import { byNetwork } from '../../map/lanes.ts';
import { formats, renderPdf } from '../../map/pdf.ts';
import { layoutMap, mapPages } from '../../map/layout.ts';
import { renderSvg } from '../../map/svg.ts';
import { yieldToEventLoop } from '../yielding.ts';
import { memberOf, type Operation, type OperationContext } from '../operation.ts';
import { monitoringCommands as commands } from '../../commands/core/monitoring.ts';
import { handle, type ParamsOf } from '../handle.ts';
import type { Service } from '../../../crdt/objects.ts';
import type { LeaseApi } from '../../exclusive/api.ts';
import type { NodeApi } from '../../node-api.ts';
import type { InstanceRow, ServiceRow, WorkState } from '../../answers/service.ts';
import { isoTime } from '../../base/format-time.ts';
import { hostRows, instanceRows } from '../../health/state/host-rows.ts';
import { candidateRows } from '../../health/state/lease-rows.ts';
import {
  guardedServices,
  holderOf,
  hostName,
  worldOf,
  type LeaseWorld,
} from '../../health/state/lease-view.ts';
import { displayedServiceRows } from '../../health/services/service-states.ts';
import { notFound } from '../../base/only-match.ts';
import { selfHost } from '../../member/self.ts';
import { storageOnMap } from '../../../plugins/storage/operations/storage-on-map.ts';
import { callPlugin } from '../../health/checks.ts';

/** The maximum number of hosts, services and storage volumes that are drawn individually. */
const boxesMax = 4_000;

type MapParams = ParamsOf<typeof commands.map>;

export const mapOperations: readonly Operation[] = [handle(commands.map, drawMap)];

async function drawMap(context: OperationContext, given: MapParams): Promise<MapAnswer | MapFile> {
  const node = memberOf(context, given);
  const known = knownBy(node, context.leases, context.clock.wallMs());
  const { format, by, lane, theme, paper } = given;
  const isWhole = given.all || format === 'pdf';
  validateMapParams(known, given, isWhole);
  const selected = given.select === undefined ? undefined : selectedIn(known, given.select);
  await yieldToEventLoop();
  if (format === 'pdf') {
    const pages = mapPages(known, { by }, formats[paper]);
    await yieldToEventLoop();
    const text = renderPdf(pages, formats[paper]);
    return { format, base64: Buffer.from(text, 'latin1').toString('base64'), pages: pages.length };
  }
  const map = layoutMap(known, { by, lane, isWhole, selected });
  if (lane !== undefined && !map.lanes.some(({ name }) => name === lane))
    throw notFound('lane', lane, 'trellis map');
  return format === 'svg' ? { format, text: renderSvg(map, { theme, selected }) } : map;
}

function validateMapParams(
  known: MapInput,
  { by, select, format }: MapParams,
  isWhole: boolean,
): void {
  const count = known.hosts.length + known.services.length + known.storage.length;
  if (isWhole && count > boxesMax)
    throw invalid(
      `the cluster has ${count} hosts, services and storage volumes, but one diagram can show at most ${boxesMax}`,
    );
  if (format === 'pdf' && select !== undefined)
    throw invalid('links can be highlighted only in SVG; in PDF, each box lists its links as text');
  const isKnown =
    by === undefined || by === byNetwork || known.hosts.some(({ meta }) => Object.hasOwn(meta, by));
  if (!isKnown)
    throw invalid(
      `no host has the metadata key ${by}; set it with \`trellis host set HOST ${by}=VALUE\``,
    );
}

function selectedIn(known: MapInput, name: string): string {
  const things = [...known.hosts, ...known.services, ...known.storage];
  const ids = things.map((thing) => boxId(thing));
  if (ids.includes(name)) return name;
  const choices = ids.filter((_, place) => things[place]?.name === name);
  const [id] = choices;
  if (id === undefined) throw notFound('host, service or storage', name, 'trellis map');
  if (choices.length > 1) throw new ClusterError('AMBIGUOUS', { name, kind: 'thing', choices });
  return id;
}

function knownBy(node: NodeApi, leases: LeaseApi | null, wallMs: number): MapInput {
  const world = worldOf(node, leases);
  const guarded = guardedServices(world);
  const held = leasesIn(world);
  const instances = Map.groupBy(instanceRows(node, { guarded }), ({ service }) => service);
  return {
    cluster: node.clusterName,
    env: node.env,
    at: isoTime(wallMs),
    seenBy: selfHost(node.at(node.homeEnv)).name,
    hosts: knownHosts(node, wallMs),
    services: displayedServiceRows(world).flatMap((row) => {
      const service = world.view.services.get(row.name);
      if (service === undefined) return [];
      const lease = held.get(`service ${row.name}`) ?? null;
      return [knownService(row, service, { lease, instances: instances.get(row.name) ?? [] })];
    }),
    storage: (
      callPlugin(node, 'storage', 'drawing the map', () => storageOnMap(world)).value ?? []
    ).map((one) => ({ ...one, lease: held.get(`storage ${one.name}`) ?? null })),
  };
}

function knownHosts(node: NodeApi, wallMs: number): readonly KnownHost[] {
  const addresses = new Map(node.hosts().map(({ id, address }) => [id as string, address]));
  return hostRows(node).map(({ id, name, state, roles, meta, lastSeenMs }) => ({
    name,
    state,
    roles,
    meta,
    address: addresses.get(id) ?? null,
    silentSince: state === 'dead' && lastSeenMs !== null ? isoTime(wallMs - lastSeenMs) : null,
  }));
}

/** Conditions in which an instance is not running on its host and is not expected to. */
const elsewhere = new Set<WorkState>(['standby', 'stopped', 'done', 'unknown']);

function knownService(
  row: ServiceRow,
  { count, dependsOn, waitFor = {}, follows }: Service,
  seen: { readonly lease: KnownLease | null; readonly instances: readonly InstanceRow[] },
): KnownService {
  const { name, role, condition, desired, running } = row;
  const here = seen.instances.filter((instance) => !elsewhere.has(instance.condition));
  const most = count.perRole?.max ?? Number.POSITIVE_INFINITY;
  return {
    name,
    role,
    condition,
    desired,
    running,
    on: [...new Set(here.map(({ host }) => host))],
    hostsMax: seen.lease === null ? most : 1,
    uses: [...new Set([...dependsOn.map(({ service }) => service), ...Object.keys(waitFor)])],
    storage: follows ?? null,
    lease: seen.lease,
  };
}

/** Returns the lease of each exclusive service and storage, keyed by 'service NAME' or 'storage NAME'. */
function leasesIn(world: LeaseWorld): ReadonlyMap<string, KnownLease> {
  const wanted = world.subjects.filter(({ objects }) => objects.length > 0);
  return new Map(
    wanted.flatMap((subject) => {
      const holder = holderOf(world, subject.name);
      const able = candidateRows(world, subject).filter(({ mayTake }) => mayTake);
      const lease = {
        holder: holder === null ? null : hostName(world, holder.host),
        next: able.map(({ host }) => host),
      };
      const names = subject.services.map((name) => `service ${name}`);
      if (subject.storage !== null) names.push(`storage ${subject.storage}`);
      return names.map((name) => [name, lease] as const);
    }),
  );
}
