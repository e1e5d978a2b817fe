/** Rate limits for unauthenticated clients, implemented as a bounded number of per-address token buckets. */
import { addressGroup } from '../base/address-group.ts';
import { ClusterError } from '../base/errors.ts';

/** The maximum number of addresses tracked. The least recently seen address is evicted first. */
const addressesMax = 10_000;

export interface BucketSize {
  readonly burst: number;
  readonly perSecond: number;
}

interface Bucket {
  tokens: number;
  atMs: number;
}

export class TokenBuckets {
  readonly #buckets = new Map<string, Bucket>();
  readonly #size: BucketSize;

  constructor(size: BucketSize) {
    this.#size = size;
  }

  /** Returns the milliseconds until a token is available, or 0 if one is available now. Does not consume a token. */
  waitMs(key: string, nowMs: number): number {
    const bucket = this.#filled(key, nowMs);
    return bucket.tokens >= 1 ? 0 : Math.ceil(((1 - bucket.tokens) / this.#size.perSecond) * 1_000);
  }

  /**
   * Consumes a token from the rate limiter's bucket. The balance may go negative, but by no more than the bucket's
   * capacity.
   */
  take(key: string, nowMs: number): void {
    const bucket = this.#filled(key, nowMs);
    bucket.tokens = Math.max(-this.#size.burst, bucket.tokens - 1);
    this.#buckets.delete(key);
    this.#buckets.set(key, bucket);
    if (this.#buckets.size > addressesMax) this.#buckets.delete(this.#buckets.keys().next().value!);
  }

  give(key: string, nowMs: number): void {
    const bucket = this.#filled(key, nowMs);
    bucket.tokens = Math.min(this.#size.burst, bucket.tokens + 1);
  }

  reset(key: string): void {
    this.#buckets.delete(key);
  }

  #filled(key: string, nowMs: number): Bucket {
    const bucket = this.#buckets.get(key);
    if (bucket === undefined) return { tokens: this.#size.burst, atMs: nowMs };
    const gained = (Math.max(0, nowMs - bucket.atMs) / 1_000) * this.#size.perSecond;
    bucket.tokens = Math.min(this.#size.burst, bucket.tokens + gained);
    bucket.atMs = nowMs;
    return bucket;
  }
}

/**
 * Rate limits for join requests and invitation checks. Codes have 128 bits and cannot be guessed, so the purpose is
 * only to limit load.
 */
export class JoinRateLimits {
  readonly #nowMs: () => number;
  readonly #requests = new TokenBuckets({ burst: 60, perSecond: 1 });
  readonly #failures = new TokenBuckets({ burst: 10, perSecond: 1 / 6 });
  readonly #all = new TokenBuckets({ burst: 400, perSecond: 100 });

  /** `nowMs` must be a monotonic clock. */
  constructor(nowMs: () => number) {
    this.#nowMs = nowMs;
  }

  /** Counts a request from an address. Throws RATE_LIMITED if a limit has been reached. */
  enter(from: string): void {
    const address = addressGroup(from);
    const nowMs = this.#nowMs();
    const waitMs = Math.max(
      this.#requests.waitMs(address, nowMs),
      this.#failures.waitMs(address, nowMs),
      this.#all.waitMs('', nowMs),
    );
    if (waitMs > 0)
      throw new ClusterError('RATE_LIMITED', { address, seconds: Math.ceil(waitMs / 1_000) });
    this.#requests.take(address, nowMs);
    this.#all.take('', nowMs);
  }

  failed(address: string): void {
    this.#failures.take(addressGroup(address), this.#nowMs());
  }
}

/**
 * Throttles failed logins. Failures are rate limited per client address and, over HTTPS, also per operator. The Unix
 * socket has its own limit, so that a remote attacker cannot lock an operator out of the local machine.
 */
export class LoginThrottle {
  readonly #nowMs: () => number;
  readonly #perAddress = new TokenBuckets({ burst: 5, perSecond: 1 / 20 });
  readonly #perOperator = new TokenBuckets({ burst: 30, perSecond: 1 / 10 });

  /** `nowMs` must be a monotonic clock. */
  constructor(nowMs: () => number) {
    this.#nowMs = nowMs;
  }

  /** Counts a login attempt. Throws LOGIN_THROTTLED if there have been too many failures. */
  enter(from: LoginSource): void {
    const nowMs = this.#nowMs();
    const waitMs = Math.max(
      this.#perAddress.waitMs(addressOf(from), nowMs),
      from.address === null ? 0 : this.#perOperator.waitMs(from.operator, nowMs),
    );
    if (waitMs > 0)
      throw new ClusterError('LOGIN_THROTTLED', { seconds: Math.ceil(waitMs / 1_000) });
    // Count the attempt as a failure in advance and undo that on success, so that parallel guesses cannot bypass the
    // limit.
    this.#perAddress.take(addressOf(from), nowMs);
    if (from.address !== null) this.#perOperator.take(from.operator, nowMs);
  }

  /** Undoes the rate limit charge for a login that failed for a reason other than a wrong passphrase. */
  refund(from: LoginSource): void {
    this.#perAddress.give(addressOf(from), this.#nowMs());
    if (from.address !== null) this.#perOperator.give(from.operator, this.#nowMs());
  }

  succeeded(from: LoginSource): void {
    this.#perAddress.reset(addressOf(from));
    if (from.address !== null) this.#perOperator.reset(from.operator);
  }
}

export interface LoginSource {
  /** The client's address, or null for the Unix socket. */
  readonly address: string | null;
  readonly operator: string;
}

function addressOf({ address }: LoginSource): string {
  return address === null ? 'socket' : addressGroup(address);
}
