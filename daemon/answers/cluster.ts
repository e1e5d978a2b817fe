/**
 * Response types for cluster membership, operators and the audit log. These are a stable API: add fields, but never
 * change or remove one.
 */
import type { LoginAnswer, OperatorRow } from './operator.ts';

/**
 * Information about this host. The fields up to `socket` are always present; the others are omitted if the host is not
 * in a cluster.
 */
export interface InfoAnswer {
  readonly isMember: boolean;
  readonly version: string;
  readonly stateDir: string;
  readonly socket: string;
  /** Why this host is no longer a cluster member. */
  readonly trouble?: string;
  readonly clusterId?: string;
  readonly clusterName?: string;
  readonly env?: string;
  /** All environments of the cluster. */
  readonly environments?: readonly string[];
  readonly host?: { readonly id: string; readonly node: string; readonly name: string | null };
  readonly roles?: readonly string[];
  /** The other roles that this host could get. */
  readonly availableRoles?: readonly string[];
  /** The reason for each role that it cannot get. */
  readonly unavailableRoles?: Readonly<Record<string, string>>;
  readonly addresses?: readonly string[];
  /** The address that this host advertises to other hosts. */
  readonly advertise?: string | null;
  /** The 'address:port' of this host's API. */
  readonly api?: string | null;
  /** The cluster's CA certificate in PEM format, which is used to verify every host. */
  readonly caPem?: string;
  readonly peerPort?: number | null;
  readonly isReady?: boolean;
  readonly engine?: 'ok' | 'absent' | 'hung' | null;
  readonly members?: { readonly total: number; readonly alive: number };
  /** The operator who made this call, or null if no operator is logged in. */
  readonly operator?: string | null;
}

export interface LeaveAnswer {
  readonly name: string;
  /** The cluster's ID. Omitted with `dryRun`, as is `toldPeers`. */
  readonly clusterId?: string;
  /** Number of online members that were notified that this host left. */
  readonly toldPeers?: number;
  /** Describes the data that only this host had. Omitted if there is none. */
  readonly files?: readonly string[];
  /** With `dryRun`, the data that only this host has, and what else stays on it. */
  readonly plan?: readonly string[];
}

export interface EnterAnswer extends LoginAnswer {
  /** The generated passphrase, if none was provided. It is shown once and never stored. */
  readonly passphrase?: string;
}

/** The current login. `operator`, `session` and `expiresAt` are null if no operator is logged in. */
export interface WhoAnswer {
  readonly operator: string | null;
  readonly session: string | null;
  readonly expiresAt: string | null;
  readonly via: 'socket' | 'https' | 'peer';
  /** The environment of this host, and the operator's permissions. Present only over HTTPS. */
  readonly env?: string;
  readonly rights?: OperatorRow['rights'];
}

/** Result of logging out on this host, or of logging out the current token. */
export interface OwnLogoutAnswer {
  readonly operators: readonly string[];
  /**
   * After the logout, the operator that commands on this host's local socket run as, or null if none is logged in.
   * Omitted over HTTPS.
   */
  readonly next?: string | null;
}

export interface OperatorCodeAnswer {
  readonly name: string;
  readonly right: string;
  /** The environment in which the permission applies, or null for all environments. */
  readonly env: string | null;
  /** A secret code. Anyone who has it can register as this operator. */
  readonly code: string;
  readonly expiresAt: string;
  /** Whether this code replaced an earlier code for the same name. */
  readonly isReplaced: boolean;
}

export interface OperatorRightsAnswer {
  readonly name: string;
  readonly rights: readonly {
    readonly right: string;
    readonly env?: string | null;
    readonly project?: string;
  }[];
}

export interface OperatorRemovedAnswer {
  readonly name: string;
  /** The arguments of commands that would remove their remaining access. Omitted if there are none. */
  readonly offers?: readonly (readonly string[])[];
  /** Whether the operator had only been invited and had not yet used their code. */
  readonly wasInvited: boolean;
  /** Number of current configuration values that this operator had set. */
  readonly changes: number;
  /** One line for each step that was taken or, with `dryRun`, would be taken. */
  readonly plan: readonly string[];
  /** What else to do, such as changing the secrets that the operator could read. Omitted by older releases. */
  readonly warnings?: readonly string[];
}

export interface PassphraseAnswer {
  readonly operator: string;
  readonly newKey: boolean;
  /** The generated passphrase, if none was provided. It is shown once and never stored. */
  readonly passphrase?: string;
}

export interface RecoverAnswer {
  readonly cluster: string;
  /** The name of the admin that was created, or null if the recovery key was only verified (`check`). */
  readonly operator: string | null;
  readonly removed: readonly string[];
  /** The generated passphrase, if none was provided. It is shown once and never stored. */
  readonly passphrase?: string;
}

export interface AuditRow {
  readonly at: string;
  readonly seq: number;
  /** The operator who made the call, or null if no operator was logged in. */
  readonly operator: string | null;
  readonly via: string;
  readonly group: string;
  readonly command: string;
  /** The call's parameters, without secrets and long values. */
  readonly params: Readonly<Record<string, unknown>>;
  /** 'ok' or an error code. */
  readonly result: string;
}

/** Rejected requests from unauthenticated clients, counted per minute. */
export interface StrangerRow {
  readonly at: string;
  readonly asked: string;
  readonly address: string;
  readonly result: string;
  /** Number of requests in the minute before `at`. */
  readonly count: number;
}

/** A wall display (a screen with a read-only view of the cluster), as listed by `trellis display ls`. */
export interface DisplayRow {
  readonly name: string;
  /** Set if the token is for `/metrics`. */
  readonly isForMetrics?: true;
  /** The operator who added the wall display. */
  readonly operator: string;
  readonly since: string;
}

/** Response of `display add`. */
export interface DisplayAnswer {
  readonly name: string;
  /** Only with `metrics`: the bearer token for `url`, which is then that of `/metrics`. */
  readonly token?: string;
  /** A URL that shows the cluster's status until the display is removed. */
  readonly url: string;
  /** The same URL for each address of this host, preferred address first. */
  readonly urls: readonly string[];
  /** SHA-256 fingerprint of the TLS certificate, to compare when the browser shows a certificate warning. */
  readonly fingerprint: string;
}

export interface ReconnectAnswer {
  readonly host: string;
  /** True if the host was already connected, so the given address was not used. */
  readonly wasConnected: boolean;
  /** With `dryRun`, the steps that would be taken. */
  readonly plan?: readonly string[];
}

export interface RestoreOutcome {
  readonly createdAt: string;
  /** What the backup contained, such as `{ service: 3, secret: 2 }`. */
  readonly counts: Readonly<Record<string, number>>;
  readonly operators: readonly string[];
  readonly roles: readonly string[];
  /** The other hosts of the backup, which must be invited again. */
  readonly hosts: readonly string[];
  /** The storage that waits for its data. */
  readonly storage: readonly string[];
  readonly notes: readonly string[];
}

export interface InitOutcome extends Omit<JoinOutcome, 'roles' | 'isHeld' | 'peer'> {
  readonly operator: string;
  /** The passphrase, if it was generated. It is shown once and never stored. */
  readonly passphrase?: string;
  /** The recovery key, which Trellis does not store. Omitted if it was written to `recoveryFile`. */
  readonly recovery?: string;
  readonly recoveryFile?: string;
  /** Set if the cluster was created from a backup. */
  readonly restored?: RestoreOutcome;
}

export interface JoinOutcome {
  readonly clusterId: string;
  readonly name: string;
  readonly env: string;
  readonly hostId: string;
  readonly hostName: string;
  readonly roles: readonly string[];
  /** Set if the host gets no roles, secrets or vote until an operator accepts it. */
  readonly isHeld?: true;
  /** The peer that admitted this host. */
  readonly peer: string;
  /**
   * Containers left from an earlier membership of this host, which were stopped and removed. Their data is kept.
   * Omitted if there were none.
   */
  readonly ended?: readonly string[];
}
