/**
 * Collects the input for `exclusive/desired.ts` from the cluster configuration, the status that hosts publish, and
 * local state.
 */
import type { HostId } from '../../crdt/ids.ts';
import { readInventoryFact, inventoryTopic } from '../../crdt/facts/inventory-fact.ts';
import type { InventoryFact } from '../../crdt/facts/inventory-fact.ts';
import { hostTopic } from '../../crdt/facts/host-fact.ts';
import { compareText } from '../../crdt/codec.ts';
import { copySetOf } from './copy-sets.ts';
import { replicasOf } from './files.ts';
import { storageFactsOf } from './storage-facts.ts';
import type { GuardStatus } from '../lease/guard-api.ts';
import type { LeaseName } from '../lease/model.ts';
import type { LeaseDesiredInput } from './desired.ts';
import type { HostLeaseFact } from './facts.ts';
import type { TrellisNode } from '../member/node/node.ts';
import type { NodeApi } from '../node-api.ts';
import { holdersOf, isHeld } from '../plan/leases/holders.ts';
import { reportedInstances } from '../plan/reported.ts';
import { envMembers } from './members.ts';
import { leaseFactsOf } from './reported-leases.ts';
import { withheldOn } from '../plan/withheld.ts';
import { dialAddresses, natAddresses } from '../member/peer-addresses.ts';
import type { HostView } from '../../crdt/model.ts';
import { instancesTopic, type InstancesFact } from '../../crdt/facts/instances-fact.ts';
import type { Topic } from '../../crdt/facts/topic.ts';
import type { Rival } from './standbys.ts';

type PassedThrough =
  | 'votersWanted'
  | 'engine'
  | 'startFailures'
  | 'failingProbes'
  | 'storageEpochs'
  | 'storageUses'
  | 'isLeaving';

/** Lease state that only this host knows, because it is not published to other hosts. */
export interface LocalLeases extends Pick<LeaseDesiredInput, PassedThrough> {
  readonly status: GuardStatus | null;
  /** Whether the first voter configuration is known to exist. */
  readonly isFounded: boolean;
  /**
   * Whether this host could run the workload if the containers that cannot be created were left out. `isSharedFault`
   * means that no other candidate host can create all of the containers either.
   */
  isNearlyReady(lease: LeaseName, isSharedFault: boolean): boolean;
}

export function gatherLeaseInput(node: TrellisNode, local: LocalLeases): LeaseDesiredInput {
  const { status, isFounded, ...passed } = local;
  const { env, self } = node;
  const view = node.envView();
  const hosts = envMembers(node);
  const byHost = <Fact, T>(
    topic: Topic<Fact>,
    read: (value: Fact, host: HostView) => T | null,
  ): Map<HostId, T> =>
    new Map(
      hosts.flatMap((host) => {
        const entry = node.fact(topic, host.node);
        const value = entry === null ? null : read(entry.value, host);
        return value === null ? [] : [[host.id, value] as const];
      }),
    );
  const leaseFacts = leaseFactsOf(node);
  const held = (status?.leases ?? []).filter(isHeld).map(({ name }) => name);
  const storageFacts = storageFactsOf(node);
  const places = new Map(hosts.map(({ id }, index) => [id, index]));
  return {
    ...passed,
    clusterId: node.clusterId,
    env,
    self: self.host,
    inputs: node.leaseInputs(),
    isMissingPlan: node.committedPlan() === null && hosts.some((host) => hasPlan(node, host)),
    view,
    hosts,
    withheld: withheldOn(
      node,
      hosts.find(({ id }) => id === self.host),
    ),
    addresses: byHost(hostTopic, (fact, host) => dialAddresses(fact, natAddresses(node, host))),
    leaseFacts,
    storageFacts,
    hostsWithCopy: (storage) => {
      const reported = replicasOf(storage, storageFacts);
      const current = copySetOf(node, storage)?.hosts ?? [];
      const withCopy = [...reported].flatMap(([id, { epoch }]) => (epoch > 0 ? id : []));
      return [...new Set([...withCopy, ...current])]
        .filter((id) => places.has(id))
        .toSorted((a, b) => places.get(a)! - places.get(b)!);
    },
    kept: node.kept,
    load: byHost(inventoryTopic, readLoad),
    holders: holdersOf(leaseFacts),
    ownHeld: new Set(held),
    ownChosen: status?.chosen ?? null,
    isFounder: !isFounded && isFounder(node, leaseFacts),
    gateFault: status?.gateFault ?? null,
    unready: new Map(),
    isNearlyReady: (lease, others) => {
      const rival = rivalsOf(node);
      const isSharedFault = others.every((host) => failsWith(lease, rival(host)));
      return local.isNearlyReady(lease, isSharedFault);
    },
    containers: containersOf(node.fact(instancesTopic, self.node)?.value),
  };
}

function hasPlan(node: TrellisNode, host: HostView): boolean {
  const fact = node.fact(hostTopic, host.node)?.value;
  return host.liveness === 'alive' && typeof fact?.plan === 'string';
}

/**
 * Returns a function that looks up another host, and returns null unless the host's published status shows that it
 * could start a workload now.
 */
export function rivalsOf(node: TrellisNode): (host: HostId) => Rival | null {
  const plan = node.committedPlan()?.pointerHash;
  const hosts = new Map(node.hosts().map((host) => [host.id, host]));
  const facts = new Map(leaseFactsOf(node).map(({ host, fact }) => [host, fact]));
  return (id) => {
    const host = hosts.get(id);
    if (host?.liveness !== 'alive' || facts.get(id)?.gateFault !== null) return null;
    const isOnPlan = node.fact(hostTopic, host.node)?.value.plan === plan;
    return { name: host.name, docker: node.fact(instancesTopic, host.node)?.value, isOnPlan };
  };
}

/**
 * Whether another host reports a failed container for the lease. Also true if `rival` is null, which means that the
 * host cannot start any containers.
 */
export function failsWith(lease: LeaseName, rival: Omit<Rival, 'isOnPlan'> | null): boolean {
  const ofLease = reportedInstances(rival?.docker).filter((one) => one.lease === lease);
  return rival === null || ofLease.some(({ state }) => state === 'failed');
}

/** Returns the environment's members. Any of them may hold a lease that is requested for a daemon task. */
export function envHosts(node: Pick<NodeApi, 'env' | 'hosts'>): HostId[] {
  return envMembers(node)
    .map(({ id }) => id)
    .toSorted(compareText);
}

/**
 * Whether this host must create the first voter configuration. Normally the host that created the cluster does so; it
 * is the only member that joined without an invitation. In an environment created by an invitation, the first host to
 * join does so, but only after all others have published their status, so that no second configuration is created.
 */
function isFounder(node: TrellisNode, facts: readonly HostLeaseFact[]): boolean {
  const members = [...node.replica.roster.members().values()].filter(
    ({ record }) => record.env === node.env,
  );
  const rank = ({ record }: (typeof members)[number]): number =>
    record.invite === undefined ? 0 : 1;
  const [first, ...others] = members.toSorted(
    (a, b) =>
      rank(a) - rank(b) || a.record.admittedAt - b.record.admittedAt || compareText(a.hash, b.hash),
  );
  if (first?.host !== node.self.host) return false;
  const reporters = new Set(facts.map(({ host }) => host));
  return first.record.invite === undefined || others.every(({ host }) => reporters.has(host));
}

/** Returns the host's load from 0 to 1, as the higher of its CPU and memory utilization. */
function readLoad(value: InventoryFact): number | null {
  const { load, processors, memoryBytes, availableBytes } = readInventoryFact(value);
  if (load === null || processors === null || memoryBytes === null || availableBytes === null)
    return null;
  const busy = load / Math.max(1, processors);
  const used = 1 - availableBytes / Math.max(1, memoryBytes);
  return Math.min(1, Math.max(0, busy, used));
}

function containersOf(fact: InstancesFact | undefined): ReadonlyMap<string, readonly string[]> {
  const found = new Map<string, string[]>();
  for (const { service, address } of reportedInstances(fact)) {
    if (address !== null) found.set(service, [...(found.get(service) ?? []), address]);
  }
  return found;
}
