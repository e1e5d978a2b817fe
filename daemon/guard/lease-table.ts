/**
 * The settings, such as the cgroup and fencing method, that the guard process needs to enforce each lease on this host.
 * Covers both the daemon's leases and those that clients acquire directly.
 */
import type { GuardDesired, LeaseDesired, LeaseStatus } from '../lease/guard-api.ts';
import type { LeaseName } from '../lease/model.ts';

export type LeaseEntry = Pick<
  LeaseDesired,
  'name' | 'gate' | 'traffic' | 'fence' | 'fenceCommand' | 'onLoss' | 'profile'
>;

/**
 * The maximum number of removed leases whose settings are kept so that their workloads can still be stopped. The oldest
 * are dropped first.
 */
const removedMax = 256;

export class LeaseTable {
  #wanted = new Map<LeaseName, LeaseEntry>();
  /** The leases that clients acquired directly, outside the daemon's desired state, by name. */
  readonly #acquired = new Map<LeaseName, LeaseEntry>();
  readonly #removed = new Map<LeaseName, LeaseEntry>();

  setDesired(desired: GuardDesired): void {
    const before = this.#wanted;
    this.#wanted = new Map(desired.leases.map((lease) => [lease.name, entryOf(lease)]));
    for (const [name, entry] of before) if (!this.#wanted.has(name)) this.#retire(entry);
  }

  addAcquired(lease: LeaseEntry): void {
    this.#acquired.set(lease.name, entryOf(lease));
  }

  dropAcquired(name: LeaseName): void {
    const entry = this.#acquired.get(name);
    if (entry === undefined) return;
    this.#acquired.delete(name);
    this.#retire(entry);
  }

  get(name: LeaseName): LeaseEntry | null {
    return this.#wanted.get(name) ?? this.#acquired.get(name) ?? this.#removed.get(name) ?? null;
  }

  /** Whether the lease is in the daemon's desired state. Clients cannot take such a lease with the `acquire` command. */
  isWanted(name: LeaseName): boolean {
    return this.#wanted.has(name);
  }

  all(): LeaseEntry[] {
    return [...this.#wanted.values(), ...this.#acquired.values()];
  }

  /**
   * Whether the lease is known but not in the daemon's desired state, as when a client acquired it directly. The daemon
   * does not manage the processes of such a lease.
   */
  isAcquired(name: LeaseName): boolean {
    return !this.#wanted.has(name) && this.get(name) !== null;
  }

  acquired(): readonly LeaseEntry[] {
    return [...this.#acquired.values()];
  }

  #retire(entry: LeaseEntry): void {
    if (this.get(entry.name) !== null && !this.#removed.has(entry.name)) return;
    this.#removed.set(entry.name, entry);
    if (this.#removed.size <= removedMax) return;
    const [oldest] = this.#removed.keys();
    if (oldest !== undefined) this.#removed.delete(oldest);
  }
}

/**
 * Keeps a lease's cgroup in the desired state as long as it contains processes, even if the daemon no longer lists it.
 * The guard must still be able to kill those processes when another host takes over the lease.
 */
export function keepGates(
  desired: GuardDesired,
  table: LeaseTable,
  isPopulated: (gate: string) => boolean,
): GuardDesired {
  const leases = desired.leases.map((lease) => {
    const gate = lease.gate ?? table.get(lease.name)?.gate ?? null;
    return lease.gate === gate || gate === null || !isPopulated(gate) ? lease : { ...lease, gate };
  });
  return { ...desired, leases };
}

/** Validates the name of a lease's cgroup. It becomes a directory name, so it must not allow path traversal. */
export function isGateName(text: unknown): text is string {
  return typeof text === 'string' && /^[a-z0-9][a-z0-9-]{0,79}$/.test(text);
}

function entryOf(lease: LeaseEntry): LeaseEntry {
  const { name, traffic, fence, fenceCommand, onLoss, profile } = lease;
  const gate = isGateName(lease.gate) ? lease.gate : null;
  return { name, gate, traffic, fence, fenceCommand, onLoss, profile };
}

/**
 * Whether the workload keeps running while the guard process is down, because its lease is parked (held without
 * renewal) or has `onLoss: keep`.
 */
export function isEndless({ state, onLoss }: Pick<LeaseStatus, 'state' | 'onLoss'>): boolean {
  return state === 'parked' || onLoss === 'keep';
}

/**
 * Returns the expiry time of each lease whose workload is allowed to run, on the same clock as `authorityMs`, or
 * Infinity if the lease has none.
 */
export function openUntil(
  leases: readonly LeaseStatus[],
  authorityMs: number,
): ReadonlyMap<LeaseName, number> {
  return new Map(
    leases
      .filter(({ gate }) => gate === 'open')
      .map((lease) => [
        lease.name,
        isEndless(lease) ? Infinity : authorityMs + (lease.remainMs ?? 0),
      ]),
  );
}
