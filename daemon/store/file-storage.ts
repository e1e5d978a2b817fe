/**
 * Implements the `Storage` interface with files at `logs/<name>.log` and `files/<name>`. An index log records every
 * name ever written, so that a deleted file is reported as missing instead of being treated as new.
 */
import { mkdirSync } from 'node:fs';
import { basename, join } from 'node:path';
import type { Damage, Log, Storage } from '../base/ports.ts';
import {
  fileNameOf,
  privateDirMode,
  quarantineFile,
  syncDirectorySync,
  writeFileDurably,
  readIfExists,
} from './durable.ts';
import { LogFile, type Synced } from './log-file.ts';
import { systemCrypto } from '../base/crypto.ts';

const fileMagic = Buffer.from('TRLSFIL1', 'latin1');
const sumBytes = 32;
const fileHeaderBytes = fileMagic.length + sumBytes;

interface FileWrites {
  /** The latest content that has not been written yet, and the callbacks waiting for it. */
  waiting: { bytes: Uint8Array; callbacks: Synced[] } | null;
  running: Promise<void> | null;
}

export class FileStorage implements Storage {
  readonly #logsDir: string;
  readonly #filesDir: string;
  readonly #log: Log;
  readonly #logs = new Map<string, LogFile>();
  readonly #writes = new Map<string, FileWrites>();
  readonly #index: LogFile;
  readonly #known: Set<string>;

  constructor(stateDir: string, log: Log) {
    this.#logsDir = join(stateDir, 'logs');
    this.#filesDir = join(stateDir, 'files');
    this.#log = log;
    mkdirSync(this.#logsDir, { recursive: true, mode: privateDirMode });
    mkdirSync(this.#filesDir, { recursive: true, mode: privateDirMode });
    syncDirectorySync(stateDir);
    this.#index = new LogFile(join(stateDir, 'index.log'), 'index');
    this.#known = new Set(this.#index.read().records.map((name) => Buffer.from(name).toString()));
  }

  readLog(log: string): { records: Uint8Array[]; damage: Damage | null } {
    const file = this.#logFile(log);
    if (file.exists || !this.#known.has(`log ${log}`)) return file.read();
    return { records: [], damage: missing(log) };
  }

  append(log: string, record: Uint8Array, synced: Synced): void {
    this.#logFile(log).append(record, this.#withIndexing(`log ${log}`, synced));
  }

  readFile(name: string): { bytes: Uint8Array | null; damage: Damage | null } {
    const path = fileNameOf(this.#filesDir, name);
    const stored = readIfExists(path);
    if (stored === null)
      return { bytes: null, damage: this.#known.has(`file ${name}`) ? missing(name) : null };
    const bytes = openFile(stored);
    if (bytes !== null) return { bytes, damage: null };
    const quarantined = basename(quarantineFile(path));
    const detail = `checksum mismatch (${stored.length} bytes)`;
    return { bytes: null, damage: { name, kind: 'corrupt', setAside: quarantined, detail } };
  }

  writeFile(name: string, bytes: Uint8Array, synced: Synced): void {
    const writes = this.#writes.get(name) ?? { waiting: null, running: null };
    this.#writes.set(name, writes);
    const callbacks = [
      ...(writes.waiting?.callbacks ?? []),
      this.#withIndexing(`file ${name}`, synced),
    ];
    writes.waiting = { bytes: new Uint8Array(bytes), callbacks };
    writes.running ??= this.#writeWaiting(name, writes);
  }

  /** Waits for all pending writes and closes the storage. No writes are allowed afterward. */
  async close(): Promise<void> {
    for (const { running } of this.#writes.values()) await running;
    for (const log of this.#logs.values()) await log.close();
    await this.#index.close();
  }

  async #writeWaiting(name: string, writes: FileWrites): Promise<void> {
    await Promise.resolve();
    const path = fileNameOf(this.#filesDir, name);
    try {
      for (let next = writes.waiting; next !== null; next = writes.waiting) {
        writes.waiting = null;
        let failure: Error | undefined;
        try {
          await writeFileDurably(path, [sealFile(next.bytes)]);
        } catch (error) {
          failure = error as Error;
        }
        for (const synced of next.callbacks) synced(failure);
      }
    } finally {
      // Mark the writer as idle with no `await` since the last queue check, or a write queued in between would never be
      // started.
      writes.running = null;
    }
  }

  #logFile(log: string): LogFile {
    const file = this.#logs.get(log) ?? new LogFile(fileNameOf(this.#logsDir, log, '.log'), log);
    this.#logs.set(log, file);
    return file;
  }

  /**
   * Wraps a write callback so that the file's name is added to the index of known files after its first successful
   * write. If the index entry is lost, the only effect is that a deletion of the file would go unreported.
   */
  #withIndexing(entry: string, synced: Synced): Synced {
    if (this.#known.has(entry)) return synced;
    return (failure) => {
      if (failure === undefined && !this.#known.has(entry)) {
        this.#known.add(entry);
        this.#index.append(new Uint8Array(Buffer.from(entry)), (error) => {
          if (error !== undefined) this.#log.warn('store.index-not-written', { entry, error });
        });
      }
      synced(failure);
    };
  }
}

function sealFile(bytes: Uint8Array): Buffer {
  return Buffer.concat([fileMagic, systemCrypto.sha256(bytes), bytes]);
}

function openFile(stored: Uint8Array): Uint8Array | null {
  const bytes = new Uint8Array(stored.subarray(fileHeaderBytes));
  return sealFile(bytes).equals(stored) ? bytes : null;
}

function missing(name: string): Damage {
  return {
    name,
    kind: 'missing',
    setAside: null,
    detail: 'the file was written earlier but is now missing',
  };
}
