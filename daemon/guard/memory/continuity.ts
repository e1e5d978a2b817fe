/**
 * Carries state from one guard process to the next on the same host. If a guard saved its state on tmpfs during this
 * boot, the next one continues with the same leases. Otherwise it is unknown whether running workloads still have a
 * valid lease, so all exclusive workloads on this host are frozen and killed.
 */
import type { HostId } from '../../../crdt/ids.ts';
import { reasonOf } from '../../base/errors.ts';
import type { Log } from '../../base/ports.ts';
import type { GuardDesired } from '../../lease/guard-api.ts';
import { profiles } from '../../lease/profiles.ts';
import { jumpMs, type Clocks } from '../clocks.ts';
import type { Effects } from '../effects.ts';
import type { Gates } from '../gates/gates.ts';
import { openUntil, type LeaseEntry, type LeaseTable } from '../lease-table.ts';
import type { VolatileStore } from './volatile-store.ts';
import type { GuardCore } from '../../lease/core.ts';

/** The state that a guard saves on tmpfs for its successor. */
export interface SavedState {
  readonly v: 1;
  readonly bootId: string;
  readonly self: HostId;
  readonly env: string;
  /** CLOCK_BOOTTIME minus CLOCK_MONOTONIC. If it has grown, the host was suspended while no guard was running. */
  readonly bootAheadMs: number;
  /** The leases that clients had acquired directly, outside the daemon's desired state. */
  readonly acquired: readonly LeaseEntry[];
  readonly core: unknown;
}

export interface ContinuityParts {
  readonly store: VolatileStore;
  readonly bootId: string;
  readonly clocks: Clocks;
  readonly log: Log;
  readonly table: LeaseTable;
  /** Manages the leases' cgroups. Null if this host cannot freeze cgroups and so has never run an exclusive workload. */
  readonly gates: Gates | null;
}

export class Continuity {
  readonly #parts: ContinuityParts;

  constructor(parts: ContinuityParts) {
    this.#parts = parts;
  }

  /**
   * Returns the state that the previous guard process saved, or null if it cannot be trusted. In that case this guard
   * starts without any leases, and does not vote until earlier grants have expired.
   */
  read(desired: GuardDesired): SavedState | null {
    const { bootId, clocks, store, log } = this.#parts;
    try {
      const saved = store.read() as SavedState | null;
      if (saved === null || saved.v !== 1 || saved.bootId !== bootId) return null;
      if (saved.self !== desired.self || saved.env !== desired.env) return null;
      const slept = Math.abs(clocks.bootAheadMs - saved.bootAheadMs) > jumpMs;
      return slept ? null : saved;
    } catch (error) {
      log.error('guard.state-damaged', { error: reasonOf(error) });
      return null;
    }
  }

  /** Recreates the state file after it was deleted. */
  reopen(): void {
    this.#parts.store.reopen();
  }

  /** Saves the state for the next guard. Throws if the file system is full. */
  keep(core: GuardCore, desired: GuardDesired): void {
    const { bootId, clocks, store, table } = this.#parts;
    const saved: SavedState = {
      v: 1,
      bootId,
      self: desired.self,
      env: desired.env,
      bootAheadMs: clocks.bootAheadMs,
      acquired: table.acquired(),
      core: core.volatileState(),
    };
    store.write(saved);
  }

  /**
   * Freezes the lease cgroups left by a previous guard process and kills their processes, except for leases with
   * `onLoss: keep`.
   */
  async closeLeftovers(desired: GuardDesired): Promise<void> {
    const { gates, log } = this.#parts;
    if (gates === null) return;
    const spared = new Set(
      desired.leases.flatMap(({ gate, onLoss }) => (onLoss === 'keep' ? [gate] : [])),
    );
    const found = this.ourGates(desired).filter((gate) => !spared.has(gate));
    const results = await Promise.all(
      found.map(async (gate) => ({ gate, result: await gates.clear(gate) })),
    );
    for (const { gate, result } of results) {
      if (result !== 'empty') log.error('guard.leftover-not-cleared', { gate, result });
    }
  }

  /**
   * After a guard restart, thaws the cgroups of the leases that were held according to the saved state, and freezes all
   * others. The thawed cgroups are registered with `effects`, and are frozen in the first loop iteration if their lease
   * has expired.
   */
  async resumeGates(core: GuardCore, desired: GuardDesired, effects: Effects): Promise<void> {
    const { gates, clocks, table } = this.#parts;
    if (gates === null) return;
    /** Maps each cgroup that should be thawed to the time by which it must be frozen again. */
    const open = new Map<string, number>();
    const resumed: Parameters<Effects['resumeOpen']>[0][number][] = [];
    const now = clocks.now();
    const { leases } = core.status(now, Date.now());
    const ends = openUntil(leases, now.authorityMs);
    for (const { name, profile } of leases) {
      const gate = table.get(name)?.gate ?? null;
      const untilMs = ends.get(name);
      if (gate === null || untilMs === undefined) continue;
      resumed.push({ name, profile, untilMs });
      const { freezeBeforeMs, killBeforeMs } = profiles[profile];
      if (untilMs - now.authorityMs > freezeBeforeMs) open.set(gate, untilMs - killBeforeMs);
    }
    effects.resumeOpen(resumed);
    for (const [gate, closeMs] of open) {
      await gates.thaw(gate);
      // Check the deadline again, because this process may have stalled just before the thaw.
      if (clocks.now().authorityMs >= closeMs) await gates.freeze(gate);
    }
    const closed = this.ourGates(desired).filter((gate) => !open.has(gate));
    await Promise.all(closed.map((gate) => gates.freeze(gate)));
  }

  /** Removes the empty cgroups of leases that this host neither holds nor could acquire, and returns their names. */
  removeUnused(desired: GuardDesired, open: ReadonlySet<string>): string[] {
    const { gates, table } = this.#parts;
    if (gates === null) return [];
    const wanted = new Set(table.all().map(({ gate }) => gate));
    const inUse = new Set([...open].map((name) => table.get(name)?.gate));
    const previous = this.ourGates(desired).filter(
      (gate) =>
        !wanted.has(gate) &&
        !inUse.has(gate) &&
        !gate.includes('-test') &&
        gates.look(gate) === 'empty',
    );
    for (const gate of previous) gates.remove(gate);
    return previous;
  }

  /**
   * Lists this host's lease cgroups. Their names include the host id, because several hosts on a test machine share one
   * cgroup tree.
   */
  ourGates(desired: GuardDesired): string[] {
    const prefix = `trellis-x-${desired.cluster8}-`;
    const suffix = `-${desired.self.slice(0, 6)}`;
    return (
      this.#parts.gates?.list((gate) => gate.startsWith(prefix) && gate.endsWith(suffix)) ?? []
    );
  }
}
