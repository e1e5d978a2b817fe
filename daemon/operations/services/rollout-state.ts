/** Derives the overall state and description of a rollout from the states of its instances. */
import { updateDefaults } from '../../../crdt/kinds/update.ts';
import { listed } from '../../../crdt/listed.ts';
import type { UpdateSettings } from '../../../crdt/objects.ts';
import type { ChangeAnswer, ChangedSlot } from './rollout-answers.ts';

interface Seen {
  /** Whether the rollout is being rolled back. */
  readonly isBack: boolean;
  /** Whether the plan records the rollout as complete. */
  readonly isOver: boolean;
  /**
   * Whether a coordinating host is monitoring the rollout. Until that host marks the rollout as complete, a failure can
   * still trigger a rollback.
   */
  readonly isWatched: boolean;
  readonly onFailure: UpdateSettings['onFailure'];
  /** Where and why the new version failed, as recorded in the plan, or null if it has not failed. */
  readonly refusal: { readonly host: string; readonly reason: string } | null;
  /** Hosts on which the previous version also failed during the rollback. */
  readonly rollbackFailedOn: readonly string[];
  /** Hosts whose instances have not been replaced since the rollout began. */
  readonly untouched: readonly string[];
  /** Explains why the rollout is paused. `isMeant` is set if the pause is intentional. */
  pauseReason(): { readonly why: string; readonly isMeant?: true };
}

type Refused = Pick<ChangedSlot, 'host' | 'why'>;

export function describeRollout(
  {
    service,
    what,
    from,
    to,
    slots,
  }: Pick<ChangeAnswer, 'service' | 'what' | 'from' | 'to' | 'slots'>,
  seen: Seen,
): Pick<ChangeAnswer, 'state' | 'cause' | 'todo' | 'isHeld'> {
  const { onFailure = updateDefaults.onFailure } = seen;
  const refused: readonly Refused[] =
    seen.refusal === null
      ? slots.filter(({ why, state }) => state === 'refused' || (seen.isBack && why !== null))
      : [{ host: seen.refusal.host, why: seen.refusal.reason }];
  const again = `fix the problem and apply again, or retry the same version with \`trellis service restart ${service}\``;
  const rollback = `\`trellis service rollback ${service}\``;
  if (seen.isBack && seen.rollbackFailedOn.length > 0)
    return {
      state: 'halted',
      cause: `rollout of ${service} stopped: ${describeFailure(to, refused)}, and neither did ${from} on ${listed(seen.rollbackFailedOn)}`,
      todo: `check \`trellis logs ${service}\`, then apply a working version`,
    };
  if (seen.isBack || (refused.length > 0 && onFailure === 'rollback')) {
    const isThere = seen.isBack && (seen.isOver || slots.every(({ state }) => state === 'there'));
    const others = seen.untouched.filter((host) => refused.every((one) => one.host !== host));
    const never = others.length === 0 ? '' : `; the new version never ran on ${listed(others)}`;
    return {
      state: 'back',
      cause: `${service} ${isThere ? 'was rolled back to' : 'is rolling back to'} ${from}: ${describeFailure(to, refused)}${never}`,
      todo: `${again}; run ${rollback} to also revert the configuration to ${from}`,
    };
  }
  if (refused.length > 0)
    return {
      state: 'halted',
      cause: `rollout of ${service} from ${from} to ${to} stopped: ${describeFailure(to, refused)}`,
      todo: `${again}; to roll back, run ${rollback}`,
    };
  const there = slots.filter(({ state }) => state === 'there').length;
  const isAllThere = there === slots.length;
  if (seen.isOver || (isAllThere && !seen.isWatched))
    return { state: 'done', cause: null, todo: null };
  const next = slots.filter(({ state }) => state === 'replacing').map(placeOf);
  const far = `${service} ${describeAction({ what, from, to })}: ${there} of ${slots.length} done`;
  if (isAllThere) return { state: 'going', cause: `${far}, monitoring for failures`, todo: null };
  if (next.length > 0) {
    const cause = `${far}, replacing ${listed(next)}`;
    return { state: 'going', cause, todo: null };
  }
  const { why, isMeant } = seen.pauseReason();
  const cause = `${far}, paused: ${why}`;
  return { state: 'waiting', cause, todo: null, ...(isMeant === true ? { isHeld: true } : {}) };
}

function describeAction({ what, from, to }: Pick<ChangeAnswer, 'what' | 'from' | 'to'>): string {
  if (what === '') return 'is updating';
  if (what === 'restart') return 'is restarting';
  return what.startsWith('image ') ? `is updating from ${from} to ${to}` : `is updating (${what})`;
}

/** Describes a failed version, for example ':2 did not become ready on h1 (404 for /)'. */
function describeFailure(version: string, refused: readonly Refused[]): string {
  const [first] = refused;
  if (first === undefined) return `${version} did not become ready`;
  const hosts = [...new Set(refused.map(({ host }) => host))];
  return `${version} did not become ready on ${listed(hosts)}${first.why === null ? '' : ` (${first.why})`}`;
}

function placeOf({ instance, host }: ChangedSlot): string {
  return `${instance} on ${host}`;
}
