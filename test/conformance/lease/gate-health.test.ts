/** Tests a host whose cgroup gates fail at first and work later. */
import { mkdirSync, mkdtempSync, rmdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import type { GateResult } from '../../../daemon/lease/core-api.ts';
import { GateHealth } from '../../../daemon/guard/gates/gate-health.ts';
import { findCgroupTree, Gates } from '../../../daemon/guard/gates/gates.ts';
import { eventually } from '../../await.ts';
import { StandaloneGuard } from './standalone-guard.ts';
import { cgroupRoots, quietLog, scratch } from './scratch-gates.ts';

const secondMs = 1_000;

test.each(cgroupRoots())(
  'retries a failed gate self-test on cgroup $version with exponential backoff until it passes',
  async ({ root }) => {
    const place = join(root, `trellis-test-proof-${process.pid}`);
    mkdirSync(place);
    const runDir = mkdtempSync(join(tmpdir(), 'trellis-proof-'));
    const tree = findCgroupTree(place);
    if (typeof tree === 'string') throw new Error(tree);
    const gates = new Gates(tree, { log: quietLog, driver: 'cgroupfs' });
    let tries = 0;
    const log = {
      ...quietLog,
      info: (event: string) => (tries += event === 'guard.gate-tried' ? 1 : 0),
      error: (event: string) => (tries += event === 'guard.gate-tried' ? 1 : 0),
    };
    const proof = new GateHealth({ gates, runDir, bootId: 'boot', log });
    onTestFinished(() => {
      rmdirSync(place);
      rmSync(runDir, { recursive: true });
    });
    // There is nothing to retry before the first test has run.
    expect(await proof.again(null, 0)).toBe(false);
    expect(tries).toBe(0);

    rmdirSync(place);
    await proof.run(null);
    expect(proof.fault).toContain('cannot create and thaw');
    const triedAtS: number[] = [];
    for (let second = 0; second < 4_000; second += 1) {
      const before = tries;
      expect(await proof.again(null, second * secondMs)).toBe(false);
      if (tries > before) triedAtS.push(second);
    }
    // Retries come 15 s, 30 s and so on after the previous failure was noticed, and eventually every ten minutes.
    expect(triedAtS.slice(0, 6)).toEqual([15, 46, 107, 228, 469, 950]);
    expect(triedAtS[7]! - triedAtS[6]!).toBe(601);

    mkdirSync(place);
    expect(await proof.again(null, 10_000 * secondMs)).toBe(true);
    expect(proof.fault).toBeNull();
    const done = tries;
    expect(await proof.again(null, 90_000 * secondMs)).toBe(false);
    expect(tries).toBe(done);
  },
);

/** Simulates gates on a machine that is too busy to freeze them in time. */
class SlowGates extends Gates {
  isBusy = true;

  override async freeze(gate: string): Promise<GateResult> {
    return this.isBusy ? 'failed' : super.freeze(gate);
  }
}

test('a guard whose gate self-test failed at startup acquires its leases once the test passes', async () => {
  const { root } = cgroupRoots()[0]!;
  const world = scratch(root);
  const gates = new SlowGates(world.gates.tree, { log: quietLog, driver: 'cgroupfs' });
  const guard = new StandaloneGuard(gates);
  onTestFinished(async () => {
    await guard.stop();
    world.remove();
  });
  await guard.start();
  const name = 'service/prod/a';
  const daemon = guard.daemon([guard.lease(name, { gate: guard.gate() })]);
  await eventually(
    () => {
      expect(daemon.status?.gateFault).toBe('cannot freeze a cgroup that has busy processes');
      expect(daemon.lease(name)?.why).toContain('cannot be fenced on this host');
      return true;
    },
    { withinMs: 30_000 },
  );
  gates.isBusy = false;
  await eventually(() => daemon.lease(name)?.gate === 'open', { withinMs: 40_000 });
  expect(daemon.status?.gateFault).toBeNull();
}, 80_000);
