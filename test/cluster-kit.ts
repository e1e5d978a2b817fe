/**
 * Creates the signed records of a small cluster, as `init`, `login` and `join` would, but without passphrases or
 * certificates. It works with any Crypto implementation, so tests and the simulator need neither Argon2 nor X.509.
 */
import { hex } from '../crdt/ids.ts';
import type { ClusterId, HostId, NodeId, SessionId } from '../crdt/ids.ts';
import { consentBytes, seal } from '../crdt/records.ts';
import type { SignedBytes } from '../crdt/records.ts';
import type { EditSession } from '../daemon/node-api.ts';
import type { Crypto, KeyPair } from '../daemon/base/ports.ts';
import { sessionIdOf } from '../daemon/replication/access/session-entry.ts';

export interface KitHost {
  readonly node: NodeId;
  readonly host: HostId;
  readonly keys: KeyPair;
  readonly name: string;
}

export interface KitSession {
  readonly session: EditSession;
  readonly keys: KeyPair;
  readonly record: SignedBytes;
  readonly login: Uint8Array;
}

/** The keys and records that were generated when a real cluster was created. */
export interface Founded {
  readonly authority: KeyPair;
  readonly operator: KeyPair;
  readonly authorityRecord: SignedBytes;
  readonly operatorRecord: SignedBytes;
}

interface SessionOptions {
  readonly expiresAtWallMs?: number;
  /** The operator who logs in. Defaults to the first operator. */
  readonly operator?: KeyPair;
  /** Sessions with the same login name share one login. */
  readonly login?: string;
}

export class ClusterKit {
  readonly clusterId: ClusterId;
  readonly crypto: Crypto;
  readonly env: string;
  readonly authority: KeyPair;
  readonly operator: KeyPair;
  readonly authorityRecord: SignedBytes;
  readonly operatorRecord: SignedBytes;
  readonly #label: string;
  #sessions = 0;

  /** All keys are derived from the label, so the same label produces the same cluster. */
  constructor(
    crypto: Crypto,
    options: { readonly label?: string; readonly env?: string; readonly founded?: Founded } = {},
  ) {
    const { founded } = options;
    this.crypto = crypto;
    this.#label = options.label ?? 'kit';
    this.env = options.env ?? 'prod';
    this.authority = founded?.authority ?? this.#keys('authority');
    this.operator = founded?.operator ?? this.#keys('operator');
    this.clusterId = hex(crypto.sha256(this.authority.publicKey)).slice(0, 32) as ClusterId;
    this.authorityRecord = founded?.authorityRecord ?? this.#authorityRecord();
    this.operatorRecord = founded?.operatorRecord ?? this.#operatorRecord();
  }

  #authorityRecord(): SignedBytes {
    return seal(
      {
        kind: 'authority',
        v: 1,
        clusterId: this.clusterId,
        publicKey: this.authority.publicKey,
        name: 'kit',
        caCertificate: new Uint8Array(),
      },
      (bytes) => this.authority.sign(bytes),
    );
  }

  #operatorRecord(): SignedBytes {
    return seal(
      {
        kind: 'operator',
        v: 1,
        clusterId: this.clusterId,
        publicKey: this.operator.publicKey,
        name: 'admin',
        seq: 0,
        isFirst: true,
      },
      (bytes) => this.authority.sign(bytes),
    );
  }

  host(index: number): KitHost {
    const keys = this.#keys(`host ${index}`);
    const host = hex(
      this.crypto.sha256(new TextEncoder().encode(`${this.#label} id ${index}`)),
    ).slice(0, 32) as HostId;
    return { node: hex(keys.publicKey) as NodeId, host, keys, name: `h${index + 1}` };
  }

  /** Returns a member record signed by the cluster authority, like that of the first host in a real cluster. */
  member(host: KitHost, options: { roles?: readonly string[]; env?: string } = {}): SignedBytes {
    const consent = host.keys.sign(
      consentBytes({ clusterId: this.clusterId, hostId: host.host, hostKey: host.keys.publicKey }),
    );
    return seal(
      {
        kind: 'member',
        v: 1,
        clusterId: this.clusterId,
        hostKey: host.keys.publicKey,
        hostId: host.host,
        name: host.name,
        env: options.env ?? this.env,
        roles: [...(options.roles ?? [])],
        meta: {},
        consent,
        admittedAt: 0,
      },
      (bytes) => this.authority.sign(bytes),
    );
  }

  /** Returns the keys of an additional operator. */
  otherOperator(name: string): KeyPair {
    return this.#keys(`operator ${name}`);
  }

  /** Creates a login and a session under it. Each call returns a new session. */
  session(host: KitHost, options: SessionOptions = {}): KitSession {
    const number = this.#sessions++;
    return this.namedSession(host, `session ${number}`, options);
  }

  /** Returns the same session for the same name. For callers that number their sessions themselves. */
  namedSession(host: KitHost, name: string, options: SessionOptions = {}): KitSession {
    const expiresAt = options.expiresAtWallMs ?? 4_000_000_000_000;
    const operator = options.operator ?? this.operator;
    const login = this.#keys(`login ${options.login ?? name}`);
    const keys = this.#keys(`session ${name}`);
    const head = { v: 1, clusterId: this.clusterId };
    const loginRecord = seal(
      {
        ...head,
        kind: 'login',
        operator: operator.publicKey,
        loginKey: login.publicKey,
        expiresAt,
      },
      (bytes) => operator.sign(bytes),
    );
    const record = seal(
      {
        ...head,
        kind: 'session',
        login: loginRecord,
        sessionKey: keys.publicKey,
        host: host.host,
        startedAt: 0,
      },
      (bytes) => login.sign(bytes),
    );
    const id: SessionId = sessionIdOf(keys.publicKey, this.crypto);
    const session = { id, operator: 'admin', expiresAtWallMs: expiresAt };
    return { session, keys, record, login: login.publicKey };
  }

  #keys(name: string): KeyPair {
    return this.crypto.keyPair(
      this.crypto.sha256(new TextEncoder().encode(`${this.#label} ${name}`)),
    );
  }
}
