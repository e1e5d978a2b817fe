/** Builds the guard's status report: the voters, which of them were recently reachable, and the state of every lease. */
import type { HostId } from '../../crdt/ids.ts';
import type { GuardStatus } from './guard-api.ts';
import { responseKinds, type Message } from './wire/messages.ts';
import { majorityOf, type Instant } from './model.ts';

/** A voter counts as unreachable after this long without a message from it. */
const unreachableAfterMs = 8_000;
/**
 * A voter is assumed to have stopped voting if it sends requests but no responses for this long. A working voter
 * responds sooner, because it is queried at least every 6 s.
 */
const answeredMs = 20_000;
/** Maximum number of hosts whose last contact is tracked. Non-voters are evicted first. */
const trackedHostsMax = 256;

interface LastContact {
  readonly atMs: number;
  /**
   * The time of the host's last response. The first message from a host that was unreachable also counts, so that the
   * host is not immediately considered to have stopped voting.
   */
  readonly answeredAtMs: number;
}

/** Tracks when each host last sent a message and when it last sent a response. */
export class ContactTracker {
  readonly #contacts = new Map<HostId, LastContact>();

  /**
   * Records a message from a host. The active `voters` are never evicted, however many other hosts there are or have
   * been.
   */
  note(from: HostId, kind: Message['kind'], monoMs: number, voters: readonly HostId[]): void {
    const before = this.#contacts.get(from);
    if (before === undefined && this.#contacts.size >= trackedHostsMax)
      for (const host of this.#contacts.keys()) {
        if (voters.includes(host)) continue;
        this.#contacts.delete(host);
        break;
      }
    const isBack = before === undefined || monoMs - before.atMs >= unreachableAfterMs;
    const answeredAtMs = isBack || responseKinds.has(kind) ? monoMs : before.answeredAtMs;
    this.#contacts.set(from, { atMs: monoMs, answeredAtMs });
  }

  of(host: HostId): LastContact | undefined {
    return this.#contacts.get(host);
  }
}

export interface CoreView extends Pick<
  GuardStatus,
  'env' | 'self' | 'session' | 'chosen' | 'hasForgotten' | 'leases'
> {
  /** The monotonic time until which the local voter abstains. May be in the past. */
  readonly silentUntilMs: number;
  readonly heard: ContactTracker;
  readonly counters: GuardStatus['counters'];
  readonly now: Instant;
}

/**
 * Builds the guard's status report. The caller fills in the process id, the version and the result of the cgroup
 * self-test afterward.
 */
export function coreStatus(view: CoreView): GuardStatus {
  const { chosen, leases, now, self } = view;
  const silentMs = Math.max(0, view.silentUntilMs - now.monoMs);
  const voters = (chosen?.config.voters ?? []).map((host) => {
    if (host === self) {
      const isSilent = silentMs > 0 || view.hasForgotten;
      return { host, isReachable: true, isSilent, lastHeardMs: 0 };
    }
    const contact = view.heard.of(host);
    const lastHeardMs = contact === undefined ? null : Math.max(0, now.monoMs - contact.atMs);
    const isReachable = lastHeardMs !== null && lastHeardMs < unreachableAfterMs;
    const isSilent =
      contact !== undefined && isReachable && now.monoMs - contact.answeredAtMs > answeredMs;
    return { host, isReachable, isSilent, lastHeardMs };
  });
  const reachable = voters.filter((voter) => voter.isReachable && !voter.isSilent).length;
  return {
    v: 1,
    env: view.env,
    self,
    session: view.session,
    pid: 0,
    version: '',
    chosen,
    voters,
    hasQuorum: voters.length > 0 && reachable >= majorityOf(voters.length),
    silentMs,
    hasForgotten: view.hasForgotten,
    isParked: leases.some((lease) => lease.state === 'parked'),
    gateFault: null,
    storesCopySets: true,
    leases,
    counters: view.counters,
  };
}
