/** Identifies who calls an operation. */
import type { EditSession } from '../node-api.ts';
import type { Display } from './displays.ts';

/** The caller of an operation. Without a login, the local root user can read everything and act on this host only. */
export interface Caller {
  readonly via: 'socket' | 'https' | 'peer';
  /** The operator's session, or null for a local root user who has not logged in. */
  readonly session: EditSession | null;
  /** Set for a wall display, which can view the cluster's status without a session and call nothing else. */
  readonly display?: Display;
  /** The client's address for HTTPS calls, used for rate limiting and the audit log. */
  readonly address?: string;
  /** Set if another operation on this host makes the call. */
  readonly isNested?: true;
  /** Set if a person wants to be asked before a data change. It is the ticket of the changes that they have accepted. */
  readonly confirmedData?: string;
}
