/**
 * Deploys a repository and a template with nothing but a real browser, on three hosts. Any console error fails a test, and
 * each page is checked for accessibility in both themes and on a phone.
 */
import type { Browser, Page } from 'playwright-core';
import { afterAll, afterEach, beforeAll, expect, test, vi } from 'vitest';
import { eventually } from '../await.ts';
import { axe, overhang, violations } from '../page/accessibility.ts';
import { squeezed } from '../page/squeezed.ts';
import { browserOn, navigate, openPage } from '../testbed/browser.ts';
import { relaxedTimeouts, TestCluster } from '../testbed/cluster.ts';
import { forgeLogin, startForge, type Forge } from '../testbed/forge.ts';
import { makeImage } from '../testbed/image.ts';

vi.setConfig({ testTimeout: 400_000 });

const soon = { withinMs: 120_000, everyMs: 500 };
const secret = 'a$b "c" #d';
const serve =
  'mkdir -p /www; cp /page /www/index.html; echo $$GREETING >>/www/index.html; trap exit TERM; httpd -f -p 3000 -h /www & wait';
const compose = (volume: string) => `services:
  web:
    build: .
    command: [sh, -c, 'date >>/data/starts; ${serve}']
    ports: ['8080:3000']
    environment: { DB_PASSWORD: '\${DB_PASSWORD:?}', SESSION_SECRET: $SESSION_SECRET, GREETING: '\${GREETING:-Hello}' }
    volumes: ['${volume}:/data']
volumes: { ${volume}: }
`;

let cluster: TestCluster;
let forge: Forge;
let browser: Browser;
let page: Page;
let errors: string[];

const on = (line: string) => cluster.bed.host(0).mustExec(line, { timeoutMs: 120_000 });
const press = (name: string | RegExp) => page.getByRole('button', { name }).last().click();
const fill = (name: string, text: string) =>
  page.getByRole('textbox', { name, exact: true }).fill(text);
const latest = () => page.getByRole('region', { name: /^(Current|Latest) deployment/ });
const becomes = (title: string, state: string) =>
  latest()
    .locator('.headline', { hasText: new RegExp(`${title}.*${state}`) })
    .waitFor();
const push = (files: Record<string, string>, message: string) =>
  forge.push('shop', files, ':', { message, author: 'dana' });
const serves = (domain: string, text: string) =>
  eventually(
    async () => (await on(`curl -s -m 3 -H Host:${domain} 127.0.0.1 || :`)).includes(text),
    soon,
  );

async function confirm(name: string): Promise<void> {
  await page.getByRole('dialog').getByRole('button', { name, exact: true }).click();
  await page.getByRole('dialog').waitFor({ state: 'detached' });
}

async function deploy(word = 'Deploy now'): Promise<void> {
  await press(word);
  await confirm(word);
}

async function checkLooks(name: string): Promise<void> {
  await page.evaluate(axe);
  for (const [width, colorScheme] of [
    [360, 'dark'],
    [1280, 'light'],
  ] as const) {
    await page.setViewportSize({ width, height: 720 });
    await page.emulateMedia({ colorScheme, reducedMotion: 'reduce' });
    await page.locator(`html[data-theme=${colorScheme}]`).waitFor();
    expect
      .soft(
        [await violations(page), await overhang(page), await squeezed(page)],
        `${name} ${width}`,
      )
      .toEqual([[], 0, []]);
  }
}

async function startProject(name: string): Promise<void> {
  await navigate(page, 'Overview', 'New project');
  await fill('Clone URL', name === 'shop' ? forge.sshUrl(name) : forge.httpUrl(name));
  if (name !== 'shop') await fill('Credentials', forgeLogin);
  await press('Continue');
}

beforeAll(async () => {
  cluster = await TestCluster.create({ hosts: 3, engines: true, daemonEnv: relaxedTimeouts });
  await cluster.waitVoters(3);
  forge = await startForge(cluster.bed);
  const host = cluster.bed.host(0);
  await makeImage(host, `${forge.registry}/base:1`);
  await on(`docker push ${forge.registry}/base:1`);
  const laptop = await cluster.bed.grow({ engine: false, hasTrellis: false });
  browser = await browserOn(cluster.bed, laptop, [host]);
  ({ page, errors } = await openPage(browser));
  page.setDefaultTimeout(120_000);
  await page.goto((await cluster.json<{ url: string }>(0, ['ui'])).url);
}, 600_000);

afterEach(async ({ task }) => {
  if (task.result?.state === 'fail') console.log(await page.locator('body').innerText());
  expect(errors.splice(0)).toEqual([]);
});

afterAll(async () => {
  await browser?.close();
  await cluster?.destroy();
});

test('a repository with two passwords, a port and a domain is deployed at the first attempt', async () => {
  const Dockerfile = `FROM ${forge.registry}/base:1\nCOPY build.sh /\nRUN sh /build.sh\nCOPY page /\n`;
  const build = String.raw`printf '\033[32mcompiled\033[0m\n'; sleep 5`;
  await push(
    { Dockerfile, 'build.sh': build, page: 'first', 'compose.yaml': compose('uploads') },
    'Add the shop',
  );
  await startProject('shop');
  forge.allow(await page.locator('pre.line').innerText());
  await press('Continue');
  await press('Generate DB_PASSWORD');
  await page.getByText('Enter SESSION_SECRET').waitFor();
  await fill('SESSION_SECRET', secret);
  await fill('Domain', 'shop.example.com');
  await page.getByLabel('Get an HTTPS certificate').uncheck();
  expect(await page.getByLabel('Publish port 8080').isChecked()).toBe(true);
  expect(await page.evaluate('JSON.stringify(sessionStorage)')).not.toContain('a$b');
  await checkLooks('new project');
  await press('Deploy');
  await becomes('Add the shop', 'Building');
  await page.getByRole('button', { name: 'Cancel build' }).waitFor();
  await page.setViewportSize({ width: 360, height: 720 });
  expect(await overhang(page)).toBe(0);
  await latest().locator('.ink-2', { hasText: 'compiled' }).waitFor();
  await becomes('Add the shop', 'Deployed');
  expect(await latest().innerText()).toMatch(/#1.*dana.*Took \d+ s/s);
  await serves('shop.example.com', 'firstHello');
  expect(await on('trellis exec shop-web -- env')).toContain(`SESSION_SECRET=${secret}\n`);
  await page.getByRole('list', { name: 'Standby' }).getByRole('listitem').nth(1).waitFor();
  await checkLooks('summary');
});

test('a failed build shows its cause, and the deployment that still runs', async () => {
  await push(
    { 'build.sh': String.raw`printf '\033[31merror\033[0m in cart.ts\n'; exit 1` },
    'Add discounts',
  );
  await deploy();
  await becomes('Add discounts', 'Failed');
  await latest().getByText('error in cart.ts').waitFor();
  expect(await latest().innerText()).toContain('stays on deployment 1');
  await navigate(page, 'Projects', 'shop', 'Deployments');
  await page.getByRole('row', { name: /Add discounts.*Failed.*dana/ }).waitFor();
  await checkLooks('deployments');
  await page.getByRole('link', { name: 'Add discounts' }).click();
  await page.locator('.ink-1', { hasText: 'error' }).waitFor();
  await checkLooks('deployment');
});

test('a build that hangs is canceled, and its process ends', async () => {
  const sleepers = async () =>
    (await Promise.all([0, 1, 2].map((i) => cluster.bed.host(i).exec('pgrep -x -f "sleep 1234"'))))
      .map(({ stdout }) => stdout)
      .join('');
  await push({ 'build.sh': 'sleep 1234' }, 'Wait for the network');
  await navigate(page, 'Projects', 'shop');
  await page.getByText('New commits are found within 5 min').waitFor();
  await deploy();
  await eventually(async () => (await sleepers()) !== '', soon);
  await press('Cancel build');
  await confirm('End build and pause');
  await becomes('Wait for the network', 'Failed');
  expect(await latest().innerText()).toContain('canceled, because admin paused it');
  await eventually(async () => (await sleepers()) === '', soon);
});

test('a held commit shows its difference and its data change, and is rehearsed on request', async () => {
  await push({ 'build.sh': ':', 'compose.yaml': compose('media') }, 'Rename the volume');
  await navigate(page, 'Projects', 'shop');
  await deploy('Resume');
  await becomes('Rename the volume', 'Held');
  await press('Review and confirm');
  const dialog = page.getByRole('dialog');
  await dialog.locator('[data-sign="+"]', { hasText: 'media:/data' }).waitFor();
  expect(await dialog.innerText()).toContain(
    'without the data in /srv/trellis/shop/volumes/uploads',
  );
  await dialog.getByLabel('Rehearse').check();
  await confirm('Confirm and deploy');
  await becomes('Rename the volume', 'Deployed');
  expect(await on('trellis project deployments shop 4')).toContain('rehearsed on');
  expect(await on('trellis events')).not.toContain('failed to deploy: it is held');
});

test('a rollback returns the code and the data, and resuming shows what it undoes', async () => {
  await push(
    { page: 'second', 'compose.yaml': compose('media').replace('Hello', 'Hi') },
    'Start the sale',
  );
  await press('Deploy now');
  await page.getByLabel('Rehearse').check();
  await confirm('Deploy now');
  await becomes('Start the sale', 'Deployed');
  expect(await on('trellis project deployments shop 5')).toContain('rehearsed on');
  await on('trellis exec shop-web -- touch /data/later');
  await press('Roll back');
  await page.getByLabel('Also restore the data').check();
  await page.getByLabel('Keep stored secrets').check();
  await confirm('Roll back');
  await becomes('Rollback', 'Deployed');
  expect(await on('trellis exec shop-web -- ls /data')).toBe('starts\n');
  await serves('shop.example.com', 'firstHello');
  await press('Resume');
  await page.getByRole('dialog').locator('[data-sign="+"]', { hasText: 'GREETING: Hi' }).waitFor();
  await confirm('Resume');
  await serves('shop.example.com', 'secondHi');
  await becomes('Start the sale', 'Deployed');
});

test('the overview has the project first, and one plain line for each deployment', async () => {
  await navigate(page, 'Overview');
  const card = page.getByRole('list', { name: 'Projects' }).getByRole('listitem');
  await card
    .filter({ hasText: /shop.*Healthy.*shop\.example\.com.*Start the sale.*dana.*Protected/ })
    .waitFor();
  const feed = page.getByRole('region', { name: 'Recent activity' });
  await feed.getByText('shop #7 deployed: Start the sale').waitFor();
  expect(await feed.innerText()).not.toMatch(/[0-9a-f]{13}|git-prod-shop|isPending/);
  await checkLooks('overview');
});

test('data is carried over to a renamed volume', async () => {
  await on('trellis exec shop-web -- touch /data/carried');
  await push({ 'compose.yaml': compose('files') }, 'Rename it again');
  await navigate(page, 'Projects', 'shop');
  await deploy();
  await becomes('Rename it again', 'Held');
  const forAll = async (word: string) => {
    await page.getByLabel('Actions for project shop').click();
    await press(`${word} all`);
    await page
      .getByRole('dialog')
      .getByRole('button', { name: new RegExp(`^${word}`), disabled: false })
      .click();
    await page.getByRole('dialog').waitFor({ state: 'detached' });
  };
  await forAll('Stop');
  await page.getByRole('main').getByText('Stopped', { exact: true }).first().waitFor();
  await page.getByRole('link', { name: 'Data and backups' }).click();
  await press('Copy directory');
  await fill('From', '/srv/trellis/shop/volumes/media');
  await fill('To', 'volumes/files');
  await press('Show plan');
  await confirm('Copy');
  await page.getByRole('link', { name: 'Summary' }).click();
  await press('Review and confirm');
  await confirm('Confirm and deploy');
  await becomes('Rename it again', 'Deployed');
  await forAll('Start');
  await serves('shop.example.com', 'secondHello');
  expect(await on('trellis exec shop-web -- ls /data')).toContain('carried');
});

test('a project whose first deployment failed has its error, its settings and Retry', async () => {
  const files = {
    'compose.yaml': 'services: { web: { build: . } }',
    Dockerfile: `FROM ${forge.registry}/base:1\nRUN false`,
  };
  await forge.push('blog', files);
  await startProject('blog');
  await press('Deploy');
  await latest().getByText('The build of blog-web failed', { exact: true }).waitFor();
  for (const [tab, button] of [
    ['Variables', 'Store variable'],
    ['Settings', 'Change repository'],
    ['Summary', 'Retry'],
  ] as const) {
    await navigate(page, 'Projects', 'blog', tab);
    await page.getByRole('button', { name: button }).waitFor();
    expect(await page.getByRole('main').innerText()).not.toContain('No project');
  }
  await forge.push('blog', { Dockerfile: `FROM ${forge.registry}/base:1` });
  await deploy('Retry');
  await becomes('change', 'Deployed');
});

test('a template is installed, and survives a power cut with its data and its password', async () => {
  const command =
    "[sh, -c, '[ -f /data/index.html ] || echo $$RANDOM$$RANDOM $$PASSWORD >/data/index.html; exec httpd -f -p 81 -h /data']";
  await forge.push('catalog', {
    'notes.yaml': `# slogan: Notes for a team\nservices: { notes: { image: '${forge.registry}/base:1', command: ${command}, volumes: [data:/data], environment: [SERVICE_URL_NOTES_81, PASSWORD=$SERVICE_PASSWORD_NOTES] } }`,
  });
  await navigate(page, 'Overview', 'New project');
  await page.getByRole('link', { name: 'Template' }).click();
  await press('Add catalog');
  await fill('Name', 'apps');
  await fill('Clone URL', forge.httpUrl('catalog'));
  await press('Read the repository');
  await page.getByRole('dialog').getByText('needs credentials').waitFor();
  await fill('Credentials', forgeLogin);
  await confirm('Read the repository');
  await page.getByText('Notes for a team').waitFor();
  await checkLooks('templates');
  await page.getByRole('link', { name: 'notes' }).click();
  await fill('Domain', 'notes.example.com');
  await page.getByLabel('Get an HTTPS certificate').uncheck();
  const password = await page.getByLabel('SERVICE_PASSWORD_NOTES').inputValue();
  await press('Show plan');
  await page.getByText('Routes to notes-notes:81').waitFor();
  await checkLooks('template');
  await press(/^Apply/);
  await page.getByRole('link', { name: 'Update from template' }).waitFor();
  await serves('notes.example.com', password);
  const data = await on('trellis exec notes-notes -- cat /data/index.html');
  await page.getByText('Protected', { exact: true }).waitFor();
  await on('trellis project move notes h3 --yes');
  await page.getByRole('list', { name: 'Running' }).getByText('h3').waitFor();
  await page.getByText('Protected', { exact: true }).waitFor();
  await cluster.bed.host(2).powerCut();
  await page.getByText('Not protected').waitFor();
  await serves('notes.example.com', data);
  expect(await on('trellis exec notes-notes -- env')).toContain(`PASSWORD=${password}\n`);
});
