/** Warns about host failures that exclusive services would not survive. */
import type { PlanInputs } from '../../../crdt/plan.ts';
import { emptyDynamics, leaseSubjects, type LeaseSubject } from '../leases/leases.ts';
import { eligibleCandidates } from '../leases/candidates.ts';

/** Returns the warnings about leases, or an empty list if nothing uses a lease. */
export function leaseWarnings(inputs: PlanInputs): readonly string[] {
  const subjects = [...leaseSubjects(inputs).values()];
  if (subjects.length === 0) return [];
  const names = new Map(inputs.hosts.map((host) => [host.id, host.name]));
  const warnings = subjects.flatMap((subject) => {
    const [only, other] = eligibleCandidates(subject, inputs, emptyDynamics, 2);
    if (only === undefined) return [`${subject.title}: no host is eligible to hold its lease`];
    if (other !== undefined || pinOf(subject) !== null) return [];
    return [onlyOn(subject, names.get(only) ?? only)];
  });
  return [...warnings, ...voterWarnings(inputs)];
}

/**
 * Warns about services and storage that are pinned to a single host. Pinning is deliberate, so only the plan that
 * introduces it warns.
 */
export function pinWarnings(inputs: PlanInputs, before: PlanInputs | null): readonly string[] {
  const known = before === null ? null : leaseSubjects(before);
  return [...leaseSubjects(inputs).values()].flatMap((subject) => {
    const host = pinOf(subject);
    const previous = known?.get(subject.lease);
    const isNews = host !== null && (previous === undefined || pinOf(previous) !== host);
    return isNews ? [onlyOn(subject, host)] : [];
  });
}

/** Returns the only host to which the lease is pinned, or null if there are several or none. */
export function pinOf({ placement: { policy, hosts = [] } }: LeaseSubject): string | null {
  const [only, ...others] = hosts;
  return policy === 'pinned' && others.length === 0 ? (only ?? null) : null;
}

function onlyOn({ title }: LeaseSubject, host: string): string {
  return `${title} can only run on ${host}: no other host can take over if it fails`;
}

/**
 * Unless voters were chosen explicitly, a cluster of up to two hosts has one voter, and a larger cluster has three or
 * more.
 */
function voterWarnings({ hosts, voters }: PlanInputs): string[] {
  const count = voters?.length ?? (hosts.length < 3 ? Math.min(1, hosts.length) : 3);
  if (count === 2)
    return [
      'only two hosts vote on leases: if one fails, the other keeps its own leases but cannot take over any',
    ];
  if (count > 2) return [];
  return ['only one host votes on leases: while it is down, exclusive services cannot fail over'];
}
