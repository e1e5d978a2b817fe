/** Two operators on two real hosts deploy a service in an environment that requires approval. */
import { afterAll, beforeAll, expect, test } from 'vitest';
import type { PlanAnswer } from '../../daemon/answers/edit.ts';
import { eventually } from '../await.ts';
import { relaxedTimeouts, TestCluster } from '../testbed/cluster.ts';
import { makeImage } from '../testbed/image.ts';

const [admin, ben] = [0, 1];
const withinMs = 30_000;
let cluster: TestCluster;

const app = (version: number): string =>
  `apiVersion: trellis/v1\nservices: { app: { role: web, image: 'demo/idle:1', stopGrace: 1s, count: { perHost: 1 }, env: { VERSION: '${version}' } } }\n`;

beforeAll(async () => {
  cluster = await TestCluster.create({
    hosts: 2,
    roles: [['web'], ['web']],
    daemonEnv: relaxedTimeouts,
  });
  await makeImage(cluster.bed.host(admin), 'demo/idle:1', { command: ['sleep', '3600'] });
  await cluster.json(admin, ['image', 'push', 'demo/idle:1']);
  await cluster.mustApply(admin, app(1));
  const { code } = await cluster.json<{ code: string }>(admin, ['operator', 'add', 'ben']);
  const host = cluster.bed.host(ben);
  host.writeFile('/run/code', `${code}\n`, 0o600);
  host.writeFile('/run/bens', 'copper-lantern-7-willow-tide\n', 0o600);
  await eventually(async () => (await host.mustExec('trellis operator ls')).includes('ben'), {
    withinMs,
  });
  await host.mustExec('trellis operator enter --code-file /run/code --passphrase-file /run/bens');
  await eventually(
    async () => {
      const rows = await cluster.json<{ name: string; state: string }[]>(admin, ['operator', 'ls']);
      return rows.some(({ name, state }) => name === 'ben' && state === 'active');
    },
    { withinMs },
  );
}, 240_000);

afterAll(() => cluster?.destroy());

/** Waits until ben's host has the request that a command's output names, and returns its ID. */
async function requestIn(output: string): Promise<string> {
  const id = /trellis plan approve ([0-9a-f]{32})/.exec(output)?.[1];
  if (id === undefined) throw new Error(`no approval was requested: ${output}`);
  await eventually(
    async () => {
      const { approval } = await cluster.json<PlanAnswer>(ben, ['plan']);
      return approval?.id === id && approval.signedBy.length === 1;
    },
    { withinMs },
  );
  return id;
}

async function versionOnSecondHost(): Promise<string> {
  const command = ['exec', 'app', '--host', 'h2', '--override', '--', 'sh', '-c', 'echo $VERSION'];
  const { stdout, stderr } = await cluster.trellis(admin, command);
  return `${stdout}${stderr}`.trim();
}

test('a change is deployed only after the second operator approves it, and exec needs --override', async () => {
  const { stderr } = await cluster.trellis(admin, ['env', 'set', 'approval', 'plans']);
  await cluster.json(ben, ['plan', 'approve', await requestIn(stderr), '--wait', '--watch', '0s']);
  await eventually(
    async () => (await cluster.json<PlanAnswer>(admin, ['plan'])).approval === undefined,
    { withinMs },
  );

  const applied = await cluster.apply(admin, app(2), ['--wait']);
  expect(applied).toMatchObject({ code: 3, data: { error: { code: 'APPROVAL_NEEDED' } } });
  const id = await requestIn(applied.stdout);
  expect(await cluster.trellis(admin, ['plan', 'approve', id])).toMatchObject({ code: 3 });
  expect(await cluster.trellis(admin, ['exec', 'app', '--host', 'h2', '--', 'true'])).toMatchObject(
    {
      code: 3,
      stderr: expect.stringContaining('OVERRIDE_NEEDED'),
    },
  );
  expect(await versionOnSecondHost()).toBe('1');
  await eventually(
    async () =>
      (await cluster.trellis(admin, ['findings'])).stdout.includes('ran a command in app-'),
    { withinMs },
  );

  await cluster.json(ben, ['plan', 'approve', id, '--wait']);
  expect(await versionOnSecondHost()).toBe('2');
}, 170_000);
