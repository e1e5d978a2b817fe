/**
 * By default only one of two hosts votes on leases. Exclusive work on that voter needs one host, as it did before the second one joined.
 * On the other host it needs both. The planner therefore prefers the voter.
 */
import type { HostId } from '../../crdt/ids.ts';
import { firstLevel, soleVoterLevel } from '../../crdt/levels.ts';
import type { Placement, PlanHost, PlanInputs } from '../../crdt/plan.ts';
import { leaseSubjects } from './leases.ts';
import type { LeaseSubject } from './leases.ts';

/** Null unless there are two hosts, one of them votes alone, and the releases of both know this rule. */
export function soleVoterOf({
  hosts,
  voters,
}: Pick<PlanInputs, 'hosts' | 'voters'>): PlanHost | null {
  if (hosts.length !== 2 || voters?.length !== 1) return null;
  if (hosts.some(({ level = firstLevel }) => level < soleVoterLevel)) return null;
  return hosts.find(({ id }) => id === voters[0]) ?? null;
}

/** Says which host failures the exclusive work survives that this plan creates or moves. */
export function twoHostWarnings(
  inputs: PlanInputs,
  placements: readonly Placement[],
): readonly string[] {
  const voter = soleVoterOf(inputs);
  const other = inputs.hosts.find((host) => host !== voter);
  if (voter === null || other === undefined) return [];
  return [...leaseSubjects(inputs).values()].flatMap((subject) => {
    const host = hostOf(subject, placements);
    if (host === undefined || host === hostOf(subject, inputs.previous)) return [];
    const outcome =
      host === voter.id
        ? `survives a failure of ${other.name}, but not of ${voter.name}`
        : `runs on ${other.name}, but also stops if ${voter.name} fails`;
    return `${subject.title} ${outcome}, the only voter of two hosts; to survive the failure of any host, add a third one`;
  });
}

function hostOf({ services }: LeaseSubject, placements: readonly Placement[]): HostId | undefined {
  return placements.find(({ service }) => services.some(({ id }) => id === service))?.host;
}
