/**
 * Decides whether a signer is authorized for a record. All kinds of records use this check, however they arrive.
 *
 * The signature has already been verified. This module checks that the signer had permission and had not been revoked.
 * It uses no clocks: a revocation (of a login, operator, host or invitation) lists all of the subject's records that
 * its author knew, and any unlisted record is invalid. The result therefore depends only on the set of records, and
 * members with the same records agree regardless of arrival order.
 *
 * The same rule applies to revocations: one signed by an operator who was already revoked is invalid. If two operators
 * remove each other concurrently, both are removed, and the owner of the recovery key must resolve the dispute. Either
 * could be an attacker with a stolen key who pretends not to know the other's work, so until then none of their changes
 * are reverted and no new ones are accepted.
 */
import { hex, unhex, type Hash, type SessionId } from '../../../crdt/ids.ts';
import type { OperatorRecord, RemovalRecord } from '../../../crdt/records.ts';
import { compareText } from '../../../crdt/codec.ts';
import { ownEntry } from '../own-entry.ts';
import { memoized } from '../../../crdt/memoized.ts';

export type Right = 'viewer' | 'operator' | 'admin';

/** A required permission and the environment in which it is needed, where null means all environments. */
export interface RequiredPermission {
  /** 'project' is the permission for `project`, or for any one project. Every operator has it. */
  readonly right: Right | 'project';
  readonly env: string | null;
  readonly project?: string;
  /**
   * Whether the permission must be granted by an invitation to become an operator. Such an invitation can be used only
   * to enroll the new operator.
   */
  readonly isInvited?: boolean;
}

export interface Signer {
  readonly session: SessionId;
  readonly login: string;
  readonly operator: string;
}

export interface HashedRecord<T> {
  readonly record: T;
  readonly hash: Hash;
}

export interface AuthorizationRecords {
  readonly ends: readonly Revocation[];
  readonly operators: readonly Grant[];
  /** The keys of the operators appointed with the cluster's root key. They are admins in every environment. */
  readonly firstOperators: ReadonlySet<string>;
  signer(session: SessionId): Signer | null;
  /** Returns the environment of a member or an invitation, or null if it is not known yet. */
  envOf(subject: 'member' | 'invite', id: string): string | null;
}

/** Identifies an edit by its document, the login session that signed it, and its sequence number in that session. */
export interface EditPosition {
  readonly doc: string;
  readonly session: SessionId;
  readonly seq: number;
  readonly hash: Hash;
}

const ranks: Readonly<Record<string, number>> = { viewer: 1, operator: 2, admin: 3 };
/**
 * A revocation lists the records that remain valid by a prefix of their hash. This is the length of that prefix, in hex
 * characters.
 */
const nameChars = 16;

type Revocation = HashedRecord<RemovalRecord>;
type Grant = HashedRecord<OperatorRecord>;
type Node = Revocation | Grant;

export class Authorization {
  readonly #limited = new Map<string, readonly string[]>();
  readonly #records: AuthorizationRecords;
  readonly #revocations: ReadonlyMap<string, readonly Revocation[]>;
  readonly #operators: ReadonlyMap<string, readonly Grant[]>;
  readonly #names = memoized(unpackHashes);
  /** Whether each revocation and operator record is valid, by hash. */
  readonly #verdicts = new Map<Hash, boolean>();
  /** The hashes of the revocations with which two operators removed each other concurrently. */
  readonly #disputed: ReadonlySet<Hash>;

  constructor(records: AuthorizationRecords) {
    this.#records = records;
    this.#revocations = Map.groupBy(records.ends, ({ record }) => coverOf(record));
    this.#operators = Map.groupBy(records.operators, ({ record }) => hex(record.publicKey));
    this.#settle();
    const disputed = records.ends.filter(
      (one) => !isOfHosts(one.record) && this.#isValidRevocation(one) && this.#isInvalidated(one),
    );
    this.#disputed = new Set(disputed.map(({ hash }) => hash));
  }

  // ---- Permissions --------------------------------------------------------------------------------------------

  /**
   * Whether the operator was ever granted this permission. Permissions only accumulate, so a signed record gets the
   * same result now and later.
   */
  hasRight(operator: string, need: RequiredPermission): boolean {
    if (this.#records.firstOperators.has(operator)) return true;
    return this.#validGrants(operator).some(({ record }) => grants(record, need));
  }

  /** Whether the signer has the permission and has not been revoked, and so may sign new records. */
  mayAct(signer: Signer, need: RequiredPermission): boolean {
    return this.endOf(signer) === null && this.hasRight(signer.operator, need);
  }

  /** Returns the revocation of this session, its login or its operator, or null if there is none. */
  endOf(signer: Signer): RemovalRecord | null {
    return this.#revocationsOf(signer)[0]?.record ?? null;
  }

  /** Whether the login has been revoked. If so, only the edits listed in the revocation remain valid. */
  isLoginOver(login: string): boolean {
    return this.#validRevocations(`login/${login}`).length > 0;
  }

  operators(): readonly OperatorRecord[] {
    return this.#activeRecords().filter((record) => record.isInvitation !== true);
  }

  /** Returns the operator invitations that have been neither revoked nor closed after use. */
  invitations(): readonly OperatorRecord[] {
    return this.#activeRecords().filter((record) => record.isInvitation === true);
  }

  /** Returns all operators, including those who were removed. */
  operatorsEver(): readonly OperatorRecord[] {
    return [...this.#operators.keys()]
      .flatMap((key) => this.operator(key) ?? [])
      .filter((record) => record.isInvitation !== true);
  }

  /** Returns the operators who removed each other concurrently. */
  disputedOperators(): readonly OperatorRecord[] {
    if (this.#disputed.size === 0) return [];
    return this.operatorsEver().filter(({ publicKey }) => this.isDisputed(hex(publicKey)));
  }

  #activeRecords(): readonly OperatorRecord[] {
    return [...this.#operators.keys()]
      .filter((key) => this.removalOf('operator', key) === null)
      .flatMap((key) => this.operator(key) ?? []);
  }

  /** Returns all permissions ever granted to an operator, omitting those implied by others. */
  rightsOf(key: string): readonly RequiredPermission[] {
    if (this.#records.firstOperators.has(key)) return [{ right: 'admin', env: null }];
    const given = this.#validGrants(key)
      .flatMap(({ record }) => record.rights ?? [])
      .filter(({ right }) => right === 'project' || Object.hasOwn(ranks, right))
      .map(permissionOf);
    return given.filter(
      (need, at) =>
        !given.some(
          (other, i) => i !== at && covers(other, need) && (!covers(need, other) || i < at),
        ),
    );
  }

  /** Returns the projects that an operator is limited to. It is empty for those who may change everything or nothing. */
  projectsOf(key: string, env: string): readonly string[] {
    if (this.hasRight(key, { right: 'operator', env })) return [];
    return this.rightsOf(key).flatMap((one) =>
      (one.env ?? env) === env ? (one.project ?? []) : [],
    );
  }

  /** Returns the projects that any operator or token is limited to, sorted. */
  limitedProjects(env: string): readonly string[] {
    const limited = (): readonly string[] =>
      this.operators().flatMap(({ publicKey }) => this.projectsOf(hex(publicKey), env));
    const projects = this.#limited.get(env) ?? [...new Set(limited())].toSorted(compareText);
    this.#limited.set(env, projects);
    return projects;
  }

  operator(key: string): OperatorRecord | null {
    const oldestFirst = this.#validGrants(key).toSorted(
      (a, b) => a.record.seq - b.record.seq || compareText(a.hash, b.hash),
    );
    return oldestFirst.at(-1)?.record ?? null;
  }

  #validGrants(key: string): readonly Grant[] {
    return (this.#operators.get(key) ?? []).filter(
      ({ hash }) => this.#verdicts.get(hash) !== false,
    );
  }

  // ---- Record validity ----------------------------------------------------------------------------------------

  /**
   * Returns the valid removal of a member, invitation, session or operator. If there are several, every host picks the
   * same one.
   */
  removalOf(subject: RemovalRecord['subject'], id: string): RemovalRecord | null {
    return this.#validRevocations(`${subject}/${id}`)[0]?.record ?? null;
  }

  /** Returns the revocations by operators who removed each other. The owner of the recovery key must resolve these. */
  disputed(): ReadonlySet<Hash> {
    return this.#disputed;
  }

  /** Whether this operator and another one removed each other concurrently. */
  isDisputed(operator: string): boolean {
    return this.#validRevocations(`operator/${operator}`).some(({ hash }) =>
      this.#disputed.has(hash),
    );
  }

  /** Whether the record was signed after its signer was revoked. */
  isLate(signer: Signer, hash: Hash): boolean {
    return this.#verdict(signer, (revocation) => this.#lists(revocation, hash)) === false;
  }

  /**
   * Whether a record that requires a permission is valid. Returns null if that is undecided because its signer and
   * another operator removed each other.
   */
  countsRecord(signer: Signer, need: RequiredPermission, hash: Hash): boolean | null {
    if (!this.hasRight(signer.operator, need)) return false;
    return this.#verdict(signer, (revocation) => this.#lists(revocation, hash));
  }

  /**
   * Whether a host's join is still valid. If the member that admitted it or its invitation was revoked, the join must
   * be listed in each of those revocations.
   */
  countsAdmission(host: string, invite: string, hash: Hash): boolean {
    return [`member/${host}`, `invite/${invite}`].every((cover) =>
      this.#validRevocations(cover).every((revocation) => this.#lists(revocation, hash)),
    );
  }

  /**
   * Whether an edit is still valid given any revocations of its signer. Returns null if that is undecided because its
   * signer and another operator removed each other.
   */
  countsEdit(signer: Signer, edit: EditPosition): boolean | null {
    return this.#verdict(signer, (revocation) => this.#listsEdit(revocation, signer, edit));
  }

  #verdict(signer: Signer, isKnown: (revocation: Revocation) => boolean): boolean | null {
    const against = this.#revocationsOf(signer).filter((revocation) => !isKnown(revocation));
    if (against.length === 0) return true;
    return against.every(({ hash }) => this.#disputed.has(hash)) ? null : false;
  }

  // ---- Revocations --------------------------------------------------------------------------------------------

  #validRevocations(cover: string): readonly Revocation[] {
    return (this.#revocations.get(cover) ?? []).filter((revocation) =>
      this.#isValidRevocation(revocation),
    );
  }

  #revocationsOf(signer: Signer): readonly Revocation[] {
    return coversOf(signer).flatMap((cover) => this.#validRevocations(cover));
  }

  #isValidRevocation(revocation: Revocation): boolean {
    const known = this.#verdicts.get(revocation.hash);
    if (known !== undefined) return known;
    const signer = this.#signerOf(revocation);
    if (signer === null) return true;
    if (!isOfHosts(revocation.record)) return true;
    const { subject, id } = revocation.record;
    const need = { right: 'operator', env: this.#records.envOf(subject, id) } as const;
    const verdict = this.countsRecord(signer, need, revocation.hash) === true;
    this.#verdicts.set(revocation.hash, verdict);
    return verdict;
  }

  #isInvalidated(node: Node): boolean {
    const signer = this.#signerOf(node);
    return (
      signer !== null &&
      this.#revocationsOf(signer).some((revocation) => !this.#lists(revocation, node.hash))
    );
  }

  #lists({ record, hash }: Revocation, other: Hash): boolean {
    if (record.knew === undefined || hash === other) return true;
    return this.#names(record.knew.records).has(other.slice(0, nameChars));
  }

  /**
   * Whether a revocation lists the edit as signed earlier and therefore still valid. The listing may be indirect,
   * through an earlier revocation of the edit's login.
   */
  #listsEdit(revocation: Revocation, signer: Signer, edit: EditPosition): boolean {
    const { knew } = revocation.record;
    if (knew === undefined) return true;
    const last = ownEntry(ownEntry(knew.edits, edit.doc), edit.session);
    if (last !== undefined)
      return edit.seq < last[0] || (edit.seq === last[0] && edit.hash === last[1]);
    const login = `login/${signer.login}`;
    if (coverOf(revocation.record) === login) return false;
    const inner = this.#validRevocations(login).filter((one) => this.#lists(revocation, one.hash));
    return inner.length > 0 && inner.every((one) => this.#listsEdit(one, signer, edit));
  }

  // ---- Validity of revocations and operator records -----------------------------------------------------------

  /**
   * Decides which revocations and operator records are valid, using the grounded semantics of argumentation theory: a
   * record is valid if no possibly valid record contradicts it, and invalid if a valid one does, repeated until nothing
   * changes. The remaining records form cycles. Operators whose permissions come only from each other get none, and
   * revocations that contradict each other are all valid.
   */
  #settle(): void {
    let open = this.#settled([
      ...this.#records.ends.filter(({ record }) => !isOfHosts(record)),
      ...this.#records.operators,
    ]);
    for (;;) {
      const groundless = this.#groundless(open);
      if (groundless.length === 0) break;
      for (const { hash } of groundless) this.#verdicts.set(hash, false);
      open = this.#settled(open.filter((node) => !groundless.includes(node)));
    }
    for (const { hash } of open) this.#verdicts.set(hash, true);
  }

  /** Decides the validity of as many records as possible and returns the undecided ones. */
  #settled(nodes: readonly Node[]): readonly Node[] {
    let open = nodes;
    for (let count = Infinity; open.length < count;) {
      count = open.length;
      open = open.filter((node) => {
        const verdict = this.#evaluate(node);
        if (verdict !== null) this.#verdicts.set(node.hash, verdict);
        return verdict === null;
      });
    }
    return open;
  }

  #groundless(open: readonly Node[]): readonly Node[] {
    const grounded = new Set<Hash>();
    let left = open;
    for (let count = Infinity; left.length < count;) {
      count = left.length;
      left = left.filter((node) => {
        if (!this.#hasGround(node, grounded)) return true;
        grounded.add(node.hash);
        return false;
      });
    }
    return left;
  }

  #hasGround(node: Node, grounded: ReadonlySet<Hash>): boolean {
    const signer = this.#signerOf(node);
    if (signer === null || this.#records.firstOperators.has(signer.operator)) return true;
    return this.#needsOf(signer, node.record).every((need) =>
      this.#grantsFor(signer, need).some(
        ({ hash }) => this.#verdicts.get(hash) === true || grounded.has(hash),
      ),
    );
  }

  #evaluate(node: Node): boolean | null {
    const signer = this.#signerOf(node);
    if (signer === null) return true;
    const support = this.#isEntitled(signer, node);
    if (support === false) return false;
    const against = coversOf(signer)
      .flatMap((cover) => this.#revocations.get(cover) ?? [])
      .filter(
        (revocation) => !this.#lists(revocation, node.hash) && !this.#invalidates(node, revocation),
      )
      .map((revocation) => this.#verdicts.get(revocation.hash));
    if (against.includes(true)) return false;
    return support === null || against.includes(undefined) ? null : true;
  }

  /** Whether the signer had permission for the record, or null if that depends on undecided records. */
  #isEntitled(signer: Signer, { record }: Node): boolean | null {
    if (this.#records.firstOperators.has(signer.operator)) return true;
    const verdicts = this.#needsOf(signer, record).map((need) => {
      const support = this.#grantsFor(signer, need).map(({ hash }) => this.#verdicts.get(hash));
      if (support.includes(true)) return true;
      return support.includes(undefined) ? null : false;
    });
    return verdicts.includes(false) ? false : verdicts.includes(null) ? null : true;
  }

  #grantsFor({ operator }: Signer, need: RequiredPermission): readonly Grant[] {
    return (this.#operators.get(operator) ?? []).filter(({ record }) => grants(record, need));
  }

  /**
   * Whether the revocation `by` invalidates the record `other`, either directly or by invalidating every grant that
   * gave the signer of `other` permission.
   */
  #invalidates(by: Node, other: Node, seen: ReadonlySet<Hash> = new Set()): boolean {
    if (by.record.kind !== 'removal') return false;
    // A record cannot be authorized by a chain of permission grants that leads back to the record itself.
    if (seen.has(other.hash)) return true;
    const revocation = by as Revocation;
    const signer = this.#signerOf(other);
    if (signer === null) return false;
    const isCovered = coversOf(signer).includes(coverOf(revocation.record));
    if (isCovered && !this.#lists(revocation, other.hash)) return true;
    if (this.#records.firstOperators.has(signer.operator)) return false;
    const deeper = new Set([...seen, other.hash]);
    return this.#needsOf(signer, other.record).some((need) => {
      const support = this.#grantsFor(signer, need);
      return support.length > 0 && support.every((grant) => this.#invalidates(by, grant, deeper));
    });
  }

  #needsOf(signer: Signer, record: RemovalRecord | OperatorRecord): readonly RequiredPermission[] {
    const own = this.#operators.get(signer.operator) ?? [];
    const isInvitation = own.some((one) => one.record.isInvitation === true);
    if (!isInvitation) return needsOf(signer, record, this.#records);
    // An operator record that lists no permissions creates an admin.
    const rights = record.kind === 'operator' ? (record.rights ?? []) : [];
    if (rights.length === 0) return [{ right: 'admin', env: null }];
    return rights.map((one) => ({ ...permissionOf(one), isInvited: true }));
  }

  /**
   * Returns the operator session that signed the record, or null if it was signed with the cluster's root key or by a
   * host that removed itself.
   */
  #signerOf({ record }: Node): Signer | null {
    const session = record.kind === 'removal' ? record.by : record.signedBy;
    return session === undefined || session === 'self' || session === 'authority'
      ? null
      : this.#records.signer(session as SessionId);
  }
}

function needsOf(
  signer: Signer,
  record: RemovalRecord | OperatorRecord,
  records: AuthorizationRecords,
): readonly RequiredPermission[] {
  const admin = { right: 'admin', env: null } as const;
  if (record.kind === 'operator') {
    const rights = record.rights ?? [];
    // Operators may replace their own record, for example to change their passphrase.
    if (rights.length === 0 && hex(record.publicKey) === signer.operator) return [];
    if (rights.length === 0) return [admin];
    return rights.map(({ env }) => ({ right: 'admin', env: env ?? null }));
  }
  const { subject, id } = record;
  if (subject === 'member' || subject === 'invite')
    return [{ right: 'operator', env: records.envOf(subject, id) }];
  const owner = subject === 'operator' ? id : records.signer(id as SessionId)?.operator;
  return owner === signer.operator ? [] : [admin];
}

type HostRevocation = RemovalRecord & { readonly subject: 'member' | 'invite' };

function isOfHosts(record: RemovalRecord): record is HostRevocation {
  return record.subject === 'member' || record.subject === 'invite';
}

function grants(
  { rights = [], isInvitation = false }: OperatorRecord,
  need: RequiredPermission,
): boolean {
  if (isInvitation !== (need.isInvited === true)) return false;
  return rights.some((one) => covers(permissionOf(one), need));
}

function permissionOf({
  right,
  env,
  project,
}: NonNullable<OperatorRecord['rights']>[number]): RequiredPermission {
  // Without a name, the permission covers no project instead of any.
  return {
    right: right as Right,
    env: env ?? null,
    ...(right === 'project' && { project: project ?? '-' }),
  };
}

function covers(held: RequiredPermission, need: RequiredPermission): boolean {
  if (held.env !== null && held.env !== need.env) return false;
  if (held.right === 'project')
    return need.right === 'project' && (need.project ?? held.project) === held.project;
  const needed = ranks[need.right === 'project' ? 'operator' : need.right];
  return (ranks[held.right] ?? 0) >= (needed ?? Infinity);
}

function coverOf({ subject, id, login }: RemovalRecord): string {
  return subject === 'session' && login !== undefined ? `login/${hex(login)}` : `${subject}/${id}`;
}

function coversOf({ session, login, operator }: Signer): readonly string[] {
  return [`session/${session}`, `login/${login}`, `operator/${operator}`];
}

export function unpackHashes(bytes: Uint8Array): ReadonlySet<string> {
  const names = new Set<string>();
  for (let at = 0; at + nameChars / 2 <= bytes.length; at += nameChars / 2)
    names.add(hex(bytes.subarray(at, at + nameChars / 2)));
  return names;
}

/** Packs shortened record hashes into bytes, as in a revocation's `knew` field and in the comparison of two rosters. */
export function packHashes(hashes: readonly Hash[]): Uint8Array {
  return unhex(hashes.map((hash) => hash.slice(0, nameChars)).join('')) ?? new Uint8Array();
}
