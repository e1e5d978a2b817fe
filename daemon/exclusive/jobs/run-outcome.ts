/** Derives the outcome of a job run from the container state that the engine reports. */
import type { InstanceFact } from '../../../crdt/facts/instances-fact.ts';
import type { RunRecord } from './runs.ts';
import { instanceReason } from '../../../crdt/facts/instance-reason.ts';

/** The time allowed for pulling the image and creating the container. */
const startMsMax = 15 * 60_000;
/** How long to wait for the exit status, which becomes known slightly after the container stops. */
const endKnownMs = 5_000;

export interface RunSituation {
  /** Whether this host holds the job's lease, and the job's cgroup is not frozen. */
  readonly isHeld: boolean;
  readonly isEnabled: boolean;
  readonly wallMs: number;
  /**
   * Why Trellis is stopping the job, as text to append to 'Trellis stopped the run: '. Omitted if it is not stopping
   * the job.
   */
  readonly endedBy?: string | undefined;
}

/** Returns the run's final record, or null if the run is still in progress. */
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
  const isCreated = instance?.run === run.number;
  // Record the run as stopped or failed before its process exits, because a process that is told to stop may exit with
  // 0 without having finished its work.
  if (!isCreated || instance.state !== 'exited' || instance.lastEnd === undefined) {
    if (!isEnabled) return failed('an operator stopped it', { state: 'stopped' });
    if (endedBy !== undefined) return failed(`Trellis stopped the run: ${endedBy}`);
  }
  const reason = instance === null ? null : instanceReason(instance);
  if (!isCreated || instance.state !== 'exited') {
    if (isCreated && instance.state === 'running') return null;
    const isRefused = isCreated && reason?.code === 'START_FAILED';
    const isLate = wallMs - run.startedMs > startMsMax;
    if (isRefused || isLate)
      return failed(
        reason?.text || (isHeld ? 'its container could not be created' : 'its host lost the lease'),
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
  return failed(isHeld ? 'it was stopped before it finished' : 'its host lost the lease');
}
