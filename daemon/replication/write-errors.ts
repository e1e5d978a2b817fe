/** Errors returned to the author when this host rejects an edit or a plan. */
import type { Edit, LeafPut } from '../../crdt/document/leaves.ts';
import type { Config } from '../base/config.ts';
import { ClusterError } from '../base/errors.ts';

export function rosterFull(): ClusterError {
  return new ClusterError('CONFLICT', {
    reason: 'cannot record this login: the cluster has reached its limit of signed records',
    todo: 'hosts can still be removed; for anything else, create a new cluster',
  });
}

export function diskFull(error: Error): ClusterError {
  return new ClusterError(
    'DISK_FULL',
    { dir: 'the state directory', reason: error.message },
    error,
  );
}

/** Returns an error if an edit is too large for one record, or null if it fits. */
export function checkEditSize(
  edit: Edit,
  { editBytesMax }: Pick<Config, 'editBytesMax'>,
): ClusterError | null {
  // This is an estimate of the edit's size in the log.
  const bytes = edit.puts.reduce((sum, put) => sum + put.pointer.length + sizeOf(put), 0);
  const max = editBytesMax / 2;
  return bytes > max ? new ClusterError('EDIT_TOO_LARGE', { bytes, max }) : null;
}

function sizeOf(put: LeafPut): number {
  if (typeof put.value === 'string') return put.value.length;
  return Array.isArray(put.value) ? JSON.stringify(put.value).length : 8;
}
