/** Tests the `account` commands, files and permissions against a simulated cluster. */
import { existsSync } from 'node:fs';
import { afterAll, beforeAll, expect, test } from 'vitest';
import type { ObjectId } from '../../../crdt/ids.ts';
import { objectToLeaves } from '../../../crdt/kinds/object.ts';
import { privilegesOfPuts } from '../../../crdt/privileges/edits.ts';
import { accountsPlugin } from '../../../plugins/accounts/host/plugin.ts';
import type { AccountRow } from '../../../plugins/accounts/operations/answers.ts';
import type { DesiredView, PluginContext } from '../../../plugins/api.ts';
import { PageWorld } from '../../page/world.ts';
import { runLine } from '../cli/simulated-cli.ts';
import { sampleKey } from './sample-key.ts';

const [key, other] = [`${sampleKey(1)} laptop`, `${sampleKey(2)} desktop`];
let world: PageWorld;

const run = async (line: string, ...answers: string[]): Promise<string> =>
  (await runLine(world, line, { answers })).output;
const names = async (): Promise<string[]> =>
  (await world.call<AccountRow[]>('account/ls')).map(({ name }) => name);
const apply = (accounts: object, operator = 'anna', more = {}): Promise<unknown> => {
  const text = JSON.stringify({ apiVersion: 'trellis/v1', accounts });
  return world.call('desired/apply', { text, source: 'people.yaml', ...more }, { operator });
};

beforeAll(async () => {
  world = await PageWorld.make('shop', { hostCount: 3, roles: ['web'], startWallMs: Date.now() });
  world.addOperator('otto', [{ right: 'operator' }]);
  await world.call('role/create', { role: 'db' });
  await world.call('role/add', { roles: ['db'], hosts: ['h2'] });
});

afterAll(() => world.stop());

test('plans name the privileges, keys and hosts, and warn before the last root key goes', async () => {
  const added = await run(`account add carla --key '${key}' --role db --sudo`);
  expect(added).toContain('account carla can use sudo: hosts with role db');
  expect(added).toMatch(/account carla +is new, with 1 key and sudo +added to h2\n/);
  expect(await run(`account add carla '${other}'`)).toMatch(/carla +gets key desktop/);
  world.pass(2_000);
  const accountsOn = (index: number) => world.host(index).node.desiredView('192.0.2.1')?.accounts;
  expect(accountsOn(0)).toBeUndefined();
  expect(accountsOn(1)).toEqual([{ name: 'carla', hasSudo: true, keys: [key, other] }]);
  expect(await run('account ls')).toMatch(/carla +db +yes +pending on h2/);

  expect(await run('account rm carla --key desktop', 'y')).not.toContain('root access');
  const declined = await run('account rm carla --key laptop', 'n');
  expect(declined).toMatch(/will have root access to h2[^]*REFUSED_UNCONFIRMED/);
  expect(await run('account set carla --all-hosts', 'y')).toMatch(/added to h1, h3/);
  expect(await run('account rm carla --key other', 'y')).toContain('matches 0 keys');
});

test.each(['Anna', 'a b', 'a\nroot', '../x', 'a,b', '%sudo', '*', '1000', 'a'.repeat(33)])(
  'rejects the name %j in commands and files',
  async (name) => {
    const message = expect.stringContaining('must be 1 to 32 lowercase');
    await expect(world.call('account/add', { name, keys: [key] })).rejects.toMatchObject({
      message,
    });
    await expect(apply({ [name]: { keys: [key] } })).rejects.toMatchObject({ message });
  },
);

test('only an admin can add an account, a key, sudo or hosts', async () => {
  const dora = { role: 'db', keys: [key] };
  const forbidden = { code: 'FORBIDDEN' };
  await expect(apply({ dora: {} }, 'otto')).rejects.toMatchObject(forbidden);
  await apply({ dora });
  for (const more of [{ keys: [key, other] }, { sudo: true }, { role: 'web' }, { role: undefined }])
    await expect(apply({ dora: { ...dora, ...more } }, 'otto')).rejects.toMatchObject(forbidden);
  expect(await run('account rm dora', 'y')).toContain('belongs to people.yaml');
  expect(await world.call('desired/export', { format: 'json' })).toMatchObject({
    accounts: { dora },
  });
  await apply({}, 'anna', { prune: true });
  expect(await names()).not.toContain('dora');
});

test("only an admin can give a host an account's role", async () => {
  const otto = (call: string, params: object) => world.call(call, params, { operator: 'otto' });
  const message = expect.stringContaining('account finn can log in with SSH: hosts with role ops');
  const onH3 = { roles: ['ops'], hosts: ['h3'] };
  const expectRefusals = async (): Promise<void> => {
    await expect(otto('role/add', onH3)).rejects.toMatchObject({ code: 'FORBIDDEN', message });
    await expect(otto('invite/create', { roles: ['ops'] })).rejects.toMatchObject({ message });
  };
  await apply({ finn: { keys: [key], role: 'ops' } });
  await expectRefusals();
  await world.call('invite/create', { roles: ['ops'] });
  await world.call('role/add', onH3);
  await otto('role/rm', onH3);
  await otto('invite/create', { roles: ['web'] });

  // The active plan still has the account.
  await apply({}, 'anna', { prune: true, noPlan: true });
  await expectRefusals();
  await apply({});
  await otto('role/add', onH3);
});

test('a plan for many accounts has one line for each privilege and warning', async () => {
  const people = Object.fromEntries(
    ['u3', 'u1', 'u4', 'u2'].map((name) => [name, { sudo: true, role: 'none' }]),
  );
  expect(await apply(people, 'anna', { dryRun: true })).toMatchObject({
    plan: {
      powers: [
        'accounts u1, u2, u3 and u4 can log in with SSH: hosts with role none',
        'accounts u1, u2, u3 and u4 can use sudo: hosts with role none',
      ],
      warnings: [expect.stringContaining('accounts u1, u2, u3 and 1 more have no keys')],
    },
  });
});

test('renaming an account is a new privilege', () => {
  const object = 'a1' as ObjectId;
  const leaves = objectToLeaves('account', { name: 'dora', keys: [key] });
  const document = { leaf: () => null, leaves: () => leaves, objectIds: () => [object] };
  expect(
    privilegesOfPuts([{ object, pointer: '/name', value: 'root' }], document, { allowedPaths: [] }),
  ).toEqual(['account root can log in with SSH: all hosts']);
});

test('removing an operator offers to remove their account', async () => {
  for (const name of ['ben', 'bea']) {
    world.addOperator(name, [{ right: 'viewer' }]);
    await world.call('account/add', { name, keys: [key] });
  }
  expect(await run('operator rm bea --yes')).toContain('run `trellis account rm bea`');
  expect(await run('operator rm ben', 'y', 'y', 'y')).toMatch(/account ben +is removed/);
  expect((await names()).filter((name) => name.startsWith('be'))).toEqual(['bea']);
});

test("ssh uses the account that has the operator's name", async () => {
  await world.call('account/add', { name: 'anna', keys: [key], role: 'db' });
  expect(await world.call('account/target', { host: 'h2' })).toMatchObject({ user: 'anna' });
  expect(await world.call('account/target', { host: 'h3' })).toMatchObject({ user: null });
});

test('leaving the cluster names the accounts that lose access', async () => {
  const { plan } = await world.call<{ plan: string[] }>('cluster/leave', { dryRun: true });
  expect(plan).toEqual([
    'leave cluster shop',
    expect.stringMatching(/SSH keys .* of bea(,| and) carla:/),
  ]);
});

test('removing an account names the hosts that were not reached', async () => {
  await world.call('account/add', { name: 'emil', keys: [key] });
  world.sim.crash(2, 'power');
  world.pass(40_000);
  expect(await run('account rm emil --yes')).toContain(
    'h3 is not responding, so emil keeps access',
  );
});

test('a host without accounts writes and publishes nothing', async () => {
  // The context has no clock and no `publish`, so any work would throw.
  const stateDir = `/tmp/trellis-no-accounts-${process.pid}`;
  const context = {
    stateDir,
    reportDamage: (file: string) => expect.fail(file),
  } as unknown as PluginContext;
  const running = await accountsPlugin.start(context);
  const { signal } = new AbortController();
  expect(await running.reconcile({} as DesiredView, signal)).toEqual({ changes: [], failures: [] });
  await running.purge(signal);
  expect(existsSync(context.stateDir)).toBe(false);
});
