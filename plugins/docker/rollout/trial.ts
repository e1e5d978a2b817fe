/**
 * Monitors a new container until it has been ready for long enough, has failed, or is no longer desired. This is called
 * the container's trial.
 */
import { updateDefaults } from '../../../crdt/kinds/update.ts';
import { checkReadiness, type ReadinessCheck, type Expected } from './container-readiness.ts';
import type { DesiredInstance } from '../../api.ts';
import { runCommand } from '../containers/run-command.ts';
import type { EngineParts } from '../engine/engine.ts';

/** A new container counts as failed after its process has exited this many times. */
const exitsMax = 3;
/**
 * A container that was ready fails after this many consecutive failed checks, which only count if they are at least
 * `failedCheckGapMs` apart.
 */
const failedChecksMax = 3;
const failedCheckGapMs = 1_000;

export type Verdict = 'starting' | 'watched' | 'serves' | { readonly refusal: string };

interface TrialLimits {
  readonly watchMs: number;
  /** The deadline for becoming ready, on the same clock that is passed to `judge`. */
  readonly untilMs: number;
  /** When the trial began. If set, the deadline extends to the time that each check allows. */
  readonly beganMs?: number;
}

/**
 * Returns the limits of a trial that begins now. Unless the user set a timeout, a container gets at least as long as
 * Docker would give it. It always gets its health check's start period.
 */
export function trialLimits(
  { replacement, health }: Pick<DesiredInstance, 'replacement' | 'health'>,
  nowMs: number,
): TrialLimits {
  const { watchMs = 0, healthTimeoutMs } = replacement ?? {};
  const { startPeriodMs = 0, retries = 0, intervalMs = 0, timeoutMs = 0 } = health ?? {};
  if (healthTimeoutMs !== undefined)
    return { watchMs, untilMs: nowMs + Math.max(healthTimeoutMs, startPeriodMs) };
  const checksMs = startPeriodMs + retries * (intervalMs + timeoutMs);
  const untilMs = nowMs + Math.max(updateDefaults.healthTimeoutMs, checksMs);
  return { watchMs, untilMs, beganMs: nowMs };
}

/** Evaluates successive readiness checks of a container. No side effects. */
export class Trial {
  readonly #limits: TrialLimits;
  /** When the container became ready, or null if it is currently not ready. */
  #sinceMs: number | null = null;
  #hasServed = false;
  #firstReadyMs = 0;
  #bad = { count: 0, atMs: Number.NEGATIVE_INFINITY };
  /**
   * The container's start times observed so far. They are used to count restarts, because Docker only counts those that
   * it performs itself.
   */
  readonly #starts = new Set<string>();
  #ends = 0;
  #lastEnd = 'the process keeps exiting';

  constructor(limits: TrialLimits) {
    this.#limits = limits;
  }

  judge(check: ReadinessCheck, nowMs: number): Verdict {
    const { fault } = check;
    const hasEnded = this.#countExits(check);
    if (hasEnded && !check.isRunning && fault !== null) this.#lastEnd = fault;
    const isOver =
      this.#ends >= exitsMax || (hasEnded && this.#hasServed) || check.isFinal === true;
    if (isOver) return { refusal: this.#lastEnd };
    if (fault === null) return this.#good(nowMs);
    this.#sinceMs = null;
    if (this.#hasServed && nowMs - this.#bad.atMs >= failedCheckGapMs)
      this.#bad = { count: this.#bad.count + 1, atMs: nowMs };
    if (this.#bad.count >= failedChecksMax) return { refusal: fault };
    if (nowMs < this.#deadlineMs(check)) return 'starting';
    // Report the last exit if there was one. A failed check between two restarts is only a symptom.
    return { refusal: this.#ends > 0 ? this.#lastEnd : fault };
  }

  #deadlineMs({ allowedMs = 0 }: ReadinessCheck): number {
    const { untilMs, watchMs, beganMs } = this.#limits;
    const readyMs = beganMs === undefined ? untilMs : Math.max(untilMs, beganMs + allowedMs);
    // A container that became ready late still gets its tolerance for failed checks.
    return this.#hasServed ? Math.max(readyMs, this.#firstReadyMs) + watchMs : readyMs;
  }

  /** Updates the exit count, and returns whether the process has exited again. */
  #countExits({ startedAt, isRunning, isDone, restarts }: ReadinessCheck): boolean {
    this.#starts.add(startedAt);
    const over = Math.max(this.#starts.size - 1, restarts) + (isRunning || isDone ? 0 : 1);
    const before = this.#ends;
    this.#ends = Math.max(before, over);
    return over > before;
  }

  #good(nowMs: number): Verdict {
    if (!this.#hasServed) this.#firstReadyMs = nowMs;
    this.#hasServed = true;
    this.#bad = { ...this.#bad, count: 0 };
    this.#sinceMs ??= nowMs;
    return nowMs - this.#sinceMs >= this.#limits.watchMs ? 'serves' : 'watched';
  }
}

const pollMs = 200;

/**
 * The result of monitoring a new container: why it failed, the start time of its successful run, or 'unwanted' if
 * monitoring was canceled without a result.
 */
export type Outcome = { readonly refusal: string } | { readonly startedAt: string } | 'unwanted';

export interface Candidate {
  readonly instance: DesiredInstance;
  /** The container's ID or name. */
  readonly container: string;
  readonly expected: Expected;
  /** Whether the new container is still desired and should continue to be monitored. */
  isWanted(): boolean;
  /** Whether the container is eligible to receive traffic yet. */
  isReady?(): boolean;
  /**
   * Whether no other container of the instance is running. The new one then takes over as soon as it is ready, without
   * a monitoring period.
   */
  isAlone?(): boolean;
  /** Called when the container becomes ready, stops being ready, or is not ready for a new reason. */
  onState(state: 'starting' | 'watched', fault: string | null): void;
  /** Called when the container has exited and the engine will not restart it. */
  onOver?(): Promise<void>;
}

/**
 * Monitors a new container until it has proved to be ready or has failed. Rejects if an engine call fails or the plugin
 * stops.
 */
export async function runTrial(candidate: Candidate, parts: EngineParts): Promise<Outcome> {
  const { engine, context } = parts;
  const signal = context.timers.stopped;
  const { instance, container, expected } = candidate;
  const nowMs = (): number => context.clock.monotonicMs();
  const trial = new Trial(trialLimits(instance, nowMs()));
  let reported: string | null = null;
  let verify = instance.replacement?.verify;
  for (;;) {
    signal.throwIfAborted();
    if (!candidate.isWanted()) return 'unwanted';
    const check = await checkReadiness(engine, instance, { container, expected });
    // Check again, because the container may have been stopped on purpose during the inspection.
    if (!candidate.isWanted()) return 'unwanted';
    if (check === null) throw new Error(`the new container of ${instance.instance} was removed`);
    if (verify !== undefined && check.isRunning && check.fault === null) {
      const failure = await runCommand(engine, container, verify);
      if (!candidate.isWanted()) return 'unwanted';
      if (failure !== null) return { refusal: `update.verify failed: ${failure}` };
      verify = undefined;
    }
    const verdict = trial.judge(check, nowMs());
    if (typeof verdict === 'object') return verdict;
    const state = verdict === 'starting' ? verdict : 'watched';
    const current = `${state} ${check.fault}`;
    if (current !== reported) candidate.onState(state, check.fault);
    reported = current;
    const isEnough = verdict === 'serves' || (verdict === 'watched' && candidate.isAlone?.());
    if (isEnough && candidate.isReady?.() !== false) return { startedAt: check.startedAt };
    if (check.isOver) await candidate.onOver?.();
    await context.timers.pause(pollMs, signal);
  }
}
