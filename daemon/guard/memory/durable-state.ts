/**
 * The guard process's files that survive a reboot: the log of the lease protocol's records, the last desired state, and
 * the id of the boot in which the guard last ran.
 *
 * Log appends use group commit, with one fdatasync for everything queued during the previous one. When the log has
 * grown, it is compacted to the last record for each kind and key. A failed write is retried and blocks all later ones,
 * because the last record wins and so the order must be preserved.
 */
import { closeSync, existsSync, fsyncSync, ftruncateSync, mkdirSync, openSync } from 'node:fs';
import { open, type FileHandle } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import type { DurableRecord, LinkMark } from '../../lease/core-api.ts';
import { compactRecords, decodeLog, encodeBatch } from '../../lease/wire/durable.ts';
import { Malformed, linkMark, unlessMalformed } from '../../lease/wire/fields.ts';
import type { GuardDesired } from '../../lease/guard-api.ts';
import { compareRefs } from '../../lease/chain/voter-config.ts';
import { ClusterError, reasonOf } from '../../base/errors.ts';
import type { Log } from '../../base/ports.ts';
import {
  privateDirMode,
  privateFileMode,
  quarantineFile,
  syncDirectory,
  writeFileDurably,
  writeFileDurablySync,
  readBytes,
} from '../../store/durable.ts';
import { LatestFile, readText } from '../../store/latest-file.ts';
import { DiskReserve } from './disk-reserve.ts';
import { validateDesired, withKnownProfiles } from '../validation.ts';
import { jsonOrNull } from '../../../crdt/json.ts';

/**
 * A separate file that records the newest voter configuration, so that it survives log corruption. It is written after
 * the log and before any response is sent.
 */
const markFile = 'link.json';
/** The log is compacted once it contains this many superseded records. */
const compactAfterRecords = 4_096;
const retryMs = 250;

interface Batch {
  readonly records: readonly DurableRecord[];
  readonly synced: () => void;
}

export class DurableLog {
  readonly #path: string;
  readonly #markPath: string;
  readonly #log: Log;
  readonly #reserve: DiskReserve;
  /** The last record for each key, which is all that is needed at startup. */
  #newest: DurableRecord[];
  readonly #waiting: Batch[] = [];
  #writing: Promise<void> | null = null;
  #file: FileHandle | null = null;
  #mark: LinkMark | null;
  /** The valid length of the log. Any bytes after it are from a partial write and are discarded. */
  #goodBytes: number;
  #appended: number;
  /** The number of fdatasync calls so far. */
  syncs = 0;
  /** True while a write is being retried, as on a full disk. */
  isFailing = false;

  /**
   * Opens the log. A corrupt log is quarantined, and the records before the damage are kept. Throws STATE_NEWER if a
   * newer version wrote it.
   */
  constructor(dir: string, log: Log) {
    mkdirSync(dir, { recursive: true, mode: privateDirMode });
    this.#path = join(dir, 'log');
    this.#log = log;
    this.#reserve = new DiskReserve(dir, log);
    this.#markPath = join(dir, markFile);
    const bytes = existsSync(this.#path) ? readBytes(this.#path) : new Uint8Array(0);
    const { records, damage, goodBytes } = decodeLog(bytes);
    if (damage === 'newer') {
      throw new ClusterError('STATE_NEWER', { dir, found: 'a newer one', known: 1 });
    }
    this.#newest = compactRecords(records);
    this.#appended = records.length;
    this.#goodBytes = goodBytes;
    if (damage === 'torn-tail') cutTail(this.#path, goodBytes);
    this.#mark = readMark(this.#markPath);
    const known = newestMark(this.#newest, null);
    if (damage === 'corrupt' || isBehind(known, this.#mark))
      this.#recordLoss(bytes.subarray(0, goodBytes));
    else {
      const mark = newestMark(this.#newest, this.#mark);
      if (mark !== null && mark !== this.#mark)
        writeFileDurablySync(this.#markPath, encodeMark(mark));
      this.#mark = mark;
    }
  }

  /**
   * Rewrites a damaged log with its intact records, plus a 'forgotten' record that says that data was lost. Both go in
   * one atomic write, so that the next start also knows about the loss.
   */
  #recordLoss(good: Uint8Array): void {
    const quarantined = existsSync(this.#path) ? quarantineFile(this.#path) : null;
    const kept = this.#newest.length;
    this.#log.error('guard.log-damaged', { setAside: quarantined, kept, beyond: this.#mark });
    const lost: DurableRecord = { kind: 'forgotten', isOn: true, beyond: this.#mark };
    const note = encodeBatch([lost]);
    writeFileDurablySync(this.#path, Buffer.concat([good, note]));
    this.#goodBytes = good.length + note.length;
    this.#newest = compactRecords([...this.#newest, lost]);
  }

  /** Reserves disk space for later appends, without waiting. */
  reserveSpace(): void {
    this.#writing ??= this.#reserve.fill().then(() => this.#drain());
  }

  /** Returns the current records in a valid replay order. */
  records(): readonly DurableRecord[] {
    return this.#newest;
  }

  /** Appends records. `synced` is called asynchronously once all of them are on stable storage. */
  append(records: readonly DurableRecord[], synced: () => void): void {
    this.#waiting.push({ records, synced });
    this.#writing ??= this.#drain();
  }

  async close(): Promise<void> {
    while (this.#writing !== null) await this.#writing;
    await this.#file?.close();
    this.#file = null;
  }

  async #drain(): Promise<void> {
    // Yield first, so that callers can add more records to the same write.
    await Promise.resolve();
    while (this.#waiting.length > 0) {
      const batches = this.#waiting.splice(0);
      await this.#persist(batches.flatMap((batch) => batch.records));
      for (const batch of batches) batch.synced();
    }
    // No other code can run between the last check of the queue and this line, so no record is missed: a later append
    // starts a new write loop.
    this.#writing = null;
  }

  async #persist(records: readonly DurableRecord[]): Promise<void> {
    if (records.length === 0) return;
    this.#newest = compactRecords([...this.#newest, ...records]);
    this.#appended += records.length;
    let isWritten = false;
    const write = async (): Promise<void> => {
      // Write the records only once, so that the log does not grow when only the following write of the voter
      // configuration file is retried.
      if (!isWritten) {
        if (this.#appended > compactAfterRecords + this.#newest.length) await this.#rewrite();
        else await this.#write(encodeBatch(records));
        isWritten = true;
      }
      await this.#raiseMark(records);
    };
    for (;;) {
      try {
        await this.#reserve.use(write);
        this.syncs += 1;
        this.isFailing = false;
        return;
      } catch (error) {
        this.isFailing = true;
        this.#log.error('guard.log-write-failed', { error: reasonOf(error) });
        await pause(retryMs);
      }
    }
  }

  /**
   * Updates the file that identifies the newest voter configuration. The write is asynchronous, so that leases keep
   * being renewed in the meantime.
   */
  async #raiseMark(records: readonly DurableRecord[]): Promise<void> {
    const mark = newestMark(records, this.#mark);
    if (mark === null || mark === this.#mark) return;
    await writeFileDurably(this.#markPath, [encodeMark(mark)]);
    this.#mark = mark;
  }

  async #write(bytes: Uint8Array): Promise<void> {
    this.#file ??= await openLog(this.#path);
    let done = 0;
    while (done < bytes.length) {
      const at = this.#goodBytes + done;
      const { bytesWritten } = await this.#file.write(bytes, done, bytes.length - done, at);
      done += bytesWritten;
    }
    await this.#file.datasync();
    this.#goodBytes += bytes.length;
  }

  async #rewrite(): Promise<void> {
    const bytes = encodeBatch(this.#newest);
    await this.#file?.close();
    this.#file = null;
    await writeFileDurably(this.#path, [bytes]);
    this.#goodBytes = bytes.length;
    this.#appended = this.#newest.length;
  }
}

function encodeMark(mark: LinkMark): Uint8Array {
  return Buffer.from(JSON.stringify(mark));
}

/** Reads the file that identifies the newest voter configuration, or returns null if it is missing or invalid. */
function readMark(path: string): LinkMark | null {
  return unlessMalformed(() => linkMark(jsonOrNull(readText(path))));
}

/**
 * Identifies the newest voter configuration among the records and `before`, together with the longest lease duration
 * that any of those configurations allows.
 */
function newestMark(records: readonly DurableRecord[], before: LinkMark | null): LinkMark | null {
  let newest = before;
  for (const record of records) {
    if (record.kind !== 'chosen') continue;
    const { env, generation, n, ttlMsMax } = record.chosen.config;
    const longestMs = Math.max(ttlMsMax, newest?.ttlMsMax ?? 0);
    if (newest?.env !== env || compareRefs(record.chosen.config, newest) > 0)
      newest = { env, generation, n, ttlMsMax: longestMs };
  }
  return newest;
}

/**
 * Whether the log lacks the newest voter configuration, which a separate file identifies, and so has lost records. If
 * the log and the file are from different environments, they cannot be compared and the log is trusted.
 */
function isBehind(known: LinkMark | null, mark: LinkMark | null): boolean {
  if (mark === null) return false;
  return known === null || (known.env === mark.env && compareRefs(mark, known) > 0);
}

async function openLog(path: string): Promise<FileHandle> {
  if (!existsSync(path)) {
    closeSync(openSync(path, 'wx', privateFileMode));
    await syncDirectory(join(path, '..'));
  }
  return await open(path, 'r+');
}

function cutTail(path: string, goodBytes: number): void {
  const fd = openSync(path, 'r+');
  try {
    ftruncateSync(fd, goodBytes);
    fsyncSync(fd);
  } finally {
    closeSync(fd);
  }
}

/** Stores the last desired state from the daemon, so that the guard can start without one after a reboot. */
export class DesiredFile {
  readonly #path: string;
  readonly #file: LatestFile;

  constructor(dir: string) {
    this.#path = join(dir, 'desired.json');
    this.#file = new LatestFile(this.#path);
  }

  read(log: Log): GuardDesired | null {
    const text = this.#file.read();
    if (text === null) return null;
    try {
      const desired = withKnownProfiles(JSON.parse(text), null);
      const fault = validateDesired(desired);
      if (fault !== null) throw new Malformed(fault);
      return desired as GuardDesired;
    } catch (error) {
      log.warn('guard.desired-damaged', {
        setAside: quarantineFile(this.#path),
        error: String(error),
      });
      return null;
    }
  }

  /**
   * Saves the desired state without waiting for the disk. Losing the write matters little, because the outdated file is
   * used only after a reboot and only until the daemon connects.
   */
  keep(desired: GuardDesired, log: Log): void {
    this.#file.keep(JSON.stringify(desired), log);
  }

  retrySave(log: Log): void {
    this.#file.retrySave(log);
  }

  settled(): Promise<void> {
    return this.#file.settled();
  }
}

export function hasRunInBoot(dir: string, bootId: string): boolean {
  return readText(join(dir, 'boot-id'))?.trim() === bootId;
}

/** Returns true if no guard has run since boot, and records that one now has. */
export function isFirstOfBoot(dir: string, bootId: string): boolean {
  const isFirst = !hasRunInBoot(dir, bootId);
  if (isFirst) writeFileDurablySync(join(dir, 'boot-id'), Buffer.from(`${bootId}\n`));
  return isFirst;
}
