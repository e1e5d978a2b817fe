/**
 * Checks every minute for expired logins on this host and revokes them, so that other hosts learn of an expiry
 * promptly. It also revokes other outdated keys for which no host has issued a revocation yet.
 */
import type { HostId, SessionId } from '../../crdt/ids.ts';
import type { SignedBytes } from '../../crdt/records.ts';
import type { Clock, Timer } from '../ports.ts';
import type { Logins } from '../trust/login.ts';
import { pendingRevocations } from '../trust/pending-revocations.ts';
import type { RosterAccess } from '../trust/roster-access.ts';

const pollMs = 60_000;

export interface LoginWatchOptions {
  readonly logins: Logins;
  readonly roster: RosterAccess;
  readonly clock: Clock;
  /** Whether this host is ready. Before that, it may not have received everything that other hosts have signed. */
  readonly isReady: () => boolean;
  /** Whether this host has received every configuration change that was signed on the given host. */
  readonly isInStep: (host: HostId) => boolean;
  readonly add: (record: SignedBytes) => void;
}

export class LoginWatch {
  readonly #options: LoginWatchOptions;
  #timer: Timer | null = null;

  constructor(options: LoginWatchOptions) {
    this.#options = options;
  }

  start(): void {
    const { logins, clock, isReady } = this.#options;
    // Listing the sessions closes the expired ones as a side effect.
    logins.sessions.list();
    const session = logins.current();
    if (session !== null && isReady()) this.#revokeStaleKeys(session.id);
    this.#timer = clock.setTimer(pollMs, () => this.start());
  }

  stop(): void {
    this.#timer?.cancel();
  }

  #revokeStaleKeys(session: SessionId): void {
    const { logins, roster, clock, isInStep, add } = this.#options;
    const revocations = pendingRevocations(roster, {
      session,
      sign: (bytes) => logins.sessions.sign(session, bytes),
      nowWallMs: clock.wallMs(),
      isHeard: isInStep,
    });
    for (const record of revocations) add(record);
  }
}
