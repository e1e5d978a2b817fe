/**
 * The server side of joining a cluster. Any member can admit a host that presents an invitation code over HTTPS.
 *
 * Admission consists of signing a member record. The record is sent to the online members before the response, so that
 * they all accept the new host's connections. A host that retries after a lost response gets the same record without
 * consuming another use. Requests are limited per address and in total.
 */
import { z } from 'zod';
import type { ClusterId, NodeId } from '../../crdt/ids.ts';
import {
  open,
  type AuthorityRecord,
  type InviteRecord,
  type MemberRecord,
  type SignedBytes,
} from '../../crdt/records.ts';
import { addressGroup } from '../base/address-group.ts';
import { invalid, asClusterError, ClusterError, invariant } from '../base/errors.ts';
import type { Clock, KeyPair, Log } from '../base/ports.ts';
import { acceptIntroduction, type IntroduceAnswer } from './introduce.ts';
import { randomHostId } from './identity.ts';
import { decideAlone, type AdmissionContext, type InviteUses } from './invite-uses.ts';
import {
  checkCode,
  findInvite,
  rejectionMessages,
  type PresentedCode,
  countInviteUses,
} from './invites.ts';
import { assertRelease, type RequiredRelease } from './join-level.ts';
import { checkRequestSchema, joinRequestSchema, type CheckRequest } from './join-wire.ts';
import type { CheckAnswer, JoinAnswer, JoinRequest, PeerHint } from './join-wire.ts';
import { JoinRateLimits, TokenBuckets } from './limits.ts';
import { createMemberRecord, refused, assertConsent } from './member-record.ts';
import { proofOfAll, signedAuthority } from './proof.ts';
import type { RosterAccess } from './roster-access.ts';
import { base64, fromBase64 } from './text-forms.ts';
import { definedFields } from '../base/defined.ts';

/** The maximum number of join requests that this member handles concurrently. */
const joinsMax = 16;

export interface AdmissionOptions {
  readonly roster: RosterAccess;
  /** This member's host key pair, which signs the records of the hosts that it admits. */
  readonly hostKeys: KeyPair;
  readonly issuingKeyPem: string;
  /** Returns the members' addresses, starting with this member's. */
  readonly peers: () => readonly PeerHint[];
  readonly requiredRelease?: (env: string) => RequiredRelease;
  /** Stores a new member's record and sends it to the online members. */
  readonly admit: (record: SignedBytes, addresses: readonly string[]) => Promise<void>;
  /**
   * Resolves when the other members have had time to receive a new member's record. The response to the joining host
   * waits for this.
   */
  readonly settled?: () => Promise<void>;
  /**
   * Called for every join attempt, to record it in the audit log and show its progress. `outcome` is 'asked' (the
   * installer was downloaded), 'checked' (the code is valid), 'stopped' (the installer gave up), 'admitted',
   * 'introduced' (a member proved its membership), 'removed' (a removed host made contact) or the error code of
   * `fault`.
   */
  readonly onAttempt: (attempt: JoinAttempt, fault?: ClusterError) => void;
  /** Whether the cluster has ever heard from the given host. */
  readonly isHeard?: (node: NodeId) => boolean;
  /** Called when a removed host comes back online and is notified of its removal. */
  readonly onReturn?: (node: NodeId) => void;
  readonly clock: Clock;
  readonly log: Log;
}

export interface JoinAttempt {
  readonly address: string;
  readonly outcome: string;
  readonly reason: string;
  /** The ID of the invitation that matches the code, even if the invitation is no longer valid. */
  readonly invite?: string;
  readonly node?: string;
  readonly host?: string;
  /** The name that the joining host reported. */
  readonly name?: string;
}

export class Admission {
  readonly #options: AdmissionOptions;
  readonly #limits: JoinRateLimits;
  readonly #asked = new TokenBuckets({ burst: 60, perSecond: 5 });
  /** The keys of the hosts whose join requests are in progress. */
  readonly #joining = new Set<string>();
  /** Join requests that have been approved but not stored yet, as a map from host key to invitation ID. */
  readonly #pending = new Map<string, string>();
  #uses: InviteUses = decideAlone;

  constructor(options: AdmissionOptions) {
    this.#options = options;
    this.#limits = new JoinRateLimits(() => options.clock.monotonicMs());
  }

  /** Sets the mechanism that coordinates an invitation's use count with the other members. */
  agreeThrough(uses: InviteUses): void {
    this.#uses = uses;
  }

  /** Whether a quorum confirms that no host has joined with the invitation. */
  isUnused(invite: InviteRecord): Promise<boolean> {
    return this.#uses.decide(invite, ({ isAgreed, unknown }) =>
      Promise.resolve(
        isAgreed && unknown.size + countInviteUses(this.#options.roster, invite.id) === 0,
      ),
    );
  }

  /**
   * Records that a host downloaded the installer for an invitation. This is only used to show progress, so excess
   * requests from one address are not recorded.
   */
  asked(invite: string, address: string): void {
    const nowMs = this.#options.clock.monotonicMs();
    const from = addressGroup(address);
    if (this.#asked.waitMs(from, nowMs) > 0) return;
    this.#asked.take(from, nowMs);
    if (!this.#options.roster.invites().some(({ id }) => id === invite)) return;
    this.#options.onAttempt({ address, outcome: 'asked', reason: '', invite });
  }

  /** Validates an invitation code for the installer. Throws INVITE_REFUSED, JOIN_REFUSED, INVALID or RATE_LIMITED. */
  async check(body: unknown, address: string): Promise<CheckAnswer> {
    return this.#attempt(address, async (attempt) => {
      const request = parse(checkRequestSchema, body);
      attempt(this.#named(request));
      const { invite, usesLeft } = this.#invite(presentedCode(request), request.hostKey);
      if (request.level !== undefined) this.#assertRelease(request, invite);
      const { trouble: problem } = request;
      attempt(
        problem === undefined ? { outcome: 'checked' } : { outcome: 'stopped', reason: problem },
      );
      const authority = this.#authority();
      return {
        v: 1,
        clusterId: authority.clusterId,
        clusterName: authority.name,
        env: invite.env,
        roles: invite.roles,
        ...(invite.hostName === undefined ? {} : { hostName: invite.hostName }),
        usesLeft,
        expiresAt: invite.expiresAt,
        hostId: randomHostId(),
        authority: base64(signedAuthority(this.#options.roster) ?? new Uint8Array()),
        invite: invite.id,
      };
    });
  }

  /**
   * Admits a host to the cluster. Throws INVITE_REFUSED, JOIN_REFUSED, INVALID, RATE_LIMITED, BUSY or any error from
   * `admit`.
   */
  async join(body: unknown, address: string): Promise<JoinAnswer> {
    return this.#attempt(address, async (attempt) => {
      const request = parse(joinRequestSchema, body);
      attempt({ ...this.#named(request), host: request.hostId });
      const known = this.#knownMember(request);
      if (known !== null) {
        this.#assertValidRetry(request, known);
        attempt({ outcome: 'admitted', reason: 'again' });
        return this.#buildResponse(request, known);
      }
      if (this.#joining.size >= joinsMax || this.#joining.has(request.hostKey)) {
        throw new ClusterError('BUSY', { max: joinsMax, what: 'admissions' });
      }
      this.#joining.add(request.hostKey);
      try {
        const { invite } = this.#invite(presentedCode(request));
        this.#assertRelease(request, invite);
        const record = await this.#uses.decide(invite, (turn) => this.#admit(request, turn));
        attempt({ outcome: 'admitted' });
        await this.#options.settled?.();
        return this.#buildResponse(request, record);
      } finally {
        this.#joining.delete(request.hostKey);
      }
    });
  }

  /**
   * Repeats all checks before admitting the host, because another member may have used the code or admitted the same
   * host in the meantime.
   */
  async #admit(request: JoinRequest, turn: AdmissionContext): Promise<SignedBytes> {
    const known = this.#knownMember(request);
    if (known !== null) return known;
    const { invite } = this.#invite(presentedCode(request), request.hostKey, turn.unknown);
    const { roster, hostKeys, clock } = this.#options;
    const record = createMemberRecord(request, invite, {
      clusterId: this.#authority().clusterId as ClusterId,
      roster,
      hostKeys,
      nowWallMs: clock.wallMs(),
      isAgreed: turn.isAgreed,
    });
    turn.assertHeld();
    this.#pending.set(request.hostKey, invite.id);
    try {
      await this.#options.admit(record, request.addresses);
    } finally {
      this.#pending.delete(request.hostKey);
    }
    await turn.told(record);
    return record;
  }

  /**
   * Handles a request in which a member that is unknown here proves its membership. If the sender has been removed, the
   * response contains the records that prove the removal. Throws JOIN_REFUSED, INVALID or RATE_LIMITED.
   */
  async introduce(body: unknown, address: string): Promise<IntroduceAnswer> {
    return this.#attempt(address, async (attempt) => {
      const { added, removed } = acceptIntroduction(this.#options.roster, body);
      if (removed === undefined) {
        attempt({ outcome: 'introduced', reason: `${added} records` });
        return { added };
      }
      attempt({ outcome: 'removed', node: removed.node });
      this.#options.onReturn?.(removed.node);
      return { added, removal: removed.proof.map(base64) };
    });
  }

  /** Wraps a request with rate limiting, audit logging and failure counting. */
  async #attempt<T>(
    address: string,
    act: (note: (part: Partial<JoinAttempt>) => void) => Promise<T>,
  ): Promise<T> {
    let attempt: JoinAttempt = { address, outcome: '', reason: '' };
    this.#limits.enter(address);
    try {
      const result = await act((part) => (attempt = { ...attempt, ...part }));
      this.#options.onAttempt(attempt);
      return result;
    } catch (error) {
      const fault = asClusterError(error);
      // Only invalid requests and rejected invitation codes count toward the limit on failed attempts. A host with a
      // valid code may fail for other reasons.
      if (fault.code === 'INVITE_REFUSED' || fault.code === 'INVALID') this.#limits.failed(address);
      this.#options.onAttempt({ ...attempt, outcome: fault.code, reason: fault.message }, fault);
      throw fault;
    }
  }

  #named(request: CheckRequest | JoinRequest): Partial<JoinAttempt> {
    const { hostKey, name } = request;
    const invite = findInvite(this.#options.roster, presentedCode(request));
    const id = typeof invite === 'string' ? undefined : invite?.id;
    return definedFields({ invite: id, node: hostKey, name });
  }

  #assertRelease(request: CheckRequest | JoinRequest, { env }: InviteRecord): void {
    const required = this.#options.requiredRelease?.(env);
    if (required !== undefined) assertRelease(request, env, required);
  }

  #authority(): AuthorityRecord {
    const authority = this.#options.roster.authority();
    invariant(
      authority !== null,
      "a host that admits new members must have the record of the cluster's authority key",
    );
    return authority;
  }

  /**
   * Finds and validates the invitation for a code. If the host with `hostKey` is retrying, its earlier use is not
   * counted. `unknown` lists hosts that used the invitation but are not known here yet.
   */
  #invite(
    presented: PresentedCode,
    hostKey = '',
    unknown: ReadonlySet<string> = new Set(),
  ): { invite: InviteRecord; usesLeft: number } {
    const { roster } = this.#options;
    const members = new Map<string, string | undefined>(
      roster.membersEver().map(({ node, record }) => [node, record.invite]),
    );
    const own = members.get(hostKey);
    // A join stays in the pending list for a moment after its record has been stored, so avoid counting it twice.
    const pendingUses = (id: string): number =>
      [...this.#pending].filter(([key, invite]) => invite === id && !members.has(key)).length +
      [...unknown].filter((key) => !members.has(key) && key !== hostKey).length -
      (id === own ? 1 : 0);
    const checked = checkCode(this.#options.roster, presented, {
      nowWallMs: this.#options.clock.wallMs(),
      pendingUses,
    });
    if ('invite' in checked) return checked;
    throw new ClusterError('INVITE_REFUSED', {
      reason: rejectionMessages[checked.refused],
      refusal: checked.refused,
    });
  }

  /**
   * Returns the existing member record if the host is retrying, or null for a new host. Throws a descriptive error for
   * cloned and removed hosts.
   */
  #knownMember(request: JoinRequest): SignedBytes | null {
    const { roster } = this.#options;
    const members = roster.membersEver();
    const same = members.find(({ node }) => node === request.hostKey);
    if (same !== undefined) {
      if (roster.isRemoved('member', same.node) !== null) {
        throw refused(
          'this host key was removed from the cluster',
          'run `trellis leave --force` on that host to generate a new key, then join again',
        );
      }
      if (same.host !== request.hostId) {
        throw refused(
          'this host key is already in use with a different host ID',
          'if the disk was cloned, give the clone its own identity',
        );
      }
      return roster.records().get(same.hash) ?? null;
    }
    const twin = members.find(
      ({ host, node }) => host === request.hostId && roster.isRemoved('member', node) === null,
    );
    if (twin === undefined) return null;
    throw refused(
      `host ${twin.record.name} already uses this host ID with a different key`,
      'if this machine is a clone, give it its own host ID; if it replaces that host, remove the old host first',
    );
  }

  /**
   * Validates a repeated join request. It must be signed by the same host, arrive before that host has ever been
   * online, and use the original code, even if that is now used up. The checks are strict because an invitation code
   * can leak through shell history, and the response contains the cluster's CA key.
   */
  #assertValidRetry(request: JoinRequest, known: SignedBytes): void {
    const member = open(known)?.record as MemberRecord;
    assertConsent({ ...member, consent: fromBase64(request.consent) });
    if (this.#options.isHeard?.(request.hostKey as NodeId) === true)
      throw refused('this host is already a member', 'run `trellis leave` on it first');
    const checked = checkCode(this.#options.roster, presentedCode(request), {
      nowWallMs: 0,
      pendingUses: () => -Infinity,
    });
    if ('invite' in checked && checked.invite.id === member.invite) return;
    throw refused(
      'this host is already a member and joined with a different invitation code',
      'run `trellis leave` on it first',
    );
  }

  #buildResponse(request: JoinRequest, member: SignedBytes): JoinAnswer {
    const authority = this.#authority();
    return {
      v: 1,
      clusterId: authority.clusterId,
      clusterName: authority.name,
      hostId: request.hostId,
      member: base64(member),
      records: proofOfAll(this.#options.roster).map(base64),
      issuingKey: this.#options.issuingKeyPem,
      peers: this.#options
        .peers()
        .map(({ node, addresses }) => ({ node, addresses: [...addresses] })),
    };
  }
}

function presentedCode({ code, codeKey }: CheckRequest | JoinRequest): PresentedCode {
  return codeKey === undefined ? { code: code ?? '' } : { codeKey };
}

function parse<T>(schema: z.ZodType<T>, body: unknown): T {
  const parsed = schema.safeParse(body);
  if (parsed.success) return parsed.data;
  const issue = parsed.error.issues[0];
  throw invalid(`${issue?.path.join('.') ?? ''}: ${issue?.message ?? ''}`);
}
