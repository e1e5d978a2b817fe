/** What must hold for the sets of current copies once the faults have stopped. */
import { newerSet, type CopySet } from '../../../../daemon/lease/copy-set.ts';
import type { SimGuard } from '../sim-guard.ts';
import type { LeaseWorld } from '../world.ts';
import { Violation } from './checks.ts';

/** Long enough for several renewals and reports from the daemon. */
const quietMs = 4_000;
/** Allows for a handover that was still in progress. */
const quietWithinMs = 60_000;

function setOf(guard: SimGuard, name: string): CopySet | null {
  return guard.core?.status(guard.now()).leases.find((one) => one.name === name)?.copies ?? null;
}

/** Forces a lease as an operator would, but only if no host in its newest set is a candidate any more. */
export function forceOutdatedCopies(world: LeaseWorld): void {
  for (const { spec, candidates } of world.truth.leases) {
    const { name } = spec;
    const newest = world.guards.map((guard) => setOf(guard, name)).reduce(newerSet, null);
    const [first] = candidates;
    if (newest === null || first === undefined || world.holderOf(name) !== null) continue;
    if (newest.hosts.some((host) => candidates.includes(host))) continue;
    world.command(world.indexOf(first), { kind: 'force-active', name, of: null });
  }
}

/** Part of L1: returns null if every voter has stored the holder's set, and it lists all copies. */
export function describeCopies(world: LeaseWorld, name: string): string | null {
  const count = world.machines.length - Number(world.options.witness !== null);
  const holder = world.holderOf(name) ?? 0;
  const set = setOf(world.guards[holder]!, name);
  if (set?.hosts.length !== count || set.epoch !== world.epochOf(holder, name))
    return `the holder of ${name} has the set ${JSON.stringify(set)}`;
  for (const voter of world.chosenOf(holder)?.config.voters ?? []) {
    const index = world.indexOf(voter);
    const record = world.machines[index]?.durable.get(`copies ${name}`);
    if (record?.kind !== 'copies' || newerSet(record.copies, set) !== record.copies)
      return `h${index} has not stored the set of ${name}`;
  }
  return null;
}

/** Invariant C2: while the set does not change, the lease is renewed without writing to any disk. */
export function checkQuietDisks(world: LeaseWorld): void {
  for (const storage of world.storages.values()) {
    const untilMs = world.nowMs + quietWithinMs;
    let before = -1;
    while (before !== storage.diskWrites) {
      if (world.nowMs >= untilMs) throw new Violation('C2', `${storage.name} keeps being written`);
      before = storage.diskWrites;
      world.run({ forMs: quietMs });
    }
  }
}
