/** Builds all rows of the live stream from this host's local state, without contacting other hosts. */
import type { InventoryFact } from '../../../crdt/facts/inventory-fact.ts';
import type { ServiceChange } from '../../../crdt/plan.ts';
import { addressPort } from '../../net/format-address.ts';
import type { NodeApi } from '../../node-api.ts';
import { isWithoutResult } from '../state/job-status.ts';
import type { HostRow } from '../../answers/host.ts';
import type { InstanceRow } from '../../answers/service.ts';
import { hostFactOf, instancesOf } from '../state/host-rows.ts';
import type { DrainedHost } from '../state/remaining-instances.ts';
import { leaseRows } from '../state/lease-rows.ts';
import { isExclusive } from '../services/service-rows.ts';
import type { ServiceStatus } from '../services/service-status.ts';
import { RowCache } from '../state/row-cache.ts';
import type { Situation } from '../situation.ts';
import { differencesIn } from '../status.ts';
import { evaluateSlot } from '../services/conditions.ts';
import { isInformational } from '../../answers/finding-kinds.ts';
import { findingsIn } from '../findings/findings.ts';
import type {
  LiveCluster,
  LiveDrain,
  LiveHost,
  LiveRows,
  LiveService,
  Topic,
} from '../../answers/live.ts';
import { isBefore } from '../../../crdt/environments.ts';
import { isComposeProject } from '../../../crdt/projects/project.ts';

const eventsMax = 200;
const marksMax = 200;
const peersMax = 16;
const leftMax = 200;

export type Snapshot = {
  readonly [T in Exclude<Topic, 'instances'>]: ReadonlyMap<string, LiveRows[T]>;
};

/** Returns the current rows. `memory` caches earlier results, so that unchanged rows keep their object identity. */
export function snapshotOf(node: NodeApi, seen: Situation, memory = new RowCache()): Snapshot {
  const { services, storage } = node.envView();
  const changes = new Map(
    node.committedPlan()?.inputs.changes?.map((change) => [change.service, change]),
  );
  const held = seen.removed === null ? leaseRows(seen.world) : [];
  // Informational findings are left out, because the rows of the affected objects already show them.
  const findings = findingsIn(seen).filter((finding) => !isInformational(finding));
  const events = seen.events.slice(-eventsMax);
  const serviceRow = (one: ServiceStatus): LiveService => {
    const service = services.get(one.row.name);
    const last = service === undefined ? undefined : changes.get(service.id);
    return memory.keep(one, [service, storage, last], () => serviceOf(node, one, last));
  };
  return {
    cluster: new Map([['cluster', clusterOf(node, seen)]]),
    findings: new Map(findings.map((row) => [row.id, row])),
    services: new Map(seen.services.map((one) => [one.row.name, serviceRow(one)])),
    hosts: new Map(seen.hosts.map((row) => [row.id, hostOf(node, row, seen)])),
    // The expiry countdown is left out, because it would change the row on every poll.
    leases: new Map(held.map(({ expiresInMs: _expires, ...row }) => [row.name, row])),
    conflicts: new Map(seen.conflicts.map((row) => [row.id, row])),
    events: new Map(events.map((row) => [`${row.host}/${row.seq}/${row.at}`, row])),
  };
}

/**
 * Returns the instance rows of a service or host. Ages are set to zero, because they would change the rows on every
 * poll.
 */
export function instancesIn(
  { everywhere }: Pick<Situation, 'everywhere'>,
  of: { readonly service?: string | undefined; readonly host?: string | undefined },
): ReadonlyMap<string, InstanceRow> {
  const isMeant = ({ service, host }: InstanceRow): boolean =>
    (of.service ?? service) === service && (of.host ?? host) === host;
  const rows = everywhere.filter(isMeant).map((row) => ({ ...row, ageMs: 0, steadyMs: 0 }));
  return new Map(rows.map((row) => [`${row.instance}/${row.host}`, row]));
}

function clusterOf(node: NodeApi, seen: Situation): LiveCluster {
  const earlier = node.environments().filter((env) => isBefore(node.chain(), env, node.homeEnv));
  const self = node.allHosts().find(({ id }) => id === node.self.host);
  const own = self === undefined ? null : hostFactOf(node, self);
  const { hosts, removed, stepsWaiting } = seen;
  const { mode, hasQuorum, survives, ifOneMoreGoes } = seen.quorum;
  return {
    name: seen.cluster,
    env: seen.env,
    ...(node.environments().length > 1 && { environments: [node.homeEnv, ...earlier] }),
    host: seen.self,
    version: own?.version ?? '',
    hosts: hosts.length,
    hostsSeen: hosts.filter(({ state }) => state !== 'dead' && state !== 'suspect').length,
    ok: differencesIn(seen).length === 0,
    quorum: { mode, has: hasQuorum, survives, ifOneMoreGoes },
    peers: peersOf(node),
    stepsWaiting,
    newestEdit: node.past.edits()[0]?.hash ?? null,
    removed: removed?.message ?? null,
  };
}

/** Lists other hosts that serve the web UI, so that the browser can switch to one if this host fails. */
function peersOf(node: NodeApi): LiveCluster['peers'] {
  return node
    .allHosts()
    .filter(({ id, liveness }) => id !== node.self.host && liveness === 'alive')
    .flatMap((host) => {
      const fact = hostFactOf(node, host);
      if (fact === null || fact.apiPort === 0 || fact.advertise === '') return [];
      const address = addressPort(fact.advertise, fact.apiPort);
      return [{ host: host.name, address, env: host.env }];
    })
    .toSorted((a, b) => Number(b.env === node.env) - Number(a.env === node.env))
    .slice(0, peersMax);
}

function serviceOf(
  node: NodeApi,
  { row, slots, change }: ServiceStatus,
  last: ServiceChange | undefined,
): LiveService {
  const service = node.envView().services.get(row.name);
  return {
    ...row,
    ...(service?.run !== undefined && isWithoutResult(row) ? { condition: 'standby' } : {}),
    ...(change && { change: { ...change, slots: change.slots.slice(0, marksMax) } }),
    ...(last && { lastChange: { number: last.number, isDone: last.isDone === true } }),
    marks: slots.slice(0, marksMax).map((slot) => {
      const { state, host } = evaluateSlot(slot);
      return { slot: slot.instance, host: host ?? slot.host?.name ?? null, condition: state };
    }),
    exclusive: service !== undefined && isExclusive(node, service),
    source: service?.source ?? '',
    ...(service && isComposeProject(node.envView(), service.source) && { isCompose: true }),
    ports: (service?.ports ?? []).map(({ name, container, host }) => ({
      name,
      container,
      host: host ?? null,
    })),
  };
}

function hostOf(node: NodeApi, row: HostRow, seen: Situation): LiveHost {
  const { isWitness: _isWitness, lastSeenMs: _lastSeenMs, inventory: reported, ...shown } = row;
  const { id, name } = row;
  const view = node.hosts().find((host) => host.id === id);
  const instances = view === undefined ? [] : instancesOf(node, view).instances;
  const inventory = (reported ?? {}) as Partial<InventoryFact>;
  const drained = seen.drained.find(({ host }) => host.id === id);
  return {
    ...shown,
    silentSince: seen.silentSince.get(name) ?? null,
    instances: instances.filter(({ state }) => state === 'running').length,
    cores: inventory.cpu?.count || null,
    memoryBytes: inventory.memory?.totalBytes || null,
    system: inventory.os?.name ?? null,
    ...(drained === undefined ? {} : { drain: drainOf(drained) }),
  };
}

function drainOf({ sinceMs, endsWithBoot, left }: DrainedHost): LiveDrain {
  const since = sinceMs === null ? null : new Date(sinceMs).toISOString();
  return { since, endsWithBoot, left: left.slice(0, leftMax) };
}
