/**
 * What the daemon returns to `trellis lock`, which runs a command while holding a lease. With this information, the CLI
 * requests the lease directly from the guard process.
 */
import type { LeaseDesired } from '../../lease/guard-api.ts';

export interface LockTicket {
  /** Path of the socket on which this host's guard process listens. Only root can connect to it. */
  readonly socket: string;
  readonly guardApiVersion: number;
  readonly lease: LeaseDesired;
  /** Host names by ID, for displaying the guard's messages. */
  readonly hosts: Readonly<Record<string, string>>;
}
