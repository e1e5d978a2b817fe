/**
 * The settings needed to execute effects for each lease on this host, whether configured by the daemon or acquired by a
 * tool.
 */
import type { GuardDesired, LeaseDesired } from '../lease/guard-api.ts';
import type { LeaseName } from '../lease/model.ts';

export interface LeaseEntry {
  readonly name: LeaseName;
  readonly gate: string | null;
  readonly traffic: readonly string[];
  readonly fence: LeaseDesired['fence'];
  readonly fenceCommand: readonly string[];
  readonly onLoss: LeaseDesired['onLoss'];
  readonly profile: LeaseDesired['profile'];
}

/**
 * Maximum number of removed leases that are remembered so that they can still be fenced. The oldest are dropped first.
 */
const removedMax = 256;

export class LeaseTable {
  #wanted = new Map<LeaseName, LeaseEntry>();
  /** The leases acquired by tools, by name. */
  readonly #acquired = new Map<LeaseName, LeaseEntry>();
  readonly #removed = new Map<LeaseName, LeaseEntry>();

  setDesired(desired: GuardDesired): void {
    const before = this.#wanted;
    this.#wanted = new Map(desired.leases.map((lease) => [lease.name, entryOf(lease)]));
    for (const [name, entry] of before) if (!this.#wanted.has(name)) this.#retire(entry);
  }

  addAcquired(lease: LeaseDesired): void {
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

  /** Whether the lease is in the daemon's desired state. Such a lease cannot be acquired by command. */
  isWanted(name: LeaseName): boolean {
    return this.#wanted.has(name);
  }

  /** Returns all leases that are currently configured or acquired by command. */
  all(): LeaseEntry[] {
    return [...this.#wanted.values(), ...this.#acquired.values()];
  }

  /** Whether a tool holds or recently held the lease, so that the daemon knows nothing about its processes. */
  isAcquired(name: LeaseName): boolean {
    return !this.#wanted.has(name) && this.get(name) !== null;
  }

  acquired(): readonly LeaseEntry[] {
    return [...this.#acquired.values()];
  }

  /** Restores leases acquired by command after a guard restart. Their clients are no longer connected. */
  restoreAcquired(entries: readonly LeaseEntry[]): void {
    for (const entry of entries) this.#acquired.set(entry.name, entry);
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
 * Keeps a lease's gate in the desired state while it contains processes, even if the daemon has dropped it. Those
 * processes must be killed when another host takes over.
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

/** Validates a gate name. It becomes a directory name, so it must not allow path traversal. */
export function isGateName(text: unknown): text is string {
  return typeof text === 'string' && /^[a-z0-9][a-z0-9-]{0,79}$/.test(text);
}

function entryOf(lease: LeaseDesired): LeaseEntry {
  const { name, traffic, fence, fenceCommand, onLoss, profile } = lease;
  const gate = isGateName(lease.gate) ? lease.gate : null;
  return { name, gate, traffic, fence, fenceCommand, onLoss, profile };
}
