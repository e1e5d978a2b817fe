/** Formats the progress of a rollout for the web UI, which offers buttons where the CLI suggests commands. */
import type { ChangeAnswer, ChangedSlot } from '../../answers/rollout.ts';
import { capitalize } from '../parts/format.ts';
import type { Tone } from '../parts/tone.ts';

export function progressTitle(change: ChangeAnswer): string {
  const { state, from, to, slots } = change;
  const named = nameOf(change);
  const rollout = `Rollout ${named === null ? `from ${from} to ${to}` : `of ${named}`}`;
  if (state === 'waiting') return `${rollout} is waiting`;
  if (state === 'halted') return `${rollout} is stalled`;
  if (state !== 'back') return `${rollout} is in progress`;
  const isThere = slots.every((slot) => slot.state === 'there');
  return isThere ? `Automatically rolled back to ${from}` : `Automatically rolling back to ${from}`;
}

/** The text that the daemon sends as the version name when the image has not changed. */
const unnamed = 'the new version';

/**
 * Names a rollout after the settings that it changes, such as 'env A'. Returns null if the old and new versions have
 * different image tags, which are then used as names instead.
 */
function nameOf({ to, what }: Pick<ChangeAnswer, 'to' | 'what'>): string | null {
  return to !== unnamed ? null : what === '' ? 'new settings' : what;
}

/** Describes a completed rollout. `image` is the service's current image. */
export function describeCompletedRollout({ to, slots }: ChangeAnswer, image: string): string {
  const count =
    slots.length === 1 ? 'The instance is running' : `All ${slots.length} instances are running`;
  return `${count} ${to === unnamed ? `${image} with the latest settings` : to}.`;
}

/**
 * Describes the downtime that results from starting a rollout before its maintenance window. There is always some,
 * because only rollouts that cause downtime wait for a window.
 */
export function describeImmediateRollout({
  service,
  state,
  what,
  slots,
}: ChangeAnswer): readonly string[] {
  const left = slots.filter((slot) => slot.state !== 'there');
  if (left.length === 0 || (state !== 'waiting' && state !== 'going')) return [];
  const [only] = left.length === 1 ? left : [];
  const which =
    only === undefined
      ? `${left.length} instances will be replaced now, all at once`
      : `${only.instance} on ${only.host} will be replaced now`;
  const outage =
    left.length === slots.length
      ? `${service} will be unavailable`
      : 'Each replaced instance will be unavailable';
  return [`${which} (${what}). ${outage} until it has restarted.`];
}

/**
 * Summarizes a rollout for the service list, such as ':1 → :2, 1 of 3 updated'. For a stalled or reverted rollout,
 * returns the full reason.
 */
export function rolloutSummary(change: ChangeAnswer): string | null {
  const { state, from, to, slots, cause } = change;
  if (state !== 'going' && state !== 'waiting') return cause;
  const there = slots.filter((slot) => slot.state === 'there').length;
  const far = `${nameOf(change) ?? `${from} → ${to}`}, ${there} of ${slots.length} updated`;
  return state === 'waiting' ? `${far}, waiting` : far;
}

export function progressTone({ state }: Pick<ChangeAnswer, 'state'>): Tone {
  if (state === 'done') return 'ok';
  return state === 'back' || state === 'halted' ? 'warn' : 'busy';
}

const slotBadges: Readonly<Record<ChangedSlot['state'], { tone: Tone; label: string }>> = {
  there: { tone: 'ok', label: 'Updated' },
  replacing: { tone: 'busy', label: 'Updating' },
  waiting: { tone: 'idle', label: 'Pending' },
  refused: { tone: 'bad', label: 'Failed' },
  missing: { tone: 'warn', label: 'Not ready' },
};

export function slotTone({ state }: Pick<ChangedSlot, 'state'>): Tone {
  // A newer host may report states that this web UI does not know.
  return slotBadges[state]?.tone ?? 'unknown';
}

export function slotLabel(
  { state }: Pick<ChangedSlot, 'state'>,
  rollout: Pick<ChangeAnswer, 'state'>,
): string {
  if (rollout.state === 'back' && state === 'there') return 'Rolled back';
  if (rollout.state === 'back' && state === 'replacing') return 'Rolling back';
  return slotBadges[state]?.label ?? capitalize(state);
}

/** Explains the status of one instance in a rollout. Returns '' if there is nothing to add. */
export function slotDetails(
  { state, why }: Pick<ChangedSlot, 'state' | 'why'>,
  { state: rollout, to }: Pick<ChangeAnswer, 'state' | 'to'>,
): string {
  const hasFailed =
    state === 'refused' || (state === 'there' && rollout === 'back' && why !== null);
  if (hasFailed) return `${to} did not become ready${why === null ? '' : `: ${why}`}`;
  return state === 'there' ? '' : (why ?? '');
}

/** Returns the suggested next step, or null if the rollout continues automatically. */
export function nextStep({ state, from }: Pick<ChangeAnswer, 'state' | 'from'>): string | null {
  if (state === 'halted')
    return `Fix the configuration and apply it again, or roll back to ${from}.`;
  return state === 'back'
    ? `Fix the configuration and apply it again, or keep ${from}. Until then, the new version remains the desired state.`
    : null;
}

/** Whether the rollout is waiting for something that the user can skip, such as a maintenance window. */
export function canSkipWait({ state, canSkip }: Pick<ChangeAnswer, 'state' | 'canSkip'>): boolean {
  return state === 'waiting' && canSkip === true;
}
