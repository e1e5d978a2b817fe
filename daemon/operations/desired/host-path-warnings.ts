/**
 * Warns when a container needs host directories or devices that only some hosts have, because it cannot fail over to
 * the others. The hosts are queried before anything is changed.
 */
import { isHostSpecific } from '../../../crdt/compose/host-paths.ts';
import type { PlanInputs } from '../../../crdt/plan.ts';
import { eligibleCandidates } from '../../plan/leases/candidates.ts';
import { emptyDynamics, leaseSubjects } from '../../plan/leases/leases.ts';
import { nodeOf, type OperationContext } from '../operation.ts';
import { lackingParts, partsMax } from '../hosts/host-parts.ts';
import { envMembers } from '../../exclusive/members.ts';
import { requiredHostPaths } from '../../health/state/host-bound-services.ts';

/**
 * Returns warnings about host paths that the services in `names` need but that some hosts lack. In a dry run,
 * directories that the apply would create may be missing on all hosts.
 */
export async function hostPathWarnings(
  context: OperationContext,
  inputs: PlanInputs,
  names: readonly string[],
  { dryRun }: { readonly dryRun: boolean },
): Promise<readonly string[]> {
  const users = [...leaseSubjects(inputs).values()].flatMap((subject) => {
    const own = subject.services.some(({ name }) => names.includes(name));
    const parts = own ? requiredHostPaths(subject.services) : [];
    return parts.length === 0 ? [] : [{ subject, parts }];
  });
  if (users.length === 0) return [];
  const node = nodeOf(context);
  const alive = envMembers(node).filter(({ liveness }) => liveness === 'alive');
  const asked = [...new Set(users.flatMap(({ parts }) => parts))].slice(0, partsMax);
  const lacking = await lackingParts(context, alive, asked);
  return users.flatMap(({ subject, parts }) => {
    const able = new Set<string>(eligibleCandidates(subject, inputs, emptyDynamics, Infinity));
    const eligible = alive.filter(({ id }) => able.has(id));
    const hosts = eligible.flatMap(({ name }) => {
      const lacks = lacking.get(name)?.filter((part) => parts.includes(part));
      return lacks === undefined ? [] : [{ name, lacks }];
    });
    // A host that did not respond may have all of the paths, so do not warn.
    if (hosts.length < eligible.length) return [];
    const having = hosts.filter(({ lacks }) => lacks.length === 0);
    const others = hosts.filter(({ lacks }) => lacks.length > 0);
    const missing = [...new Set(others.flatMap(({ lacks }) => lacks))];
    const [only] = having;
    if (others.length === 0 || having.length > 1) return [];
    if (only !== undefined) return [singleHostWarning(subject.title, only.name, missing)];
    if (dryRun && missing.some(isHostSpecific)) return [];
    return [`${subject.title} cannot run: no eligible host has ${missing.join(' and ')}`];
  });
}

/**
 * Formats the warning for a workload that can run on only one host. `parts` lists the paths that the other hosts are
 * missing.
 */
function singleHostWarning(title: string, host: string, parts: readonly string[]): string {
  return `${title} can only run on ${host}, the only host that has ${parts.join(' and ')}: it cannot fail over if that host goes down`;
}
