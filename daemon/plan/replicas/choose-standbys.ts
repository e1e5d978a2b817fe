/** Chooses the hosts that should have the copies of one storage. */
import { compareText } from '../../../crdt/codec.ts';
import { failureDomainOf } from '../../../crdt/failure-domains.ts';
import { hash32, pairWeight } from '../../../crdt/hash32.ts';
import type { HostId } from '../../../crdt/ids.ts';
import type { PlanHost } from '../../../crdt/plan.ts';
import type { LeaseSubject } from '../leases/leases.ts';

export interface Choice {
  readonly subject: LeaseSubject;
  /** The number of copies, including the primary. */
  readonly count: number;
  /** The hosts that come first whatever their rank: the primary, and the target of a move. */
  readonly fixed: readonly PlanHost[];
  /** The other hosts that may keep or get a copy. */
  readonly options: readonly PlanHost[];
  /** Ranks what a host has already, so that copies move only for a reason. Lower is better. */
  stateOf(host: HostId): number;
  /** The number of copies that a host would have, for each byte of its free space. */
  loadOf(host: HostId): number;
}

/**
 * Adds one host at a time: from the site with the fewest copies, then one that has a copy already, then one with few
 * copies for its free space. The hosts that the placement policy lists come before all others.
 */
export function chooseStandbys(choice: Choice): readonly PlanHost[] {
  const { subject, count } = choice;
  const { policy, hosts: listed = [] } = subject.placement;
  const hash = hash32(subject.id);
  const chosen = [...choice.fixed];
  const left = new Set(choice.options.filter((host) => !chosen.includes(host)));
  const keysOf = (host: PlanHost): readonly number[] => [
    policy === 'order' && listed.includes(host.name) ? listed.indexOf(host.name) : Infinity,
    chosen.filter((one) => failureDomainOf(one) === failureDomainOf(host)).length,
    choice.stateOf(host.id),
    choice.loadOf(host.id),
    -pairWeight(hash, hash32(host.id)),
  ];
  while (chosen.length < count && left.size > 0) {
    const ranked = [...left].map((host) => ({ host, keys: keysOf(host) }));
    const { host } = ranked.reduce((best, one) => (compareRanked(one, best) < 0 ? one : best));
    left.delete(host);
    chosen.push(host);
  }
  return chosen;
}

interface Ranked {
  readonly host: PlanHost;
  readonly keys: readonly number[];
}

function compareRanked(a: Ranked, b: Ranked): number {
  const index = a.keys.findIndex((key, at) => key !== b.keys[at]);
  return index < 0 ? compareText(a.host.id, b.host.id) : a.keys[index]! - b.keys[index]!;
}
