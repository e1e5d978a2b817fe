/** The status that hosts publish about their storage. Malformed parts are treated as not reported. */
import { z } from 'zod';
import type { HostId, ObjectId } from '../ids.ts';
import { storageMax } from '../kinds/storage.ts';
import {
  listOf,
  optional,
  orNull,
  recordOf,
  textAs,
  parseAs,
  parsedBy,
  type Parsed,
} from '../shapes.ts';
import { flagOrFalse, numberOrNull, numberOrZero, textOrEmpty, textOrNull } from '../shapes.ts';
import { defineFact, type FactOf } from './topic.ts';
import { memoized } from '../memoized.ts';
import { isSameValue } from '../same-value.ts';

/** The maximum number of earlier versions kept in a storage's history. */
export const storagePastMax = 16;
/** The maximum number of quarantined directories in a host's status, and of the paths of removed storage. */
export const keptDataMax = 256;

const time = z.int().gt(-8e15).lt(8e15);
const [text, mark] = [optional(z.string()), optional(z.literal(true))];
const newestOf = <Version>(all: Version[]): Version[] => all.slice(0, storagePastMax);

/** Identifies one state of a storage's data. */
const version = z.object({
  /** Increases each time a host becomes the storage's primary. 0 if there never was a primary. */
  epoch: z.int(),
  /** Increases with the changes made under one primary. */
  version: z.int(),
  /**
   * If the storage directory was recreated under the current primary, the first version after that. Earlier versions
   * refer to different files.
   */
  since: z.int().optional(),
});

/** A version of another storage that previously used the same path. */
const inheritedVersion = version.extend({ storage: z.string() });

/** Describes the writes that a failover may have lost. Times are by the new primary's wall clock. */
const failover = z.object({
  /** The previous primary, which still has the lost writes, or null if it is unknown. */
  host: textAs<HostId>().nullable(),
  /** The previous primary's epoch. If that host returns with unreplicated writes, it moves its data to `aside-EPOCH`. */
  epoch: time,
  atMs: time,
  /** The approximate time up to which the data contains all writes, or null if it is unknown. */
  dataAtMs: time.nullable(),
  /** Approximately how long the previous primary could still write after `dataAtMs`, or null if it is unknown. */
  missingMs: time.nullable(),
});

export const verificationShape = z.object({
  /** When the replica was last found identical, by the host's wall clock. */
  verifiedAtMs: time.optional(),
  /** Why the scheduled comparison keeps failing. */
  problem: z.string().optional(),
  /** The last replica that differed: its name in quarantine, the first paths that differ, and the number of all of them. */
  difference: z.object({ aside: z.string(), files: z.string().array(), count: z.int() }).optional(),
});

/** Quarantined data that is a host's newest copy of a storage. Its epoch is 0 if its version is unknown. */
const quarantinedCopy = version.extend({
  name: z.string(),
  /** The time of its last write. Omitted if that is unknown. */
  writtenAtMs: optional(time),
});

/** Snapshots with the labels that operators gave them. */
const snapshotList = optional(
  listOf(z.object({ id: z.string().regex(/^[\dT.]+Z$/), label: z.string() })),
);

/** One storage on a host, with the version of that host's data. */
const row = version.extend({
  name: textOrEmpty,
  id: textAs<ObjectId>(),
  state: textAs<'active' | 'replica' | 'absent' | 'failed'>(),
  /** The lag as the replica measures it: 0 if it is in sync or is the primary, or null if unknown. */
  lagMs: numberOrNull,
  /** The host's own opinion. Read it through `storageFactOf`, which corrects it with the voters' set of current copies. */
  isInSync: flagOrFalse,
  /** Set if the host has a complete replica, however old. Omitted by releases before feature level 8. */
  hasReplica: mark,
  /** When the data last changed, on a replica of unknown lag and on a primary without the lease. */
  receivedAtMs: optional(time),
  /** The data with which a forced takeover would start instead of the replica. Omitted by releases that cannot do that. */
  quarantined: optional(quarantinedCopy),
  bytes: numberOrZero,
  /** Only the primary reports it. */
  since: optional(z.int()),
  /** On the primary, the version of the data that it had when it became the primary. */
  from: version.optional(),
  /** On the primary, the ancestors of `from`, newest first. */
  past: optional(version.array().transform(newestOf)),
  /** On the primary, the versions of removed storages whose complete contents this storage took over. */
  inherited: optional(inheritedVersion.array().transform(newestOf)),
  /** The newest version that this host knows of, if it does not have that version itself. */
  newest: version.optional(),
  /** Set on a primary whose files have not been scanned for several seconds, so that `version` may be out of date. */
  isLate: mark,
  /** Set on a primary whose directory has disappeared, so that no more writes reach it. */
  isLost: mark,
  /** The error on this host. On a primary it means that the files cannot be read, so `version` may be out of date. */
  reason: textOrNull,
  /**
   * Shows which host used the storage last: a host that starts using it sets this counter above all values it knows
   * of. 0 if this host never used the storage; omitted if not reported.
   */
  use: optional(z.int()),
  /** Whether the storage path contains any files, or a complete replica exists next to it. Omitted if not reported. */
  hasFiles: optional(z.boolean()),
  /** How this host stores and replicates the storage. Omitted for rsync and for storage that is not replicated. */
  method: optional(z.enum(['snapshots', 'rsync'])),
  /** Set on storage that is not replicated, if it has used snapshots and would use them again. */
  hadSnapshots: mark,
  /** Why this host does not use snapshots for this storage although the environment allows them. */
  snapshotProblem: text,
  /** Why the path is not on the data disk that the storage asks for, such as 'is on tmpfs'. */
  diskProblem: text,
  /** On a standby, the storage's path if its disk is too full to receive writes or to start the services. */
  fullDisk: text,
  /** Set on a replica that has finished its initial copy, and has not been in sync since. */
  isNew: mark,
  /** The progress of a long-running transfer, such as 'initial copy: 1.2 GB of about 3 GB'. */
  progress: text,
  /** Set on a primary that took over without a final transfer from the previous primary. */
  failover: optional(failover),
  /** Omitted if the host's release cannot compare replicas. */
  verification: optional(verificationShape),
  /** If the disk is nearly full, the IDs of the snapshots that only an operator may delete, oldest first. */
  snapshotsFillingDisk: optional(z.string().array()),
  /** The `before-update` snapshots on this host. Omitted if there are none, and by older releases. */
  updateSnapshots: snapshotList,
  /** The snapshots that only an operator may delete. Omitted if there are none, and by older releases. */
  permanentSnapshots: snapshotList,
});

/** Files that Trellis moved aside instead of deleting. */
const quarantined = z.object({
  /** The storage that uses the path now or used it last. */
  storage: z.string(),
  /** The path, with symbolic links resolved. */
  path: z.string(),
  name: z.string(),
  /** When the data was quarantined, by the host's wall clock. For display only. */
  atMs: time.catch(0),
  /** Null if it has not been measured yet. */
  bytes: orNull(z.int()),
});

/** Data that a host has kept from storage that it no longer has. */
const leftover = z.object({
  /** The storage that last used the path. */
  storage: z.string(),
  path: z.string(),
  /** The version of the data, followed by its ancestors. Omitted if it was not replicated, and by older releases. */
  versions: optional(version.array()),
  /** When the host stopped using the path, by its wall clock. Omitted by older releases. */
  atMs: optional(z.int()),
  /** Set on a replica that contains no files. */
  isEmpty: mark,
  /** The snapshots of a replica that only an operator may delete, until they are quarantined. */
  permanentSnapshots: snapshotList,
});

/** The rows that were read last, by storage ID. A status is sent whole, although a write changes only one of its rows. */
const readLast = new Map<unknown, readonly (readonly [unknown, StorageFactRow])[]>();
const readPerStorage = 4;

function readRows(list: unknown): StorageFactRow[] {
  if (readLast.size > 2 * storageMax) readLast.clear();
  return (list as unknown[]).flatMap((value) => {
    const id = isObject(value) ? value['id'] : null;
    const known = readLast.get(id) ?? [];
    const same = known.find(([one]) => isSameValue(one, value));
    const parsed = same?.[1] ?? parseAs(row, value);
    if (parsed === null) return [];
    if (same === undefined)
      readLast.set(id, [[value, parsed], ...known.slice(0, readPerStorage - 1)]);
    return parsed;
  });
}

export const storageTopic = defineFact(
  'storage',
  z.object({
    v: z.literal(1),
    /** A host without this list has not reported, which is different from having no storage. */
    storage: z.custom<unknown>(Array.isArray).pipe(parsedBy(readRows)),
    /** Why this host cannot use snapshots for any storage. Omitted if it can, or if its release has no snapshots. */
    snapshotProblem: text,
    /** Quarantined data, newest first, including that of storage which this host no longer has. */
    asides: optional(listOf(quarantined, keptDataMax)),
    /** Files at the paths of storage that this host no longer has. Omitted if there are none, and by older releases. */
    left: optional(listOf(leftover, keptDataMax)),
    /** The complete replicas of storage that this host no longer has. Omitted if there are none, and by older releases. */
    replicas: optional(listOf(leftover, keptDataMax)),
  }),
);

/** Returns a host's row for one storage. */
export function rowIn(
  fact: StorageFact | null | undefined,
  id: string,
): StorageFactRow | undefined {
  return fact ? rowsById(fact).get(id) : undefined;
}

const rowsById = memoized(
  (fact: StorageFact): ReadonlyMap<string, StorageFactRow> =>
    new Map(fact.storage.toReversed().map((one) => [one.id, one])),
);

/**
 * Whether two unparsed statuses differ only in what every write changes: versions within an epoch, sizes and known lags.
 * Those do not decide which hosts may run a storage.
 */
export function isOnlyProgress(before: unknown, after: unknown): boolean {
  if (!isObject(before) || !isObject(after) || !isSameExcept(before, after, listField))
    return false;
  const [was, is] = [before['storage'], after['storage']];
  if (!Array.isArray(was) || !Array.isArray(is) || was.length !== is.length) return false;
  return was.every((one, index) => isRowProgress(one, is[index]));
}

type Fields = Readonly<Record<string, unknown>>;

const isObject = (value: unknown): value is Fields => typeof value === 'object' && value !== null;
const listField = new Set(['storage']);
const progressFields = new Set(['version', 'bytes', 'lagMs', 'newest']);
const newestEpochOf = (one: Fields): unknown =>
  (isObject(one['newest']) ? one['newest'] : one)['epoch'];

function isRowProgress(was: unknown, is: unknown): boolean {
  return (
    isObject(was) &&
    isObject(is) &&
    (was['version'] === 0) === (is['version'] === 0) &&
    (was['lagMs'] === null) === (is['lagMs'] === null) &&
    newestEpochOf(was) === newestEpochOf(is) &&
    isSameExcept(was, is, progressFields)
  );
}

function isSameExcept(a: Fields, b: Fields, ignored: ReadonlySet<string>): boolean {
  for (const key in a) if (!ignored.has(key) && !isSameValue(a[key], b[key])) return false;
  for (const key in b)
    if (!ignored.has(key) && a[key] === undefined && b[key] !== undefined) return false;
  return true;
}

const numbersByStorage = recordOf(z.int()).transform((numbers) => {
  const entries = Object.entries(numbers).filter(([id]) => /^[0-9a-f]{16}$/.test(id));
  return Object.fromEntries(entries.slice(0, storageMax));
});

/** The highest `epoch` and `use` of each storage that a host remembers, by storage ID. */
export const storageEpochsTopic = defineFact(
  'storage-epochs',
  z.object({ v: z.literal(1), epochs: numbersByStorage, uses: optional(numbersByStorage) }),
);

export type StorageFact = FactOf<typeof storageTopic>;
export type StorageEpochsFact = FactOf<typeof storageEpochsTopic>;
export type StorageFactRow = Parsed<typeof row>;
export type StorageVersion = Parsed<typeof version>;
export type InheritedVersion = Parsed<typeof inheritedVersion>;
export type Failover = Parsed<typeof failover>;
export type Verification = Parsed<typeof verificationShape>;
export type ReportedQuarantine = Parsed<typeof quarantined>;
export type QuarantinedCopy = Parsed<typeof quarantinedCopy>;
export type Leftover = Parsed<typeof leftover>;
export type ReplicationMethod = 'snapshots' | 'rsync';

/** A standby that has every write that is older than `ageMs`. */
export interface ConfirmedCopy {
  readonly host: HostId;
  readonly ageMs: number;
}
