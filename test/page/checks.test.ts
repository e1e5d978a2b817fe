/** Tests the Checks and Tasks pages with a real check agent and task runner on one simulated host. */
import { hash } from 'node:crypto';
import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Browser } from 'playwright-core';
import { afterAll, beforeAll, expect, test } from 'vitest';
import type { Hash } from '../../crdt/ids.ts';
import { silentLog as log } from '../../daemon/base/logger.ts';
import type { HostContext } from '../../daemon/process/plugin.ts';
import type { Blobs } from '../../plugins/api.ts';
import { agentKey, CheckAgent } from '../../plugins/checks/agent/agent.ts';
import { builtIn } from '../../plugins/checks/schema/kind.ts';
import { runnerKey, TaskRunner } from '../../plugins/tasks/runner.ts';
import { launch, pageOf } from './browser.ts';
import { hostile } from './small.ts';
import { PageWorld } from './world.ts';
import { Timers } from '../../plugins/timers.ts';
import { systemClock } from '../../daemon/base/clock.ts';

const dir = mkdtempSync(join(tmpdir(), 'trellis-checks-'));
const file = join(dir, 'watched');
const runner = new TaskRunner({
  timers: new Timers(systemClock),
  stateDir: join(dir, 'tasks'),
  runDir: join(dir, 'run'),
  log,
  hostName: () => 'h1',
  logs: () => null,
  refusal: () => null,
});
const blobs: Omit<Blobs, 'fetch'> = {
  has: (name) => existsSync(join(dir, name)),
  path: (name) => join(dir, name),
  put: async (bytes: Uint8Array) => {
    writeFileSync(join(dir, hash('sha256', bytes)), bytes);
    return { hash: hash('sha256', bytes) as Hash, sizeBytes: bytes.length };
  },
};
const overhang = 'document.documentElement.scrollWidth - document.documentElement.clientWidth';

let world: PageWorld;
let base: string;
let browser: Browser;
let agent: CheckAgent;
let timers: Timers;

beforeAll(async () => {
  [world, browser] = await Promise.all([
    PageWorld.make('shop', { hostCount: 1, startWallMs: Date.now() }),
    launch(),
  ]);
  writeFileSync(file, 'first\n');
  const off = Object.fromEntries(Object.keys(builtIn).map((name) => [name, { enabled: false }]));
  const checks = { ...off, watched: { command: ['cat', file], compare: true } };
  await world.call('desired/apply', {
    text: JSON.stringify({ apiVersion: 'trellis/v1', checks }),
    source: 'checks.yaml',
  });
  base = await world.open();
  const member = { node: world.host(0).node, bootId: 'boot 0' };
  const find = (key: string) => world.services.get(key) ?? null;
  timers = new Timers(world.clock);
  agent = new CheckAgent({
    member,
    store: { pluginDir: () => dir },
    statePlace: () => ({ stateDir: dir, reportDamage: (file: string) => expect.fail(file) }),
    clock: world.clock,
    timers,
    blobs,
    log,
    find,
  } as unknown as HostContext);
  world.services.set(runnerKey, runner).set(agentKey, agent).set('blobs', blobs);
  agent.start();
});

afterAll(async () => {
  await browser?.close();
  timers?.stop();
  await agent?.stop();
  runner.purge();
  await world?.stop();
  rmSync(dir, { recursive: true });
});

test('a check is run, and its changes are shown as text and accepted', async () => {
  const { page, go, errors } = await pageOf(browser, { world, base });
  await go('checks');
  await page.getByText('Passing').waitFor();
  writeFileSync(file, hostile);
  await page.getByRole('button', { name: 'Run now' }).click();
  await page.getByRole('button', { name: 'Review changes' }).click();
  expect(await page.getByRole('table', { name: 'Changes on h1' }).textContent()).toContain(hostile);
  await page.getByRole('button', { name: 'Accept changes' }).click();
  await page.getByText('Passing').waitFor();
  await page.setViewportSize({ width: 360, height: 800 });
  expect([await page.evaluate(overhang), errors]).toEqual([0, []]);
});

test('a task is confirmed, followed and stopped', async () => {
  const { page, go, errors } = await pageOf(browser, { world, base });
  const press = (name: string) => page.getByRole('button', { name, exact: true }).click();
  await go('tasks');
  await press('Run task');
  await page
    .getByRole('dialog')
    .getByLabel('Command')
    .fill('echo "<b>$((6 * 7))"; tail -f /dev/null');
  await page.getByRole('dialog').getByLabel('Hosts').fill('*');
  await press('Show plan');
  await page.getByText('run as root on 1 host (h1)').waitFor();
  await press('Run as root');
  await press('Output');
  await page.getByText('<b>42').waitFor();
  await press('Stop');
  await press('Stop task');
  await page.getByText('Stopped', { exact: true }).waitFor();
  await page.setViewportSize({ width: 360, height: 800 });
  expect([await page.evaluate(overhang), errors]).toEqual([0, []]);
});
