/**
 * Counts HTTPS requests from unauthenticated clients by address and writes the counts to a separate file once a minute.
 * This way a flood of requests cannot push real changes out of the audit log.
 *
 * The log is written to `strangers.jsonl` and rotated to `strangers.1.jsonl`. Counts that are still in memory are lost
 * if the daemon crashes.
 */
import { appendFileSync, existsSync, readFileSync, renameSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { reasonOf } from '../../base/errors.ts';
import type { Clock, Log, Timer } from '../../base/ports.ts';
import type { AuditEntry } from './audit-line.ts';
import { jsonOrNull } from '../../../crdt/json.ts';

const writeEveryMs = 60_000;
/** Maximum number of distinct combinations of client and outcome per minute. Further ones are counted together. */
const kindsMax = 64;
const fileBytesMax = 1 << 20;
const fileName = 'strangers.jsonl';
const oldName = 'strangers.1.jsonl';
const others = '(others)';

export interface UnauthenticatedLine {
  readonly v: 1;
  /** End of the one-minute counting interval. */
  readonly atWallMs: number;
  /** The requested operation, such as 'operator login'. */
  readonly asked: string;
  readonly address: string;
  /** The result of the request: an error code, or one of the steps before a host joins, 'checked' or 'introduced'. */
  readonly outcome: string;
  readonly count: number;
}

/**
 * Whether an audit entry comes from an unauthenticated client. A successful login does not count as one, and goes into
 * the audit log with the operator's name.
 */
export function isUnauthenticated(entry: AuditEntry): boolean {
  return (
    entry.via === 'https' && entry.session === null && !['ok', 'admitted'].includes(entry.outcome)
  );
}

export class UnauthenticatedLog {
  readonly #options: { readonly dir: string; readonly clock: Clock; readonly log: Log };
  #counts = new Map<string, { count: number; readonly of: readonly [string, string, string] }>();
  #timer: Timer | null = null;

  constructor(options: { readonly dir: string; readonly clock: Clock; readonly log: Log }) {
    this.#options = options;
  }

  note(entry: AuditEntry): void {
    const asked = `${entry.group} ${entry.command}`;
    const known = [asked, entry.address ?? '', entry.outcome] as const;
    const isNew = !this.#counts.has(known.join(' '));
    const of = isNew && this.#counts.size >= kindsMax ? ([asked, others, others] as const) : known;
    const key = of.join(' ');
    const counted = this.#counts.get(key) ?? { count: 0, of };
    counted.count++;
    this.#counts.set(key, counted);
    this.#timer ??= this.#options.clock.setTimer(writeEveryMs, () => this.write());
  }

  write(): void {
    this.#timer?.cancel();
    this.#timer = null;
    if (this.#counts.size === 0) return;
    const { dir, clock, log } = this.#options;
    const atWallMs = clock.wallMs();
    const lines = [...this.#counts.values()].map(({ count, of: [asked, address, outcome] }) => {
      const line: UnauthenticatedLine = { v: 1, atWallMs, asked, address, outcome, count };
      return `${JSON.stringify(line)}\n`;
    });
    this.#counts = new Map();
    const path = join(dir, fileName);
    try {
      if (existsSync(path) && statSync(path).size >= fileBytesMax)
        renameSync(path, join(dir, oldName));
      appendFileSync(path, lines.join(''), { mode: 0o600 });
    } catch (error) {
      log.warn('strangers.not-written', { lines: lines.length, reason: reasonOf(error) });
    }
  }

  /** Returns up to `max` lines, newest first, including the counts of the current minute. */
  newest(max: number): readonly UnauthenticatedLine[] {
    this.write();
    const lines = [oldName, fileName].flatMap((name) => {
      const path = join(this.#options.dir, name);
      return existsSync(path) ? readFileSync(path, 'utf8').split('\n') : [];
    });
    return lines
      .map((text) => jsonOrNull(text) as UnauthenticatedLine | null)
      .filter((line): line is UnauthenticatedLine => typeof line?.count === 'number')
      .toReversed()
      .slice(0, max);
  }
}
