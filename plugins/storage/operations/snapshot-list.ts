/** Collects the snapshots of a storage from its hosts, and finds one by ID, label or time. */
import { compareText } from '../../../crdt/codec.ts';
import type { Storage } from '../../../crdt/objects.ts';
import type { ListedSnapshot } from '../host/btrfs/replicator.ts';
import { snapshotId } from '../host/btrfs/snapshots.ts';
import { ClusterError, refuse, invalid } from '../../../daemon/base/errors.ts';
import { nodeOf, type OperationContext } from '../../../daemon/operations/operation.ts';
import type { SnapshotRow, SnapshotsAnswer } from './storage-answers.ts';
import { storageKey } from '../host/running-storage.ts';
import { askHosts } from '../../../daemon/operations/ask-hosts.ts';
import { callOf } from '../../../daemon/commands/call.ts';
import { isHome, selfHost } from '../../../daemon/member/self.ts';
import { parseTime } from '../../../daemon/operations/time-param.ts';
import type { HostTools } from '../../../daemon/operations/tools.ts';
import { notFound } from '../../../daemon/base/only-match.ts';
import { isoTime } from '../../../daemon/base/format-time.ts';
import { reportsOn } from '../../../daemon/health/state/replicas.ts';

const answerWaitMs = 5_000;

export function snapshotRow(snapshot: ListedSnapshot, host: string): SnapshotRow {
  const { label, atMs, reason } = snapshot;
  return { id: snapshotId(snapshot), label, at: isoTime(atMs), reason, hosts: [host] };
}

/** Lists a storage's snapshots on all of its hosts or, with `isLocal`, on this host only. */
export async function listSnapshots(
  context: OperationContext,
  tools: HostTools,
  storage: Storage,
  isLocal: boolean,
): Promise<SnapshotsAnswer> {
  const node = nodeOf(context);
  const local = isHome(node) ? tools.plugin(storageKey).snapshots(storage.id) : [];
  const own = local.map((one) => snapshotRow(one, selfHost(node).name));
  const others = (isLocal ? [] : reportsOn(node, storage))
    .map(({ host }) => host)
    .filter(({ id }) => id !== node.self.host);
  const params = { name: storage.name, all: true, here: true };
  const call = callOf('storage/snapshots', params);
  const { answers, unheard } = await askHosts(context, others, call, answerWaitMs);
  const merged = new Map<string, SnapshotRow>();
  for (const row of [...own, ...answers.flatMap((one) => one.snapshots)]) {
    const { reason = 'replication', hosts = [] } = merged.get(row.id) ?? {};
    merged.set(row.id, {
      ...row,
      // Hosts may keep the same snapshot for different reasons, for example as the latest one on a lagging standby and
      // as an hourly one elsewhere. Show the reason that keeps it longest.
      reason: permanence(reason) > permanence(row.reason) ? reason : row.reason,
      hosts: [...hosts, ...row.hosts].toSorted(compareText),
    });
  }
  const snapshots = [...merged.values()].toSorted((a, b) => compareText(a.at, b.at));
  return { name: storage.name, snapshots, unreachable: unheard };
}

function permanence(reason: string): number {
  return reason === 'replication' ? 0 : reason === 'latest' ? 1 : 2;
}

/** Finds a snapshot by ID or label. If `nowMs` is given, a time also selects the newest snapshot at or before it. */
export function findSnapshot(
  { name, snapshots }: SnapshotsAnswer,
  wanted: string,
  nowMs?: number,
): SnapshotRow {
  const named = snapshots.filter(({ id, label }) => id === wanted || label === wanted);
  if (named.length > 1) {
    const choices = named.map(({ id }) => id);
    throw new ClusterError('AMBIGUOUS', { name: wanted, kind: 'snapshot', choices });
  }
  if (named[0] !== undefined) return named[0];
  const list = `trellis storage snapshots ${name}`;
  const moment = nowMs === undefined ? null : parseTime(wanted, nowMs);
  // Labels and IDs never contain a colon, so this must be a malformed time.
  if (moment === null && nowMs !== undefined && wanted.includes(':'))
    throw invalid(`${wanted} is not a valid time; write it as 14:02, 2026-12-20T14:02Z or 3h`);
  if (moment === null) throw notFound('snapshot', wanted, list);
  const before = snapshots.findLast(({ at }) => Date.parse(at) <= Date.parse(moment));
  if (before !== undefined) return before;
  refuse(
    `${name} has no snapshot from ${isoTime(Date.parse(moment))} or earlier`,
    `list its snapshots with \`${list}\``,
  );
}
