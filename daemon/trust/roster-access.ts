/**
 * The interface through which the login and join code accesses the roster (the signed records of members and operators;
 * see `daemon/replication/access/roster.ts`). The daemon supplies an `add` method that also persists and replicates records.
 */
import type { NodeId, SessionId } from '../../crdt/ids.ts';
import type { OperatorRecord, RemovalRecord, SignedBytes } from '../../crdt/records.ts';
import type { MemberEntry } from '../replication/access/admissions.ts';
import type { RevocationSubject } from '../replication/access/revocation-scope.ts';
import type { Roster, RosterOutcome } from '../replication/access/roster.ts';
import type { SessionEntry } from '../replication/access/session-entry.ts';
import type { Authorization } from '../replication/access/authorization.ts';

export type RosterSession = SessionEntry;
export type RosterMember = MemberEntry;

export interface RosterAccess extends Pick<
  Roster,
  | 'authority'
  | 'operators'
  | 'sessions'
  | 'meet'
  | 'forget'
  | 'invites'
  | 'membersEver'
  | 'isRemoved'
  | 'records'
> {
  /** Returns the records of all single-use codes for inviting operators, including used and expired ones. */
  operatorCodes(): readonly OperatorRecord[];
  rightsOf: Authorization['rightsOf'];
  limitedProjects: Authorization['limitedProjects'];
  operatorsEver: Authorization['operatorsEver'];
  disputedOperators: Authorization['disputedOperators'];
  isLoginOver: Authorization['isLoginOver'];
  /** Looks up a session, including sessions that only this host knows. */
  session(id: SessionId): RosterSession | null;
  isMember(node: NodeId): boolean;
  /** Returns the record that revoked this session, its login or its operator, or null if the session may still sign. */
  endOf(session: SessionId): RemovalRecord | null;
  /** Whether a session may revoke an operator's logins. Operators may revoke their own, and admins may revoke anyone's. */
  mayRevokeLoginsOf(by: SessionId, operatorKey: string): boolean;
  /** Lists everything that a key is known to have signed, for inclusion in its revocation. */
  knownOf(ended: RevocationSubject): NonNullable<RemovalRecord['knew']>;
  /**
   * Verifies, stores and replicates a record. The result is `parked` if the record must wait until its signer is known,
   * and `rejected` if it can never be valid.
   */
  add(signed: SignedBytes): RosterOutcome;
}

export function rosterView(
  roster: Roster,
  ports: Pick<RosterAccess, 'add' | 'knownOf'>,
): RosterAccess {
  return {
    authority: () => roster.authority(),
    operators: () => roster.operators(),
    operatorsEver: () => roster.authorization().operatorsEver(),
    disputedOperators: () => roster.authorization().disputedOperators(),
    operatorCodes: () => roster.authorization().invitations(),
    rightsOf: (key) => roster.authorization().rightsOf(key),
    limitedProjects: (env) => roster.authorization().limitedProjects(env),
    session: (id) => roster.anySession(id),
    meet: (signed, options) => roster.meet(signed, options),
    forget: (id) => roster.forget(id),
    invites: () => roster.invites(),
    membersEver: () => roster.membersEver(),
    isMember: (node) => roster.members().has(node),
    isRemoved: (subject, id) => roster.isRemoved(subject, id),
    endOf: (id) => {
      const signer = roster.signer(id);
      return signer === null ? null : roster.authorization().endOf(signer);
    },
    isLoginOver: (loginKey) => roster.authorization().isLoginOver(loginKey),
    mayRevokeLoginsOf: (by, operatorKey) => {
      const signer = roster.signer(by);
      if (signer === null) return false;
      const need = { right: 'admin', env: null } as const;
      return (
        signer.operator === operatorKey || roster.authorization().hasRight(signer.operator, need)
      );
    },
    sessions: () => roster.sessions(),
    records: () => roster.records(),
    ...ports,
  };
}
