/** Records this host's events, logging them immediately and publishing them to other hosts after a short delay. */
import type { HostId, NodeId } from '../../crdt/ids.ts';
import type { EventEntry, FactEntry } from '../node-api.ts';
import type { Clock, Damage, Log, Timer } from '../ports.ts';
import { Events, eventsTopic } from './events.ts';

/** The minimum interval between event publications. */
const flushMs = 500;

export interface EventLogOptions {
  readonly keptMax: number;
  /** A number that increases each time the daemon starts. */
  readonly incarnation: number;
  readonly self: { readonly node: NodeId; readonly host: HostId };
  readonly clock: Clock;
  readonly log: Log;
  readonly publish: (topic: string, value: unknown) => void;
}

export class EventLog {
  readonly #options: EventLogOptions;
  readonly #events: Events;
  #timer: Timer | null = null;
  #isStopped = false;

  constructor(options: EventLogOptions) {
    this.#options = options;
    this.#events = new Events(options.keptMax, options.incarnation * 1_000_000);
  }

  emit(event: Omit<EventEntry, 'host' | 'seq' | 'atWallMs'>): void {
    const { self, clock, log, publish } = this.#options;
    this.#events.add(self.host, event, clock.wallMs());
    log[event.severity === 'info' ? 'info' : 'warn'](event.kind, { text: event.text });
    if (this.#timer !== null || this.#isStopped) return;
    this.#timer = clock.setTimer(flushMs, () => {
      this.#timer = null;
      publish(eventsTopic, this.#events.own());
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

  /** Returns the events of all hosts; see `Events.all`. */
  all(
    facts: readonly FactEntry[],
    hostOf: (owner: NodeId) => HostId | null,
  ): readonly EventEntry[] {
    return this.#events.all(facts, this.#options.self.node, hostOf);
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
  }
}
