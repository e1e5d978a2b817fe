/** Warns about a service that joins another project's network which does not exist, usually because of a typing error. */
import type { PlanInputs } from '../../../crdt/plan.ts';
import { ownerOf } from '../../../crdt/projects/project.ts';

export function networkWarnings(before: PlanInputs | null, after: PlanInputs): readonly string[] {
  const known = new Set(before?.services.flatMap(({ networks = {} }) => Object.keys(networks)));
  // A name with a dot was written as PROJECT_NETWORK.
  const added = after.services.flatMap((service) =>
    Object.keys(service.networks ?? {})
      .filter((network) => network.includes('.') && !known.has(network))
      .map((network) => ({ network, project: ownerOf(after, service).name })),
  );
  return [...Map.groupBy(added, ({ network }) => network)].flatMap(([network, members]) => {
    const [project, other] = new Set(members.map((one) => one.project));
    if (other !== undefined || network.startsWith(`${project}.`)) return [];
    return `no other project is on the network ${network.replace('.', '_')} of ${project}; if it should reach one, check the network's name`;
  });
}
