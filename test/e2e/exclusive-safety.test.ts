/**
 * Tests that at most one instance of an exclusive workload is active, whatever happens to its host, network and
 * processes, and that it fails over in about two seconds when its host dies. The workload itself logs when it was
 * active.
 */
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { eventually } from '../await.ts';
import { testSize } from '../run/test-size.ts';
import { guardBackMsMax } from '../testbed/cluster.ts';
import { monotonicMs } from '../testbed/exclusive-proof.ts';
import { ExclusiveRig, lease } from '../testbed/exclusive-rig.ts';

let rig: ExclusiveRig;
const takeoverMs: number[] = [];
/** A failover takes two seconds. The rest is a margin for a busy machine. */
const takeoverMsMax = 10_000;
/**
 * The times at which the target of a switchover loses power, measured from when the holder starts to stop the workload,
 * which takes five seconds. After that, the workload may end up on any of the three hosts.
 */
const targetDiesMs = [0, 4_900, 5_100, 5_300, 5_600, 6_000].slice(
  0,
  testSize({ quick: 1, full: 6 }),
);
const switchEnds: string[] = [];
const report: Record<string, unknown> = {};

beforeAll(async () => {
  rig = await ExclusiveRig.create({ hosts: 3, stopGrace: '5s' });
}, 240_000);

afterAll(async () => {
  console.log('never two:', JSON.stringify({ takeoverMs, switchEnds, ...report }));
  await rig?.cluster.destroy();
});

const nameOf = (index: number): string => rig.cluster.bed.host(index).name;

describe('an exclusive workload', { timeout: 240_000 }, () => {
  it('fails over soon after its host loses power, does not move back, and never runs twice', async () => {
    for (let round = 0; round < 3; round++) {
      const index = await rig.holder();
      const cutMs = monotonicMs();
      await rig.cluster.bed.host(index).powerCut();
      const next = await rig.waitWriting({ notBy: nameOf(index), sinceMs: cutMs });
      takeoverMs.push(Math.round(next.firstMs - cutMs));
      expect(next.firstMs - cutMs).toBeLessThan(takeoverMsMax);
      await rig.restore(index);
      expect(await rig.waitWriting()).toMatchObject({ host: next.host, epoch: next.epoch });
      rig.expectNoOverlap();
    }
  });

  it('stops on a disconnected host before it starts on the other side, and does not move back', async () => {
    const index = await rig.holder();
    const before = rig.size;
    const cutMs = monotonicMs();
    await rig.cluster.bed.switch.cut(index);
    const next = await rig.waitWriting({ notBy: nameOf(index), sinceMs: cutMs });
    await rig.cluster.bed.switch.heal(index);
    await rig.cluster.waitReady(3);
    await rig.waitReady();
    rig.expectNoOverlap();
    const { tenures } = rig.proof(before);
    const last = tenures.find(({ host }) => host === nameOf(index));
    report['cutGapMs'] = Math.round(next.firstMs - (last?.lastMs ?? cutMs));
    // After the partition heals, the new holder still runs the only instance, and has not restarted it.
    expect((await rig.waitWriting()).epoch).toBe(next.epoch);
  });

  it('never runs twice when its host can only send, or only receive', async () => {
    for (const isHeard of [true, false]) {
      const index = await rig.holder();
      const others = [0, 1, 2].filter((one) => one !== index);
      for (const other of others)
        await rig.cluster.bed.switch.oneWay(isHeard ? other : index, isHeard ? index : other);
      await rig.waitWriting({ notBy: nameOf(index), sinceMs: monotonicMs() });
      await rig.cluster.bed.switch.healAll();
      await rig.cluster.waitReady(3);
      await rig.waitReady();
      rig.expectNoOverlap();
    }
  });

  it('stays on its host when the daemon, guard or engine is killed', async () => {
    const first = await rig.waitWriting();
    const backMs = await rig.cluster.replaceGuard(await rig.holder(), 'KILL');
    report['guardBackMs'] = Math.round(backMs);
    await rig.waitReady();
    const { epoch } = await rig.waitWriting();
    if (backMs <= guardBackMsMax) expect(epoch).toBe(first.epoch);
    const index = await rig.holder();
    await rig.cluster.signalDaemon(index, 'KILL');
    expect((await rig.waitWriting()).epoch).toBe(epoch);
    await rig.cluster.startDaemon(index);
    await rig.cluster.waitReady(3);
    await rig.waitReady();
    expect((await rig.waitWriting()).epoch).toBe(epoch);
    rig.expectNoOverlap();
  });

  it('stays on its host while the target of a switchover is unresponsive, and moves once the target responds', async () => {
    const index = await rig.holder();
    const target = (index + 1) % 3;
    const before = await rig.waitWriting();
    await rig.cluster.login(index);
    const args = ['lease', 'switch', 'writer-disk', '--to', nameOf(target), '--yes', '--json'];
    await rig.cluster.signalGuard(target, 'STOP');
    const moving = rig.cluster.trellis(index, args);
    let isAnswered = false;
    void moving.finally(() => (isAnswered = true));
    // The switchover must be aborted long before the three minutes that a target is given to get ready.
    await eventually(() => isAnswered, { withinMs: 30_000, what: 'the switchover is aborted' });
    const { code, data, stderr } = await moving;
    expect([code, data], stderr).toMatchObject([1, { error: { code: 'HANDOVER_ABORTED' } }]);
    expect(JSON.stringify(data)).toContain(`no response from ${nameOf(target)}`);
    const later = await rig.waitWriting();
    expect([later.host, later.epoch]).toEqual([before.host, before.epoch]);
    await rig.cluster.signalGuard(target, 'CONT');
    await rig.waitReady();
    // Replace the guard process just before the command, which must wait for the new one.
    await rig.cluster.signalGuard(index, 'TERM');
    const moved = await rig.cluster.trellis(index, args);
    expect(moved.code, `${moved.stdout}${moved.stderr}`).toBe(0);
    expect(await rig.holder()).toBe(target);
    await rig.waitReady();
    rig.expectNoOverlap();
  });

  it('stays on its host if the target of a switchover dies while the holder is stopping the workload', async () => {
    for (const afterMs of targetDiesMs) {
      const index = await rig.holder();
      const target = (index + 1) % 3;
      const before = await rig.waitWriting();
      await rig.cluster.login(index);
      // Pause the container, so that it cannot handle the stop signal and is killed at the end of its grace period.
      const container = 'docker ps -q --filter label=trellis.service=writer';
      await rig.cluster.bed.host(index).mustExec(`docker kill -s STOP $(${container})`);
      const args = ['lease', 'switch', 'writer-disk', '--to', nameOf(target), '--yes', '--json'];
      const moving = rig.cluster.trellis(index, args);
      const isStopping = async (): Promise<boolean> => {
        const { leases } = await rig.cluster.leaseStatus(index);
        return leases.find(({ title }) => title === lease)?.moving?.step === 'stopping';
      };
      await eventually(isStopping, { withinMs: 30_000, everyMs: 5, what: 'the target is ready' });
      const stoppingMs = monotonicMs();
      await eventually(() => monotonicMs() - stoppingMs >= afterMs, { withinMs: 10_000 });
      await rig.cluster.bed.host(target).powerCut();
      const { code, data, stderr } = await moving;
      const later = await rig.waitWriting();
      const answer = (data as { error?: { code: string } }).error?.code ?? 'moved';
      switchEnds.push(`${afterMs} ms: ${answer}, then on ${later.host}`);
      if (afterMs === 0) {
        expect([code, data], stderr).toMatchObject([1, { error: { code: 'HANDOVER_ABORTED' } }]);
        expect([later.host, later.epoch]).toEqual([before.host, before.epoch]);
      }
      await rig.restore(target);
      rig.expectNoOverlap();
    }
  });

  it('does not report tampering when Docker does its own cleanup', () => {
    for (const host of rig.cluster.bed.hosts)
      expect(host.readFile('/run/trellis/guard/guard.log')).not.toContain('gate-tampered');
  });
});
