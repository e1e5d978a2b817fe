/**
 * One-time codes for web UI login links. Each code logs in once as the operator who requested it. Only hashes are
 * stored, and only in memory, so a daemon restart invalidates all links.
 */
import { hex } from '../../crdt/ids.ts';
import { systemCrypto } from '../crypto.ts';
import type { Clock } from '../ports.ts';
import { systemRandom } from '../random.ts';

export const linkMsMax = 10 * 60_000;
/** The maximum number of unused login links. The oldest is discarded first, so repeated requests cannot block new links. */
const linksMax = 16;
const codeBytes = 24;

interface Link {
  /** The hex-encoded public key of the login. */
  readonly loginKey: string;
  readonly untilMs: number;
}

export class LoginLinks {
  /** The unused login links, keyed by the hex-encoded SHA-256 hash of their code. */
  readonly #links = new Map<string, Link>();
  readonly #clock: Clock;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  make(loginKey: string): string {
    const nowMs = this.#clock.monotonicMs();
    for (const [hash, { untilMs }] of this.#links) if (untilMs <= nowMs) this.#links.delete(hash);
    const [oldest] = this.#links.keys();
    if (this.#links.size >= linksMax && oldest !== undefined) this.#links.delete(oldest);
    const code = Buffer.from(systemRandom.bytes(codeBytes)).toString('base64url');
    this.#links.set(hashCode(code), { loginKey, untilMs: nowMs + linkMsMax });
    return code;
  }

  /**
   * Redeems a code and returns the key of the login that created it, or null if the code is unknown, used or expired.
   * The lookup is by hash, so its timing reveals nothing about valid codes.
   */
  take(code: string): string | null {
    const hash = hashCode(code);
    const link = this.#links.get(hash);
    this.#links.delete(hash);
    return link === undefined || link.untilMs <= this.#clock.monotonicMs() ? null : link.loginKey;
  }
}

function hashCode(code: string): string {
  return hex(systemCrypto.sha256(Buffer.from(code)));
}
