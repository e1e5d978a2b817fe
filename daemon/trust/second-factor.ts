/**
 * The second factor of logins over HTTPS: time-based codes (RFC 6238) and recovery codes. Both are derived from the
 * operator's private key and a salt, so hosts store no further secret, and can check a code only with the passphrase.
 */
import { createHmac, timingSafeEqual } from 'node:crypto';
import type { LeafReader } from '../../crdt/document/leaves.ts';
import { hex } from '../../crdt/ids.ts';
import type { OperatorRecord } from '../../crdt/records.ts';
import { ClusterError } from '../base/errors.ts';
import type { Clock } from '../base/ports.ts';
import { base32, canonical } from './base32.ts';
import { TokenBuckets } from './limits.ts';
import type { RosterAccess } from './roster-access.ts';

export type TotpRequirement = 'off' | 'admins' | 'all';

/** A setting of the `cluster` document, because an admin's login on any host can change the operators. */
export const requirementPointer = '/totp';
export const recoveryCodeCount = 10;
const stepMs = 30_000;

export function totpRequirement(cluster: LeafReader): TotpRequirement {
  const value = cluster.leaf('settings', requirementPointer);
  return value === null ? 'off' : value === 'admins' ? value : 'all';
}

export function needsTotp(
  requirement: TotpRequirement,
  roster: RosterAccess,
  { publicKey, isToken }: OperatorRecord,
): boolean {
  if (isToken === true) return false;
  const isAdmin = roster.rightsOf(hex(publicKey)).some(({ right }) => right === 'admin');
  return requirement === 'all' || (requirement === 'admins' && isAdmin);
}

function derive(seed: Uint8Array, label: string, length: number): Buffer {
  return createHmac('sha256', seed).update(`trellis ${label}`).digest().subarray(0, length);
}

export function totpSecret(seed: Uint8Array, salt: string): Uint8Array {
  return derive(seed, `totp ${salt}`, 20);
}

export function recoveryCodes(seed: Uint8Array, salt: string): readonly string[] {
  return Array.from({ length: recoveryCodeCount }, (_, index) =>
    base32(derive(seed, `recovery ${index} ${salt}`, 10)),
  );
}

export function totpCode(secret: Uint8Array, wallMs: number): string {
  const counter = Buffer.alloc(8);
  counter.writeBigInt64BE(BigInt(Math.floor(wallMs / stepMs)));
  const hash = createHmac('sha1', secret).update(counter).digest();
  return String((hash.readUInt32BE(hash[19]! & 15) & 0x7f_ff_ff_ff) % 1e6).padStart(6, '0');
}

/** Ignores case, spaces and dashes. */
function isSameCode(typed: string, code: string): boolean {
  const toBytes = (text: string): Buffer => Buffer.from(canonical(text.normalize('NFKC')) ?? '');
  const typedBytes = toBytes(typed);
  const codeBytes = toBytes(code);
  return typedBytes.length === codeBytes.length && timingSafeEqual(typedBytes, codeBytes);
}

/** Returns the time step of a valid code. The clock of the device may be off by one step. */
export function stepOf(typed: string, secret: Uint8Array, wallMs: number): number | undefined {
  const now = Math.floor(wallMs / stepMs);
  return [now + 1, now, now - 1].find((step) => isSameCode(typed, totpCode(secret, step * stepMs)));
}

/** Checks codes, and accepts each only once on this host. */
export class CodeVerifier {
  readonly #clock: Clock;
  /** Six digits need a much lower limit than a passphrase. */
  readonly #failures = new TokenBuckets({ burst: 10, perSecond: 1 / 600 });
  readonly #lastSteps = new Map<string, number>();
  /** Covers the time until the operator's record lists a recovery code as used. */
  readonly #spent = new Set<string>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Throws unless the code is valid or the operator has no second factor. Returns the number of a recovery code. */
  verify({ name, totp }: OperatorRecord, seed: Uint8Array, typed = ''): number | undefined {
    if (totp === undefined) return undefined;
    if (typed === '') throw new ClusterError('TOTP_REQUIRED', { operator: name });
    const key = `${name} ${totp.salt}`;
    const index = recoveryCodes(seed, totp.salt).findIndex((code) => isSameCode(typed, code));
    if (index >= 0 && !totp.used.includes(index) && !this.#spent.has(`${key} ${index}`)) {
      this.#spent.add(`${key} ${index}`);
      return index;
    }
    const nowMs = this.#clock.monotonicMs();
    const seconds = Math.ceil(this.#failures.waitMs(key, nowMs) / 1_000);
    if (seconds > 0) throw new ClusterError('LOGIN_THROTTLED', { seconds });
    const step = stepOf(typed, totpSecret(seed, totp.salt), this.#clock.wallMs());
    if (step === undefined || step <= (this.#lastSteps.get(key) ?? -1)) {
      this.#failures.take(key, nowMs);
      throw new ClusterError('TOTP_REFUSED');
    }
    this.#lastSteps.set(key, step);
    return undefined;
  }
}
