/**
 * Stores active logins in the run directory, one file per operator with mode 0600, so that operators need not reenter
 * their passphrase after a daemon restart.
 */
import { join } from 'node:path';
import { readdirSync, rmSync } from 'node:fs';
import { hex, unhex, type ClusterId } from '../../crdt/ids.ts';
import { equalBytes } from '../../crdt/codec.ts';
import { openAs, signedBytes, type Opened, type SignedBytes } from '../../crdt/records.ts';
import { defaultConfig } from '../base/config.ts';
import { systemCrypto } from '../base/crypto.ts';
import { reasonOf } from '../base/errors.ts';
import type { Log } from '../base/ports.ts';
import type { RosterAccess } from './roster-access.ts';
import { writeSecretFile } from './secret-file.ts';
import { readIfExists } from '../store/durable.ts';
import { base64, fromBase64 } from './text-forms.ts';
import { unlessGone } from '../base/system-calls.ts';

/** The maximum number of login files read at startup. Any others are ignored. */
const loginFilesMax = 100;

/**
 * An operator's active login, including its private key. Anyone who has `seed` can act as the operator until the login
 * expires.
 */
export interface Login {
  /** See `EditSession`. Such a login is never stored. */
  readonly account?: string;
  readonly operator: string;
  readonly operatorKey: Uint8Array;
  readonly seed: Uint8Array;
  /** The login record, signed with the operator's key. */
  readonly record: SignedBytes;
  readonly expiresAtWallMs: number;
}

export interface LoginFiles {
  readonly runDir: string;
  /** The kernel's boot ID, if known. It makes logins expire on reboot even if the run directory is on a persistent disk. */
  readonly bootId?: string;
  readonly clusterId: ClusterId;
  readonly roster: RosterAccess;
  readonly wallMs: () => number;
  readonly log: Log;
}

function loginPath(runDir: string, operator: string): string {
  return join(runDir, `login-${operator}.json`);
}

export function writeLogin({ runDir, clusterId, bootId = '' }: LoginFiles, login: Login): void {
  const content = {
    v: 1,
    clusterId,
    operator: login.operator,
    boot: bootId,
    seed: hex(login.seed),
    record: base64(login.record),
  };
  writeSecretFile(loginPath(runDir, login.operator), `${JSON.stringify(content)}\n`);
}

/** Deletes the login file of one operator, or of all operators if null. Returns the names of the affected operators. */
export function removeLogins(runDir: string, operator: string | null): readonly string[] {
  const names = loginFiles(runDir).filter((name) => operator === null || name === operator);
  for (const name of names) rmSync(loginPath(runDir, name), { force: true });
  return names;
}

/** Deletes a login's file, unless a newer login by the same operator has replaced it. */
export function dropLogin(runDir: string, operator: string, loginKey: string): void {
  const path = loginPath(runDir, operator);
  const content = readLoginJson(path);
  const seed = typeof content === 'string' ? null : unhex(String(content['seed']));
  if (seed?.length !== 32 || hex(systemCrypto.keyPair(seed).publicKey) !== loginKey) return;
  rmSync(path, { force: true });
}

function loginFiles(runDir: string): readonly string[] {
  return unlessGone(() => readdirSync(runDir), [])
    .map((name) => /^login-([a-z0-9-]{1,63})\.json$/.exec(name)?.[1])
    .filter((name) => name !== undefined)
    .toSorted()
    .slice(0, loginFilesMax);
}

/** Reads all login files, and deletes those that are expired, corrupt or from another cluster. */
export function readLogins(files: LoginFiles): {
  readonly live: readonly Login[];
  readonly expired: readonly Login[];
} {
  const { runDir, bootId = '', wallMs, log } = files;
  const live: Login[] = [];
  const expired: Login[] = [];
  for (const name of loginFiles(runDir)) {
    const path = loginPath(runDir, name);
    const content = readLoginJson(path);
    const login = parseLogin(content, files);
    if (typeof login === 'string') {
      log.info('login.dropped', { operator: name, reason: login });
      rmSync(path, { force: true });
    } else if (login.expiresAtWallMs <= wallMs() || isFromOtherBoot(content, bootId)) {
      expired.push(login);
      rmSync(path, { force: true });
    } else {
      live.push(login);
    }
  }
  return { live, expired };
}

function isFromOtherBoot(content: LoginJson, bootId: string): boolean {
  const boot = typeof content === 'string' ? undefined : content['boot'];
  return typeof boot === 'string' && boot !== '' && bootId !== '' && boot !== bootId;
}

/** Parses and verifies a login file. Returns the login, or the reason why it is invalid. */
function parseLogin(content: LoginJson, context: LoginFiles): Login | string {
  if (typeof content === 'string') return content;
  if (content['clusterId'] !== context.clusterId) return 'the saved login is for another cluster';
  const seed = unhex(String(content['seed']));
  const opened = openAs('login', fromBase64(String(content['record'])));
  if (seed?.length !== 32 || opened === null) return 'damaged';
  const reason = loginProblem(opened, context);
  if (reason !== null) return reason;
  if (!equalBytes(systemCrypto.keyPair(seed).publicKey, opened.record.loginKey))
    return 'the saved private key does not belong to this login';
  const operator = context.roster
    .operators()
    .find(({ publicKey }) => equalBytes(publicKey, opened.record.operator));
  if (operator === undefined) return 'operator no longer exists';
  return {
    operator: operator.name,
    operatorKey: opened.record.operator,
    seed,
    record: opened.signed,
    expiresAtWallMs: opened.record.expiresAt,
  };
}

/** The content of a login file, or an error message if it is not JSON. */
type LoginJson = Record<string, unknown> | string;

function readLoginJson(path: string): LoginJson {
  const bytes = readIfExists(path);
  try {
    return (JSON.parse(String(bytes)) ?? {}) as Record<string, unknown>;
  } catch (error) {
    return `invalid JSON: ${reasonOf(error)}`;
  }
}

function loginProblem(login: Opened<'login'>, context: LoginFiles): string | null {
  const { expiresAt, operator, loginKey } = login.record;
  if (expiresAt > context.wallMs() + defaultConfig.sessionMaxMs)
    return 'login is valid for longer than the allowed maximum';
  if (context.roster.isRemoved('operator', hex(operator)) !== null) return 'operator was removed';
  if (context.roster.isLoginOver(hex(loginKey))) return 'login was revoked';
  if (!systemCrypto.verify(operator, signedBytes(login.payload), login.signature))
    return 'invalid signature';
  return null;
}
