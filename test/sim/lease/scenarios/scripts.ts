/**
 * Scripted failure scenarios for leases, each testing one behavior. They must pass with the production core and fail
 * with the mutants that refer to them. A scenario throws if an invariant is violated or an expected event does not
 * happen.
 */
import type { HostId } from '../../../../crdt/ids.ts';
import type { Message } from '../../../../daemon/lease/wire/messages.ts';
import { profiles } from '../../../../daemon/lease/profiles.ts';
import { Violation } from '../checkers/checks.ts';
import { hostIdOf } from '../machine.ts';
import { calm, serviceLease, type LeaseWorldOptions } from '../options.ts';
import { LeaseWorld } from '../world.ts';
import { copyScripts } from './copy-scripts.ts';

const name = serviceLease.name;

function createWorld(options: Partial<LeaseWorldOptions> = {}, seed = 1): LeaseWorld {
  const hostCount = options.hostCount ?? calm.hostCount;
  return new LeaseWorld({
    seed,
    options: {
      ...calm,
      rates: Array.from({ length: hostCount }, () => 1),
      candidates: [Array.from({ length: hostCount }, (_, index) => index)],
      ...options,
    },
  });
}

/** Runs until the workload is running on `host`, and returns the elapsed time. */
function untilRunsOn(world: LeaseWorld, host: number, withinMs = 5_000): number {
  return world.runUntil(() => world.machines[host]?.gates.get(name)?.isRunning === true, {
    withinMs,
    what: `${name} runs on h${host}`,
  });
}

function untilNext(
  world: LeaseWorld,
  isIt: (message: Message, from: number, to: number) => boolean,
): void {
  let seen = false;
  const before = world.network.rule;
  world.network.rule = (from, to, message) => {
    if (isIt(message, from, to)) seen = true;
    return before === null ? 'pass' : before(from, to, message);
  };
  world.runUntil(() => seen, { withinMs: 10_000, what: 'the message' });
  world.network.rule = before;
}

function park(world: LeaseWorld, host: number): void {
  let isParked = false;
  world.command(host, { kind: 'park', name: null }, (reply) => (isParked = reply.isOk));
  world.runUntil(() => isParked, { withinMs: 3_000, what: 'parked' });
}

function assertInvariant(isTrue: boolean, law: string, text: string): void {
  if (!isTrue) throw new Violation(law, text);
}

function cutOff(world: LeaseWorld, host: number): void {
  for (const { index } of world.machines) {
    if (index === host) continue;
    world.network.setCut(host, index, true);
    world.network.setCut(index, host, true);
  }
}

/**
 * When the lease holder loses power, another host takes over within the design limit, not counting container start
 * time.
 */
function powerCut(): void {
  for (let seed = 1; seed <= 20; seed++) {
    const world = createWorld({ exactVolatile: false }, seed);
    untilRunsOn(world, 0);
    world.run({ forMs: 1_000 + seed * 37 });
    world.cutPower(0);
    const tookMs = world.runUntil(() => world.machines[1]?.gates.get(name)?.isFrozen === false, {
      withinMs: 3_000,
      what: 'h1 opens its gate',
    });
    assertInvariant(tookMs <= 1_800, 'L1', `failover took ${Math.round(tookMs)} ms`);
  }
}

/** Both voters that granted the lease lose their state while the holder is unreachable. */
function quarantine(): void {
  for (const delayMs of [0, 100, 300]) {
    const world = createWorld({ resumeOrder: 'messages-first' }, delayMs + 1);
    untilRunsOn(world, 0);
    untilNext(world, (message) => message.kind === 'accepted');
    world.run({ forMs: 20 });
    cutOff(world, 0);
    world.killGuard(1, { isVolatileKept: false });
    world.killGuard(2, { isVolatileKept: false });
    world.run({ forMs: delayMs });
    world.startGuard(1);
    world.startGuard(2);
    world.run({ forMs: 1_200 });
    assertInvariant(world.machines[1]?.gates.get(name)?.isFrozen !== false, 'I1', 'h1 too early');
    world.runUntil(() => (world.runningOn(name) ?? 0) > 0, {
      withinMs: 8_000,
      what: 'a successor',
    });
  }
}

/** A delayed release message arrives after all guards have lost their state and the same host has reacquired the lease. */
function releaseOfAnotherLife(): void {
  // Host 3 is not a voter, so everything it does goes over the network.
  const world = createWorld({ hostCount: 4, voterCount: 3, candidates: [[3, 0, 1, 2]] });
  untilRunsOn(world, 3);
  world.run({ forMs: 8_000 });
  world.network.rule = (_from, _to, message) => (message.kind === 'release' ? 'hold' : 'pass');
  world.command(3, { kind: 'release', name, reason: 'asked' });
  world.run({ forMs: 700 });
  // Block the other hosts for now, so that host 3 reacquires the lease.
  allow(world, [3]);
  world.killGuard(3, { isVolatileKept: false });
  for (const voter of [0, 1, 2]) {
    world.killGuard(voter, { isVolatileKept: false });
    world.startGuard(voter);
  }
  world.startGuard(3);
  untilRunsOn(world, 3, 30_000);
  allow(world, [0, 1, 2, 3]);
  world.run({ forMs: 100 });
  assertInvariant(world.network.release() > 0, 'I11', 'no release was held back');
  world.network.rule = null;
  cutOff(world, 3);
  world.run({ forMs: 4_000 });
}

/** A delayed release message arrives after the same guard process has reacquired the lease with a higher ballot. */
function releaseOfEarlierTenure(): void {
  const world = createWorld({ hostCount: 4, voterCount: 3, candidates: [[3, 0, 1, 2]] });
  untilRunsOn(world, 3);
  allow(world, [3]);
  world.network.rule = (_from, _to, message) => (message.kind === 'release' ? 'hold' : 'pass');
  world.command(3, { kind: 'release', name, reason: 'asked' });
  world.run({ forMs: 2_500 });
  untilRunsOn(world, 3, 30_000);
  world.run({ forMs: 3_000 });
  assertInvariant(world.network.release() > 0, 'I11', 'no release was held back');
  world.network.rule = null;
  allow(world, [0, 1, 2, 3]);
  cutOff(world, 3);
  world.run({ forMs: 4_000 });
}

function allow(world: LeaseWorld, hosts: readonly number[]): void {
  world.truth = {
    ...world.truth,
    leases: world.truth.leases.map((lease) => ({
      ...lease,
      mayAcquire: world.truth.hosts.map((_, index) => hosts.includes(index)),
    })),
  };
  for (const daemon of world.daemons) daemon.refresh();
}

/** A delayed release message reaches voters that have since granted the lease to another host. */
function releaseAcrossVoters(): void {
  const world = createWorld();
  untilRunsOn(world, 0);
  world.run({ forMs: 2_000 });
  world.network.rule = (from, to, message) =>
    message.kind === 'release' && from === 0 && to !== 1 ? 'hold' : 'pass';
  world.command(0, { kind: 'release', name, reason: 'asked' });
  untilRunsOn(world, 1, 6_000);
  world.run({ forMs: 300 });
  world.network.release();
  world.run({ forMs: 3_000 });
  assertInvariant(world.runningOn(name) === 1, 'I6', 'h1 lost it to an old release');
}

/**
 * The holder's guard process is paused until its lease expires, with responses queued. On resume, it may handle those
 * before its timers.
 */
function suspendedLoop(): void {
  for (const resumeOrder of ['messages-first', 'reversed', 'timer-first'] as const) {
    // Some pauses outlast only the old lease, and others also outlast the renewal in progress.
    for (const pauseMs of [1_200, 1_300, 1_400, 1_700]) {
      const world = createWorld({ resumeOrder });
      untilRunsOn(world, 0);
      untilNext(world, (message, from) => message.kind === 'accept' && from === 0);
      world.stopGuard(0);
      world.run({ forMs: pauseMs });
      world.resumeGuard(0);
      world.run({ forMs: 3_000 });
    }
  }
}

/** The holder's guard process is paused long enough for another host to take over. */
function longPause(): void {
  for (let seed = 1; seed <= 10; seed++) {
    const world = createWorld({ resumeOrder: 'messages-first' }, seed);
    untilRunsOn(world, 0);
    world.run({ forMs: seed * 61 });
    world.stopGuard(0);
    world.run({ forMs: 10_000 });
    world.resumeGuard(0);
    world.run({ forMs: 3_000 });
    assertInvariant(world.runningOn(name) !== 0, 'I1', 'the old holder runs on');
  }
}

/** Only one voter responds, but its responses are duplicated. That must not count as a quorum. */
function scalarCount(): void {
  const world = createWorld({ hostCount: 4, voterCount: 3, candidates: [[3]] });
  world.network.rule = (_from, to, message) =>
    message.kind === 'accept' && to !== 0 ? 'drop' : 'pass';
  Object.assign(world.network.options, { duplicate: 1 });
  world.run({ forMs: 5_000 });
  assertInvariant(world.runningOn(name) === null, 'I5', 'one voter was enough');
}

/** With two voters, the holder is paused until its lease expires. The expired lease must not be renewed. */
function pairAfterExpiry(): void {
  const world = createWorld({ hostCount: 2, voterCount: 2 });
  untilRunsOn(world, 0);
  world.run({ forMs: 1_000 });
  world.stopGuard(0);
  world.run({ forMs: 1_650 });
  world.resumeGuard(0);
  world.run({ forMs: 6_000 });
}

/** When the only two voters are partitioned, the holder keeps running and the other host never takes over. */
function pairSplit(): void {
  const world = createWorld({ hostCount: 2, voterCount: 2 });
  untilRunsOn(world, 0);
  cutOff(world, 0);
  world.run({ forMs: 20_000 });
  assertInvariant(world.runningOn(name) === 0, 'L1', 'the holder of a pair stopped');
  world.network.heal();
  world.run({ forMs: 5_000 });
  assertInvariant(world.runningOn(name) === 0, 'L1', 'the holder of a pair was replaced');
}

/** A container starts 25 s late, after its lease has moved to another host and back. */
function lateStart(): void {
  for (let seed = 1; seed <= 10; seed++) {
    const world = createWorld({ engineStartMsMax: 30_000 }, seed);
    world.run({ forMs: 2_000 });
    for (let round = 0; round < 6; round++) {
      const holder = world.holderOf(name) ?? 0;
      cutOff(world, holder);
      world.run({ forMs: 4_000 });
      world.network.heal();
      world.run({ forMs: 2_500 });
    }
  }
}

/**
 * The voter set grows from two to three while the response that demands a full majority is lost and the original two
 * are partitioned.
 */
function growWhileSplit(): void {
  for (let seed = 1; seed <= 12; seed++) {
    const world = createWorld(
      {
        hostCount: 3,
        voterCount: 2,
        leases: [serviceLease, plannerLease],
        candidates: [
          [0, 1, 2],
          [1, 0, 2],
        ],
      },
      seed,
    );
    untilRunsOn(world, 0);
    requestVoters(world, [0, 1, 2]);
    world.run({ forMs: 200 + seed * 250 });
    world.network.setCut(0, 1, true);
    world.network.setCut(1, 0, true);
    world.network.setCut(0, 2, true);
    world.network.setCut(2, 0, true);
    world.run({ forMs: 6_000 });
    world.network.heal();
    world.run({ forMs: 6_000 });
  }
}

/**
 * One of two voters votes to add a third, but never learns that the change was chosen. The holder, which is not a
 * voter, reaches only that voter, while the other two form a majority. With `restarts`, that voter's guard process
 * restarts after voting.
 */
function votedPair(restarts: boolean): void {
  const world = createWorld({
    hostCount: 4,
    voterCount: 2,
    leases: [serviceLease, plannerLease],
    candidates: [
      [2, 1, 3, 0],
      [1, 3],
    ],
  });
  untilRunsOn(world, 2);
  world.run({ forMs: 2_000 });
  requestVoters(world, [0, 1, 3]);
  untilNext(
    world,
    (message, from) => message.kind === 'chain-accepted' && message.isAccepted && from === 0,
  );
  world.network.partition([0, 2], [1, 3]);
  if (restarts) {
    world.killGuard(0, { isVolatileKept: true });
    world.startGuard(0);
  }
  world.run({ forMs: 12_000 });
  assertInvariant(world.chosenOf(1)?.config.voters.length === 3, 'L1', 'the third is no voter');
  assertInvariant(world.runningOn(name) !== 2, 'I1', 'h2 renews with a voter that has gone on');
}

/** The holder adds a second voter, and is partitioned before the first voter learns of the change. */
function growFromOne(): void {
  const world = createWorld({
    hostCount: 3,
    voterCount: 1,
    leases: [serviceLease, plannerLease],
    candidates: [[1, 2, 0], [1]],
  });
  untilRunsOn(world, 1);
  world.run({ forMs: 2_000 });
  requestVoters(world, [0, 1]);
  untilNext(world, (message) => message.kind === 'chain-accepted' && message.isAccepted);
  world.network.rule = (_from, to, message) =>
    message.kind === 'config' && to === 0 ? 'drop' : 'pass';
  world.run({ forMs: 30 });
  cutOff(world, 1);
  world.run({ forMs: 10_000 });
}

const plannerLease = { ...serviceLease, name: 'planner/e', hasGate: false };

function requestVoters(world: LeaseWorld, hosts: readonly number[]): void {
  world.truth = { ...world.truth, votersWanted: hosts.map((index) => hostIdOf(index)).toSorted() };
  for (const daemon of world.daemons) daemon.refresh();
}

/**
 * Every voter is replaced, one at a time, while the lease is held. Epochs never decrease and the workload does not
 * restart.
 */
function allVotersReplaced(): void {
  const world = createWorld({
    hostCount: 6,
    voterCount: 3,
    leases: [serviceLease, plannerLease],
    candidates: [
      [0, 1, 2, 3, 4, 5],
      [0, 1, 2, 3, 4, 5],
    ],
  });
  untilRunsOn(world, 0);
  requestVoters(world, [3, 4, 5]);
  const isDone = (): boolean =>
    [3, 4, 5].every((index) => world.chosenOf(index)?.config.voters.join() === voters([3, 4, 5]));
  world.runUntil(isDone, { withinMs: 120_000, what: 'the voters are replaced' });
  assertInvariant(world.runningOn(name) === 0, 'L1', 'it moved');
  world.cutPower(0);
  world.runUntil(() => world.runningOn(name) !== null, { withinMs: 5_000, what: 'it moves' });
}

function voters(indexes: readonly number[]): string {
  return indexes.map((index): HostId => hostIdOf(index)).join();
}

/** The number of voters changes 1 -> 2 -> 3 -> 5 -> 3 -> 1 without disturbing the lease holder. */
function growAndShrink(): void {
  const world = createWorld({
    hostCount: 5,
    voterCount: 1,
    leases: [serviceLease, plannerLease],
    candidates: [
      [1, 2, 3, 4, 0],
      [0, 1, 2, 3, 4],
    ],
  });
  untilRunsOn(world, 1);
  for (const wanted of [[0, 1], [0, 1, 2], [0, 1, 2, 3, 4], [2, 3, 4], [4]]) {
    requestVoters(world, wanted);
    world.runUntil(() => world.chosenOf(4)?.config.voters.join() === voters(wanted), {
      withinMs: 90_000,
      what: `voters become ${wanted.join()}`,
    });
    assertInvariant(world.runningOn(name) === 1, 'L1', 'the holder was disturbed');
  }
}

/**
 * A lease is parked and its guard process stays down for hours. No other host takes over, and the holder continues
 * afterward.
 */
function parkedForHours(): void {
  const world = createWorld({ exactVolatile: true });
  untilRunsOn(world, 0);
  park(world, 0);
  world.killGuard(0, { isVolatileKept: true });
  world.run({ forMs: 7_200_000 });
  assertInvariant(world.runningOn(name) === 0, 'I18', 'the parked workload does not run');
  for (const other of [1, 2]) {
    world.killGuard(other, { isVolatileKept: false });
    world.startGuard(other);
  }
  world.run({ forMs: 30_000 });
  assertInvariant(world.runningOn(name) === 0, 'I18', 'somebody took a parked lease');
  world.startGuard(0);
  world.run({ forMs: 1_000 });
  world.command(0, { kind: 'unpark', name: null });
  world.run({ forMs: 5_000 });
  assertInvariant(world.runningOn(name) === 0, 'L1', 'the holder did not come back from its park');
}

/**
 * Every host parks its leases and shuts down its guard and daemon for two hours. Workloads keep running and nothing
 * fails over. Afterward, each lease has the same holder and epoch, and nothing has restarted.
 */
function allStoppedForHours(): void {
  const second = { ...serviceLease, name: 'storage/e/b' };
  const world = createWorld({
    leases: [serviceLease, second, plannerLease],
    candidates: [
      [0, 1, 2],
      [1, 2, 0],
      [2, 0, 1],
    ],
  });
  const places = [
    [name, 0],
    [second.name, 1],
  ] as const;
  for (const [lease, host] of places)
    world.runUntil(
      () => world.runningOn(lease) === host && world.stateOf(host, lease) === 'active',
      {
        withinMs: 10_000,
        what: `${lease} runs on h${host}`,
      },
    );
  world.run({ forMs: 5_000 });
  const before = places.map(([lease, host]) => {
    const gate = world.machines[host]?.gate(lease);
    return { process: gate?.process, epoch: world.epochOf(host, lease) };
  });
  for (const { index } of world.machines) {
    world.command(index, { kind: 'daemon-stopping' });
    park(world, index);
    world.daemons[index]?.kill();
    world.killGuard(index, { isVolatileKept: true });
  }
  const insistSame = (law: string, what: string): void => {
    for (const [at, [lease, host]] of places.entries()) {
      const gate = world.machines[host]?.gate(lease);
      assertInvariant(
        world.runningOn(lease) === host,
        law,
        `${lease} does not run on h${host} ${what}`,
      );
      assertInvariant(
        gate?.process === before[at]?.process,
        law,
        `${lease} was started anew ${what}`,
      );
      const isReached = gate !== undefined && gate.trafficUntilMs > world.nowMs + 1e9;
      assertInvariant(isReached || what !== 'meanwhile', law, `traffic of ${lease} is cut ${what}`);
    }
  };
  for (let minutes = 0; minutes < 120; minutes += 10) {
    world.run({ forMs: 600_000 });
    insistSame('I18', 'meanwhile');
  }
  for (const { index } of world.machines) {
    world.startGuard(index);
    world.daemons[index]?.start();
    world.run({ forMs: 3_000 });
    insistSame('I18', 'when others are back');
  }
  for (const { index } of world.machines) world.command(index, { kind: 'unpark', name: null });
  world.runUntil(() => places.every(([lease, host]) => world.stateOf(host, lease) === 'active'), {
    withinMs: 5_000,
    what: 'the same holders hold',
  });
  world.run({ forMs: 5_000 });
  insistSame('L1', 'afterwards');
  for (const [at, [lease, host]] of places.entries())
    assertInvariant(
      world.epochOf(host, lease) === before[at]?.epoch,
      'I8',
      `${lease} has another epoch`,
    );
}

/**
 * The voters receive an unpark request, but their responses are lost. The workload keeps running as parked, so the
 * voters must keep the lease parked too.
 */
function unparkInVain(): void {
  const world = createWorld();
  untilRunsOn(world, 0);
  park(world, 0);
  world.run({ forMs: 2_000 });
  world.network.rule = (_from, to) => (to === 0 ? 'drop' : 'pass');
  world.command(0, { kind: 'unpark', name: null });
  world.run({ forMs: 400 });
  // The guard process is killed while the lease is parked, and restarts with the lease still parked.
  world.killGuard(0, { isVolatileKept: true });
  world.startGuard(0);
  world.run({ forMs: 15_000 });
  assertInvariant(world.runningOn(name) === 0, 'I18', 'it does not run on');
  world.network.rule = null;
  world.run({ forMs: 1_000 });
  world.command(0, { kind: 'unpark', name: null });
  world.run({ forMs: 5_000 });
  assertInvariant(
    world.holderOf(name) === 0 && world.runningOn(name) === 0,
    'L1',
    'it does not hold again',
  );
}

/**
 * A lease is parked with two of three votes, and one of those voters dies. The third voter has not heard of the lease
 * recently, and the holder is no longer a candidate. The holder was suspended since, so it must reacquire the lease.
 */
function unparkAmongStrangers(): void {
  for (const isOneDead of [false, true]) {
    const world = createWorld({ candidates: [[2, 0, 1]] });
    untilRunsOn(world, 2);
    world.network.rule = (_from, to, message) =>
      message.kind === 'accept' && message.purpose === 'park' && to === 1 ? 'drop' : 'pass';
    park(world, 2);
    world.run({ forMs: 2_000 });
    // The third voter cannot ask the others either, because its watch messages are dropped.
    world.network.rule = (from, _to, message) =>
      message.kind === 'watch' && from === 1 ? 'drop' : 'pass';
    world.truth = {
      ...world.truth,
      leases: world.truth.leases.map((lease) => ({
        ...lease,
        candidates: [hostIdOf(0)],
      })),
    };
    for (const daemon of world.daemons) daemon.refresh();
    world.sleep(2, 700);
    world.run({ forMs: 20_000 });
    if (isOneDead) world.cutPower(0);
    world.command(2, { kind: 'unpark', name: null });
    world.runUntil(() => world.stateOf(2, name) === 'active', {
      withinMs: 6_000,
      what: 'h2 holds what it had parked',
    });
    world.run({ forMs: 5_000 });
    assertInvariant(world.runningOn(name) === 2, 'L1', 'it does not run on');
  }
}

/**
 * A voter misses the end of a park and never hears from that host again. It must still vote for the next holder, which
 * needs it once that host is gone.
 */
function missedUnpark(): void {
  const world = createWorld();
  untilRunsOn(world, 0);
  park(world, 0);
  world.run({ forMs: 2_000 });
  world.network.rule = (from, to) => (from === 2 || to === 2 ? 'drop' : 'pass');
  world.command(0, { kind: 'unpark', name: null });
  world.run({ forMs: 3_000 });
  world.command(0, { kind: 'switch', name, to: hostIdOf(1), reason: 'asked' });
  untilRunsOn(world, 1);
  world.network.rule = (from, to) => (from !== to && from !== 1 && to !== 1 ? 'drop' : 'pass');
  world.run({ forMs: 5_000 });
  world.cutPower(0);
  world.run({ forMs: 10_000 });
  assertInvariant(world.runningOn(name) === 1, 'L1', 'the voter refuses the next holder');
}

/**
 * One of three voters loses the middle of its log and stops voting. The holder continues, and the voter is restored by
 * removing it and adding it again.
 */
function damagedLog(): void {
  const world = createWorld({
    leases: [serviceLease, plannerLease],
    candidates: [
      [0, 1, 2],
      [0, 1, 2],
    ],
  });
  untilRunsOn(world, 0);
  world.run({ forMs: 3_000 });
  world.killGuard(2, { isVolatileKept: false });
  world.damageLog(2, 0.5);
  world.startGuard(2);
  const hasForgotten = (): boolean => {
    const guard = world.guards[2];
    return guard?.core?.status(guard.now()).hasForgotten === true;
  };
  world.run({ forMs: 10_000 });
  assertInvariant(
    hasForgotten() && world.runningOn(name) === 0,
    'I7',
    'the voter does not report that it lost its votes',
  );
  for (const wanted of [
    [0, 1],
    [0, 1, 2],
  ]) {
    requestVoters(world, wanted);
    world.runUntil(() => world.chosenOf(2)?.config.voters.join() === voters(wanted), {
      withinMs: 30_000,
      what: `voters become ${wanted.join()}`,
    });
    assertInvariant(!hasForgotten(), 'I7', 'the voter is not voting although it was readmitted');
  }
  world.run({ forMs: 2_000 });
  assertInvariant(world.runningOn(name) === 0, 'L1', 'the holder was disturbed');
  world.cutPower(1);
  world.run({ forMs: 5_000 });
  assertInvariant(world.runningOn(name) === 0, 'L1', 'its vote does not count again');
}

/**
 * A service is removed while its lease is parked, and its host loses power. The leftover record at the voters must not
 * block voter changes for long.
 */
function parkOfNothing(): void {
  const world = createWorld({
    hostCount: 4,
    voterCount: 3,
    leases: [serviceLease, plannerLease],
    candidates: [
      [0, 1, 2],
      [1, 2, 0],
    ],
  });
  untilRunsOn(world, 0);
  park(world, 0);
  world.cutPower(0);
  world.truth = {
    ...world.truth,
    leases: world.truth.leases.filter(({ spec }) => spec.name !== name),
  };
  for (const daemon of world.daemons) daemon.refresh();
  world.run({ forMs: 1_000 });
  world.boot(0, 50);
  world.run({ forMs: 5_000 });
  requestVoters(world, [0, 1, 2, 3]);
  world.runUntil(() => world.chosenOf(3)?.config.voters.join() === voters([0, 1, 2, 3]), {
    withinMs: 30_000,
    what: 'the voters change',
  });
}

/**
 * A service is removed while it is parked and still running on an unreachable host. A voter change is requested, and
 * then the service is added again. New voters that did not know about the parked lease would grant it to another host.
 */
function removedWhileParked(): void {
  const world = createWorld({
    hostCount: 5,
    voterCount: 3,
    leases: [serviceLease, plannerLease],
    candidates: [
      [0, 3, 4],
      [3, 4],
    ],
  });
  untilRunsOn(world, 0);
  park(world, 0);
  world.killGuard(0, { isVolatileKept: true });
  const { leases } = world.truth;
  const decide = (wanted: typeof leases): void => {
    world.truth = { ...world.truth, leases: wanted };
    for (const daemon of world.daemons) daemon.refresh();
  };
  decide(leases.filter(({ spec }) => spec.name !== name));
  requestVoters(world, [2, 3, 4]);
  world.run({ forMs: 60_000 });
  decide(leases);
  world.run({ forMs: 30_000 });
  assertInvariant(world.runningOn(name) === 0, 'I18', 'somebody took a parked lease');
}

/** The only voter dies while a lease is parked with its vote, and the other hosts are forced to become the voters. */
function forcedWhileParked(): void {
  const world = createWorld({ hostCount: 3, voterCount: 1, candidates: [[1, 2]] });
  untilRunsOn(world, 1);
  park(world, 1);
  world.cutPower(0);
  world.run({ forMs: 1_000 });
  const machines = world.machines.slice(1);
  world.command(2, {
    kind: 'force-voters',
    voters: machines.map(({ id }) => id),
    assertDead: [hostIdOf(0)],
  });
  world.run({ forMs: 20_000 });
  assertInvariant(world.chosenOf(2)?.config.generation === 1, 'L1', 'nothing was forced');
  // The workload may be paused for storage replication at this point.
  world.runUntil(() => world.runningOn(name) !== null, {
    withinMs: 4_100,
    what: 'a host runs the workload',
  });
}

/** The lease switches to a shorter timing profile, and the responses to the first short renewal are lost. */
function shorterProfile(): void {
  const world = createWorld({ ttlMsMax: 5_000, leases: [{ ...serviceLease, profile: 'wan' }] });
  untilRunsOn(world, 0, 12_000);
  world.run({ forMs: 5_000 });
  untilNext(world, (message, from) => message.kind === 'accepted' && from !== 0);
  world.run({ forMs: 20 });
  world.truth = {
    ...world.truth,
    leases: world.truth.leases.map((lease) => ({ ...lease, profile: 'fast' as const })),
  };
  for (const daemon of world.daemons) daemon.refresh();
  untilNext(world, (message) => message.kind === 'accept' && message.exclusionMs === 1_600);
  world.run({ forMs: 0.2 });
  for (const other of [1, 2]) world.network.setCut(other, 0, true);
  world.run({ forMs: 20 });
  cutOff(world, 0);
  world.run({ forMs: 8_000 });
}

/** All voters are replaced while the lease is free. Then a host that knows none of its earlier epochs acquires it. */
function floorsOfNewVoters(): void {
  const all = [0, 1, 2, 3, 4, 5, 6];
  const world = createWorld({
    hostCount: 7,
    voterCount: 3,
    leases: [serviceLease, plannerLease],
    candidates: [all, [6, 3, 4, 5, 0, 1, 2]],
  });
  untilRunsOn(world, 0);
  world.cutPower(0);
  world.run({ forMs: 3_000 });
  world.boot(0, 50);
  world.run({ forMs: 3_000 });
  const only = (hosts: readonly number[]): void => {
    world.truth = {
      ...world.truth,
      leases: world.truth.leases.map((lease) =>
        lease === world.truth.leases[0]
          ? { ...lease, mayAcquire: all.map((index) => hosts.includes(index)) }
          : lease,
      ),
    };
    for (const daemon of world.daemons) daemon.refresh();
  };
  const holder = world.runningOn(name) ?? 0;
  only([]);
  world.command(holder, { kind: 'release', name, reason: 'asked' });
  world.run({ forMs: 3_000 });
  requestVoters(world, [3, 4, 5]);
  world.runUntil(
    () =>
      [3, 4, 5].every((index) => world.chosenOf(index)?.config.voters.join() === voters([3, 4, 5])),
    { withinMs: 120_000, what: 'the voters are replaced' },
  );
  world.killGuard(6, { isVolatileKept: false });
  world.startGuard(6);
  world.run({ forMs: 500 });
  only([6]);
  untilRunsOn(world, 6, 10_000);
}

/** In a planned handover, the old holder stops first and the gap without a holder is short. */
function handover(): void {
  const world = createWorld({ exactVolatile: false });
  untilRunsOn(world, 0);
  let isDone = false;
  world.command(0, { kind: 'switch', name, to: hostIdOf(1), reason: 'asked' }, (reply) => {
    isDone = reply.isOk;
  });
  let releasedMs = 0;
  world.network.rule = (from, _to, message) => {
    if (message.kind === 'release' && from === 0) releasedMs = world.nowMs;
    return 'pass';
  };
  world.runUntil(() => world.machines[1]?.gates.get(name)?.isFrozen === false, {
    withinMs: 8_000,
    what: 'h1 takes over',
  });
  const gapMs = world.nowMs - releasedMs;
  assertInvariant(gapMs < 60, 'L4', `a gap of ${Math.round(gapMs)} ms`);
  world.runUntil(() => isDone, { withinMs: 2_000, what: 'the response to the operator' });
}

/**
 * The target becomes unreachable at each step of a handover. The handover is aborted quickly, the holder continues, and
 * the next move succeeds.
 */
function targetLost(): void {
  const steps = ['here', 'ready', 'stopped'];
  for (const [index, step] of steps.entries()) {
    const world = createWorld({ exactVolatile: false }, index + 1);
    untilRunsOn(world, 0);
    let code = '';
    const move = (): void =>
      world.command(0, { kind: 'switch', name, to: hostIdOf(1), reason: 'asked' }, (reply) => {
        code = reply.isOk ? 'done' : reply.code;
      });
    move();
    untilNext(world, (message) => message.kind === 'handover' && message.step === step);
    cutOff(world, 1);
    // The holder first stops its workload gracefully, and then asks the target to fetch the final storage changes.
    const tookMs = world.runUntil(() => code !== '', { withinMs: 5_000, what: 'a response' });
    assertInvariant(code === 'HANDOVER_ABORTED', 'handover', `${step}: ${code} after ${tookMs} ms`);
    untilRunsOn(world, 0);
    assertInvariant(world.checks.activationsOf(name).length === 1, 'handover', `${step}: it moved`);
    world.network.heal();
    code = '';
    world.run({ forMs: 3_000 });
    move();
    world.runUntil(() => code === 'done', { withinMs: 8_000, what: 'the second move' });
  }
}

/** Five candidates compete when the holder dies. One wins quickly, and the others do not disturb its renewals (L2, L3). */
function duel(): void {
  const seeds = 20;
  let attempts = 0;
  for (let seed = 1; seed <= seeds; seed++) {
    const world = createWorld(
      {
        hostCount: 5,
        voterCount: 5,
        links: { ...calm.links, latencyMs: 2, jitterMs: 30 },
        exactVolatile: false,
      },
      seed,
    );
    world.runUntil(() => world.runningOn(name) !== null, {
      withinMs: 8_000,
      what: 'a first holder',
    });
    const first = world.holderOf(name) ?? 0;
    const ballots = new Set<string>();
    world.network.rule = (from, _to, message) => {
      if (message.kind === 'prepare') ballots.add(`${from} ${message.ballot.counter}`);
      return 'pass';
    };
    world.cutPower(first);
    world.runUntil(() => world.runningOn(name) !== null, { withinMs: 4_000, what: 'a successor' });
    world.network.rule = null;
    attempts += ballots.size;
    const second = world.holderOf(name);
    world.run({ forMs: 30_000 });
    assertInvariant(world.holderOf(name) === second, 'L3', 'a renewal failed with nothing wrong');
  }
  // Over a thousand seeds, all candidates together need 2.8 attempts on average.
  assertInvariant(attempts / seeds < 3, 'L2', `${attempts / seeds} attempts for one takeover`);
}

/**
 * Checks that a workload frozen on h2 resumes only if no other host held the lease in between, even if h2's own
 * attempts hide that. `others` runs in between; afterward the lease is free and only h2 may acquire it.
 */
function frozenMeanwhile(options: Partial<LeaseWorldOptions>, others: (world: LeaseWorld) => void) {
  const frozen = { ...serviceLease, onLoss: 'freeze' } as const;
  const world = createWorld({
    hostCount: 5,
    voterCount: 3,
    leases: [frozen, plannerLease],
    candidates: [
      [2, 1],
      [3, 4],
    ],
    ...options,
  });
  untilRunsOn(world, 2);
  const process = world.machines[2]?.gate(name).process;
  allowService(world, [2]);
  cutOff(world, 2);
  world.run({ forMs: 3_000 });
  others(world);
  allowService(world, [2]);
  world.runUntil(() => world.stateOf(2, name) === 'active', { withinMs: 10_000, what: 'h2 again' });
  world.run({ forMs: 2_000 });
  const isSame = process !== null && world.machines[2]?.gate(name).process === process;
  const isAlone = world.checks.activationsOf(name).every(({ host }) => host === 2);
  assertInvariant(isSame === isAlone, 'I16', `frozen work ${isSame ? 'goes on' : 'was killed'}`);
}

function allowService(world: LeaseWorld, hosts: readonly number[]): void {
  const [service, ...rest] = world.truth.leases;
  const mayAcquire = world.truth.hosts.map((_, index) => hosts.includes(index));
  world.truth = { ...world.truth, leases: [{ ...service!, mayAcquire }, ...rest] };
  for (const daemon of world.daemons) daemon.refresh();
}

/** Time after which an attempt is abandoned if a majority has promised but no grants arrive. */
const givenUpMs = profiles.fast.authorityMs - profiles.fast.lastChanceMs + 50;

/** Reconnects h2, but lets only its own voter grant its requests. */
function failAttempt(world: LeaseWorld): void {
  world.network.rule = (from, _to, message) =>
    message.kind === 'accept' && message.name === name && from === 2 ? 'drop' : 'pass';
  world.network.heal();
  untilNext(world, (message, from) => message.kind === 'accept' && from === 2);
  world.run({ forMs: 100 });
}

/** Lets h1 hold the lease for a while without h2 learning of it. */
function holdElsewhere(world: LeaseWorld): void {
  cutOff(world, 2);
  allowService(world, [1]);
  untilRunsOn(world, 1, 10_000);
  allowService(world, []);
  world.command(1, { kind: 'release', name, reason: 'asked' });
  world.run({ forMs: 3_000 });
}

function frozenAfterFailure(): void {
  frozenMeanwhile({}, (world) => {
    failAttempt(world);
    world.run({ forMs: givenUpMs - 100 });
    world.network.rule = dropPromisesFromH1;
  });
}

/** Drops promises from h1 to h2. h1 has granted only renewals, so it cannot confirm that h2 was the last holder. */
function dropPromisesFromH1(from: number, to: number, message: Message): 'drop' | 'pass' {
  return from === 1 && to === 2 && message.kind === 'promise' ? 'drop' : 'pass';
}

/** A later attempt by h2 overwrites another voter's record that h1 held the lease. */
function frozenBehindAttempts(): void {
  frozenMeanwhile({}, (world) => {
    holdElsewhere(world);
    world.network.rule = (from, to, message) => {
      const isWord = message.kind === 'learn' || message.kind === 'accepted';
      return to === 2 && from !== 2 && isWord ? 'drop' : 'pass';
    };
    world.network.heal();
    allowService(world, [2]);
    untilNext(world, (message, from) => message.kind === 'accept' && from === 2);
    world.run({ forMs: givenUpMs });
    world.network.rule = (from, to, message) =>
      to === 2 && (from === 1 || message.kind === 'learn') ? 'drop' : 'pass';
  });
}

/**
 * The second of two failed attempts reaches h0 only after h1 has held the lease with a lower epoch and h0 has lost its
 * promise to h1.
 */
function frozenBehindLateAccept(): void {
  frozenMeanwhile({}, (world) => {
    failAttempt(world);
    world.run({ forMs: givenUpMs - 100 });
    world.network.rule = (from, to, message) => {
      if (message.kind !== 'accept' || from !== 2 || to === 2)
        return dropPromisesFromH1(from, to, message);
      return to === 0 ? 'hold' : 'drop';
    };
    untilNext(world, (message, from) => message.kind === 'accept' && from === 2);
    world.run({ forMs: 50 });
    world.network.rule = null;
    holdElsewhere(world);
    world.killGuard(0, { isVolatileKept: false });
    world.startGuard(0);
    world.run({ forMs: 3_000 });
    assertInvariant(world.network.release() > 0, 'I16', 'no attempt was held back');
    world.run({ forMs: 100 });
    world.network.rule = (from, to, message) =>
      to === 2 && (from === 1 || message.kind === 'learn') ? 'drop' : 'pass';
    world.network.heal();
  });
}

/**
 * h1 held the lease with the same epoch as a failed attempt by h2, and the voters that knew this are replaced. Epoch
 * floors record only one owner per epoch.
 */
function frozenBehindFloors(): void {
  frozenMeanwhile({}, (world) => {
    failAttempt(world);
    holdElsewhere(world);
    world.network.rule = (from, to, message) => {
      const isOfChain = message.kind.startsWith('chain') || message.kind.startsWith('config');
      if (message.kind === 'chain-promise' && from === 0) return 'drop';
      return isOfChain || (from !== 2 && to !== 2) ? 'pass' : 'drop';
    };
    world.network.heal();
    requestVoters(world, [2, 3, 4]);
    world.runUntil(() => world.chosenOf(2)?.config.voters.join() === voters([2, 3, 4]), {
      withinMs: 120_000,
      what: 'the voters are replaced',
    });
    world.network.rule = (_from, to, message) =>
      to === 2 && message.kind === 'learn' ? 'drop' : 'pass';
  });
}

/** The holder's host is suspended. When it resumes, it no longer holds the lease and reports that. */
function sleepingHolder(): void {
  for (const forMs of [600, 1_550, 5_000]) {
    for (const resumeOrder of ['messages-first', 'timer-first'] as const) {
      const world = createWorld({ resumeOrder });
      untilRunsOn(world, 0);
      world.run({ forMs: 777 });
      world.sleep(0, forMs);
      world.run({ forMs: forMs + 4_000 });
      world.runUntil(() => world.runningOn(name) !== null, { withinMs: 8_000, what: 'a holder' });
    }
  }
}

/** Guards ignore a request from a non-candidate, a request sent in another host's name and a forged `learn` message. */
function forgeries(): void {
  const world = createWorld({ hostCount: 4, voterCount: 3, candidates: [[0, 1]] });
  untilRunsOn(world, 0);
  const header = { env: 'e', generation: 0, n: 2, name };
  const ballot = { counter: 1_000, host: hostIdOf(3), session: 'f'.repeat(24) };
  const stolen = { ...ballot, host: hostIdOf(0) };
  for (const each of [ballot, stolen]) {
    const accept: Message = {
      kind: 'accept',
      ...header,
      ballot: each,
      purpose: 'acquire',
      epoch: 99,
      exclusionMs: 1_600,
      isForced: false,
      unfenced: [],
    };
    for (const to of [1, 2])
      world.guards[to]?.deliver({ kind: 'message', from: hostIdOf(3), message: accept });
  }
  for (const to of [0, 1, 2])
    world.guards[to]?.deliver({
      kind: 'message',
      from: hostIdOf(3),
      message: {
        kind: 'learn',
        env: 'e',
        name,
        owner: { host: hostIdOf(3), session: 'f'.repeat(24) },
        epoch: 2 ** 40,
        remainMs: 1e9,
        state: 'active',
      },
    });
  world.run({ forMs: 5_000 });
  assertInvariant(world.runningOn(name) === 0, 'I21', 'a forger had its way');
}

/**
 * A health probe keeps failing on whichever host holds the lease. Within an hour, the lease moves three times and then
 * stays (L5).
 */
function oscillatingProbes(): void {
  const world = createWorld({ exactVolatile: false });
  untilRunsOn(world, 0);
  for (let round = 0; round < 100; round++) {
    const holder = world.holderOf(name);
    const failing = world.truth.hosts.map((_, index) => index === holder && round % 2 === 0);
    world.truth = { ...world.truth, failing };
    for (const daemon of world.daemons) daemon.refresh();
    world.run({ forMs: 30_000 });
  }
  const moves = world.checks.activationsOf(name).length - 1;
  assertInvariant(moves === 3, 'L5', `it moved ${moves} times within an hour`);
}

export const scripts: Readonly<Record<string, () => void>> = {
  powerCut,
  quarantine,
  releaseOfAnotherLife,
  releaseOfEarlierTenure,
  releaseAcrossVoters,
  suspendedLoop,
  longPause,
  scalarCount,
  pairAfterExpiry,
  pairSplit,
  lateStart,
  growWhileSplit,
  growFromOne,
  votedPair: () => votedPair(false),
  forgottenIntent: () => votedPair(true),
  allVotersReplaced,
  growAndShrink,
  parkedForHours,
  allStoppedForHours,
  unparkInVain,
  unparkAmongStrangers,
  missedUnpark,
  damagedLog,
  parkOfNothing,
  removedWhileParked,
  forcedWhileParked,
  shorterProfile,
  floorsOfNewVoters,
  handover,
  targetLost,
  duel,
  frozenAfterFailure,
  frozenBehindAttempts,
  frozenBehindLateAccept,
  frozenBehindFloors,
  sleepingHolder,
  forgeries,
  oscillatingProbes,
  ...copyScripts,
};
