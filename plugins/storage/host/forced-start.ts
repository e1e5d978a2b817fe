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
  const [, primary] = /^aside-(\d+)(?:\.\d+)?$/.exec(name) ?? [];
  if (primary !== undefined) return { epoch: Number(primary), version: Number.MAX_SAFE_INTEGER };
  const [, epoch, version] =
    /^aside-(?:copy|converted|differing)-(\d+)-(\d+)(?:\.\d+)?$/.exec(name) ?? [];
  if (epoch !== undefined) return { epoch: Number(epoch), version: Number(version) };
  const isEarlier = /^aside-(replaced|snapshot-|before-(convert|move|rollback))/.test(name);
  return isEarlier ? unknownVersion : null;
}

/** Returns the quarantined data that is this host's newest copy, or null if it has none or its replica is newer. */
export async function findQuarantinedCopy({
  status,
  layout,
}: Pick<StorageParts, 'status' | 'layout'>): Promise<(QuarantinedCopy & QuarantinedData) | null> {
  const { role, epoch, quarantinedEpoch = 0 } = status.state;
  const isReplicaOlder = role === 'copy' && quarantinedEpoch >= epoch;
  if (!(role === 'none' || isReplicaOlder) || status.fitness().isFit) return null;
  const lastEpoch = Math.max(epoch, quarantinedEpoch);
  const copies = (await layout.quarantined.list()).flatMap((data) => {
    const version = versionByName(data.name);
    if (version === null) return [];
    // An earlier storage at this path had its own epochs.
    return { ...data, ...(version.epoch > status.newest.epoch ? unknownVersion : version) };
  });
  // For the same reason, the time of the quarantine orders all copies but those from the host's last epoch.
  const last = copies.filter((one) => one.epoch > 0 && one.epoch === lastEpoch);
  const ordered = isReplicaOlder
    ? last.filter((one) => compareVersions(one, status.state) > 0)
    : [...last, ...copies.filter((one) => one.epoch > 0), ...copies];
  for (const copy of ordered) if (await hasEntries(copy.path)) return copy;
  return null;
}

/** Records in the status whether quarantined data is this host's newest copy, and how old that is. */
export async function lookAtQuarantine(
  parts: StorageParts,
  snapshots: SnapshotReplicator | undefined,
): Promise<void> {
  const { status } = parts;
  const found = await findQuarantinedCopy(parts);
  if (found === null) status.quarantined = null;
  if (found === null || found.name === status.quarantined?.name) return;
  const { name, epoch, version, path, atMs } = found;
  const copy = (status.quarantined = { name, epoch, version });
  const taken = snapshots?.list().findLast((one) => one.epoch === epoch && one.version <= version);
  const writtenAtMs =
    taken?.atMs ?? Math.min(atMs, (await scanTree(await realpath(path))).writtenAtMs);
  if (status.quarantined === copy) status.quarantined = { ...copy, writtenAtMs };
}

/** Makes this host the primary with quarantined data, or with none. Its other data is quarantined. */
export async function promoteWith(...given: Parameters<typeof replaceAndPromote>): Promise<void> {
  const [{ status, context }] = given;
  try {
    await replaceAndPromote(...given);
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
  if (status.state.role === 'active') await replicator.demote(epoch);
  // A replica that is older than `source` is one of its snapshots.
  if (status.state.role === 'copy' && source === null)
    await replicator.setReplicaAside(`copy-${status.state.epoch}-${status.state.version}`);
  if (replicator instanceof SnapshotReplicator) await replicator.retireLive(`before-${epoch}`);
  await layout.setAside(`before-${epoch}`);
  await layout.dropNext();
  const { id, knownEpoch, knownVersion } = status.state;
  status.state = await layout.write({ ...freshState(id), knownEpoch, knownVersion });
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
