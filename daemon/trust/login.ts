/**
 * Logins and sessions, which turn an operator's encrypted key into temporary permission to sign on this host.
 *
 * The operator's key is decrypted only long enough to certify a random login key. The login key is stored in the
 * volatile run directory (mode 0600) for at most `loginMsMax`, so that a daemon restart needs no passphrase. Each login
 * and each daemon start creates a new in-memory session key, certified by the login key. This ensures that two
 * processes never share an Automerge actor, even after a crash or a disk restore.
 *
 * On logout or expiry, the login's last session signs a revocation that lists what the login has signed, which makes
 * any copy of its key useless. A read-only login over HTTPS leaves no record, and its key exists only in memory.
 */
import { hex, type ClusterId, type HostId, type SessionId } from '../../crdt/ids.ts';
import { seal, type OperatorRecord, type SignedBytes } from '../../crdt/records.ts';
import { defaultConfig } from '../base/config.ts';
import { systemCrypto } from '../base/crypto.ts';
import { ClusterError } from '../base/errors.ts';
import type { EditSession } from '../node-api.ts';
import type { KeyPair } from '../base/ports.ts';
import { systemRandom } from '../base/random.ts';
import { createLoginRevocation, createRevocation } from './revocations.ts';
import { sessionIdOf } from './identity.ts';
import { dropLogin, readLogins, removeLogins, writeLogin } from './login-files.ts';
import type { Login, LoginFiles } from './login-files.ts';
import { openOperatorCode } from './operator-codes.ts';
import { createOperator, unlockOperator } from './operators.ts';
import { assertStrongPassphrase } from './passphrase.ts';

export const loginMsMax = defaultConfig.sessionMaxMs;
/** The maximum number of sessions per daemon. Beyond this, the oldest HTTPS login is closed. */
const sessionsMax = 1_000;
/**
 * The maximum number of sessions to remember that were closed because one of their edits could not be written, for
 * example on a full disk.
 */
const retiredMax = 64;

/** Generates a random login key and signs it with the operator's key. `operatorKeys` can be discarded afterward. */
export function createLogin(options: {
  readonly clusterId: ClusterId;
  readonly operator: string;
  readonly operatorKeys: KeyPair;
  readonly nowWallMs: number;
  /** The lifetime of the login. `loginMsMax` is both the default and the maximum. */
  readonly forMs?: number;
  /** Set if the operator stands for a group, of which this person is a member. */
  readonly person?: string;
}): Login {
  const seed = systemRandom.bytes(32);
  const expiresAt = options.nowWallMs + Math.min(options.forMs ?? loginMsMax, loginMsMax);
  const record = seal(
    {
      kind: 'login',
      v: 1,
      clusterId: options.clusterId,
      operator: options.operatorKeys.publicKey,
      loginKey: systemCrypto.keyPair(seed).publicKey,
      expiresAt,
      ...(options.person !== undefined && { person: options.person }),
    },
    (bytes) => options.operatorKeys.sign(bytes),
  );
  return {
    operator: options.operator,
    operatorKey: options.operatorKeys.publicKey,
    seed,
    record,
    expiresAtWallMs: expiresAt,
  };
}

/** A session whose private key is held by this process. */
export interface LocalSession {
  readonly session: EditSession;
  readonly keys: KeyPair;
  /** True for a login that is stored on this host and used by the Unix socket; false for logins over HTTPS. */
  readonly isKept: boolean;
  /**
   * Whether this is an additional session, such as a browser's, under an existing login. Closing it does not end the
   * login.
   */
  readonly isBeside: boolean;
}

interface KeyringOptions {
  readonly clusterId: ClusterId;
  readonly host: HostId;
  readonly wallMs: () => number;
  readonly onEnd?: (held: LocalSession, isLoginOver: boolean) => void;
  /** Whether the session has been revoked by someone else, on any host. */
  readonly isEnded?: (id: SessionId) => boolean;
}

/**
 * Holds the private keys of this process's sessions. The keys never leave this class; `EditSession` carries only the
 * session ID.
 */
export class SessionKeyring {
  readonly #held = new Map<SessionId, LocalSession>();
  readonly #options: KeyringOptions;

  constructor(options: KeyringOptions) {
    this.#options = options;
  }

  /**
   * Opens a new session for a login. The returned `record` must be stored before anything that the session signs.
   * Throws BUSY.
   */
  open(
    login: Login,
    { isKept, isBeside = false }: { isKept: boolean; isBeside?: boolean },
  ): { session: EditSession; record: SignedBytes } {
    this.#prune();
    this.#evictIfFull();
    const keys = systemCrypto.keyPair(systemRandom.bytes(32));
    const loginKeys = systemCrypto.keyPair(login.seed);
    const record = seal(
      {
        kind: 'session',
        v: 1,
        clusterId: this.#options.clusterId,
        login: login.record,
        sessionKey: keys.publicKey,
        host: this.#options.host,
        startedAt: Math.min(this.#options.wallMs(), login.expiresAtWallMs),
      },
      (bytes) => loginKeys.sign(bytes),
    );
    const session: EditSession = {
      id: sessionIdOf(keys.publicKey),
      operator: login.operator,
      expiresAtWallMs: login.expiresAtWallMs,
      ...(login.account !== undefined && { account: login.account }),
    };
    this.#held.set(session.id, { session, keys, isKept, isBeside });
    return { session, record };
  }

  /** Signs with the session's key. Throws LOGIN_REQUIRED if the session is closed, expired or unknown to this process. */
  sign(id: SessionId, bytes: Uint8Array): Uint8Array {
    const held = this.#held.get(id);
    if (held === undefined || this.get(id) === null)
      throw new ClusterError('LOGIN_REQUIRED', { action: 'signing' });
    return held.keys.sign(bytes);
  }

  /** Whether closing this session leaves its login and the login's other sessions valid. */
  endsAlone(id: SessionId): boolean {
    return this.#held.get(id)?.isBeside === true;
  }

  /** Returns the session, or null if it is closed, expired or unknown to this process. */
  get(id: SessionId): EditSession | null {
    const session = this.#held.get(id)?.session;
    return session === undefined || this.#isOver(session) ? null : session;
  }

  #isOver({ id, expiresAtWallMs }: EditSession): boolean {
    return expiresAtWallMs <= this.#options.wallMs() || this.#options.isEnded?.(id) === true;
  }

  /**
   * Returns the session used for requests on the Unix socket: that of `operator`, or else of the operator who logged in
   * last.
   */
  current(operator?: string): EditSession | null {
    this.#prune();
    const kept = [...this.#held.values()].flatMap((held) => (held.isKept ? held.session : []));
    return kept.findLast((one) => operator === undefined || one.operator === operator) ?? null;
  }

  list(): readonly EditSession[] {
    this.#prune();
    return [...this.#held.values()].map((held) => held.session);
  }

  /** Closes a session. `isLoginOver` is false if another session of the same login will replace it. */
  close(id: SessionId, isLoginOver = true): void {
    const held = this.#held.get(id);
    if (held === undefined) return;
    this.#held.delete(id);
    this.#options.onEnd?.(held, isLoginOver);
  }

  /**
   * Closes the Unix socket sessions of one operator, or of all operators if null. Returns the names of the affected
   * operators.
   */
  closeKept(operator: string | null): readonly string[] {
    const names = new Set<string>();
    for (const [id, held] of this.#held) {
      if (!held.isKept || (operator !== null && held.session.operator !== operator)) continue;
      names.add(held.session.operator);
      this.close(id);
    }
    return [...names];
  }

  /** At the session limit, closes the oldest HTTPS login. Unix socket sessions are never evicted. */
  #evictIfFull(): void {
    if (this.#held.size < sessionsMax) return;
    const oldest = [...this.#held.values()].find((held) => !held.isKept);
    if (oldest === undefined)
      throw new ClusterError('BUSY', { max: sessionsMax, what: 'sessions' });
    this.close(oldest.session.id);
  }

  #prune(): void {
    for (const [id, { session }] of this.#held) if (this.#isOver(session)) this.close(id);
  }
}

/** Handles login and logout on this host, and manages the resulting sessions. */
export class Logins {
  readonly sessions: SessionKeyring;
  readonly #options: LoginsOptions;
  #hasRetired = false;
  readonly #retired = new Set<SessionId>();
  readonly #onUnlock = new Set<(seed: Uint8Array) => Promise<void>>();

  constructor(options: LoginsOptions) {
    this.#options = options;
    this.sessions = new SessionKeyring({
      ...options,
      onEnd: (held, isLoginOver) => {
        if (isLoginOver) {
          const loginKey = options.roster.session(held.session.id)?.loginKey ?? '';
          if (held.isKept) dropLogin(options.runDir, held.session.operator, loginKey);
          this.#publishRevocation(held);
        }
        // Notify listeners before the session is forgotten, because they still need to look up its operator.
        options.onEnd?.();
        options.roster.forget(held.session.id);
      },
      isEnded: (id) => options.roster.endOf(id) !== null,
    });
  }

  #publishRevocation({ session, keys, isKept, isBeside }: LocalSession): void {
    const { roster, log } = this.#options;
    const known = roster.session(session.id);
    const isReplicated = isKept || roster.sessions().some(({ id }) => id === session.id);
    if (known === null || !isReplicated || roster.endOf(session.id) !== null) return;
    const reason = `the login of ${session.operator} has ended`;
    const sign = (bytes: Uint8Array): Uint8Array => keys.sign(bytes);
    const ending = { by: session.id, reason, sign };
    const end = isBeside
      ? createRevocation(roster, { subject: 'session', id: session.id }, ending)
      : createLoginRevocation(roster, known, ending);
    const outcome = roster.add(end);
    if ('reason' in outcome) log.warn('login.end-not-told', { reason: outcome.reason });
  }

  /**
   * Stops a session from signing again after one of its signed edits was lost to a full disk. A stored login gets a new
   * session on next use; an HTTPS login is closed.
   */
  retire(id: SessionId): void {
    this.#retired.add(id);
    const [oldest] = this.#retired;
    if (this.#retired.size > retiredMax && oldest !== undefined) this.#retired.delete(oldest);
    this.sessions.close(id, false);
    this.#hasRetired = true;
  }

  /**
   * Whether a session created on this host has closed. A session that was disabled after a failed disk write still
   * counts as open, so that its pending requests report the disk error instead of a login error.
   */
  isOver(id: SessionId): boolean {
    return this.sessions.get(id) === null && !this.#retired.has(id);
  }

  /**
   * Returns the session used for requests on the Unix socket: that of `operator`, or else of the operator who logged in
   * last.
   */
  current(operator?: string): EditSession | null {
    if (this.#hasRetired) {
      this.#hasRetired = false;
      for (const login of readLogins(this.#options).live)
        if (this.sessions.current(login.operator) === null) this.#open(login, { isKept: true });
    }
    return this.sessions.current(operator);
  }

  /** Opens a new session for every stored login that is still valid, and returns their number. Called at daemon startup. */
  resume(): number {
    const { live, expired } = readLogins(this.#options);
    for (const login of live) this.#open(login, { isKept: true });
    // Revoke logins that expired or were ended by a reboot while the daemon was down, because other hosts do not know
    // about that yet.
    for (const login of expired) this.sessions.close(this.#open(login, { isKept: true }).id);
    return live.length;
  }

  /**
   * Logs in by decrypting the operator's key. Throws LOGIN_REFUSED, BUSY, or INVALID if there are several operators and
   * none was specified.
   */
  async login(request: {
    readonly operator: string | null;
    readonly passphrase: string;
    /** Whether to store the login and use it for the local socket. False over HTTPS, where logins exist only in memory. */
    readonly isKept: boolean;
    /** Throws to refuse the login, before the key is used for anything else. */
    readonly verify?: (seed: Uint8Array, record: OperatorRecord) => void;
  }): Promise<EditSession> {
    const { name, keys } = await unlockOperator(this.#options.roster, request, (seed, record) => {
      request.verify?.(seed, record);
      return this.unlocked(seed);
    });
    return this.begin(this.#createLogin(name, keys), request.isKept);
  }

  /**
   * Lets a listener use the private key of an operator or the recovery key while it is decrypted. The listener must not
   * keep the key or reject. Returns a function that unsubscribes it.
   */
  onUnlock(listener: (seed: Uint8Array) => Promise<void>): () => void {
    this.#onUnlock.add(listener);
    return () => void this.#onUnlock.delete(listener);
  }

  async unlocked(seed: Uint8Array): Promise<void> {
    for (const listener of this.#onUnlock) await listener(seed);
  }

  /**
   * Redeems the one-time code that invites a new operator, sets their passphrase and logs them in. Throws
   * OPERATOR_CODE_REFUSED, PASSPHRASE_WEAK or BUSY.
   */
  async enter(request: {
    readonly code: string;
    readonly passphrase: string;
    readonly isKept: boolean;
  }): Promise<EditSession> {
    const { clusterId, roster, wallMs } = this.#options;
    const { invitation, keys } = openOperatorCode(roster, request.code, wallMs());
    const { name, rights = [] } = invitation;
    assertStrongPassphrase(request.passphrase, [name]);
    const session = this.#open(this.#createLogin(name, keys), { isKept: false });
    try {
      const made = await createOperator({
        clusterId,
        name,
        passphrase: request.passphrase,
        isFirst: false,
        rights,
        signedBy: session.id,
        sign: (bytes) => this.sessions.sign(session.id, bytes),
      });
      // Check the one-time code again, because someone else may have used it during the slow key derivation.
      openOperatorCode(roster, request.code, wallMs());
      const added = roster.add(made.record);
      if ('reason' in added)
        throw new ClusterError('OPERATOR_CODE_REFUSED', { reason: added.reason });
      return this.begin(this.#createLogin(name, made.keys), request.isKept);
    } finally {
      this.sessions.close(session.id);
    }
  }

  /** Activates a login that was created elsewhere, such as by `init`, which already has the operator's key. */
  begin(login: Login, isKept = true): EditSession {
    if (isKept) writeLogin(this.#options, login);
    return this.#open(login, { isKept });
  }

  /**
   * Opens an additional session for a browser under a login stored on this host, so that no passphrase is needed. The
   * browser gets its own key, and logging out there revokes only that key. Revoking the login closes the browser's
   * session too. Returns null if the login is no longer valid.
   */
  openBrowserSession(loginKey: string): EditSession | null {
    const login = readLogins(this.#options).live.find(
      ({ seed }) => hex(systemCrypto.keyPair(seed).publicKey) === loginKey,
    );
    return login === undefined ? null : this.#open(login, { isKept: false, isBeside: true });
  }

  /**
   * Logs out one operator, or all operators on this host if null, and returns their names. Browser sessions opened from
   * these logins close too. Separate logins over HTTPS are not affected.
   */
  logout(operator: string | null): readonly string[] {
    const names = new Set(this.sessions.closeKept(operator));
    for (const name of removeLogins(this.#options.runDir, operator)) names.add(name);
    return [...names].toSorted();
  }

  #createLogin(operator: string, operatorKeys: KeyPair): Login {
    const { clusterId, wallMs } = this.#options;
    return createLogin({ clusterId, operator, operatorKeys, nowWallMs: wallMs() });
  }

  #open(login: Login, how: { isKept: boolean; isBeside?: boolean }): EditSession {
    const { session, record } = this.sessions.open(login, how);
    const added = this.#options.roster.meet(record, { isGuest: false });
    if (added.kind === 'rejected' || added.kind === 'parked') {
      this.sessions.close(session.id);
      throw new ClusterError(
        'LOGIN_REFUSED',
        { operator: login.operator },
        new Error(added.reason),
      );
    }
    return session;
  }
}

export interface LoginsOptions extends LoginFiles {
  readonly host: HostId;
  readonly onEnd?: () => void;
}
