/**
 * Tracks the status of one storage on this host (primary, replica or neither) and derives decisions from it, the
 * desired state and what other hosts have reported. It performs no I/O, so both `managed.ts` and the simulator use it.
 */
import type { HostId } from '../../../crdt/ids.ts';
import {
  rowIn,
  type ConfirmedCopy,
  type Failover,
  type InheritedVersion,
  type QuarantinedCopy,
  type ReplicationMethod,
  type StorageVersion,
  type StorageFactRow,
} from '../../../crdt/facts/storage-fact.ts';
import type { DesiredStorage } from '../../api.ts';
import { notActive } from './copy-error.ts';
import { VersionTracker, type VersionTimes, noteVersion } from './version-tracker.ts';
import type { Roots } from './roots.ts';
import { copied, isIn, recreated, type StorageState } from './state.ts';
import { replicaLagMsMax, type Eligibility } from '../../storage-api.ts';
import type { HostStatus } from './ports.ts';

interface StandbyVersion extends StorageVersion {
  readonly host: HostId;
}

export type Active = NonNullable<DesiredStorage['active']>;

/**
 * The primary is scanned about once a second. If the last scan is older than this, as on a busy host, its status is
 * marked as late.
 */
const lateMs = 1_500;

/** The primary checks for writes this often. */
export const pollIntervalMs = 1_000;

export function intervalMsOf({ intervalMs }: Pick<DesiredStorage, 'intervalMs'>): number {
  return intervalMs ?? pollIntervalMs;
}

/** Returns the lease epoch of the primary if that is another host, and otherwise 0. */
export function epochElsewhere(
  { epoch, active }: Pick<DesiredStorage, 'epoch' | 'active'>,
  self: HostId,
): number {
  return epoch === null && active !== null && active.host !== self ? active.epoch : 0;
}

export class StorageStatus {
  desired: DesiredStorage;
  state: StorageState;
  /** The last error. On the primary, it means that the storage could not be scanned. */
  fault: string | null = null;
  bytes = 0;
  /** Describes a long copy that is in progress. */
  progress: string | null = null;
  /** When the primary's last scan for changes started. Later writes may not have been assigned a version number yet. */
  lookedMs = Number.NEGATIVE_INFINITY;
  /** True if the primary has released its lease after a final scan, so that nothing can have been written since. */
  isReleased = false;
  /** True if this host is the primary and its directory is missing. */
  isLost = false;
  /** When the data last got a new version, by the wall clock, or null if unknown. Not updated while the lease is held. */
  receivedAtMs: number | null = null;
  /** The quarantined data that is this host's newest copy, if there is any. */
  quarantined: QuarantinedCopy | null = null;
  readonly #self: HostId;
  /** The versions that this host has assigned as the primary. */
  #assigned: { readonly epoch: number; readonly times: VersionTimes } = { epoch: 0, times: [] };
  readonly #known: VersionTracker;
  /** True from the start of an initial copy until the replica is first in sync. */
  #isNew = false;

  constructor(options: { self: HostId; desired: DesiredStorage; state: StorageState }) {
    this.#self = options.self;
    this.desired = options.desired;
    this.state = options.state;
    this.#known = new VersionTracker(options.state);
  }

  /** Takes in the storage status that other hosts have published. See `VersionTracker.learn`. */
  learn(facts: readonly HostStatus[], nowMs: number, heldAgoMs: number | null = null): void {
    const epochBefore = this.#known.newest.epoch;
    this.#known.learn(this.desired.id, facts, nowMs, heldAgoMs);
    this.#learnSince();
    const { epoch, version } = this.#known.newest;
    // When a new primary takes over, clear a standby's replication error, which concerned the previous primary.
    if (epoch > epochBefore && this.state.role === 'copy') this.fault = null;
    if (epoch === this.state.knownEpoch && version === this.state.knownVersion) return;
    // Update the newest known version in memory only; it is saved with the next state change. If a crash loses it, this
    // host just has an older view of the other hosts.
    this.state = { ...this.state, knownEpoch: epoch, knownVersion: version };
  }

  /**
   * If the primary's directory was recreated, records the first version after that (`since`) in the replica's state, so
   * that this host can report it if it becomes the primary.
   */
  #learnSince(): void {
    const { role, epoch, version, since = 0 } = this.state;
    const reported = this.#known.originOf(epoch)?.since ?? 0;
    if (role === 'copy' && reported > since && version >= reported)
      this.state = { ...this.state, since: reported };
  }

  get newest(): StorageVersion {
    return this.#known.newest;
  }

  get newestBytes(): number {
    return this.#known.bytes;
  }

  /** The lease epoch under which this host is the primary, or 0 if it is not the primary. */
  get activeEpoch(): number {
    return this.state.role === 'active' ? this.state.epoch : 0;
  }

  /** Whether this host could become the primary and lose no known data, except at most the last few seconds. */
  fitness(): Eligibility {
    if (this.desired.driver === 'local') return { isFit: true, why: '' };
    const { newest } = this.#known;
    const { role, epoch, emptyEpoch = 0 } = this.state;
    if (newest.epoch === 0) return { isFit: true, why: '' };
    if (role === 'active' && epoch >= newest.epoch) return { isFit: true, why: '' };
    if (role === 'none' && emptyEpoch >= newest.epoch) return { isFit: true, why: '' };
    if (role === 'none') return { isFit: false, why: 'it has no complete replica' };
    if (epoch < newest.epoch)
      return {
        isFit: false,
        why: `its replica is from epoch ${epoch}, but the newest epoch is ${newest.epoch}`,
      };
    const lagMs = this.#known.lagMs(this.state);
    if (lagMs === null) return { isFit: false, why: 'the lag of its replica is unknown' };
    return lagMs > replicaLagMsMax(this.desired)
      ? { isFit: false, why: `its replica is ${Math.round(lagMs / 1_000)} s behind` }
      : { isFit: true, why: '' };
  }

  isLate(nowMs: number): boolean {
    return !this.isReleased && nowMs - this.lookedMs > lateMs;
  }

  row(nowMs: number): StorageFactRow {
    const { driver, name, id } = this.desired;
    if (driver === 'local') return localRow(name, id, this.desired.epoch);
    const { role, epoch, version, since, from, past = [], inherited, failover } = this.state;
    const { isFit } = this.fitness();
    this.#isNew = role === 'none' || (this.#isNew && role === 'copy' && !isFit);
    const { receivedAtMs, quarantined } = this;
    const { newest } = this.#known;
    const hasNewest = epoch > newest.epoch || (epoch === newest.epoch && version >= newest.version);
    const state = role === 'active' ? 'active' : role === 'none' ? 'absent' : 'replica';
    const lagMs = role === 'active' ? 0 : role === 'none' ? null : this.#known.lagMs(this.state);
    const isResting =
      role === 'active' ? this.desired.epoch === null : role === 'copy' && lagMs === null;
    return {
      name,
      id,
      // Do not report a replica as failed while it is recent enough to take over, even if its primary is unreachable.
      state:
        this.fault !== null && state !== 'active' && !(isFit && role === 'copy') ? 'failed' : state,
      epoch,
      version,
      lagMs: lagMs === null ? null : Math.round(lagMs / 100) * 100,
      isInSync: isFit,
      ...(role === 'copy' && { hasReplica: true, ...(this.#isNew && { isNew: true }) }),
      ...(isResting && receivedAtMs !== null && { receivedAtMs }),
      ...(!isFit && quarantined !== null && { quarantined }),
      // If an up-to-date replica has not been measured since the daemon started, report the primary's size for it.
      bytes: this.bytes === 0 && role === 'copy' && hasNewest ? this.newestBytes : this.bytes,
      ...(role === 'active' && since !== undefined ? { since } : {}),
      ...(role === 'active' && from !== null ? { from, past: past.slice(1) } : {}),
      ...(role === 'active' && inherited !== undefined ? { inherited } : {}),
      ...(hasNewest && role !== 'none' ? {} : { newest }),
      ...(role === 'active' && this.isLate(nowMs) ? { isLate: true } : {}),
      ...(role === 'active' && this.isLost ? { isLost: true } : {}),
      ...(role === 'active' && failover !== undefined ? { failover } : {}),
      ...(this.progress === null ? {} : { progress: this.progress }),
      reason: this.fault,
    };
  }

  /** Returns the replication method of the primary with this lease epoch, or undefined until that host has reported it. */
  methodOf(epoch: number): ReplicationMethod | undefined {
    const { primary } = this.#known;
    return primary?.epoch === epoch ? primary.method : undefined;
  }

  /** Estimates the writes that are lost if this replica takes over now. */
  failover(now: { readonly monotonicMs: number; readonly wallMs: number }): Failover {
    const gap = this.#known.gap(this.state);
    // Subtract one poll interval, because a version that the primary reports only includes the writes up to its
    // previous scan.
    const fromMs = gap === null ? null : gap.fromMs - pollIntervalMs;
    return {
      host: this.#known.primary?.host ?? null,
      epoch: this.newest.epoch,
      atMs: Math.round(now.wallMs),
      dataAtMs:
        fromMs === null ? this.receivedAtMs : Math.round(now.wallMs - (now.monotonicMs - fromMs)),
      missingMs: gap === null || fromMs === null ? null : Math.round(gap.untilMs - fromMs),
    };
  }

  /** Whether the local replica descends from `version`. */
  contains(version: StorageVersion): boolean {
    return this.#known.isTakenOver(version, this.state.epoch);
  }

  /**
   * Throws if the directory was recreated and the standby has not yet quarantined its replica, which may be the last
   * one.
   */
  assertServable({ have }: { readonly have: number }, version: number): void {
    const { since = 0 } = this.state;
    if (version >= since && (have === 0 || have >= since)) return;
    const why =
      "the primary's directory was recreated, so replicas of the old directory must be quarantined first";
    throw notActive(why);
  }

  /**
   * If another host has taken over from this primary, returns that host's lease epoch, so that this host can step down.
   * Returns null otherwise, and until the new primary has reported which version of the data it started from.
   */
  successor(): number | null {
    const epoch = epochElsewhere(this.desired, this.#self);
    const isOlder = this.state.role === 'active' && this.state.epoch < epoch;
    return isOlder && this.#known.originOf(epoch) !== null ? epoch : null;
  }

  /**
   * Returns the primary to replicate from now, or null if there is nothing to do. With `isEager`, returns it even if
   * nothing newer is known.
   */
  source(isEager: boolean): Active | null {
    const { driver, epoch, active } = this.desired;
    if (driver === 'local' || epoch !== null || active === null || active.host === this.#self)
      return null;
    // Do not replicate from an earlier primary. The desired state may be from before this host became the primary.
    if (this.activeEpoch >= active.epoch) return null;
    if (!isEager && this.#isCurrent(active.epoch)) return null;
    // Do not overwrite local data until the new primary has reported which version it started from, because the local
    // data may exist nowhere else.
    const isOfItsEpoch = this.state.role !== 'active' && this.state.epoch === active.epoch;
    const hasContent = this.state.role !== 'none';
    return hasContent && !isOfItsEpoch && !this.#known.originOf(active.epoch) ? null : active;
  }

  /** Records that a complete replica has arrived, and that it was the newest version at this time. */
  copied(copy: StorageVersion, atMs: number): void {
    this.#known.confirm(copy, atMs);
    this.#learnSince();
  }

  /** Records that the directory was recreated, so its files are not the ones that earlier versions describe. */
  markRecreated(roots: Roots): StorageState {
    this.state = recreated(this.state, this.heardVersion, roots);
    return this.state;
  }

  /** Whether the primary with this lease epoch has all of this host's data. */
  isTakenOver(epoch: number): boolean {
    return this.#known.isTakenOver(this.state, epoch);
  }

  /**
   * Returns the state of a replica at this earlier version of the local data, or null if the primary with this lease
   * epoch does not descend from that version.
   */
  asReplica({ epoch, version }: StorageVersion, primaryEpoch: number): StorageState | null {
    const past = this.pastOf(primaryEpoch);
    const index = past.findIndex((one) => isIn({ epoch, version }, one));
    if (index < 0) return null;
    const { since } = past[index]!;
    const content = copied(this.state, { epoch, version, past: past.slice(index + 1) });
    return { ...content, role: 'copy', ...(since !== undefined && { since }) };
  }

  standbyVersions(facts: readonly HostStatus[]): readonly StandbyVersion[] {
    return facts.flatMap(({ host, fact }) => {
      const row = rowIn(fact, this.desired.id);
      const isReplica = row?.state === 'replica' || row?.hasReplica === true;
      return isReplica && host !== this.#self
        ? [{ host, epoch: row.epoch, version: row.version }]
        : [];
    });
  }

  /**
   * On the primary: returns its standbys, each with the age of the oldest write that it may lack. Must be called after
   * every scan for changes. A standby only reports the version that it has, and the primary knows when that version was
   * last the newest, so late or outdated reports cannot overstate anything.
   */
  confirmedCopies(facts: readonly HostStatus[], nowMs: number): readonly ConfirmedCopy[] {
    const { epoch, version } = this.state;
    if (epoch !== this.#assigned.epoch) this.#assigned = { epoch, times: [] };
    const { times } = this.#assigned;
    if (Number.isFinite(this.lookedMs)) noteVersion(times, version, this.lookedMs);
    return this.standbyVersions(facts).flatMap((standby) => {
      const had = times.findLast((one) => one.version <= standby.version);
      if (standby.epoch !== epoch || had === undefined) return [];
      return [{ host: standby.host, ageMs: Math.max(0, Math.ceil(nowMs - had.lastMs)) }];
    });
  }

  /** Returns the earlier versions that are included in the data of the primary with this lease epoch. */
  pastOf(epoch: number): readonly StorageVersion[] {
    return this.#known.originOf(epoch)?.past ?? [];
  }

  /**
   * Returns the versions of a removed storage at the same path that the current primary's data includes. Empty unless
   * this host has a complete replica.
   */
  inherited(): readonly InheritedVersion[] {
    if (this.state.role !== 'copy') return [];
    return this.#known.originOf(this.state.epoch)?.inherited ?? [];
  }

  /** Assigns the next version to the primary's data. */
  counted(fingerprint: string): StorageState {
    this.state = {
      ...this.state,
      fingerprint,
      version: Math.max(this.state.version, this.heardVersion) + 1,
    };
    return this.state;
  }

  /**
   * The highest version number that any host has reported for the current lease epoch. It may be ahead of the local
   * state if the storage's path has changed. Numbering must continue from there, because replicas ignore lower
   * versions.
   */
  get heardVersion(): number {
    const { epoch, version } = this.#known.newest;
    return epoch === this.state.epoch ? version : 0;
  }

  #isCurrent(epoch: number): boolean {
    const { role, version } = this.state;
    const { newest } = this.#known;
    return (
      role === 'copy' &&
      this.state.epoch === epoch &&
      (newest.epoch !== epoch || version >= newest.version)
    );
  }
}

/** Builds the published status of a storage that is not replicated, and so has no versions or replicas. */
function localRow(name: string, id: StorageFactRow['id'], epoch: number | null): StorageFactRow {
  const state = epoch === null ? 'absent' : 'active';
  const rest = { version: 0, lagMs: null, isInSync: true, bytes: 0, reason: null };
  return { name, id, state, epoch: epoch ?? 0, ...rest };
}
