/** Bearer tokens for the HTTPS API. Tokens are random, are stored only as hashes, and expire with their session. */
import type { EditSession } from '../node-api.ts';
import type { TokenIssuer } from '../operations/operators/logins.ts';
import type { Displays } from '../trust/displays.ts';
import { randomToken, hashToken } from '../trust/text-forms.ts';

/**
 * Maximum number of tokens. At the limit, the oldest token is evicted, so a script that logs in for every call cannot
 * block new logins.
 */
const tokensMax = 1_000;
const prefix = 'trellis_';

export class TokenTable implements TokenIssuer {
  /** Sessions by the hex SHA-256 of their token. */
  readonly #sessions = new Map<string, EditSession>();
  /** The registered wall displays (read-only status screens), whose tokens are not tied to a login session. */
  readonly displays: Displays;
  readonly #wallMs: () => number;

  constructor(wallMs: () => number, displays: Displays) {
    this.#wallMs = wallMs;
    this.displays = displays;
  }

  issue(session: EditSession): string {
    for (const [hash, held] of this.#sessions)
      if (held.expiresAtWallMs <= this.#wallMs()) this.#sessions.delete(hash);
    const [oldest] = this.#sessions.keys();
    if (this.#sessions.size >= tokensMax && oldest !== undefined) this.#sessions.delete(oldest);
    const token = prefix + randomToken(32);
    this.#sessions.set(hashToken(token), session);
    return token;
  }

  revoke(session: EditSession): void {
    for (const [hash, held] of this.#sessions)
      if (held.id === session.id) this.#sessions.delete(hash);
  }

  /** Revokes all tokens, after the host has left the cluster. */
  clear(): void {
    this.#sessions.clear();
    this.displays.clear();
  }

  /**
   * Returns a token's session, or null if the token is unknown or the session has expired. The lookup is by hash, so
   * its timing reveals nothing.
   */
  find(token: string): EditSession | null {
    const session = this.#sessions.get(hashToken(token));
    return session !== undefined && session.expiresAtWallMs > this.#wallMs() ? session : null;
  }
}
