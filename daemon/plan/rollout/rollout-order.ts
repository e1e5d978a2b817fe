/**
 * Orders concurrent rollouts so that dependencies are updated before the services that depend on them. All functions in
 * this module are pure.
 */
import type { Service } from '../../../crdt/objects.ts';
import type { PlanInputs } from '../../../crdt/plan.ts';
import type { Goal } from './rollout-goals.ts';
import { memoized } from '../../../crdt/memoized.ts';

interface BlockingDependency {
  readonly name: string;
  /** Whether the dependency's new version failed to become ready and was rolled back. */
  readonly isBack: boolean;
}

/** Caches services by name. A plan's service list is immutable and is queried on every evaluation. */
const servicesByName = memoized(
  (all: readonly Service[]) => new Map(all.map((one) => [one.name, one])),
);

/**
 * Returns the dependency whose rollout this service must wait for, or null if there is none. This keeps a new version
 * from running against the previous version of a dependency. Rollbacks and services with circular dependencies do not
 * wait.
 */
export function blockingDependency(
  { wanted, change: own }: Pick<Goal, 'wanted' | 'change'>,
  { services, changes = [] }: Pick<PlanInputs, 'services' | 'changes'>,
): BlockingDependency | null {
  if (wanted.isFormer) return null;
  const byName = servicesByName(services);
  for (const name of dependenciesOf(wanted.service)) {
    const other = byName.get(name);
    const change = changes.find(({ service }) => service === other?.id);
    if (other?.isEnabled !== true || other.run !== undefined || change === undefined) continue;
    const isBack = change.isBack === true;
    const isAwaited = isBack ? change.number === own?.number : change.isDone !== true;
    if (isAwaited && !neededBy(other, byName).has(wanted.service.name)) return { name, isBack };
  }
  return null;
}

function neededBy(service: Service, all: ReadonlyMap<string, Service>): ReadonlySet<string> {
  const names = new Set([service.name]);
  for (const name of names) for (const next of dependenciesOf(all.get(name))) names.add(next);
  return names;
}

function dependenciesOf(service: Service | undefined): readonly string[] {
  const { dependsOn = [], restartWith = [] } = service ?? {};
  return [...dependsOn.map((dependency) => dependency.service), ...restartWith];
}
