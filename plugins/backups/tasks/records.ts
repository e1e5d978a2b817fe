/** Keeps this host's task records on disk, and publishes them to the other hosts. */
import { reasonOf } from '../../../daemon/base/errors.ts';
import type { HostContext } from '../../../daemon/process/plugin.ts';
import { backupsTopic, type TaskRecord, taskRecordShape } from './status.ts';
import { z } from 'zod';
import { defineState, StateFile } from '../../../daemon/system/state.ts';
import type { FactOf } from '../../../crdt/facts/topic.ts';

const tasksState = defineState({
  name: 'tasks.json',
  shape: z.object({ v: z.number(), tasks: z.record(z.string(), taskRecordShape) }),
  empty: { v: 1, tasks: {} },
  ifDamaged: {
    report:
      'this host forgot when backups last ran and which are paused; check `trellis repository ls`',
  },
});
/** Further errors are published without their text, so that the fact stays within its size limit. */
const errorsMax = 50;
const progressEveryMs = 10_000;

export class TaskRecords {
  static readonly interrupted = {
    reason: 'it was interrupted because the daemon or its host stopped',
    todo: 'Trellis retries automatically',
  };

  #saved: Promise<void> = Promise.resolve();
  readonly #file: StateFile<FactOf<typeof backupsTopic>>;
  readonly #context: HostContext;
  #records = new Map<string, TaskRecord>();
  #isChanged = false;
  #progressMs = -Infinity;

  constructor(context: HostContext) {
    this.#file = new StateFile(tasksState, context.statePlace(backupsTopic));
    this.#context = context;
  }

  load(): void {
    this.#records = new Map(Object.entries(this.#file.now.tasks));
    for (const [key, { progress }] of this.#records)
      if (progress !== '') this.fail(key, Object.values(TaskRecords.interrupted).join('; '));
    if (this.#records.size > 0) this.#changed();
  }

  get(key: string): TaskRecord | undefined {
    return this.#records.get(key);
  }

  update(key: string, changes: Partial<TaskRecord>): void {
    const known = this.#records.get(key);
    const before = known ?? taskRecordShape.parse({ sinceMs: this.#context.clock.wallMs() });
    const next = { ...before, ...changes };
    if (JSON.stringify(next) === JSON.stringify(known)) return;
    this.#records.set(key, next);
    this.#changed();
  }

  setProgress(key: string, progress: string): void {
    const nowMs = this.#context.clock.monotonicMs();
    if (nowMs - this.#progressMs < progressEveryMs) return;
    this.#progressMs = nowMs;
    this.update(key, { progress });
  }

  fail(key: string, error: string): void {
    const failures = (this.#records.get(key)?.failures ?? 0) + 1;
    this.update(key, { failedMs: this.#context.clock.wallMs(), failures, error, progress: '' });
  }

  /** Resolves when all changes are published and on disk. */
  async flush(): Promise<void> {
    // Let the microtask of `#changed` run first.
    await Promise.resolve();
    await this.#saved;
  }

  keep(isWanted: (key: string) => boolean): void {
    for (const key of this.#records.keys())
      if (!isWanted(key) && this.#records.delete(key)) this.#changed();
  }

  /** The changes of one tick are published and written together. */
  #changed(): void {
    if (this.#isChanged) return;
    this.#isChanged = true;
    queueMicrotask(() => {
      this.#isChanged = false;
      let errors = 0;
      const tasks = [...this.#records].map(([key, record]) => {
        const isCut = record.error !== '' && ++errors > errorsMax;
        const error = isCut ? "see the daemon's log" : record.error.slice(0, 600);
        return [key, Object.fromEntries(Object.entries({ ...record, error }).filter(([, v]) => v))];
      });
      const fact = { v: 1, tasks: Object.fromEntries(tasks) as Record<string, TaskRecord> };
      this.#context.member.node.publishFact(backupsTopic, fact);
      this.#saved = this.#file
        .replace(fact)
        .catch((error) => this.#context.log.warn('backup.not-saved', { reason: reasonOf(error) }));
    });
  }
}
