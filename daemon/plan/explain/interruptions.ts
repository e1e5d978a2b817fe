/** Predicts which services are interrupted when a plan is applied. All functions in this module are pure. */
import { compareText } from '../../../crdt/codec.ts';
import type { Plan, Planned } from '../../../crdt/plan.ts';
import { isRollingUpdate, maxUnavailableOf, orderOf } from '../rollout/replacement.ts';
import type { InstanceAction, PlacedInstance } from './planned-actions.ts';

export interface Interruption {
  readonly service: string;
  /** The number of instances that stop at about the same time. `of` is the number that are running now. */
  readonly stops: number;
  readonly of: number;
  /** Whether the service has no running instance during the interruption. */
  readonly standsStill: boolean;
  /** Whether the service starts again afterward. */
  readonly comesBack: boolean;
  /** Always null, because hosts do not measure how long a restart takes. Earlier releases sent an estimate. */
  readonly forMs: number | null;
  readonly why: string;
}

export function interruptions(
  judged: ReadonlyMap<string, readonly InstanceAction<PlacedInstance>[]>,
  after: Planned,
): readonly Interruption[] {
  return [...judged]
    .toSorted(([a], [b]) => compareText(a, b))
    .flatMap(([service, own]) => interruptionOf(service, own, after) ?? []);
}

function interruptionOf(
  service: string,
  judged: readonly InstanceAction<PlacedInstance>[],
  after: Planned,
): Interruption | null {
  const recreated = judged.filter(({ action }) => action === 'recreated');
  const stopping = [
    ...judged.filter(({ action }) => !['stays', 'moves', 'recreated'].includes(action)),
    ...recreated.slice(0, missingAtOnce(service, recreated.length, after)),
  ];
  const back = stopping.filter(({ action }) => action !== 'ends');
  const [first] = back.length > 0 ? back : stopping;
  if (first === undefined) return null;
  const standsStill = stopping.length === judged.length;
  return {
    service,
    stops: stopping.length,
    of: judged.length,
    standsStill,
    comesBack: back.length > 0 || (standsStill && isWanted(first.instance.service, after)),
    forMs: null,
    why: first.why,
  };
}

/**
 * Returns how many of a service's replaced instances are down at the same time. None are if each new instance starts
 * before the old one stops; other rolling updates replace a limited number at a time.
 */
function missingAtOnce(name: string, replaced: number, { inputs, plan }: Planned): number {
  // Return early if nothing is replaced, because this runs for every service and few of them change.
  if (replaced === 0) return 0;
  const service = inputs.services.find((one) => one.name === name);
  // Changing a job causes no downtime, because a run in progress finishes with the spec that it started with.
  if (service?.run !== undefined) return 0;
  if (service === undefined || !isRollingUpdate(service, inputs)) return replaced;
  const { placements } = plan;
  if (orderOf(service, inputs, { placements }).order === 'start-first') return 0;
  const all = placements.filter((one) => one.service === service.id).length;
  return Math.min(replaced, maxUnavailableOf(service, all));
}

/** Returns the names of services that the previous plan assigned to a host and that now fit on none. */
export function displaced(before: Plan | null, after: Plan): readonly string[] {
  const placed = new Set(after.placements.map(({ serviceName }) => serviceName));
  const had = new Set(before?.placements.map(({ serviceName }) => serviceName));
  const names = after.unplaceable.map(({ service }) => service);
  return [...new Set(names)].filter((name) => had.has(name) && !placed.has(name));
}

/**
 * Whether the service is enabled and has a placement in the plan. An instance removed from one host may start on
 * another.
 */
function isWanted(service: string, { plan, inputs }: Planned): boolean {
  const isEnabled = inputs.services.some(({ name, isEnabled: is }) => name === service && is);
  return isEnabled && plan.placements.some(({ serviceName }) => serviceName === service);
}
