/**
 * Monitors a new container until it has been ready for long enough, has failed, or is no longer desired. This is called
 * the container's trial.
 */
import { checkReadiness, type ReadinessCheck, type Expected } from './container-readiness.ts';
import type { DesiredInstance, PluginContext } from '../../api.ts';
import { pause, type Engine } from '../engine/engine.ts';
import { runCommand } from '../containers/run-command.ts';

/** A new container counts as failed after its process has exited this many times. */
const exitsMax = 3;
/**
 * A container that was ready fails after this many consecutive failed checks, which only count if they are at least
 * `failedCheckGapMs` apart.
 */
const failedChecksMax = 3;
const failedCheckGapMs = 1_000;

export type Verdict = 'starting' | 'watched' | 'serves' | { readonly refusal: string };

/** Evaluates successive readiness checks of a container. No side effects. */
export class Trial {
  readonly #watchMs: number;
  readonly #untilMs: number;
  /** When the container became ready, or null if it is currently not ready. */
  #sinceMs: number | null = null;
  #hasServed = false;
  #bad = { count: 0, atMs: Number.NEGATIVE_INFINITY };
  /**
   * The container's start times observed so far. They are used to count restarts, because Docker only counts those that
   * it performs itself.
   */
  readonly #starts = new Set<string>();
  #ends = 0;
  #lastEnd = 'the process keeps exiting';

  /** `untilMs` is the deadline for becoming ready, on the same clock that is passed to `judge`. */
  constructor({ watchMs, untilMs }: { watchMs: number; untilMs: number }) {
    this.#watchMs = watchMs;
    this.#untilMs = untilMs;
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
    const limitMs = this.#untilMs + (this.#hasServed ? this.#watchMs : 0);
    if (this.#bad.count >= failedChecksMax) return { refusal: fault };
    if (nowMs < limitMs) return 'starting';
    // Report the last exit if there was one. A failed check between two restarts is only a symptom.
    return { refusal: this.#ends > 0 ? this.#lastEnd : fault };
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
    this.#hasServed = true;
    this.#bad = { ...this.#bad, count: 0 };
    this.#sinceMs ??= nowMs;
    return nowMs - this.#sinceMs >= this.#watchMs ? 'serves' : 'watched';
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
  isReady(): boolean;
  /**
   * Whether no other container of the instance is running. The new one then takes over as soon as it is ready, without
   * a monitoring period.
   */
  isAlone(): boolean;
  /** Called when the container becomes ready, stops being ready, or is not ready for a new reason. */
  onState(state: 'starting' | 'watched', fault: string | null): void;
  /** Called when the container has exited and the engine will not restart it. */
  onOver(): Promise<void>;
}

/**
 * Monitors a new container until it has proved to be ready or has failed. Rejects if an engine call fails or the signal
 * aborts.
 */
export async function runTrial(
  candidate: Candidate,
  { engine, context }: { readonly engine: Engine; readonly context: Pick<PluginContext, 'clock'> },
  signal: AbortSignal,
): Promise<Outcome> {
  const { instance, container, expected } = candidate;
  const { healthTimeoutMs = 0, watchMs = 0 } = instance.replacement ?? {};
  // Wait at least for the health check's start period, during which failed checks do not count.
  const limitMs = Math.max(healthTimeoutMs, instance.health?.startPeriodMs ?? 0);
  const nowMs = (): number => context.clock.monotonicMs();
  const trial = new Trial({ watchMs, untilMs: nowMs() + limitMs });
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
      const failure = await runCommand(engine, container, verify, signal);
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
    const isEnough = verdict === 'serves' || (verdict === 'watched' && candidate.isAlone());
    if (isEnough && candidate.isReady()) return { startedAt: check.startedAt };
    if (check.isOver) await candidate.onOver();
    await pause(pollMs, signal);
  }
}
