import type { Connection } from '@libp2p/interface';
import { reasonOf } from '../base/errors.ts';

const aborted = new WeakSet<Connection>();

/**
 * Aborts a connection and all its streams, at most once. The library's `abort` notifies the streams first, and a second
 * abort from their close handlers would make it throw before closing the socket.
 */
export function abortConnection(connection: Connection, reason: unknown): void {
  if (aborted.has(connection)) return;
  aborted.add(connection);
  try {
    connection.abort(reason instanceof Error ? reason : new Error(reasonOf(reason)));
  } catch (error) {
    // Aborting a connection that is already closing throws, because it cannot send its final frames, so ignore that. An
    // error on an open connection is a bug.
    if (connection.status === 'open') throw error;
  }
}
