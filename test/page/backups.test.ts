/** Tests the Backups page against a real restic repository in a temporary directory. */
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Browser } from 'playwright-core';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { backUp } from '../../plugins/backups/restic/actions.ts';
import { Restic } from '../../plugins/backups/restic/restic.ts';
import { agentKey } from '../../plugins/backups/tasks/agent.ts';
import { backupsTopic, tasksOf } from '../../plugins/backups/tasks/status.ts';
import { launch, pageOf } from './browser.ts';
import { hostile } from './small.ts';
import { PageWorld } from './world.ts';
import { publishPartial } from './facts.ts';
import { Timers } from '../../plugins/timers.ts';
import { systemClock } from '../../daemon/base/clock.ts';

const dir = mkdtempSync(join(tmpdir(), 'trellis-backups-'));
const repository = { name: 'nas', url: join(dir, 'nas'), passwordSecret: 'password' };
const credential = (name: string) => ({ name, version: '', text: 'password', isNeeded: true });
const host = {
  hostId: 'h1',
  clock: systemClock,
  timers: new Timers(systemClock),
  secrets: { credential },
  runDir: join(dir, 'run'),
  stateDir: join(dir, 'state'),
};
const restic = new Restic(host, repository);
const options = { signal: new AbortController().signal };

let world: PageWorld;
let base: string;
let browser: Browser;

beforeAll(async () => {
  const hosts = { hostCount: 2, roles: ['web'], startWallMs: Date.now() };
  [world, browser] = await Promise.all([
    PageWorld.make('shop', hosts),
    launch(),
    restic.run(['init'], options),
  ]);
  world.services.set(agentKey, { open: () => Promise.resolve(restic) });
  base = await world.open();
});

afterAll(async () => {
  await browser?.close();
  await world?.stop();
  rmSync(dir, { recursive: true });
});

test('shows a failure as text, lists the backups, and asks before it restores one', async () => {
  const { page, go, errors } = await pageOf(browser, { world, base });
  await page.setViewportSize({ width: 360, height: 800 });
  await go('backups');
  await page.getByText('No repositories yet').waitFor();
  await page.getByText('Daily backups are off').waitFor();

  const text = JSON.stringify({
    apiVersion: 'trellis/v1',
    secrets: { password: { generate: 16 } },
    repositories: { nas: { url: repository.url, passwordSecret: 'password' } },
    storage: {
      shop: {
        role: 'web',
        path: '/srv/shop',
        driver: 'sync',
        exclusive: true,
        backup: { repository: 'nas' },
      },
    },
    services: { db: { role: 'web', image: 'demo/db:1', follows: 'shop' } },
  });
  await world.call('desired/apply', { text, source: 'shop.yaml', wait: true });
  const { node } = world.host(0);
  const nowMs = world.clock.wallMs();
  const record = { goodMs: nowMs - 7_200_000, failedMs: nowMs, failures: 1, error: hostile };
  publishPartial(node, backupsTopic, { v: 1, tasks: { [tasksOf(node)[0]!.key]: record } });
  mkdirSync(join(dir, 'shop'));
  writeFileSync(join(dir, 'shop/file'), 'text');
  const { id } = await backUp(
    restic,
    node,
    {
      storage: 'shop',
      directory: join(dir, 'shop'),
      data: { storageId: 'a', epoch: 3, version: 127, atMs: nowMs, host: '' },
    },
    options,
  );

  const row = page.getByRole('table', { name: 'Status of nas' }).getByRole('row', { name: /shop/ });
  await row.getByText('Failed').waitFor();
  expect(await row.textContent()).toContain(hostile);
  expect(await row.locator('time').textContent()).toMatch(/^2 ?h/);
  await page.getByRole('button', { name: 'Show backups' }).click();
  await page.getByRole('table', { name: 'Backups in nas' }).getByText(id).waitFor();
  await page.getByRole('table', { name: 'Backups in nas' }).getByText('3.127').waitFor();
  const overhang = 'document.documentElement.scrollWidth - document.documentElement.clientWidth';
  expect(await page.evaluate(overhang)).toBe(0);
  await page.getByRole('button', { name: 'Restore…' }).click();
  await page
    .getByRole('dialog')
    .getByText(new RegExp(`with backup ${id} of shop`))
    .waitFor();
  expect(errors).toEqual([]);
});

test('offers to start over only if no host finds the repository', async () => {
  const { page, go, errors } = await pageOf(browser, { world, base });
  const { node } = world.host(0);
  const { key } = tasksOf(node).at(-1)!;
  const repositoryId = '0123456789abcdef';
  const report = (seen: string, seenId: string): void =>
    publishPartial(node, backupsTopic, { v: 1, tasks: { [key]: { repositoryId, seen, seenId } } });
  const button = page.getByRole('button', { name: 'Start over…' });
  report('present', repositoryId);
  await go('backups');
  await page.getByText(/nas on \S+, ID 01234567/).waitFor();
  expect(await button.count()).toBe(0);
  report('none', '');
  await page.reload();
  await button.click();
  await page.getByRole('dialog').getByText('previous repository are no longer used').waitFor();
  expect(errors).toEqual([]);
});
