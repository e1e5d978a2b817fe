/**
 * Simulates a host's disk (`SimDisk`) and the storage interface of one process on it.
 *
 * Each write waits in its file's queue and is synced in order a few milliseconds later. A crash keeps a random prefix
 * of the queue, may tear the next append, and loses the rest. Replacing a whole file is atomic. Other faults
 * (`flipByte`, `lose`, `isFull`) happen only when a test requests them.
 */
import type { Damage, Storage } from '../../daemon/base/ports.ts';
import type { Life, SimHost } from './sim-host.ts';
import type { SimRandom } from './sim-random.ts';
import type { Scheduler } from './scheduler.ts';
import { traceKind, type Trace } from './trace.ts';

export interface StorageOptions {
  readonly syncMsMin: number;
  readonly syncMsMax: number;
  /** Probability that a sync takes up to `stallMsMax`, as when another process writes heavily to the disk. */
  readonly stallChance: number;
  readonly stallMsMax: number;
  /** Probability that a crash during an unsynced append leaves a partial record. */
  readonly tornChance: number;
}

export const defaultStorage: StorageOptions = {
  syncMsMin: 0.5,
  syncMsMax: 6,
  stallChance: 0.01,
  stallMsMax: 140,
  tornChance: 0.5,
};

type Operation =
  | { readonly kind: 'append'; readonly record: Uint8Array }
  | { readonly kind: 'replace'; readonly records: readonly Uint8Array[] };

interface DiskFile {
  records: Uint8Array[];
  /** Writes that have not been synced yet, oldest first. */
  unsynced: Operation[];
  damage: Damage | null;
  /** When the newest write will be synced. Later writes never complete before it. */
  syncedAtMs: number;
}

export class SimDisk {
  readonly #files = new Map<string, DiskFile>();
  readonly #random: SimRandom;
  readonly options: StorageOptions;
  /** While this is set, writes fail and store nothing. */
  isFull = false;
  #setAsides = 0;

  constructor(random: SimRandom, options: StorageOptions) {
    this.#random = random;
    this.options = options;
  }

  /** Lists the stored logs as 'log/<name>' and the files as 'file/<name>'. */
  names(): readonly string[] {
    return [...this.#files.keys()].sort();
  }

  /** Simulates a crash, which only some of the unsynced writes survive. */
  crash(): void {
    for (const name of this.names()) {
      const file = this.#file(name);
      const kept = file.unsynced.length === 0 ? 0 : this.#random.index(file.unsynced.length + 1);
      for (const operation of file.unsynced.slice(0, kept)) apply(file, operation);
      const next = file.unsynced[kept];
      if (next?.kind === 'append' && this.#random.chance(this.options.tornChance)) {
        file.damage = {
          name: short(name),
          kind: 'torn-tail',
          setAside: null,
          detail: 'half a record at the end',
        };
      }
      file.unsynced = [];
      file.syncedAtMs = 0;
    }
  }

  /** Corrupts a record, which the next read detects by checksum. Returns false if the file has no records. */
  flipByte(name: string): boolean {
    const file = this.#files.get(name);
    if (file === undefined || file.records.length === 0) return false;
    const at = this.#random.index(file.records.length);
    // Records after the corrupted one may be recovered or lost.
    const after = this.#random.chance(0.5) ? file.records.slice(at + 1) : [];
    file.records = [...file.records.slice(0, at), ...after];
    file.damage = {
      name: short(name),
      kind: 'corrupt',
      setAside: `${short(name)}.damaged-${++this.#setAsides}`,
      detail: `checksum of record ${at} does not match`,
    };
    return true;
  }

  /** Deletes a file without leaving any sign that it existed. */
  lose(name: string): boolean {
    return this.#files.delete(name);
  }

  /** Erases everything, as if the disk had been replaced. */
  wipe(): void {
    this.#files.clear();
  }

  /** Returns the records that would survive a power loss now. Used by invariant checkers. */
  synced(name: string): readonly Uint8Array[] {
    return this.#files.get(name)?.records ?? [];
  }

  /** Reads a file's records. Corruption is reported only to the first reader. */
  read(name: string): { records: Uint8Array[]; damage: Damage | null } {
    const file = this.#files.get(name);
    if (file === undefined) return { records: [], damage: null };
    const view: DiskFile = { ...file, records: [...file.records] };
    for (const operation of file.unsynced) apply(view, operation);
    const damage = file.damage;
    file.damage = null;
    return { records: view.records.map((record) => record.slice()), damage };
  }

  /** Queues a write. Returns when it will be synced and the function to call at that time. */
  write(name: string, operation: Operation, nowMs: number): { atMs: number; commit: () => void } {
    const file = this.#file(name);
    file.unsynced.push(operation);
    const { syncMsMin, syncMsMax, stallChance, stallMsMax } = this.options;
    const stallMs = this.#random.chance(stallChance) ? this.#random.between(0, stallMsMax) : 0;
    const atMs = Math.max(
      file.syncedAtMs,
      nowMs + this.#random.between(syncMsMin, syncMsMax) + stallMs,
    );
    file.syncedAtMs = atMs;
    const commit = (): void => {
      const first = file.unsynced.shift();
      if (first !== undefined) apply(file, first);
    };
    return { atMs, commit };
  }

  /** Returns when a write to a full disk fails, which is after the earlier writes complete. */
  refuse(name: string, nowMs: number): number {
    const file = this.#file(name);
    file.syncedAtMs = Math.max(file.syncedAtMs, nowMs + this.options.syncMsMin);
    return file.syncedAtMs;
  }

  #file(name: string): DiskFile {
    let file = this.#files.get(name);
    if (file === undefined) {
      file = { records: [], unsynced: [], damage: null, syncedAtMs: 0 };
      this.#files.set(name, file);
    }
    return file;
  }
}

export class SimStorage implements Storage {
  readonly #disk: SimDisk;
  readonly #host: SimHost;
  readonly #life: Life;
  readonly #scheduler: Scheduler;
  readonly #trace: Trace;

  constructor(options: {
    disk: SimDisk;
    host: SimHost;
    life: Life;
    scheduler: Scheduler;
    trace: Trace;
  }) {
    this.#disk = options.disk;
    this.#host = options.host;
    this.#life = options.life;
    this.#scheduler = options.scheduler;
    this.#trace = options.trace;
  }

  readLog(log: string): { records: Uint8Array[]; damage: Damage | null } {
    return this.#disk.read(`log/${log}`);
  }

  append(log: string, record: Uint8Array, synced: (error?: Error) => void): void {
    this.#write(`log/${log}`, { kind: 'append', record: record.slice() }, synced);
  }

  readFile(name: string): { bytes: Uint8Array | null; damage: Damage | null } {
    const { records, damage } = this.#disk.read(`file/${name}`);
    return { bytes: records[0] ?? null, damage };
  }

  writeFile(name: string, bytes: Uint8Array, synced: (error?: Error) => void): void {
    this.#write(`file/${name}`, { kind: 'replace', records: [bytes.slice()] }, synced);
  }

  #write(name: string, operation: Operation, synced: (error?: Error) => void): void {
    if (!this.#life.isAlive) return;
    const nowMs = this.#scheduler.nowMs;
    if (this.#disk.isFull) {
      this.#scheduler.at(this.#disk.refuse(name, nowMs), () => this.#answer(synced, fullDisk()));
      return;
    }
    const { atMs, commit } = this.#disk.write(name, operation, nowMs);
    this.#scheduler.at(atMs, () => {
      if (!this.#life.isAlive) return;
      commit();
      this.#trace.mix(traceKind.sync, this.#host.index, this.#scheduler.nowMs, size(operation));
      this.#answer(synced);
    });
  }

  #answer(synced: (error?: Error) => void, error?: Error): void {
    this.#host.deliver('io', this.#life, () => (error === undefined ? synced() : synced(error)));
  }
}

function apply(file: DiskFile, operation: Operation): void {
  if (operation.kind === 'append') file.records.push(operation.record);
  else file.records = [...operation.records];
}

function size(operation: Operation): number {
  if (operation.kind === 'append') return operation.record.length;
  return operation.records.reduce((sum, record) => sum + record.length, 0);
}

function fullDisk(): Error {
  return Object.assign(new Error('no space left on device'), { code: 'ENOSPC' });
}

function short(name: string): string {
  return name.slice(name.indexOf('/') + 1);
}
