/** Tests what commands report about secrets and the services that wait for them, in a simulated cluster. */
import { afterEach, beforeEach, expect, test } from 'vitest';
import { instancesTopic } from '../../../crdt/facts/instances-fact.ts';
import type { Finding } from '../../../daemon/answers/finding.ts';
import type { ConflictRow } from '../../../daemon/answers/history.ts';
import type { AlertRow } from '../../../daemon/answers/overview.ts';
import type { SecretChange } from '../../../plugins/secrets/operations/answers.ts';
import { PageWorld } from '../../page/world.ts';
import { runLine } from '../cli/simulated-cli.ts';
import { readFact } from '../../../crdt/facts/topic.ts';

let world: PageWorld;

beforeEach(async () => {
  const startWallMs = Date.now() - 120_000;
  world = await PageWorld.make('shop', { hostCount: 3, roles: ['web'], startWallMs });
  // Simulated hosts raise an alarm at their first start, which counts as a finding for a minute.
  world.setWall(Date.now());
});
afterEach(() => world.stop());

const text = `apiVersion: trellis/v1
secrets: { stripe: { volatile: true } }
services:
  pay: { role: web, image: demo/pay:1, count: { perRole: 2 }, secrets: [stripe] }
  bill: { role: web, image: demo/bill:1, secrets: [stripe] }
`;
/** Longer than the delay of any alert about a service. */
const alertMs = 25_000;

const apply = (more = {}) => world.call('desired/apply', { text, noPush: true, ...more });
const put = (secretValue: string, more = {}, host = 0) =>
  world.call<SecretChange>('secret/put', { name: 'stripe', secretValue, ...more }, { host });
const output = async (line: string): Promise<string> => (await runLine(world, line)).output;
const alerts = async () => (await world.call<AlertRow[]>('alert/ls')).map(({ id }) => id);
const findings = async () =>
  (await world.call<Finding[]>('cluster/findings'))
    .map((one) => `${one.severity}: ${one.text}`)
    .join('\n');
const version = () => world.host(0).node.envView().secrets.get('stripe')?.version;

test('every view names a secret without a value and the command that sets it', async () => {
  await apply();
  world.pass(alertMs);
  for (const line of ['ps', 'service ls', 'service show pay', 'status --all']) {
    const shown = await output(line);
    expect(shown, line).toContain('waiting-secrets');
    expect(shown, line).toContain('is waiting for secrets: stripe');
    expect(shown, line).toContain('run `trellis secret put stripe`');
  }
  expect(await output('service show pay')).toMatch(/secrets +stripe \(no value\)/);
  expect(await alerts()).toEqual(['secret-unset:stripe']);
  expect(await findings()).toBe('bad: secret stripe has no value · bill and pay are waiting');
  await put('value', { wait: true });
  world.pass(2_000);
  expect(await findings()).toBe('');
  expect(await output('service show pay')).toContain(`stripe (${version()?.slice(0, 8)})`);
});

test('apply --wait fails within seconds if a secret has no value', async () => {
  const startMs = world.sim.nowMs;
  await expect(apply({ wait: true })).rejects.toMatchObject({
    code: 'SERVICE_FAILED',
    message: expect.stringMatching(/waiting for secrets: stripe.*trellis secret put stripe/),
  });
  expect(world.sim.nowMs - startMs).toBeLessThan(8_000);
});

test('apply names every secret without a value, for a new service and for a running one', async () => {
  const using = (service: string, secrets: string): string =>
    `apiVersion: trellis/v1\nsecrets: { a: {}, b: {} }\nservices: { ${service}: { role: web, image: demo/pay:1, secrets: [${secrets}] } }`;
  const both = /`trellis secret put a` and `trellis secret put b`/;
  await apply({ text: using('old', '') });
  await expect(apply({ text: using('old', 'a, b') })).rejects.toThrow(both);
  await expect(apply({ text: using('new', 'a, b'), wait: true })).rejects.toThrow(both);
});

test('a closed vault has one alert, and --wait names the login that it needs', async () => {
  await put('value', { volatile: true });
  world.vault.setClosed(true);
  await expect(apply({ wait: true, timeoutMs: alertMs })).rejects.toMatchObject({
    code: 'TIMED_OUT',
    message: expect.stringMatching(/pay \(needs secrets\).*vault is closed.*trellis login/),
  });
  expect(await output('ps')).toContain('to provide the secrets, run `trellis login` on any host');
  expect(await alerts()).toEqual(['vault-closed:vault']);
  expect(await findings()).toMatch(/^bad: the vault is closed.* bill and pay are waiting$/);
  world.vault.setClosed(false);
  world.pass(3_000);
  expect(await findings()).toBe('');
});

test('a lost value has one alert for all hosts', async () => {
  await put('value', { volatile: true });
  world.vault.values.clear();
  await apply();
  world.pass(alertMs);
  expect(await alerts()).toEqual(['secret-missing:secret stripe']);
  expect(await output('service show pay')).toMatch(/next step +run `trellis secret put stripe`/);
});

test('exclusive services that wait for a secret, and those that share their lease, add no alert or finding', async () => {
  world.guards.refusals.set('db', 'db-0 is waiting for secrets: stripe');
  await apply({
    text: `${text}  db: { role: web, image: demo/db:1, follows: data, secrets: [stripe] }
  wal: { role: web, image: demo/wal:1, follows: data }
storage: { data: { role: web, driver: sync, exclusive: true, path: /srv/data } }
`,
  });
  world.pass(alertMs);
  expect(await output('ps db')).toContain('waiting-secrets');
  expect(await alerts()).toEqual(['secret-unset:stripe']);
  expect(await findings()).toBe(
    'bad: secret stripe has no value · bill, db, pay and 1 more are waiting',
  );
});

test('the history shows versions, and an undo restores the previous value', async () => {
  await put('first-value');
  const first = version();
  const { hash } = await put('second-value');
  const shown = await output('history secret stripe --values');
  expect(shown).toContain(`secret stripe gets the value with version ${version()?.slice(0, 8)}`);
  expect(shown).not.toContain('-value');
  await world.call('history/undo', { hash });
  expect(version()).toBe(first);
  const removal = await world.call<SecretChange>('secret/rm', { names: ['stripe'] });
  await world.call('history/undo', { hash: removal.hash });
  expect(version()).toBe(first);
});

test('concurrent values are one conflict, in which either can be chosen', async () => {
  await put('first');
  world.pass(2_000);
  await Promise.all([put('second', { noPlan: true }, 0), put('third', { noPlan: true }, 1)]);
  world.pass(2_000);
  const conflicts = await world.call<ConflictRow[]>('conflicts/ls');
  expect(conflicts).toMatchObject([{ subject: 'secret stripe', pointer: '/version' }]);
  await world.call('conflicts/pick', { id: conflicts[0]?.id, choice: 2 });
  expect(version()).toBe(conflicts[0]?.values[1]?.value);
});

test.each([
  [
    ['a', 7, '\u001B[2J', 'b'],
    ['a', 'b'],
  ],
  ['a', undefined],
  [[], undefined],
])("keeps only the valid names in a host's report %j", (missingSecrets, kept) => {
  const names = { service: 'a', serviceId: 'a', slot: '0', instance: 'a-0' };
  const instances = [{ ...names, state: 'waiting', health: 'none', missingSecrets }];
  expect(readFact(instancesTopic, { instances })?.instances[0]?.missingSecrets).toEqual(kept);
});
