/**
 * Determines who holds a lease and whether its services may run, from this host's guard process (which manages its
 * leases) and the status that all hosts publish. Both sources may be stale. If several hosts claim a lease, the most
 * recent grant (highest epoch) wins, even if that host is dead. The result is informational: only the guard processes
 * ensure that there is a single holder.
 */
import type { HostId } from '../../../crdt/ids.ts';
import type { GuardStatus, LeaseState, LeaseStatus } from '../../lease/guard-api.ts';
import type { Epoch, LeaseName } from '../../lease/model.ts';
import type { Holder } from './leases.ts';
import { memoized } from '../../../crdt/memoized.ts';

const heldStates: ReadonlySet<string> = new Set<LeaseState>([
  'opening',
  'active',
  'frozen',
  'handing-over',
  'parked',
]);

export function isHeld({ state }: { readonly state: string }): boolean {
  return heldStates.has(state);
}

/**
 * Whether the service keeps running after losing its lease because of `onLoss: keep`. Clients are routed to it until
 * another host acquires the lease.
 */
export function runsWithoutLease(lease: Pick<LeaseStatus, 'state' | 'onLoss' | 'gate'>): boolean {
  return lease.onLoss === 'keep' && lease.gate === 'open' && !isHeld(lease);
}

/** Whether the services under a lease may currently run on the host that reported this lease status. */
export function isOpenHere(lease: Pick<LeaseStatus, 'state' | 'onLoss' | 'gate'>): boolean {
  if (lease.gate !== 'open' || lease.state === 'frozen') return false;
  return isHeld(lease) || runsWithoutLease(lease);
}

export const holdersOf = memoized(
  (
    reported: readonly {
      readonly host: HostId;
      readonly fact: {
        readonly held: readonly { readonly name: LeaseName; readonly epoch: Epoch }[];
      };
    }[],
  ): ReadonlyMap<LeaseName, Holder> => {
    const holders = new Map<LeaseName, Holder>();
    for (const { host, fact } of reported) {
      for (const { name, epoch } of fact.held) {
        const known = holders.get(name);
        if (known === undefined || epoch > known.epoch) holders.set(name, { host, epoch });
      }
    }
    return holders;
  },
);

export interface KnownHolders {
  readonly self: HostId;
  /** The leases whose services may currently run on this host. */
  readonly held: ReadonlyMap<LeaseName, Epoch>;
  /** The holder of each lease according to the status that the hosts last published. */
  readonly holders: ReadonlyMap<LeaseName, Holder>;
}

/**
 * Returns the holder of a lease, or null if none is known. `isOpenHere` is true if the lease's services may run on this
 * host.
 */
export function holderOf(
  lease: LeaseName,
  { self, held, holders }: KnownHolders,
): (Holder & { readonly isOpenHere: boolean }) | null {
  const own = held.get(lease);
  const reported = holders.get(lease);
  if (own !== undefined && (reported === undefined || own >= reported.epoch))
    return { host: self, epoch: own, isOpenHere: true };
  return reported === undefined ? null : { ...reported, isOpenHere: false };
}

/**
 * Whether to trust the lease holder that this host's guard process last saw. Normally it is trusted only until the
 * lease expires. A host that does not vote hears about the holder at most every 6 s and forgets it after 10 s without
 * news. It trusts even an expired entry if the holder's daemon is dead, because no other information is then available.
 */
export function isHolderCurrent(
  { owner, state, remainMs }: NonNullable<LeaseStatus['holder']>,
  around: {
    readonly status: Pick<GuardStatus, 'chosen'> | null;
    readonly self: HostId;
    readonly isDead: (host: HostId) => boolean;
  },
): boolean {
  if (remainMs > 0 || state === 'parked') return true;
  const isVoter = around.status?.chosen?.config.voters.includes(around.self) === true;
  return !isVoter && around.isDead(owner.host);
}
