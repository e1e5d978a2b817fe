/**
 * Shapes of the answers about this host's life as a member, operators and the audit log: types only. A contract: add fields, never
 * change or drop one.
 */
import type { LoginAnswer } from '../operators/operator-answers.ts';

/** Up to `socket` of every daemon; the rest is absent where it belongs to no cluster. */
export interface InfoAnswer {
  readonly isMember: boolean;
  readonly version: string;
  readonly stateDir: string;
  readonly socket: string;
  /** Why this host is no member any more. */
  readonly trouble?: string;
  readonly clusterId?: string;
  readonly clusterName?: string;
  readonly env?: string;
  readonly host?: { readonly id: string; readonly node: string; readonly name: string | null };
  readonly roles?: readonly string[];
  readonly addresses?: readonly string[];
  /** Address that others are told. */
  readonly advertise?: string | null;
  /** 'address:port' of this API. */
  readonly api?: string | null;
  /** Certificate of the cluster, PEM: every host proves itself by it. */
  readonly caPem?: string;
  readonly peerPort?: number | null;
  readonly isReady?: boolean;
  readonly engine?: 'ok' | 'absent' | 'hung' | null;
  readonly members?: { readonly total: number; readonly alive: number };
  /** Under whom the call ran; null: nobody is logged in. */
  readonly operator?: string | null;
}

export interface LeaveAnswer {
  readonly name: string;
  /** Absent with `dryRun`, as is `toldPeers`. */
  readonly clusterId?: string;
  /** Live members that know of it. */
  readonly toldPeers?: number;
  /** Storage that only this host has, one line each. Absent: there is none. */
  readonly files?: readonly string[];
  /** With `dryRun`: the same lines. */
  readonly plan?: readonly string[];
}

export interface EnterAnswer extends LoginAnswer {
  /** Made because none was given; shown once, kept nowhere. */
  readonly passphrase?: string;
}

/** All three null: nobody is logged in. */
export interface WhoAnswer {
  readonly operator: string | null;
  readonly session: string | null;
  readonly expiresAt: string | null;
  readonly via: 'socket' | 'https' | 'peer';
}

/** Of a `logout` on this host, or of this token. */
export interface OwnLogoutAnswer {
  readonly operators: readonly string[];
  /** Operator under whose login the socket of this host acts from now on; null: nobody. Absent over HTTPS. */
  readonly next?: string | null;
}

export interface OperatorCodeAnswer {
  readonly name: string;
  readonly right: string;
  /** Null: in all environments. */
  readonly env: string | null;
  /** Secret: whoever has it becomes this operator. */
  readonly code: string;
  readonly expiresAt: string;
  /** An earlier code for this name has ended. */
  readonly isReplaced: boolean;
}

export interface OperatorRightsAnswer {
  readonly name: string;
  readonly rights: readonly { readonly right: string; readonly env?: string | null }[];
}

export interface OperatorRemovedAnswer {
  readonly name: string;
  /** There was only a code for him. */
  readonly wasInvited: boolean;
  /** Values in force that he had set. */
  readonly changes: number;
  /** One line for each step that was taken, or with `dryRun` would be. */
  readonly plan: readonly string[];
}

export interface PassphraseAnswer {
  readonly operator: string;
  readonly newKey: boolean;
  /** Made because none was given; shown once, kept nowhere. */
  readonly passphrase?: string;
}

export interface RecoverAnswer {
  readonly cluster: string;
  /** Null with `check`. */
  readonly operator: string | null;
  readonly removed: readonly string[];
  /** Made because none was given; shown once, kept nowhere. */
  readonly passphrase?: string;
}

export interface AuditRow {
  readonly at: string;
  readonly seq: number;
  /** Null: nobody was logged in. */
  readonly operator: string | null;
  readonly via: string;
  readonly group: string;
  readonly command: string;
  /** Without secrets and long values. */
  readonly params: Readonly<Record<string, unknown>>;
  /** 'ok' or the code of an error. */
  readonly result: string;
}

/** Refusals of strangers, counted by the minute. */
export interface StrangerRow {
  readonly at: string;
  readonly asked: string;
  readonly address: string;
  readonly result: string;
  /** Within the minute before `at`. */
  readonly count: number;
}

/** Of `display ls`. */
export interface DisplayRow {
  readonly name: string;
  /** Added by him. */
  readonly operator: string;
  readonly since: string;
}

/** Of `display add`. */
export interface DisplayAnswer {
  readonly name: string;
  /** Shows the cluster until the display is taken away. */
  readonly url: string;
  /** The same at every address of this host, best first. */
  readonly urls: readonly string[];
  /** SHA-256 of the certificate, of which browsers will warn. */
  readonly fingerprint: string;
}

export interface ReconnectAnswer {
  readonly host: string;
  /** The member was already connected, so the address was not used. */
  readonly wasConnected: boolean;
  /** With `dryRun`: what it would do. */
  readonly plan?: readonly string[];
}
