/** The one reader of what hosts say of their storage. Others' words: what is malformed is as if it had not been said. */
import type { HostId, ObjectId } from '../ids.ts';

/** Of a content's past; what is older is forgotten. */
export const storagePastMax = 16;
const asidesMax = 256;
const leftMax = 256;

type Row = StorageFact['storage'][number];

/** A fact is read once: it is asked for at every look at anything. */
const known = new WeakMap<object, StorageFact | null>();

/** Null: not a fact of storage. Never throws. */
export function readStorageFact(value: unknown): StorageFact | null {
  if (typeof value !== 'object' || value === null) return null;
  const before = known.get(value);
  if (before !== undefined) return before;
  const fact = read(value);
  known.set(value, fact);
  return fact;
}

function read(value: object): StorageFact | null {
  const { v, storage } = fieldsOf(value);
  if (v !== 1 || !Array.isArray(storage)) return null;
  const { asides: said, left: saidLeft, snapshotProblem, ...rest } = value as StorageFact;
  const asides = Array.isArray(said) ? said.filter(isAside).slice(0, asidesMax) : [];
  const left = Array.isArray(saidLeft) ? saidLeft.filter(isLeft).slice(0, leftMax) : [];
  return {
    ...rest,
    storage: storage.filter(isRow).map(withoutNonsense),
    ...(typeof snapshotProblem === 'string' && { snapshotProblem }),
    ...(asides.length === 0 ? {} : { asides }),
    ...(left.length === 0 ? {} : { left }),
  };
}

function isRow(value: unknown): value is Row {
  const { id, state, epoch, version, from, newest } = fieldsOf(value);
  return (
    typeof id === 'string' &&
    typeof state === 'string' &&
    isVersion({ epoch, version }) &&
    (from === undefined || isVersion(from)) &&
    (newest === undefined || isVersion(newest))
  );
}

/** A field that its host did not say well is left out alone: the rest is as true as without it. */
function withoutNonsense(row: Row): Row {
  const { past, inherited, use, hasFiles, since, ...others } = row;
  const { method, snapshotProblem, progress, failover, ...rest } = others;
  return {
    ...rest,
    ...((method === 'snapshots' || method === 'rsync') && { method }),
    ...(typeof snapshotProblem === 'string' && { snapshotProblem }),
    ...(typeof progress === 'string' && { progress }),
    ...(isFailover(failover) && { failover }),
    ...(Number.isSafeInteger(since) && { since }),
    ...(Array.isArray(past) && past.every(isVersion) && { past: past.slice(0, storagePastMax) }),
    ...(Array.isArray(inherited) &&
      inherited.every(isInherited) && { inherited: inherited.slice(0, storagePastMax) }),
    ...(Number.isSafeInteger(use) && { use }),
    ...(typeof hasFiles === 'boolean' && { hasFiles }),
  };
}

function isFailover(value: unknown): value is Failover {
  const { host, epoch, atMs, dataAtMs, missingMs } = fieldsOf(value);
  const isTime = (ms: unknown): boolean =>
    Number.isSafeInteger(ms) && Math.abs(ms as number) < 8e15;
  return (
    (host === null || typeof host === 'string') &&
    [epoch, atMs].every(isTime) &&
    [dataAtMs, missingMs].every((ms) => ms === null || isTime(ms))
  );
}

function isAside(value: unknown): value is NonNullable<StorageFact['asides']>[number] {
  const { storage, path, name, atMs, bytes } = fieldsOf(value);
  const isNamed = [storage, path, name].every((text) => typeof text === 'string');
  return isNamed && Number.isSafeInteger(atMs) && (bytes === null || Number.isSafeInteger(bytes));
}

function isLeft(value: unknown): value is NonNullable<StorageFact['left']>[number] {
  const { storage, path } = fieldsOf(value);
  return typeof storage === 'string' && typeof path === 'string';
}

function isVersion(value: unknown): value is StorageVersion {
  const { epoch, version, since = 0 } = fieldsOf(value);
  return [epoch, version, since].every(Number.isSafeInteger);
}

function isInherited(value: unknown): value is InheritedVersion {
  return isVersion(value) && typeof fieldsOf(value)['storage'] === 'string';
}

/** Topic 'storage-epochs' of every member that remembers any. By identifier of the storage. */
export interface StorageEpochsFact {
  readonly v: 1;
  readonly epochs: Readonly<Record<string, number>>;
  /** As `use` of a `StorageFact`. Absent: none, or of a member that does not say. */
  readonly uses?: Readonly<Record<string, number>>;
}

/** Pairs of identifier and number, at most `max`; [] for what makes no sense. */
export function readStorageNumbers(
  value: unknown,
  field: 'epochs' | 'uses',
  max: number,
): readonly (readonly [string, number])[] {
  const { v, [field]: numbers } = fieldsOf(value);
  if (v !== 1) return [];
  return Object.entries(fieldsOf(numbers))
    .slice(0, max)
    .filter(
      (entry): entry is [string, number] =>
        /^[0-9a-f]{16}$/.test(entry[0]) && Number.isSafeInteger(entry[1]),
    );
}

function fieldsOf(value: unknown): Readonly<Record<string, unknown>> {
  return typeof value === 'object' && value !== null ? (value as Record<string, unknown>) : {};
}

/** Topic 'storage' of the storage plugin. Read by `storage-fact.ts`. */
export interface StorageFact {
  readonly v: 1;
  readonly storage: readonly {
    readonly name: string;
    readonly id: ObjectId;
    readonly state: 'active' | 'replica' | 'absent' | 'failed';
    /** Epoch of the active copy that this is, or was copied from; 0: never. */
    readonly epoch: number;
    /** Number of the copy within the epoch. */
    readonly version: number;
    /** Milliseconds by which a replica lags as it sees it; 0 when in sync or active, null when not known. */
    readonly lagMs: number | null;
    readonly isInSync: boolean;
    readonly bytes: number;
    /** Of an active one: as of `StorageVersion`. */
    readonly since?: number;
    /** Of an active one: which content it began its epoch with. */
    readonly from?: StorageVersion;
    /** Of an active one: what `from` came from, newest first. */
    readonly past?: readonly StorageVersion[];
    /** Of an active one: versions of storage that was taken away, all of whose content it began with. Absent: of none. */
    readonly inherited?: readonly InheritedVersion[];
    /** Newest that this host has heard of, where it has not got that itself. */
    readonly newest?: StorageVersion;
    /** Of an active one: its files were not looked at for some seconds, so that `version` says nothing of the present. */
    readonly isLate?: true;
    /** Of an active one: its directory is gone, so that nothing more is written there. */
    readonly isLost?: true;
    /** The fault on this host, in words. Of an active one: its files cannot be read, so that `version` says nothing of the present. */
    readonly reason: string | null;
    /**
     * Each use by another host has a higher number than all that its host had heard of: the highest is where it ran last.
     * 0: never here. Absent, like the next one: of a host that does not say.
     */
    readonly use?: number;
    /** There is something under the path, or a whole copy beside it. */
    readonly hasFiles?: boolean;
    /** How this host stores and replicates it. Absent: rsync, or not replicated. */
    readonly method?: ReplicationMethod;
    /** Why this host does not use snapshots for it, although the environment allows them. */
    readonly snapshotProblem?: string;
    /** Describes a long copy that is in progress, such as 'initial copy: 1.2 GB of about 3 GB'. */
    readonly progress?: string;
    /** Of a primary that took over without a final transfer from the previous one. */
    readonly failover?: Failover;
  }[];
  /** Why no storage of this host can use snapshots. Absent: it can, or its release predates them. */
  readonly snapshotProblem?: string;
  /** Set aside beside a path, also of storage that this host has no more; newest first. Absent: nothing. */
  readonly asides?: readonly {
    /** Of the storage that has the path now, or had it last. */
    readonly storage: string;
    /** Without links. */
    readonly path: string;
    readonly name: string;
    /** Wall clock of the owner, for people only. */
    readonly atMs: number;
    /** Null: not counted yet. */
    readonly bytes: number | null;
  }[];
  /** Files under paths of storage that this host has no more, where they stay. Absent: none, or of a host that does not say. */
  readonly left?: readonly {
    /** Of the storage that had the path last. */
    readonly storage: string;
    readonly path: string;
  }[];
}

export type ReplicationMethod = 'snapshots' | 'rsync';

/** The writes that a failover may have lost. Times are by the wall clock of the new primary. */
export interface Failover {
  /** The previous primary, which still has those writes; null if it is not known. */
  readonly host: HostId | null;
  /** The epoch of the previous primary. When it returns, it sets its data aside as `aside-EPOCH` if that has unreplicated writes. */
  readonly epoch: number;
  readonly atMs: number;
  /** The data has all writes up to about this time; null if that is not known. */
  readonly dataAtMs: number | null;
  /** For about how long the previous primary could write after that; null if that is not known. */
  readonly missingMs: number | null;
}

/** One state of a storage's content: versions count within an epoch. */
export interface StorageVersion {
  readonly epoch: number;
  readonly version: number;
  /** Earlier versions of the epoch are of other files, which were under the path before it was made anew. Absent: none is. */
  readonly since?: number;
}

/** Of another storage, which had the same path before. */
export interface InheritedVersion extends StorageVersion {
  readonly storage: string;
}
