/**
 * Schedules the replication of storage whose primary is another host: one transfer per storage at a time, with backoff
 * after failures.
 */
import type { HostId } from '../../../crdt/ids.ts';
import type { ManagedStorage } from './managed.ts';
import type { HostParts } from './replicator.ts';
import { backoff } from '../../timers.ts';
import { holdMs } from './btrfs/primary.ts';

const failureWaitMsMin = 1_000;
const failureWaitMsMax = 30_000;
/** A host that was heard from within this time counts as online. */
const onlineMsMax = 3_000;

export class ReplicationScheduler {
  readonly #parts: HostParts;
  readonly #onNews: () => void;
  /** The earliest time of the next attempt, by storage ID. */
  readonly #retryAtMs = new Map<
    string,
    { atMs: number; failures: number; wasAway: boolean; source: HostId | undefined }
  >();
  readonly #following = new Set<string>();
  readonly #copiedMs = new WeakMap<ManagedStorage, number>();

  /** `onNews` is called when a transfer has completed or failed. */
  constructor(parts: HostParts, onNews: () => void) {
    this.#parts = parts;
    this.#onNews = onNews;
  }

  /** Starts a transfer, unless one is in progress or the backoff after a failure has not expired. */
  follow(id: string, managed: ManagedStorage, source: HostId | undefined, isEager = false): void {
    // Reset the retry backoff when the primary changes, so that failures with the previous one do not delay replication
    // from the new one.
    if (this.#retryAtMs.get(id)?.source !== source) this.#retryAtMs.delete(id);
    const retry = this.#retryAtMs.get(id);
    if (this.#following.has(id) || (!isEager && retry === undefined && !managed.isBehind)) return;
    const nowMs = this.#parts.context.clock.monotonicMs();
    // Retry immediately when the primary comes back online, because the replica is falling further behind.
    const wasAway = !this.#onlineHosts().has(source);
    const isBack = retry?.wasAway === true && !wasAway;
    const mustWait = retry !== undefined && nowMs < retry.atMs && !isBack;
    if (mustWait) return;
    this.#following.add(id);
    this.#parts.context.timers.once(async () => {
      const hasCopied = await managed.follow(isEager).finally(() => this.#following.delete(id));
      const hasFailed = managed.row().reason !== null;
      const failures = (retry?.failures ?? 0) + 1;
      const atMs = nowMs + backoff(failures, failureWaitMsMin, failureWaitMsMax);
      if (hasFailed) this.#retryAtMs.set(id, { atMs, failures, wasAway, source });
      else this.#retryAtMs.delete(id);
      if (hasCopied || hasFailed) this.#onNews();
      if (!hasCopied || managed.method !== 'snapshots') return;
      // If the data keeps changing, request the next snapshot right away. The primary holds the request until it has one.
      const copiedMs = this.#parts.context.clock.monotonicMs();
      const isBusy = copiedMs - (this.#copiedMs.get(managed) ?? -Infinity) < holdMs;
      this.#copiedMs.set(managed, copiedMs);
      this.follow(id, managed, source, isBusy);
    });
  }

  /** Starts a verification that is due. Only one runs at a time, because each reads all data of a storage. */
  verifyNext(all: readonly ManagedStorage[]): void {
    if (all.some(({ verifier }) => verifier.isBusy)) return;
    const online = this.#onlineHosts();
    for (const { verifier, desired } of all) {
      if (online.has(desired.active?.host)) verifier.startIfDue();
      if (verifier.isBusy) return;
    }
  }

  #onlineHosts(): ReadonlySet<HostId | undefined> {
    const facts = this.#parts.ports.facts();
    return new Set(facts.filter(({ ageMs }) => ageMs < onlineMsMax).map(({ host }) => host));
  }
}
