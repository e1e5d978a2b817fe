/**
 * Tests wait only by polling for a condition with a deadline. They never sleep, because a sleep is either too short on
 * a busy machine or too long everywhere else.
 */
import { setTimeout as pause } from 'node:timers/promises';
import { inspect } from 'node:util';

export interface WaitOptions {
  /** The deadline in milliseconds. It can be generous, because the wait returns as soon as the condition is met. */
  readonly withinMs: number;
  /**
   * The polling interval in milliseconds (default 20). Unless a test asks for less than 100, slow checks are repeated
   * less often, because a command in a tight loop would take a whole CPU core from other tests.
   */
  readonly everyMs?: number;
  /** Describes the condition in the error message, for example 'h2 sees the edit'. */
  readonly what?: string;
}

/**
 * Polls `check` until it returns something other than false, null or undefined, and returns that value.
 *
 * An exception counts as "not yet", so the check may use assertions. At the deadline, this throws an error with the
 * last exception's message or the last value. A check that never settles also counts as pending, and is abandoned.
 *
 * A TypeError is a mistake in the test and is thrown at once. Use `?.` for a value that may not exist yet.
 */
export async function eventually<T>(
  check: () => T | Promise<T>,
  { withinMs, everyMs, what }: WaitOptions,
): Promise<NonNullable<Exclude<T, false>>> {
  const stopwatch = new Stopwatch();
  try {
    return await pollUntil(check, { withinMs, everyMs, what, elapsedMs: () => stopwatch.ms });
  } finally {
    stopwatch.stop();
  }
}

/**
 * Measures only the time during which this process was able to run, so that a stalled machine does not bring deadlines
 * closer.
 */
class Stopwatch {
  readonly #startMs = performance.now();
  #tickedMs = this.#startMs;
  #stalledMs = 0;
  readonly #timer = setInterval(() => {
    const nowMs = performance.now();
    const lateMs = nowMs - this.#tickedMs - tickMs;
    if (lateMs > stallMsMin) this.#stalledMs += lateMs;
    this.#tickedMs = nowMs;
  }, tickMs);

  get ms(): number {
    return performance.now() - this.#startMs - this.#stalledMs;
  }

  stop(): void {
    clearInterval(this.#timer);
  }
}

const tickMs = 100;
const stallMsMin = 200;

async function pollUntil<T>(
  check: () => T | Promise<T>,
  {
    withinMs,
    everyMs,
    what,
    elapsedMs,
  }: {
    readonly withinMs: number;
    readonly everyMs: number | undefined;
    readonly what: string | undefined;
    readonly elapsedMs: () => number;
  },
): Promise<NonNullable<Exclude<T, false>>> {
  const poll = {
    pending: 'the first look has not returned' as string,
    cause: undefined as unknown,
  };
  for (;;) {
    const leftMs = withinMs - elapsedMs();
    if (leftMs <= 0) break;
    const startMs = performance.now();
    const result = await pollOnce(check, leftMs);
    if (result.kind === 'value' && isDone(result.value)) {
      return result.value as NonNullable<Exclude<T, false>>;
    }
    if (result.kind === 'value') poll.pending = `the check returned ${inspect(result.value)}`;
    if (result.kind === 'error') {
      if (isMistake(result.error)) throw result.error;
      poll.pending = result.error instanceof Error ? result.error.message : inspect(result.error);
      poll.cause = result.error;
    }
    if (result.kind === 'hung')
      poll.pending = `a look did not return; before that: ${poll.pending}`;
    const pauseMs = nextPollDelay(performance.now() - startMs, everyMs);
    await pause(Math.min(pauseMs, Math.max(0, withinMs - elapsedMs())));
  }
  throw new Error(
    `${what ?? 'condition'} not met within ${withinMs} ms; still pending: ${poll.pending}`,
    {
      cause: poll.cause,
    },
  );
}

function nextPollDelay(checkMs: number, everyMs: number | undefined): number {
  // Benchmarks run without Vitest, and need exactly the interval that they ask for.
  const isExact = process.env['VITEST'] === undefined || (everyMs ?? 100) < 100;
  return Math.max(everyMs ?? 20, isExact ? 0 : Math.min(3 * checkMs, 1_000));
}

/**
 * Waits for a fixed measurement period, for example to measure a rate or an idle cost. Never use it to wait for a
 * condition.
 */
export async function measureFor(durationMs: number): Promise<void> {
  await pause(durationMs);
}

type PollResult<T> =
  | { kind: 'value'; value: T }
  | { kind: 'error'; error: unknown }
  | { kind: 'hung' };

async function pollOnce<T>(check: () => T | Promise<T>, leftMs: number): Promise<PollResult<T>> {
  const stop = new AbortController();
  const limit = pause(leftMs, { kind: 'hung' } as const, { signal: stop.signal }).catch(
    () => ({ kind: 'hung' }) as const,
  );
  const poll = (async (): Promise<PollResult<T>> => {
    try {
      return { kind: 'value', value: await check() };
    } catch (error) {
      return { kind: 'error', error };
    }
  })();
  const result = await Promise.race([poll, limit]);
  stop.abort();
  return result;
}

/** `fetch` reports network errors as a TypeError with a cause, and those may pass. */
function isMistake(error: unknown): boolean {
  return error instanceof TypeError && error.cause === undefined;
}

function isDone(value: unknown): boolean {
  return value !== false && value !== null && value !== undefined;
}
