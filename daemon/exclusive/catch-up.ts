/**
 * Delays failover to a host that has just regained quorum or restarted. Such a host does not know about recent writes,
 * so its replicas appear complete. If the holder has died in the meantime, a stale replica could be promoted even
 * though another host has a newer one. Replicas therefore do not count until the quorum has been up long enough for
 * other hosts' status to arrive.
 */
import type { LeaseDesiredInput, LeaseEvaluation } from './desired.ts';
import type { LeaseName } from '../lease/model.ts';

export const catchUpMs = 2_500;

export class CatchUp {
  /** The time since which there has been a quorum, or null if there is none. */
  #sinceMs: number | null = null;
  #hasHeard = false;

  /** Updates the state and returns whether this host has had time to learn what it missed. Called on every poll. */
  look(hasQuorum: boolean, nowMs: number): boolean {
    this.#sinceMs = hasQuorum ? (this.#sinceMs ?? nowMs) : null;
    this.#hasHeard = this.#sinceMs !== null && nowMs >= this.#sinceMs + catchUpMs;
    return this.#hasHeard;
  }

  /** Whether this host had caught up as of the last poll. */
  get hasHeard(): boolean {
    return this.#hasHeard;
  }

  /** Whether the result will change merely because time passes. */
  get isWaiting(): boolean {
    return this.#sinceMs !== null && !this.#hasHeard;
  }
}

/**
 * Returns the leases that must not be acquired until this host has caught up, with the reason. The most recent primary
 * is exempt, because its data cannot be stale.
 */
export function leasesAwaitingCatchUp(
  outlooks: readonly Pick<LeaseEvaluation, 'subject'>[],
  {
    self,
    storageFacts,
    storageEpochs,
  }: Pick<LeaseDesiredInput, 'self' | 'storageFacts' | 'storageEpochs'>,
): ReadonlyMap<LeaseName, string> {
  const own = storageFacts.get(self)?.storage ?? [];
  const waiting = outlooks.filter(({ subject: { storage } }) => {
    if (storage?.driver !== 'sync') return false;
    const newest = storageEpochs.get(storage.id) ?? 0;
    const isPrimary = own.some(
      ({ id, state, epoch }) => id === storage.id && state === 'active' && epoch >= newest,
    );
    return newest > 0 && !isPrimary;
  });
  return new Map(waiting.map(({ subject }) => [subject.lease, why]));
}

const why = 'this host was offline and is still checking whether its replica is up to date';
