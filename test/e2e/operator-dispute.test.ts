/**
 * Two admins remove each other on opposite sides of a network partition. Both lose access, and the recovery key decides
 * whose changes are valid.
 */
import { afterAll, beforeAll, expect, it } from 'vitest';
import type { OperatorRow } from '../../daemon/answers/operator.ts';
import type { RoleRow } from '../../daemon/answers/host.ts';
import type { AlertRow } from '../../daemon/answers/overview.ts';
import { eventually } from '../await.ts';
import { TestCluster } from '../testbed/cluster.ts';
import { Testbed } from '../testbed/testbed.ts';

const bens = 'copper-lantern-7-willow-tide';
let cluster: TestCluster;
let recovery: string;

beforeAll(async () => {
  cluster = new TestCluster(await Testbed.create({ hosts: 2, engines: false }));
  ({ recovery } = await cluster.found());
  await cluster.join(1);
  await cluster.waitReady(2);
}, 120_000);

afterAll(() => cluster?.destroy());

const roles = async (index: number): Promise<string[]> =>
  (await cluster.json<RoleRow[]>(index, ['role', 'ls'])).map(({ name }) => name).toSorted();

it('when two admins remove each other, the recovery key decides whose later changes are valid on both hosts', async () => {
  const { code } = await cluster.json<{ code: string }>(0, [
    'operator',
    'add',
    'ben',
    '--right',
    'admin',
  ]);
  const host = cluster.bed.host(1);
  host.writeFile('/run/code', `${code}\n`, 0o600);
  host.writeFile('/run/bens', `${bens}\n`, 0o600);
  await eventually(
    async () => (await cluster.json<OperatorRow[]>(1, ['operator', 'ls'])).length === 2,
    { withinMs: 20_000, what: 'h2 knows the code' },
  );
  const files = ['--code-file', '/run/code', '--passphrase-file', '/run/bens'];
  await cluster.json(1, ['operator', 'enter', ...files]);
  await eventually(
    async () =>
      (await cluster.json<OperatorRow[]>(0, ['operator', 'ls'])).some(
        ({ name, state }) => name === 'ben' && state === 'active',
      ),
    { withinMs: 20_000, what: 'h1 knows ben' },
  );

  await cluster.bed.switch.partition([[0], [1]]);
  await cluster.json(0, ['operator', 'rm', 'ben', '--yes']);
  await cluster.json(1, ['operator', 'rm', 'admin', '--yes']);
  await cluster.json(0, ['role', 'create', 'admins']);
  await cluster.json(1, ['role', 'create', 'bens']);
  await cluster.bed.switch.healAll();
  const isDisputed = async (): Promise<boolean> =>
    (await cluster.ask<AlertRow[]>(0, 'alert/ls')).some(({ id }) => id.startsWith('disputed'));
  await eventually(isDisputed, { withinMs: 60_000, what: 'h1 reports the dispute' });

  cluster.bed.host(0).writeFile('/run/recovery', `${recovery}\n`, 0o600);
  cluster.bed.host(0).writeFile('/run/new', `${bens}\n`, 0o600);
  const recover = ['operator', 'recover', '--key-file', '/run/recovery'];
  const chief = ['--name', 'chief', '--passphrase-file', '/run/new'];
  const undecided = await cluster.trellis(0, [...recover, ...chief]);
  expect(undecided.stderr).toContain('have removed each other');
  await cluster.json(0, [...recover, ...chief, '--without', 'ben']);
  await cluster.json(0, ['role', 'create', 'chiefs', '--wait']);
  for (const index of [0, 1])
    await eventually(async () => (await roles(index)).join() === 'admins,chiefs', {
      withinMs: 60_000,
      what: `h${index + 1} has only the valid changes`,
    });
  // The other host may keep reporting the alert until its next check.
  await eventually(async () => !(await isDisputed()), {
    withinMs: 10_000,
    what: 'the dispute alert is cleared',
  });
}, 240_000);
