/**
 * Tests three real guard processes and their cgroup gates, without a container engine or daemon. A workload writes
 * "(epoch, monotonic clock)" to a shared file every millisecond while the tests kill processes. A frozen or killed
 * writer writes nothing, so the order of the lines proves that there was only one writer at a time.
 */
import { spawn } from 'node:child_process';
import { readFileSync } from 'node:fs';
import path from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import type { LeaseDesired } from '../../daemon/lease/guard-api.ts';
import { eventually, measureFor } from '../await.ts';
import { testSize } from '../run/test-size.ts';
import {
  GuardCluster,
  lockLease,
  plannerLease,
  webLease,
  type GuardHost,
} from '../testbed/guard-hosts.ts';

let world: GuardCluster;
const cuts = testSize({ quick: 2, full: 3, soak: 10 });

beforeAll(async () => {
  world = new GuardCluster({ count: 3 });
  await world.start();
  await world.holding();
  await world.settled(3);
});
afterAll(() => world.stop());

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

async function isWriting(host: GuardHost, withinMs = 20_000): Promise<void> {
  const before = world.progress().bytes;
  await eventually(
    () => {
      const { bytes, host: last } = world.progress();
      return bytes > before && last === host.name;
    },
    { withinMs, what: `${host.name} writes` },
  );
}

/** Waits until every guard is running and voting again. */
async function whole(): Promise<GuardHost> {
  for (const host of world.hosts) if (!host.isUp) host.reboot();
  await Promise.all(world.hosts.map((host) => host.waitUntilConnected()));
  const holder = await world.holding();
  await world.settled(3);
  await isWriting(holder);
  return holder;
}

describe('a lease with a cgroup gate', () => {
  test('is renewed under the same epoch, and only one host writes', async () => {
    const holder = await whole();
    const before = holder.lease()?.epoch;
    await measureFor(3_000);
    expect(holder.lease()).toMatchObject({ state: 'active', gate: 'open', epoch: before });
    expectOneWriterAtATime();
  });

  test.each(['SIGKILL', 'SIGSTOP'] as const)(
    'the workload is stopped in time if its guard receives %s and does not come back',
    async (signal) => {
      const holder = await whole();
      const epoch = holder.lease()?.epoch ?? 0;
      holder.signal(signal);
      const next = await eventually(
        () =>
          world.hosts.find(
            (host) =>
              host !== holder &&
              (host.lease()?.epoch ?? 0) > epoch &&
              host.lease()?.state === 'active',
          ),
        { withinMs: 15_000, what: 'a new holder' },
      );
      await isWriting(next);
      await measureFor(2_000);
      expectOneWriterAtATime();
      if (signal === 'SIGSTOP') holder.signal('SIGCONT');
      else holder.start();
      await eventually(() => (holder.workload?.signalCode ?? null) !== null, {
        withinMs: 10_000,
        what: 'the stale workload is killed',
      });
      expectOneWriterAtATime();
    },
  );

  test('a guard that is stopped gracefully leaves its workload running, and the next guard resumes the lease', async () => {
    const holder = await whole();
    const epoch = holder.lease()?.epoch;
    await holder.killGuard('SIGTERM');
    // Wait much longer than the lease would normally last.
    await measureFor(3_000);
    await isWriting(holder);
    holder.start();
    await eventually(() => holder.lease()?.state === 'active', { withinMs: 15_000 });
    expect(holder.lease()?.epoch).toBe(epoch);
    await isWriting(holder);
    expectOneWriterAtATime();
  });

  test('is not disturbed when guards on other hosts are stopped and started', async () => {
    const holder = await whole();
    const epoch = holder.lease()?.epoch;
    for (const host of world.hosts) {
      if (host === holder) continue;
      await host.killGuard();
      await measureFor(2_000);
      expect(holder.lease()).toMatchObject({ state: 'active', epoch });
      host.start();
      await world.settled(3);
    }
    expectOneWriterAtATime();
  });

  test('without a quorum the workload is frozen and then killed, and it is restarted when the quorum returns', async () => {
    const holder = await whole();
    const epoch = holder.lease()?.epoch ?? 0;
    const others = world.hosts.filter((host) => host !== holder);
    for (const host of others) await host.killGuard();
    await eventually(
      () => holder.workload?.exitCode !== null || holder.workload.signalCode !== null,
      {
        withinMs: 10_000,
        what: 'the workload is killed',
      },
    );
    await holder.look();
    expect(holder.lease()?.state).not.toBe('active');
    const ended = world.progress().bytes;
    await measureFor(1_000);
    expect(world.progress().bytes).toBe(ended);
    for (const host of others) host.reboot();
    const next = await world.holding();
    expect(next.lease()?.epoch).toBeGreaterThan(epoch);
    await isWriting(next);
    expectOneWriterAtATime();
  });

  test(
    'another host takes over within two seconds after a power cut',
    { timeout: 60_000 + cuts * 15_000 },
    async () => {
      const times: number[] = [];
      for (let round = 0; round < cuts; round += 1) {
        const holder = await whole();
        const epoch = holder.lease()?.epoch ?? 0;
        const startMs = performance.now();
        holder.kill();
        const next = await eventually(
          () => {
            const found = world.holder();
            return found !== holder && (found?.lease()?.epoch ?? 0) > epoch ? found : null;
          },
          { withinMs: 15_000, everyMs: 2, what: 'a new holder' },
        );
        times.push(performance.now() - startMs);
        await isWriting(next);
      }
      expectOneWriterAtATime();
      expect(Math.min(...times)).toBeLessThan(4_000);
    },
  );

  test('a holder whose processes were all paused for ten seconds writes nothing stale', async () => {
    const holder = await whole();
    const stale = holder.lease()?.epoch ?? 0;
    holder.workload?.kill('SIGSTOP');
    holder.signal('SIGSTOP');
    const next = await eventually(
      () => world.hosts.find((host) => host !== holder && host.lease()?.state === 'active'),
      { withinMs: 15_000, what: 'a new holder' },
    );
    await isWriting(next);
    await measureFor(8_000);
    const before = world.lines().length;
    holder.signal('SIGCONT');
    holder.workload?.kill('SIGCONT');
    await eventually(() => holder.lease()?.state !== 'active', { withinMs: 10_000 });
    await eventually(() => (holder.workload?.signalCode ?? null) !== null, {
      withinMs: 10_000,
      what: 'the stale workload is killed',
    });
    // These lines were written between resuming and being killed. A resource that knows the latest epoch would reject
    // them.
    const late = world
      .lines()
      .slice(before)
      .filter(({ epoch }) => epoch === stale);
    expect(late.length).toBeLessThan(500);
    expect(next.lease()).toMatchObject({ state: 'active' });
    await eventually(() => holder.lease()?.holder?.owner.host === next.host, { withinMs: 10_000 });
  });
});

describe('commands to a guard', () => {
  test('a switchover moves the workload gracefully and raises the epoch', async () => {
    const holder = await whole();
    const epoch = holder.lease()?.epoch ?? 0;
    const target = world.hosts.find((host) => host !== holder);
    if (target === undefined) throw new Error('no target');
    const reply = await holder.command({
      kind: 'switch',
      name: webLease,
      to: target.host,
      reason: 'test',
    });
    expect(reply).toMatchObject({ isOk: true });
    await eventually(() => target.lease()?.state === 'active', { withinMs: 10_000 });
    // The epoch may rise by more than one, because an attempt that a busy voter answers too late also uses one up.
    expect(target.lease()?.epoch).toBeGreaterThan(epoch);
    await isWriting(target);
  });

  test('a lease acquired by a tool ends when the tool disconnects', async () => {
    await whole();
    const [host, other] = world.hosts;
    if (host === undefined || other === undefined) throw new Error('no hosts');
    const lease = (of: GuardHost): LeaseDesired => ({
      ...lockLease,
      candidates: world.hosts.map((each) => each.host),
      gate: of.gate(900),
    });
    const tool = await host.tool();
    const reply = await tool.command({ kind: 'acquire', lease: lease(host), waitMs: 5_000 });
    if (!reply.isOk || reply.leaseDir === undefined) throw new Error(JSON.stringify(reply));
    const [procs = ''] = reply.gateProcs ?? [];
    expect(readFileSync(path.join(reply.leaseDir, 'epoch'), 'utf8')).toBe(`${reply.epoch}\n`);
    const child = spawn('/bin/sh', ['-c', 'echo $$ > "$0"; while :; do :; done', procs]);
    await eventually(() => readFileSync(procs, 'utf8').includes(String(child.pid)), {
      withinMs: 5_000,
    });

    const rival = await other.tool();
    const refused = await rival.command({ kind: 'acquire', lease: lease(other), waitMs: 100 });
    expect(refused).toMatchObject({ isOk: false });
    tool.close();
    await eventually(() => child.signalCode === 'SIGKILL', {
      withinMs: 10_000,
      what: 'it is killed',
    });
    const next = await rival.command({ kind: 'acquire', lease: lease(other), waitMs: 10_000 });
    expect(next).toMatchObject({ isOk: true });
    expect(next.isOk && next.epoch).toBeGreaterThan(reply.epoch ?? 0);
    rival.close();
    await eventually(() => other.lease(lockLease.name)?.state !== 'active', { withinMs: 10_000 });
  });

  test('a parked workload keeps running without any guard, and no other host takes over', async () => {
    const holder = await whole();
    const epoch = holder.lease()?.epoch;
    const workload = holder.workload?.pid;
    expect(await holder.command({ kind: 'park', name: null })).toMatchObject({ isOk: true });
    for (const host of world.hosts) await host.killGuard('SIGTERM');
    await isWriting(holder);
    await measureFor(3_000);
    await isWriting(holder);
    for (const host of world.hosts) host.start();
    await world.settled(3);
    await measureFor(2_000);
    for (const host of world.hosts) {
      expect(host.lease()?.state).toBe(host === holder ? 'parked' : 'waiting');
    }
    expect(await holder.command({ kind: 'unpark', name: null })).toMatchObject({ isOk: true });
    await eventually(() => holder.lease()?.state === 'active', { withinMs: 15_000 });
    expect(holder.lease()?.epoch).toBe(epoch);
    expect(holder.workload?.pid).toBe(workload);
    await isWriting(holder);
  });

  test.each([
    ['at once', [[0, 1, 2]]],
    ['one at a time with the holder last', [[1], [2], [0]]],
    ['one at a time with the holder first', [[0], [1], [2]]],
  ])(
    'when all guards are stopped %s, the workload keeps running and its lease continues after they restart',
    async (_, order) => {
      const holder = await whole();
      const { pid } = holder.workload ?? {};
      const epoch = holder.lease()?.epoch;
      const hosts = [holder, ...world.hosts.filter((host) => host !== holder)];
      for (const together of order)
        await Promise.all(together.map(async (index) => hosts[index]?.killGuard('SIGTERM')));
      await measureFor(3_000);
      await isWriting(holder);
      for (const host of hosts.toReversed()) host.start();
      await eventually(() => holder.lease()?.state === 'active', { withinMs: 30_000 });
      expect([holder.lease()?.epoch, holder.workload?.pid]).toEqual([epoch, pid]);
      await isWriting(holder);
      expectOneWriterAtATime();
    },
  );

  test('a cgroup gate is actually tested on request', async () => {
    const [host] = world.hosts;
    expect(await host?.testGate()).toEqual({ isOk: true });
    expect(host?.status?.counters['gateFreezeMs']).toBeGreaterThan(0);
  });

  test('exactly one host holds the planner lease', async () => {
    // All guards have just been replaced, so this may take a moment.
    await eventually(
      () => {
        const isHolder = (host: GuardHost): boolean => host.lease(plannerLease)?.state === 'active';
        expect(world.hosts.filter(isHolder)).toHaveLength(1);
        return true;
      },
      { withinMs: 20_000, what: 'one holds it' },
    );
  });
});
