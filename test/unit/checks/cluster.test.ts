/** Tests definitions, permissions, findings and `required` on simulated hosts, which publish given results. */
import { afterAll, beforeAll, expect, test } from 'vitest';
import { findingsIn } from '../../../daemon/health/findings/findings.ts';
import { situationOf } from '../../../daemon/health/situation.ts';
import type { CheckList } from '../../../plugins/checks/answers.ts';
import { checksOf } from '../../../plugins/checks/definitions.ts';
import { checksTopic, type Result, noReport } from '../../../plugins/checks/report.ts';
import { PageWorld } from '../../page/world.ts';
import { runLine } from '../cli/simulated-cli.ts';

let world: PageWorld;

const failing = { state: 'failing', reason: 'broken', sinceMs: Date.now() } as const;
const apply = (body: string, operator = 'anna'): Promise<unknown> =>
  world.call(
    'desired/apply',
    { text: `apiVersion: trellis/v1\n${body}\n`, source: 'c.yaml', fileName: 'c.yaml' },
    { operator },
  );
const define = (check: string, operator?: string) => apply(`checks:\n  ${check}`, operator);
const findings = () =>
  findingsIn(situationOf(world.host(0).node, world.clock.wallMs(), world.host(0).leaseApi)).filter(
    ({ id }) => id.startsWith('check-'),
  );

function report(index: number, name: string, result: Partial<Result>): void {
  const { id } = checksOf(world.host(0).node).find((check) => check.name === name)!;
  world
    .host(index)
    .node.publishFact(checksTopic, { ...noReport, results: { [id]: result as Result } });
  world.pass(4_000);
}

beforeAll(async () => {
  world = await PageWorld.make('shop', { hostCount: 3, roles: ['web'], startWallMs: Date.now() });
  world.addOperator('otto', [{ right: 'operator' }]);
});

afterAll(() => world.stop());

test.each([
  ['{ command: [ls], files: [/etc] }', 'has command and files'],
  ['{ role: web }', 'needs one of'],
  ['{ log: "", service: shop }', 'must be one line'],
  ['{ log: x }', 'needs either `service` or `source`'],
  ['{ files: [etc] }', 'not an absolute path'],
  ['{ command: "ls | wc" }', 'uses shell syntax'],
  ['{ url: "https://a:b@example.com" }', 'user or password'],
  ['{ min: { memory: 16 } }', 'size with a unit'],
  ['{ max: { diskUsed: 0.9 } }', 'percentage'],
  ['{ command: [ls], role: wbe }', 'there is no role wbe'],
  ['{ min: { cores: 4 }, max: { cores: 2 } }', 'max.cores is lower'],
  ['{ max: {} }', 'is empty'],
])('%s is refused with its line', async (check, words) => {
  await expect(define(`x: ${check}`)).rejects.toThrow(new RegExp(`c.yaml.* line 3: .*${words}`));
});

test('only an admin runs tasks, or decides what a check does as root', async () => {
  await define('etc: { files: [/etc], except: [/etc/adjtime] }');
  await define('small: { max: { diskUsed: 80%, imageAge: 90d } }', 'otto');
  const refused = [
    'x: { command: [ls] }',
    'disk: { onFailure: [ls] }',
    'etc: { files: [/etc], except: [/etc/shadow] }',
    'etc: { files: [/etc], except: [/etc/adjtime], enabled: false }',
  ];
  for (const check of refused) await expect(define(check, 'otto')).rejects.toThrow('admin');
  for (const call of [
    'task/run',
    'task/start',
    'task/ls',
    'task/read',
    'check/diff',
    'check/accept',
  ])
    await expect(world.call(call, {}, { operator: 'otto' })).rejects.toMatchObject({
      code: 'FORBIDDEN',
    });
});

test("a stored script's confirmation names its author, and a later edit is not run", async () => {
  const put = (text: string) =>
    world.call('file/set', { name: 'tidy', text }, { operator: 'otto' });
  await put('echo one');
  const { output } = await runLine(world, 'task run --node h2 --script tidy', { answers: ['n'] });
  expect(output).toMatch(/last changed by otto[^]*REFUSED_UNCONFIRMED/);
  const params = { hosts: ['h2'], script: 'tidy' };
  const { planId } = await world.call<{ planId: string }>('task/run', { ...params, dryRun: true });
  await put('echo two');
  await expect(world.call('task/run', { ...params, seenPlan: planId })).rejects.toThrow(
    'nothing was run',
  );
  await expect(world.call('task/run', { cmd: ['ls'], role: 'db' })).rejects.toThrow(
    'no host matches',
  );
});

test.each([
  ['--role cache', '2 hosts (h1 and h2)'],
  ['--where rack=b', '2 hosts (h2 and h3)'],
  ['--role cache --where rack=b', '1 host (h2)'],
])('task run %s selects %s', async (flags, hosts) => {
  await world.call('role/add', { roles: ['cache'], hosts: ['h1', 'h2'] });
  for (const host of ['h2', 'h3']) await runLine(world, `host set ${host} rack=b`);
  const { output } = await runLine(world, `task run ${flags} --dry-run -- ls`);
  expect(output).toContain(`run as root on ${hosts}`);
});

test("host show and the list of checks give a system's age and its pending updates", async () => {
  const daysAgo = (days: number): number => Math.floor(world.clock.wallMs()) - days * 86_400_000;
  const updates = { all: 5, security: 2, listsMs: daysAgo(3) };
  world.host(1).node.publishFact(checksTopic, { ...noReport, installedMs: daysAgo(400), updates });
  world.pass(4_000);
  const details = {
    installed: expect.stringMatching(/^\d{4}-\d\d-\d\d \(400 days ago\)$/),
    updates: '5 pending, 2 for security (package lists are 3 days old)',
  };
  expect(await world.call('check/ls', { onHost: 'h2' })).toMatchObject({
    systems: [{ host: 'h2', details }],
  });
  expect((await runLine(world, 'host show h2')).output).toMatch(/400 days ago[^]*5 pending/);
});

test('failing checks and hosts are listed first, with the time of their last run', async () => {
  const ranMs = Math.floor(world.clock.wallMs() / 1_000) * 1_000 - 60_000;
  report(0, 'units', { state: 'ok', ranMs });
  report(1, 'units', { ...failing, ranMs });
  const [first] = (await world.call<CheckList>('check/ls', {})).checks;
  expect(first).toMatchObject({ name: 'units', state: 'failing' });
  expect(first!.hosts[0]).toMatchObject({ host: 'h2', state: 'failing' });
  expect(Date.parse(first!.hosts[0]!.ranAt!)).toBe(ranMs);
  expect(first!.hosts.find(({ host }) => host === 'h3')!.ranAt).toBeNull();
});

test('a built-in check is a finding that leaves status alone, until it is configured', async () => {
  // The alarms from the start of the simulation expire after a minute.
  world.setWall(world.clock.wallMs() + 60_000);
  report(1, 'units', failing);
  expect(findings()).toMatchObject([{ id: 'check-failed:units', severity: 'warn' }]);
  expect(await world.call('cluster/status')).toMatchObject({ ok: true, differences: [] });
  await define('units: { severity: bad }');
  world.pass(3_000);
  expect(findings()).toMatchObject([{ id: 'check-failed:units', severity: 'bad' }]);
  expect((await runLine(world, 'status')).exit).toBe(1);
  await define('units: { enabled: false }');
  world.pass(3_000);
  expect(findings()).toEqual([]);
});

test('a host gets instances once a required check has passed in this boot, and then keeps them', async () => {
  const placed = (): number => world.host(0).node.committedPlan()!.plan.placements.length;
  await define('pool: { command: [ls], required: true }');
  report(0, 'pool', { state: 'ok', passedBoot: 'boot 0' });
  report(1, 'pool', { state: 'ok', passedBoot: 'an earlier boot' });
  await apply('services: { agent: { role: web, image: "demo/a:1", count: { perHost: 1 } } }');
  expect(placed()).toBe(1);
  expect((await runLine(world, 'host show h2')).output).toContain(
    'h2 has not passed the required check pool',
  );
  report(1, 'pool', { state: 'ok', passedBoot: 'boot 1' });
  expect(placed()).toBe(2);
  report(1, 'pool', failing);
  expect(placed()).toBe(2);
});

test('--line tries a log check', async () => {
  expect(await runLine(world, "check run kernel --line 'I/O error, dev sda'")).toEqual({
    exit: 0,
    output: 'the line matches\n',
  });
  expect(await runLine(world, 'check run kernel --line fine')).toMatchObject({ exit: 1 });
});

test('a URL fails only if most hosts say so', async () => {
  await define('front: { url: "https://shop.example.com/" }');
  report(1, 'front', failing);
  expect(findings()).toEqual([]);
  report(2, 'front', failing);
  expect(findings()).toMatchObject([{ text: 'check front is failing on h2 and h3: broken' }]);
});

test('one finding covers all hosts, and stays while a failing host is offline', () => {
  for (const index of [1, 2]) report(index, 'etc', failing);
  expect(findings()).toMatchObject([{ id: 'check-failed:etc' }]);
  report(1, 'etc', { state: 'ok' });
  world.sim.crash(2);
  world.pass(40_000);
  expect(findings()).toMatchObject([
    { id: 'check-failed:etc', text: expect.stringContaining('unknown on h3') },
  ]);
});

test('a task needs --override while the environment requires approval', async () => {
  const { output } = await runLine(world, 'env set approval plans');
  const id = /[0-9a-f]{32}/.exec(output)?.[0];
  await world.call('plan/approve', { id }, { operator: 'otto' });
  const start = { id: '00000001', cmd: ['ls'], timeoutMs: 1_000, deadlineMs: 0 };
  await expect(world.call('task/start', start)).rejects.toMatchObject({ code: 'OVERRIDE_NEEDED' });
  await expect(world.call('task/start', { ...start, override: true })).rejects.toThrow('too late');
});

test('a preview warns an operator that the file needs an admin', async () => {
  const params = {
    text: 'apiVersion: trellis/v1\nchecks: { root: { command: [id] } }',
    dryRun: true,
  };
  const preview = async (operator = 'anna') =>
    JSON.stringify(await world.call('desired/apply', params, { operator }));
  expect(await preview('otto')).toContain('otto is not allowed');
  expect(await preview()).not.toContain('not allowed');
});
