import { mkdtempDisposableSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import type { HostContext } from '../../../daemon/process/plugin.ts';
import { CheckAgent } from '../../../plugins/checks/agent/agent.ts';
import { builtIn } from '../../../plugins/checks/schema/kind.ts';
import { PageWorld } from '../../page/world.ts';
import { Timers } from '../../../plugins/timers.ts';
import { ManualClock } from '../reconcile/manual-clock.ts';

test.each([
  [100, 9],
  [1_000, 2],
])(
  'with %i hosts, an unchanged result is published %i times in 44 minutes',
  async (hosts, times) => {
    using dir = mkdtempDisposableSync(join(tmpdir(), 'trellis-checks-'));
    const world = await PageWorld.make('shop', { hostCount: 1, startWallMs: Date.now() });
    onTestFinished(() => world.stop());
    const off = Object.fromEntries(Object.keys(builtIn).map((name) => [name, { enabled: false }]));
    const checks = { ...off, small: { min: { cores: 1 } } };
    const text = JSON.stringify({ apiVersion: 'trellis/v1', checks });
    await world.call('desired/apply', { text, source: 'checks.yaml' });
    const real = world.host(0).node;
    const [self] = real.allHosts();
    let published = 0;
    const node = {
      self: real.self,
      exclusion: () => null,
      committedPlan: () => real.committedPlan(),
      envView: () => real.envView(),
      hosts: () => real.hosts(),
      allHosts: () => Array.from({ length: hosts }, () => self),
      publishFact: () => published++,
    };
    const startMs = world.clock.wallMs();
    let nowMs = 0;
    const agent = new CheckAgent({
      member: { node, bootId: 'boot 0' },
      statePlace: () => ({ stateDir: dir.path, reportDamage: (file: string) => expect.fail(file) }),
      timers: new Timers(new ManualClock()),
      clock: { monotonicMs: () => nowMs, wallMs: () => startMs + nowMs },
      find: () => null,
    } as unknown as HostContext);
    for (; nowMs < 44 * 60_000; nowMs += 2_000) {
      agent.tick();
      await agent.idle();
    }
    await agent.stop();
    expect(published).toBe(times);
  },
);
