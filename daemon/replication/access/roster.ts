/**
 * The roster: the signed records of a cluster's members, operators, login sessions and invitations. Every record's
 * chain of trust starts at the cluster's root key (the authority).
 *
 * The roster is replicated before all other state and does not depend on arrival order. A record whose signer is
 * unknown is parked (buffered) until the signer's record arrives, so two rosters with the same records always agree.
 * Records are never deleted; a removal is another record. `rosterRecordsMax`, `recordBytesMax` and `parkedMax` limit
 * the size.
 *
 * Most logins are read-only. Their sessions are *quiet*: known locally but neither persisted nor replicated until they
 * sign a record.
 *
 * Authorization (permissions, revocations and invitation limits) is evaluated separately over the whole set; see
 * `authorization.ts` and `admissions.ts`.
 */
import { compareText } from '../../../crdt/codec.ts';
import { hex } from '../../../crdt/ids.ts';
import type { ClusterId, Hash, HostId, NodeId, SessionId } from '../../../crdt/ids.ts';
import { open, openAs } from '../../../crdt/records.ts';
import type {
  AuthorityRecord,
  InviteRecord,
  OperatorRecord,
  Opened,
  RemovalRecord,
  SignedBytes,
} from '../../../crdt/records.ts';
import type { Crypto } from '../../base/ports.ts';
import { admitted, byRank, type Admitted, type MemberEntry } from './admissions.ts';
import { RecordVerifier } from './record-verifier.ts';
import { sessionEntryOf, sessionIdOf, type SessionEntry } from './session-entry.ts';
import { Authorization, type HashedRecord, type Signer } from './authorization.ts';
import { grantOf, permissionToInvite, sponsorsOf } from './rental-grants.ts';

export type RosterOutcome =
  | { readonly kind: 'added'; readonly hashes: readonly Hash[] }
  | { readonly kind: 'known' }
  | { readonly kind: 'parked'; readonly reason: string }
  | { readonly kind: 'rejected'; readonly reason: string };

/** The maximum number of membership and login records in a cluster. Beyond this, new records are rejected. */
export const rosterRecordsMax = 200_000;
/**
 * The number of extra records allowed beyond the limit for removals and the sessions that sign them, so that hosts can
 * always be removed.
 */
const removalsReserve = 10_000;
/** The maximum size of one record. The largest real records contain a certificate or an encrypted key and are a few kB. */
const recordBytesMax = 64 << 10;
/** The most quiet sessions of other hosts that are kept. The oldest is evicted, and added again with its next request. */
const guestsMax = 1_000;
/** The most records that may wait for verification. The oldest is dropped, and fetched again later. */
const parkedMax = 2_000;

export class Roster {
  readonly clusterId: ClusterId;
  readonly #crypto: Crypto;
  readonly #records = new Map<Hash, SignedBytes>();
  /** The records that cannot be verified yet, each with the key of the record that it is waiting for. */
  readonly #parked = new Map<Hash, { readonly signed: SignedBytes; readonly wait: string }>();
  readonly #verifier: RecordVerifier;
  #authority: AuthorityRecord | null = null;
  readonly #operators: HashedRecord<OperatorRecord>[] = [];
  readonly #operatorKeys = new Set<string>();
  /**
   * The keys of the operators that were appointed with the cluster's root key. They keep that status even if their
   * record is replaced later.
   */
  readonly #firstOperators = new Set<string>();
  readonly #sessions = new Map<SessionId, SessionEntry>();
  readonly #quiet = new Map<SessionId, { entry: SessionEntry; isGuest: boolean }>();
  readonly #invites = new Map<string, HashedRecord<InviteRecord>>();
  readonly #members = new Map<NodeId, MemberEntry[]>();
  readonly #revocations: HashedRecord<RemovalRecord>[] = [];
  #digest: Hash | null = null;
  #authorization: Authorization | null = null;
  #admitted: Admitted | null = null;

  readonly #recordsMax: number;

  constructor(clusterId: ClusterId, crypto: Crypto, recordsMax = rosterRecordsMax) {
    this.clusterId = clusterId;
    this.#crypto = crypto;
    this.#recordsMax = recordsMax;
    this.#verifier = new RecordVerifier(clusterId, crypto, {
      authority: () => this.#authority,
      hasOperator: (key) => this.#operatorKeys.has(key),
      session: (id) => this.session(id),
      invite: (id) => this.#invites.get(id)?.record ?? null,
      member: (node) => this.#members.get(node)?.[0]?.record ?? null,
    });
  }

  /** Adds a record, along with any earlier records that could not be verified without it. */
  accept(signed: SignedBytes): RosterOutcome {
    const first = this.#acceptOne(signed);
    const signer = first.kind === 'parked' ? this.#quietBehind(first.reason) : null;
    // The record was signed by a session that so far exists only in memory. Add that session's record, which also adds
    // the waiting record.
    if (signer !== null) return this.accept(signer.signed);
    if (first.kind !== 'added') return first;
    const hashes: Hash[] = [first.hash];
    const arrived = [first.key];
    for (let key = arrived.pop(); key !== undefined; key = arrived.pop()) {
      for (const [hash, parked] of [...this.#parked].filter(([, { wait }]) => wait === key)) {
        this.#parked.delete(hash);
        const outcome = this.#acceptOne(parked.signed);
        if (outcome.kind !== 'added') continue;
        hashes.push(outcome.hash);
        arrived.push(outcome.key);
      }
    }
    return { kind: 'added', hashes };
  }

  #acceptOne(signed: SignedBytes): OneOutcome {
    if (signed.length > recordBytesMax)
      return { kind: 'rejected', reason: 'the record is too large' };
    const opened = open(signed);
    if (opened === null) return { kind: 'rejected', reason: 'not a valid record' };
    if (opened.record.clusterId !== this.clusterId)
      return { kind: 'rejected', reason: 'the record belongs to another cluster' };
    const hash = this.hashOf(opened.payload);
    if (this.#records.has(hash)) return { kind: 'known' };
    if (!this.#hasRoomFor(opened)) {
      // There is no room to store the session, but remember it in memory: a removal that it signed may follow, and
      // removals are accepted beyond the limit.
      if (opened.record.kind === 'session') this.meet(signed, { isGuest: true });
      return { kind: 'rejected', reason: 'roster full' };
    }
    const verdict = this.#verifier.verify(opened);
    if (verdict === 'ok') {
      this.#parked.delete(hash);
      const key = this.#index(opened, hash);
      this.#records.set(hash, signed);
      this.#digest = null;
      this.#admitted = null;
      if (opened.record.kind !== 'session') this.#authorization = null;
      return { kind: 'added', hash, key };
    }
    if (verdict.wait === undefined) return { kind: 'rejected', reason: verdict.reason };
    // A copy with another signature replaces the parked one, so that a forged copy cannot block the genuine one.
    this.#parked.delete(hash);
    if (this.#parked.size >= parkedMax) this.#parked.delete(this.#parked.keys().next().value!);
    this.#parked.set(hash, { signed, wait: verdict.wait });
    return { kind: 'parked', reason: verdict.wait };
  }

  #hasRoomFor({ record }: Opened): boolean {
    if (!this.isFull()) return true;
    if (this.#records.size >= this.#recordsMax + removalsReserve) return false;
    if (record.kind !== 'session') return record.kind === 'removal';
    const key = `session/${sessionIdOf(record.sessionKey, this.#crypto)}`;
    const waiting = [...this.#parked.values()].filter(({ wait }) => wait === key);
    return waiting.some(({ signed }) => openAs('removal', signed) !== null);
  }

  // ---- In-memory (quiet) sessions ----

  /**
   * Registers a login session in memory only, without persisting or replicating it. `isGuest` marks a session from
   * another host, which may be evicted when there are many.
   */
  meet(signed: SignedBytes, { isGuest }: { readonly isGuest: boolean }): RosterOutcome {
    const opened = openAs('session', signed);
    if (opened?.record.clusterId !== this.clusterId)
      return { kind: 'rejected', reason: 'not a session of this cluster' };
    const id = sessionIdOf(opened.record.sessionKey, this.#crypto);
    if (this.anySession(id) !== null) return { kind: 'known' };
    const verdict = this.#verifier.verify(opened);
    if (verdict !== 'ok') {
      if (verdict.wait === undefined) return { kind: 'rejected', reason: verdict.reason };
      return { kind: 'parked', reason: verdict.wait };
    }
    this.#quiet.set(id, { entry: sessionEntryOf(id, opened), isGuest });
    const guests = [...this.#quiet].filter(([, one]) => one.isGuest);
    for (const [oldest] of guests.slice(0, -guestsMax)) this.#quiet.delete(oldest);
    return { kind: 'added', hashes: [] };
  }

  /** Forgets a closed session that existed only in memory. Sessions that signed something are stored permanently. */
  forget(id: SessionId): void {
    this.#quiet.delete(id);
  }

  quietSession(id: SessionId): SessionEntry | null {
    return this.#quiet.get(id)?.entry ?? null;
  }

  /** Looks up a login session, including sessions that exist only in this host's memory. */
  anySession(id: SessionId): SessionEntry | null {
    return this.session(id) ?? this.quietSession(id);
  }

  #quietBehind(wait: string): SessionEntry | null {
    return wait.startsWith('session/') ? this.quietSession(wait.slice(8) as SessionId) : null;
  }

  // ---- Queries ------------------------------------------------------------------------------------------------

  authority(): AuthorityRecord | null {
    return this.#authority;
  }

  /** Returns the data that was abandoned when a host's membership ended, if any. */
  lossOf(node: NodeId): RemovalRecord['lost'] {
    return this.#revocations.find(
      ({ record }) => record.subject === 'member' && record.id === node && record.lost,
    )?.record.lost;
  }

  authorization(): Authorization {
    this.#authorization ??= new Authorization({
      ends: this.#revocations,
      operators: this.#operators,
      firstOperators: this.#firstOperators,
      signer: (session) => this.signer(session),
      envOf: (subject, id) =>
        (subject === 'invite'
          ? this.#invites.get(id)?.record.env
          : this.#members.get(id as NodeId)?.[0]?.record.env) ?? null,
    });
    return this.#authorization;
  }

  /**
   * Returns the login and operator that a session belongs to. Also finds sessions that exist only in this host's
   * memory.
   */
  signer(session: SessionId): Signer | null {
    const entry = this.anySession(session);
    if (entry === null) return null;
    return { session, login: entry.loginKey, operator: entry.operatorKey };
  }

  operators(): readonly OperatorRecord[] {
    return this.authorization().operators();
  }

  operatorByKey(key: string): OperatorRecord | null {
    return this.authorization().operator(key);
  }

  sessions(): readonly SessionEntry[] {
    return [...this.#sessions.values()];
  }

  session(id: SessionId): SessionEntry | null {
    return this.#sessions.get(id) ?? null;
  }

  /** Returns the invitations that were created by an authorized operator, including those that are used up or revoked. */
  invites(): readonly InviteRecord[] {
    return [...this.#invites.values()].flatMap(({ record, hash }) => {
      const signer = this.signer(record.session as SessionId);
      const need = permissionToInvite(record);
      if (signer === null) return [];
      return this.authorization().countsRecord(signer, need, hash) === false ? [] : [record];
    });
  }

  /** Returns the current members, sorted by node ID: the hosts that joined and were neither removed nor excluded. */
  members(): ReadonlyMap<NodeId, MemberEntry> {
    return this.#admissions().active;
  }

  /**
   * Returns the hosts that are excluded because they exceed their invitation's use limit, duplicate a host ID, or were
   * admitted without authorization.
   */
  quarantined(): readonly MemberEntry[] {
    return this.#admissions().quarantined;
  }

  memberEver(node: NodeId): MemberEntry | null {
    const active = this.members().get(node);
    return active ?? this.#members.get(node)?.toSorted(byRank)[0] ?? null;
  }

  membersEver(): readonly MemberEntry[] {
    return [...this.#members.keys()].flatMap((node) => this.memberEver(node) ?? []);
  }

  environments(): readonly string[] {
    return [...new Set(this.membersEver().map(({ record }) => record.env))];
  }

  /** Returns the valid record that removes the given member, operator, session or invitation, or null if there is none. */
  isRemoved(subject: RemovalRecord['subject'], id: string): RemovalRecord | null {
    return this.authorization().removalOf(subject, id);
  }

  #admissions(): Admitted {
    this.#admitted ??= admitted({
      members: this.#members,
      invites: this.#invites,
      authorization: this.authorization(),
      signer: (session) => this.signer(session),
    });
    return this.#admitted;
  }

  /**
   * Returns the hashes of the records signed by sessions that match `isBySession`, and of the host join records that
   * match `isAdmission`.
   */
  signed(
    isBySession: (session: string) => boolean,
    isAdmission: (host: string, invite: string) => boolean,
  ): readonly Hash[] {
    const members = [...this.#members.values()].flat();
    return [
      ...this.#operators.filter(({ record }) => isBySession(record.signedBy ?? '')),
      ...[...this.#invites.values()].filter(({ record }) => isBySession(record.session)),
      ...this.#revocations.filter(({ record }) => isBySession(record.by)),
      ...members.filter(({ record }) =>
        sponsorsOf(record, this.#invites.get(record.invite ?? '')?.record).some((one) =>
          isAdmission(...one),
        ),
      ),
    ].map(({ hash }) => hash);
  }

  records(): ReadonlyMap<Hash, SignedBytes> {
    return this.#records;
  }

  /** Whether the limit on membership and login records has been reached, after which only removals are accepted. */
  isFull(): boolean {
    return this.#records.size >= this.#recordsMax;
  }

  parkedCount(): number {
    return this.#parked.size;
  }

  /**
   * Returns a hash of all membership and login records. It is equal on two hosts exactly when they have the same
   * records.
   */
  digest(): Hash {
    if (this.#digest === null) {
      const sorted = [...this.#records.keys()].toSorted(compareText).join('');
      this.#digest = hex(this.#crypto.sha256(new TextEncoder().encode(sorted))) as Hash;
    }
    return this.#digest;
  }

  /** Whether this operator key was appointed with the cluster's root key, which makes it an admin in every environment. */
  isFirstOperator(key: string): boolean {
    return this.#firstOperators.has(key);
  }

  // ---- Index --------------------------------------------------------------------------------------------------

  /**
   * Adds a record to the lookup tables. Returns its key, which is used to find buffered records that were waiting for
   * it.
   */
  #index(opened: Opened, hash: Hash): string {
    const { record } = opened;
    switch (record.kind) {
      case 'authority':
        this.#authority = record;
        return 'authority';
      case 'operator': {
        const key = hex(record.publicKey);
        if (record.isFirst) this.#firstOperators.add(key);
        this.#operatorKeys.add(key);
        this.#operators.push({ record, hash });
        return `operator/${key}`;
      }
      case 'session': {
        const id = sessionIdOf(record.sessionKey, this.#crypto);
        this.#sessions.set(id, sessionEntryOf(id, opened as Opened<'session'>));
        this.#quiet.delete(id);
        return `session/${id}`;
      }
      case 'invite': {
        // Only a dishonest author creates two invitations with the same ID. The lower hash wins, so that all hosts agree.
        const known = this.#invites.get(record.id);
        // An invitation that a host has signed is as valid as its grant, so it takes the grant's hash.
        const grant = grantOf(record);
        const signed = grant === null ? hash : this.hashOf(grant.payload);
        if (known === undefined || known.hash > signed)
          this.#invites.set(record.id, { record, hash: signed });
        return `invite/${record.id}`;
      }
      case 'member': {
        const node = hex(record.hostKey) as NodeId;
        const entry = { node, host: record.hostId as HostId, record, hash };
        this.#members.set(node, [...(this.#members.get(node) ?? []), entry]);
        return `member/${node}`;
      }
      case 'removal':
        this.#revocations.push({ record, hash });
        return `removal/${record.id}`;
      case 'login':
      case 'envelope':
      case 'fact':
      case 'plan':
      case 'call':
        throw new Error(
          `invariant broken: a record of type ${record.kind} does not belong in the list of hosts, operators and logins`,
        );
    }
  }

  hashOf(payload: Uint8Array): Hash {
    return hex(this.#crypto.sha256(payload)) as Hash;
  }
}

type OneOutcome =
  | { readonly kind: 'added'; readonly hash: Hash; readonly key: string }
  | Exclude<RosterOutcome, { readonly kind: 'added' }>;
