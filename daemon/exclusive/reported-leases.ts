/** Reads the state of an environment's leases from what its hosts publish. */
import { holdersOf } from '../plan/leases/holders.ts';
import { noLeases, type PlanningLeases } from '../plan/leases/planning-leases.ts';
import type { HostId } from '../../crdt/ids.ts';
import { majorityOf } from '../lease/model.ts';
import type { NodeApi } from '../node-api.ts';
import type { LeaseApi } from './api.ts';
import { leaseTopic, newestChosen, type HostLeaseFact } from './facts.ts';
import { GrantCache, trustedLeaseFact } from './grants.ts';
import { derived } from '../../crdt/memoized.ts';

type Source = Pick<NodeApi, 'self' | 'hosts' | 'facts' | 'leaseGrants' | 'leaseInputs'>;

/** Returns the lease status published by each member of this environment, without claims that the voters contradict. */
export const leaseFactsOf = derived(
  (node: Source) => [node.hosts(), node.facts(leaseTopic), node.leaseGrants(), node.leaseInputs()],
  readLeaseFacts,
);

function readLeaseFacts(node: Source): readonly HostLeaseFact[] {
  const hosts = new Map(node.hosts().map((host) => [host.node as string, host]));
  const known = { grants: node.leaseGrants(), inputs: node.leaseInputs() };
  return node.facts(leaseTopic).flatMap(({ owner, value: fact }) => {
    const host = hosts.get(owner);
    if (host === undefined) return [];
    const reported = { host: host.id, fact };
    return [host.id === node.self.host ? reported : trustedLeaseFact(reported, known)];
  });
}

export function leaseFactsByOwner(node: NodeApi): ReturnType<LeaseApi['facts']> {
  const own = new Map(leaseFactsOf(node).map(({ host, fact }) => [host, fact]));
  const hosts = new Map(node.hosts().map((host) => [host.node as string, host.id]));
  return node.facts(leaseTopic).map(({ owner, ageMs, value }) => {
    const host = hosts.get(owner);
    return { owner, ageMs, fact: (host && own.get(host)) ?? value };
  });
}

export function onlineLeaseFacts(node: NodeApi): readonly HostLeaseFact[] {
  const online = new Set(
    node.hosts().flatMap(({ id, liveness }) => (liveness === 'alive' ? id : [])),
  );
  return leaseFactsOf(node).filter(({ host }) => online.has(host));
}

export function reportedVoters(node: NodeApi): readonly HostId[] {
  const reported = node.facts(leaseTopic).map(({ value }) => value.chosen);
  return newestChosen(null, reported, node.env)?.config.voters ?? [];
}

/** Whether the hosts include a majority of the known voters, and thus one that knows the last holder of every lease. */
export function isVoterMajority(node: NodeApi, hosts: readonly HostId[]): boolean {
  const voters = reportedVoters(node);
  const included = voters.filter((voter) => hosts.includes(voter));
  return voters.length === 0 || included.length >= majorityOf(voters.length);
}

/** Returns the leases of an environment that this host is not in. */
export function reportedLeases(node: NodeApi): PlanningLeases {
  const grants = new GrantCache();
  const voters = (): readonly HostId[] => reportedVoters(node);
  return {
    ...noLeases,
    voters,
    holders: () => holdersOf(leaseFactsOf(node)),
    grants: () => grants.look(node, voters()),
  };
}
