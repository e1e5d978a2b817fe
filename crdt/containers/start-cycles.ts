/** Detects cycles in start dependencies, in which each service would wait for the next one forever. */
import { cyclesOf } from '../cycles.ts';
import { joinedIn, joiningFields } from './shared-namespaces.ts';
import type { ContainerSettings } from './container-settings.ts';

type Edges = ReadonlyMap<string, readonly string[]>;

/** The fields of a service that name the services that must start before it. */
export type StartNeeds = {
  readonly dependsOn?: readonly { readonly service: string }[] | undefined;
} & {
  readonly [F in 'waitFor' | (typeof joiningFields)[number]]?: ContainerSettings[F] | undefined;
};

/** Lists a service's start dependencies, each with the field that declares it. */
export function neededToStart(service: StartNeeds): readonly (readonly [string, string])[] {
  const { dependsOn = [], waitFor = {} } = service;
  return [
    ...dependsOn.map((one) => [one.service, 'dependsOn'] as const),
    ...Object.keys(waitFor).map((name) => [name, 'waitFor'] as const),
    ...joiningFields.flatMap((field) => {
      const name = joinedIn(service[field]);
      return name === null ? [] : [[name, field] as const];
    }),
  ];
}

/**
 * Finds groups of services that depend on each other, and returns one cycle per group: the shortest one that starts at
 * the group's first service that is in `first`. Groups with no service in `first` are skipped.
 */
export function startCycles(edges: Edges, first: ReadonlySet<string>): readonly string[][] {
  return cyclesOf(edges).flatMap((members) => {
    const start = members.find((name) => first.has(name));
    return start === undefined ? [] : [cycleFrom(start, edges, new Set(members))];
  });
}

function cycleFrom(start: string, edges: Edges, members: ReadonlySet<string>): string[] {
  const cameFrom = new Map<string, string>();
  const found = [start];
  for (const name of found)
    for (const target of edges.get(name) ?? []) {
      if (target === start && name !== start) return pathTo(name, cameFrom);
      if (!members.has(target) || cameFrom.has(target) || target === start) continue;
      cameFrom.set(target, name);
      found.push(target);
    }
  return [start];
}

function pathTo(end: string, cameFrom: ReadonlyMap<string, string>): string[] {
  const way: string[] = [];
  for (let name: string | undefined = end; name !== undefined; name = cameFrom.get(name))
    way.push(name);
  return way.toReversed();
}

const namedMax = 12;

/** Describes a cycle, as in 'a depends on b, b depends on a: …'. `how` can add detail to each step. */
export function describeCycle(
  cycle: readonly string[],
  how: (name: string, next: string) => string = () => '',
): string {
  const steps = cycle.slice(0, namedMax).map((name, i) => {
    const next = cycle[(i + 1) % cycle.length] ?? name;
    return `${name} depends on ${next}${how(name, next)}`;
  });
  const more = cycle.length - steps.length;
  const rest = more > 0 ? `, and ${more} more` : '';
  return `${steps.join(', ')}${rest}: this dependency cycle prevents any of them from starting`;
}
