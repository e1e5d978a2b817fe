/** Finds which projects use which others, from the networks and dependencies of their services. */
import { compareText } from '../codec.ts';
import { serviceReferencesOf, type ServiceReference } from '../file/templates.ts';
import { memoized } from '../memoized.ts';
import type { Service } from '../objects.ts';

export interface ProjectUser {
  /** The project or file that the services belong to, or `commandSource`. */
  readonly project: string;
  /** The names of those of its services that use the other project, sorted. */
  readonly services: readonly string[];
}

interface Uses {
  readonly users: ReadonlyMap<string, readonly ProjectUser[]>;
  readonly uses: ReadonlyMap<string, readonly string[]>;
}

/** Returns the services that a service depends on, or whose address it has in its variables or its command. */
export const referencesOfService = memoized(
  ({ dependsOn, env, command }: Service): readonly ServiceReference[] => [
    ...dependsOn,
    ...serviceReferencesOf([...Object.values(env), ...command]),
  ],
);

export function usesAmong(services: readonly Service[]): Uses {
  const owners = new Map(services.map(({ name, source }) => [name, source]));
  const providers = networkProviders(services);
  const pairs = services
    .toSorted((a, b) => compareText(a.source, b.source) || compareText(a.name, b.name))
    .flatMap((service) => {
      const used = new Set([
        ...Object.keys(service.networks ?? {}).flatMap((network) => providers.get(network) ?? []),
        ...referencesOfService(service).flatMap((one) => owners.get(one.service) ?? []),
      ]);
      used.delete(service.source);
      return [...used].map((project) => ({ service, project }));
    });
  const users = groupsOf(
    pairs,
    ({ project }) => project,
    (own) =>
      [...Map.groupBy(own, ({ service }) => service.source)].map(([project, all]) => ({
        project,
        services: all.map(({ service }) => service.name),
      })),
  );
  const uses = groupsOf(
    pairs,
    ({ service }) => service.source,
    (own) => [...new Set(own.map(({ project }) => project))].toSorted(compareText),
  );
  return { users, uses };
}

/**
 * Returns the projects that each network belongs to. The network 'shop.default' belongs to shop. One with a name of its
 * own belongs to every project on it, because the configuration does not say which of them declared it as external.
 */
function networkProviders(services: readonly Service[]): ReadonlyMap<string, readonly string[]> {
  const members = services.flatMap(({ source, networks = {} }) =>
    Object.keys(networks).map((network) => ({ network, source })),
  );
  return groupsOf(
    members,
    ({ network }) => network,
    (all) => {
      const owner = all.find(({ network, source }) => network.startsWith(`${source}.`));
      return owner === undefined ? [...new Set(all.map(({ source }) => source))] : [owner.source];
    },
  );
}

function groupsOf<Item, Value>(
  items: readonly Item[],
  keyOf: (item: Item) => string,
  valueOf: (group: readonly Item[]) => Value,
): ReadonlyMap<string, Value> {
  return new Map([...Map.groupBy(items, keyOf)].map(([key, group]) => [key, valueOf(group)]));
}
