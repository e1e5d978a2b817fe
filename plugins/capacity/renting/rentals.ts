/** Reads a role's grants and rented machines from the signed membership records, which outlive any one host. */
import type { InviteRecord } from '../../../crdt/records.ts';
import type { SessionId } from '../../../crdt/ids.ts';
import type { RosterAccess, RosterMember } from '../../../daemon/trust/roster-access.ts';

export const joinMsMax = 15 * 60_000;
/** The reason in the departure of a host that never ran an instance. */
export const unusedReason = 'released without being used';

export interface Rental {
  /** The ID of its invitation. */
  readonly id: string;
  readonly name: string;
  readonly startedMs: number;
  readonly host: string;
  /**
   * `rejected`: the provider created nothing. `left`, `unused`: the host or an operator signed its departure.
   * `lost`: the host was removed because its machine seemed to be gone.
   */
  readonly state: 'starting' | 'expired' | 'rejected' | 'member' | 'left' | 'unused' | 'lost';
}

function invitesFor(roster: RosterAccess, env: string, role: string): readonly InviteRecord[] {
  return roster
    .invites()
    .filter((one) => one.env === env && one.roles[0] === role)
    .toSorted((a, b) => b.expiresAt - a.expiresAt || (a.id < b.id ? -1 : 1));
}

/** Returns the grants that have not been revoked, newest first. */
export function grantsFor(
  roster: RosterAccess,
  env: string,
  role: string,
): readonly InviteRecord[] {
  return invitesFor(roster, env, role).filter(
    ({ id, issuers }) => issuers && roster.isRemoved('invite', id) === null,
  );
}

export function isGrantorRemoved(roster: RosterAccess, { session }: InviteRecord): boolean {
  return (
    roster.isRemoved('operator', roster.session(session as SessionId)?.operatorKey ?? '') !== null
  );
}

/** Returns the attempts, newest first. */
export function rentalsOf(
  roster: RosterAccess,
  env: string,
  role: string,
  nowMs: number,
): readonly Rental[] {
  const members = new Map(roster.membersEver().map((one) => [one.record.invite, one]));
  const stateOf = ({ id, expiresAt }: InviteRecord, member?: RosterMember): Rental['state'] => {
    if (member === undefined) {
      if (roster.isRemoved('invite', id)?.issuer) return 'rejected';
      // The extra minute is for a host whose clock is behind.
      return nowMs < expiresAt + 60_000 ? 'starting' : 'expired';
    }
    const removal = roster.isRemoved('member', member.node);
    if (removal === null) return roster.isMember(member.node) ? 'member' : 'lost';
    if (removal.issuer) return 'lost';
    return removal.reason === unusedReason ? 'unused' : 'left';
  };
  return invitesFor(roster, env, role).flatMap((invite) => {
    const { id, issued, hostName: name = '', expiresAt } = invite;
    if (!issued) return [];
    const member = members.get(id);
    const startedMs = expiresAt - joinMsMax;
    return { id, name, startedMs, host: member?.host ?? '', state: stateOf(invite, member) };
  });
}
