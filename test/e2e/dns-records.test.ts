/** Tests that the records of sites on a BIND server follow the working load balancers. */
import { afterAll, beforeAll, expect, test } from 'vitest';
import type { LocalHost } from '../../bootstrap/local-cluster/local-host.ts';
import type { ManagedName } from '../../plugins/sites/operations/site-answers.ts';
import { eventually } from '../await.ts';
import { startBind, type BindServer } from '../testbed/bind-server.ts';
import { TestCluster } from '../testbed/cluster.ts';
import { ExternalMachine } from '../testbed/external-machine.ts';
import { siteImage } from '../testbed/site-image.ts';

let cluster: TestCluster;
let server: BindServer;
let hosts: readonly LocalHost[];

beforeAll(async () => {
  cluster = await TestCluster.create({ hosts: 3, roles: [['web'], ['web'], ['web']] });
  hosts = [...cluster.bed.hosts];
  await cluster.waitVoters(3);
  const outside = await ExternalMachine.beside(cluster, { hasDns: false });
  server = await startBind(cluster, outside, ['old CNAME elsewhere.test.']);
  await siteImage(hosts[0]!, 'demo/site:1', { version: '1' });
  await server.manageRecords();
}, 600_000);

afterAll(() => cluster?.destroy());

const names = (): Promise<ManagedName[]> => cluster.ask<ManagedName[]>(0, 'site/dns');

const pointsTo = (name: string, wanted: readonly LocalHost[], withinMs: number): Promise<boolean> =>
  eventually(
    async () => {
      expect(await server.query(name)).toEqual(wanted.map(({ ip }) => ip).toSorted());
      return true;
    },
    { withinMs, everyMs: 250 },
  );

test('creates the records of a new site, and replaces foreign ones only when told to', async () => {
  const site = 'shop.test --alias old.shop.test --image demo/site:1 --service shop --tls off';
  await cluster.json(0, ['site', 'add', ...site.split(' '), '--yes']);
  await pointsTo('shop.test', hosts, 60_000);
  await eventually(async () => (await names()).some(({ state }) => state === 'foreign'), {
    withinMs: 30_000,
    everyMs: 250,
  });
  expect(await server.query('old.shop.test', 'CNAME')).toEqual(['elsewhere.test.']);
  await cluster.json(0, ['site', 'take-over', 'old.shop.test', '--yes']);
  await pointsTo('old.shop.test', hosts, 45_000);
}, 240_000);

test('removes the host that updates the records when it loses power, and adds it when it is back', async () => {
  const [{ host: name } = { host: null }] = await names();
  const holder = hosts.find((host) => host.name === name)!;
  const others = hosts.filter((host) => host !== holder);
  await holder.powerCut();
  await pointsTo('shop.test', others, 30_000);
  await cluster.powerOn(holder.index);
  await pointsTo('shop.test', hosts, 120_000);
  for (const { index } of hosts) expect(cluster.log(index)).not.toContain(server.key);
}, 300_000);
