/**
 * The fact by which the others know of this host's leases: the last word of its guard. A guard that is not heard is most likely being
 * restarted, so that its word stands for a moment longer. Leases that it parked stay in the fact until it is back.
 */
import type { GuardStatus } from '../lease/guard-api.ts';
import type { OwnMember } from '../member/own-member.ts';
import type { Clock } from '../ports.ts';
import { leaseFactOf, leaseTopic } from './facts.ts';
import { leaseFactsOf } from './input.ts';
import type { LeaseLink } from './link.ts';

const graceMs = 5_000;

export class OwnLeaseFact {
  readonly #member: OwnMember;
  readonly #link: Pick<LeaseLink, 'status' | 'leasePort' | 'unguarded'>;
  readonly #clock: Clock;
  readonly #startedMs: number;
  #isPublished = false;
  #status: GuardStatus | null = null;
  #port = 0;
  #lostAtMs: number | null = null;

  constructor(parts: {
    readonly member: OwnMember;
    readonly link: Pick<LeaseLink, 'status' | 'leasePort' | 'unguarded'>;
    readonly clock: Clock;
  }) {
    this.#member = parts.member;
    this.#link = parts.link;
    this.#clock = parts.clock;
    this.#startedMs = parts.clock.monotonicMs();
  }

  /** The guard is not heard: time alone changes what is said. */
  get isWaiting(): boolean {
    return this.#lostAtMs !== null || !this.#isPublished;
  }

  /** The guard said something new, or is not heard any more. */
  look(): void {
    const status = this.#link.status();
    if (status === null) {
      this.#lostAtMs ??= this.#clock.monotonicMs();
      return;
    }
    this.#lostAtMs = null;
    this.#status = status;
    this.#port = this.#link.leasePort;
  }

  publish(): void {
    // An empty fact from a restarted daemon would make other hosts drop their routes to the services that run here.
    if (this.#status === null && this.#clock.monotonicMs() - this.#startedMs < graceMs) return;
    this.#isPublished = true;
    const { node } = this.#member;
    const isLost = this.#lostAtMs !== null && this.#clock.monotonicMs() - this.#lostAtMs >= graceMs;
    const status = isLost ? null : this.#status;
    const port = status === null ? 0 : this.#port;
    const fact = leaseFactOf(status, port, node.self.host, leaseFactsOf(node));
    const parked = this.#link.unguarded().map(({ name, epoch, state }) => ({ name, epoch, state }));
    node.publishFact(leaseTopic, isLost ? { ...fact, held: parked } : fact);
  }
}
