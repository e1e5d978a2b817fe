/**
 * Alerts for storage without an in-sync replica. Services keep working in that state, so the problem would otherwise go
 * unnoticed until the primary fails and no host can take over with current data.
 */
import type { HostId } from '../../../crdt/ids.ts';
import { isPinnedAway } from '../../../crdt/kinds/placement.ts';
import type { StorageFactRow } from '../../../crdt/facts/storage-fact.ts';
import { objectRefs, type Symptom, type BackgroundWork } from '../../../daemon/base/problem.ts';
import { replicaLagMsMax } from '../../storage-api.ts';
import type { Storage } from '../../../crdt/objects.ts';
import { isOnline } from '../../../crdt/model.ts';
import type { NodeApi } from '../../../daemon/node-api.ts';
import {
  mayRunStorage,
  placementOf,
  reportsOn,
  keepsCopy,
  type HostReport,
} from '../../../daemon/health/state/replicas.ts';

/**
 * Why a replica cannot take over.
 * - `behind`: it lags or is offline.
 * - `stuck`: replication failed.
 * - `rejoining`: it has just got a new primary or its initial copy, restarted or caught up, and is not confirmed yet.
 * - `initial`: its initial copy has not reported progress yet.
 * - `copying`: its initial copy is in progress.
 */
type Obstacle = 'behind' | 'stuck' | 'rejoining' | 'initial' | 'copying';

/**
 * How long to wait before alerting, by the reason that the replica cannot take over. A replica that is `behind` has
 * already lagged for 10 s, so its delay is short. Reasons that are not listed use the default delay.
 */
const holdsMs: Readonly<Partial<Record<Obstacle, number>>> = { behind: 2_000, stuck: 10_000 };
/** Every move leaves the replicas unconfirmed for some seconds, and one that rejoins is enough. */
const rejoinMs = 40_000;

export interface StorageReplicas {
  readonly storage: string;
  readonly active: string;
  /** Whether the data directory on the primary is missing. */
  readonly isLost?: boolean;
  /** Whether the storage must move away from the primary, because of a drain, a role or a placement rule. */
  readonly isLeaving?: boolean;
  /** The progress of a long copy on the primary, such as a conversion to btrfs. */
  readonly progress?: string | undefined;
  readonly hosts: readonly HostId[];
  /** The replicas (at least one). `why` explains why a replica is not in sync, and is empty if it is. */
  readonly others: readonly Replica[];
}

interface Replica {
  readonly name: string;
  readonly why: string;
  readonly obstacle?: Obstacle;
  readonly isDead?: boolean;
  readonly fullDisk?: string | undefined;
}

export function replicaProblems(copies: readonly StorageReplicas[]): readonly Symptom[] {
  return copies
    .filter(({ others }) => others.every(({ why }) => why !== ''))
    .filter(({ others }) => others.some(({ obstacle }) => obstacle !== 'copying'))
    .map(({ storage, active, isLost, isLeaving, progress, hosts, others }) => ({
      subject: storage,
      objects: objectRefs('storage', [storage]),
      text: `${isLost === true ? `the primary data of ${storage} on ${active} is missing, and no replica is in sync` : isLeaving === true ? `${storage} stays on ${active} until another host has a current replica` : `no host could take over ${storage} from ${active}`}: ${others.map(({ name, why }) => `${name} ${why}`).join('; ')}`,
      todo:
        isLost === true
          ? `continue from the most recent replica: \`trellis lease switch ${storage}\``
          : `${remedyOf(others)}; \`trellis storage ls\` shows the state of each replica`,
      observers: hosts,
      ...(isLeaving !== true && causeOf(others)),
      ...(progress === undefined && holdOf(others)),
    }));
}

function remedyOf(others: readonly Replica[]): string {
  const full = others.find(({ fullDisk }) => fullDisk !== undefined);
  return full === undefined
    ? 'fix the reported problem'
    : `free up space on the disk of ${full.fullDisk} on ${full.name}`;
}

/** Names the first host with a replica as the cause, if all of those hosts are dead. */
function causeOf(others: readonly Replica[]): Pick<Symptom, 'cause'> {
  const [cause] = objectRefs('host', others);
  return cause !== undefined && others.every(({ isDead }) => isDead === true) ? { cause } : {};
}

function holdOf(others: readonly Replica[]): Pick<Symptom, 'holdMs'> {
  if (others.some(({ obstacle }) => obstacle === 'rejoining')) return { holdMs: rejoinMs };
  // An initial copy takes the primary's disk and network, so the other replicas fall behind for a while.
  const isCopying = others.some(({ obstacle }) => obstacle === 'copying');
  if (isCopying && others.every(({ obstacle, isDead }) => obstacle !== 'stuck' && isDead !== true))
    return { holdMs: rejoinMs };
  const holds = others.flatMap(({ obstacle = 'behind' }) => holdsMs[obstacle] ?? []);
  return holds.length === 0 ? {} : { holdMs: Math.min(...holds) };
}

export function storageProgress(node: NodeApi): readonly BackgroundWork[] {
  const kind = 'storage';
  return storageReplicas(node).flatMap(({ storage: name, active, progress, others }) => {
    if (progress !== undefined) {
      const summary = `storage ${name} is being copied on ${active}`;
      return { kind, name, summary, details: progress };
    }
    const initial = others.filter(
      ({ obstacle }) => obstacle === 'initial' || obstacle === 'copying',
    );
    if (initial.length === 0 || others.some(({ why }) => why === '')) return [];
    const summary = `no host can take over storage ${name} until its initial copy is complete`;
    const details = initial.map((one) => `${one.name} ${one.why}`).join('; ');
    return { kind, name, summary, details };
  });
}

/**
 * Collects the replica state of each replicated storage. Storage without a primary is skipped, because other alerts
 * cover it.
 */
export function storageReplicas(node: NodeApi): readonly StorageReplicas[] {
  const copied = [...node.envView().storage.values()].filter(({ driver }) => driver === 'sync');
  return copied.flatMap((storage) => {
    const { name } = storage;
    const placement = placementOf(node, storage);
    const rows = reportsOn(node, storage).filter(
      ({ host, row }) => keepsCopy(node, storage, host) || row?.state === 'active',
    );
    const active = rows
      .toSorted((a, b) => (b.row?.epoch ?? 0) - (a.row?.epoch ?? 0))
      .find(({ host, row }) => row?.state === 'active' && isOnline(host));
    const others = rows.filter((one) => one !== active && !isPinnedAway(placement, one.host.name));
    if (active === undefined || others.length === 0) return [];
    return {
      storage: name,
      active: active.host.name,
      isLost: active.row?.isLost === true,
      isLeaving: !mayRunStorage(node, storage, active.host),
      progress: active.row?.progress,
      hosts: rows.map(({ host }) => host.id),
      others: others.map((one) => replicaState(one, active.row?.epoch ?? 0, storage)),
    };
  });
}

/** `epoch` is the lease epoch of the primary. */
function replicaState({ host, row }: HostReport, epoch: number, storage: Storage): Replica {
  const { name, liveness } = host;
  if (liveness === 'dead') return { name, why: 'is unreachable', obstacle: 'behind', isDead: true };
  const { fullDisk } = row ?? {};
  if (fullDisk !== undefined) {
    const why = row?.isInSync === false && row.reason !== null ? whyNot(row) : 'has a full disk';
    return { name, why, obstacle: 'stuck', fullDisk };
  }
  if (row?.isInSync === true && row.epoch >= epoch) return { name, why: '' };
  // An initial copy is as old as its transfer took.
  if (row?.isNew === true && row.reason === null)
    return { name, why: `${whyNot(row)} after its initial copy`, obstacle: 'rejoining' };
  if (row !== undefined && isRejoining(row, epoch, replicaLagMsMax(storage)))
    return { name, why: 'has not confirmed its replica with the primary', obstacle: 'rejoining' };
  return { name, why: whyNot(row), obstacle: obstacleOf(row) };
}

function isRejoining(row: StorageFactRow, epoch: number, lagMsMax: number): boolean {
  if (row.state === 'absent' || row.state === 'failed' || row.progress !== undefined) return false;
  return row.epoch < epoch || (row.reason === null && (row.lagMs ?? 0) < lagMsMax);
}

function obstacleOf(row: StorageFactRow | undefined): Obstacle {
  if (row === undefined || row.state === 'absent')
    return row?.progress === undefined ? 'initial' : 'copying';
  if (row.state !== 'active' && typeof row.lagMs === 'number') return 'behind';
  // The replica keeps reporting its last failure until an attempt succeeds, so use its progress to tell whether it is
  // copying again.
  return row.progress === undefined ? 'stuck' : 'initial';
}

function whyNot(row: StorageFactRow | undefined): string {
  if (row === undefined) return 'has not reported its replica';
  const progress = row.progress === undefined ? '' : `, ${row.progress}`;
  if (row.reason !== null) return `has no in-sync replica: ${row.reason}${progress}`;
  if (row.lagMs === null)
    return row.state === 'replica'
      ? `has a replica of unknown lag${progress}`
      : `has no replica yet${progress}`;
  return `is ${Math.round(row.lagMs / 1_000)} s behind${progress}`;
}
