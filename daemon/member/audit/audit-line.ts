/** Types for audit log entries, and for the hash of a log's latest entry, which other hosts record to detect tampering. */
import type { Caller } from '../../trust/caller.ts';

export interface AuditEntry {
  readonly group: string;
  readonly command: string;
  readonly via: Caller['via'];
  readonly address?: string;
  readonly operator: string | null;
  readonly session: string | null;
  /** The call's parameters, without values that are long or may be secret. */
  readonly params: Readonly<Record<string, unknown>>;
  /** 'ok' or an error code. */
  readonly outcome: string;
}

export interface AuditHead {
  readonly seq: number;
  /** Hash of the newest line, or '' if the log is empty. */
  readonly hash: string;
}

export interface AuditLine extends AuditEntry {
  readonly v: 1;
  readonly seq: number;
  /** Hash of the previous line, excluding its line feed. */
  readonly prev: string;
  readonly host: string;
  readonly atWallMs: number;
}

export interface SeenHead extends AuditHead {
  readonly atWallMs: number;
}
