/**
 * Scripted scenarios for the set of current copies. Hosts 0 and 1 are the candidates, and host 2 only votes. Most end
 * with the holder gone, so that invariant C1 fails if the outdated standby takes over.
 */
import type { Message } from '../../../../daemon/lease/wire/messages.ts';
import { Violation } from '../checkers/checks.ts';
import { calm, replicatedLease } from '../options.ts';
import { LeaseWorld } from '../world.ts';

const { name } = replicatedLease;
/** Well over the limit within which a crash may lose writes. */
const longMs = 20_000;

/** Returns a world in which host 0 runs the workload, and the voters list host 1 as current. */
function createWorld(): LeaseWorld {
  const options = { ...calm, witness: 2, leases: [replicatedLease], candidates: [[0, 1]] };
  const world = new LeaseWorld({ seed: 1, options });
  world.run({ forMs: 3_000 });
  expectRunningOn(world, 0);
  return world;
}

function expectRunningOn(world: LeaseWorld, host: number): void {
  if (world.runningOn(name) !== host) throw new Violation('L1', `${name} does not run on h${host}`);
}

function stallReplication(world: LeaseWorld, host: number): void {
  world.storages.get(name)!.stall(host, Infinity);
}

/** Keeps a holder's new sets from all other hosts, including candidates that ask its own voter. */
function hideSetsOf(world: LeaseWorld, holder: number): void {
  world.network.rule = (from, _to, { kind }) =>
    from === holder && (kind === 'store-copies' || kind === 'promise') ? 'drop' : 'pass';
}

function crash(world: LeaseWorld, host: number): void {
  world.cutPower(host);
  world.run({ forMs: longMs });
}

/** The workload keeps running without its standby, which does not take over when it returns after the holder crashed. */
function standbyOffline(): void {
  const world = createWorld();
  world.cutPower(1);
  world.run({ forMs: longMs });
  expectRunningOn(world, 0);
  world.boot(1, 100);
  crash(world, 0);
  world.boot(0, 100);
  world.run({ forMs: longMs });
  expectRunningOn(world, 0);
}

/** Only the holder's own voter receives the removal. The standby takes over, and lacks only writes within the limit. */
function setOnOneVoter(): void {
  const world = createWorld();
  hideSetsOf(world, 0);
  stallReplication(world, 1);
  world.run({ forMs: longMs });
  crash(world, 0);
  expectRunningOn(world, 1);
}

/** The voters receive the removal, but lose power before their disks have written it. */
function setInPowerCut(): void {
  for (let run = 0; run < 8; run++) {
    const world = createWorld();
    stallReplication(world, 1);
    for (const host of [1, 2]) world.stallDisk(host, 2 * longMs);
    // Whether an unsynced write survives is random, and depends on what happened before.
    world.run({ forMs: longMs + run * 400 });
    for (const host of [0, 1, 2]) world.cutPower(host);
    for (const host of [1, 2]) {
      world.stallDisk(host, 0);
      world.boot(host, 100);
    }
    world.run({ forMs: longMs });
  }
}

/** A set that lists the standby arrives again after the standby was removed. */
function delayedSet(): void {
  const world = createWorld();
  const sets: Message[] = [];
  world.network.rule = (_from, _to, message) => {
    if (message.kind === 'store-copies' && message.copies.hosts.length === 2) sets.push(message);
    return 'pass';
  };
  world.storages.get(name)!.stall(1, 6_000);
  world.runUntil(() => sets.length > 0, { withinMs: longMs, what: 'the standby is added again' });
  const [message] = sets;
  stallReplication(world, 1);
  world.run({ forMs: longMs });
  const from = world.machines[0]!.id;
  for (const host of [1, 2])
    world.guards[host]!.deliver({ kind: 'message', from, message: message! });
  crash(world, 0);
}

/** A parked holder reboots and gives up the lease, although the voters never stored a set without the standby. */
function parkWithoutSet(): void {
  const world = createWorld();
  hideSetsOf(world, 0);
  world.command(0, { kind: 'park', name });
  stallReplication(world, 1);
  world.run({ forMs: longMs });
  world.cutPower(0);
  world.truth = {
    ...world.truth,
    leases: world.truth.leases.map((lease) => ({ ...lease, mayAcquire: [false, true, false] })),
  };
  world.machines[0]!.desiredFile = null;
  world.boot(0, 100);
  world.run({ forMs: longMs });
  expectRunningOn(world, 1);
}

/** A new holder cannot replace the set that lists the previous holder, which returns after the new one crashed. */
function inheritedSet(): void {
  const world = createWorld();
  hideSetsOf(world, 1);
  stallReplication(world, 0);
  crash(world, 0);
  world.boot(0, 100);
  crash(world, 1);
  if (world.checks.counters.takeovers !== 2)
    throw new Violation('L1', 'h0 did not take over again');
}

export const copyScripts: Readonly<Record<string, () => void>> = {
  standbyOffline,
  setOnOneVoter,
  setInPowerCut,
  delayedSet,
  parkWithoutSet,
  inheritedSet,
};
