/**
 * Builds the member record for a joining host: chooses its name and roles, and verifies that it owns its key and knows
 * the invitation code.
 */
import { unhex, type ClusterId } from '../../crdt/ids.ts';
import { codeProofBytes, consentBytes, nameSchema, seal } from '../../crdt/records.ts';
import type { InviteRecord, MemberRecord, SignedBytes } from '../../crdt/records.ts';
import { systemCrypto } from '../base/crypto.ts';
import { ClusterError } from '../base/errors.ts';
import type { KeyPair } from '../base/ports.ts';
import { proofOfCode } from './invites.ts';
import type { JoinRequest } from './join-wire.ts';
import type { RosterAccess } from './roster-access.ts';
import { fromBase64 } from './text-forms.ts';
import { hasConsent } from '../replication/access/record-verifier.ts';

export interface MemberRecordOptions {
  readonly clusterId: ClusterId;
  readonly roster: RosterAccess;
  readonly hostKeys: KeyPair;
  readonly nowWallMs: number;
  /** Whether a quorum of hosts has counted this use of the invitation. */
  readonly isAgreed: boolean;
}

/** Validates a join request and signs the new host's member record. Throws JOIN_REFUSED. */
export function createMemberRecord(
  request: JoinRequest,
  invite: InviteRecord,
  options: MemberRecordOptions,
): SignedBytes {
  const { clusterId, roster, hostKeys, nowWallMs, isAgreed } = options;
  if (invite.issued !== undefined && !isAgreed)
    throw refused(
      'a rented machine can join only while the cluster has a quorum',
      'try again later',
    );
  assertFreeId(roster, request, invite);
  const hostKey = unhex(request.hostKey) as Uint8Array;
  const host = { clusterId, hostId: request.hostId, hostKey };
  const consent = fromBase64(request.consent);
  assertConsent({ ...host, invite: invite.id, consent });
  const record: MemberRecord = {
    kind: 'member',
    v: 1,
    clusterId,
    hostKey,
    hostId: request.hostId,
    name: chooseHostName(roster, request, invite),
    env: invite.env,
    roles: chooseRoles(request, invite),
    meta: { ...invite.meta },
    ...(Object.keys(request.meta).length === 0 ? {} : { ownMeta: request.meta }),
    invite: invite.id,
    admittedBy: hostKeys.publicKey,
    consent,
    ...(invite.codeKey === undefined ? {} : { proof: verifiedCodeProof(request, invite, host) }),
    ...(isAgreed ? { isAgreed } : {}),
    admittedAt: nowWallMs,
  };
  return seal(record, (bytes) => hostKeys.sign(bytes));
}

/** Verifies that the host owns its key. */
export function assertConsent(member: Parameters<typeof hasConsent>[0]): void {
  if (!hasConsent(member, systemCrypto))
    throw refused('the host could not prove ownership of its key', 'try joining again');
}

/**
 * Rejects a join request that reuses the host ID of a former member, because the new host would inherit that member's
 * settings, including its roles.
 */
function assertFreeId(
  roster: RosterAccess,
  { hostId }: JoinRequest,
  { hostName }: InviteRecord,
): void {
  const previous = roster.membersEver().find(({ host }) => host === hostId);
  if (previous === undefined || previous.record.name === hostName) return;
  const { name } = previous.record;
  throw refused(
    `this host ID was used by ${name}, which is no longer a member`,
    `run \`trellis leave --force\` on the host to get a new ID, or invite it under its old name with \`trellis invite --host-name ${name}\``,
  );
}

/**
 * Returns the verified proof that the host knows the invitation code. A host running the first release sends the code
 * itself, so the proof is created here.
 */
function verifiedCodeProof(
  request: JoinRequest,
  { id: invite, codeKey }: InviteRecord,
  host: Parameters<typeof consentBytes>[0],
): Uint8Array {
  const given = request.proof === undefined ? null : fromBase64(request.proof);
  const made = given ?? proofOfCode(request.code ?? '', { ...host, invite });
  const proof = made ?? new Uint8Array();
  if (systemCrypto.verify(codeKey ?? host.hostKey, codeProofBytes({ ...host, invite }), proof))
    return proof;
  throw refused('the host could not prove that it has the invitation code', 'try joining again');
}

/**
 * Chooses the host name: the one in the invitation, or else the requested one. If the requested name is taken, four
 * digits of the host ID are appended.
 */
function chooseHostName(roster: RosterAccess, request: JoinRequest, invite: InviteRecord): string {
  const wanted = invite.hostName ?? request.name;
  if (!nameSchema.safeParse(wanted).success) {
    throw refused(
      `${JSON.stringify(wanted)} is not a valid host name (use lowercase letters, digits and -)`,
      'choose another name with --name',
    );
  }
  const isTaken = (name: string): boolean =>
    roster.membersEver().some(
      ({ record, node }) =>
        record.name === name &&
        // Each environment numbers its rented hosts.
        (invite.issued === undefined || record.env === invite.env) &&
        roster.isRemoved('member', node) === null,
    );
  if (!isTaken(wanted)) return wanted;
  if (invite.hostName !== undefined)
    throw refused(
      `a host named ${wanted} already exists`,
      `if you reinstalled that host, run \`trellis host remove ${wanted}\` first; otherwise invite the new host under another name`,
    );
  const numbered = `${wanted.slice(0, 58)}-${request.hostId.slice(0, 4)}`;
  return isTaken(numbered) ? `h-${request.hostId}` : numbered;
}

/** Chooses the host's roles. A host may request a subset of the invitation's roles, but no others. */
function chooseRoles(request: JoinRequest, invite: InviteRecord): string[] {
  if (request.roles.length === 0) return [...invite.roles];
  const others = request.roles.filter((role) => !invite.roles.includes(role));
  if (others.length === 0) return [...new Set(request.roles)].toSorted();
  throw refused(
    `the invitation does not allow role ${others.join(', ')}`,
    'get an invitation created with --role, or add roles after joining with `trellis role add`',
  );
}

export function refused(reason: string, todo: string): ClusterError {
  return new ClusterError('JOIN_REFUSED', { reason, todo });
}
