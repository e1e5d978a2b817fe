/**
 * Tests an exclusive workload that only two hosts may run, with a third host that has no roles and only votes. Covers
 * what happens without a quorum, which host takes over, and that a pair of voters never fails over automatically.
 */
import { afterAll, afterEach, beforeAll, describe, expect, it } from 'vitest';
import type { LeaseStatus } from '../../daemon/lease/guard-api.ts';
import type { ServiceDetails } from '../../daemon/answers/service.ts';
import type { AlertRow } from '../../daemon/answers/overview.ts';
import { eventually } from '../await.ts';
import { TestCluster } from '../testbed/cluster.ts';
import { monotonicMs } from '../testbed/exclusive-proof.ts';
import { ExclusiveRig, lease } from '../testbed/exclusive-rig.ts';

const [first, second, witness] = [0, 1, 2] as const;
/** Several times longer than any grant lasts in this lease profile. */
const awayMs = 6_000;
let rig: ExclusiveRig;

beforeAll(async () => {
  const cluster = await TestCluster.create({
    hosts: 3,
    roles: [['data'], [], []],
    hasSharedDisk: true,
  });
  rig = await ExclusiveRig.on(cluster, {
    hosts: 3,
    candidates: [first],
    lease: '{ onLoss: freeze }',
  });
  await cluster.json(first, ['host', 'set', nameOf(witness), 'witness=true']);
}, 240_000);

afterEach(async () => {
  await rig.cluster.bed.switch.healAll();
});

afterAll(async () => {
  await rig?.cluster.destroy();
});

const nameOf = (index: number): string => rig.cluster.bed.host(index).name;

async function leaseOn(index: number): Promise<LeaseStatus | undefined> {
  const { leases } = await rig.cluster.leaseStatus(index);
  return leases.find(({ title }) => title === lease);
}

async function passed(sinceMs: number): Promise<void> {
  await eventually(() => monotonicMs() - sinceMs >= awayMs, { withinMs: 2 * awayMs });
}

describe('a workload with no quorum and no other candidate host', { timeout: 120_000 }, () => {
  it('is frozen with onLoss: freeze, and the same process resumes when the partition heals', async () => {
    const before = await rig.waitWriting();
    const start = await rig.startOn(first);
    const cutMs = monotonicMs();
    await rig.cluster.bed.switch.cut(first);
    await eventually(async () => (await leaseOn(first))?.gate === 'closed', {
      withinMs: 10_000,
      what: 'its gate is closed',
    });
    const frozenAt = rig.size;
    await passed(cutMs);
    expect(rig.size).toBe(frozenAt);
    await rig.cluster.bed.switch.heal(first);
    const after = await rig.waitWriting();
    // The process read this epoch at startup. Its guard may have reacquired the lease since then.
    expect([after.host, after.epoch]).toEqual([before.host, before.epoch]);
    await rig.waitReady();
    expect(await rig.startOn(first)).toBe(start);
  });

  it('keeps running and stays reachable with onLoss: keep, with an alert that clears when the partition heals', async () => {
    await rig.apply({ lease: '{ onLoss: keep }' });
    await eventually(async () => (await leaseOn(first))?.onLoss === 'keep', { withinMs: 20_000 });
    const { cluster } = rig;
    const details = await cluster.json<ServiceDetails>(first, ['service', 'show', 'writer']);
    const url = `http://${details.address}:${details.ports[0]?.number}/`;
    const before = await rig.waitWriting();
    const start = await rig.startOn(first);
    const answerTo = async (index: number): Promise<string> =>
      (await cluster.bed.host(index).exec(['curl', '-fsS', '-m', '1', url])).stdout;
    const answers = new RegExp(`^${before.epoch} \\d+ ${before.host}\n$`);
    const alertIds = async (): Promise<string[]> =>
      (await cluster.json<AlertRow[]>(witness, ['alert', 'ls'])).map(({ id }) => id);
    const id = `unsafe-keep:${lease} on ${before.host}`;
    const isReached = async (): Promise<boolean> => {
      for (const index of [first, second, witness])
        expect(await answerTo(index), `asked from ${nameOf(index)}`).toMatch(answers);
      return true;
    };
    await eventually(isReached, { withinMs: 20_000, everyMs: 250 });
    // Pause the other guards instead of cutting the network, so that other hosts can still send requests to the
    // service.
    const stoppedMs = monotonicMs();
    for (const index of [second, witness]) await cluster.signalGuard(index, 'STOP');
    try {
      await eventually(async () => (await alertIds()).includes(id), {
        withinMs: 20_000,
        everyMs: 250,
        what: 'the alert is listed',
      });
      await passed(stoppedMs);
      expect((await leaseOn(first))?.state).not.toBe('active');
      await eventually(isReached, { withinMs: 20_000, everyMs: 250 });
      await rig.waitWriting();
    } finally {
      for (const index of [second, witness]) await cluster.signalGuard(index, 'CONT');
    }
    await eventually(async () => !(await alertIds()).includes(id), {
      withinMs: 30_000,
      everyMs: 250,
      what: 'the alert has cleared',
    });
    await rig.waitReady();
    expect((await leaseOn(first))?.state).toBe('active');
    expect(await rig.startOn(first)).toBe(start);
    expect((await rig.waitWriting()).epoch).toBe(before.epoch);
    rig.expectNoOverlap();
  });
});

describe('an exclusive workload on two hosts', { timeout: 120_000 }, () => {
  it('moves off a disconnected host if a witness also votes, and stays on the other host afterwards', async () => {
    await rig.apply({});
    await rig.cluster.json(first, ['role', 'add', 'data', '--host', nameOf(second)]);
    rig.candidates.add(second);
    await rig.waitReady();
    await eventually(
      async () => {
        const { voters } = await rig.cluster.leaseStatus(second);
        return voters.every(({ isReachable, isSilent }) => isReachable && !isSilent);
      },
      { withinMs: 20_000, everyMs: 100, what: 'the witness votes' },
    );
    const cutMs = monotonicMs();
    await rig.cluster.bed.switch.cut(first);
    const next = await rig.waitWriting({ notBy: nameOf(first), sinceMs: cutMs });
    expect(next.host).toBe(nameOf(second));
    const start = await rig.startOn(second);
    await rig.cluster.bed.switch.heal(first);
    await rig.cluster.waitReady(3);
    await rig.waitReady();
    expect(await rig.startOn(second)).toBe(start);
    expect(await rig.waitWriting()).toMatchObject({ host: next.host, epoch: next.epoch });
    rig.expectNoOverlap();
  });

  it('stays on its host during a partition when the two hosts are the only voters', async () => {
    const { cluster } = rig;
    const pair = ['env', 'set', 'voters', 'pair', nameOf(first), nameOf(second), '--yes'];
    await cluster.json(first, pair);
    await cluster.waitVoters(2);
    await rig.waitReady();
    const index = await rig.holder();
    const other = index === first ? second : first;
    const before = await rig.waitWriting();
    const start = await rig.startOn(index);
    const offset = rig.size;
    // The third host is on the side without the holder. That makes no difference, because only voters count.
    await cluster.bed.switch.partition([[index], [other, witness]]);
    await eventually(
      async () => (await cluster.hosts(other)).some(({ state }) => state === 'dead'),
      { withinMs: 60_000, everyMs: 250, what: 'the holder is counted as dead' },
    );
    await rig.waitWriting();
    expect((await leaseOn(other))?.state).not.toBe('active');
    await cluster.bed.switch.healAll();
    await cluster.waitReady(3);
    await rig.waitReady();
    await rig.waitWriting();
    const { tenures } = rig.proof(offset);
    expect(tenures).toMatchObject([{ host: before.host, epoch: before.epoch }]);
    expect(await rig.startOn(index)).toBe(start);
    rig.expectNoOverlap();
  });
});
