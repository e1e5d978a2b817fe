/**
 * Publishes this host's lease status, based on the latest report of its guard process. An unreachable guard is most
 * likely restarting, so its last report stays valid for a grace period. Parked leases need no renewal, so they are
 * published as held until the guard is back.
 */
import type { GuardStatus } from '../lease/guard-api.ts';
import type { LocalMember } from '../member/local-member.ts';
import type { Clock } from '../base/ports.ts';
import { leaseFactOf, leaseTopic } from './facts.ts';
import type { LeaseLink } from './link.ts';
import { leaseFactsOf } from './reported-leases.ts';

const graceMs = 5_000;

interface LocalLeaseFactParts {
  readonly member: LocalMember;
  readonly link: Pick<LeaseLink, 'status' | 'leasePort' | 'unguarded' | 'yieldsUntilWallMs'>;
  readonly clock: Clock;
}

export class LocalLeaseFact {
  readonly #parts: LocalLeaseFactParts;
  readonly #startedMs: number;
  #isPublished = false;
  #isYielding = false;
  #status: GuardStatus | null = null;
  #port = 0;
  #lostAtMs: number | null = null;

  constructor(parts: LocalLeaseFactParts) {
    this.#parts = parts;
    this.#startedMs = parts.clock.monotonicMs();
  }

  /**
   * Whether the lease status must be published again later even if nothing else changes, for example because the guard
   * process is unreachable and its last report will expire.
   */
  get isWaiting(): boolean {
    return this.#lostAtMs !== null || !this.#isPublished || this.#isYielding;
  }

  /** Records a new status from the guard, or that the guard has become unreachable. */
  look(): void {
    const status = this.#parts.link.status();
    if (status === null) {
      this.#lostAtMs ??= this.#parts.clock.monotonicMs();
      return;
    }
    this.#lostAtMs = null;
    this.#status = status;
    this.#port = this.#parts.link.leasePort;
  }

  publish(): void {
    const { member, link, clock } = this.#parts;
    // After a daemon restart, wait for the guard process's first report. Publishing an empty lease status would make
    // other hosts drop their routes to the services that run here.
    if (this.#status === null && clock.monotonicMs() - this.#startedMs < graceMs) return;
    this.#isPublished = true;
    const { node } = member;
    const isLost = this.#lostAtMs !== null && clock.monotonicMs() - this.#lostAtMs >= graceMs;
    const status = isLost ? null : this.#status;
    const port = status === null ? 0 : this.#port;
    const fact = leaseFactOf(status, port, node.self.host, leaseFactsOf(node));
    const parked = link.unguarded().map(({ name, epoch, state }) => ({ name, epoch, state }));
    const yieldsUntilWallMs = link.yieldsUntilWallMs();
    this.#isYielding = yieldsUntilWallMs !== null;
    node.publishFact(leaseTopic, {
      ...fact,
      ...(isLost && { held: parked }),
      ...(yieldsUntilWallMs !== null && { yieldsUntilWallMs }),
    });
  }
}
