/**
 * Manages the rows of a log view: either the newest rows with live updates, or an older range that the user has
 * navigated to. After a disconnect it resumes from the last row of each instance, so that no rows are lost or
 * duplicated.
 */
import { batch, signal } from '@preact/signals';
import { nextTimestamp, msOf, sourceKey, type LogRow, type Page } from './rows.ts';
import { LogWindow, rowsMax, type Block } from './window.ts';
import type { FailedLog } from '../../answers/wire.ts';

export interface LogSpan {
  /** The bounds of the time span as exact timestamps. Both are exclusive. */
  readonly before?: string;
  readonly after?: string;
  /** Set to request a larger page of log lines for a search. Only the lines around a match are rendered. */
  readonly isLong?: true;
}

/** An instance whose log could not be fetched, and the reason. */
export type MissingOutput = Omit<FailedLog, 'isGone'>;

interface FollowHooks {
  readonly onBegin: () => void;
  readonly onRow: (row: LogRow) => void;
  /**
   * Called when the stream has skipped lines because too many were written to catch up. The lines between the loaded
   * rows and the time `at` are missing.
   */
  readonly onGap: (at: string) => void;
}

type SourcePage = Page & { readonly missing: readonly MissingOutput[] };

export interface LogSource {
  /** Fetches one page with the newest rows in the time span. */
  past(span: LogSpan, signal: AbortSignal): Promise<SourcePage>;
  /**
   * Streams new log rows. Resolves when the stream ends normally, for example because no instance is running, and
   * rejects if it is interrupted. Omitted if the log can no longer grow.
   */
  follow?(
    after: ReadonlyMap<string, string>,
    hooks: FollowHooks,
    signal: AbortSignal,
  ): Promise<void>;
}

/**
 * The state of a log feed. `live`: new rows appear immediately. `quiet`: nothing is running that could write rows.
 * `past`: newer rows exist but are not loaded. `over`: the log can no longer grow.
 */
export type FeedState = 'opening' | 'live' | 'quiet' | 'past' | 'over';

export interface FeedOptions {
  readonly source: LogSource;
  /** Schedules a callback for the next animation frame. */
  readonly onDraw: (draw: () => void) => void;
  readonly wait: (ms: number, signal: AbortSignal) => Promise<void>;
  /** Returns the current time by the host's clock rather than the browser's. */
  readonly nowMs: () => number;
  /** Returns the message to show for an error, or null if the error is a bug in the web UI. */
  readonly wordsOf: (error: unknown) => string | null;
}

/**
 * More rows than this between two frames count as a flood. Only the newest rows of a flood are kept, because rendering
 * all of them would freeze the page.
 */
const floodRowsMin = 300;
const floodRowsKept = 500;
/**
 * If the view falls further behind than this, it skips to the newest rows. The skipped rows are loaded when the user
 * scrolls up.
 */
const behindMsMax = 10_000;
const retryDelaysMs = [250, 1_000, 2_000, 5_000] as const;
const quietMs = 20_000;
const beginMs = 3_000;
/**
 * The initial time span for loading newer log lines. The API returns only the last lines of a span, so the span is
 * adjusted until all of its lines fit in one page.
 */
const spanMsFirst = 60_000;
const spanFactor = 8;
const spanRowsMin = 50;
const spanTriesMax = 20;
/** The number of rows to render before and after a search match. */
const rowsAround = 300;

export class LogFeed {
  readonly blocks = signal<readonly Block[]>([]);
  readonly state = signal<FeedState>('opening');
  /** The error that interrupted the stream while it is being retried, or null. */
  readonly problem = signal<string | null>(null);
  /** The error from loading an older or newer page, or null. */
  readonly pageError = signal<string | null>(null);
  readonly missing = signal<readonly MissingOutput[]>([]);
  readonly hasOlder = signal(false);
  /** The number of rows that arrived while the user was reading older ones. */
  readonly unseen = signal(0);
  /** Whether the view scrolls automatically to show new rows. */
  readonly isFollowing = signal(true);
  readonly isLoadingPage = signal(false);

  readonly #options: FeedOptions;
  readonly #at: string | null;
  #window = new LogWindow();
  #isOpen = false;
  /** The timestamp of the newest log row received from each instance and host, even if that row is no longer in memory. */
  readonly #newest = new Map<string, string>();
  #buffered: LogRow[] = [];
  /**
   * After the stream has skipped lines, the time at which it resumed. Otherwise '', and the loaded range starts at the
   * first row.
   */
  #from = '';
  #isDrawDue = false;
  #spanMs = spanMsFirst;
  #ending = new AbortController();
  #stream = new AbortController();
  #pageRequest: AbortController | null = null;

  /** Opens the log around the time `at`, or at the newest rows if `at` is null. */
  constructor(options: FeedOptions, at: string | null) {
    this.#options = options;
    this.#at = at;
    this.isFollowing.value = at === null;
  }

  /** Opens the log, or resumes it after `stop`. */
  async start(): Promise<void> {
    this.stop();
    const { signal } = this.#ending;
    for (let attempts = 0; !this.#isOpen && !signal.aborted; attempts++) {
      try {
        if (this.#at === null) this.#reachEnd(await this.#options.source.past({}, signal));
        else await this.#openAt(this.#at, signal);
        this.problem.value = null;
      } catch (error) {
        this.problem.value = this.#errorMessage(error, signal);
        await this.#pause(attempts, signal);
      }
    }
    if (signal.aborted) return;
    // If the feed was stopped while jumping to the newest rows, finish the jump.
    if (this.state.peek() === 'past' && this.isFollowing.peek()) await this.toEnd();
    else this.#resume();
  }

  /** Pauses the feed, for example when the tab is hidden or the session has ended. */
  stop(): void {
    this.#ending.abort();
    this.#ending = new AbortController();
  }

  /** Stops following new rows, because the user has scrolled up. */
  stay(): void {
    this.isFollowing.value = false;
  }

  /** Jumps to the newest rows and follows the log from there. */
  async toEnd(): Promise<void> {
    batch(() => {
      this.unseen.value = 0;
      this.isFollowing.value = true;
    });
    if (this.state.peek() !== 'past') return;
    this.endTurn();
    await this.#loadPage(async (signal) => {
      const page = await this.#options.source.past({}, signal).catch((error: unknown) => {
        // If loading the newest rows fails, turn off automatic scrolling, so that the user sees the error and can
        // decide when to retry.
        if (!signal.aborted) this.stay();
        throw error;
      });
      this.#window = new LogWindow();
      this.#reachEnd(page);
    });
    this.#resume();
  }

  /** Tries again to read logs that were idle or unavailable, because the service's instances have changed. */
  async retry(): Promise<void> {
    const isIncomplete = this.missing.peek().length > 0 && this.isFollowing.peek();
    if (isIncomplete) this.#leaveEnd();
    if (isIncomplete || this.state.peek() === 'quiet') await this.start();
  }

  /** Loads the page before the oldest loaded row. */
  async older(): Promise<void> {
    const { first } = this.#window;
    if (first === undefined || !this.hasOlder.peek()) return;
    await this.#loadPage(async (signal) => {
      const page = await this.#options.source.past({ before: first.at }, signal);
      // Discard the page if the oldest loaded rows were dropped while it was loading, which happens when new lines
      // arrive quickly. Adding the page would leave a gap.
      if (this.#window.first !== first) return;
      this.#takePage(page);
      if (this.#window.dropNewest()) this.#leaveEnd();
      this.#show(page.isCut);
    });
  }

  /**
   * Searches older log pages without rendering them, and jumps to the newest row for which the `has` predicate is true.
   * Returns false if there is no match or the user cancels the search.
   */
  async seek(
    has: (row: LogRow) => boolean,
    onPage: (rows: number, at: string) => void,
  ): Promise<boolean> {
    let before = this.#window.first?.at;
    if (before === undefined || !this.hasOlder.peek()) return false;
    let isFound = false;
    this.endTurn();
    await this.#loadPage(async (signal) => {
      while (before !== undefined && !isFound) {
        const page = await this.#options.source.past({ before, isLong: true }, signal);
        const place = page.rows.findLastIndex(has);
        isFound = place >= 0;
        if (isFound) this.#goTo(page, place);
        const oldest = page.rows[0]?.at;
        if (!isFound && oldest !== undefined) onPage(page.rows.length, oldest);
        before = page.isCut ? oldest : undefined;
      }
    });
    return isFound;
  }

  #goTo({ rows, isCut }: Page, place: number): void {
    const from = Math.max(0, place - rowsAround);
    this.stay();
    this.#leaveEnd();
    this.#window = new LogWindow();
    this.#window.add(rows.slice(from, place + rowsAround));
    this.#show(isCut || from > 0);
  }

  /** Cancels the page that is being loaded, because the user has navigated elsewhere. */
  endTurn(): void {
    this.#pageRequest?.abort();
  }

  /** Loads the page after the newest loaded row, if an older range is being shown. */
  async newer(): Promise<void> {
    if (this.state.peek() !== 'past') return;
    await this.#loadPage((signal) => this.#forward(signal, ''));
    this.#resume();
  }

  #reachEnd(page: SourcePage): void {
    this.#takePage(page);
    this.#isOpen = true;
    this.missing.value = page.missing;
    this.state.value = this.#options.source.follow === undefined ? 'over' : 'live';
    this.#show(page.isCut);
  }

  async #openAt(at: string, signal: AbortSignal): Promise<void> {
    const page = await this.#options.source.past({ before: nextTimestamp(at) }, signal);
    this.#takePage(page);
    this.hasOlder.value = page.isCut;
    this.missing.value = page.missing;
    await this.#forward(signal, at);
    this.#isOpen = true;
  }

  async #forward(signal: AbortSignal, from: string): Promise<void> {
    const { source, nowMs } = this.#options;
    const after = this.#window.last?.at ?? from;
    let isAll = false;
    let count = 0;
    for (let attempts = 0; attempts < spanTriesMax && !isAll && count === 0; attempts++) {
      const untilMs = msOf(after) + this.#spanMs;
      const isToNow = untilMs >= nowMs();
      const before = isToNow ? {} : { before: new Date(untilMs).toISOString() };
      const page = await source.past({ after, ...before }, signal);
      if (page.isCut && this.#spanMs > 1) {
        this.#spanMs = Math.ceil(this.#spanMs / spanFactor);
        continue;
      }
      this.#takePage(page);
      isAll = isToNow;
      count = page.rows.length;
      if (count < spanRowsMin) this.#spanMs *= spanFactor;
    }
    const isEndOfAll = source.follow === undefined ? 'over' : 'live';
    this.state.value = isAll ? isEndOfAll : 'past';
    this.#show(this.#window.dropOldest() || this.hasOlder.peek());
  }

  async #loadPage(work: (signal: AbortSignal) => Promise<void>): Promise<void> {
    if (this.#pageRequest?.signal.aborted === false) return;
    const turning = new AbortController();
    const signal = AbortSignal.any([this.#ending.signal, turning.signal]);
    this.#pageRequest = turning;
    this.isLoadingPage.value = true;
    let problem: string | null = null;
    try {
      await work(signal);
    } catch (error) {
      problem = this.#errorMessage(error, signal);
    }
    if (this.#pageRequest !== turning) return;
    this.#pageRequest = null;
    batch(() => {
      this.pageError.value = problem;
      this.isLoadingPage.value = false;
    });
  }

  /** Starts streaming new rows if the end of the log is loaded. */
  #resume(): void {
    const state = this.state.peek();
    if (state === 'live' || state === 'quiet') void this.#follow(this.#ending.signal);
  }

  async #follow(outer: AbortSignal): Promise<void> {
    const { source, wait } = this.#options;
    this.#stream.abort();
    this.#stream = new AbortController();
    const signal = AbortSignal.any([outer, this.#stream.signal]);
    for (let attempts = 0; !signal.aborted; attempts++) {
      const ended = new AbortController();
      const markHealthy = (): void => {
        attempts = 0;
        this.problem.value = null;
      };
      const hooks: FollowHooks = {
        onBegin: () => void this.#begin(AbortSignal.any([signal, ended.signal]), markHealthy),
        onGap: (at) => this.#jump(at),
        onRow: (row) => {
          markHealthy();
          this.#take(row);
        },
      };
      try {
        await source.follow?.(this.#newest, hooks, signal).finally(() => ended.abort());
        if (signal.aborted) return;
        this.state.value = 'quiet';
        markHealthy();
        await wait(quietMs, signal);
      } catch (error) {
        this.problem.value = this.#errorMessage(error, signal);
        await this.#pause(attempts, signal);
      }
    }
  }

  /**
   * Marks the log stream as live. After an error or an idle period, first waits to see whether the stream stays open,
   * because it ends immediately if nothing is running or the host rejects it.
   */
  async #begin(stream: AbortSignal, markHealthy: () => void): Promise<void> {
    if (this.state.peek() === 'quiet' || this.problem.peek() !== null)
      await this.#options.wait(beginMs, stream);
    if (stream.aborted) return;
    this.state.value = 'live';
    markHealthy();
  }

  /**
   * Handles a gap in the log stream. If the view is following new output, it restarts after the gap, and the skipped
   * rows are loaded when the user scrolls up. If the user is reading older rows, streaming stops and those rows stay on
   * screen.
   */
  #jump(at: string): void {
    if (!this.isFollowing.peek()) return this.#leaveEnd();
    this.#window = new LogWindow();
    this.#buffered = [];
    this.#from = at;
    this.hasOlder.value = true;
  }

  #takePage({ rows, newest }: Page): void {
    this.#from = '';
    this.#window.add(rows);
    for (const [place, at] of newest) this.#know(place, at);
  }

  #know(place: string, at: string): void {
    if (at > (this.#newest.get(place) ?? '')) this.#newest.set(place, at);
  }

  #take(row: LogRow): void {
    this.#know(sourceKey(row), row.at);
    this.#buffered.push(row);
    const missing = this.missing.peek().filter(({ instance }) => instance !== row.instance);
    if (missing.length < this.missing.peek().length) this.missing.value = missing;
    // Browsers run no animation frames in a hidden tab, so also flush the buffer here to keep it from growing without
    // limit.
    if (this.#buffered.length >= rowsMax) this.#absorb();
    if (this.#isDrawDue) return;
    this.#isDrawDue = true;
    this.#options.onDraw(() => {
      this.#isDrawDue = false;
      this.#absorb();
      this.#show(this.hasOlder.peek());
    });
  }

  #absorb(): void {
    const came = this.#buffered;
    this.#buffered = [];
    if (this.state.peek() === 'past') return;
    // Ignore rows that are older than the loaded range.
    const first = this.hasOlder.peek() ? (this.#window.first?.at ?? this.#from) : '';
    const added = this.#window.add(came.filter(({ at }) => at >= first));
    if (this.isFollowing.peek()) {
      const isFlood = came.length > floodRowsMin;
      if (this.#window.dropOldest(isFlood ? floodRowsKept : rowsMax)) this.hasOlder.value = true;
      const behindMs = this.#options.nowMs() - msOf(came.at(-1)?.at ?? '');
      if (isFlood && behindMs > behindMsMax) {
        this.#leaveEnd();
        void this.toEnd();
      }
      return;
    }
    this.unseen.value += added;
    if (this.#window.dropNewest()) this.#leaveEnd();
  }

  /** Stops the stream and keeps the loaded rows. Newer rows are loaded when the user scrolls down again. */
  #leaveEnd(): void {
    this.#stream.abort();
    this.state.value = 'past';
  }

  #show(hasOlder: boolean): void {
    batch(() => {
      this.blocks.value = this.#window.blocks;
      this.hasOlder.value = hasOlder;
    });
  }

  #errorMessage(error: unknown, signal: AbortSignal): string | null {
    const words = signal.aborted ? null : this.#options.wordsOf(error);
    if (words === null && !signal.aborted) throw error;
    return words;
  }

  async #pause(attempts: number, signal: AbortSignal): Promise<void> {
    const delayMs = retryDelaysMs[Math.min(attempts, retryDelaysMs.length - 1)] ?? 0;
    await this.#options.wait(delayMs, signal);
  }
}
