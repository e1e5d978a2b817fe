/** Of services that change together, those that others need come first. Pure. */
import type { Service } from '../../crdt/objects.ts';
import type { PlanInputs } from '../../crdt/plan.ts';
import type { Goal } from './goals.ts';

interface First {
  readonly name: string;
  /** The version that came with this change did not serve, and the one before it runs. */
  readonly isBack: boolean;
}

/** Services of a plan never change once it is made, and are asked about at every look. */
const indexes = new WeakMap<readonly Service[], ReadonlyMap<string, Service>>();

/**
 * The service for whose change this one waits; null: none. A new version is not let loose on the former one of a service that it needs.
 * Services that need each other, also through others, do not wait, nor does a way back.
 */
export function comesFirst(
  { wanted, change: own }: Pick<Goal, 'wanted' | 'change'>,
  { services, changes = [] }: Pick<PlanInputs, 'services' | 'changes'>,
): First | null {
  if (wanted.isFormer || wanted.service.dependsOn.length === 0) return null;
  const byName = indexes.get(services) ?? new Map(services.map((one) => [one.name, one]));
  indexes.set(services, byName);
  for (const { service: name } of wanted.service.dependsOn) {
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
  for (const name of names)
    for (const { service: next } of all.get(name)?.dependsOn ?? []) names.add(next);
  return names;
}
