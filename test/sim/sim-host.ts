/**
 * A simulated machine, which outlives its processes. A `Life` is one process from start to crash. Every I/O port
 * belongs to one `Life` and stops working when it ends, so a crashed node has no further effects.
 */
import type { NodeId } from '../../crdt/ids.ts';
import type { Scheduler } from './scheduler.ts';

export interface Life {
  readonly number: number;
  isAlive: boolean;
}

interface Held {
  readonly kind: 'timer' | 'io';
  readonly life: Life;
  readonly fire: () => void;
}

export class SimHost {
  readonly index: number;
  readonly id: NodeId;
  life: Life | null = null;
  isPaused = false;
  /** The offset added to the wall clock. Clock jumps change it. */
  wallOffsetMs = 0;
  /** The clock rate, in local milliseconds per simulated millisecond. */
  rate = 1;
  #lives = 0;
  #held: Held[] = [];
  readonly #scheduler: Scheduler;

  constructor(index: number, id: NodeId, scheduler: Scheduler) {
    this.index = index;
    this.id = id;
    this.#scheduler = scheduler;
  }

  get isUp(): boolean {
    return this.life !== null;
  }

  begin(): Life {
    this.life = { number: this.#lives++, isAlive: true };
    return this.life;
  }

  end(): void {
    if (this.life !== null) this.life.isAlive = false;
    this.life = null;
    this.isPaused = false;
    this.#held = [];
  }

  /** Runs `fire` immediately, or when a paused host resumes. Drops it if the process has exited. */
  deliver(kind: 'timer' | 'io', life: Life, fire: () => void): void {
    if (!life.isAlive) return;
    if (this.isPaused) this.#held.push({ kind, life, fire });
    else fire();
  }

  /** Resumes the host. Like the real event loop, it runs due timers first and then queued I/O. */
  resume(): void {
    this.isPaused = false;
    const held = this.#held;
    this.#held = [];
    for (const kind of ['timer', 'io'] as const) {
      for (const one of held) {
        if (one.kind === kind)
          this.#scheduler.after(0, () => this.deliver(kind, one.life, one.fire));
      }
    }
  }
}
