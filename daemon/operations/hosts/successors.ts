/** The instance that is to take over from another one on a new host, and whether it will. */
import type { InstanceFact } from '../../../crdt/facts/instances-fact.ts';
import type { HostView } from '../../../crdt/model.ts';

/** ' (pulling)', ' (unhealthy: 404 for /)'; empty while the successor serves, or nothing is known of it. */
export function successorWords(next: InstanceFact | undefined): string {
  if (next === undefined) return '';
  const { state, health, reason, healthAnswer } = next;
  if (state !== 'running') return ` (${reason ?? state})`;
  if (health === 'none' || health === 'healthy') return '';
  return health === 'unhealthy' && healthAnswer !== undefined
    ? ` (${health}: ${healthAnswer})`
    : ` (${health})`;
}

/** The next step for a person; null: the successor serves, or is on its way. */
export function successorTodo(next: InstanceFact | undefined, from: HostView): string | null {
  if (next === undefined) return null;
  const { state, health, reason = '', service } = next;
  const isFailing =
    state === 'running'
      ? health === 'unhealthy'
      : state === 'failed' || reason.startsWith('CRASH_LOOP');
  if (!isFailing) return null;
  const back = from.isDrained ? `; \`trellis host undrain ${from.name}\` calls the move off` : '';
  return `look with \`trellis logs ${service}\`${back}`;
}
