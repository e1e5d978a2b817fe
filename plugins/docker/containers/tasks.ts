/**
 * Runs container tasks in the background, one at a time per container, so that a slow task blocks nothing else.
 *
 * A reconcile waits a limited time for its tasks and then returns. Tasks that are still running (a large pull, a long
 * grace period) continue and are not started twice. When one finishes, it requests another reconcile, which reports its
 * result.
 */
import type { ItemFailure } from '../../api.ts';

export interface Task {
  /** The container's name, which is the key of its task queue. */
  readonly container: string;
  /**
   * The name under which a failure of this task is reported: that of an instance, or of a container that is being
   * removed.
   */
  readonly item: string;
  /** Runs the task and returns a description of the change, for events. */
  run(): Promise<string>;
}

/** The maximum number of changes that finished after their reconcile returned and are kept for the next one to report. */
const lateChangesMax = 100;

interface Options {
  toFailure(item: string, error: unknown): ItemFailure;
  onLateEnd(item: string): void;
}

export class Tasks {
  readonly #running = new Map<string, Promise<void>>();
  readonly #late = new Map<string, ItemFailure>();
  readonly #lateChanges: string[] = [];
  readonly #options: Options;

  constructor(options: Options) {
    this.#options = options;
  }

  isBusy(container: string): boolean {
    return this.#running.has(container);
  }

  async whenFree(container: string): Promise<void> {
    while (this.#running.has(container)) await this.#running.get(container);
  }

  get count(): number {
    return this.#running.size;
  }

  /**
   * Returns the containers with a running task. A container list fetched afterward may show them in an intermediate
   * state.
   */
  busy(): Set<string> {
    return new Set(this.#running.keys());
  }

  /** Finishes collecting the outcome of a reconcile, and adds the results of tasks that outlasted an earlier reconcile. */
  close(batch: Batch): void {
    batch.changes.push(...this.#lateChanges.splice(0));
    batch.failures.push(...this.#late.values());
    this.#late.clear();
    batch.isOver = true;
  }

  /**
   * Starts a task, unless one is already running for its container. Never rejects. Without a batch, the next reconcile
   * reports the result.
   */
  start(task: Task, batch: Batch = { ...newBatch(), isOver: true }): Promise<void> {
    const running = this.#running.get(task.container);
    if (running !== undefined) return running;
    // Do not retry yet if the previous failure has not been reported. The daemon must see that failure first, so that
    // it can apply its retry backoff.
    if (this.#late.has(task.item)) return Promise.resolve();
    const work = task
      .run()
      .then(
        (change) => {
          if (!batch.isOver) batch.changes.push(change);
          else if (this.#lateChanges.length < lateChangesMax) this.#lateChanges.push(change);
        },
        (error: unknown) => {
          const failure = this.#options.toFailure(task.item, error);
          if (batch.isOver) this.#late.set(task.item, failure);
          else batch.failures.push(failure);
        },
      )
      .finally(() => this.#running.delete(task.container));
    this.#running.set(task.container, work);
    // Request the reconcile only after the task is removed from `#running`, so that the reconcile sees the container as
    // idle.
    void work.then(() => {
      if (batch.isOver) this.#options.onLateEnd(task.item);
    });
    return work;
  }
}

/** Collects the outcome of one reconcile. `isOver` is set once that reconcile has returned. */
export interface Batch {
  readonly changes: string[];
  readonly failures: ItemFailure[];
  isOver: boolean;
}

export function newBatch(): Batch {
  return { changes: [], failures: [], isOver: false };
}
