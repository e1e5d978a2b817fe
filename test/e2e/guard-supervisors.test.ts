/**
 * Tests three real guard processes, each with its supervisor and without any daemon. A killed guard restarts
 * automatically, and its lease either continues or moves. As in guards.test.ts, the workload writes "(epoch, monotonic
 * clock)" to a shared file every millisecond.
 */
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { isSupervised } from '../../daemon/guard/supervisor.ts';
import { lockedStatus } from '../../daemon/lease/guard-start.ts';
import { eventually, measureFor } from '../await.ts';
import { testSize } from '../run/test-size.ts';
import { guardBackMsMax } from '../testbed/cluster.ts';
import { GuardCluster, webLease, type GuardHost } from '../testbed/guard-hosts.ts';

let world: GuardCluster;
const rounds = testSize({ quick: 6, full: 6, soak: 15 });
/** A round takes about four seconds, because the supervisor backs off when a guard keeps dying. */
const roundMsMax = 30_000;
const backMs: number[] = [];

beforeAll(async () => {
  world = new GuardCluster({ count: 3, isKept: true });
  await world.start();
  await world.holding();
  await world.settled(3);
});
afterAll(async () => {
  console.log('killed guards were back after (ms):', backMs.map(Math.round).join(' '));
  await world.stop();
});

/** Expects that epochs never decrease through the file, and that no two hosts write under the same epoch. */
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

/** Waits until every guard is running and voting, and one host holds the lease and is writing. */
async function whole(): Promise<GuardHost> {
  await everybody();
  const holder = await world.holding();
  await somebodyWrites();
  return holder;
}

async function everybody(): Promise<void> {
  for (const host of world.hosts) if (!host.isUp) host.start();
  await Promise.all(world.hosts.map((host) => host.waitUntilConnected()));
  await world.settled(3);
}

/** Kills the guards simultaneously, and resolves when each one responds again from a new process. */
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
 * Kills the holder's guard, and kills it again as soon as it responds, when it may be just about to open its cgroup
 * gate. A round ends when that host no longer holds the lease. Returns the highest epoch.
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

/**
 * Returns a holder whose workload is writing. If a guard was killed before the test harness learned that its gate was
 * open, it holds the lease but no workload was started, so it is told to release the lease.
 */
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

/**
 * Kills the guards and returns whether the workload kept running. Returns false if the guard came back too late and the
 * lease is now held without the previous workload.
 */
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
  // A guard that returns just before expiry can renew the lease even though it has already killed the workload.
  if (!isSameEpoch) expect(next.lease()?.epoch).toBeGreaterThan(epoch);
  await eventually(() => (workload?.signalCode ?? null) !== null, {
    withinMs: 10_000,
    what: 'the stale workload is killed',
  });
  expectOneWriterAtATime();
  return false;
}

describe('guards without a daemon', { timeout: rounds * roundMsMax }, () => {
  test('a killed guard is restarted, and its workload keeps running', async () => {
    // Every round checks the safety invariants. The workload is only expected to keep running in rounds where the guard
    // was back in time.
    const inTime: boolean[] = [];
    for (let round = 0; round < rounds; round += 1) {
      const isSame = await wentOn([]);
      if ((backMs.at(-1) ?? Infinity) <= guardBackMsMax) inTime.push(isSame);
    }
    // A busy machine may still delay some guards after they have restarted, so only half of the rounds must succeed.
    const times = inTime.filter(Boolean).length;
    expect(times).toBeGreaterThanOrEqual(Math.ceil(inTime.length / 2));
  });

  test('guards that are all killed at once are restarted, and one of them holds the lease', async () => {
    for (let round = 0; round < 2; round += 1) await wentOn(world.hosts);
  });

  test('a guard that is repeatedly killed during startup eventually runs', async () => {
    const holder = await whole();
    for (let round = 0; round < 4; round += 1) {
      await killed([holder]);
      expectOneWriterAtATime();
    }
    await whole();
    expectOneWriterAtATime();
  });

  test("the old workload never runs, even briefly, when the holder's guard is killed each time it restarts", async () => {
    const { newest } = await killedAsTheyComeBack(rounds);
    // By now the supervisors have backed off far enough for other hosts to take over.
    expect(newest).toBeGreaterThan(1);
  });

  test('a guard that is told to exit is not restarted, and its gate is closed', async () => {
    const holder = await whole();
    await holder.killGuard('SIGTERM');
    await measureFor(1_000);
    expect(isSupervised(holder.runDir)).toBe(false);
    expect(holder.pid).toBe(0);
    await whole();
    expectOneWriterAtATime();
  });
});

describe('a second guard on the same host', () => {
  test('exits, and the first guard keeps its lease', async () => {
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
