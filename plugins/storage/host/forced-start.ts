/**
 * Lets a host that is not in sync become the primary with quarantined data or with empty storage, after an operator has
 * forced the lease onto it. The new primary descends from no earlier version, so every other host quarantines its data.
 */
import { lstat, realpath, rename, rmdir } from 'node:fs/promises';
import type { QuarantinedCopy, StorageVersion } from '../../../crdt/facts/storage-fact.ts';
import { copyVerified } from './btrfs/import.ts';
import { SnapshotReplicator } from './btrfs/replicator.ts';
import { compareVersions } from './btrfs/snapshots.ts';
import { hasEntries } from './files.ts';
import type { Methods } from './methods.ts';
import type { QuarantinedData } from './quarantine.ts';
import type { StorageParts } from './replicator.ts';
import { scanTree } from './rsync/scan.ts';
import { freshState } from './state.ts';

const unknownVersion: StorageVersion = { epoch: 0, version: 0 };

/** Returns the version of quarantined data by its name, or null if it is not known to be a copy of the storage. */
function versionByName(name: string): StorageVersion | null {
  // A previous primary has every write of its epoch.
  const primary = /^aside-(?<epoch>\d+)(?:\.\d+)?$/.exec(name)?.groups;
  if (primary !== undefined)
    return { epoch: Number(primary['epoch']), version: Number.MAX_SAFE_INTEGER };

  const replica =
    /^aside-(?:copy|converted|differing)-(?<epoch>\d+)-(?<version>\d+)(?:\.\d+)?$/.exec(
      name,
    )?.groups;
  if (replica !== undefined)
    return { epoch: Number(replica['epoch']), version: Number(replica['version']) };

  const isUnversionedCopy = /^aside-(replaced|snapshot-|before-(convert|move|rollback))/.test(name);
  const isReplicaOfRemoved = /^aside-copy-[\da-f]{8}-\d+-\d+(\.\d+)?$/.test(name);
  return isUnversionedCopy || isReplicaOfRemoved ? unknownVersion : null;
}

/** Returns the quarantined data that is this host's newest copy, or null if it has none or its replica is newer. */
export async function findQuarantinedCopy({
  status,
  layout,
}: Pick<StorageParts, 'status' | 'layout'>): Promise<(QuarantinedCopy & QuarantinedData) | null> {
  const { role, epoch, quarantinedEpoch = 0 } = status.state;
  const mayReplicaBeOlder = role === 'copy' && quarantinedEpoch >= epoch;
  if (role !== 'none' && !mayReplicaBeOlder) return null;
  if (status.fitness().isFit) return null;

  const lastEpoch = Math.max(epoch, quarantinedEpoch);
  // The most recently quarantined data comes first.
  const copies = (await layout.quarantined.list()).flatMap((data) => {
    const version = versionByName(data.name);
    if (version === null) return [];
    // An earlier storage at this path had its own epochs.
    const isOfEarlierStorage = version.epoch > status.newest.epoch;
    return { ...data, ...(isOfEarlierStorage ? unknownVersion : version) };
  });
  // For the same reason, the time of the quarantine orders all copies but those from the host's last epoch.
  const withKnownEpoch = copies.filter((copy) => copy.epoch > 0);
  const fromLastEpoch = withKnownEpoch.filter((copy) => copy.epoch === lastEpoch);
  const bestFirst = mayReplicaBeOlder
    ? fromLastEpoch.filter((copy) => compareVersions(copy, status.state) > 0)
    : [...fromLastEpoch, ...withKnownEpoch, ...copies];
  for (const copy of bestFirst) if (await hasEntries(copy.path)) return copy;
  return null;
}

/** Records in the status whether quarantined data is this host's newest copy, and how old that is. */
export async function lookAtQuarantine(
  parts: StorageParts,
  snapshots: SnapshotReplicator | undefined,
): Promise<void> {
  const { status } = parts;
  const found = await findQuarantinedCopy(parts);
  if (found === null) {
    status.quarantined = null;
    return;
  }
  if (found.name === status.quarantined?.name) return;

  // Report the copy at once, because finding its age may need a scan of all its files.
  const { name, epoch, version, path, atMs: quarantinedAtMs } = found;
  const reported = { name, epoch, version };
  status.quarantined = reported;

  const snapshot = snapshots
    ?.list()
    .findLast((taken) => taken.epoch === epoch && taken.version <= version);
  let writtenAtMs = snapshot?.atMs;
  if (writtenAtMs === undefined) {
    const scan = await scanTree(await realpath(path));
    writtenAtMs = Math.min(quarantinedAtMs, scan.writtenAtMs);
  }
  // The status may have changed during the scan.
  if (status.quarantined === reported) status.quarantined = { ...reported, writtenAtMs };
}

/** Makes this host the primary with the data in `source`, or with none if that is null. Its other data is quarantined. */
export async function promoteWith(
  parts: StorageParts,
  methods: Methods,
  epoch: number,
  source: QuarantinedData | null,
): Promise<void> {
  const { status, context } = parts;
  try {
    await replaceAndPromote(parts, methods, epoch, source);
  } finally {
    status.progress = null;
    context.requestReconcile('a forced takeover has changed the quarantined data');
  }
}

async function replaceAndPromote(
  parts: StorageParts,
  methods: Methods,
  epoch: number,
  source: QuarantinedData | null,
): Promise<void> {
  const { status, layout } = parts;
  const replicator = methods.current;
  const subvolumes = replicator instanceof SnapshotReplicator ? replicator.subvolumes : null;

  // Quarantine the data that the host has now.
  if (status.state.role === 'active') await replicator.demote(epoch);
  // A replica that is older than `source` is one of its snapshots.
  if (status.state.role === 'copy' && source === null)
    await replicator.setReplicaAside(`copy-${status.state.epoch}-${status.state.version}`);
  if (replicator instanceof SnapshotReplicator) await replicator.retireLive(`before-${epoch}`);
  await layout.setAside(`before-${epoch}`);
  await layout.dropNext();

  // Forget the versions that this data descended from.
  const { id, knownEpoch, knownVersion } = status.state;
  status.state = await layout.write({ ...freshState(id), knownEpoch, knownVersion });

  // Put `source` in place. A quarantined snapshot is a symbolic link, and is copied instead of moved.
  const isSnapshot = source !== null && (await lstat(source.path)).isSymbolicLink();
  if (isSnapshot) {
    const files = await realpath(source.path);
    await (subvolumes?.replaceLive(files) ?? copyVerified(parts, files, layout.path));
  } else if (source !== null) {
    await rmdir(layout.path);
    await rename(source.path, layout.path);
  }

  if (source === null || subvolumes !== null) await methods.chooseForNewStorage();
  await methods.current.promote(epoch);
  if (isSnapshot) await layout.quarantined.remove(source.name);
}
