/** Adopts a project in the web UI. */
import { expect, onTestFinished, test } from 'vitest';
import { browserOn, openPage } from '../testbed/browser.ts';
import { relaxedTimeouts, TestCluster } from '../testbed/cluster.ts';
import { installCompose } from '../testbed/docker-compose.ts';
import { webImage } from '../testbed/image.ts';

test('the web UI shows what an adoption loses, and then moves the project with its data', async () => {
  const cluster = await TestCluster.create({ hosts: 1, engines: true, daemonEnv: relaxedTimeouts });
  onTestFinished(() => cluster.destroy());
  const host = cluster.bed.host(0);
  await installCompose(host);
  await webImage(host, 'web:1', 'hello');
  host.writeFile(
    '/root/blog/compose.yaml',
    "services: { web: { image: 'web:1', volumes: [/data] } }",
  );
  await host.mustExec(
    'cd /root/blog; docker compose up -d; docker compose exec -T web touch /data/kept',
  );
  const browser = await browserOn(cluster.bed, await cluster.bed.grow({ engine: false }), [host]);
  onTestFinished(() => browser.close());
  const { page, errors } = await openPage(browser);
  const press = (name: string) => page.getByRole('button', { name, exact: true }).click();
  await page.goto((await cluster.json<{ url: string }>(0, ['ui'])).url);
  await page.getByRole('link', { name: 'Projects' }).click();
  await page.getByRole('link', { name: 'Move in' }).click();
  await press('Adopt…');
  await page.getByLabel('Accept the losses').check();
  await press('Show plan');
  await page.getByText('would not be moved: /www/hostname').waitFor();
  await press('Adopt');
  await page.getByText('Replaced by Trellis').waitFor({ timeout: 90_000 });
  expect([await host.mustExec('trellis exec web -- ls /data'), errors]).toEqual(['kept\n', []]);
}, 300_000);
