/**
 * An operator who is not an admin uses the CLI to try each way of reading, writing or running something as root, and
 * approves an admin's change.
 */
import { existsSync } from 'node:fs';
import { afterAll, beforeAll, expect, test } from 'vitest';
import type { PlanAnswer } from '../../daemon/answers/edit.ts';
import { eventually } from '../await.ts';
import { relaxedTimeouts, TestCluster } from '../testbed/cluster.ts';
import { makeImage } from '../testbed/image.ts';

const [admin, operator] = [0, 1];
let cluster: TestCluster;

beforeAll(async () => {
  cluster = await TestCluster.create({
    hosts: 2,
    roles: [['web'], ['web']],
    daemonEnv: relaxedTimeouts,
  });
  await makeImage(cluster.bed.host(admin), 'demo/idle:1', { command: ['sleep', '3600'] });
  await cluster.json(admin, ['image', 'push', 'demo/idle:1']);
  const add = ['operator', 'add', 'ben', '--right', 'operator', '--env', 'prod'];
  const { code } = await cluster.json<{ code: string }>(admin, add);
  const host = cluster.bed.host(operator);
  host.writeFile('/run/code', `${code}\n`, 0o600);
  host.writeFile('/run/bens', 'copper-lantern-7-willow-tide\n', 0o600);
  await eventually(async () => (await host.mustExec('trellis operator ls')).includes('ben'), {
    withinMs: 20_000,
  });
  await host.mustExec('trellis operator enter --code-file /run/code --passphrase-file /run/bens');
}, 240_000);

afterAll(() => cluster?.destroy());

const native = (body: string): string => `apiVersion: trellis/v1\n${body}\n`;
const service = (more: string): string =>
  native(`services: { app: { role: web, image: 'demo/idle:1', stopGrace: 1s, ${more} } }`);
const compose = (more: string): string =>
  `name: mine\nservices: { app: { image: 'demo/idle:1', ${more} } }\n`;
const cron = (content: string): string =>
  native(`files: { job: { role: web, path: /etc/cron.d/job, content: '${content}' } }`);

test.each([
  ['writes a system file: /etc/cron.d/job', cron('# empty')],
  ['/srv/disks', service('hostPaths: { /x: /srv/disks }')],
  ['paths.allow', compose("volumes: ['/var/www/html:/x']")],
  ['/root/.ssh', service('hostPaths: { /x: /root/.ssh }')],
  ['/run/trellis', compose("volumes: ['/run/trellis:/x:ro']")],
  ['has full access to its host', compose('privileged: true')],
  ['/var/spool/cron', native('storage: { data: { role: web, path: /var/spool/cron } }')],
  ['fence command', service('exclusive: true, lease: { fence: command, fenceCommand: [id] }')],
  [
    'adds configuration to haproxy',
    `${service('ports: [{ name: http, container: 80 }]')}sites: { a.test: { service: app, tls: 'off', include: 'http-request return file /etc/shadow' } }\n`,
  ],
])(
  'apply rejects a file with the reason: %s',
  async (reason, text) => {
    cluster.bed.host(operator).writeFile('/root/mine/tried.yaml', text);
    const { code, stderr } = await cluster.trellis(operator, [
      'apply',
      '-f',
      '/root/mine/tried.yaml',
    ]);
    expect([code, stderr.slice(stderr.indexOf('is not allowed to'))]).toEqual([
      3,
      expect.stringContaining(reason),
    ]);
  },
  60_000,
);

test.each([
  ['lb adopt /etc/shadow --yes', 'make haproxy run a configuration file as root'],
  ['env set acme.dnsHook /srv/mine/hook', 'runs a program as root'],
])(
  '`trellis %s` is rejected with a reason',
  async (command, reason) => {
    const { code, stderr } = await cluster.trellis(operator, command.split(' '));
    expect([code, stderr]).toEqual([3, expect.stringContaining(reason)]);
  },
  60_000,
);

test("an operator can deploy to all hosts alongside an admin's system file, but cannot change that file", async () => {
  await cluster.json(admin, ['env', 'set', 'paths.allow', '/mnt/photos', '/srv/mine']);
  await cluster.mustApply(admin, cron('# admin'), ['--source', 'cron', '--wait']);
  for (const host of cluster.bed.hosts) await host.mustExec('mkdir -p /mnt/photos');
  const mine = service('count: { perHost: 1 }, hostPaths: { /photos: /mnt/photos }');
  await cluster.mustApply(operator, mine, ['--source', 'mine', '--wait']);
  expect((await cluster.ps(admin, 'app')).map(({ state }) => state)).toEqual([
    'running',
    'running',
  ]);
  await cluster.mustApply(operator, cron('# admin'), ['--source', 'cron']);
  expect((await cluster.apply(operator, cron('# ben'), ['--source', 'cron'])).code).toBe(3);
  expect(await cluster.bed.host(admin).mustExec('trellis findings')).not.toContain('privilege');
}, 120_000);

test('a file in a data directory is not written through a symlink to a system directory', async () => {
  const host = cluster.bed.host(admin);
  await host.mustExec('mkdir -p /srv/mine /etc/sudoers.d && ln -s /etc/sudoers.d /srv/mine/conf');
  const file = native("files: { ben: { role: web, path: /srv/mine/conf/ben, content: '# ben' } }");
  await cluster.apply(operator, file, ['--source', 'link']);
  await eventually(
    async () => (await host.exec('trellis status')).stdout.includes('through a symbolic link'),
    { withinMs: 60_000, everyMs: 500, what: 'status to name the link' },
  );
  expect(existsSync(`${host.rootPath}/etc/sudoers.d/ben`)).toBe(false);
  await cluster.mustApply(operator, native(''), ['--source', 'link', '--prune', '--yes']);
}, 120_000);

test('a container gets neither a link out of the allowed directories nor a disk with a pool', async () => {
  for (const host of cluster.bed.hosts)
    await host.mustExec(
      'mkdir -p /mnt/private /srv/mine/disk/.trellis-pool && ln -s /mnt/private /srv/mine/out',
    );
  for (const [name, reason] of [
    ['out', 'outside paths.allow'],
    ['disk', 'contains the pool'],
  ] as const) {
    const file = service(`hostPaths: { /x: /srv/mine/${name} }`).replace('app:', `${name}:`);
    await cluster.mustApply(operator, file, ['--source', name]);
    await eventually(async () => JSON.stringify(await cluster.ps(admin, name)).includes(reason), {
      withinMs: 30_000,
    });
    await cluster.mustApply(operator, native(''), ['--source', name, '--prune', '--yes']);
  }
}, 120_000);

/** Waits until ben's host has the request that a command's output names, and returns its ID. */
async function requestIn(output: string): Promise<string> {
  const id = /trellis plan approve ([0-9a-f]{32})/.exec(output)?.[1];
  if (id === undefined) throw new Error(`no approval was requested: ${output}`);
  await eventually(
    async () => {
      const { approval } = await cluster.json<PlanAnswer>(operator, ['plan']);
      return approval?.id === id && approval.signedBy.length === 1;
    },
    { withinMs: 30_000 },
  );
  return id;
}

async function versionOnSecondHost(): Promise<string> {
  const command = ['exec', 'app', '--host', 'h2', '--override', '--', 'sh', '-c', 'echo $VERSION'];
  const { stdout, stderr } = await cluster.trellis(admin, command);
  return `${stdout}${stderr}`.trim();
}

// This test comes last, because every later change would need approval.
test('a change is deployed only after the second operator approves it, and exec needs --override', async () => {
  const app = (version: number): string =>
    service(`count: { perHost: 1 }, env: { VERSION: '${version}' }`);
  await cluster.mustApply(admin, app(1), ['--source', 'mine', '--prune', '--yes', '--wait']);
  const { stderr } = await cluster.trellis(admin, ['env', 'set', 'approval', 'plans']);
  await cluster.json(operator, [
    'plan',
    'approve',
    await requestIn(stderr),
    '--wait',
    '--watch',
    '0s',
  ]);
  await eventually(
    async () => (await cluster.json<PlanAnswer>(admin, ['plan'])).approval === undefined,
    { withinMs: 30_000 },
  );

  const applied = await cluster.apply(admin, app(2), ['--source', 'mine', '--wait']);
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
    { withinMs: 30_000 },
  );

  await cluster.json(operator, ['plan', 'approve', id, '--wait']);
  expect(await versionOnSecondHost()).toBe('2');
}, 170_000);
