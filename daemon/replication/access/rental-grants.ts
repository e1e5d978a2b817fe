/** The rules for invitations that a host signs for a rented machine, under a grant from an admin; see ADR 35. */
import { equalBytes } from '../../../crdt/codec.ts';
import { hex } from '../../../crdt/ids.ts';
import { memoized } from '../../../crdt/memoized.ts';
import {
  openAs,
  type InviteRecord,
  type Opened,
  type MemberRecord,
} from '../../../crdt/records.ts';
import { isRented } from '../../../crdt/rented-hosts.ts';
import type { Crypto } from '../../base/ports.ts';
import type { RequiredPermission } from './authorization.ts';

export const grantOf = memoized(({ issued }: InviteRecord): Opened<'invite'> | null =>
  issued ? openAs('invite', issued.grant) : null,
);

export function isIssuer(grant: InviteRecord | undefined, key: Uint8Array): boolean {
  return grant?.issuers?.some((one) => equalBytes(one, key)) === true;
}

/** An issuer cannot choose the ID, because it could then replace another invitation. */
export function issuedId(codeKey: Uint8Array, crypto: Crypto): string {
  return hex(crypto.sha256(codeKey)).slice(0, 32);
}

export function isWithinGrant(invite: InviteRecord, grant: InviteRecord, crypto: Crypto): boolean {
  const { issued, codeKey, meta = {} } = invite;
  const scope = ({ clusterId, session, env, roles }: InviteRecord): string =>
    [clusterId, session, env, ...roles].join();
  return (
    issued !== undefined &&
    isIssuer(grant, issued.by) &&
    scope(invite) === scope(grant) &&
    codeKey !== undefined &&
    invite.id === issuedId(codeKey, crypto) &&
    invite.issuers === undefined &&
    invite.uses === 1 &&
    invite.hostName?.replace(/-\d+$/, '') === grant.roles[0] &&
    isRented({ meta }) &&
    meta['voter'] === 'never' &&
    Object.keys(meta).length === 2
  );
}

export function permissionToInvite({ env, issuers, issued }: InviteRecord): RequiredPermission {
  return { right: (issuers ?? issued) ? 'admin' : 'operator', env };
}

/** Lists the hosts and invitations that an admission relies on. Revoking any of them invalidates later admissions. */
export function sponsorsOf(
  { admittedBy }: MemberRecord,
  invite: InviteRecord | undefined,
): readonly (readonly [host: string, invite: string])[] {
  if (admittedBy === undefined || invite === undefined) return [];
  const own = [hex(admittedBy), invite.id] as const;
  return invite.issued ? [own, [hex(invite.issued.by), grantOf(invite)!.record.id]] : [own];
}
