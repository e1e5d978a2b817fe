/**
 * Delays failover to a host that has just restarted or regained contact with a majority of voters. Such a host does not
 * know about recent writes, so its storage replicas appear complete. If the lease holder has died in the meantime, a
 * stale replica could be promoted even though another host has a newer one. The host therefore waits for the other
 * hosts' status to arrive before it trusts its replicas.
 */
import type { LeaseDesiredInput, LeaseEvaluation } from './desired.ts';
import type { GuardStatus } from '../lease/guard-api.ts';
import { majorityOf, type LeaseName } from '../lease/model.ts';

export const catchUpMs = 2_500;

/** Whether there is a quorum that does not depend on this host's vote while its guard cannot write to its disk. */
export function hasWorkingQuorum(status: GuardStatus | null): boolean {
  if (status?.isLogFailing !== true) return status?.hasQuorum === true;
  const others = status.voters.filter(
    ({ host, isReachable, isSilent }) => host !== status.self && isReachable && !isSilent,
  );
  return others.length >= majorityOf(status.voters.length);
}

export class CatchUp {
  /** The time at which this host last gained contact with a majority of voters, or null if it has no such contact now. */
  #sinceMs: number | null = null;
  /** Whether, at the last poll, this host had had enough time to receive the updates that it missed while offline. */
  hasHeard = false;

  /**
   * Returns whether this host has been in contact with a majority of voters long enough to receive the updates that it
   * missed. Called on every poll.
   */
  look(hasQuorum: boolean, nowMs: number): boolean {
    this.#sinceMs = hasQuorum ? (this.#sinceMs ?? nowMs) : null;
    this.hasHeard = this.#sinceMs !== null && nowMs >= this.#sinceMs + catchUpMs;
    return this.hasHeard;
  }

  /** Whether this host has a quorum but is still waiting for the catch-up delay to pass. */
  get isWaiting(): boolean {
    return this.#sinceMs !== null && !this.hasHeard;
  }
}

/**
 * Returns the storage leases that this host must not acquire until it has received the updates it missed while offline,
 * each with the reason. A storage whose most recent primary is this host is exempt, because the local data cannot be
 * stale.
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
  const why = 'this host was offline and is still checking whether its replica is up to date';
  return new Map(waiting.map(({ subject }) => [subject.lease, why]));
}
