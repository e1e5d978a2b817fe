/**
 * An access token is an operator whose private key is the token itself. A host turns it into an ordinary login, so
 * signing, the history and revocation work as they do for people. See ADR 50.
 */
import { hex, type ClusterId, type SessionId } from '../../crdt/ids.ts';
import { systemCrypto } from '../base/crypto.ts';
import { ClusterError } from '../base/errors.ts';
import type { EditSession } from '../node-api.ts';
import type { OperatorRecord } from '../../crdt/records.ts';
import type { Clock, KeyPair } from '../base/ports.ts';
import { signerName } from '../replication/access/session-entry.ts';
import { createLogin, type Logins } from './login.ts';
import type { RosterAccess } from './roster-access.ts';
import { parseToken } from './token-text.ts';

/** A login is replaced this long before it expires, so that it outlasts the command that it starts. */
const renewMs = 4 * 3_600_000;

export class AccessTokens {
  /** Called with the public key of every token that is accepted. */
  onUse: (key: string) => void = () => {};
  readonly #sessions = new Map<string, SessionId>();
  readonly #roster: RosterAccess;
  readonly #logins: Logins;
  readonly #clock: Clock;

  constructor(roster: RosterAccess, logins: Logins, clock: Clock) {
    this.#roster = roster;
    this.#logins = logins;
    this.#clock = clock;
  }

  /** Throws TOKEN_REFUSED. */
  sessionOf(token: string): EditSession {
    const { record, operatorKeys } = this.#operatorOf(token);
    if (record.group !== undefined)
      refuse('it belongs to a group, whose members log in through the issuer');
    const key = hex(operatorKeys.publicKey);
    const nowWallMs = this.#clock.wallMs();
    const { name: operator, expiresAt = Infinity } = record;
    if (expiresAt <= nowWallMs)
      refuse(`${operator} expired at ${new Date(expiresAt).toISOString()}`);
    this.onUse(key);
    const known = this.#logins.sessions.get(this.#sessions.get(key) ?? ('' as SessionId));
    if (known && known.expiresAtWallMs >= Math.min(expiresAt, nowWallMs + renewMs)) return known;
    const clusterId = record.clusterId as ClusterId;
    const forMs = expiresAt - nowWallMs;
    const login = createLogin({ clusterId, operator, operatorKeys, nowWallMs, forMs });
    const session = this.#logins.begin(login, false);
    this.#sessions.set(key, session.id);
    return session;
  }

  /** Logs in a person for whom the issuer has vouched, with the token of their group. Throws TOKEN_REFUSED. */
  sessionOfPerson(token: string, group: string, person: string): EditSession {
    const { record, operatorKeys } = this.#operatorOf(token);
    if (record.group !== group) refuse(`it does not belong to the group ${group}`);
    const login = createLogin({
      clusterId: record.clusterId as ClusterId,
      operator: signerName(record, { person }),
      operatorKeys,
      nowWallMs: this.#clock.wallMs(),
      person,
    });
    return this.#logins.begin({ ...login, account: record.name }, false);
  }

  #operatorOf(token: string): { readonly record: OperatorRecord; readonly operatorKeys: KeyPair } {
    const { seed } = parseToken(token) ?? refuse('it is incomplete or mistyped');
    const operatorKeys = systemCrypto.keyPair(seed);
    const key = hex(operatorKeys.publicKey);
    if (this.#roster.isRemoved('operator', key) !== null) refuse('it was revoked');
    const record = this.#roster.operators().find(({ publicKey }) => hex(publicKey) === key);
    if (record?.isToken !== true) refuse('this cluster does not know it');
    return { record, operatorKeys };
  }
}

function refuse(reason: string): never {
  throw new ClusterError('TOKEN_REFUSED', { reason });
}
