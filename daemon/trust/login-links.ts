/**
 * One-time codes for web UI login links. Each code logs in once as the operator who requested it. Only hashes are
 * stored, and only in memory, so a daemon restart invalidates all links.
 */
import type { Clock } from '../base/ports.ts';
import { randomToken, hashToken } from './text-forms.ts';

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
    const code = randomToken(codeBytes);
    this.#links.set(hashToken(code), { loginKey, untilMs: nowMs + linkMsMax });
    return code;
  }

  /**
   * Redeems a code and returns the key of the login that created it, or null if the code is unknown, used or expired.
   * The lookup is by hash, so its timing reveals nothing about valid codes.
   */
  take(code: string): string | null {
    const hash = hashToken(code);
    const link = this.#links.get(hash);
    this.#links.delete(hash);
    return link === undefined || link.untilMs <= this.#clock.monotonicMs() ? null : link.loginKey;
  }
}
