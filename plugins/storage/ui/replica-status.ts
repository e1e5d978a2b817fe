/** Describes the status of a storage on one host, like `trellis storage ls`. */
import type { StorageCopyRow, StorageRow } from '../operations/storage-answers.ts';
import { duration } from '../../../daemon/ui/parts/format.ts';
import type { Tone } from '../../../daemon/ui/parts/tone.ts';

export interface ReplicaStatus {
  readonly tone: Tone;
  /** The badge label, such as 'Replica'. */
  readonly label: string;
  /** Additional information, such as '4 s behind', or ''. */
  readonly details: string;
}

type Row = Pick<StorageRow, 'driver' | 'shared' | 'hosts'>;

/** Returns the status of a storage on one host. For an offline host, the details contain its last reported status. */
export function replicaStatus(row: Row, copy: StorageCopyRow): ReplicaStatus {
  const status = reportedStatus(row, copy);
  if (copy.isAlive) return status;
  const age = copy.ageMs === null ? '' : ` ${duration(copy.ageMs)} ago`;
  const last = [status.label, status.details].filter(Boolean).join(' · ');
  return { tone: 'unknown', label: 'Offline', details: `Last reported${age}: ${last}` };
}

function reportedStatus(row: Row, copy: StorageCopyRow): ReplicaStatus {
  const { state, reason, hasFiles } = copy;
  if (state === 'unknown')
    return { tone: 'unknown', label: 'Unknown', details: 'No status reported' };
  if (copy.progress !== undefined)
    return { tone: 'warn', label: 'Syncing', details: copy.progress };
  if (state === 'failed')
    return { tone: 'bad', label: 'Failed', details: reason ?? 'Replication failed' };
  if (reason !== null) return { tone: 'warn', label: 'Warning', details: reason };
  if (row.shared) return { tone: 'ok', label: 'Shared', details: 'Same directory on all hosts' };
  if (state === 'active') return { tone: 'ok', label: 'Primary', details: '' };
  if (state === 'replica') return lagStatus(copy);
  if (hasFiles === true && row.driver === 'local')
    return { tone: 'idle', label: 'Unused', details: 'Contains other files that are not in use' };
  return {
    tone: 'idle',
    label: 'Empty',
    details: row.driver === 'local' ? '' : 'Not replicated yet',
  };
}

function lagStatus({ lagMs, isInSync }: StorageCopyRow): ReplicaStatus {
  const lag =
    lagMs === null ? 'Lag unknown' : lagMs === 0 ? 'Up to date' : `${duration(lagMs)} behind`;
  return isInSync
    ? { tone: 'ok', label: 'Replica', details: lag }
    : { tone: 'warn', label: 'Out of sync', details: `${lag}; not eligible for failover` };
}

/** Returns why the storage cannot be initialized on a host, or undefined if it can. */
export function whyCannotInitialize({ driver, shared, hosts }: Row): string | undefined {
  if (shared) return 'All hosts share the same directory';
  const hasBegun = driver === 'sync' && hosts.some(({ epoch }) => epoch > 0);
  return hasBegun
    ? 'The storage is already initialized and replicated; hand over its lease instead'
    : undefined;
}
