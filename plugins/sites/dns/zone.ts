/** What all DNS providers have in common. Certificates use them for challenges, and sites for their addresses. */
import { z } from 'zod';
import { reasonOf } from '../../../daemon/base/errors.ts';
import { Masker } from '../../../daemon/base/masker.ts';
import type { Timers } from '../../timers.ts';
import type { DnsCredentials } from './credentials.ts';

export interface ZoneRecord {
  /** The full name, without a trailing dot. */
  readonly name: string;
  readonly type: string;
  /** Without the quotes of a TXT record. */
  readonly value: string;
  /** In seconds. */
  readonly ttl: number;
  readonly id?: string | number;
  /** Whether Cloudflare receives the requests and forwards them to the address. */
  readonly isProxied?: boolean;
}

export interface RecordChange {
  readonly action: 'add' | 'remove' | 'set-ttl';
  readonly record: ZoneRecord;
}

export interface Attempt {
  readonly timers: Timers;
  readonly signal: AbortSignal;
  /** Called before each request, and throws if the caller's lease may have expired. */
  readonly assertHeld?: () => void;
}

export interface Zone {
  /** Returns the A, AAAA and CNAME records of exactly this name. */
  addresses(name: string, attempt: Attempt): Promise<readonly ZoneRecord[]>;
  texts(name: string, attempt: Attempt): Promise<readonly ZoneRecord[]>;
  /** Makes the changes in order, and stops at the first that fails. */
  apply(changes: readonly RecordChange[], attempt: Attempt): Promise<void>;
}

export class UnreachableError extends Error {}

export class RateLimitError extends Error {
  /** The delay that the provider has asked for, or 0. */
  readonly retryAfterMs: number;

  constructor(message: string, retryAfterMs: number) {
    super(message);
    this.retryAfterMs = retryAfterMs;
  }
}

/** Returns the reason for a failed request, without any token that the provider has repeated. */
export function describeFailure(error: unknown, credentials: DnsCredentials): string {
  if (error instanceof z.ZodError || error instanceof SyntaxError) return 'unexpected response';
  const zoneToken = credentials.provider === 'RFC 2136' ? '' : credentials.zoneToken;
  return new Masker([credentials.token, zoneToken]).mask(reasonOf(error));
}

/** Lists a name and the domains above it, longest first, without the top-level domain. */
export function enclosingDomains(name: string): readonly string[] {
  const labels = name.split('.');
  return labels.map((_, at) => labels.slice(at).join('.')).slice(0, -1);
}
