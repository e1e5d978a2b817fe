/**
 * Stores this host's certificates and keys in root-only files and in memory. They never appear in the replicated
 * configuration, the shared file store or logs.
 */
import { existsSync, readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { digest } from '../host/labels.ts';
import {
  heldMax,
  orderAttempts,
  type Claim,
  type OrderAttempt,
} from '../schema/certificates-fact.ts';
import { certificateName, isCertificateId, isOrdered } from '../schema/certificate-id.ts';
import { refuse } from '../../../daemon/base/errors.ts';
import { parseAccount, type Account } from './account.ts';
import { covers, readCertificate, type SiteCertificate } from './pem.ts';
import { defineState, readState } from '../../../daemon/system/state.ts';
import { readTextOrEmpty } from '../../../daemon/base/system-calls.ts';
import { writeSecretFile } from '../../../daemon/trust/secret-file.ts';

export interface HeldCertificate extends SiteCertificate, Pick<Claim, 'id' | 'origin'> {}

/** Without it, an order is repeated early once, and the certificate authority states its rate limit again. */
const triesState = defineState({
  name: 'tries.json',
  shape: orderAttempts,
  empty: [],
  ifDamaged: 'recompute',
});

const printDigits = 16;
/** The maximum number of domain names per uploaded certificate that a host lists in its published status. */
export const shownNamesMax = 20;

export function shortFingerprint(fingerprint: string): string {
  return fingerprint.slice(0, printDigits);
}

export function claimOf(held: HeldCertificate): Claim {
  const { id, fingerprint, fromMs, untilMs, issuer, origin, names } = held;
  const more = isOrdered(id) ? {} : { names: names.slice(0, shownNamesMax) };
  return { id, print: shortFingerprint(fingerprint), fromMs, untilMs, issuer, origin, ...more };
}

/** Serializes a certificate for storage on disk and transfer between hosts. */
export function serializeCertificate({ id, origin, pem }: HeldCertificate): string {
  return `# ${id} ${origin}\n${pem}`;
}

export function parseStoredCertificate(text: string): HeldCertificate | { readonly fault: string } {
  const [, id, origin = ''] = /^# (\S+) ([0-9a-f]*)\n/.exec(text) ?? [];
  if (!isCertificateId(id)) return { fault: 'its header line is missing or invalid' };
  const read = readCertificate(text);
  if ('fault' in read) return read;
  const isRight = !isOrdered(id) || covers(read.names, certificateName(id));
  return isRight ? { ...read, id, origin } : { fault: 'it is for a different domain' };
}

export function accountText({ sinceMs, pem }: Account): string {
  return `# account ${sinceMs}\n${pem}`;
}

export function accountFromText(text: string): Account | null {
  const sinceMs = /^# account (\d+)\n/.exec(text)?.[1];
  return sinceMs === undefined ? null : parseAccount(text, Number(sinceMs));
}

export class CertificateStore {
  /** The files that could not be read at startup, as a map from path to reason. */
  readonly damaged = new Map<string, string>();
  readonly #dir: string;
  readonly #accountPath: string;
  readonly #held = new Map<string, HeldCertificate>();
  #account: Account | null;
  #stamp: string | null = null;

  constructor(dir: string) {
    this.#dir = dir;
    this.#accountPath = join(dir, 'account.pem');
    this.#account = accountFromText(readTextOrEmpty(this.#accountPath));
    const names = existsSync(dir) ? readdirSync(dir) : [];
    for (const name of names.filter((one) => /^(acme|own)\..*\.pem$/.test(one))) {
      const path = join(dir, name);
      const read = parseStoredCertificate(readTextOrEmpty(path));
      if ('fault' in read) this.damaged.set(path, read.fault);
      else this.#held.set(read.id, read);
    }
  }

  get account(): Account | null {
    return this.#account;
  }

  get held(): ReadonlyMap<string, HeldCertificate> {
    return this.#held;
  }

  /** A hash that changes whenever a stored certificate or the account changes. */
  get stamp(): string {
    if (this.#stamp !== null) return this.#stamp;
    const prints = [...this.#held.values()].map(({ id, fingerprint }) => id + fingerprint);
    return (this.#stamp = digest(JSON.stringify([this.#account?.thumbprint, prints.toSorted()])));
  }

  /** Stores a certificate. Throws DISK_FULL, or CONFLICT if the host's certificate limit has been reached. */
  put(certificate: HeldCertificate): void {
    if (!this.#held.has(certificate.id) && this.#held.size >= heldMax)
      refuse(
        `this host has reached the limit of ${heldMax} certificates`,
        'move some sites to other load balancers with `lb`, or use a wildcard certificate',
      );
    writeSecretFile(this.pathOf(certificate.id), serializeCertificate(certificate));
    this.damaged.delete(this.pathOf(certificate.id));
    this.#held.set(certificate.id, certificate);
    this.#stamp = null;
  }

  drop(id: string): void {
    rmSync(this.pathOf(id), { force: true });
    this.#held.delete(id);
    this.#stamp = null;
  }

  /** Stores the ACME account, or deletes it if null is passed. */
  putAccount(account: Account | null): void {
    if (account === null) rmSync(this.#accountPath, { force: true });
    else writeSecretFile(this.#accountPath, accountText(account));
    this.#account = account;
    this.#stamp = null;
  }

  /** Restores files that were modified or deleted on disk, and returns their paths. */
  repair(): readonly string[] {
    const files = new Map<string, string>();
    for (const one of this.#held.values())
      files.set(this.pathOf(one.id), serializeCertificate(one));
    if (this.#account !== null) files.set(this.#accountPath, accountText(this.#account));
    const wrong = [...files].filter(([path, text]) => readTextOrEmpty(path) !== text);
    for (const [path, text] of wrong) writeSecretFile(path, text);
    return wrong.map(([path]) => path);
  }

  /**
   * Reads the stored order attempts. They are persisted so that a daemon in a restart loop does not contact the
   * certificate authority each time.
   */
  readTries(): readonly OrderAttempt[] {
    return readState(triesState, { stateDir: this.#dir });
  }

  keepTries(tries: readonly OrderAttempt[]): void {
    writeSecretFile(join(this.#dir, triesState.name), JSON.stringify(tries));
  }

  purge(): void {
    rmSync(this.#dir, { recursive: true, force: true });
    this.#held.clear();
    this.#account = this.#stamp = null;
  }

  pathOf(id: string): string {
    const name = id.replace('/', '.').replace('*', '_');
    // Shorten long names, because a domain may exceed the maximum file name length.
    const short = name.length <= 200 ? name : `${name.slice(0, 180)}.${digest(id)}`;
    return join(this.#dir, `${short}.pem`);
  }
}
