/** The daemon components that the `operator` operations depend on. */
import type { EditSession } from '../../node-api.ts';
import type { Clock } from '../../ports.ts';
import type { Lifecycle } from '../cluster/lifecycle.ts';

export interface OperatorDeps {
  readonly lifecycle: Lifecycle;
  readonly clock: Clock;
  /** Issues the bearer tokens of the HTTPS API (see `api/tokens.ts`). */
  readonly tokens: TokenIssuer;
}

export interface TokenIssuer {
  /** Issues a bearer token that is valid for the lifetime of the session. */
  issue(session: EditSession): string;
  /** Revokes every token of the session. */
  revoke(session: EditSession): void;
}
