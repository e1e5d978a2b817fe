/**
 * Stores each lease's history on disk for display, so that it survives guard restarts, upgrades and reboots. Safety
 * does not depend on it and nothing waits for the write, so the last second before a kill may be missing.
 */
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { reasonOf } from '../base/errors.ts';
import type { Log } from '../base/ports.ts';
import { writeFileDurably } from '../store/durable.ts';
import {
  counter,
  fields,
  hostId,
  integer,
  leaseName,
  list,
  Malformed,
  text,
} from '../lease/wire/fields.ts';
import { historyKinds } from '../lease/guard-api.ts';
import type { GuardDesired, LeaseHistory, LeaseStatus } from '../lease/guard-api.ts';
import { leaseLimits, type Instant, type LeaseName } from '../lease/model.ts';
import type { HistoryEntry } from '../lease/history.ts';

/** Maximum number of stored history entries per lease and in total. The oldest are dropped first. */
const keptMax = 16;
const entriesMax = 8_192;
const whyCharsMax = 500;
const retryMs = 60_000;

type LeaseOwnHistory = Pick<LeaseStatus, 'name' | 'history'>;

/** Identifies whose history a file contains. Another environment may have unrelated leases with the same names. */
type HistoryOwner = Pick<GuardDesired, 'clusterId' | 'env' | 'self'>;

export interface HistorySource {
  /** A counter that changes whenever there is new history to save. */
  readonly changes: number;
  leases(): readonly LeaseOwnHistory[];
}

export class HistoryFile {
  readonly #path: string;
  readonly #log: Log;
  #writtenChanges = 0;
  #writing: Promise<void> | null = null;
  #retryAtMs = -Infinity;

  constructor(dir: string, log: Log) {
    this.#path = join(dir, 'history.json');
    this.#log = log;
  }

  /**
   * Reads the saved history of each lease. Wall-clock times are converted to the clock used for lease deadlines, so
   * most of them lie before this process started.
   */
  read(
    owner: HistoryOwner,
    now: Instant,
    wallMs: number,
  ): ReadonlyMap<LeaseName, readonly HistoryEntry[]> {
    try {
      if (!existsSync(this.#path)) return new Map();
      const kept = parse(JSON.parse(readFileSync(this.#path, 'utf8')), owner);
      const entries = kept.map(({ name, history }) => {
        const onAuthority = history.map(({ atWallMs, ...entry }) => ({
          ...entry,
          atMs: now.authorityMs - Math.max(0, wallMs - atWallMs),
        }));
        return [name, onAuthority] as const;
      });
      return new Map(entries);
    } catch (error) {
      // An unreadable history must not stop the guard. The next entry overwrites the file.
      this.#log.warn('guard.history-not-read', { path: this.#path, error: reasonOf(error) });
      return new Map();
    }
  }

  /** Saves the history if it has changed, unless a write is already in progress. */
  async keep(owner: HistoryOwner, source: HistorySource, nowMs: number): Promise<void> {
    if (this.#writing !== null || nowMs < this.#retryAtMs) return;
    await this.#write(owner, source, nowMs);
  }

  /**
   * Saves the history before the process exits. Waits for any write in progress, which would otherwise overwrite it
   * with older data.
   */
  async settle(owner: HistoryOwner, source: HistorySource, nowMs: number): Promise<void> {
    await this.#writing;
    await this.#write(owner, source, nowMs);
  }

  async #write(owner: HistoryOwner, source: HistorySource, nowMs: number): Promise<void> {
    const { changes } = source;
    if (changes === this.#writtenChanges) return;
    const write = async (): Promise<void> => {
      try {
        await writeFileDurably(this.#path, [encodeHistory(owner, source)]);
        this.#writtenChanges = changes;
      } catch (error) {
        this.#log.warn('guard.history-not-kept', { path: this.#path, error: reasonOf(error) });
        this.#retryAtMs = nowMs + retryMs;
      }
    };
    this.#writing = write();
    await this.#writing;
    this.#writing = null;
  }
}

function encodeHistory({ clusterId, env, self }: HistoryOwner, source: HistorySource): Uint8Array {
  const all = source.leases();
  const each = Math.min(keptMax, Math.max(1, Math.floor(entriesMax / all.length)));
  const leases = all.flatMap(({ name, history }) => {
    const newest = history.slice(-each).map((one) => ({
      ...one,
      why: one.why.slice(0, whyCharsMax),
    }));
    return newest.length === 0 ? [] : [{ name, history: newest }];
  });
  return Buffer.from(JSON.stringify({ v: 1, clusterId, env, self, leases }));
}

/**
 * Parses the history file, or throws `Malformed`. Returns no entries if it belongs to another cluster, environment or
 * host, or to a newer version.
 */
function parse(value: unknown, owner: HistoryOwner): readonly LeaseOwnHistory[] {
  const kept = fields(value);
  if (kept['v'] !== 1) return [];
  if (kept['clusterId'] !== owner.clusterId) return [];
  if (kept['env'] !== owner.env || kept['self'] !== owner.self) return [];
  return list(kept['leases'], leaseLimits.leasesMax, (lease) => {
    const { name, history } = fields(lease);
    return { name: leaseName(name), history: list(history, keptMax, parseEntry) };
  });
}

function parseEntry(value: unknown): LeaseHistory {
  const { epoch, host, what, why, atWallMs } = fields(value);
  const kind = historyKinds.find((one) => one === what);
  if (kind === undefined) throw new Malformed('unknown kind of history entry');
  return {
    epoch: counter(epoch),
    host: hostId(host),
    what: kind,
    why: text(why, whyCharsMax),
    atWallMs: integer(atWallMs, 0, Number.MAX_SAFE_INTEGER),
  };
}
