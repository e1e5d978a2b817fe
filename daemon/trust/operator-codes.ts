/**
 * Operator codes, which are used to add operators. An admin creates a code, and the recipient redeems it on any host
 * and chooses a passphrase that the admin never sees. The code acts as a key that can sign only one thing: an operator
 * record with the permissions that the admin granted.
 *
 * Used and expired codes are revoked by the next daemon on which an admin is logged in.
 */
import { hex, type ClusterId, type SessionId } from '../../crdt/ids.ts';
import { seal, type OperatorRecord, type SignedBytes } from '../../crdt/records.ts';
import { ClusterError } from '../base/errors.ts';
import type { KeyPair } from '../base/ports.ts';
import { systemRandom } from '../base/random.ts';
import { codeBytes, deriveCodeKeys, readCode, writeCode, type CodeError } from './codes.ts';
import type { RosterAccess } from './roster-access.ts';

export type OperatorPermissions = NonNullable<OperatorRecord['rights']>;

export function createOperatorCode(options: {
  readonly clusterId: ClusterId;
  readonly name: string;
  readonly rights: OperatorPermissions;
  readonly expiresAtWallMs: number;
  /** The session of the admin who creates the code. */
  readonly session: SessionId;
  readonly sign: (bytes: Uint8Array) => Uint8Array;
}): { readonly code: string; readonly record: SignedBytes } {
  const code = systemRandom.bytes(codeBytes);
  const record = seal(
    {
      kind: 'operator',
      v: 1,
      clusterId: options.clusterId,
      publicKey: deriveCodeKeys(code, 'operator').publicKey,
      name: options.name,
      seq: 0,
      isFirst: false,
      isInvitation: true,
      expiresAt: options.expiresAtWallMs,
      rights: options.rights,
      signedBy: options.session,
    },
    options.sign,
  );
  return { code: writeCode(options.clusterId, code), record };
}

const rejectionMessages: Readonly<
  Record<CodeError | 'unknown' | 'expired' | 'used-up' | 'revoked' | 'name-taken', string>
> = {
  malformed: 'it is not a valid operator code (expected eight groups of four letters and digits)',
  mistyped: 'it contains a typo (the checksum does not match)',
  foreign: 'it belongs to another cluster',
  unknown: 'it is unknown on this host',
  expired: 'it has expired',
  'used-up': 'it has already been used',
  revoked: 'it has already been used, revoked or replaced by a newer code',
  'name-taken': 'an operator with that name already exists',
};

/** Validates a one-time code that invites a new operator, and returns its record and keys. Throws OPERATOR_CODE_REFUSED. */
export function openOperatorCode(
  roster: RosterAccess,
  text: string,
  nowWallMs: number,
): { readonly invitation: OperatorRecord; readonly keys: KeyPair } {
  const refuse = (refusal: keyof typeof rejectionMessages): never => {
    throw new ClusterError('OPERATOR_CODE_REFUSED', {
      reason: rejectionMessages[refusal],
      refusal,
    });
  };
  const code = readCode((roster.authority()?.clusterId ?? '') as ClusterId, text);
  if (typeof code === 'string') return refuse(code);
  const keys = deriveCodeKeys(code, 'operator');
  const key = hex(keys.publicKey);
  const invitation = roster.operatorCodes().find(({ publicKey }) => hex(publicKey) === key);
  if (invitation === undefined)
    return refuse(roster.isRemoved('operator', key) === null ? 'unknown' : 'revoked');
  if (isUsed(roster, invitation)) return refuse('used-up');
  if ((invitation.expiresAt ?? 0) <= nowWallMs) return refuse('expired');
  if (roster.operators().some(({ name }) => name === invitation.name)) return refuse('name-taken');
  return { invitation, keys };
}

/** Whether an operator can still enroll with this code. Used and expired codes stay in the roster until they are revoked. */
export function isCodeOpen(roster: RosterAccess, code: OperatorRecord, nowWallMs: number): boolean {
  // `isUsed` sees only an operator's newest record, which a later login may have signed.
  const isTaken = roster.operators().some(({ name }) => name === code.name);
  return !isTaken && !isUsed(roster, code) && (code.expiresAt ?? 0) > nowWallMs;
}

function isUsed(roster: RosterAccess, { publicKey }: OperatorRecord): boolean {
  const key = hex(publicKey);
  // An invitation code still counts as used after the operator who redeemed it is removed. Otherwise they could use it
  // to regain access.
  return roster
    .operatorsEver()
    .some(({ signedBy = '' }) => roster.session(signedBy as SessionId)?.operatorKey === key);
}
