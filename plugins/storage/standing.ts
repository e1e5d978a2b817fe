/**
 * The standing of one storage on this host: original, copy or nothing, and what follows from that, from the desired state and from the
 * facts of other hosts. Decides and does nothing: `managed.ts` moves files by it, the simulator numbers.
 */
import type { HostId } from '../../crdt/ids.ts';
import type {
  Failover,
  InheritedVersion,
  ReplicationMethod,
  StorageFact,
  StorageVersion,
} from '../../crdt/facts/storage-fact.ts';
import type { DesiredStorage } from '../api.ts';
import { CopyError } from './copy-error.ts';
import { Known, lagMsMax } from './known.ts';
import type { Roots } from './roots.ts';
import { begunAnew, type StorageState } from './state.ts';

export type StorageRow = StorageFact['storage'][number];

export interface Fitness {
  readonly isFit: boolean;
  readonly why: string;
}

/** Where the original is. */
export type Active = NonNullable<DesiredStorage['active']>;

/** Active storage is looked at about every second. One that waits for longer, on a busy host, says so. */
const lateMs = 1_500;

/** The primary checks for writes this often. */
export const pollIntervalMs = 1_000;

/** The shortest time between two versions of a storage. */
export function intervalMsOf({ intervalMs }: Pick<DesiredStorage, 'intervalMs'>): number {
  return intervalMs ?? pollIntervalMs;
}

/** Epoch under which another host is active; 0: none is. */
export function epochElsewhere(
  { epoch, active }: Pick<DesiredStorage, 'epoch' | 'active'>,
  self: HostId,
): number {
  return epoch === null && active !== null && active.host !== self ? active.epoch : 0;
}

export class Standing {
  desired: DesiredStorage;
  state: StorageState;
  /** Last fault; of active storage: it cannot be looked at. */
  fault: string | null = null;
  bytes = 0;
  /** Describes a long copy that is in progress. */
  progress: string | null = null;
  /** When the newest look at what is active here began; what was written since may not have a version yet. */
  lookedMs = Number.NEGATIVE_INFINITY;
  /** The directory of what is active here is gone. */
  isLost = false;
  readonly #self: HostId;
  /** The newest known that is on disk. */
  remembered: StorageVersion;
  readonly #known: Known;

  constructor(options: { self: HostId; desired: DesiredStorage; state: StorageState }) {
    this.#self = options.self;
    this.desired = options.desired;
    this.state = options.state;
    this.#known = new Known(options.state);
    this.remembered = { epoch: options.state.epoch, version: options.state.version };
  }

  /** As of `Known`. */
  learn(...[facts, nowMs, heldAgoMs]: LearnInput): void {
    const epochBefore = this.#known.newest.epoch;
    this.#known.learn(this.desired.id, facts, nowMs, heldAgoMs);
    this.#learnSince();
    const { epoch, version } = this.#known.newest;
    // A standby's failure was one with the previous primary.
    if (epoch > epochBefore && this.state.role === 'copy') this.fault = null;
    if (epoch === this.state.knownEpoch && version === this.state.knownVersion) return;
    // Reaches the disk with the next change of state: losing it errs only towards an older view of the others.
    this.state = { ...this.state, knownEpoch: epoch, knownVersion: version };
  }

  /** A copy says it of its epoch when it becomes the original of another one. */
  #learnSince(): void {
    const { role, epoch, version, since = 0 } = this.state;
    const said = this.#known.sinceOf(epoch);
    if (role === 'copy' && said > since && version >= said)
      this.state = { ...this.state, since: said };
  }

  /** Newest version that anybody is known to have. */
  get newest(): StorageVersion {
    return this.#known.newest;
  }

  /** Of the newest original. */
  get newestBytes(): number {
    return this.#known.bytes;
  }

  /** 0: it is not active here. */
  get activeEpoch(): number {
    return this.state.role === 'active' ? this.state.epoch : 0;
  }

  /** Would this host lose nothing that it has heard of, or nothing but the last moments? */
  fitness(): Fitness {
    if (this.desired.driver === 'local') return { isFit: true, why: '' };
    const { newest } = this.#known;
    const { role, epoch } = this.state;
    if (newest.epoch === 0) return { isFit: true, why: '' };
    if (role === 'active' && epoch >= newest.epoch) return { isFit: true, why: '' };
    if (role === 'none') return { isFit: false, why: 'it has no complete copy' };
    if (epoch < newest.epoch)
      return { isFit: false, why: `its copy is of epoch ${epoch}, the newest is ${newest.epoch}` };
    const lagMs = this.#known.lagMs(this.state);
    if (lagMs === null) return { isFit: false, why: 'the lag of its copy is unknown' };
    return lagMs > lagMsMax + intervalMsOf(this.desired) - pollIntervalMs
      ? { isFit: false, why: `its copy is ${Math.round(lagMs / 1_000)} s behind` }
      : { isFit: true, why: '' };
  }

  row(nowMs: number): StorageRow {
    const { driver, name, id } = this.desired;
    if (driver === 'local') return localRow(name, id, this.desired.epoch);
    const { role, epoch, version, since, from, past = [], inherited, failover } = this.state;
    const { isFit } = this.fitness();
    const { newest } = this.#known;
    const hasNewest = epoch > newest.epoch || (epoch === newest.epoch && version >= newest.version);
    const state = role === 'active' ? 'active' : role === 'none' ? 'absent' : 'replica';
    const lagMs = role === 'active' ? 0 : role === 'none' ? null : this.#known.lagMs(this.state);
    return {
      name,
      id,
      // A replica that can take over has not failed, even if its primary is unreachable.
      state:
        this.fault !== null && state !== 'active' && !(isFit && role === 'copy') ? 'failed' : state,
      epoch,
      version,
      lagMs: lagMs === null ? null : Math.round(lagMs / 100) * 100,
      isInSync: isFit,
      // A whole copy is as large as the original, also before it was looked through after a restart.
      bytes: this.bytes === 0 && role === 'copy' && hasNewest ? this.newestBytes : this.bytes,
      ...(role === 'active' && since !== undefined ? { since } : {}),
      ...(role === 'active' && from !== null ? { from, past: past.slice(1) } : {}),
      ...(role === 'active' && inherited !== undefined ? { inherited } : {}),
      ...(hasNewest && role !== 'none' ? {} : { newest }),
      ...(role === 'active' && nowMs - this.lookedMs > lateMs ? { isLate: true } : {}),
      ...(role === 'active' && this.isLost ? { isLost: true } : {}),
      ...(role === 'active' && failover !== undefined ? { failover } : {}),
      ...(this.progress === null ? {} : { progress: this.progress }),
      reason: this.fault,
    };
  }

  /** The method of the primary of `epoch`; undefined until that host has been heard. */
  methodOf(epoch: number): ReplicationMethod | undefined {
    const { primary } = this.#known;
    return primary?.epoch === epoch ? primary.method : undefined;
  }

  /** Estimates the writes that are lost if this replica takes over now. */
  failover(now: { readonly monotonicMs: number; readonly wallMs: number }): Failover {
    const gap = this.#known.gap(this.state);
    // A version that was heard at some moment covers the writes up to the poll before it.
    const fromMs = gap === null ? null : gap.fromMs - pollIntervalMs;
    return {
      host: this.#known.primary?.host ?? null,
      epoch: this.newest.epoch,
      atMs: Math.round(now.wallMs),
      dataAtMs: fromMs === null ? null : Math.round(now.wallMs - (now.monotonicMs - fromMs)),
      missingMs: gap === null || fromMs === null ? null : Math.round(gap.untilMs - fromMs),
    };
  }

  /** Whether the local replica descends from `version`. */
  contains(version: StorageVersion): boolean {
    return this.#known.isTakenOver(version, this.state.epoch);
  }

  /** Throws if the directory was recreated and the standby has not yet set its replica aside, which may be the last one. */
  assertServable({ have }: { readonly have: number }, version: number): void {
    const { since = 0 } = this.state;
    if (version >= since && (have === 0 || have >= since)) return;
    const why = 'its directory was recreated, and replicas of the previous one are set aside first';
    throw new CopyError('STORAGE_NOT_ACTIVE', why);
  }

  /** As of `Known`. */
  isElsewhere(nowMs: number): boolean {
    return this.#known.isElsewhere(this.state, nowMs);
  }

  /** Of a later epoch, whose host has said what it began with: what is active here is to be given up for it. Null: for none. */
  successor(): number | null {
    const epoch = epochElsewhere(this.desired, this.#self);
    const isOlder = this.state.role === 'active' && this.state.epoch < epoch;
    return isOlder && this.#known.hasHeardOf(epoch) ? epoch : null;
  }

  /** From where it is to be copied now; null: from nowhere. `isEager`: also when nothing newer is known. */
  source(isEager: boolean): Active | null {
    const { driver, epoch, active } = this.desired;
    if (driver === 'local' || epoch !== null || active === null || active.host === this.#self)
      return null;
    // The desired state may be older than this host's becoming active.
    if (this.activeEpoch >= active.epoch) return null;
    if (!isEager && this.#isCurrent(active.epoch)) return null;
    // Until it has said what it began with, nobody knows whether what is here is nobody else's.
    const isOfItsEpoch = this.state.role !== 'active' && this.state.epoch === active.epoch;
    const hasContent = this.state.role !== 'none';
    return hasContent && !isOfItsEpoch && !this.#known.hasHeardOf(active.epoch) ? null : active;
  }

  /** A whole copy has arrived, of what was the newest at that time. */
  copied(copy: StorageVersion, atMs: number): void {
    this.#known.confirm(copy, atMs);
    this.#learnSince();
  }

  /** Under the path are other files than those that were counted. */
  beginAnew(roots: Roots): StorageState {
    this.state = begunAnew(this.state, this.heardVersion, roots);
    return this.state;
  }

  /** Is all that is here in what is active under `epoch`? */
  isTakenOver(epoch: number): boolean {
    return this.#known.isTakenOver(this.state, epoch);
  }

  /**
   * The version that others have and this host has not. It must survive a restart: by then nobody else may be there to say so.
   * Null: there is nothing new of that.
   */
  toRemember(): StorageVersion | null {
    const { epoch, version } = this.#known.newest;
    if (epoch > this.remembered.epoch) return { epoch, version };
    const isBehind = epoch === this.state.epoch && !this.fitness().isFit;
    // Of an epoch once is enough: it is that something is missing.
    const isKnown = epoch === this.remembered.epoch && this.remembered.version > this.state.version;
    // Where the daemon of the active host is dead, what is written there has no version yet.
    return isBehind && !isKnown
      ? { epoch, version: Math.max(version, this.state.version + 1) }
      : null;
  }

  /** Versions that the content of `epoch` came from. */
  pastOf(epoch: number): readonly StorageVersion[] {
    return this.#known.pastOf(epoch);
  }

  /** Of other storage: what the original began with of which there is a whole copy here. */
  inherited(): readonly InheritedVersion[] {
    return this.state.role === 'copy' ? this.#known.inheritedBy(this.state.epoch) : [];
  }

  /** There is another version of what is active here. */
  counted(fingerprint: string): StorageState {
    this.state = {
      ...this.state,
      fingerprint,
      version: Math.max(this.state.version, this.heardVersion) + 1,
    };
    return this.state;
  }

  /**
   * Versions of this very epoch were counted under another path before: copies go by the highest that they have heard of, so
   * that it has to go on from there.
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

type LearnInput = Parameters<Known['learn']> extends [string, ...infer Rest] ? Rest : never;

/** A directory of each host's own: it is what it is. */
function localRow(name: string, id: StorageRow['id'], epoch: number | null): StorageRow {
  const state = epoch === null ? 'absent' : 'active';
  const rest = { version: 0, lagMs: null, isInSync: true, bytes: 0, reason: null };
  return { name, id, state, epoch: epoch ?? 0, ...rest };
}
