/** Tests the output of `apply`, `status` and `findings` against a simulated cluster. */
import { afterAll, beforeAll, expect, test } from 'vitest';
import { runNumber } from '../../../daemon/exclusive/jobs/runs.ts';
import { publishRuns } from '../../page/changing.ts';
import { PageWorld } from '../../page/world.ts';
import { runLine } from './simulated-cli.ts';

const text = `apiVersion: trellis/v1
services:
  site: { role: web, image: demo/site:1 }
  api: { role: web, image: demo/api:1 }
  sweep: { role: web, image: demo/sweep:1, run: '* * * * *' }
`;
let world: PageWorld;

beforeAll(async () => {
  world = await PageWorld.make('shop', { hostCount: 2, roles: ['web'], startWallMs: Date.now() });
  await world.call('desired/apply', { text, noPush: true });
  world.pass(10_000);
});
afterAll(() => world.stop());

const outputOf = async (line: string): Promise<string> => (await runLine(world, line)).output;

test('a dry run of `service update` shows the variable that would change', async () => {
  expect(await outputOf('service update site --env V=3 --dry-run')).toMatch(/env\/V: 3[^]*dry run/);
});

test.each(['service update site --env V=4 --wait', 'service restart site --wait'])(
  '`%s` prints its plan once, before the progress',
  async (line) => {
    const lines = (await outputOf(line)).split('\n');
    const reported = lines.filter((one) => /^(site {2}|the change is made)/.test(one));
    expect(reported).toEqual([
      expect.stringMatching(/^site/),
      expect.stringMatching(/^the change/),
    ]);
  },
);

test('after an automatic rollback, `status` shows the image that is running', async () => {
  world.behaviors.set('api', { successor: { refuses: 'answers 500' } });
  await outputOf('service update api --image demo/api:2');
  world.pass(20_000);
  expect(await outputOf('status --all')).toMatch(/^api +web +outdated +1\/1 +1 +demo\/api:1$/m);
});

test('a service is degraded while some instances are ready and others have no host', async () => {
  const wide = {
    role: 'web',
    image: 'demo/wide:1',
    count: { perRole: 3 },
    ports: [{ name: 'http', container: 80, host: 8080, expose: 'public' }],
  };
  const file = JSON.stringify({ apiVersion: 'trellis/v1', services: { wide } });
  await world.call('desired/apply', { text: file, source: 'wide.yaml', noPush: true });
  world.pass(10_000);
  expect(await outputOf('status --all')).toMatch(/^wide +web +degraded +2\/3 /m);
});

test("reports a job's skipped runs in its history, in `status` and as a finding", async () => {
  const number = runNumber(Math.floor(world.clock.wallMs() / 1_000) - 1_200, false);
  publishRuns(world, 'sweep', [{ number, state: 'running', skipped: 18 }]);
  world.pass(2_000);
  expect(await outputOf('job history sweep')).toContain('running; 18 scheduled runs skipped');
  expect(await outputOf('status')).toMatch(
    /job sweep has been running .*18 scheduled runs skipped/,
  );
  expect(await world.call('cluster/findings')).toContainEqual(
    expect.objectContaining({ id: 'long-run:sweep', subject: 'sweep', severity: 'warn' }),
  );
});
