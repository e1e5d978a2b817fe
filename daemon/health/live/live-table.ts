/**
 * Computes the data that is streamed live to clients such as the web UI. It is computed once for all subscribers, and
 * only while there are any. Each row carries a sequence number, so a subscriber that reconnects can resume from the
 * last number it received.
 */
import { asClusterError, type ClusterError } from '../../base/errors.ts';
import type { Clock, Timer } from '../../base/ports.ts';
import type { LiveMessage, Topic } from '../../answers/live.ts';
import type { Snapshot } from './snapshot.ts';
import type { NodeApi } from '../../node-api.ts';

/** Sends at most four updates per second. */
const gapMsMin = 250;
const gapMsMax = 800;
/** Limits polling to 1% of the daemon's time, so that an open web UI is cheap even in a large cluster. */
const pollShare = 0.01;
/** Poll at least this often, because some rows change with time alone. */
const idlePollMsMin = 1_000;
const idlePollMsMax = 5_000;
const idlePollShare = 0.004;
/**
 * How many deleted rows are remembered, so that subscribers that reconnect can be told about them. If more are deleted,
 * those subscribers receive a full snapshot.
 */
const goneMax = 5_000;

/** Topics whose rows never change, because they describe past events. */
const lasting: ReadonlySet<Topic> = new Set(['events']);

type SharedTopic = Exclude<Topic, 'instances'>;
type Rows = ReadonlyMap<string, unknown>;

interface Entry {
  /** The row, or null if it was deleted. */
  readonly row: unknown;
  readonly text: string;
  readonly change: number;
}

export interface Since extends Pick<LiveMessage, 'isWhole' | 'set' | 'gone'> {
  readonly change: number;
  readonly isEmpty: boolean;
}

export class LiveTable {
  readonly #clock: Clock;
  readonly #read: () => Snapshot;
  readonly #topics = new Map<SharedTopic, Map<string, Entry>>();
  readonly #followers = new Set<() => void>();
  readonly #node: Pick<NodeApi, 'onChange'>;
  #unsubscribe: (() => void) | null = null;
  #timer: Timer | null = null;
  #dueMs = 0;
  #polledAtMs = Number.NEGATIVE_INFINITY;
  #tookMs = 0;
  #change = 0;
  /** The error from the last poll, or null if it succeeded. */
  #error: ClusterError | null = null;
  /** The oldest sequence number that a subscriber can resume from. Deletions before it have been forgotten. */
  #floor = 0;
  #gone = 0;

  constructor(clock: Clock, node: Pick<NodeApi, 'onChange'>, read: () => Snapshot) {
    this.#clock = clock;
    this.#node = node;
    this.#read = read;
  }

  get followers(): number {
    return this.#followers.size;
  }

  /** Calls `tell` after every change. Returns a function that unsubscribes. */
  follow(tell: () => void): () => void {
    const isFirst = this.#followers.size === 0;
    this.#followers.add(tell);
    if (isFirst) {
      this.#unsubscribe = this.#node.onChange(() => this.#pollSoon());
      this.#poll();
    }
    return () => {
      if (!this.#followers.delete(tell) || this.#followers.size > 0) return;
      this.#unsubscribe?.();
      this.#unsubscribe = null;
      this.#timer?.cancel();
      this.#timer = null;
    };
  }

  /** Returns the rows that changed after `change`, or all rows if it is null. Throws if the last poll failed. */
  since(change: number | null, topics: readonly SharedTopic[]): Since {
    if (this.#error !== null) throw this.#error;
    const isWhole = change === null || change < this.#floor || change > this.#change;
    const set: Record<string, Record<string, unknown>> = {};
    const gone: Record<string, string[]> = {};
    for (const topic of topics) {
      for (const [id, entry] of this.#topics.get(topic) ?? []) {
        if (!isWhole && entry.change <= change) continue;
        if (entry.row !== null) (set[topic] ??= {})[id] = entry.row;
        else if (!isWhole) (gone[topic] ??= []).push(id);
      }
    }
    const isEmpty = Object.keys(set).length === 0 && Object.keys(gone).length === 0;
    return { change: this.#change, isWhole, set, gone, isEmpty };
  }

  #pollSoon(): void {
    const gapMs = Math.min(gapMsMax, Math.max(gapMsMin, this.#tookMs / pollShare));
    const waitMs = this.#polledAtMs + gapMs - this.#clock.monotonicMs();
    this.#schedulePoll(Math.max(0, waitMs));
  }

  #schedulePoll(delayMs: number): void {
    const dueMs = this.#clock.monotonicMs() + delayMs;
    if (this.#timer !== null && this.#dueMs <= dueMs) return;
    this.#timer?.cancel();
    this.#dueMs = dueMs;
    this.#timer = this.#clock.setTimer(delayMs, () => this.#poll());
  }

  #poll(): void {
    this.#timer = null;
    const startedMs = this.#clock.monotonicMs();
    const before = this.#change;
    this.#error = null;
    try {
      this.#take(this.#read());
    } catch (error) {
      // Catch every error, because rows are built from data sent by other hosts. An uncaught error would crash this
      // daemon, and then each daemon that the web UI connects to next.
      this.#error = asClusterError(error);
    }
    this.#polledAtMs = this.#clock.monotonicMs();
    this.#tookMs = this.#polledAtMs - startedMs;
    this.#schedulePoll(
      Math.min(idlePollMsMax, Math.max(idlePollMsMin, this.#tookMs / idlePollShare)),
    );
    if (this.#error !== null || this.#change !== before) for (const tell of this.#followers) tell();
  }

  /** Stores the new rows. All rows that changed in the same poll get the same sequence number. */
  #take(rows: Snapshot): void {
    const change = this.#change + 1;
    for (const [topic, now] of Object.entries(rows) as [SharedTopic, Rows][]) {
      const known = this.#topics.get(topic) ?? new Map<string, Entry>();
      this.#topics.set(topic, known);
      for (const [id, row] of now) {
        const entry = known.get(id);
        if (entry?.row === row || (lasting.has(topic) && entry?.row != null)) continue;
        const text = JSON.stringify(row);
        if (entry?.text === text) continue;
        if (entry?.row === null) this.#gone--;
        known.set(id, { row, text, change });
        this.#change = change;
      }
      for (const [id, { row }] of known) {
        if (row === null || now.has(id)) continue;
        known.set(id, { row: null, text: '', change });
        this.#gone++;
        this.#change = change;
      }
    }
    if (this.#gone > goneMax) this.#forgetGone();
  }

  #forgetGone(): void {
    for (const known of this.#topics.values())
      for (const [id, { row }] of known) if (row === null) known.delete(id);
    this.#gone = 0;
    this.#floor = this.#change;
  }
}
