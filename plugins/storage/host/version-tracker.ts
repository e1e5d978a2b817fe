/**
 * Tracks the newest version of a storage that this host knows of, from the status that the primary publishes and from
 * this host's saved state. Version numbers restart with each lease epoch, that is, whenever a host becomes the primary.
 * Times are by this host's clock.
 */
import type { HostId } from '../../../crdt/ids.ts';
import {
  rowIn,
  type InheritedVersion,
  type ReplicationMethod,
  type StorageFact,
  type StorageFactRow,
  type StorageVersion,
} from '../../../crdt/facts/storage-fact.ts';
import { isIn, type StorageState } from './state.ts';

/** A replica may be promoted if it lags no more than this behind the primary's last report. */
export const lagMsMax = 10_000;
const versionsMax = 600;
/**
 * An up-to-date replica is reported with zero lag as long as the primary confirmed within this time that it has nothing
 * newer.
 */
const quietMsMax = 2_000;

interface Origin {
  readonly epoch: number;
  /** The first version number after the primary's directory was recreated, or 0 if it was not. */
  readonly since: number;
  /** The versions that the primary's data descends from, newest first. */
  readonly past: readonly StorageVersion[];
  /** The versions of a removed storage at the same path that the primary's data includes. */
  readonly inherited: readonly InheritedVersion[];
}

/** The versions of one primary, oldest first, each with the last time at which it contained every write. */
export type VersionTimes = { readonly version: number; lastMs: number }[];

export function noteVersion(times: VersionTimes, version: number, atMs: number): void {
  const last = times.at(-1);
  if (last?.version === version) last.lastMs = Math.max(last.lastMs, atMs);
  else times.push({ version, lastMs: atMs });
  if (times.length > versionsMax) times.shift();
}

export class VersionTracker {
  #epoch: number;
  #version: number;
  /** The size of the newest primary's data, as last reported. */
  bytes = 0;
  /** The versions that the current primary has reported. */
  #heard: VersionTimes = [];
  /** The latest time at which the current primary was known to be up, so that services could have written to it. */
  #activeMs = Number.NEGATIVE_INFINITY;
  /** True if the primary's directory is missing. */
  #isLost = false;
  /** The most recently seen primary, with its replication method. */
  primary: {
    readonly host: HostId;
    readonly epoch: number;
    readonly method: ReplicationMethod;
  } | null = null;
  #origin: Origin | null = null;

  constructor(state: StorageState) {
    this.#epoch = Math.max(state.knownEpoch, state.epoch);
    this.#version = state.knownEpoch >= state.epoch ? state.knownVersion : state.version;
  }

  get newest(): StorageVersion {
    return { epoch: this.#epoch, version: this.#version };
  }

  /**
   * Takes in the storage status that other hosts have published. `ageMs` is the time since anything was heard from a
   * host. `heldAgoMs` is how long ago another host was known to hold the storage's lease, even if its daemon is down,
   * or null if none was.
   */
  learn(
    id: string,
    facts: readonly { host: HostId; ageMs: number; fact: StorageFact }[],
    nowMs: number,
    heldAgoMs: number | null = null,
  ): void {
    for (const status of facts) {
      const row = rowIn(status.fact, id);
      if (row === undefined) continue;
      if (row.newest !== undefined) this.#raise(row.newest);
      if (row.state !== 'active' && row.state !== 'replica') continue;
      this.#raise(row);
      if (row.state !== 'active' || row.epoch !== this.#epoch) continue;
      this.#isLost = row.isLost === true;
      this.primary = { host: status.host, epoch: row.epoch, method: row.method ?? 'rsync' };
      this.#recordReport(row, nowMs - status.ageMs);
      if (Number.isFinite(row.bytes)) this.bytes = row.bytes;
      if (row.from !== undefined)
        this.#origin = {
          epoch: row.epoch,
          since: row.since ?? 0,
          past: [row.from, ...(row.past ?? [])],
          inherited: row.inherited ?? [],
        };
    }
    if (heldAgoMs !== null && !this.#isLost)
      this.#activeMs = Math.max(this.#activeMs, nowMs - heldAgoMs);
  }

  #raise({ epoch, version }: StorageVersion): void {
    if (epoch > this.#epoch) {
      this.#epoch = epoch;
      this.#version = version;
      this.#heard = [];
      this.#isLost = false;
      this.#activeMs = Number.NEGATIVE_INFINITY;
    } else if (epoch === this.#epoch) this.#version = Math.max(this.#version, version);
  }

  /** Records that a version was replicated completely and was the newest at this time. */
  confirm({ epoch, version }: StorageVersion, atMs: number): void {
    const last = this.#heard.at(-1);
    if (epoch !== this.#epoch || version < (last?.version ?? 0)) return;
    this.#version = Math.max(this.#version, version);
    noteVersion(this.#heard, version, atMs);
  }

  /**
   * Records that the primary was up at this time. Also records the reported version as the newest at that time, unless
   * the primary's scan for changes failed or is overdue.
   */
  #recordReport({ version, reason, isLate }: StorageFactRow, atMs: number): void {
    // Replicas do not fall further behind a primary whose directory is missing, because nothing writes to it.
    if (!this.#isLost) this.#activeMs = Math.max(this.#activeMs, atMs);
    const last = this.#heard.at(-1);
    if (reason !== null || isLate === true || version < (last?.version ?? 0)) return;
    noteVersion(this.#heard, version, atMs);
  }

  /**
   * Returns a replica's lag in milliseconds: the time since the primary definitely had nothing newer. It grows while
   * the primary may be written to, and stops growing when the primary is gone. Null if the replica came from an earlier
   * primary, or if this host has not heard since it started that its version was the newest.
   */
  lagMs(state: StorageState): number | null {
    if (state.role === 'active' && state.epoch >= this.#epoch) return 0;
    const gap = this.gap(state);
    if (state.role === 'none' || gap === null) return null;
    const isNewest = state.version >= this.#version;
    const lagMs = gap.untilMs - gap.fromMs;
    return isNewest && lagMs < quietMsMax ? 0 : lagMs;
  }

  /**
   * Returns the period whose writes a replica may lack: from the last time at which it was up to date, until the last
   * time at which the primary could be written to. Null if unknown.
   */
  gap(state: StorageState): { readonly fromMs: number; readonly untilMs: number } | null {
    const had = this.#heard.findLast(({ version }) => version <= state.version);
    if (state.epoch !== this.#epoch || had === undefined) return null;
    return { fromMs: had.lastMs, untilMs: Math.max(had.lastMs, this.#activeMs) };
  }

  /** Returns what the primary with this lease epoch started from, or null until it has reported that. */
  originOf(epoch: number): Origin | null {
    return this.#origin?.epoch === epoch ? this.#origin : null;
  }

  /**
   * Whether the primary with this lease epoch has all the data of version `state`. It does not if it started from an
   * older replica or its directory was recreated. A version too old to appear in its reported history is assumed not to
   * be included.
   */
  isTakenOver(state: StorageVersion, epoch: number): boolean {
    const { since = 0, past = [] } = this.originOf(epoch) ?? {};
    if (state.epoch === epoch) return state.version >= since;
    return past.some((one) => isIn(state, one));
  }
}
