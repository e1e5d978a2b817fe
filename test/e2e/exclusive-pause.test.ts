/**
 * Pauses all processes on the lease holder for ten seconds and then resumes them. Anything they then write under their
 * old epoch must not arrive. A host without the role runs the shared resource that all hosts write to.
 */
import { readFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { eventually } from '../await.ts';
import { monotonicMs } from '../testbed/exclusive-proof.ts';
import { ExclusiveRig } from '../testbed/exclusive-rig.ts';
import { externalParentsOf, processesOf, signalAll } from '../testbed/process-tree.ts';

const probeOn = 3;
const pausedMs = 10_000;
let rig: ExclusiveRig;
let stateFile: string;

interface ProbeState {
  readonly highest: number;
  readonly accepted: number;
  readonly refused: number;
  readonly refusedFrom: Readonly<Record<string, number>>;
  readonly fell: number;
}

const probe = (): ProbeState => JSON.parse(readFileSync(stateFile, 'utf8')) as ProbeState;

beforeAll(async () => {
  rig = await ExclusiveRig.create({ hosts: 4, probeOn, voters: 3 });
  const host = rig.cluster.bed.host(probeOn);
  stateFile = join(rig.cluster.bed.dir, 'shared', 'probe.json');
  const program = resolve(import.meta.dirname, '../testbed/epoch-probe.mjs');
  await host.spawn([process.execPath, program, '/srv/shared/probe.json'], { label: 'probe' });
  await eventually(() => probe().accepted > 0, {
    withinMs: 30_000,
    what: 'the probe is written to',
  });
}, 240_000);

afterAll(async () => {
  await rig?.cluster.destroy();
});

describe('a lease holder whose processes were all paused', { timeout: 120_000 }, () => {
  it('cannot change anything with late writes when it resumes after another host has taken over', async () => {
    const index = await rig.holder();
    const host = rig.cluster.bed.host(index);
    const before = await rig.waitWriting();
    const pids = processesOf(host.initPid ?? 0);
    signalAll(pids, 'SIGSTOP');
    const stoppedMs = monotonicMs();
    const next = await rig.waitWriting({ notBy: host.name, sinceMs: stoppedMs });
    await eventually(() => monotonicMs() - stoppedMs >= pausedMs, { withinMs: 2 * pausedMs });
    await eventually(() => probe().highest === next.epoch, { withinMs: 5_000 });
    const wokenMs = monotonicMs();
    // Resume the workload first, so that the test does not pass merely because the guard process was quicker.
    signalAll(pids.toReversed(), 'SIGCONT');
    // Processes that entered the host from outside were stopped along with those inside. Resume them too, or they would
    // outlive the host.
    signalAll(externalParentsOf(host.initPid ?? 0), 'SIGCONT');
    await rig.cluster.waitReady(4);
    await rig.waitReady();
    const stale = rig
      .proof()
      .tenures.find((one) => one.host === host.name && one.epoch === before.epoch);
    const windowMs = Math.max(0, (stale?.lastMs ?? 0) - wokenMs);
    console.log('paused:', { windowMs: Math.round(windowMs), probe: probe() });
    expect(probe().fell).toBe(0);
    // The traffic gate is enforced by the kernel, so it works before any process has resumed.
    expect(probe().refusedFrom[host.name] ?? 0).toBe(0);
    expect((await rig.waitWriting()).epoch).toBe(next.epoch);
    expect(windowMs).toBeLessThan(5_000);
  });
});
