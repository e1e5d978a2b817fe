/**
 * Host invitations. Only the recipient knows the invitation code; the signed record that is replicated to all members
 * contains just its hash. The record also contains a public key derived from the code, and the joining host signs with
 * the private key. A member therefore cannot admit a host without knowing the code.
 *
 * Uses are counted by a quorum of hosts (see `invite-uses.ts`). Without a quorum, two partitioned members may both
 * grant the last use of a code.
 */
import { timingSafeEqual } from 'node:crypto';
import { hex, type ClusterId, type SessionId } from '../../crdt/ids.ts';
import { codeProofBytes, seal, type InviteRecord, type SignedBytes } from '../../crdt/records.ts';
import { systemCrypto } from '../base/crypto.ts';
import { systemRandom } from '../base/random.ts';
import { codeBytes, deriveCodeKeys, readCode, writeCode, type CodeError } from './codes.ts';
import type { RosterAccess } from './roster-access.ts';
import { grantOf, issuedId } from '../replication/access/rental-grants.ts';

/** The output formats of an invitation: a shell command that uses curl or openssl, or cloud-init user data. */
export const invitationForms = ['curl', 'openssl', 'cloud-init'] as const;
export type InvitationForm = (typeof invitationForms)[number];

export interface CreatedInvite {
  readonly id: string;
  /** The invitation code, as eight groups of four characters. It is shown once and never stored. */
  readonly code: string;
  readonly record: SignedBytes;
  readonly expiresAtWallMs: number;
}

/**
 * Creates an invitation signed by the session's `sign` function. The caller must validate the number of uses and the
 * lifetime.
 */
export function createInvite(options: {
  readonly clusterId: ClusterId;
  readonly session: SessionId;
  readonly sign: (bytes: Uint8Array) => Uint8Array;
  readonly env: string;
  readonly roles: readonly string[];
  readonly uses: number;
  readonly ttlMs: number;
  readonly nowWallMs: number;
  readonly hostName?: string;
  readonly meta?: Readonly<Record<string, string>>;
  /**
   * Whether the joining host must prove with a signature that it knows the code, instead of sending the code. Set this
   * only if every host in the environment supports it.
   */
  readonly isProven?: boolean;
  /** The public key of a code that the joining host has generated itself. The returned code is then of no use. */
  readonly codeKey?: Uint8Array;
  readonly rental?: Pick<InviteRecord, 'issuers' | 'issued'>;
}): CreatedInvite {
  const code = systemRandom.bytes(codeBytes);
  const codeKey = options.codeKey ?? deriveCodeKeys(code, 'host').publicKey;
  const id = options.rental?.issued ? issuedId(codeKey, systemCrypto) : hex(systemRandom.bytes(16));
  const expiresAt = options.nowWallMs + options.ttlMs;
  const record = seal(
    {
      kind: 'invite',
      v: 1,
      clusterId: options.clusterId,
      id,
      session: options.session,
      codeHash: codeHash(code),
      env: options.env,
      roles: [...options.roles],
      uses: options.uses,
      expiresAt,
      ...(options.hostName === undefined ? {} : { hostName: options.hostName }),
      ...(options.meta === undefined ? {} : { meta: { ...options.meta } }),
      ...(options.isProven === true ? { codeKey } : {}),
      ...options.rental,
    },
    options.sign,
  );
  return {
    id,
    code: writeCode(options.clusterId, code, options.isProven),
    record,
    expiresAtWallMs: expiresAt,
  };
}

/** The reason why an invitation code was rejected. Trying another member can help only if the reason is `unknown`. */
export type RejectionReason = CodeError | 'unknown' | 'expired' | 'used-up' | 'revoked';

export const rejectionMessages: Readonly<Record<RejectionReason, string>> = {
  malformed: 'it is not a valid invitation code (expected eight groups of four letters and digits)',
  mistyped: 'it contains a typo (the checksum does not match)',
  foreign: 'it belongs to another cluster',
  unknown: 'the invitation is unknown on this host and may be for another cluster',
  expired: 'it has expired',
  'used-up': 'it has reached its maximum number of uses',
  revoked: 'it was revoked',
};

export type CodeCheckResult =
  | { readonly invite: InviteRecord; readonly usesLeft: number }
  | { readonly refused: RejectionReason };

/** What a joining host presents: either the invitation code itself or the public key derived from it. */
export type PresentedCode = { readonly code: string } | { readonly codeKey: string };

/**
 * Validates an invitation code. `pendingUses` counts joins that are in progress but not recorded yet. The code's hash
 * is compared with every known invitation in constant time.
 */
export function checkCode(
  roster: RosterAccess,
  presented: PresentedCode,
  options: { readonly nowWallMs: number; readonly pendingUses?: (inviteId: string) => number },
): CodeCheckResult {
  const found = findInvite(roster, presented);
  if (typeof found === 'string') return { refused: found };
  if (found === null) return { refused: 'unknown' };
  if (isRevoked(roster, found)) return { refused: 'revoked' };
  if (found.expiresAt <= options.nowWallMs) return { refused: 'expired' };
  const usesLeft =
    found.uses - countInviteUses(roster, found.id) - (options.pendingUses?.(found.id) ?? 0);
  return usesLeft > 0 ? { invite: found, usesLeft } : { refused: 'used-up' };
}

/**
 * Finds the invitation for a code, even if it is no longer valid. Returns null if the invitation is unknown on this
 * host.
 */
export function findInvite(
  roster: RosterAccess,
  presented: PresentedCode,
): InviteRecord | CodeError | null {
  if ('codeKey' in presented) {
    const isIt = ({ codeKey }: InviteRecord): boolean =>
      codeKey !== undefined && hex(codeKey) === presented.codeKey;
    return roster.invites().find(isIt) ?? null;
  }
  const code = readCode((roster.authority()?.clusterId ?? '') as ClusterId, presented.code);
  if (typeof code === 'string') return code;
  const wanted = Buffer.from(codeHash(code), 'hex');
  let found: InviteRecord | null = null;
  for (const record of roster.invites()) {
    if (timingSafeEqual(Buffer.from(record.codeHash, 'hex'), wanted)) found = record;
  }
  return found;
}

/** Counts the hosts that were admitted with an invitation, including those that are no longer members. */
export function countInviteUses(
  roster: Pick<RosterAccess, 'membersEver'>,
  inviteId: string,
): number {
  return roster.membersEver().filter(({ record }) => record.invite === inviteId).length;
}

function isRevoked(roster: RosterAccess, invite: InviteRecord): boolean {
  const { id, issued } = invite;
  const isRemoved = (one: string): boolean => roster.isRemoved('invite', one) !== null;
  if (isRemoved(id) || isRemoved(grantOf(invite)?.record.id ?? id)) return true;
  return issued !== undefined && roster.isRemoved('member', hex(issued.by)) !== null;
}

export type InviteState = 'open' | 'expired' | 'used-up' | 'revoked';

export function inviteState(
  roster: RosterAccess,
  record: InviteRecord,
  nowWallMs: number,
): InviteState {
  if (isRevoked(roster, record)) return 'revoked';
  if (countInviteUses(roster, record.id) >= record.uses) return 'used-up';
  return record.expiresAt <= nowWallMs ? 'expired' : 'open';
}

/**
 * Creates a signature that proves possession of a code without revealing it. Returns null if the text is not a code for
 * this cluster.
 */
export function proofOfCode(
  text: string,
  proven: Parameters<typeof codeProofBytes>[0],
): Uint8Array | null {
  const code = readCode(proven.clusterId as ClusterId, text);
  return typeof code === 'string'
    ? null
    : deriveCodeKeys(code, 'host').sign(codeProofBytes(proven));
}

function codeHash(code: Uint8Array): string {
  return hex(systemCrypto.sha256(code));
}
