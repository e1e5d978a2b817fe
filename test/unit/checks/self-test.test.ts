import { mkdtempDisposableSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import type { HostContext } from '../../../daemon/process/plugin.ts';
import { CheckAgent } from '../../../plugins/checks/agent/agent.ts';
import { builtIn } from '../../../plugins/checks/schema/kind.ts';
import { failingChecks } from '../../../plugins/checks/status.ts';
import { worldWith } from '../environments/world.ts';
import { Timers } from '../../../plugins/timers.ts';
import { ManualClock } from '../reconcile/manual-clock.ts';

test('a daemon runs its self-test after it starts, and other hosts see which part failed', async () => {
  using dir = mkdtempDisposableSync(join(tmpdir(), 'trellis-checks-'));
  const world = await worldWith(['prod', 'prod']);
  const others = Object.keys(builtIn).filter((name) => name !== 'doctor');
  const off = Object.fromEntries(others.map((name) => [name, { enabled: false }]));
  const text = JSON.stringify({ apiVersion: 'trellis/v1', checks: off });
  await world.call('desired/apply', { text, source: 'checks.yaml' });
  const checks = [
    { result: 'ok', name: 'clock', detail: 'in sync', todo: '' },
    { result: 'fail', name: 'engine', detail: 'no response', todo: 'start Docker' },
  ];
  const agent = new CheckAgent({
    member: { node: world.host(0).node, bootId: 'boot 0' },
    statePlace: () => ({ stateDir: dir.path, reportDamage: (file: string) => expect.fail(file) }),
    clock: world.clock,
    timers: new Timers(new ManualClock()),
    find: () => null,
    selfTest: async () => ({ checks }),
  } as unknown as HostContext);
  // The first failure is confirmed after five minutes.
  for (let seconds = 0; seconds < 400; seconds += 20) {
    agent.tick();
    await agent.idle();
    world.pass(20_000);
  }
  await agent.stop();
  expect(failingChecks(world.host(1).node)).toMatchObject([
    {
      check: { name: 'doctor' },
      failing: [{ host: { name: 'h1' }, result: { reason: 'engine: no response (start Docker)' } }],
    },
  ]);
});
