/**
 * Creates the revocation records for logins, hosts, invitations and operators. Each revocation lists what the revoked
 * key is known to have signed, so that every host can reject anything signed with that key afterward.
 */
import { unhex } from '../../crdt/ids.ts';
import type { SessionId } from '../../crdt/ids.ts';
import { seal } from '../../crdt/records.ts';
import type { RemovalRecord, SignedBytes } from '../../crdt/records.ts';
import type { RosterAccess, RosterSession } from './roster-access.ts';

type Sign = (bytes: Uint8Array) => Uint8Array;

/** The signer and reason of a revocation. The signer is a session, the host that is leaving, or the recovery key. */
export interface Ending {
  readonly by: SessionId | 'self' | 'authority';
  readonly reason: string;
  readonly sign: Sign;
}

export function endOf(
  roster: Pick<RosterAccess, 'authority' | 'knownOf'>,
  { subject, id }: { readonly subject: 'member' | 'invite' | 'operator'; readonly id: string },
  ending: Ending,
): SignedBytes {
  return sealed(roster, { subject, id, knew: roster.knownOf({ [subject]: id }) }, ending);
}

/** Creates a revocation for all past and future sessions of a login. `session` is any session of that login. */
export function endOfLogin(
  roster: Pick<RosterAccess, 'authority' | 'knownOf'>,
  session: Pick<RosterSession, 'id' | 'loginKey'>,
  ending: Ending,
): SignedBytes {
  const { id, loginKey } = session;
  const login = unhex(loginKey) ?? new Uint8Array();
  const knew = roster.knownOf({ login: loginKey });
  return sealed(roster, { subject: 'session', id, login, knew }, ending);
}

/** Creates a revocation for a single session. Other sessions of the same login stay valid. */
export function endOfSession(
  roster: Pick<RosterAccess, 'authority' | 'knownOf'>,
  id: SessionId,
  ending: Ending,
): SignedBytes {
  return sealed(roster, { subject: 'session', id, knew: roster.knownOf({ session: id }) }, ending);
}

/**
 * Returns one session for each unrevoked login that session `by` may revoke: its operator's own logins, or anyone's for
 * an admin. Expired logins are included, because a copy of their key could still be used. The login of `by` is excluded
 * and must be revoked last, because anything that it signs afterward is invalid.
 */
export function loginsToEnd(
  roster: Pick<RosterAccess, 'session' | 'sessions' | 'endOf' | 'mayEndLoginsOf'>,
  by: SessionId,
  isMeant: (session: RosterSession) => boolean,
): readonly RosterSession[] {
  const logins = new Map<string, RosterSession>();
  const own = roster.session(by)?.loginKey;
  for (const session of roster.sessions()) {
    if (session.loginKey === own || !isMeant(session) || logins.has(session.loginKey)) continue;
    if (roster.endOf(session.id) === null && roster.mayEndLoginsOf(by, session.operatorKey))
      logins.set(session.loginKey, session);
  }
  return [...logins.values()];
}

function sealed(
  roster: Pick<RosterAccess, 'authority'>,
  ended: Pick<RemovalRecord, 'subject' | 'id' | 'login' | 'knew'>,
  { by, reason, sign }: Ending,
): SignedBytes {
  const clusterId = roster.authority()?.clusterId ?? '';
  return seal(
    { kind: 'removal', v: 1, clusterId, ...ended, by, reason: reason.slice(0, 200) },
    sign,
  );
}
