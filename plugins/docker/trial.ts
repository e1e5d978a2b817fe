/**
 * Evaluates a new container from successive readiness checks, and decides whether it has been ready for long enough or
 * has failed. No side effects.
 */
import type { Look } from './serving.ts';

/** The trial fails after the process has exited this many times. */
const endsMax = 3;
/**
 * A container that was ready fails after this many consecutive failed checks, which only count if they are at least
 * `badLookMs` apart.
 */
const badLooksMax = 3;
const badLookMs = 1_000;

export type Verdict = 'starting' | 'watched' | 'serves' | { readonly refusal: string };

export class Trial {
  readonly #watchMs: number;
  readonly #untilMs: number;
  /** When the container became ready, or null if it is currently not ready. */
  #sinceMs: number | null = null;
  #hasServed = false;
  #bad = { count: 0, atMs: Number.NEGATIVE_INFINITY };
  /** The start times observed so far. The engine only counts the restarts that it performs itself. */
  readonly #starts = new Set<string>();
  #ends = 0;
  #lastEnd = 'the process keeps exiting';

  /** `untilMs` is the deadline for becoming ready, on the same clock that is passed to `judge`. */
  constructor({ watchMs, untilMs }: { watchMs: number; untilMs: number }) {
    this.#watchMs = watchMs;
    this.#untilMs = untilMs;
  }

  judge(look: Look, nowMs: number): Verdict {
    const { fault } = look;
    const hasEnded = this.#countEnds(look);
    if (hasEnded && !look.isRunning && fault !== null) this.#lastEnd = fault;
    const isOver = this.#ends >= endsMax || (hasEnded && this.#hasServed) || look.isFinal === true;
    if (isOver) return { refusal: this.#lastEnd };
    if (fault === null) return this.#good(nowMs);
    this.#sinceMs = null;
    if (this.#hasServed && nowMs - this.#bad.atMs >= badLookMs)
      this.#bad = { count: this.#bad.count + 1, atMs: nowMs };
    const limitMs = this.#untilMs + (this.#hasServed ? this.#watchMs : 0);
    if (this.#bad.count >= badLooksMax) return { refusal: fault };
    if (nowMs < limitMs) return 'starting';
    // Report the last exit if there was one. A failed check between two restarts is only a symptom.
    return { refusal: this.#ends > 0 ? this.#lastEnd : fault };
  }

  /** Updates the exit count, and returns whether the process has exited again. */
  #countEnds({ startedAt, isRunning, isDone, restarts }: Look): boolean {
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
