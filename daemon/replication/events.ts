/**
 * Events shown to users. Each host keeps its own in a small ring buffer and publishes them with its status, so that any
 * host can show the events of the whole cluster.
 */
import { compareText } from '../../crdt/codec.ts';
import type { NodeId } from '../../crdt/ids.ts';
import type { EventEntry, FactEntry } from '../node-api.ts';

export const eventsTopic = 'events';

export class Events {
  readonly #max: number;
  #own: EventEntry[] = [];
  #seq: number;

  /**
   * `firstSeq` must be higher than all sequence numbers used before the daemon restarted, so that readers never mistake
   * a new event for an old one.
   */
  constructor(max: number, firstSeq: number) {
    this.#max = max;
    this.#seq = firstSeq;
  }

  add(host: string, event: Omit<EventEntry, 'host' | 'seq' | 'atWallMs'>, wallMs: number): void {
    const entry: EventEntry = { host, seq: ++this.#seq, atWallMs: Math.round(wallMs), ...event };
    this.#own = [...this.#own, entry].slice(-this.#max);
  }

  /** Returns this host's own events, in the form in which it publishes them. */
  own(): readonly EventEntry[] {
    return this.#own;
  }

  /**
   * Returns the events of all hosts, oldest first by each host's own clock. An event is attributed to the host that
   * signed it, regardless of which host it claims to be from. `hostOf` returns null for unknown signers.
   */
  all(
    facts: readonly FactEntry[],
    self: NodeId,
    hostOf: (owner: NodeId) => string | null,
  ): readonly EventEntry[] {
    const others = facts.flatMap(({ owner, value }) => {
      const host = hostOf(owner);
      if (owner === self || host === null || !Array.isArray(value)) return [];
      return value
        .filter(isEvent)
        .slice(-this.#max)
        .map((event): EventEntry => ({ ...event, host }));
    });
    return [...others, ...this.#own].toSorted(
      (a, b) => a.atWallMs - b.atWallMs || compareText(a.host, b.host) || a.seq - b.seq,
    );
  }
}

/** The largest timestamp that `Date` supports. Formatting a later one throws. */
const wallMsMax = 8_640_000_000_000_000;

function isEvent(value: unknown): value is EventEntry {
  const event = value as Partial<EventEntry> | null;
  return (
    typeof event?.kind === 'string' &&
    typeof event.text === 'string' &&
    ['info', 'warn', 'alarm'].includes(event.severity ?? '') &&
    Number.isSafeInteger(event.seq) &&
    Number.isSafeInteger(event.atWallMs) &&
    Math.abs(event.atWallMs ?? 0) <= wallMsMax
  );
}
