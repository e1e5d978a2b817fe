/**
 * Revokes keys that were left unrevoked: used or expired operator codes, and logins whose host was powered off when
 * they expired. Otherwise copies of these keys would stay usable forever. Any daemon with a logged-in operator does
 * this cleanup.
 */
import type { HostId, SessionId } from '../../crdt/ids.ts';
import type { SignedBytes } from '../../crdt/records.ts';
import { createRevocation, createLoginRevocation, loginsToRevoke } from './revocations.ts';
import type { RevocationSigner } from './revocations.ts';
import { codesToRevoke } from './operator-codes.ts';
import type { RosterAccess, RosterSession } from './roster-access.ts';

/**
 * How long to wait after a login expires. This allows for clock skew, and lets a running host revoke its own logins
 * first.
 */
const graceMs = 3_600_000;
/** The maximum number of revocations per pass. The rest follow in the next pass. */
const revocationsMax = 100;

export function pendingRevocations(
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
  const ending: RevocationSigner = { by: session, reason: 'it was over', sign };
  const isStale = ({ expiresAtWallMs, host }: RosterSession): boolean =>
    expiresAtWallMs + graceMs < nowWallMs && options.isHeard(host);
  const codes = roster.mayRevokeLoginsOf(session, '') ? codesToRevoke(roster, nowWallMs) : [];
  return [
    ...codes.map((id) => createRevocation(roster, { subject: 'operator', id }, ending)),
    ...loginsToRevoke(roster, session, isStale).map((one) =>
      createLoginRevocation(roster, one, ending),
    ),
  ].slice(0, revocationsMax);
}
