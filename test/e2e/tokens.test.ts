/** An admin sets up a token and a repository in the web UI. The token then builds, publishes, backs up and removes its project. */
import type { Browser, Page } from 'playwright-core';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { browserOn, openPage, navigate } from '../testbed/browser.ts';
import { relaxedTimeouts, TestCluster } from '../testbed/cluster.ts';
import { forgeLogin, startForge, type Forge } from '../testbed/forge.ts';
import { webImage } from '../testbed/image.ts';
import type { LocalHost } from '../../bootstrap/local-cluster/local-host.ts';

let cluster: TestCluster;
let forge: Forge;
let runner: LocalHost;
let browser: Browser;
let page: Page;
let errors: readonly string[];
let env: Record<string, string>;

const admin = (line: string) =>
  cluster.bed.host(0).mustExec(`${line} 2>&1`, { timeoutMs: 120_000 });
const job = (line: string) =>
  runner.mustExec(`cd /root/shop; ${line} 2>&1`, { env, timeoutMs: 120_000 });
const press = (name: string | RegExp) => page.getByRole('button', { name }).last().click();
const open = (name: string) => navigate(page, 'Settings', name);

beforeAll(async () => {
  cluster = await TestCluster.create({ hosts: 1, engines: true, daemonEnv: relaxedTimeouts });
  runner = await cluster.bed.grow({ engine: true });
  forge = await startForge(cluster.bed);
  await webImage(runner, `${forge.registry}/base:1`, 'base');
  await runner.mustExec(`docker push ${forge.registry}/base:1`);
  browser = await browserOn(cluster.bed, forge.host, [cluster.bed.host(0)]);
  ({ page, errors } = await openPage(browser));
  await page.goto((await cluster.json<{ url: string }>(0, ['ui'])).url);
}, 300_000);

afterAll(async () => {
  await browser?.close();
  await cluster?.destroy();
});

describe('a new cluster', { timeout: 240_000 }, () => {
  test('gets a token and a grant in the web UI', async () => {
    await open('Tokens');
    await press('Create token');
    await page.getByLabel('Name').fill('ci');
    await page.getByLabel('Projects').fill('shop');
    await press(/^Create$/);
    const text = await page.getByRole('dialog').locator('pre').innerText();
    env = Object.fromEntries(text.split('\n').map((line) => line.split('=')));
    await page.keyboard.press('Escape');
    await press('Grant to a project');
    await page.getByLabel('Project', { exact: true }).fill('shop');
    await page.getByLabel('Name or number').fill('shop.test');
    await press('Show plan');
    await press(/^Grant$/);
    await page.getByRole('cell', { name: 'shop.test' }).waitFor();
    expect(errors).toEqual([]);
  });

  test('is deployed to by the command of the CI guide, with a build and a site', async () => {
    runner.writeFile(
      '/root/shop/Dockerfile',
      `FROM ${forge.registry}/base:1\nRUN echo built >/www/index.html`,
    );
    runner.writeFile(
      '/root/shop/compose.yaml',
      `services:
  web: { build: ., expose: [80], volumes: ['data:/data'] }
volumes: { data: }
x-trellis:
  sites: { shop.test: { service: web, tls: 'off' } }
  backup: { repository: disk }`,
    );
    await admin('echo slate-heron-41 | trellis secret put password');
    await admin('trellis repository add disk /srv/backups --password-secret password');
    await job('trellis apply --project shop --build --prune --keep-secrets --yes --wait');
    expect(await job('curl -s -H "Host: shop.test" 10.44.0.1')).toBe('built\n');
    await expect(job('trellis site add blog.test --service shop-web --tls off')).rejects.toThrow(
      '--domain blog.test',
    );
  });

  test('lets the token restore its backup, and remove its project', async () => {
    await job('trellis exec web -- touch /data/kept');
    await job('trellis backup run shop');
    await job('trellis exec web -- rm /data/kept');
    await job('trellis backup restore shop --yes');
    await cluster.waitAsDesired(0);
    expect(await job('trellis exec web -- ls /data')).toBe('kept\n');
    await job('trellis down --yes');
    expect(await cluster.ask(0, 'service/ls')).toEqual([]);
  });

  test('deploys a repository from the web UI, and lists its new image', async () => {
    const commit = await forge.push('blog', {
      'compose.yaml': `services: { web: { image: '${forge.registry}/base:1' } }`,
    });
    await navigate(page, 'Settings', 'Git', 'New project from Git');
    await page.getByLabel('Clone URL').fill(forge.httpUrl('blog'));
    await press('Continue');
    await page.getByRole('alert').filter({ hasText: 'credentials' }).waitFor();
    await page.getByLabel('Credentials').fill(forgeLogin);
    await press('Continue');
    await press(/^Deploy$/);
    await page.getByRole('heading', { name: 'blog' }).waitFor();
    await open('Git');
    await page
      .getByRole('row', { name: new RegExp(`Deployed.*${commit.slice(0, 8)}`) })
      .waitFor({ timeout: 90_000 });
    await webImage(runner, `${forge.registry}/base:1`, 'newer');
    await runner.mustExec(`docker push ${forge.registry}/base:1`);
    await open('Image updates');
    await press(/^Update/);
    await page.getByRole('dialog').getByRole('button', { name: 'Update' }).click();
    await page.getByText('Up to date').waitFor({ timeout: 90_000 });
    expect(await admin('trellis exec blog-web -- cat /www/index.html')).toContain('newer');
    expect(await cluster.ask(0, 'git/ls')).toMatchObject([{ state: 'deployed' }]);
    expect(errors).toEqual([]);
  });
});
