/** Services that stop while a plan is carried out. Pure. */
import { compareText } from '../../crdt/codec.ts';
import type { Plan } from '../../crdt/plan.ts';
import { isInTurn, missingMax, orderOf } from './replacement.ts';
import type { Judged, PlacedInstance, Planned } from './fates.ts';

export interface Interruption {
  readonly service: string;
  /** Instances that stop at about the same time, and how many run now. */
  readonly stops: number;
  readonly of: number;
  /** Nothing of the service runs meanwhile. */
  readonly standsStill: boolean;
  /** False: the service does not begin again. */
  readonly comesBack: boolean;
  /**
   * Time from the start of the program until it was well, as its hosts saw it last. The time in which the old one ends is not
   * known and comes on top. Null: no host has told.
   */
  readonly forMs: number | null;
  readonly why: string;
}

/** An instance that runs on a host that answers. */
export interface RunningInstance extends PlacedInstance {
  /** Time that the instance needed to be up, see `Interruption.forMs`; null: not known. */
  readonly upAfterMs: number | null;
}

/** By name of the service. */
export function interruptions(
  judged: ReadonlyMap<string, readonly Judged<RunningInstance>[]>,
  after: Planned,
): readonly Interruption[] {
  return [...judged]
    .toSorted(([a], [b]) => compareText(a, b))
    .flatMap(([service, own]) => interruptionOf(service, own, after) ?? []);
}

function interruptionOf(
  service: string,
  judged: readonly Judged<RunningInstance>[],
  after: Planned,
): Interruption | null {
  const anew = judged.filter(({ fate }) => fate === 'anew');
  const stopping = [
    ...judged.filter(({ fate }) => !['stays', 'moves', 'anew'].includes(fate)),
    ...anew.slice(0, missingAtOnce(service, anew.length, after)),
  ];
  const back = stopping.filter(({ fate }) => fate !== 'ends');
  const [first] = back.length > 0 ? back : stopping;
  if (first === undefined) return null;
  const standsStill = stopping.length === judged.length;
  const upAfterMs = back.flatMap(({ instance }) => instance.upAfterMs ?? []);
  return {
    service,
    stops: stopping.length,
    of: judged.length,
    standsStill,
    comesBack: back.length > 0 || (standsStill && isWanted(first.instance.service, after)),
    // Of several instances that begin together the quickest ends the interruption.
    forMs: upAfterMs.length === 0 ? null : Math.min(...upAfterMs),
    why: first.why,
  };
}

/** Of so many instances that are replaced. New ones that serve first leave no gap; the others are replaced in turn. */
function missingAtOnce(name: string, replaced: number, { inputs, plan }: Planned): number {
  // Asked of every service, of which few change.
  if (replaced === 0) return 0;
  const service = inputs.services.find((one) => one.name === name);
  // A run under way ends as it began.
  if (service?.run !== undefined) return 0;
  if (service === undefined || !isInTurn(service, inputs)) return replaced;
  const { placements } = plan;
  if (orderOf(service, inputs, { placements }).order === 'start-first') return 0;
  const all = placements.filter((one) => one.service === service.id).length;
  return Math.min(replaced, missingMax(service, all));
}

/** Services that had a place and have none any more, by name. */
export function displaced(before: Plan | null, after: Plan): readonly string[] {
  const placed = new Set(after.placements.map(({ serviceName }) => serviceName));
  const had = new Set(before?.placements.map(({ serviceName }) => serviceName));
  const names = after.unplaceable.map(({ service }) => service);
  return [...new Set(names)].filter((name) => had.has(name) && !placed.has(name));
}

/** Is the service enabled, and does it have a place in the plan? An instance taken from one host may begin on another. */
function isWanted(service: string, { plan, inputs }: Planned): boolean {
  const isEnabled = inputs.services.some(({ name, isEnabled: is }) => name === service && is);
  return isEnabled && plan.placements.some(({ serviceName }) => serviceName === service);
}
