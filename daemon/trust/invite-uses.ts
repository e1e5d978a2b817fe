/**
 * Enforces an invitation's use limit with the agreement of a majority of voters (the hosts that form the quorum).
 *
 * The admitting member acquires the lease `invite/<id>` and fetches the member records created with that invitation
 * from a majority of voters. It then decides, and releases the lease only after a majority has stored the new record.
 * Any two majorities overlap, so the next admitting member counts this use even if the two cannot reach each other.
 *
 * If agreement is impossible (leases are unavailable, there is no quorum, or the invitation is for another environment
 * with different voters), the member decides alone, because joining must work even when half of the hosts are down.
 * Members that exceed the use limit are excluded once the records have been replicated.
 */
import { decode, encode } from '../../crdt/codec.ts';
import { hex, type NodeId } from '../../crdt/ids.ts';
import { openAs, type InviteRecord, type SignedBytes } from '../../crdt/records.ts';
import { asClusterError, ClusterError } from '../base/errors.ts';
import type { Hold, WithLease } from '../exclusive/hold.ts';
import { majorityOf, type LeaseName } from '../lease/model.ts';
import type { PeerNetwork } from '../net/peer-network.ts';
import type { Clock, Log } from '../base/ports.ts';
import type { RosterAccess } from './roster-access.ts';
import { Timers } from '../../plugins/timers.ts';

/**
 * The context in which one host's join request is decided. If a quorum is available, no other member can use the same
 * invitation at the same time.
 */
export interface AdmissionContext {
  /**
   * The hex-encoded keys of hosts that joined with this invitation according to other members, but whose records this
   * host could not verify yet.
   */
  readonly unknown: ReadonlySet<string>;
  /** Whether a quorum of hosts takes part in deciding on this join request. */
  readonly isAgreed: boolean;
  /**
   * Throws LEASE_LOST if this host no longer has exclusive use of the invitation. Call this before publishing the new
   * member's record.
   */
  assertHeld(): void;
  /**
   * Sends the new member's record to the hosts that form the quorum. Resolves when a majority has stored it, or after a
   * short timeout.
   */
  told(record: SignedBytes): Promise<void>;
}

export interface InviteUses {
  /**
   * Runs `admit` with exclusive use of the invitation. Throws BUSY if another member holds the invitation for too long,
   * and passes on errors from `admit`.
   */
  decide<T>(invite: InviteRecord, admit: (turn: AdmissionContext) => Promise<T>): Promise<T>;
}

/** Decides on join requests locally, without checking the invitation's use count with other hosts. */
export const decideAlone: InviteUses = {
  decide: (_invite, admit) => admit(standaloneContext),
};

const standaloneContext: AdmissionContext = {
  unknown: new Set(),
  isAgreed: false,
  assertHeld: () => {},
  told: () => Promise.resolve(),
};

export interface InviteVotersOptions {
  readonly env: string;
  readonly self: NodeId;
  readonly withLease: WithLease;
  readonly net: Pick<PeerNetwork, 'call' | 'onCall'>;
  readonly roster: RosterAccess;
  /**
   * Returns the hosts that form the environment's quorum, with null entries for hosts that are unknown here. Returns
   * null if leases are unavailable or there is no quorum.
   */
  voters(): readonly (NodeId | null)[] | null;
  keep(record: SignedBytes): Promise<void>;
  readonly clock: Clock;
  readonly log: Log;
}

/**
 * How long a join request waits for another one that uses the same invitation. After that, the joining host tries
 * another member.
 */
const leaseWaitMsMax = 5_000;
const callMsMax = 2_000;
/** The total time and the interval for retrying a request to a quorum host whose connection is being reestablished. */
const askMsMax = 3_000;
const askAgainMs = 200;
/**
 * The maximum number of member records that a host returns when asked who joined with an invitation. They are sent
 * newest first and take about 400 bytes each.
 */
const recordsMax = 1_000;

type VoterRequest =
  | { readonly v: 1; readonly kind: 'invite-members'; readonly invite: string }
  | { readonly v: 1; readonly kind: 'member-record'; readonly record: Uint8Array };

export class InviteVoters implements InviteUses {
  readonly #options: InviteVotersOptions;

  constructor(options: InviteVotersOptions) {
    this.#options = options;
  }

  /**
   * Starts answering other members' requests about the uses of invitations. The network has only one call handler, so
   * this replaces any other.
   */
  serve(): void {
    this.#options.net.onCall((_from, request) => this.#answer(request));
  }

  async decide<T>(invite: InviteRecord, admit: (turn: AdmissionContext) => Promise<T>): Promise<T> {
    const { env, withLease, log } = this.#options;
    const voters = this.#options.voters();
    if (voters === null || invite.env !== env) return admit(standaloneContext);
    let started: Promise<T> | null = null;
    try {
      const options = { title: `invite ${invite.id.slice(0, 8)}`, waitMs: leaseWaitMsMax };
      return await withLease(inviteLeaseOf(invite.id), options, async (hold) => {
        const turn = await this.#prepareAdmission(invite.id, voters, hold);
        started = admit(turn);
        return started;
      });
    } catch (error) {
      // If the join is already being processed, let it finish even though exclusive use of the invitation was lost,
      // because the joining host may already have received its response.
      if (started !== null) return await finishAdmission(started, error);
      const { code, message } = asClusterError(error);
      if (code === 'LEASE_BUSY' || code === 'LEASE_LOST' || code === 'BUSY') throw busyError(error);
      log.warn('invite.decided-alone', { invite: invite.id, reason: message });
      return admit(standaloneContext);
    }
  }

  async #prepareAdmission(
    invite: string,
    voters: readonly (NodeId | null)[],
    hold: Hold,
  ): Promise<AdmissionContext> {
    const { roster, env, log } = this.#options;
    const unknown = new Set<string>();
    const question: VoterRequest = { v: 1, kind: 'invite-members', invite };
    const isAnswered = await this.#majority(voters, question, (reply) => {
      for (const record of recordsOf(reply)) {
        const member = openAs('member', record)?.record;
        if (member?.invite !== invite) continue;
        // A join record that this host cannot verify yet still counts as a use of the invitation.
        const isKept = ['added', 'known'].includes(roster.add(record).kind);
        if (!isKept) unknown.add(hex(member.hostKey));
      }
    });
    if (!isAnswered)
      throw new ClusterError('NO_QUORUM', { env, reason: 'too few voters are responding' });
    return {
      unknown,
      isAgreed: true,
      assertHeld: () => hold.assertHeld(),
      told: async (record) => {
        const isReplicated = await this.#majority(voters, { v: 1, kind: 'member-record', record });
        if (!isReplicated) log.warn('invite.not-told', { invite });
      },
    };
  }

  /** Sends a request to all hosts in the quorum. Returns true as soon as a majority, counting this host, has responded. */
  async #majority(
    voters: readonly (NodeId | null)[],
    question: VoterRequest,
    take: (reply: unknown) => void = () => {},
  ): Promise<boolean> {
    const { self } = this.#options;
    const needed = majorityOf(voters.length);
    let count = voters.filter((voter) => voter === self).length;
    const enough = Promise.withResolvers<boolean>();
    if (count >= needed) return true;
    const request = encode(question);
    const calls = voters.map(async (voter) => {
      if (voter === null || voter === self) return;
      const reply = await this.#ask(voter, request, () => count >= needed);
      if (reply === null) return;
      take(reply);
      count += 1;
      if (count >= needed) enough.resolve(true);
    });
    void Promise.all(calls).then(() => enough.resolve(false));
    return enough.promise;
  }

  /**
   * Sends a request to one host in the quorum, with retries. Returns null if it does not respond in time, or if enough
   * other hosts have responded first.
   */
  async #ask(voter: NodeId, request: Uint8Array, isEnough: () => boolean): Promise<unknown> {
    const { net, clock, log } = this.#options;
    const endMs = clock.monotonicMs() + askMsMax;
    for (;;) {
      try {
        return decode(await net.call(voter, request, { timeoutMs: callMsMax }));
      } catch (error) {
        if (isEnough()) return null;
        const { code } = asClusterError(error);
        if (clock.monotonicMs() + askAgainMs > endMs) {
          log.warn('invite.voter-silent', { voter, failure: code });
          return null;
        }
      }
      await new Timers(clock).pause(askAgainMs);
    }
  }

  async #answer(request: Uint8Array): Promise<Uint8Array> {
    const { roster } = this.#options;
    const question = decode(request) as Partial<VoterRequest> | null;
    if (question?.v === 1 && question.kind === 'invite-members') {
      const { invite } = question;
      const records = roster
        .membersEver()
        .filter(({ record }) => record.invite === invite)
        .toSorted((a, b) => b.record.admittedAt - a.record.admittedAt)
        .slice(0, recordsMax)
        .flatMap(({ hash }) => roster.records().get(hash) ?? []);
      return encode({ v: 1, records });
    }
    const isRecord = question?.v === 1 && question.kind === 'member-record';
    if (!isRecord || !(question.record instanceof Uint8Array) || !openAs('member', question.record))
      throw new ClusterError('INVALID', { reason: 'unknown request type' });
    await this.#options.keep(question.record);
    return encode({ v: 1 });
  }
}

export function inviteLeaseOf(invite: string): LeaseName {
  return `invite/${invite}`;
}

function recordsOf(reply: unknown): readonly SignedBytes[] {
  const { v, records } = (reply ?? {}) as { v?: unknown; records?: unknown };
  if (v !== 1 || !Array.isArray(records)) return [];
  return records.slice(0, recordsMax).filter((record) => record instanceof Uint8Array);
}

async function finishAdmission<T>(started: Promise<T>, error: unknown): Promise<T> {
  try {
    return await started;
  } catch (cause) {
    if (asClusterError(cause).code !== 'LEASE_LOST') throw cause;
    throw busyError(error);
  }
}

function busyError(cause: unknown): ClusterError {
  return new ClusterError('BUSY', { max: 1, what: 'join requests with this invitation' }, cause);
}
