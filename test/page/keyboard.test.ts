/** Tests that the common tasks in the web UI can be completed with the keyboard alone. */
import type { Browser, Page } from 'playwright-core';
import { afterAll, afterEach, beforeAll, describe, expect, test } from 'vitest';
import type { HostRow } from '../../daemon/answers/host.ts';
import type { ServiceRow } from '../../daemon/answers/service.ts';
import type { LeaseRow } from '../../daemon/answers/lease.ts';
import { progressTopic } from '../../daemon/trust/join-progress.ts';
import { eventually } from '../await.ts';
import { launch, pageOf } from './browser.ts';
import { smallWorld } from './small.ts';
import { squeezed } from './squeezed.ts';
import type { PageWorld } from './world.ts';
import { publishPartial } from './facts.ts';

const tabsMax = 120;
/**
 * A script that returns the accessible name of the focused element. A scrollable dialog can also take the focus, and is
 * ignored.
 */
const focusedName = `(() => {
  const { activeElement: it } = document;
  if (it?.matches('dialog')) return '';
  return (it?.getAttribute('aria-label') ?? it?.labels?.[0]?.innerText ?? it?.innerText ?? '').trim();
})()`;

class Keyboard {
  readonly page: Page;

  constructor(page: Page) {
    this.page = page;
  }

  async press(...keys: readonly string[]): Promise<void> {
    for (const key of keys) await this.page.keyboard.press(key);
  }

  type(text: string): Promise<void> {
    return this.page.keyboard.type(text);
  }

  /** Presses Tab until an element with a matching name has the focus. */
  async reach(name: RegExp): Promise<void> {
    const met: string[] = [];
    for (let tab = 0; tab < tabsMax; tab++) {
      await this.press('Tab');
      const here = String(await this.page.evaluate(focusedName));
      if (name.test(here)) return;
      met.push(here.slice(0, 40));
    }
    throw new Error(`Tab does not lead to ${name}, but to ${[...new Set(met)].join(' | ')}`);
  }

  async use(name: RegExp): Promise<void> {
    await this.reach(name);
    await this.press('Enter');
  }

  /** Waits for a confirmation dialog to load its plan, and then confirms it. */
  async agree(name: RegExp): Promise<void> {
    await this.page.getByRole('dialog').getByRole('button', { name, disabled: false }).waitFor();
    await this.use(name);
  }

  says(text: string | RegExp): Promise<void> {
    return this.page.getByRole('status').filter({ hasText: text }).first().waitFor();
  }
}

describe.each([
  ['in a wide window', 1_280],
  ['on a phone screen', 360],
])('%s', (_, width) => {
  let world: PageWorld;
  let base: string;
  let browser: Browser;

  beforeAll(async () => {
    [world, browser] = await Promise.all([smallWorld(), launch()]);
    base = await world.open();
  });
  afterAll(async () => {
    await browser?.close();
    await world?.stop();
  });

  // Close the pages, because a host limits the number of connections from one address.
  afterEach(async () => {
    for (const context of browser.contexts()) await context.close();
  });

  async function openKeyboard(path = ''): Promise<Keyboard> {
    const { page, go } = await pageOf(browser, { world, base });
    await page.setViewportSize({ width, height: 800 });
    await go(path);
    return new Keyboard(page);
  }

  test('opens the log of a failing service from the overview', async () => {
    const keyboard = await openKeyboard();
    await keyboard.reach(/^View: mail$/);
    await keyboard.press('Shift+Tab', 'Enter');
    const log = keyboard.page.getByRole('region', { name: 'Logs of mail', exact: true });
    await log.getByText('smtp: cannot bind 0.0.0.0:25').first().waitFor();
  });

  test('hands over a lease', async () => {
    const keyboard = await openKeyboard();
    await keyboard.press('g', 'l');
    await keyboard.use(/^Hand over service db$/);
    await keyboard.use(/^To h3$/);
    await keyboard.agree(/^Hand over to h3$/);
    await keyboard.says('Handed over service db to h3');
    const leases = await world.call<readonly LeaseRow[]>('lease/ls');
    expect(leases.find(({ title }) => title === 'service db')?.holder).toBe('h3');
  });

  test('applies a pending plan and resolves a conflict', async () => {
    const keyboard = await openKeyboard();
    await keyboard.press('g', 'c');
    await keyboard.use(/^Apply \d+ steps?$/);
    await keyboard.page
      .getByRole('heading', { name: 'Pending steps' })
      .waitFor({ state: 'detached' });
    await keyboard.use(/^Use demo\/api:1/);
    await keyboard.agree(/^Use demo\/api:1/);
    await keyboard.says(/Set image of service api to demo\/api:1/);
    const conflicts = await world.call<readonly { readonly subject: string }[]>('conflicts/ls');
    expect(conflicts.map(({ subject }) => subject)).toEqual(['service site']);
  });

  test('adds a service', async () => {
    const keyboard = await openKeyboard();
    await keyboard.press('Control+k');
    await keyboard.type('add service');
    await keyboard.press('Enter');
    await keyboard.use(/^Docker image/);
    await keyboard.reach(/^Name/);
    await keyboard.type('shelf');
    await keyboard.reach(/^Image/);
    await keyboard.type('demo/shelf:1');
    await keyboard.reach(/^Run on the hosts with role/);
    await keyboard.type('web');
    await keyboard.reach(/^Port/);
    await keyboard.press('Enter');
    await keyboard.page.getByRole('button', { name: /^Apply/, disabled: false }).waitFor();
    await keyboard.use(/^Apply/);
    await keyboard.page.getByRole('heading', { name: /shelf/ }).waitFor();
  });

  test('reconnects to an offline host at a new address', async () => {
    const keyboard = await openKeyboard();
    await keyboard.press('g', 'h');
    await keyboard.use(/^h4$/);
    await keyboard.use(/^More actions for h4$/);
    await keyboard.use(/^Reconnect/);
    await keyboard.reach(/^New IP address$/);
    await keyboard.type('192.0.2.4');
    await keyboard.press('Enter');
    await keyboard.page
      .getByText('Connect to h4 at 192.0.2.4', { exact: true })
      .and(keyboard.page.locator('li'))
      .waitFor();
  });

  test('adds a role to a host, drains it and removes another host', async () => {
    const keyboard = await openKeyboard();
    await keyboard.press('g', 'h');
    await keyboard.use(/^h2$/);
    await keyboard.use(/^Roles$/);
    await keyboard.reach(/^New role$/);
    await keyboard.type('cellar');
    await keyboard.press('Enter');
    await keyboard.agree(/^Add cellar$/);
    await keyboard.says('Added the role cellar to h2');
    await keyboard.use(/^Drain$/);
    await keyboard.agree(/^Drain h2$/);
    await keyboard.says('Draining h2');
    await keyboard.press('g', 'h');
    await keyboard.use(/^h4$/);
    await keyboard.use(/^More actions for h4$/);
    await keyboard.use(/^Remove/);
    await keyboard.reach(/^Type h4 to confirm$/);
    await keyboard.type('h4');
    await keyboard.agree(/^Remove h4$/);
    await keyboard.says('Removed h4');
    const hosts = await world.call<readonly HostRow[]>('host/ls');
    expect(hosts.map(({ name }) => name)).toEqual(['h1', 'h2', 'h3', 'h5']);
    expect(hosts[1]).toMatchObject({ roles: ['cellar', 'database', 'web'], state: 'draining' });
  });

  test('invites a host and shows why it was rejected', async () => {
    const keyboard = await openKeyboard();
    await keyboard.press('Control+k');
    await keyboard.type('invite');
    await keyboard.press('Enter');
    await keyboard.reach(/^Roles$/);
    await keyboard.type('web');
    await keyboard.press('Enter');
    await keyboard.page.getByText('Waiting for the new host').waitFor();
    const [invite] = await world.call<readonly { readonly id: string }[]>('invite/ls');
    const reason = 'its clock is wrong by 3 h';
    const attempt = { address: '127.0.0.9', name: 'h9', node: null, step: 'refused', reason };
    const attempts = [{ ...attempt, invite: invite?.id, todo: 'set its clock', atMs: Date.now() }];
    publishPartial(world.host(1).node, progressTopic, { v: 1, attempts });
    await keyboard.page.getByText(reason).waitFor();
    await keyboard.use(new RegExp(`^Revoke ${invite?.id.slice(0, 8)}$`));
    await keyboard.page
      .getByRole('heading', { name: 'Active invitations' })
      .waitFor({ state: 'detached' });
    const rows = await world.call<readonly { readonly state: string }[]>('invite/ls');
    expect(rows.map(({ state }) => state)).toEqual(['revoked']);
  });

  test('reports an action that fails after its dialog was closed, without closing another dialog', async () => {
    const { page } = await openKeyboard('services/site');
    const held = Promise.withResolvers<void>();
    await page.route('**/api/v1/service/restart', async (route) => {
      if (route.request().postDataJSON().dryRun === true) return route.continue();
      await held.promise;
      const error = { code: 'DISK_FULL', message: 'no room on h1', details: {} };
      await route.fulfill({ status: 507, json: { error } });
    });
    const dialog = page.getByRole('dialog');
    await page.getByRole('button', { name: 'Restart' }).click();
    await dialog.getByRole('button', { name: /^Restart/, disabled: false }).click();
    await dialog.getByRole('button', { name: 'Continue in background' }).click();
    await page.getByRole('button', { name: 'Scale' }).click();
    held.resolve();
    await page
      .getByRole('status')
      .filter({ hasText: /^Restart site failed: no room on h1/ })
      .waitFor();
    expect(await dialog.count()).toBe(1);
  });

  test('stops and removes a whole project', async () => {
    const keyboard = await openKeyboard('services');
    await keyboard.use(/^Actions for project tools.yaml$/);
    await keyboard.use(/^Stop all$/);
    await keyboard.agree(/^Stop project tools.yaml$/);
    await keyboard.says('Stopping project tools.yaml');
    await keyboard.use(/^Actions for project tools.yaml$/);
    await keyboard.use(/^Remove all/);
    await keyboard.reach(/^Type tools.yaml to confirm$/);
    await keyboard.type('tools.yaml');
    await keyboard.agree(/^Remove project tools.yaml$/);
    await keyboard.says('Removed project tools.yaml');
    await keyboard.page.locator('.badge', { hasText: 'Removed' }).first().waitFor();
    for (const width of [1_280, 360]) {
      await keyboard.page.setViewportSize({ width, height: 740 });
      expect(await squeezed(keyboard.page)).toEqual([]);
    }
    const services = await world.call<readonly ServiceRow[]>('service/ls');
    expect(services.map(({ name }) => name)).not.toContain('report');
    expect(services.map(({ name }) => name)).toContain('site');
  });

  test('warns before deleting quarantined data', async () => {
    const keyboard = await openKeyboard();
    await keyboard.press('g', 'd');
    // Snapshots have such a button too.
    await keyboard.reach(/^Restore…$/);
    await keyboard.use(/^Delete/);
    await keyboard.page.getByRole('dialog').getByText('may exist nowhere else').waitFor();
  });

  test('starts actions from the command palette and restores the focus afterwards', async () => {
    const keyboard = await openKeyboard('hosts');
    const isAt = (name: string): Promise<unknown> =>
      eventually(async () => (await keyboard.page.evaluate(focusedName)) === name, {
        withinMs: 5_000,
      });
    await keyboard.reach(/^Invite host$/);
    await keyboard.press('Control+k', 'Escape');
    await isAt('Invite host');
    await keyboard.press('Control+k');
    await keyboard.type('restart site');
    await keyboard.press('Enter');
    await keyboard.page.getByRole('dialog', { name: 'Restart site' }).waitFor();
    await keyboard.press('Escape');
    await isAt('Invite host');
    await keyboard.press('Control+k');
    await keyboard.type('storage');
    await keyboard.press('Enter');
    await isAt('Storage');
    await keyboard.press('Control+k');
    await keyboard.type('scale site');
    await keyboard.press('Enter');
    await keyboard.page.getByRole('dialog', { name: 'Scale site' }).waitFor();
  });

  test('finds a service by name and switches to the dark theme', async () => {
    const keyboard = await openKeyboard();
    await keyboard.press('/');
    await keyboard.type('mai');
    await keyboard.press('Enter');
    await keyboard.page.getByRole('heading', { name: 'mail' }).first().waitFor();
    await keyboard.press('Control+k');
    await keyboard.type('theme');
    await keyboard.press('Enter');
    await keyboard.reach(/^Theme/);
    await keyboard.type('dark');
    const html = keyboard.page.locator('html');
    await eventually(async () => (await html.getAttribute('data-theme')) === 'dark', {
      withinMs: 5_000,
    });
  });
});
