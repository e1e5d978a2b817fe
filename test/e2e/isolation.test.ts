/** Runs projects whose Redis has no password on three hosts, beside a witness and a spare host. */
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import type { InviteAnswer } from '../../daemon/answers/invite.ts';
import { eventually } from '../await.ts';
import { relaxedTimeouts, TestCluster } from '../testbed/cluster.ts';
import {
  client,
  containersOf,
  deploy,
  reached,
  redis,
  redisImage,
  targetsOf,
} from '../testbed/redis-projects.ts';
import { untilReplicated } from '../testbed/replicas.ts';
import { Testbed } from '../testbed/testbed.ts';

const soon = { withinMs: 90_000, everyMs: 500 };
const [servers, witness, spare] = [[0, 1, 2], 3, 4];
const everywhere = { ...client, deploy: { mode: 'global' } };

let cluster: TestCluster;

beforeAll(async () => {
  cluster = new TestCluster(await Testbed.create({ hosts: 5 }), relaxedTimeouts);
  await Promise.all([
    cluster.found(['main']),
    ...[1, 2, witness, spare].map((index) => cluster.startDaemon(index)),
  ]);
  for (const index of [1, 2]) await cluster.admit(index, ['main']);
  await cluster.waitReady(3);
  await cluster.admit(spare);
  const ticket = await cluster.json<InviteAnswer>(0, ['invite', '--witness']);
  cluster.bed.host(witness).writeFile('/run/ticket', JSON.stringify(ticket), 0o600);
  await cluster.json(witness, ['join', '--code-file', '/run/ticket']);
  await cluster.waitReady(5);
  // Current versions of Docker do not load br_netfilter.
  await cluster.bed.host(1).mustExec('sysctl -w net.bridge.bridge-nf-call-iptables=0');
  await redisImage(cluster.bed.host(0));
  for (const name of ['shop', 'vault'])
    await deploy(cluster, name, { services: { db: redis, app: everywhere } });
  await deploy(cluster, 'crm', crm(['default', 'shop']));
}, 600_000);

afterAll(() => cluster?.destroy());

function crm(networks: readonly string[]): object {
  return {
    services: { app: { ...client, networks }, cache: { ...redis, ports: ['8099:6379'] } },
    networks: { shop: { name: 'shop_default', external: true } },
  };
}

type Targets = Record<string, Awaited<ReturnType<typeof targetsOf>>>;

async function targetsNow(): Promise<Targets> {
  return { shop: await targetsOf(cluster, 'shop-db'), vault: await targetsOf(cluster, 'vault-db') };
}

/** Expects each client to reach the Redis of one project, and that of the other in no way. */
async function expectBoundaries({ shop, vault }: Targets): Promise<void> {
  const clients = [
    ['shop-app', shop!, vault!],
    ['vault-app', vault!, shop!],
    ['crm-app', shop!, vault!],
  ] as const;
  const checks = clients.map(async ([service, own, other]) => {
    const containers = await containersOf(cluster, service);
    expect(containers, service).not.toEqual([]);
    for (const container of containers) {
      const what = `${service} on ${container.host.name}`;
      const works = async () => (await reached(container, own.stable)).length === own.stable.length;
      await eventually(works, { ...soon, what });
      // Hosts choose the subnets of their networks independently, so an address can occur in both lists.
      const isOwn = (target: string): boolean => own.others.includes(target);
      const forbidden = [...other.stable, ...other.others].filter((one) => !isOwn(one));
      expect(await reached(container, forbidden), what).toEqual([]);
    }
  });
  await Promise.all(checks);
}

async function moveTo(project: string, index: number): Promise<void> {
  if ((await cluster.holders(`storage ${project}`))[0]?.index === index) return;
  await untilReplicated(cluster, 0);
  await cluster.json(0, ['project', 'move', project, `h${index + 1}`, '--yes']);
}

test('a published port opens on the hosts of the role, and not on a witness or a spare host', async () => {
  const [outsider] = await containersOf(cluster, 'vault-app');
  const targets = cluster.bed.hosts.map(({ ip }) => `${ip}:8099`);
  await eventually(async () => (await reached(outsider!, targets)).length >= 3, soon);
  expect(await reached(outsider!, targets)).toEqual(targets.slice(0, 3));
  for (const index of [witness, spare]) {
    const host = cluster.bed.host(index);
    expect(await host.mustExec('ss -Hltun; iptables-save -t nat')).not.toMatch(/\b8099\b/);
  }
});

describe.each(['on', 'off'])('with the private network %s', (encryption) => {
  beforeAll(async () => {
    await cluster.json(0, ['env', 'set', 'network.encrypt', encryption]);
    // The client in crm shares a host with the first database, and then with the second.
    await moveTo('shop', encryption === 'on' ? 1 : 2);
    await moveTo('vault', encryption === 'on' ? 2 : 1);
    await moveTo('crm', 1);
  }, 300_000);

  test(
    'only the project that joins its network reaches a database, also without daemons',
    { timeout: 400_000 },
    async () => {
      const targets = await targetsNow();
      await expectBoundaries(targets);
      const all = cluster.bed.hosts.map(({ index }) => index);
      await Promise.all(all.map((index) => cluster.signalDaemon(index, 'TERM')));
      await expectBoundaries(targets);
      await Promise.all(all.map((index) => cluster.startDaemon(index)));
      await cluster.login(0);
      await cluster.waitReady(5);
    },
  );
});

test('the boundaries hold after a failover', { timeout: 300_000 }, async () => {
  await untilReplicated(cluster, 0);
  await cluster.bed.host(servers[2]!).powerCut();
  await eventually(async () => (await containersOf(cluster, 'shop-db')).length === 1, soon);
  await expectBoundaries(await targetsNow());
});

test(
  'a project that leaves the network loses the database and its name',
  { timeout: 300_000 },
  async () => {
    const { stable } = await targetsOf(cluster, 'shop-db');
    await deploy(cluster, 'crm', crm(['default']));
    const [app] = await containersOf(cluster, 'crm-app');
    await eventually(async () => (await reached(app!, stable)).length === 0, soon);
    const names = await app!.host.mustExec(['docker', 'exec', app!.id, 'cat', '/etc/hosts']);
    expect(names.match(/\w+-(db|cache)$/gm)).toEqual(['crm-cache']);
  },
);
