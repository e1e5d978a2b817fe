/**
 * An event in virtual time. Events are kept in a binary heap ordered by `atMs` and sequence number, so simultaneous
 * events run in the order in which they were scheduled.
 */
export interface ScheduledEvent {
  readonly atMs: number;
  readonly sequence: number;
  fire: (() => void) | null;
}

export class Scheduler {
  #heap: ScheduledEvent[] = [];
  #sequence = 0;
  #nowMs = 0;
  /** The number of events that have run. */
  steps = 0;

  get nowMs(): number {
    return this.#nowMs;
  }

  /** The number of queued events, including canceled ones. */
  get size(): number {
    return this.#heap.length;
  }

  /** Schedules an event. If `atMs` is in the past, the event is due now. */
  at(atMs: number, fire: () => void): ScheduledEvent {
    const event: ScheduledEvent = {
      atMs: atMs > this.#nowMs ? atMs : this.#nowMs,
      sequence: this.#sequence++,
      fire,
    };
    this.#push(event);
    return event;
  }

  after(delayMs: number, fire: () => void): ScheduledEvent {
    return this.at(this.#nowMs + delayMs, fire);
  }

  cancel(event: ScheduledEvent): void {
    event.fire = null;
  }

  /** Runs the next event that is due by `untilMs`. If there is none, advances the time to `untilMs` and returns false. */
  step(untilMs: number): boolean {
    for (;;) {
      const first = this.#heap[0];
      if (first === undefined || first.atMs > untilMs) {
        if (untilMs > this.#nowMs) this.#nowMs = untilMs;
        return false;
      }
      this.#pop();
      if (first.fire === null) continue;
      this.#nowMs = first.atMs;
      const fire = first.fire;
      first.fire = null;
      this.steps++;
      fire();
      return true;
    }
  }

  #push(event: ScheduledEvent): void {
    const heap = this.#heap;
    let index = heap.length;
    heap.push(event);
    while (index > 0) {
      const above = (index - 1) >> 1;
      const parent = heap[above] as ScheduledEvent;
      if (isBefore(parent, event)) break;
      heap[index] = parent;
      index = above;
    }
    heap[index] = event;
  }

  #pop(): void {
    const heap = this.#heap;
    const last = heap.pop() as ScheduledEvent;
    const count = heap.length;
    if (count === 0) return;
    let index = 0;
    for (;;) {
      let child = 2 * index + 1;
      if (child >= count) break;
      if (
        child + 1 < count &&
        isBefore(heap[child + 1] as ScheduledEvent, heap[child] as ScheduledEvent)
      )
        child++;
      const lower = heap[child] as ScheduledEvent;
      if (isBefore(last, lower)) break;
      heap[index] = lower;
      index = child;
    }
    heap[index] = last;
  }
}

function isBefore(a: ScheduledEvent, b: ScheduledEvent): boolean {
  return a.atMs < b.atMs || (a.atMs === b.atMs && a.sequence < b.sequence);
}
