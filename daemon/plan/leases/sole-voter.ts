/**
 * Handles two-host clusters, in which by default only one host votes on leases. An exclusive service on the voting host
 * stops only if that host fails, whereas on the other host it stops if either fails. The planner therefore prefers the
 * voting host.
 */
import type { HostId } from '../../../crdt/ids.ts';
import { firstLevel, soleVoterLevel } from '../../../crdt/levels.ts';
import type { Placement, PlanHost, PlanInputs } from '../../../crdt/plan.ts';
import { leaseSubjects, type LeaseSubject } from './leases.ts';

/**
 * In a two-host cluster where only one host votes on leases, returns that host. Returns null for any other setup, or if
 * either host's release is too old to prefer it for exclusive services.
 */
export function soleVoterOf({
  hosts,
  voters,
}: Pick<PlanInputs, 'hosts' | 'voters'>): PlanHost | null {
  if (hosts.length !== 2 || voters?.length !== 1) return null;
  if (hosts.some(({ level = firstLevel }) => level < soleVoterLevel)) return null;
  return hosts.find(({ id }) => id === voters[0]) ?? null;
}

/** Warns which host failures would stop the exclusive services that this plan creates or moves. */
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
    return `${subject.title} ${outcome}, because only ${voter.name} votes on failovers in this two-host cluster; add a third host to survive the failure of any host`;
  });
}

function hostOf({ services }: LeaseSubject, placements: readonly Placement[]): HostId | undefined {
  return placements.find(({ service }) => services.some(({ id }) => id === service))?.host;
}
