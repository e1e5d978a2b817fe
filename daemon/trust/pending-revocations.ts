/**
 * Revokes keys that should have been revoked already: used or expired operator invitation codes, and logins whose host
 * was powered off when they expired. Otherwise copies of these keys would stay usable forever. Any daemon with a
 * logged-in operator does this cleanup.
 */
import type { HostId, SessionId } from '../../crdt/ids.ts';
import type { SignedBytes } from '../../crdt/records.ts';
import { createRevocation, createLoginRevocation, loginsToRevoke } from './revocations.ts';
import type { RevocationSigner } from './revocations.ts';
import { codesToRevoke } from './operator-codes.ts';
import type { RosterAccess, RosterSession } from './roster-access.ts';

/**
 * How long after a login expires other hosts may revoke it. The delay allows for clock skew, and lets the login's own
 * host revoke it first.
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
  const codes = roster.mayRevokeLoginsOf(session, '') ? codesToRevoke(roster, nowWallMs) : [];
  return [
    ...codes.map((id) => createRevocation(roster, { subject: 'operator', id }, ending)),
    ...loginsToRevoke(roster, session, isStale).map((one) =>
      createLoginRevocation(roster, one, ending),
    ),
  ].slice(0, revocationsMax);
}
