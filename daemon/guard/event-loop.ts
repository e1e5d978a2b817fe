/**
 * The guard process's event loop. Each iteration passes all queued events to the lease state machine in order and then
 * executes the resulting actions. A single timer wakes the loop at the next deadline, and every `tickMs` while a
 * workload is allowed to run. A late wake-up can interrupt a service but never lets two hosts run it.
 */
import { tickMs, type CoreEffect, type CoreEvent } from '../lease/core-api.ts';
import type { Clocks } from './clocks.ts';
import type { GuardCore } from '../lease/core.ts';

/**
 * The maximum number of events handled per loop iteration. The rest wait for the next one, so that a flood of events
 * cannot delay actions such as freezing a workload.
 */
const eventsPerTickMax = 1_024;
/** The longest sleep, which ensures that the clocks are checked for jumps at least this often. */
const idleMs = 1_000;
/** The lease state machine is run on every tenth timer wake-up, even if none of its deadlines is due. */
const wakesPerTick = 10;

interface Queued {
  readonly event: CoreEvent;
  readonly then: readonly CoreEffect[];
}

interface EventLoopOptions {
  readonly core: GuardCore;
  readonly clocks: Clocks;
  readonly run: (effects: readonly CoreEffect[]) => void;
  readonly isGateOpen: () => boolean;
  readonly afterTick: (events: readonly CoreEvent[], effects: readonly CoreEffect[]) => void;
}

export class EventLoop {
  readonly #options: EventLoopOptions;
  readonly #queue: Queued[] = [];
  #timer: NodeJS.Timeout | null = null;
  #wakeAtMs = 0;
  #isScheduled = false;
  #isStopped = false;
  /** The longest delay of any wake-up so far, in milliseconds. */
  latenessMs = 0;
  turns = 0;
  #wakes = 0;

  constructor(options: EventLoopOptions) {
    this.#options = options;
  }

  enqueue(event: CoreEvent, then: readonly CoreEffect[] = []): void {
    this.#queue.push({ event, then });
    this.#schedule();
  }

  start(): void {
    this.enqueue({ kind: 'tick' });
  }

  stop(): void {
    this.#isStopped = true;
    if (this.#timer !== null) clearTimeout(this.#timer);
  }

  /**
   * Schedules a loop iteration after the current round of I/O, so that events that arrived together are handled in one
   * batch.
   */
  #schedule(): void {
    if (this.#isScheduled || this.#isStopped) return;
    this.#isScheduled = true;
    setImmediate(() => {
      this.#isScheduled = false;
      if (!this.#isStopped) this.#tick();
    });
  }

  #tick(): void {
    const { core, clocks, run, afterTick } = this.#options;
    this.turns += 1;
    const batch = this.#queue.splice(0, eventsPerTickMax);
    // Handle clock jumps first, so that messages received before a suspend are not mistaken for current ones.
    const jump = clocks.jump();
    if (jump !== null) batch.unshift({ event: { kind: 'clock', what: jump }, then: [] });
    const effects: CoreEffect[] = [];
    for (const { event, then } of batch) {
      effects.push(...core.handle(event, clocks.now()), ...then);
    }
    run(effects);
    const events = batch.map(({ event }) => event);
    afterTick(events, effects);
    if (this.#queue.length > 0) this.#schedule();
    this.#setWake();
  }

  #setWake(): void {
    const { core, clocks } = this.#options;
    if (this.#timer !== null) clearTimeout(this.#timer);
    const nowMs = clocks.monoMs();
    const ticksMs = this.#options.isGateOpen() ? tickMs : idleMs;
    const delayMs = Math.max(0, Math.min(core.nextDeadlineMs() - nowMs, ticksMs));
    this.#wakeAtMs = nowMs + delayMs;
    this.#timer = setTimeout(() => this.#wake(), Math.ceil(delayMs));
  }

  #wake(): void {
    const { core, clocks } = this.#options;
    this.#timer = null;
    const nowMs = clocks.monoMs();
    this.latenessMs = Math.max(this.latenessMs, nowMs - this.#wakeAtMs);
    this.#wakes += 1;
    // Most wake-ups find no clock jump and no due deadline. Not running the lease state machine for them reduces their
    // cost from 0.1 ms to microseconds.
    const isDue = nowMs >= core.nextDeadlineMs() || this.#wakes % wakesPerTick === 0;
    if (!isDue && this.#queue.length === 0 && !clocks.hasJumped()) {
      this.#setWake();
      return;
    }
    this.#queue.push({ event: { kind: 'tick' }, then: [] });
    // Run now rather than through `setImmediate`, so that deadlines are handled before messages waiting in the sockets.
    this.#tick();
  }
}
