/** Follows the guide from one site to three, 30 ms apart, and cuts each site off while PostgreSQL runs in it. */
import { expect, onTestFinished, test } from 'vitest';
import { eventually } from '../await.ts';
import { startGuide } from '../testbed/guide-shell.ts';
import { siteNames, siteOf, ThreeSites } from '../testbed/three-sites.ts';

const lagMsMax = 10_000;
const patiently = { withinMs: 180_000, everyMs: 1_000 };

test('several-sites', { timeout: 1_500_000 }, async ({ task }) => {
  const { cluster, guide, h1 } = await startGuide(task.name, {
    hosts: 3,
    roles: [['main'], ['main'], ['main']],
    daemonEnv: {},
  });
  const shop = await ThreeSites.around(cluster);
  onTestFinished(() => shop.links.stop());
  const join = async (invitation: Promise<string>, index: number) =>
    guide.type(/^\(c=.*/m.exec(await invitation)![0], { on: cluster.bed.host(index) });
  await cluster.json(0, ['apply', '-f', '/root/shop/compose.yaml', '--wait'], 300_000);

  await join(guide.through('dc=east'), 3);
  await join(guide.type('trellis invite --role main --meta dc=east'), 4);
  await eventually(
    async () => (await shop.protection())?.fatalSites?.join() === 'north',
    patiently,
  );
  await guide.through('status', { until: /loss of site north.*witness in a third site/ });
  await join(guide.through('dc=west'), 5);
  guide.save('dns.env', shop.server.secretLines().join('\n'));
  await guide.through('site dns');
  await shop.startClient();
  await eventually(async () => (await shop.protection())?.survivesSite, patiently);
  await guide.through('storage ls');

  await guide.type('trellis host set h6 witness= && trellis role add main --host h6');
  await shop.untilSpread();
  expect(await shop.newlyLost(h1)).toEqual([]);
  for (const site of siteNames) {
    const cut = await shop.cut(site);
    console.log(site, cut);
    expect(cut.lostMs).toBeLessThanOrEqual(lagMsMax);
  }

  // A standby fails permanently, and the primary fails as soon as another host has begun its copy.
  await guide.type('trellis env set standby-timeout 10s');
  const before = await shop.copies();
  const [primary, lost] = [
    before[0]!,
    before.find((host, at) => at > 0 && siteOf(host) !== 'west')!,
  ];
  const observer = cluster.bed.hosts.find((host) => !before.includes(host))!;
  await lost.powerCut();
  const events = () => observer.mustExec('trellis events -n 20');
  await eventually(
    async () =>
      (await cluster.ask<{ hosts: unknown[] }[]>(observer.index, 'storage/ls'))[0]!.hosts.length >
      3,
    { ...patiently, everyMs: 200 },
  );
  await primary.powerCut();
  const cutMs = Date.now();
  await eventually(async () => {
    const copies = await shop.copies(observer.index);
    return copies.filter((host) => host !== primary && host !== lost).length === 3;
  }, patiently);
  console.log(await events());
  await eventually(() => shop.acknowledged().at(-1)!.atMs > cutMs + 5_000, patiently);
  expect((await shop.newlyLost(observer)).filter(({ atMs }) => atMs < cutMs - lagMsMax)).toEqual(
    [],
  );
});
