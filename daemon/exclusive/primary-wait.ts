/**
 * After an outage, gives the host with the newest data of a replicated storage time to acquire the storage's lease. A
 * replica counts as in sync although it may lack the last seconds of writes. Losing those is acceptable when the
 * primary is dead, but not when the primary is merely slower to boot.
 *
 * The wait starts when this host regains quorum. For each lease it ends when any host holds that lease, so it never
 * delays a failover or a handover in a running cluster.
 */
import type { HostId } from '../../crdt/ids.ts';
import type { LeaseName } from '../lease/model.ts';
import { mightHold } from '../plan/leases/candidates.ts';
import type { LeaseDesiredInput, LeaseEvaluation } from './desired.ts';
import { replicasOf } from './files.ts';

/** How long to wait for a host that is alive but has not claimed the storage or reported its data yet. */
export const liveHostWaitMs = 60_000;
/** How long to wait for a primary that no host has heard from since the outage. */
export const silentPrimaryWaitMs = 20_000;

type Input = Pick<
  LeaseDesiredInput,
  'self' | 'hosts' | 'holders' | 'inputs' | 'storageFacts' | 'storageEpochs'
> & {
  /** The hosts whose guard responds. After a boot, the guard is up well before Docker and the daemon. */
  readonly reachable: readonly HostId[];
};

export class PrimaryWait {
  /** The time at which the wait started, or null while there is no quorum. */
  #sinceMs: number | null = null;
  readonly #claimed = new Set<LeaseName>();
  /**
   * Whether this host is still waiting for another host to take a storage lease. The wait can time out, so `refusals`
   * must be called again later.
   */
  isWaiting = false;

  /**
   * Returns the leases that this host must not acquire yet, each with the reason. `hasHeard` means that the host has
   * had time to receive the updates it missed while it had no quorum (see `CatchUp`).
   */
  refusals(
    outlooks: readonly LeaseEvaluation[],
    input: Input,
    { hasHeard, nowMs }: { readonly hasHeard: boolean; readonly nowMs: number },
  ): ReadonlyMap<LeaseName, string> {
    const found = new Map<LeaseName, string>();
    this.#sinceMs = hasHeard ? (this.#sinceMs ?? nowMs) : null;
    const waitedMs = this.#sinceMs === null ? Infinity : nowMs - this.#sinceMs;
    if (waitedMs >= liveHostWaitMs) this.#claimed.clear();
    else
      for (const outlook of outlooks) {
        const { lease } = outlook.subject;
        if (input.holders.has(lease)) this.#claimed.add(lease);
        const why = this.#claimed.has(lease) ? null : reasonToWait(outlook, input, waitedMs);
        if (why !== null) found.set(lease, why);
      }
    this.isWaiting = found.size > 0;
    return found;
  }
}

function reasonToWait(
  { subject, candidates }: LeaseEvaluation,
  { self, hosts, inputs, storageFacts, storageEpochs, reachable }: Input,
  waitedMs: number,
): string | null {
  if (subject.storage?.driver !== 'sync' || inputs === null) return null;
  const epoch = storageEpochs.get(subject.storage.id) ?? 0;
  if (epoch === 0) return null;
  const copies = replicasOf(subject.storage.id, storageFacts);
  const isPrimary = (host: HostId): boolean => {
    const copy = copies.get(host);
    return copy?.state === 'active' && copy.epoch >= epoch;
  };
  if (isPrimary(self)) return null;
  const others = hosts.filter(
    ({ id, liveness }) => id !== self && (liveness === 'alive' || reachable.includes(id)),
  );
  const isNewer = (host: HostId): boolean => {
    const copy = copies.get(host);
    if (copy === undefined || copy.isLost === true) return false;
    return isPrimary(host) || copy.version > (copies.get(self)?.version ?? 0);
  };
  const newer = others.find(({ id }) => candidates.hosts.includes(id) && isNewer(id));
  if (newer !== undefined) return `waiting for ${newer.name}, which has newer data`;
  if ([...copies.keys()].some(isPrimary)) return null;
  const silent = others.find(({ id }) => !copies.has(id) && mightHold(subject, inputs, id));
  if (silent !== undefined)
    return `waiting for ${silent.name} to report how recent its copy of the storage is`;
  const isAnyHostDown = others.length < hosts.length - 1;
  return isAnyHostDown && waitedMs < silentPrimaryWaitMs
    ? 'waiting for the last primary host of the storage to boot'
    : null;
}
