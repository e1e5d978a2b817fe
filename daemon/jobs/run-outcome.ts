/** How a run has ended, by what the engine of its host says of the container. Pure. */
import type { InstanceFact } from '../../crdt/facts/instances-fact.ts';
import type { RunRecord } from './runs.ts';

/** Time to fetch an image and make the container. */
const beginMsMax = 15 * 60_000;
/** The end of a container is seen a moment before it is known how it came. */
const endKnownMs = 5_000;

export interface RunSituation {
  /** The lease of the job is held here, and its gate is open. */
  readonly isHeld: boolean;
  readonly isEnabled: boolean;
  readonly wallMs: number;
  /** Why Trellis stops everything under the lease now, to complete 'Trellis ended it: '. Absent: it does not. */
  readonly endedBy?: string | undefined;
}

/** Null: it is under way. */
export function outcomeOf(
  run: RunRecord,
  instance: InstanceFact | null,
  { isHeld, isEnabled, wallMs, endedBy }: RunSituation,
): RunRecord | null {
  const failed = (why: string, more: Partial<RunRecord> = {}): RunRecord => ({
    ...run,
    state: 'failed',
    endedMs: wallMs,
    why,
    ...more,
  });
  const isMade = instance?.run === run.number;
  // Judged before the program ends: one that is told to end may exit with 0, its work half done.
  if (!isMade || instance.state !== 'exited' || instance.lastEnd === undefined) {
    if (!isEnabled) return failed('an operator has stopped it', { state: 'stopped' });
    if (endedBy !== undefined) return failed(`Trellis ended it: ${endedBy}`);
  }
  const reason = instance?.reason?.replace(/^[A-Z][A-Z_]+: /, '');
  if (!isMade || instance.state !== 'exited') {
    if (isMade && instance.state === 'running') return null;
    const isRefused = isMade && instance.reason?.startsWith('START_FAILED') === true;
    const isLate = wallMs - run.startedMs > beginMsMax;
    if (isRefused || isLate)
      return failed(
        reason ?? (isHeld ? 'its container was not made' : 'its host has lost the lease'),
      );
    return null;
  }
  const { lastEnd } = instance;
  if (lastEnd !== undefined) {
    const endedMs = lastEnd.atMs === 0 ? wallMs : lastEnd.atMs;
    const { exitCode } = lastEnd;
    if (exitCode === 0) return { ...run, state: 'done', endedMs, exitCode };
    return failed(lastEnd.text, { endedMs, ...(exitCode === null ? {} : { exitCode }) });
  }
  if (wallMs - Math.max(run.startedMs, instance.sinceMs) < endKnownMs) return null;
  return failed(isHeld ? 'it was stopped before it had ended' : 'its host has lost the lease');
}
