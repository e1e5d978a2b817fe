/**
 * Tests the command that runs before a rollout's first new instance. It runs once, and the rollout does not start if it
 * fails.
 */
import { mkdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import type { DesiredInstance } from '../../../plugins/api.ts';
import { label } from '../../../plugins/docker/labels.ts';
import { nextNameOf } from '../../../plugins/docker/network/address-keys.ts';
import { eventually } from '../../await.ts';
import { type TestHost, createTestHost, importBusybox } from './engine.ts';
import { type PluginHost, instance, startPlugin, view } from './plugin-host.ts';

const h1 = '11112222333344445555666677778888';
const fast = { pingIntervalMs: 500, lookIntervalMs: 1_000, reconcileWaitMs: 1_000 };

let host: TestHost;
let plugin: PluginHost;

/** Builds an instance for rollout number `change`. Its pre-rollout command appends a line to a file on the host. */
const app = (revision: string, change: number, command = `echo ${revision} >> /log/ran`) => ({
  ...instance({
    service: 'app',
    env: { VERSION: revision },
    mounts: [{ source: join(host.dir, 'log'), target: '/log', isReadOnly: false }],
    stopGraceMs: 0,
  }),
  revision,
  replacement: {
    mayBegin: true,
    isNewFirst: true,
    healthTimeoutMs: 20_000,
    watchMs: 0,
    drainMs: 0,
    before: { command: ['sh', '-c', command], lease: 'rollout/default/app', number: change },
  },
});
const keep = (one: DesiredInstance): Promise<void> => plugin.call.keep(view(h1, [one]));
const ran = async (): Promise<string> => await readFile(join(host.dir, 'log/ran'), 'utf8');
const serves = (revision: string): Promise<unknown> =>
  eventually(
    async () => {
      const fact = await plugin.fact('app-0');
      return fact.state === 'running' && fact.isDue !== true && fact.revision === revision;
    },
    { withinMs: 30_000, what: `app serves as ${revision}` },
  );

beforeAll(async () => {
  host = await createTestHost('before');
  await mkdir(join(host.dir, 'log'));
  await host.startEngine();
  await importBusybox(host, 'base:1');
  plugin = await startPlugin(host, h1, { config: fast });
}, 90_000);
afterAll(async () => {
  await host?.destroy();
});

test('runs the command once before the first version and before each rollout', async () => {
  await keep(app('1', 1));
  await serves('1');
  expect(await ran()).toBe('1\n');
  await keep(app('2', 2));
  await serves('2');
  await keep(app('2', 2));
  expect(await ran()).toBe('1\n2\n');
}, 90_000);

test('keeps the previous version running and reports the reason if the command fails', async () => {
  const before = await plugin.fact('app-0');
  await keep(app('3', 3, 'echo no such table; exit 4'));
  await eventually(async () => (await plugin.fact('app-0')).refused !== undefined, {
    withinMs: 30_000,
  });
  const after = await plugin.fact('app-0');
  expect(after.refused).toEqual({
    revision: '3',
    reason: '`sh -c echo no such table; exit 4` failed: exit code 4: no such table',
  });
  expect(after.containerId).toBe(before.containerId);
}, 90_000);

test('does not rerun a command that failed before the first version', async () => {
  const first = app('1', 1, 'echo begun >> /log/first; exit 4');
  first.instance = 'first-0';
  first.containerName = 'first-0';
  first.replacement.before.lease = 'rollout/default/first';
  await keep(first);
  await eventually(
    async () => JSON.stringify(await plugin.fact('first-0')).includes('failed: exit code 4'),
    { withinMs: 20_000 },
  );
  for (let again = 0; again < 3; again += 1) await keep(first);
  expect(await readFile(join(host.dir, 'log/first'), 'utf8')).toBe('begun\n');
}, 90_000);

test('garbage collection keeps the stopped command of a start-first rollout, but not earlier ones', async () => {
  const current = app('4', 4);
  await keep(current);
  await serves('4');
  const { Config } = await host.docker.getContainer(current.containerName).inspect();
  const { [label.instance]: _instance, ...labels } = Config.Labels;
  const leave = (name: string, change: number) =>
    host.docker.createContainer({
      name,
      Image: 'base:1',
      Cmd: ['true'],
      Labels: { ...labels, [label.before]: `rollout/default/app ${change}` },
    });
  const ids = async () => (await host.docker.listContainers({ all: true })).map(({ Id }) => Id);
  const awaited = await leave(`${nextNameOf(current.containerName)}.before`, 4);
  // The second removal shows that the first collection has finished.
  for (const change of [2, 3]) {
    const { id } = await leave(`earlier-${change}.before`, change);
    await eventually(async () => !(await ids()).includes(id), { withinMs: 30_000 });
  }
  expect(await ids()).toContain(awaited.id);
}, 120_000);
