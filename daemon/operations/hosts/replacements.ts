/** Describes the replacement of an instance that is moving to another host. */
import type { InstanceFact } from '../../../crdt/facts/instances-fact.ts';
import type { HostView } from '../../../crdt/model.ts';

/**
 * Formats the state of the replacement instance, such as ' (pulling)' or ' (unhealthy: 404 for /)'. Empty if it is
 * ready or unknown.
 */
export function formatReplacementState(next: InstanceFact | undefined): string {
  if (next === undefined) return '';
  const { state, health, reason, healthAnswer } = next;
  if (state !== 'running') return ` (${reason ?? state})`;
  if (health === 'none' || health === 'healthy') return '';
  return health === 'unhealthy' && healthAnswer !== undefined
    ? ` (${health}: ${healthAnswer})`
    : ` (${health})`;
}

/** Returns the operator's next step if the replacement instance is failing, and null otherwise. */
export function replacementAdvice(next: InstanceFact | undefined, from: HostView): string | null {
  if (next === undefined) return null;
  const { state, health, reason = '', service } = next;
  const isFailing =
    state === 'running'
      ? health === 'unhealthy'
      : state === 'failed' || reason.startsWith('CRASH_LOOP');
  if (!isFailing) return null;
  const back = from.isDrained ? `; \`trellis host undrain ${from.name}\` cancels the move` : '';
  return `check \`trellis logs ${service}\`${back}`;
}
