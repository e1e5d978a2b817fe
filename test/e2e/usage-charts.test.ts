/** Tests the usage charts against a real cluster, across a failover. */
import { expect, onTestFinished, test } from 'vitest';
import type { ServiceLoadAnswer } from '../../daemon/answers/load.ts';
import type { InstanceRow } from '../../daemon/answers/service.ts';
import { browserOn, openPage } from '../testbed/browser.ts';
import { TestCluster } from '../testbed/cluster.ts';
import { makeImage } from '../testbed/image.ts';

const file = `apiVersion: trellis/v1
services:
  db: { role: web, image: 'idle:1', exclusive: true }
`;

test('a failover is recorded and marked in the charts, but the first start is not', async () => {
  const cluster = await TestCluster.create({ hosts: 3, roles: [[], ['web'], ['web']] });
  onTestFinished(() => cluster.destroy());
  const first = cluster.bed.host(0);
  await makeImage(first, 'idle:1');
  await cluster.mustApply(0, file);
  await cluster.waitAsDesired(0);
  const rows = await cluster.ask<InstanceRow[]>(0, 'service/ps');
  const isOnH2 = rows.some(({ host, state }) => host === 'h2' && state === 'running');
  await cluster.bed.host(isOnH2 ? 1 : 2).powerCut();
  const host = isOnH2 ? 'h3' : 'h2';
  const failovers = async (name: string, subject: object) =>
    (await cluster.ask<ServiceLoadAnswer>(0, name, { ...subject, sinceMs: 30 * 86_400_000 }))
      .history?.failovers;
  await expect
    .poll(() => failovers('service/load', { service: 'db' }), { timeout: 90_000, interval: 1_000 })
    .toMatchObject([{ service: 'db', host }]);
  expect(await failovers('host/load', { host })).toHaveLength(1);

  await using browser = await browserOn(cluster.bed, first, [first]);
  const { page, errors } = await openPage(browser);
  await page.goto(`https://${first.ip}:8443/ui/services/db`);
  await page.getByLabel('Passphrase').fill(cluster.passphrase);
  await page.getByRole('button', { name: 'Log in' }).click();
  await page.getByLabel('Period').selectOption('15 minutes');
  const chart = page.getByRole('figure', { name: 'Memory' });
  await chart.getByTitle(`db to ${host}`).waitFor({ timeout: 90_000 });
  expect(await chart.getByTitle(/^Deployment/).count()).toBe(1);
  expect(errors).toEqual([]);
}, 280_000);
