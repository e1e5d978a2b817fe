/**
 * A second operator joins with a code, does what their permissions allow, and loses access on all hosts when they are
 * removed.
 */
import { beforeAll, expect, it } from 'vitest';
import type { LoginsAnswer, OperatorRow } from '../../../daemon/answers/operator.ts';
import type { RevertAnswer } from '../../../daemon/answers/history.ts';
import { eventually } from '../../await.ts';
import type { TestCluster } from '../../testbed/cluster.ts';
import { sharedCluster } from '../../testbed/shared-cluster.ts';

const bens = 'copper-lantern-7-willow-tide';
let cluster: TestCluster;
beforeAll(async () => {
  cluster = await sharedCluster();
});

/** Whether h2 lists the operator ben, either as invited or as active. */
const knowsBen = async (): Promise<boolean> =>
  (await cluster.json<OperatorRow[]>(1, ['operator', 'ls'])).some(({ name }) => name === 'ben');
const who = async (): Promise<string> =>
  (await cluster.json<{ operator: string }>(1, ['whoami'])).operator;

it('a new operator chooses a passphrase on any host, and can do only what their permissions allow', async () => {
  const rights = ['--right', 'operator', '--env', 'prod'];
  const { code } = await cluster.json<{ code: string }>(0, ['operator', 'add', 'ben', ...rights]);
  const host = cluster.bed.host(1);
  host.writeFile('/run/code', `${code}\n`, 0o600);
  host.writeFile('/run/bens', `${bens}\n`, 0o600);
  await eventually(knowsBen, { withinMs: 20_000, everyMs: 100, what: 'h2 knows the code' });
  const files = ['--code-file', '/run/code', '--passphrase-file', '/run/bens'];
  await cluster.json(1, ['operator', 'enter', ...files]);
  expect(await who()).toBe('ben');
  await cluster.json(1, ['host', 'set', 'h2', 'bens=yes', '--wait']);
  const refused = await cluster.trellis(1, ['operator', 'add', 'carl']);
  expect([refused.code, refused.stderr]).toEqual([3, expect.stringContaining('FORBIDDEN')]);
  const { logins } = await cluster.json<LoginsAnswer>(1, ['operator', 'logins']);
  expect(logins.map(({ operator, host: on }) => `${operator} ${on}`)).toContain('ben h2');
});

it('an operator who is removed on one host loses access on all, their streams close, and their changes can be reverted', async () => {
  const host = cluster.bed.host(1);
  const curl = 'curl -skN -H content-type:application/json https://127.0.0.1:8443/api/v1';
  const login = JSON.stringify({ operator: 'ben', passphrase: bens });
  const answer = await host.mustExec(`${curl}/operator/login -d '${login}'`);
  const { token } = JSON.parse(answer) as { token: string };
  const script = `exec ${curl}/events -H 'Authorization: Bearer ${token}'`;
  const follow = await host.spawn(['sh', '-c', script], { label: 'follow' });

  await cluster.json(0, ['operator', 'rm', 'ben', '--yes']);
  await eventually(async () => !(await knowsBen()), {
    withinMs: 20_000,
    everyMs: 100,
    what: 'ben is removed on h2',
  });
  await follow.exited;
  expect(await who()).toBe('admin');
  const answered = await cluster.json<RevertAnswer>(0, ['operator', 'revert', 'ben', '--yes']);
  expect(answered.changes).toMatchObject([{ now: 'yes', before: null }]);
});
