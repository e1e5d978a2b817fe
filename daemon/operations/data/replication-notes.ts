/** Tells `plan` and `apply` which replication method a storage uses, and which hosts lack the disk space for it. */
import type { HostId } from '../../../crdt/ids.ts';
import { firstLevel, snapshotsLevel } from '../../../crdt/levels.ts';
import type { EnvView } from '../../../crdt/model.ts';
import type { Storage } from '../../../crdt/objects.ts';
import type { NodeApi } from '../../node-api.ts';
import type { ApplyNotes, ReplicationNote } from '../../answers/apply.ts';
import { methodIn, reportsOn, snapshotProblems } from '../../health/state/replicas.ts';
import { freeAt, inventoryTopic } from '../../../crdt/facts/inventory-fact.ts';
import { isPinnedAway } from '../../../crdt/kinds/placement.ts';
import { formatBytes } from '../../base/sizes.ts';
import type { PlanAnswer } from '../../answers/edit.ts';
import { poolFreeBytes, usableBytesOf } from '../../exclusive/replica-space.ts';

export function replicationNotes(
  node: NodeApi,
  all: Iterable<Storage>,
  { services }: Pick<EnvView, 'services'> = node.envView(),
): Pick<ApplyNotes, 'replication'> {
  const withShares = new Set(
    [...services.values()].flatMap((one) => (one.networkVolumes === undefined ? [] : one.follows)),
  );
  const replication = [...all]
    .filter(
      ({ driver, placement: { policy, hosts = [] } }) =>
        driver === 'sync' && (policy !== 'pinned' || hosts.length > 1),
    )
    .map((one) => ({
      ...replicationNote(node, one),
      ...(withShares.has(one.name) && { hasNetworkVolumes: true }),
    }));
  return replication.length === 0 ? {} : { replication };
}

function replicationNote(node: NodeApi, storage: Storage): ReplicationNote {
  const reports = reportsOn(node, storage);
  const used = methodIn(reports);
  const { name, replication } = storage;
  const { needs: level = firstLevel } = node.envView();
  const problems = snapshotProblems(reports);
  const obstacle =
    replication === 'rsync'
      ? 'its file sets `replication: rsync`'
      : level < snapshotsLevel
        ? `snapshots require \`trellis env set level ${snapshotsLevel}\``
        : problems.length > 0
          ? `snapshots are not available (${problems.join('; ')})`
          : null;
  const method = used ?? (obstacle === null ? 'snapshots' : 'rsync');
  const convert = `existing storage keeps its method until you run \`trellis storage convert ${name}`;
  const reason =
    method === 'rsync'
      ? (obstacle ?? `${convert}\``)
      : replication === 'rsync'
        ? `${convert} --to rsync\``
        : null;
  return { storage: name, method, isNew: used === null, reason };
}

const poolBytesMin = 512 << 20;
const changesShare = 0.25;

export function withSpaceWarnings(
  node: NodeApi,
  storage: readonly Storage[],
  answer: PlanAnswer,
): PlanAnswer {
  const warnings = storage.flatMap((one) =>
    spaceShortages(node, one).map(({ warning }) => warning),
  );
  return { ...answer, warnings: [...answer.warnings, ...warnings] };
}

export function spaceShortages(
  node: NodeApi,
  storage: Storage,
): readonly { readonly host: HostId; readonly warning: string }[] {
  if (storage.driver !== 'sync') return [];
  const reports = reportsOn(node, storage);
  const { method } = replicationNote(node, storage);
  const dataBytes = Math.max(0, ...reports.map(({ row }) => row?.bytes ?? 0));
  return reports.flatMap(({ host, row }) => {
    if (host.liveness !== 'alive' || isPinnedAway(storage.placement, host.name)) return [];
    const inventory = node.fact(inventoryTopic, host.node)?.value;
    const disk = freeAt(inventory, storage.path);
    const hasData = row?.state === 'active' || row?.state === 'replica';
    if (disk === null || (hasData && method === 'snapshots')) return [];
    const poolBytes = poolFreeBytes(inventory, disk.mount);
    const withChanges = dataBytes * (1 + changesShare);
    // rsync keeps a second copy of the files on the primary and on each standby.
    const neededBytes =
      method === 'rsync'
        ? dataBytes * (hasData ? 1 : 2)
        : poolBytes === null
          ? Math.max(poolBytesMin, withChanges)
          : withChanges - poolBytes;
    const usableBytes = usableBytesOf(disk);
    if (usableBytes > neededBytes) return [];
    const warning = `${host.name} does not have enough space to replicate ${storage.name}: ${method === 'rsync' ? 'rsync needs up to' : 'snapshots need'} ${formatBytes(neededBytes)} more in ${disk.mount}, but only ${formatBytes(usableBytes)} is available; free up space there`;
    return { host: host.id, warning };
  });
}
