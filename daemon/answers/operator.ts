/**
 * Response types for operators and their logins, shared with the CLI's views. These are a stable API: add fields, but
 * never change or remove one.
 */
import type { UnheardHost } from './unheard-host.ts';

export interface OperatorRow {
  readonly name: string;
  /** A prefix of the operator's public key. */
  readonly key: string;
  readonly state: 'active' | 'invited';
  /** The operator's permissions. `env` is null for a permission that applies in all environments. */
  readonly rights: readonly {
    readonly right: string;
    readonly env: string | null;
    readonly project?: string;
  }[];
  /** When the operator's invitation code expires. Null once the operator is active. */
  readonly expiresAt: string | null;
}

export interface LoginRow {
  /** A prefix of the login's session ID. */
  readonly id: string;
  readonly operator: string;
  readonly host: string;
  readonly until: string;
  /**
   * Whether the host on which the operator logged in confirmed the login. If false, the login is known only from
   * changes that it signed and may no longer be active.
   */
  readonly isHeard: boolean;
}

export interface LoginsAnswer {
  readonly logins: readonly LoginRow[];
  /** The hosts that did not respond. A login on one of them is listed only if it has been used to change something. */
  readonly unheard: readonly UnheardHost[];
}

/** Response of `operator login`, `operator enter` and `operator redeem`. */
export interface LoginAnswer {
  readonly operator: string;
  /** The login's session ID. */
  readonly session: string;
  readonly expiresAt: string;
  /**
   * A token for the `authorization: Bearer TOKEN` header, returned only over HTTPS. It is valid on this host only,
   * until `expiresAt`.
   */
  readonly token?: string;
}

export interface LoginLinkAnswer {
  /** A URL that logs in the first browser to open it. */
  readonly url: string;
  /** The same URL for each address of this host, preferred address first. */
  readonly urls: readonly string[];
  readonly operator: string;
  readonly expiresAt: string;
  /** SHA-256 fingerprint of the TLS certificate, to compare when the browser shows a certificate warning. */
  readonly fingerprint: string;
}

/** Response of `logout --all` and `logout --login`. */
export interface LogoutAnswer {
  readonly operators: readonly string[];
  /**
   * The revoked logins, identified by public key. If `session` is set, only that browser session was closed and the
   * login remains valid.
   */
  readonly ended: readonly {
    readonly login: string;
    readonly operator: string;
    readonly session?: string;
  }[];
  /** Number of matching logins that the caller is not allowed to revoke. */
  readonly refused: number;
  readonly notReached: readonly UnheardHost[];
  /** After the logout, the operator that commands on this host's local socket run as, or null if none is logged in. */
  readonly next?: string | null;
}

export interface TotpStatus {
  /** Who needs a second factor to log in over HTTPS. */
  readonly required: 'off' | 'admins' | 'all';
  readonly operators: readonly {
    readonly name: string;
    readonly isEnabled: boolean;
    readonly isRequired: boolean;
    /** The number of unused recovery codes. */
    readonly recoveryCodes: number;
  }[];
}

export interface TotpSetup {
  /** Identifies this secret for `totp enable`. */
  readonly setup: string;
  /** The secret in Base32, for an authenticator app. */
  readonly secret: string;
  readonly url: string;
  /** The URL as a QR code, with one string per row, in which 1 is dark. */
  readonly qr: readonly string[];
}

export interface TotpEnabled {
  readonly operator: string;
  readonly recoveryCodes: readonly string[];
}
