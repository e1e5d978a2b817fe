/**
 * Creates the revocation records for logins, hosts, invitations and operators. Each revocation lists what the revoked
 * key is known to have signed, so that every host can reject anything signed with that key afterward.
 */
import { unhex, type SessionId, type HostId, hex } from '../../crdt/ids.ts';
import { seal, type RemovalRecord, type SignedBytes } from '../../crdt/records.ts';
import type { RosterAccess, RosterSession } from './roster-access.ts';
import { isCodeOpen } from './operator-codes.ts';
import { definedFields } from '../base/defined.ts';

/** The signer and reason of a revocation. The signer is a session, the host that is leaving, or the recovery key. */
export interface RevocationSigner {
  readonly by: SessionId | 'self' | 'authority';
  readonly issuer?: Uint8Array;
  readonly reason: string;
  readonly lost?: RemovalRecord['lost'];
  readonly sign: (bytes: Uint8Array) => Uint8Array;
}

/** Revokes a host, invitation, operator or single session. Other sessions of the same login stay valid. */
export function createRevocation(
  roster: Pick<RosterAccess, 'authority' | 'knownOf'>,
  { subject, id }: Pick<RemovalRecord, 'subject' | 'id'>,
  ending: RevocationSigner,
): SignedBytes {
  return signRevocation(roster, { subject, id, knew: roster.knownOf({ [subject]: id }) }, ending);
}

/** Creates a revocation for all past and future sessions of a login. `session` is any session of that login. */
export function createLoginRevocation(
  roster: Pick<RosterAccess, 'authority' | 'knownOf'>,
  session: Pick<RosterSession, 'id' | 'loginKey'>,
  ending: RevocationSigner,
): SignedBytes {
  const { id, loginKey } = session;
  const login = unhex(loginKey) ?? new Uint8Array();
  const knew = roster.knownOf({ login: loginKey });
  return signRevocation(roster, { subject: 'session', id, login, knew }, ending);
}

/**
 * Lists the unrevoked logins that the session `by` may revoke, each represented by one of its sessions. Operators may
 * revoke their own logins, and admins anyone's. Expired logins are included, because a copy of their key could still be
 * used. The login of `by` itself is excluded: it must be revoked last, because anything that it signs afterward is
 * invalid.
 */
export function loginsToRevoke(
  roster: Pick<RosterAccess, 'session' | 'sessions' | 'endOf' | 'mayRevokeLoginsOf'>,
  by: SessionId,
  isSelected: (session: RosterSession) => boolean,
): readonly RosterSession[] {
  const logins = new Map<string, RosterSession>();
  const own = roster.session(by)?.loginKey;
  for (const session of roster.sessions()) {
    if (session.loginKey === own || !isSelected(session) || logins.has(session.loginKey)) continue;
    if (roster.endOf(session.id) === null && roster.mayRevokeLoginsOf(by, session.operatorKey))
      logins.set(session.loginKey, session);
  }
  return [...logins.values()];
}

function signRevocation(
  roster: Pick<RosterAccess, 'authority'>,
  ended: Pick<RemovalRecord, 'subject' | 'id' | 'login' | 'knew'>,
  { by, issuer, reason, lost, sign }: RevocationSigner,
): SignedBytes {
  const clusterId = roster.authority()?.clusterId ?? '';
  const details = { by, ...definedFields({ issuer, lost }), reason: reason.slice(0, 200) };
  return seal({ kind: 'removal', v: 1, clusterId, ...ended, ...details }, sign);
}

/**
 * How long after a login expires other hosts may revoke it. The delay allows for clock skew, and lets the login's own
 * host revoke it first.
 */
const graceMs = 3_600_000;
/** The maximum number of revocations per pass. The rest follow in the next pass. */
const revocationsMax = 100;

/**
 * Revokes keys that should have been revoked already: used or expired operator invitation codes, and logins whose host
 * was powered off when they expired. Otherwise copies of these keys would stay usable forever. Any daemon with a
 * logged-in operator does this cleanup.
 */
export function pendingRevocations(
  roster: RosterAccess,
  options: {
    readonly session: SessionId;
    readonly sign: (bytes: Uint8Array) => Uint8Array;
    readonly nowWallMs: number;
    /**
     * Whether this host has received everything that was signed on the given host. Until then, that host's logins must
     * not be revoked, because the changes not yet received would become invalid.
     */
    isHeard(host: HostId): boolean;
  },
): readonly SignedBytes[] {
  const { session, sign, nowWallMs } = options;
  const ending: RevocationSigner = { by: session, reason: 'it was over', sign };
  const isStale = ({ expiresAtWallMs, host }: RosterSession): boolean =>
    expiresAtWallMs + graceMs < nowWallMs && options.isHeard(host);
  const codes = roster.mayRevokeLoginsOf(session, '') ? roster.operatorCodes() : [];
  const closed = codes.flatMap((one) =>
    isCodeOpen(roster, one, nowWallMs) ? [] : hex(one.publicKey),
  );
  return [
    ...closed.map((id) => createRevocation(roster, { subject: 'operator', id }, ending)),
    ...loginsToRevoke(roster, session, isStale).map((one) =>
      createLoginRevocation(roster, one, ending),
    ),
  ].slice(0, revocationsMax);
}
