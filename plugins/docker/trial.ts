/** Judges a new container by how it was found, look by look: has it served for long enough, or is it to be given up? Pure. */
import type { Look } from './serving.ts';

/** Ends of a program after which it is given up. */
const endsMax = 3;
/** Bad answers in a row with which one that has served is given up, and the least time between two that count. */
const badLooksMax = 3;
const badLookMs = 1_000;

export type Verdict = 'starting' | 'watched' | 'serves' | { readonly refusal: string };

export class Trial {
  readonly #watchMs: number;
  readonly #untilMs: number;
  /** Null: it does not serve now. */
  #sinceMs: number | null = null;
  #hasServed = false;
  #bad = { count: 0, atMs: Number.NEGATIVE_INFINITY };
  /** Starts that were seen: an engine counts only what it starts again itself. */
  readonly #starts = new Set<string>();
  #ends = 0;
  #lastEnd = 'its program ends again and again';

  /** `untilMs`: in the clock of `judge`; by then it must serve. */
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
    // Between two of its starts nobody answers, and that is not the reason.
    return { refusal: this.#ends > 0 ? this.#lastEnd : fault };
  }

  /** Returns whether there was another one. */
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
