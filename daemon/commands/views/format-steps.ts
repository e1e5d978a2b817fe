/**
 * Formats a plan's steps: what happens to which instance, and where. Keep the imports light, because the CLI loads this
 * file too.
 */
import type { Plan, PlanStep, Unplaceable } from '../../../crdt/plan.ts';
import { withMore } from '../../../crdt/listed.ts';
import type { PlanAnswer } from '../../answers/edit.ts';
import { formatPlacementReason } from '../../../crdt/placement-reasons.ts';

export function formatStep(step: PlanStep): string {
  const { effect, object, service, slot } = step;
  const name = object === 'storage' ? `storage ${service}` : `${service}-${slot}`;
  const runsOn = effect === 'change' && object === undefined ? ' without a restart' : '';
  return `${stepVerb(step)} ${name} ${placeOf(step)}${runsOn}`;
}

/** Returns the verb for a step. It falls back to `kind`, because older daemons do not report `effect`. */
export function stepVerb({ kind, effect }: Pick<PlanStep, 'kind' | 'effect'>): string {
  return effect === 'anew' ? 'recreate' : (effect ?? kind);
}

function placeOf({ host, from, lease }: PlanStep): string {
  if (lease === undefined) return from === undefined ? `on ${host}` : `from ${from} to ${host}`;
  if (from !== undefined) return `from ${from} to another host that can hold ${lease}`;
  return host === '' ? `on the host that acquires ${lease}` : `on ${host}, which holds ${lease}`;
}

const linesMax = 200;
const hostsNamedMax = 5;

/**
 * Formats a plan as lines: each step, each newly unplaceable instance, and a summary. `before` is null if there was no
 * earlier plan.
 */
export function stepLines(
  { steps, unplaceable, interrupts, summary, powers = [] }: PlanAnswer,
  before: Pick<Plan, 'unplaceable'> | null,
): readonly string[] {
  const known = new Set(before?.unplaceable.map(({ service, slot }) => `${service}-${slot}`));
  const lines = [
    ...powers,
    ...steps.map((step) => `${formatStep(step)}: ${step.reason}`),
    ...unplaceable
      .filter(({ service, slot }) => !known.has(`${service}-${slot}`))
      .map(formatUnplaceable),
  ];
  return [...withMore(lines, linesMax), ...(steps.length + interrupts.length > 0 ? [summary] : [])];
}

function formatUnplaceable({ service, slot, perHost }: Unplaceable): string {
  const reasons = perHost
    .slice(0, hostsNamedMax)
    .map(({ host, reason }) => `${host}: ${formatPlacementReason(reason)}`);
  const more = perHost.length - reasons.length;
  const all = more > 0 ? [...reasons, `and ${more} more hosts`] : reasons;
  return [`${service}-${slot} cannot be placed on any host`, ...all].join('; ');
}
