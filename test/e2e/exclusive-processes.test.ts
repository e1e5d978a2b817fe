/**
 * Kills, hangs and replaces the daemon, guard process and container engine on the lease holder, separately and
 * together. The workload must never run twice, and must not move unnecessarily. The last test kills combinations of
 * them in a fixed order: three normally, and each one twice in the longest run. Only the timing within the renewal
 * period is random.
 */
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { eventually } from '../await.ts';
import { testSize } from '../run/test-size.ts';
import { guardBackMsMax } from '../testbed/cluster.ts';
import { monotonicMs } from '../testbed/exclusive-proof.ts';
import { ExclusiveRig, lease } from '../testbed/exclusive-rig.ts';

type Part = 'daemon' | 'guard' | 'engine';

let rig: ExclusiveRig;
const rounds = testSize({ quick: 3, full: 3, soak: 12 });
/** A round takes about eight seconds on an otherwise idle machine. */
const roundMsMax = 60_000;
const report: Record<string, number> = { rounds, moves: 0 };

beforeAll(async () => {
  rig = await ExclusiveRig.create({ hosts: 3 });
}, 240_000);

afterAll(async () => {
  console.log('killed:', JSON.stringify(report));
  await rig?.cluster.destroy();
});

const all: readonly Part[] = ['daemon', 'guard', 'engine'];

async function kill(index: number, part: Part): Promise<void> {
  if (part === 'daemon') await rig.cluster.signalDaemon(index, 'KILL');
  else if (part === 'guard') await rig.cluster.signalGuard(index, 'KILL');
  else await rig.cluster.bed.host(index).stopEngine('kill');
}

async function replace(index: number, part: Part): Promise<void> {
  if (part === 'daemon') await rig.cluster.startDaemon(index);
  else if (part === 'engine') await rig.cluster.bed.host(index).startEngine();
}

/** Kills the given components on the holder's host, restarts them, and waits until everything has recovered. */
async function round(parts: readonly Part[]): Promise<{ isSame: boolean }> {
  const index = await rig.holder();
  const before = await rig.waitWriting();
  const offset = rig.size;
  for (const part of parts) await kill(index, part);
  for (const part of parts) await replace(index, part);
  await rig.cluster.login(index);
  await rig.waitReady();
  const after = await rig.waitWriting();
  rig.expectNoOverlap();
  expect(rig.proof(offset).falls).toEqual([]);
  if (after.epoch !== before.epoch) report['moves'] = (report['moves'] ?? 0) + 1;
  return { isSame: after.epoch === before.epoch };
}

describe("on the lease holder's host", { timeout: 600_000 }, () => {
  // This test must run first, because failures may move a workload only three times per hour, whatever caused the
  // earlier moves.
  it('if the engine hangs, the workload is stopped without it and started on another host', async () => {
    const index = await rig.holder();
    const { name } = rig.cluster.bed.host(index);
    const before = await rig.waitWriting();
    const hungMs = monotonicMs();
    await rig.cluster.signalEngine(index, 'STOP');
    try {
      const next = await rig.waitWriting({ notBy: name, sinceMs: hungMs });
      expect(next.epoch).toBeGreaterThan(before.epoch);
      report['hungEngineMs'] = Math.round(next.firstMs - hungMs);
    } finally {
      await rig.cluster.signalEngine(index, 'CONT');
    }
    await rig.waitReady();
    // Once the engine works again, the workload can start on this host as before.
    await rig.cluster.login(index);
    const back = ['lease', 'switch', 'writer-disk', '--to', name, '--yes'];
    await rig.cluster.json(index, back);
    expect(await rig.holder()).toBe(index);
    await rig.waitReady();
    rig.expectNoOverlap();
  });

  it('if the daemon dies, the workload neither moves nor restarts', async () => {
    expect(await round(['daemon'])).toEqual({ isSame: true });
  });

  it('if the workload stops while the daemon is dead, it starts on another host', async () => {
    const index = await rig.holder();
    const host = rig.cluster.bed.host(index);
    const before = await rig.waitWriting();
    await kill(index, 'daemon');
    try {
      await host.mustExec('docker kill $(docker ps -q)');
      const next = await rig.waitWriting({ notBy: host.name, sinceMs: monotonicMs() });
      expect(next.epoch).toBeGreaterThan(before.epoch);
    } finally {
      await replace(index, 'daemon');
    }
    await rig.cluster.login(index);
    await rig.waitReady();
    rig.expectNoOverlap();
  });

  it('if the guard dies and restarts, two workloads never run at once', async () => {
    await round(['guard']);
  });

  it('if the guard dies while the daemon is paused, it restarts on its own and two workloads never run at once', async () => {
    const index = await rig.holder();
    const before = await rig.cluster.guardPid(index);
    const offset = rig.size;
    await rig.cluster.signalDaemon(index, 'STOP');
    try {
      await rig.cluster.signalGuard(index, 'KILL');
      await eventually(async () => (await rig.cluster.leaseStatus(index)).pid !== before, {
        withinMs: 20_000,
        what: 'the guard responds again',
      });
      await rig.waitWriting();
      rig.expectNoOverlap();
    } finally {
      await rig.cluster.signalDaemon(index, 'CONT');
    }
    await rig.waitReady();
    expect(rig.proof(offset).falls).toEqual([]);
    rig.expectNoOverlap();
  });

  it('if the daemon and the guard die together, two workloads never run at once', async () => {
    await round(['daemon', 'guard']);
    await round(['guard', 'daemon']);
  });

  it('if the engine hangs and the host is disconnected, the guard stops the workload without the engine and it runs elsewhere', async () => {
    const index = await rig.holder();
    const before = await rig.waitWriting();
    await rig.cluster.signalEngine(index, 'STOP');
    try {
      const host = rig.cluster.bed.host(index);
      await rig.cluster.bed.switch.cut(index);
      const next = await rig.waitWriting({ notBy: host.name });
      expect(next.epoch).toBeGreaterThan(before.epoch);
      rig.expectNoOverlap();
    } finally {
      await rig.cluster.bed.switch.healAll();
      await rig.cluster.signalEngine(index, 'CONT');
    }
    await rig.cluster.waitReady(3);
    await rig.waitReady();
    rig.expectNoOverlap();
  });

  it(
    `if the daemon, guard and engine die in ${rounds} combinations, two workloads never run at once`,
    { timeout: rounds * roundMsMax },
    async () => {
      const subsets: readonly (readonly Part[])[] = [
        ['engine'],
        ['guard', 'engine'],
        ['daemon', 'engine'],
        ['guard'],
        ['daemon', 'guard'],
        all,
      ];
      for (let count = 0; count < rounds; count++) {
        const parts = subsets[count % subsets.length] ?? all;
        const { isSame } = await round(parts);
        // The guard process renews the lease, so only its death may move the service.
        if (!parts.includes('guard')) expect(isSame, `${parts.join(' and ')} killed`).toBe(true);
      }
    },
  );
});

describe('on all hosts', { timeout: 600_000 }, () => {
  it('replacing the daemons and guards one at a time causes no failover or restart', async () => {
    for (const index of [0, 1, 2]) {
      const before = await rig.waitWriting();
      const isHolder = before.host === rig.cluster.bed.host(index).name;
      const backMs = await rig.cluster.replaceGuard(index, 'TERM');
      await rig.waitReady();
      const between = await rig.waitWriting();
      if (!isHolder || backMs <= guardBackMsMax)
        expect([between.host, between.epoch]).toEqual([before.host, before.epoch]);
      if (isHolder) report['guardBackMs'] = Math.round(backMs);
      await rig.cluster.signalDaemon(index, 'TERM');
      await rig.cluster.startDaemon(index);
      await rig.cluster.login(index);
      await rig.waitReady();
      const after = await rig.waitWriting();
      expect([after.host, after.epoch]).toEqual([between.host, between.epoch]);
    }
    rig.expectNoOverlap();
  });

  it('stopping the daemons and guards with the lease parked leaves the workload running, and no host takes over', async () => {
    const before = await rig.waitWriting();
    const index = await rig.holder();
    // The guard process has just been replaced and is still resuming its leases.
    await eventually(
      async () => {
        const { leases } = await rig.cluster.leaseStatus(index);
        return leases.some(({ title, state }) => title === lease && state === 'active');
      },
      { withinMs: 30_000, everyMs: 100, what: 'it is held' },
    );
    await rig.cluster.json(index, ['lease', 'park', 'writer-disk', '--yes']);
    for (const one of [0, 1, 2]) {
      await rig.cluster.signalDaemon(one, 'TERM');
      await rig.cluster.signalGuard(one, 'TERM');
    }
    // Wait much longer than any lease lasts.
    const stoppedAt = before.lastMs;
    const later = await eventually(
      () => {
        const last = rig.proof().tenures.at(-1);
        return last !== undefined && last.lastMs - stoppedAt > 20_000 ? last : null;
      },
      { withinMs: 60_000, everyMs: 250 },
    );
    expect([later.host, later.epoch]).toEqual([before.host, before.epoch]);
    for (const one of [0, 1, 2]) await rig.cluster.startDaemon(one);
    for (const one of [0, 1, 2]) await rig.cluster.login(one);
    await rig.cluster.json(index, ['lease', 'unpark', 'writer-disk', '--yes']);
    await rig.waitReady();
    const after = await rig.waitWriting();
    expect([after.host, after.epoch]).toEqual([before.host, before.epoch]);
    rig.expectNoOverlap();
  });
});
