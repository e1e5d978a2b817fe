/** Brings the records of each name in line with its wanted addresses, and decides when to call the provider for that. */
import { refuse } from '../../../daemon/base/errors.ts';
import type { Clock } from '../../../daemon/base/ports.ts';
import type { Hold } from '../../../daemon/exclusive/hold.ts';
import type { NodeApi } from '../../../daemon/node-api.ts';
import { backoff, type Timers } from '../../timers.ts';
import type { NameReport } from '../schema/dns-fact.ts';
import { openApiZone } from './api-zones.ts';
import { decide, formatRecord, ownerName, ownerValue } from './changes.ts';
import type { Decision, Wanted } from './changes.ts';
import type { DnsCredentials } from './credentials.ts';
import { rfc2136Zone } from './rfc2136-zone.ts';
import { describeFailure, RateLimitError, UnreachableError } from './zone.ts';
import type { Attempt, RecordChange, Zone } from './zone.ts';

export interface UpdaterParts {
  readonly node: NodeApi;
  readonly clock: Pick<Clock, 'monotonicMs'>;
  readonly timers: Timers;
  /** Replaces the URL of the provider's API. */
  readonly url?: string;
}

interface Entry {
  readonly name: string;
  wanted: Wanted;
  /** Identify the addresses and the TTL that are wanted now, and those of the last attempt. */
  fingerprint: string;
  attempted: string;
  dueMs: number;
  failures: number;
  zone: Zone | null;
  report: Omit<NameReport, 'name'>;
}

type Mode = 'update' | 'preview' | 'take-over';

export const recheckMs = 600_000;
const ttlSecondsDefault = 30;
const ttlSecondsMin = { Cloudflare: 60, Hetzner: 60, DigitalOcean: 30, 'RFC 2136': 1 };
const concurrentNamesMax = 8;
const attemptMsMax = 30_000;
const [retryMsMin, retryMsMax, retryAfterMsMax] = [2_000, 120_000, 3_600_000];
/** These keep the status of `reportedNamesMax` names below the size limit of a fact. */
const [reasonCharsMax, reportedRecordsMax] = [160, 20];

/** Exists for as long as this host holds the lease. */
export class Updater {
  /** The number of consecutive attempts that did not reach the provider. */
  unreachableCount = 0;
  readonly #parts: UpdaterParts;
  readonly #credentials: DnsCredentials;
  readonly #hold: Hold;
  readonly #entries = new Map<string, Entry>();
  readonly #running = new Map<string, Promise<unknown>>();
  /** A rate limit applies to the token, and therefore to all names. */
  #limit = { untilMs: -Infinity, reason: '' };

  constructor(parts: UpdaterParts, credentials: DnsCredentials, hold: Hold) {
    this.#parts = parts;
    this.#credentials = credentials;
    this.#hold = hold;
  }

  get reports(): readonly NameReport[] {
    return [...this.#entries.values()].map(({ name, report }) => ({ name, ...report }));
  }

  /** Resolves when no update is in progress. */
  async idle(): Promise<void> {
    while (this.#running.size > 0) await Promise.allSettled(this.#running.values());
  }

  follow(wantedByName: ReadonlyMap<string, Wanted>): void {
    for (const name of this.#entries.keys()) {
      if (wantedByName.has(name)) continue;
      this.#entries.delete(name);
      const text = `no site uses ${name} any more; its DNS records stay, and are no longer updated`;
      this.#parts.node.emit({ kind: 'dns.released', severity: 'info', text });
    }
    for (const [name, wanted] of wantedByName) {
      const report = { state: 'waiting', records: [], reason: '' } as const;
      const first = { name, attempted: '', dueMs: 0, failures: 0, zone: null, report };
      const now = { wanted, fingerprint: JSON.stringify([wanted, this.#ttl]) };
      this.#entries.set(name, Object.assign(this.#entries.get(name) ?? first, now));
    }
    this.#startDue();
  }

  /** Replaces a name's foreign records, and returns the changes. Throws CONFLICT. */
  async takeOver(name: string, isDryRun: boolean): Promise<readonly RecordChange[]> {
    while (this.#running.has(name)) await Promise.allSettled([this.#running.get(name)]);
    const entry = this.#entries.get(name);
    if (entry === undefined) refuse(`${name} has not been checked yet`, 'try again');
    const isLimited = this.#parts.clock.monotonicMs() < this.#limit.untilMs;
    const done = isLimited ? null : await this.#start(entry, isDryRun ? 'preview' : 'take-over');
    if (done?.state === 'ok') return done.changes;
    const reason = isLimited ? this.#limit.reason : (done ?? entry.report).reason;
    refuse(`cannot take over ${name}: ${reason}`, 'check `trellis site dns`, and try again');
  }

  get #ttl(): number {
    const { dnsTtl = ttlSecondsDefault } = this.#parts.node.envView().siteSettings ?? {};
    return Math.max(dnsTtl, ttlSecondsMin[this.#credentials.provider]);
  }

  #startDue(): void {
    if (this.#hold.signal.aborted) return;
    const nowMs = this.#parts.clock.monotonicMs();
    const idle = [...this.#entries.values()].filter(({ name }) => !this.#running.has(name));
    const changed = idle.filter((one) => one.attempted !== one.fingerprint);
    if (nowMs < this.#limit.untilMs) {
      for (const one of changed)
        one.report = { ...one.report, state: 'failing', reason: this.#limit.reason };
      return;
    }
    const due = new Set([...changed, ...idle.filter(({ dueMs }) => nowMs >= dueMs)]);
    for (const entry of [...due].slice(0, Math.max(0, concurrentNamesMax - this.#running.size)))
      this.#parts.timers.once(() => this.#start(entry, 'update'));
  }

  /** Returns null if the attempt fails. */
  #start(entry: Entry, mode: Mode): Promise<Decision | null> {
    const { timers } = this.#parts;
    const deadline = timers.deadline(attemptMsMax, [this.#hold.signal]);
    const attempt = { timers, signal: deadline.signal, assertHeld: () => this.#hold.assertHeld() };
    const work = this.#update(entry, mode, attempt)
      .catch((error: unknown) => this.#recordFailure(entry, error))
      .finally(() => {
        deadline.end();
        this.#running.delete(entry.name);
        this.#startDue();
      });
    this.#running.set(entry.name, work);
    return work;
  }

  async #update(entry: Entry, mode: Mode, attempt: Attempt): Promise<Decision> {
    const [{ node, clock, url }, credentials, { name }] = [this.#parts, this.#credentials, entry];
    if (mode !== 'preview') entry.attempted = entry.fingerprint;
    const zone = (entry.zone ??=
      credentials.provider === 'RFC 2136'
        ? rfc2136Zone(credentials)
        : await openApiZone(credentials, name, attempt, url));
    const current = await zone.addresses(name, attempt);
    const texts = await zone.texts(ownerName(name), attempt);
    // The wanted addresses may have changed in the meantime.
    if (mode !== 'preview') entry.attempted = entry.fingerprint;
    const terms = { owner: ownerValue(node.clusterId, node.env), ttl: this.#ttl };
    const isTakeover = mode !== 'update';
    const decision = decide({ ...terms, name, wanted: entry.wanted, current, texts, isTakeover });
    if (mode === 'preview') return decision;
    await zone.apply(decision.changes, attempt);
    const records = decision.records.slice(0, reportedRecordsMax).map(formatRecord).toSorted();
    entry.report = { state: decision.state, reason: decision.reason, records };
    entry.dueMs = clock.monotonicMs() + recheckMs;
    entry.failures = this.unreachableCount = 0;
    const text = `DNS records of ${name} set to ${records.join(', ')}`;
    if (decision.changes.length > 0) node.emit({ kind: 'dns.changed', severity: 'info', text });
    return decision;
  }

  #recordFailure(entry: Entry, error: unknown): null {
    const nowMs = this.#parts.clock.monotonicMs();
    const reason = describeFailure(error, this.#credentials).slice(0, reasonCharsMax);
    entry.report = { ...entry.report, state: 'failing', reason };
    entry.dueMs = nowMs + backoff(++entry.failures, retryMsMin, retryMsMax);
    this.unreachableCount = error instanceof UnreachableError ? this.unreachableCount + 1 : 0;
    if (error instanceof RateLimitError) {
      const askedMs = nowMs + Math.min(error.retryAfterMs, retryAfterMsMax);
      this.#limit = { untilMs: Math.max(this.#limit.untilMs, entry.dueMs, askedMs), reason };
    } else {
      // The zone may have been replaced.
      entry.zone = null;
    }
    return null;
  }
}
