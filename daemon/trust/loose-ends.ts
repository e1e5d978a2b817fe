/**
 * Revokes keys that were left unrevoked: used or expired operator codes, and logins whose host was powered off when
 * they expired. Otherwise copies of these keys would stay usable forever. Any daemon with a logged-in operator does
 * this cleanup.
 */
import type { HostId, SessionId } from '../../crdt/ids.ts';
import type { SignedBytes } from '../../crdt/records.ts';
import { endOf, endOfLogin, loginsToEnd } from './ends.ts';
import type { Ending } from './ends.ts';
import { codesToEnd } from './operator-codes.ts';
import type { RosterAccess, RosterSession } from './roster-access.ts';

/**
 * How long to wait after a login expires. This allows for clock skew, and lets a running host revoke its own logins
 * first.
 */
const graceMs = 3_600_000;
/** The maximum number of revocations per pass. The rest follow in the next pass. */
const endsMax = 100;

export function looseEnds(
  roster: RosterAccess,
  options: {
    readonly session: SessionId;
    readonly sign: (bytes: Uint8Array) => Uint8Array;
    readonly nowWallMs: number;
    /**
     * Whether everything signed on that host has been received here. A revocation would invalidate any record that it
     * does not list.
     */
    isHeard(host: HostId): boolean;
  },
): readonly SignedBytes[] {
  const { session, sign, nowWallMs } = options;
  const ending: Ending = { by: session, reason: 'it was over', sign };
  const isStale = ({ expiresAtWallMs, host }: RosterSession): boolean =>
    expiresAtWallMs + graceMs < nowWallMs && options.isHeard(host);
  const codes = roster.mayEndLoginsOf(session, '') ? codesToEnd(roster, nowWallMs) : [];
  return [
    ...codes.map((id) => endOf(roster, { subject: 'operator', id }, ending)),
    ...loginsToEnd(roster, session, isStale).map((one) => endOfLogin(roster, one, ending)),
  ].slice(0, endsMax);
}
