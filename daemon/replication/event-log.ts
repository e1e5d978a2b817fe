/**
 * Events shown to users. Each host logs its own immediately, keeps them in a small ring buffer and publishes them with
 * its status after a short delay, so that any host can show the events of the whole cluster.
 */
import { compareText } from '../../crdt/codec.ts';
import type { HostId, NodeId } from '../../crdt/ids.ts';
import type { EventEntry, FactEntry } from '../node-api.ts';
import type { Clock, Damage, Log, Timer } from '../base/ports.ts';
import { z } from 'zod';
import { defineFact, type Topic } from '../../crdt/facts/topic.ts';
import { listOf, optional, textOrEmpty } from '../../crdt/shapes.ts';

/** The largest timestamp that `Date` supports. Formatting a later one throws. */
const wallMsMax = 8_640_000_000_000_000;

const eventShape = z.object({
  host: textOrEmpty,
  seq: z.int(),
  atWallMs: z.int().min(-wallMsMax).max(wallMsMax),
  kind: z.string(),
  severity: z.enum(['info', 'warn', 'alarm']),
  text: z.string(),
  details: optional(z.record(z.string(), z.unknown())),
});
export const eventsTopic: Topic<readonly EventEntry[]> = defineFact('events', listOf(eventShape));

const flushMs = 500;
/** Each publication repeats all events, so a stream of informational ones is published less often. */
const infoIntervalMs = 3_000;

export interface EventLogOptions {
  readonly keptMax: number;
  /** A number that increases each time the daemon starts. */
  readonly incarnation: number;
  readonly self: { readonly node: NodeId; readonly host: HostId };
  readonly clock: Clock;
  readonly log: Log;
  readonly publish: (topic: typeof eventsTopic, value: readonly EventEntry[]) => void;
}

export class EventLog {
  readonly #options: EventLogOptions;
  #own: readonly EventEntry[] = [];
  #seq: number;
  #timer: Timer | null = null;
  #dueMs = Infinity;
  #publishedMs = -Infinity;
  #unpublished = 0;
  #isStopped = false;

  constructor(options: EventLogOptions) {
    this.#options = options;
    // Start above the numbers of earlier runs, so that readers never mistake a new event for an old one.
    this.#seq = options.incarnation * 1_000_000;
  }

  emit(event: Omit<EventEntry, 'host' | 'seq' | 'atWallMs'>): void {
    const { keptMax, self, clock, log, publish } = this.#options;
    const atWallMs = Math.round(clock.wallMs());
    const entry: EventEntry = { host: self.host, seq: ++this.#seq, atWallMs, ...event };
    this.#own = [...this.#own, entry].slice(-keptMax);
    // The stored log recognizes events by `eventSeverity`.
    const values = { text: event.text, eventSeverity: event.severity };
    log[event.severity === 'info' ? 'info' : 'warn'](event.kind, values);
    const nowMs = clock.monotonicMs();
    // Other hosts never see an event that is dropped before it is published.
    const mayWait = ++this.#unpublished < keptMax / 2 && event.severity === 'info';
    const restMs = mayWait ? this.#publishedMs + infoIntervalMs - nowMs : 0;
    const delayMs = Math.max(flushMs, restMs);
    if (nowMs + delayMs >= this.#dueMs || this.#isStopped) return;
    this.#dueMs = nowMs + delayMs;
    this.#timer?.cancel();
    this.#timer = clock.setTimer(delayMs, () => {
      [this.#dueMs, this.#publishedMs, this.#unpublished] = [Infinity, clock.monotonicMs(), 0];
      publish(eventsTopic, this.#own);
    });
  }

  /**
   * Reports damaged state files. A partially written final record is reported as information, not as an alarm: any
   * power failure can cause one, and the write was never acknowledged.
   */
  emitDamage({ name, kind, detail }: Damage): void {
    this.emit({
      kind: 'state.damaged',
      severity: kind === 'torn-tail' ? 'info' : 'alarm',
      text: `${name}: ${detail}`,
    });
  }

  /**
   * Returns the events of all hosts, oldest first by each host's own clock. An event is attributed to the host that
   * signed it, regardless of which host it claims to be from. `hostOf` returns null for unknown signers.
   */
  all(
    facts: readonly FactEntry<readonly EventEntry[]>[],
    hostOf: (owner: NodeId) => string | null,
  ): readonly EventEntry[] {
    const { self, keptMax } = this.#options;
    const others = facts.flatMap(({ owner, value }) => {
      const host = hostOf(owner);
      if (owner === self.node || host === null) return [];
      return value

        .slice(-keptMax)
        .map((event): EventEntry => ({ ...event, host }));
    });
    return [...others, ...this.#own].toSorted(
      (a, b) => a.atWallMs - b.atWallMs || compareText(a.host, b.host) || a.seq - b.seq,
    );
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
  }
}
