/**
 * Takes a project from its Compose file to production in a real browser, and then visits every page as each kind of
 * operator. Any error response or console error fails a test. With SHOTS=DIR, it saves screenshots of the project.
 */
import type { Page } from 'playwright-core';
import { afterAll, afterEach, beforeAll, expect, test } from 'vitest';
import { eventually } from '../await.ts';
import { axe, overhang, violations } from '../page/accessibility.ts';
import { settled } from '../page/browser.ts';
import { squeezed } from '../page/squeezed.ts';
import { navigate, openPage } from '../testbed/browser.ts';
import { shopFile, startUiCluster, uiDomain } from '../testbed/ui-cluster.ts';

const [prod, staging] = [0, 3];
const long = { timeout: 400_000 };
const soon = { withinMs: 120_000, everyMs: 1_000 };
const shots = process.env['SHOTS'];
const errorLists: string[][] = [];
let rig: Awaited<ReturnType<typeof startUiCluster>>;
let page: Page;

const on = (index: number, line: string) =>
  rig.cluster.bed.host(index).mustExec(line, { timeoutMs: 120_000 });
const sql = (text: string) =>
  on(staging, `trellis exec shop-db -- psql -U postgres -XAtc '${text}'`);
const press = (name: string | RegExp, within = page) =>
  within.getByRole('button', { name }).last().click();
const fill = (label: string, text: string, within = page) =>
  within.getByRole('textbox', { name: label, exact: true }).fill(text);
const choose = (name: string, value: string) =>
  page.getByRole('dialog').getByRole('combobox', { name }).selectOption(value);
const tab = (name: string, within = page) => navigate(within, 'Projects', 'shop', name);
const takeErrors = () => errorLists.flatMap((errors) => errors.splice(0));

async function open(url: string): Promise<Page> {
  const { page: opened, errors } = await openPage(rig.browser, { ignoreHTTPSErrors: true });
  errorLists.push(errors);
  // A stream has status 200 even if its last event is an error.
  opened.on('requestfinished', async (request) => {
    const response = await request.response().catch(() => null);
    const body = request.method() === 'POST' ? await response?.text().catch(() => '') : '';
    if ((response?.status() ?? 0) >= 400 || body?.includes('"error":{"code"'))
      errors.push(`${request.url()} ${body?.slice(-300)}`);
  });
  await opened.goto(url);
  return opened;
}

async function confirm(name: string | RegExp, within = page): Promise<void> {
  await within.getByRole('dialog').getByRole('button', { name }).click();
  await within.getByRole('dialog').waitFor({ state: 'detached', timeout: 120_000 });
}

async function switchTo(env: string, within = page): Promise<void> {
  await within.getByLabel('Switch environment').click();
  await press(env, within);
  await within.getByRole('link', { name: `/ ${env}` }).waitFor();
}

async function serves(index: number, text: string): Promise<void> {
  const domain = index === prod ? 'shop.example.com' : 'staging.example.com';
  await eventually(async () => {
    expect(await on(index, `curl -s -H 'Host: ${domain}' 127.0.0.1`)).toBe(`${text}\n`);
    return true;
  }, soon);
}

async function setVariable(name: string, value: string, within = page): Promise<void> {
  await tab('Variables', within);
  await fill(`Value of ${name}`, value, within);
  await press('Show plan', within);
  await confirm('Save and deploy', within);
}

async function invite(name: string, permission: string, env = ''): Promise<Page> {
  await navigate(page, 'Settings', 'Operators');
  await press('Add operator');
  await fill('Name', name);
  await choose('Permission', permission);
  await choose('Environment', env);
  if (permission === 'project') await page.getByLabel('Projects', { exact: true }).fill('shop');
  await press('Create invitation');
  const own = await open(await page.getByRole('dialog').locator('pre').innerText());
  await page.keyboard.press('Escape');
  for (const label of ['Passphrase', 'Repeat it'])
    await fill(label, 'maple orbit canyon velvet 42', own);
  await press('Create account', own);
  await own.getByRole('navigation').first().waitFor();
  return own;
}

/** Follows every link of the navigation, of tabs and of lists. Returns the text of each page by its path. */
async function visitAll(own: Page): Promise<Map<string, string>> {
  const texts = new Map([['/ui/settings', '']]);
  for (const path of texts.keys()) {
    await own.evaluate(
      `history.pushState(null, '', ${JSON.stringify(path)}); dispatchEvent(new Event('popstate'))`,
    );
    await settled({ page: own });
    const problems = await own.locator('.problem:not(.none)').allInnerTexts();
    const isFailedDeployment = path === '/ui/projects/shop/deployments/3';
    expect
      .soft(problems, path)
      .toEqual(isFailedDeployment ? [expect.stringContaining('WORKERS must be a number')] : []);
    texts.set(path, await own.locator('body').innerText());
    const links = await own.evaluate<string[]>(
      `[...document.querySelectorAll('nav a, .tabs a, .settings a, a.name, a.main')].map((a) => a.pathname + a.search)`,
    );
    for (const link of links) if (!texts.has(link)) texts.set(link, '');
  }
  return texts;
}

beforeAll(async () => {
  rig = await startUiCluster();
  page = await open(await rig.loginLink());
}, 600_000);

afterEach(async ({ task }) => {
  if (task.result?.state === 'fail')
    for (const one of rig.browser.contexts().flatMap((context) => context.pages()))
      console.log(await one.locator('body').innerText());
  expect(takeErrors()).toEqual([]);
});

afterAll(async () => {
  await rig?.browser.close();
  await rig?.cluster.destroy();
});

test('deploys an application with a database to staging', long, async () => {
  await switchTo('staging');
  await navigate(page, 'Projects', 'New project');
  await page.getByRole('link', { name: 'Compose file' }).click();
  await fill('File', shopFile);
  await fill('Project', 'shop');
  await fill('SENDER', 'staging');
  await fill('DB_PASSWORD', 'copper-wren-17');
  await press('Show plan');
  await press(/^Apply/);
  await page.getByText('Healthy', { exact: true }).waitFor({ timeout: 180_000 });
  expect(page.url()).toBe(`https://${uiDomain}/ui/projects/shop`);
  await page.getByText('Not protected').waitFor();
});

test('gives it a domain, and keeps the form when the request fails', long, async () => {
  await press('Add domain');
  await fill('Domain', 'staging example');
  await choose('Certificate', 'off');
  await press('Show plan');
  await page.getByRole('dialog').getByRole('alert').getByText('staging example').waitFor();
  await eventually(() => takeErrors().some((one) => one.includes('site/add')), { withinMs: 5_000 });
  await press('Back');
  expect(await page.getByRole('textbox', { name: 'Domain' }).inputValue()).toBe('staging example');
  await fill('Domain', 'staging.example.com');
  await press('Show plan');
  await confirm('Add domain');
  await serves(staging, 'Hello from staging');
  await tab('shop-web');
  await page.getByRole('link', { name: 'staging.example.com' }).waitFor();
  expect(await page.getByRole('main').innerText()).not.toContain('not published');
});

test('shows live logs and a shell of the other environment', long, async () => {
  await page.getByText('listening with 2 workers').first().waitFor();
  await press('Shell');
  await page.locator('.xterm-rows', { hasText: '/ #' }).waitFor();
  await page.keyboard.type('echo $((6 * 7))$SENDER\n');
  await page.locator('.xterm-rows', { hasText: '42staging' }).waitFor();
  expect(await page.getByText('Logs are unavailable').count()).toBe(0);
});

test('changes variables, explains a crash, and goes back two versions', long, async () => {
  await setVariable('GREETING', 'Welcome');
  await serves(staging, 'Welcome from staging');
  await setVariable('WORKERS', 'many');
  await tab('Summary');
  await page.getByText('WORKERS must be a number, not many').first().waitFor({ timeout: 120_000 });
  await tab('Deployments');
  await page.getByText('The current version of shop-web failed').waitFor();
  const rows = page.getByRole('table', { name: 'Deployments' }).getByRole('row');
  // A rollback would supersede the deployment before its failure is recorded.
  await rows
    .nth(1)
    .getByText(/^(Failed|Rolled back)$/)
    .waitFor({ timeout: 60_000 });
  await rows.nth(3).getByRole('button', { name: 'Roll back' }).click();
  await confirm('Roll back');
  await serves(staging, 'Hello from staging');
});

test('stores a new password as a secret, and keeps other input across a reload', long, async () => {
  await tab('Variables');
  await press('Paste .env');
  await fill('NAME=value lines', '# Mail\r\nexport SENDER="test"\r\n');
  await confirm('Add to the form');
  await page.reload();
  await press('Add variable');
  await fill('Name of the new variable', 'API_TOKEN');
  await fill('Value of API_TOKEN', 'slate-heron-41');
  expect(await page.evaluate('JSON.stringify(sessionStorage)')).not.toContain('slate-heron');
  await press('Show plan');
  await confirm('Save and deploy');
  await serves(staging, 'Hello from test');
  expect(await on(staging, 'trellis exec shop-web -- env')).toContain('API_TOKEN=slate-heron-41');
  expect(await on(staging, 'trellis export')).not.toContain('slate-heron');
});

test('schedules a backup and restores it', long, async () => {
  await sql('CREATE TABLE orders AS SELECT 7');
  await tab('Data and backups');
  await press('Schedule backups');
  await fill('Location', '/srv/backups');
  await fill('Encryption password', 'amber-falcon-93');
  await press('Test and add');
  await press('Show plan');
  await confirm('Save');
  await press('Back up now');
  await confirm('Start');
  await sql('DROP TABLE orders');
  await page
    .getByRole('table', { name: 'Restore points' })
    .getByRole('row', { name: 'offsite' })
    .first()
    .getByRole('button')
    .click();
  await confirm('Restore');
  expect(await eventually(() => sql('TABLE orders'), soon)).toBe('7\n');
});

test('promotes it without the values of staging', long, async () => {
  await page.getByLabel('Actions for project shop').click();
  await press('Promote');
  await press('Review the promotion to prod');
  await press('Promote from staging');
  const answers = {
    SENDER: 'prod',
    DB_PASSWORD: 'granite-owl-58',
    API_TOKEN: 'cedar-lynx-26',
    'staging.example.com': 'shop.example.com',
  };
  const dialog = page.getByRole('dialog');
  for (const [name, text] of Object.entries(answers))
    await dialog.getByRole('textbox', { name }).fill(text);
  expect(await dialog.innerText()).toContain('GREETING: Hello');
  await press('Show plan');
  await confirm('Promote to prod');
  await serves(prod, 'Hello from prod');
  await tab('Summary');
  await page.getByText('The data has no backup schedule').waitFor();
  await page.getByText('Survives the loss of a host').waitFor({ timeout: 180_000 });
});

test('every tab is accessible in both themes, and fits a phone', long, async () => {
  await page.reload();
  await tab('Summary');
  await page.evaluate(axe);
  for (const link of await page
    .getByRole('navigation', { name: 'Project' })
    .getByRole('link')
    .all()) {
    await link.click();
    await settled({ page });
    for (const width of [360, 1280])
      for (const colorScheme of ['dark', 'light'] as const) {
        const name = `${page.url().split('/').at(-1)}-${width}-${colorScheme}`;
        await page.setViewportSize({ width, height: 720 });
        await page.emulateMedia({ colorScheme, reducedMotion: 'reduce' });
        await page.locator(`html[data-theme=${colorScheme}]`).waitFor();
        expect
          .soft([await violations(page), await overhang(page), await squeezed(page)], name)
          .toEqual([[], 0, []]);
        if (shots !== undefined)
          await page.screenshot({ path: `${shots}/${name}.png`, fullPage: true });
      }
  }
});

test('an admin can open every page in both environments', long, async () => {
  rig.cluster.bed
    .host(prod)
    .writeFile(
      '/root/blog/compose.yaml',
      "services: { web: { image: 'shop/web:1', environment: [WORKERS=1] } }",
    );
  await on(prod, 'trellis apply -f /root/blog --yes --confirm-env prod --watch 0s');
  for (const env of ['staging', 'prod']) {
    await switchTo(env);
    const paths = [...(await visitAll(page)).keys()];
    expect(paths).toEqual(
      expect.arrayContaining(['/ui/tasks', '/ui/projects/shop/edit', '/ui/map']),
    );
  }
  expect(await page.locator('nav a').count()).toBeLessThanOrEqual(8);
});

test('a viewer can open every page that is offered, and sees no values', long, async () => {
  const own = await invite('vera', 'viewer');
  const texts = await visitAll(own);
  expect([texts.has('/ui/projects/shop/deployments'), texts.has('/ui/tasks')]).toEqual([
    true,
    false,
  ]);
  await tab('Variables', own);
  expect(await own.getByLabel('Value of GREETING').inputValue()).toBe('');
  await own.context().close();
});

test('a limited operator sees and changes only their project', long, async () => {
  const own = await invite('lena', 'project');
  const texts = await visitAll(own);
  expect(await own.locator('nav a').allInnerTexts()).toEqual(['Projects', 'Settings']);
  expect(texts.has('/ui/projects/shop/edit')).toBe(true);
  expect([...texts].join()).not.toContain('blog');
  await switchTo('staging', own);
  // The editor renders only the lines that are in view.
  await own.setViewportSize({ width: 1280, height: 1600 });
  await tab('Compose file', own);
  await own.getByText('GREETING: Hello').waitFor();
  await setVariable('GREETING', 'Hi', own);
  await serves(staging, 'Hi from test');
  await tab('Compose file', own);
  await own.getByText('GREETING: Hi').click();
  await own.keyboard.press('End');
  await own.keyboard.type(' there');
  await own.reload();
  await own.getByText('This is your draft').waitFor();
  await press('Show plan', own);
  await press(/^Apply/, own);
  await serves(staging, 'Hi there from test');
  await own.context().close();
});

test('an operator of another environment starts there, and can open every page', long, async () => {
  const own = await invite('sam', 'operator', 'staging');
  await own.getByRole('link', { name: '/ staging' }).waitFor();
  await tab('Summary', own);
  expect((await visitAll(own)).get('/ui/operators')).toContain('lena');
  await own.context().close();
});

test('the project is no longer shown as protected when a host is lost', long, async () => {
  await tab('Summary');
  await rig.cluster.bed.host(2).powerCut();
  await page.getByText('Not protected').waitFor({ timeout: 120_000 });
  expect(await on(prod, 'trellis project show shop')).toContain('not protected');
});
