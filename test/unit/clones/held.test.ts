/** Tests the messages about a held host, and its acceptance, against a simulated cluster. */
import { afterAll, beforeAll, expect, test } from 'vitest';
import { heldKey } from '../../../crdt/held-hosts.ts';
import { joinedCluster } from '../../../daemon/commands/views/cluster.ts';
import { spareHosts } from '../../../daemon/plan/explain/advice.ts';
import { PageWorld } from '../../page/world.ts';
import { sampleKey } from '../accounts/sample-key.ts';
import { runLine } from '../cli/simulated-cli.ts';
import type { JoinOutcome } from '../../../daemon/answers/cluster.ts';

const advice = '`trellis host ack h2`';
let world: PageWorld;

const run = async (line: string): Promise<string> => (await runLine(world, line, {})).output;

beforeAll(async () => {
  world = await PageWorld.make('shop', { hostCount: 3, roles: ['web'], startWallMs: Date.now() });
  await world.call('role/add', { roles: ['db'], hosts: ['h2'] });
  await world.call('host/set', { host: 'h2', pairs: [`${heldKey}=yes`] });
});

afterAll(() => world.stop());

test('advice about a missing role names the held host, and `host ack` commits the plan', async () => {
  const text = JSON.stringify({
    apiVersion: 'trellis/v1',
    roles: { db: {} },
    services: {
      store: { image: 'demo/store:1', role: 'db' },
      agent: { image: 'demo/agent:1', role: 'db', count: { perHost: 1 } },
    },
    accounts: { carla: { role: 'db', keys: [sampleKey(1)] } },
  });
  const warning = expect.stringContaining(advice);
  expect(await world.call('desired/apply', { text, source: 'db.yaml' })).toMatchObject({
    plan: { warnings: [warning, warning] },
  });
  world.pass(2_000);
  expect.soft(await run('findings --json')).toContain('if the held host h2 was given the role');
  expect(await run('role add db --host h2')).toContain(advice);
  const { node } = world.host(0);
  expect(spareHosts(node.planInputs())).toEqual([]);

  expect(await run('host ack h2 --dry-run')).toMatch(/accept the held host h2[^]*store-0 on h2/);
  const accepted = await run('host ack h2 --wait');
  expect(accepted).toMatch(/accept the held host h2[^]*store-0 on h2[^]*received by/);
  expect(node.committedPlan()?.inputs.hosts.find(({ name }) => name === 'h2')?.roles).toContain(
    'db',
  );
});

test('`join` says that the host is held', () => {
  const joined = { hostName: 'h2', name: 'shop', env: 'prod', roles: ['web'], isHeld: true };
  expect(joinedCluster(joined as unknown as JoinOutcome)).toContain(advice);
});
