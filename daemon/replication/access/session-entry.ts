/** The replicated record of an operator's login session. */
import { hex, type HostId, type SessionId } from '../../../crdt/ids.ts';
import {
  openAs,
  type Opened,
  type OperatorRecord,
  type SignedBytes,
} from '../../../crdt/records.ts';
import { invariant } from '../../base/errors.ts';
import type { Crypto } from '../../base/ports.ts';

export interface SessionEntry {
  readonly id: SessionId;
  readonly signed: SignedBytes;
  readonly operatorKey: string;
  readonly loginKey: string;
  readonly sessionKey: Uint8Array;
  readonly host: HostId;
  readonly expiresAtWallMs: number;
  readonly person?: string;
}

/** Returns the name under which an operator acts. A member of a group appears as 'PERSON (OPERATOR)'. */
export function signerName(
  { name, group }: Pick<OperatorRecord, 'name' | 'group'>,
  { person = 'unknown' }: { readonly person?: string | undefined } = {},
): string {
  return group === undefined ? name : `${person} (${name})`;
}

export function sessionIdOf(sessionKey: Uint8Array, crypto: Crypto): SessionId {
  return hex(crypto.sha256(sessionKey)).slice(0, 32) as SessionId;
}

export function sessionEntryOf(id: SessionId, { record, signed }: Opened<'session'>): SessionEntry {
  const login = openAs('login', record.login);
  invariant(login !== null, 'a verified session must contain its login');
  const { operator, loginKey, expiresAt, person } = login.record;
  return {
    id,
    signed,
    operatorKey: hex(operator),
    loginKey: hex(loginKey),
    // Copy the key, because a view into the record would keep the whole record in memory.
    sessionKey: Uint8Array.from(record.sessionKey),
    host: record.host as HostId,
    expiresAtWallMs: expiresAt,
    ...(person !== undefined && { person }),
  };
}
