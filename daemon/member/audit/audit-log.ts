/**
 * The audit log records who ran which operation on this host, as one JSON line per mutation. Each line includes the
 * hash of the previous one, so changing or removing a line in the middle breaks the hash chain. The hash of the latest
 * line (the head) is published to the other hosts, so history that they have seen cannot be rewritten either.
 *
 * The log is written to `audit.jsonl` and rotated to `audit.1.jsonl`, `audit.2.jsonl` and so on, up to `filesMax`
 * files. Lines are appended in order and fsynced in batches. A partial line left by a crash is truncated at the next
 * start.
 */
import {
  closeSync,
  existsSync,
  fdatasync,
  fstatSync,
  ftruncateSync,
  mkdirSync,
  openSync,
  readFileSync,
  renameSync,
  rmSync,
  writeSync,
} from 'node:fs';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { hex } from '../../../crdt/ids.ts';
import { systemCrypto } from '../../base/crypto.ts';
import { reasonOf } from '../../base/errors.ts';
import type { Clock, Log } from '../../base/ports.ts';
import type { AuditEntry, AuditHead, AuditLine } from './audit-line.ts';
import { isUnauthenticated, UnauthenticatedLog } from './unauthenticated-log.ts';
import { jsonOrNull } from '../../../crdt/json.ts';
import { readBytes } from '../../store/durable.ts';

const fileBytesMax = 4 << 20;
const filesMax = 8;
const fileName = 'audit.jsonl';

export interface AuditLogOptions {
  readonly dir: string;
  readonly host: string;
  readonly clock: Clock;
  readonly log: Log;
  /** Called with the number and hash of the latest line after each batch of lines is synced to disk. */
  readonly onHead: (head: AuditHead) => void;
}

export class AuditLog {
  readonly #options: AuditLogOptions;
  readonly unauthenticated: UnauthenticatedLog;
  #fd: number;
  #bytes: number;
  #head: AuditHead;
  #isSyncing = false;
  #isDirty = false;

  constructor(options: AuditLogOptions) {
    this.#options = options;
    mkdirSync(options.dir, { recursive: true, mode: 0o700 });
    this.unauthenticated = new UnauthenticatedLog(options);
    const path = join(options.dir, fileName);
    const opened = readTail(path);
    this.#head = opened.head ??
      readTail(join(options.dir, rotatedName(1))).head ?? { seq: 0, hash: '' };
    this.#fd = openSync(path, 'a', 0o600);
    if (fstatSync(this.#fd).size > opened.goodBytes) {
      options.log.warn('audit.torn', { cutBytes: fstatSync(this.#fd).size - opened.goodBytes });
      ftruncateSync(this.#fd, opened.goodBytes);
    }
    this.#bytes = opened.goodBytes;
  }

  get head(): AuditHead {
    return this.#head;
  }

  /**
   * Appends an entry and never throws: a completed operation is not undone because auditing failed. The failure is
   * logged as an error instead.
   */
  append(entry: AuditEntry): void {
    if (isUnauthenticated(entry)) {
      this.unauthenticated.note(entry);
      return;
    }
    const { host, clock, log } = this.#options;
    const seq = this.#head.seq + 1;
    const line: AuditLine = {
      v: 1,
      seq,
      prev: this.#head.hash,
      host,
      atWallMs: clock.wallMs(),
      ...entry,
    };
    const text = JSON.stringify(line);
    try {
      // Do not rotate during an fsync, because that would close the file descriptor while another thread uses it.
      if (this.#bytes >= fileBytesMax && !this.#isSyncing) this.#rotate();
      const bytes = Buffer.from(`${text}\n`);
      if (writeSync(this.#fd, bytes) < bytes.length) {
        // The next entry would continue the partial line, which looks like tampering.
        ftruncateSync(this.#fd, this.#bytes);
        throw new Error('the disk is full');
      }
      this.#bytes += bytes.length;
      this.#head = { seq, hash: lineHash(text) };
      this.#sync();
    } catch (error) {
      log.error('audit.lost', { entry: text.slice(0, 500), reason: reasonOf(error) });
    }
  }

  /**
   * Returns up to `max` audit lines, newest first, skipping corrupt ones. This reads files synchronously, so use it for
   * user requests and not in loops.
   */
  newest(max: number): readonly AuditLine[] {
    const lines: AuditLine[] = [];
    for (let n = 0; n < filesMax && lines.length < max; n++) {
      const path = join(this.#options.dir, rotatedName(n));
      if (!existsSync(path)) break;
      const texts = readFileSync(path, 'utf8').split('\n').toReversed();
      for (const text of texts) {
        if (lines.length >= max) break;
        const line = parseLine(text);
        if (line !== null) lines.push(line);
      }
    }
    return lines;
  }

  /**
   * Verifies the entire audit log. Returns a description of the problem if the hash chain is broken or does not match
   * the line hashes that other hosts have recorded, and null otherwise. Lines dropped by rotation do not count as
   * missing.
   */
  async fault(seen: readonly AuditHead[]): Promise<string | null> {
    const wanted = new Map(seen.map(({ seq, hash }) => [seq, hash]));
    let before: AuditHead | null = null;
    for (let n = filesMax - 1; n >= 0; n--) {
      const path = join(this.#options.dir, rotatedName(n));
      if (!existsSync(path)) continue;
      for (const line of (await readFile(path, 'utf8')).split('\n')) {
        if (line === '') continue;
        const parsed = parseLine(line);
        const isNext: boolean =
          before === null || (parsed?.seq === before.seq + 1 && parsed.prev === before.hash);
        if (parsed === null || !isNext)
          return `line ${(before?.seq ?? 0) + 1} was modified or removed`;
        before = { seq: parsed.seq, hash: lineHash(line) };
        if ((wanted.get(before.seq) ?? before.hash) !== before.hash)
          return `line ${before.seq} differs from what other hosts recorded`;
      }
    }
    const last = Math.max(0, ...wanted.keys());
    return last <= (before?.seq ?? 0)
      ? null
      : `the last lines of the log are missing: other hosts have seen it up to line ${last}`;
  }

  /** Closes the log; safe to call twice. Entries appended afterwards are lost and logged as errors. */
  close(): void {
    this.unauthenticated.write();
    if (this.#fd >= 0) closeSync(this.#fd);
    this.#fd = -1;
  }

  #sync(): void {
    this.#isDirty = true;
    if (this.#isSyncing) return;
    this.#isSyncing = true;
    this.#isDirty = false;
    fdatasync(this.#fd, (error) => {
      this.#isSyncing = false;
      if (this.#fd < 0) return;
      if (error !== null) this.#options.log.error('audit.unsynced', { reason: error.message });
      this.#options.onHead(this.#head);
      if (this.#isDirty) this.#sync();
    });
  }

  #rotate(): void {
    const { dir } = this.#options;
    rmSync(join(dir, rotatedName(filesMax - 1)), { force: true });
    for (let n = filesMax - 2; n >= 1; n--) {
      const path = join(dir, rotatedName(n));
      if (existsSync(path)) renameSync(path, join(dir, rotatedName(n + 1)));
    }
    renameSync(join(dir, fileName), join(dir, rotatedName(1)));
    closeSync(this.#fd);
    this.#fd = openSync(join(dir, fileName), 'a', 0o600);
    this.#bytes = 0;
  }
}

function readTail(path: string): { head: AuditHead | null; goodBytes: number } {
  if (!existsSync(path)) return { head: null, goodBytes: 0 };
  const bytes = readBytes(path);
  let end = bytes.lastIndexOf(10) + 1;
  while (end > 0) {
    const start = bytes.lastIndexOf(10, end - 2) + 1;
    const line = bytes.toString('utf8', start, end - 1);
    const parsed = parseLine(line);
    if (parsed !== null) return { head: { seq: parsed.seq, hash: lineHash(line) }, goodBytes: end };
    end = start;
  }
  return { head: null, goodBytes: 0 };
}

/** Returns null for a truncated or corrupt line, which the caller removes or reports. */
function parseLine(line: string): AuditLine | null {
  const parsed = jsonOrNull(line) as AuditLine | null;
  return typeof parsed?.seq === 'number' && typeof parsed.prev === 'string' ? parsed : null;
}

function lineHash(line: string): string {
  return hex(systemCrypto.sha256(Buffer.from(line)));
}

function rotatedName(n: number): string {
  return n === 0 ? fileName : fileName.replace('.', `.${n}.`);
}
