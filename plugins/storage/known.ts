/**
 * The newest content of a storage, as far as this host has heard: from the active host's facts and from what it
 * kept itself. Versions are numbers of one epoch; hearing times are this host's own clock.
 */
import type { HostId } from '../../crdt/ids.ts';
import type {
  InheritedVersion,
  ReplicationMethod,
  StorageFact,
  StorageVersion,
} from '../../crdt/facts/storage-fact.ts';
import { isIn, type StorageState } from './state.ts';

/** A copy may be taken up while it lags no more than this behind what the active host last said. */
export const lagMsMax = 10_000;
const heardMax = 600;
/** A copy of the newest version lags by nothing while the active host has been silent for no longer than this. */
const quietMsMax = 2_000;

export class Known {
  #epoch: number;
  #version: number;
  #bytes = 0;
  /** Versions of the newest epoch, oldest first, and until when the active host is known to have had nothing newer. */
  #heard: { readonly version: number; lastMs: number }[] = [];
  /** Until when the original of the newest epoch may have been written to, as far as anything was heard of its host. */
  #activeMs = Number.NEGATIVE_INFINITY;
  /** The directory of the original is gone. */
  #isLost = false;
  /** The primary that was heard last, with its replication method. */
  primary: {
    readonly host: HostId;
    readonly epoch: number;
    readonly method: ReplicationMethod;
  } | null = null;
  /** With which content the active host of an epoch began, and what that came from, newest first. */
  #origin: {
    readonly epoch: number;
    readonly since: number;
    readonly past: readonly StorageVersion[];
    readonly inherited: readonly InheritedVersion[];
  } | null = null;

  constructor(state: StorageState) {
    this.#epoch = Math.max(state.knownEpoch, state.epoch);
    this.#version = state.knownEpoch >= state.epoch ? state.knownVersion : state.version;
  }

  /** Of the newest original, as its host said last. */
  get bytes(): number {
    return this.#bytes;
  }

  get newest(): StorageVersion {
    return { epoch: this.#epoch, version: this.#version };
  }

  /**
   * `ageMs`: since the fact or anything else was heard of its host. `heldAgoMs`: another host is known to have held the lease
   * so long ago, whatever its daemon says; null: none is.
   */
  learn(
    id: string,
    facts: readonly { host: HostId; ageMs: number; fact: StorageFact }[],
    nowMs: number,
    heldAgoMs: number | null = null,
  ): void {
    for (const { host, ageMs, fact } of facts) {
      const row = fact.storage.find((one) => one.id === id);
      if (row === undefined) continue;
      if (row.newest !== undefined) this.#raise(row.newest);
      if (row.state !== 'active' && row.state !== 'replica') continue;
      this.#raise(row);
      if (row.state !== 'active' || row.epoch !== this.#epoch) continue;
      this.#isLost = row.isLost === true;
      this.primary = { host, epoch: row.epoch, method: row.method ?? 'rsync' };
      this.#hear(row, nowMs - ageMs);
      if (Number.isFinite(row.bytes)) this.#bytes = row.bytes;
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

  /** All of `version` was copied, and at that time there was nothing newer. */
  confirm({ epoch, version }: StorageVersion, atMs: number): void {
    const last = this.#heard.at(-1);
    if (epoch !== this.#epoch || version < (last?.version ?? 0)) return;
    this.#version = Math.max(this.#version, version);
    this.#note(version, atMs);
  }

  #note(version: number, atMs: number): void {
    const last = this.#heard.at(-1);
    if (last?.version === version) last.lastMs = Math.max(last.lastMs, atMs);
    else this.#heard.push({ version, lastMs: atMs });
    if (this.#heard.length > heardMax) this.#heard.shift();
  }

  /** The active host was there at that time. Had it anything newer, its row would say so, unless it has not looked. */
  #hear({ version, reason, isLate }: StorageFact['storage'][number], atMs: number): void {
    // Copies fall no further behind what nobody writes to.
    if (!this.#isLost) this.#activeMs = Math.max(this.#activeMs, atMs);
    const last = this.#heard.at(-1);
    if (reason !== null || isLate === true || version < (last?.version ?? 0)) return;
    this.#note(version, atMs);
  }

  /**
   * How old the oldest write may be that the copy does not have, in milliseconds by this host's hearing: the time since there
   * was certainly nothing newer. It grows while the active host may be written to, and stays what it was when that is gone.
   * Null: not a copy of the newest epoch, or one that was away when what it lacks was written.
   */
  lagMs(state: StorageState): number | null {
    if (state.role === 'active' && state.epoch >= this.#epoch) return 0;
    if (state.role === 'none' || state.epoch !== this.#epoch) return null;
    const isNewest = state.version >= this.#version;
    const had = this.#heard.findLast(({ version }) => version <= state.version);
    if (had === undefined)
      return isNewest && this.#activeMs === Number.NEGATIVE_INFINITY ? 0 : null;
    const lagMs = Math.max(0, this.#activeMs - had.lastMs);
    return isNewest && lagMs < quietMsMax ? 0 : lagMs;
  }

  /** The last moment at which the primary had nothing newer than `state`, and the last at which it could write. Null: not known. */
  gap(state: StorageState): { readonly fromMs: number; readonly untilMs: number } | null {
    const had = this.#heard.findLast(({ version }) => version <= state.version);
    if (state.epoch !== this.#epoch || had === undefined) return null;
    return { fromMs: had.lastMs, untilMs: Math.max(had.lastMs, this.#activeMs) };
  }

  /** Was another host there a moment ago that has the original, with all that is in the copy here? */
  isElsewhere(state: StorageState, nowMs: number): boolean {
    const isThere = this.#activeMs >= nowMs - lagMsMax;
    return state.role !== 'active' && isThere && this.isTakenOver(state, this.#epoch);
  }

  /** Of `epoch`, the first version of what lies under the path of its active host now; 0: that is all of them. */
  sinceOf(epoch: number): number {
    return this.#origin?.epoch === epoch ? this.#origin.since : 0;
  }

  /** Has the active host of `epoch` said what it began with? */
  hasHeardOf(epoch: number): boolean {
    return this.#origin?.epoch === epoch;
  }

  /** Likewise, of storage that had the path before. */
  inheritedBy(epoch: number): readonly InheritedVersion[] {
    return this.#origin?.epoch === epoch ? this.#origin.inherited : [];
  }

  /** Versions that the content of `epoch` came from, newest first, as far as its active host has said. */
  pastOf(epoch: number): readonly StorageVersion[] {
    return this.#origin?.epoch === epoch ? this.#origin.past : [];
  }

  /**
   * Is what `state` has in the content of `epoch`? Not when the host that is active began with less: an older copy, or one
   * that never heard of it, and not when its directory was made anew since. What is further back than hosts remember is not known to be in it.
   */
  isTakenOver(state: StorageVersion, epoch: number): boolean {
    if (state.epoch === epoch) return state.version >= this.sinceOf(epoch);
    return this.pastOf(epoch).some((one) => isIn(state, one));
  }
}
