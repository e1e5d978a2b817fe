/**
 * Lists every distinct view, dialog and state of the web UI, for the screenshots and for the tests that check all
 * views.
 */
import type { Page } from 'playwright-core';
import { longName } from './small.ts';
import type { PageWorld } from './world.ts';

export interface View {
  /** The name of the view, used in test titles and screenshot file names. */
  readonly name: string;
  /** The path of the view under /ui/. */
  readonly path: string;
  /** Opens a part of the view that has no URL, such as a dialog, after the view has loaded. */
  open?(page: Page): Promise<void>;
  readonly isLoggedOut?: true;
  /** Set if the view shows the HTML test string from `small.ts`. */
  readonly isHostile?: true;
}

const press = (name: string | RegExp) => async (page: Page) =>
  page.getByRole('button', { name }).first().click();

const plan = async (page: Page): Promise<void> =>
  page.getByRole('dialog').locator('.plan, ul, [role=alert]:not(.none)').first().waitFor();

export const views: readonly View[] = [
  { name: 'login', path: '', isLoggedOut: true },
  {
    name: 'login-refused',
    path: '',
    isLoggedOut: true,
    open: async (page) => {
      await page.getByLabel('Passphrase').fill('not this one');
      await page.getByRole('button', { name: 'Log in' }).click();
      await page.getByRole('alert').filter({ hasText: /\w/ }).waitFor();
    },
  },
  { name: 'overview', path: '', isHostile: true },
  {
    name: 'overview-expanded',
    path: '',
    open: async (page) => {
      await page.locator('.findings .reason summary').first().click();
      await press('Logs')(page);
      await page.locator('.log-line').first().waitFor();
    },
  },
  { name: 'projects', path: 'projects' },
  { name: 'settings', path: 'settings' },
  { name: 'operators', path: 'operators' },
  { name: 'single-sign-on', path: 'single-sign-on' },
  { name: 'single-sign-on-setup', path: 'single-sign-on', open: press('Set up') },
  { name: 'operator-add', path: 'operators', open: press('Add operator') },
  { name: 'enrollment', path: '#enroll=code', isLoggedOut: true },
  { name: 'services', path: 'services' },
  {
    name: 'project-menu',
    path: 'services',
    open: async (page) => page.locator('.project details.menu summary').first().click(),
  },
  {
    name: 'project-remove',
    path: 'services',
    open: async (page) => {
      await page.locator('.project details.menu summary').first().click();
      await press(/^Remove all/)(page);
      await plan(page);
    },
  },
  { name: 'service-failing', path: 'services/mail' },
  { name: 'service-unhealthy', path: 'services/api', isHostile: true },
  { name: 'service-healthy', path: 'services/site' },
  { name: 'service-exclusive', path: 'services/db' },
  { name: 'service-long-name', path: `services/${longName}` },
  {
    name: 'notice',
    path: `services/${longName}`,
    open: async (page) => {
      await page.locator('main').getByRole('button', { name: 'Restart' }).click();
      await plan(page);
      await page
        .getByRole('dialog')
        .getByRole('button', { name: /^Restart/ })
        .click();
      await page.getByRole('button', { name: 'Close' }).waitFor();
      await page.getByRole('dialog').waitFor({ state: 'detached' });
    },
  },
  ...['git', 'template', 'file', 'image'].map((by) => ({
    name: `new-project-${by}`,
    path: `services/new?by=${by}`,
  })),
  { name: 'hosts', path: 'hosts' },
  { name: 'host', path: 'hosts/h1' },
  { name: 'host-dead', path: 'hosts/h4' },
  { name: 'host-draining', path: 'hosts/h5' },
  {
    name: 'host-menu',
    path: 'hosts/h2',
    open: async (page) => page.locator('main details.menu summary').first().click(),
  },
  { name: 'host-roles', path: 'hosts/h2', open: press('Roles') },
  {
    name: 'host-drain',
    path: 'hosts/h2',
    open: async (page) => {
      await press('Drain')(page);
      await plan(page);
    },
  },
  {
    name: 'host-remove',
    path: 'hosts/h4',
    open: async (page) => {
      await page.locator('main details.menu summary').first().click();
      await press(/Remove/)(page);
      await plan(page);
    },
  },
  { name: 'invite', path: 'hosts/invite' },
  {
    name: 'invite-line',
    path: 'hosts/invite',
    open: async (page) => {
      await press('Create join command')(page);
      await page.getByText('Waiting for the new host').waitFor();
    },
  },
  { name: 'sites-none', path: 'sites' },
  { name: 'site-new', path: 'sites/new' },
  { name: 'files-none', path: 'files' },
  { name: 'secrets-none', path: 'secrets' },
  { name: 'secret-new', path: 'secrets', open: press('Add secret') },
  { name: 'logs', path: 'logs' },
  { name: 'backups-none', path: 'backups' },
  { name: 'notifications-none', path: 'notifications' },
  { name: 'channel-new', path: 'notifications', open: press('Add channel') },
  { name: 'promotion-none', path: 'promotion' },
  { name: 'upgrade', path: 'upgrade' },
  { name: 'upgrade-start', path: 'upgrade', open: press('Upgrade hosts') },
  { name: 'git', path: 'git' },
  { name: 'token-new', path: 'tokens', open: press('Create token') },
  { name: 'image-updates', path: 'updates' },
  { name: 'links', path: 'links' },
  { name: 'network', path: 'network' },
  { name: 'address-new', path: 'network', open: press('Set address') },
  { name: 'capacity', path: 'capacity' },
  { name: 'machines', path: 'machines' },
  { name: 'pools', path: 'pools' },
  { name: 'checks', path: 'checks' },
  { name: 'task-new', path: 'tasks', open: press('Run task') },
  { name: 'packages', path: 'packages' },
  { name: 'images', path: 'images' },
  { name: 'accounts-none', path: 'accounts' },
  { name: 'account-new', path: 'accounts', open: press('Add account') },
  { name: 'storage', path: 'storage' },
  {
    name: 'storage-discard',
    path: 'storage',
    open: async (page) => {
      await press(/^Delete/)(page);
      await plan(page);
    },
  },
  { name: 'leases', path: 'leases' },
  {
    name: 'lease-open',
    path: 'leases',
    open: async (page) => {
      await press('History of service db')(page);
      await page.locator('.turns').first().waitFor();
    },
  },
  { name: 'changes', path: 'changes', isHostile: true },
  {
    name: 'conflict-plan',
    path: 'changes',
    open: async (page) => {
      await press(/^Use /)(page);
      await plan(page);
    },
  },
  { name: 'map', path: 'map' },
  {
    name: 'map-selected',
    path: 'map',
    open: async (page) => page.getByRole('button', { name: /^db\b/ }).click(),
  },
  { name: 'activity', path: 'activity' },
  { name: 'me', path: 'me' },
  { name: 'kiosk', path: 'kiosk', isHostile: true },
  { name: 'not-found', path: 'nowhere/at/all' },
  {
    name: 'search',
    path: '',
    open: async (page) => {
      await page.keyboard.press('Control+k');
      await page.getByRole('combobox').fill('h');
    },
  },
  {
    name: 'search-action',
    path: '',
    open: async (page) => {
      await page.keyboard.press('Control+k');
      await page.getByRole('combobox').fill('restart s');
    },
  },
  { name: 'keys', path: '', open: async (page) => page.keyboard.press('?') },
];

/** The views of the cluster in `changing.ts`. */
export const changingViews: readonly View[] = [
  { name: 'change-list', path: 'services' },
  { name: 'change-in-progress', path: 'services/site' },
  { name: 'change-back', path: 'services/api' },
  { name: 'change-halted', path: 'services/shop' },
  { name: 'drain-left', path: 'hosts/h4' },
  { name: 'host-rebooted', path: 'hosts/h2' },
  { name: 'job', path: 'services/backup' },
  { name: 'secrets', path: 'secrets' },
];

export const promotingViews: readonly View[] = [
  { name: 'promotion', path: 'promotion', isHostile: true },
  { name: 'promotion-questions', path: 'promotion', open: press('Promote from staging') },
];

export const approvingViews: readonly View[] = [
  { name: 'approval', path: 'changes', isHostile: true },
];

export const projectViews: readonly View[] = [
  { name: 'pinned-list', path: 'projects' },
  { name: 'pinned-overview', path: 'projects/notes' },
  { name: 'pinned-data', path: 'projects/notes/data' },
];

/** Connection failure states. They disrupt the cluster, so they must come after all other views. */
export const failureViews: readonly (View & {
  begin(world: PageWorld, page: Page): Promise<void>;
})[] = [
  {
    name: 'session-ended',
    path: 'hosts/invite',
    begin: async (world, page) => {
      await page.getByLabel('Roles', { exact: true }).fill('web');
      world.endLogins();
      await page.getByText('Session ended').waitFor();
    },
  },
  {
    name: 'no-quorum',
    path: '',
    begin: async (world, page) => {
      world.sim.partition([0, 1], [2, 3, 4]);
      await page.getByRole('status').filter({ hasText: 'No quorum' }).waitFor({ timeout: 60_000 });
    },
  },
  {
    name: 'host-unresponsive',
    path: '',
    begin: async (world, page) => {
      await world.close();
      await page.getByRole('status').filter({ hasText: 'is not responding' }).waitFor();
    },
  },
];
