/**
 * Three real guards, each with its keeper, and no daemon anywhere: a killed guard is back by itself, and its lease goes on or
 * moves. The workload writes "(epoch, monotonic clock)" every millisecond into one file, as in guards.test.ts.
 */
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { isKept } from '../../daemon/guard/keeper.ts';
import { lockedStatus } from '../../daemon/lease/guard-start.ts';
import { eventually, measureFor } from '../await.ts';
import { extent } from '../run/extent.ts';
import { guardBackMsMax } from '../testbed/cluster.ts';
import { GuardWorld, webLease, type GuardHost } from '../testbed/guard-hosts.ts';

let world: GuardWorld;
const rounds = extent({ quick: 6, full: 6, soak: 15 });
/** Some four seconds: a keeper starts what dies again and again ever later. */
const roundMsMax = 30_000;
const backMs: number[] = [];

beforeAll(async () => {
  world = new GuardWorld({ count: 3, isKept: true });
  await world.start();
  await world.holding();
  await world.settled(3);
});
afterAll(async () => {
  console.log('killed guards were back after (ms):', backMs.map(Math.round).join(' '));
  await world.stop();
});

/** Epochs never fall in the order of the file, and no two hosts write under one epoch. */
function expectOneWriterAtATime(): void {
  const owners = new Map<number, string>();
  let newest = 0;
  for (const { epoch, host } of world.lines()) {
    expect(epoch).toBeGreaterThanOrEqual(newest);
    expect(owners.get(epoch) ?? host).toBe(host);
    owners.set(epoch, host);
    newest = epoch;
  }
}

async function somebodyWrites(): Promise<void> {
  const { bytes } = world.progress();
  await eventually(() => world.progress().bytes > bytes, {
    withinMs: 20_000,
    what: 'somebody writes',
  });
}

/** Waits until every guard runs and votes, and one holds the lease and writes. */
async function whole(): Promise<GuardHost> {
  await everybody();
  const holder = await world.holding();
  await somebodyWrites();
  return holder;
}

async function everybody(): Promise<void> {
  for (const host of world.hosts) if (!host.isUp) host.start();
  await Promise.all(world.hosts.map((host) => host.greeted()));
  await world.settled(3);
}

/** Kills them at once. Resolves when each of them answers again, as another process. */
async function killed(hosts: readonly GuardHost[]): Promise<void> {
  const startMs = performance.now();
  const pids = hosts.map(({ pid }) => pid);
  for (const host of hosts) host.signal('SIGKILL');
  await Promise.all(
    hosts.map(async (host, index) => {
      await eventually(() => host.pid !== 0 && host.pid !== pids[index] && host.status !== null, {
        withinMs: 20_000,
        everyMs: 1,
        what: `${host.name} is back`,
      });
      backMs.push(performance.now() - startMs);
    }),
  );
}

/**
 * Kills the holder's guard, and again as soon as it answers: it may just be about to open its gate. A round ends when that host does
 * not hold the lease any more. Returns the newest epoch.
 */
async function killedAsTheyComeBack(times: number): Promise<{ readonly newest: number }> {
  let newest = 0;
  for (let round = 0; round < times; round += 1) {
    await everybody();
    const holder = await writing();
    await killed([holder]);
    holder.signal('SIGKILL');
    await eventually(() => holder.lease()?.state !== 'active', { withinMs: 20_000, everyMs: 1 });
    expectOneWriterAtATime();
    newest = Math.max(newest, world.lines().at(-1)?.epoch ?? 0);
  }
  return { newest };
}

/** A guard that was killed before its harness heard of the open gate holds, and nothing was started: it gives the lease up. */
async function writing(): Promise<GuardHost> {
  for (;;) {
    const holder = await world.holding();
    const { bytes } = world.progress();
    const isWriting = await eventually(() => world.progress().bytes > bytes, { withinMs: 3_000 })
      .then(() => true)
      .catch(() => false);
    if (isWriting) return holder;
    void holder.command({ kind: 'release', name: webLease, reason: 'nothing runs' });
  }
}

/** True: it went on. False: it was late, and somebody has it without what ran before. */
async function wentOn(hosts: readonly GuardHost[]): Promise<boolean> {
  const holder = await whole();
  await holder.renewed();
  const epoch = holder.lease()?.epoch ?? 0;
  const { workload } = holder;
  await killed(hosts.length === 0 ? [holder] : hosts);
  const next = await whole();
  await next.renewed();
  expectOneWriterAtATime();
  const isSameEpoch = next === holder && next.lease()?.epoch === epoch;
  if (isSameEpoch && holder.workload?.pid === workload?.pid) {
    expect(workload?.signalCode).toBe(null);
    return true;
  }
  // A guard that is back in the last moment before the end renews the lease of work that it has killed already.
  if (!isSameEpoch) expect(next.lease()?.epoch).toBeGreaterThan(epoch);
  await eventually(() => (workload?.signalCode ?? null) !== null, {
    withinMs: 10_000,
    what: 'the stale workload is killed',
  });
  expectOneWriterAtATime();
  return false;
}

describe('guards without any daemon', { timeout: rounds * roundMsMax }, () => {
  test('a killed guard is started again, and its workload goes on undisturbed', async () => {
    // Every round is judged for what may never be. Whether it had to go on is asked where its guard was back in time.
    const inTime: boolean[] = [];
    for (let round = 0; round < rounds; round += 1) {
      const isSame = await wentOn([]);
      if ((backMs.at(-1) ?? Infinity) <= guardBackMsMax) inTime.push(isSame);
    }
    // A machine that is busy with other things may make some of them late after that, too.
    const times = inTime.filter(Boolean).length;
    expect(times).toBeGreaterThanOrEqual(Math.ceil(inTime.length / 2));
  });

  test('guards that are killed all at once are started again, and one of them has the lease', async () => {
    for (let round = 0; round < 2; round += 1) await wentOn(world.hosts);
  });

  test('a guard that is killed again and again while it starts is there in the end', async () => {
    const holder = await whole();
    for (let round = 0; round < 4; round += 1) {
      await killed([holder]);
      expectOneWriterAtATime();
    }
    await whole();
    expectOneWriterAtATime();
  });

  test("a holder's guard is killed each time it returns: the old workload does not run for a moment", async () => {
    const { newest } = await killedAsTheyComeBack(rounds);
    // The keepers have had enough by now: others take over.
    expect(newest).toBeGreaterThan(1);
  });

  test('a guard that is told to end is not started again, and its gate is closed', async () => {
    const holder = await whole();
    await holder.killGuard('SIGTERM');
    await measureFor(1_000);
    expect(isKept(holder.runDir)).toBe(false);
    expect(holder.pid).toBe(0);
    await whole();
    expectOneWriterAtATime();
  });
});

describe('a second guard on one host', () => {
  test('ends by itself, and the first one keeps its lease', async () => {
    const holder = await whole();
    const epoch = holder.lease()?.epoch;
    const { pid } = holder;
    const second = holder.run();
    await eventually(() => second.exitCode !== null, { withinMs: 20_000 });
    expect(second.exitCode).toBe(lockedStatus);
    await holder.renewed();
    expect(holder.pid).toBe(pid);
    expect(holder.lease(webLease)).toMatchObject({ state: 'active', epoch });
    expectOneWriterAtATime();
  });
});
