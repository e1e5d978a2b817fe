/**
 * Verifies that a membership or login record is authentic, using its signer's key and any invitation that it refers to.
 * Whether the signer was authorized is decided separately in `authorization.ts`.
 */
import { hex, type ClusterId, type NodeId, type SessionId } from '../../../crdt/ids.ts';
import { codeProofBytes, consentBytes, openAs, signedBytes } from '../../../crdt/records.ts';
import type { AuthorityRecord, InviteRecord, MemberRecord, Opened } from '../../../crdt/records.ts';
import type { Crypto } from '../../base/ports.ts';
import type { SessionEntry } from './session-entry.ts';
import { grantOf, isIssuer, isWithinGrant } from './rental-grants.ts';
import { isSameValue } from '../../../crdt/same-value.ts';

/** The result of verifying a record. `wait` names the record that must arrive before this one can be verified. */
export type Verdict = 'ok' | { readonly reason: string; readonly wait?: string };

/** Looks up the already accepted operators, sessions, invitations and members that are needed to verify a new record. */
export interface KnownIssuers {
  authority(): AuthorityRecord | null;
  hasOperator(key: string): boolean;
  session(id: SessionId): SessionEntry | null;
  invite(id: string): InviteRecord | null;
  member(node: NodeId): MemberRecord | null;
}

export class RecordVerifier {
  readonly #clusterId: ClusterId;
  readonly #crypto: Crypto;
  readonly #known: KnownIssuers;

  constructor(clusterId: ClusterId, crypto: Crypto, known: KnownIssuers) {
    this.#clusterId = clusterId;
    this.#crypto = crypto;
    this.#known = known;
  }

  verify(opened: Opened): Verdict {
    const { record } = opened;
    if (record.kind === 'authority') return this.#verifyAuthority({ ...opened, record });
    if (record.kind === 'operator') return this.#verifyOperator({ ...opened, record });
    if (record.kind === 'session') return this.#verifySession({ ...opened, record });
    if (record.kind === 'invite') return this.#verifyInvite({ ...opened, record });
    if (record.kind === 'member') return this.#verifyMember({ ...opened, record });
    if (record.kind === 'removal') return this.#verifyRemoval({ ...opened, record });
    const reason = `a record of type ${record.kind} does not belong in the list of hosts, operators and logins`;
    return { reason };
  }

  #verifyAuthority(opened: Opened<'authority'>): Verdict {
    const id = hex(this.#crypto.sha256(opened.record.publicKey)).slice(0, 32);
    if (id !== this.#clusterId)
      return { reason: 'the authority key in this record belongs to another cluster' };
    return this.#signedBy(opened, opened.record.publicKey);
  }

  #verifyOperator(opened: Opened<'operator'>): Verdict {
    const { record } = opened;
    if (record.signedBy !== undefined) {
      if (record.isFirst)
        return { reason: "the first operator must be appointed with the cluster's authority key" };
      return this.#verifyBySession(opened, record.signedBy as SessionId);
    }
    return this.#signedByAuthority(opened);
  }

  #verifySession(opened: Opened<'session'>): Verdict {
    const login = openAs('login', opened.record.login);
    if (login === null || login.record.clusterId !== this.#clusterId)
      return { reason: 'the session has no valid login' };
    if (opened.record.startedAt > login.record.expiresAt)
      return { reason: 'the session started after its login expired' };
    const { operator } = login.record;
    if (!this.#known.hasOperator(hex(operator)))
      return { reason: '', wait: `operator/${hex(operator)}` };
    const loginVerdict = this.#signedBy(login, operator);
    return loginVerdict === 'ok' ? this.#signedBy(opened, login.record.loginKey) : loginVerdict;
  }

  #verifyBySession(opened: Opened, session: SessionId): Verdict {
    const entry = this.#known.session(session);
    if (entry === null) return { reason: '', wait: `session/${session}` };
    return this.#signedBy(opened, entry.sessionKey);
  }

  #verifyInvite(opened: Opened<'invite'>): Verdict {
    const { record } = opened;
    const session = record.session as SessionId;
    if (record.issued === undefined) return this.#verifyBySession(opened, session);
    const grant = grantOf(record);
    if (grant === null || !isWithinGrant(record, grant.record, this.#crypto))
      return { reason: 'the invitation exceeds what an admin has granted' };
    const verdict = this.#verifyBySession(grant, session);
    return verdict === 'ok' ? this.#signedBy(opened, record.issued.by) : verdict;
  }

  #verifyByIssuer(opened: Opened<'removal'>, issuer: Uint8Array): Verdict {
    const { subject, id } = opened.record;
    const refused = { reason: 'a host can only revoke rented machines that its grant covers' };
    if (subject !== 'member' && subject !== 'invite') return refused;
    const target = subject === 'member' ? this.#known.member(id as NodeId) : this.#known.invite(id);
    if (target === null) return { reason: '', wait: `${subject}/${id}` };
    const invite = target.kind === 'invite' ? target : this.#known.invite(target.invite ?? '');
    return invite && isIssuer(grantOf(invite)?.record, issuer)
      ? this.#signedBy(opened, issuer)
      : refused;
  }

  #verifyMember(opened: Opened<'member'>): Verdict {
    const { record } = opened;
    if (!hasConsent(record, this.#crypto))
      return { reason: 'the signature with which the host agreed to join is invalid' };
    if (record.admittedBy === undefined) return this.#signedByAuthority(opened);
    if (record.invite === undefined)
      return { reason: 'the host was admitted without an invitation' };
    const invite = this.#known.invite(record.invite);
    if (invite === null) return { reason: '', wait: `invite/${record.invite}` };
    if (!this.#hasProof(record, invite))
      return { reason: 'the host did not prove that it had the invitation code' };
    const terms = [record.name, record.meta, record.isAgreed];
    if (invite.issued !== undefined && !isSameValue(terms, [invite.hostName, invite.meta, true]))
      return {
        reason: 'a rented host needs a quorum, and the name and metadata of its invitation',
      };
    if (record.env !== invite.env)
      return { reason: 'the host joined a different environment than its invitation allows' };
    if (record.roles.some((role) => !invite.roles.includes(role)))
      return { reason: 'the host has roles that its invitation does not allow' };
    if (this.#known.member(hex(record.admittedBy) as NodeId) === null)
      return { reason: '', wait: `member/${hex(record.admittedBy)}` };
    return this.#signedBy(opened, record.admittedBy);
  }

  #hasProof({ hostId, hostKey, proof }: MemberRecord, { id, codeKey }: InviteRecord): boolean {
    if (codeKey === undefined) return true;
    const signed = codeProofBytes({ clusterId: this.#clusterId, hostId, hostKey, invite: id });
    return proof !== undefined && this.#crypto.verify(codeKey, signed, proof);
  }

  #verifyRemoval(opened: Opened<'removal'>): Verdict {
    const { record } = opened;
    if (record.by === 'authority') return this.#signedByAuthority(opened);
    if (record.by !== 'self') return this.#verifyBySession(opened, record.by as SessionId);
    if (record.issuer !== undefined) return this.#verifyByIssuer(opened, record.issuer);
    if (record.subject !== 'member')
      return { reason: 'a self-signed revocation can only remove a host' };
    const member = this.#known.member(record.id as NodeId);
    if (member === null) return { reason: '', wait: `member/${record.id}` };
    return this.#signedBy(opened, member.hostKey);
  }

  #signedByAuthority(opened: Opened): Verdict {
    const authority = this.#known.authority();
    if (authority === null) return { reason: '', wait: 'authority' };
    return this.#signedBy(opened, authority.publicKey);
  }

  #signedBy(opened: Opened, key: Uint8Array): Verdict {
    return this.#crypto.verify(key, signedBytes(opened.payload), opened.signature)
      ? 'ok'
      : { reason: 'invalid signature' };
  }
}

/**
 * Verifies the signature with which a host agreed to join. A signature that does not cover the invitation ID is also
 * accepted, because the first release signed without it.
 */
export function hasConsent(
  member: Pick<MemberRecord, 'clusterId' | 'hostId' | 'hostKey' | 'invite' | 'consent'>,
  crypto: Crypto,
): boolean {
  const { clusterId, hostId, hostKey, consent } = member;
  return [member.invite, undefined].some((invite) =>
    crypto.verify(hostKey, consentBytes({ clusterId, hostId, hostKey, invite }), consent),
  );
}
