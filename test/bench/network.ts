/** Measures the private network beside wireguard-go with a minimal configuration and a port that Docker publishes. */
import type { LocalHost } from '../../bootstrap/local-cluster/local-host.ts';
import { eventually } from '../await.ts';
import {
  inService,
  quietImage,
  quietService,
  soon,
  waitForPaths,
} from '../testbed/private-network.ts';
import { longTimeoutMs, requestLoop } from '../testbed/request-loop.ts';
import type { BenchContext, BenchGroup } from './context.ts';
import { BundleCluster } from './daemons.ts';
import { figureOf, isWithin } from './row.ts';

const peer = 'WireGuard alone';
const desired = `apiVersion: trellis/v1
roles: { r0: {}, r1: {}, db: {} }
services:${quietService('client', 'r0')}${quietService('server', 'r1', 'ports: [80, 5201]')}${quietService('db', 'db', 'exclusive: true, ports: [80]')}
`;

export const networkBenches: BenchGroup = {
  ids: [
    'tunnel-throughput',
    'tunnel-latency',
    'tunnel-failover',
    'tunnel-switch',
    'relay-throughput',
    'relay-failover',
  ],
  async run(context) {
    const cluster = await BundleCluster.make(context, {
      hosts: 4,
      engines: true,
      ownBundles: false,
    });
    try {
      await prepare(cluster);
      const client = cluster.bed.host(0);
      const targets = {
        ours: 'server',
        [peer]: '10.99.0.2',
        'no encryption': cluster.bed.host(1).ip,
      };
      await throughput(context, 'tunnel-throughput', client, targets);
      await latency(context, client, targets);
      await failoverAndSwitch(context, cluster);
      await cluster.bed.switch.partition([[0], [1]]);
      await waitForPaths(cluster, { 'h1 h2': 'via' });
      for (const index of [0, 1])
        await cluster.bed
          .host(index)
          .mustExec(`wg set tunl9 peer $(cat /root/3.pub) allowed-ips 10.99.0.${2 - index}`);
      await throughput(context, 'relay-throughput', client, {
        ours: 'server',
        [peer]: '10.99.0.2',
      });
      const ours = await outages(context, cluster, 'server', async () => {
        await cluster.bed.switch.partition([[0], [1]]);
        const { pairs } = await waitForPaths(cluster, { ...spokes, 'h1 h2': 'via' });
        return Number(pairs.find(({ relay }) => relay !== null)!.relay!.slice(1)) - 1;
      });
      context.report('relay-failover', { ours, ok: isWithin(ours, 15) });
    } finally {
      await cluster.destroy();
    }
  },
};

const spokes = { 'h1 h3': 'direct', 'h1 h4': 'direct', 'h2 h3': 'direct', 'h2 h4': 'direct' };

/** Daemons ignore interfaces named tunl*. They would otherwise use the second tunnel as a direct path. */
async function prepare(cluster: BundleCluster): Promise<void> {
  const hosts = cluster.bed.hosts.slice(0, 3);
  for (const [index, role] of ['r0', 'r1', 'db', 'db'].entries())
    await cluster.ask(0, 'role/add', { roles: [role], hosts: [`h${index + 1}`] });
  await quietImage(hosts[0]!, ['/usr/bin/iperf3', '/usr/bin/curl']);
  await cluster.waitVoters(3);
  await cluster.mustApply(0, desired);
  await hosts[1]!.mustExec(`${inService('server')} iperf3 -sD
    docker run -d -p 80:80 -p 5201:5201 $(docker images -q | head -1) sh -c 'iperf3 -sD; serve'`);
  const keys = await Promise.all(
    hosts.map((host) => host.mustExec('wg genkey | tee /root/key | wg pubkey')),
  );
  for (const host of hosts) {
    const peers = hosts
      .filter((one) => one !== host)
      .map(
        ({ index, ip }) =>
          `peer ${keys[index]!.trim()} endpoint ${ip}:51820 allowed-ips 10.99.0.${index + 1}`,
      );
    host.writeFile('/root/3.pub', keys[2]!);
    await host.mustExec(`set -e
      ip link add tunl9 type wireguard || wireguard-go tunl9
      wg set tunl9 private-key /root/key listen-port 51820 ${peers.join(' ')}
      ip address add 10.99.0.${host.index + 1}/24 dev tunl9; ip link set tunl9 up
      iptables -I FORWARD -i tunl9 -o tunl9 -j ACCEPT`);
  }
}

type Targets = Readonly<Record<string, string>>;

/** Measures the targets in alternation. */
async function compare(
  context: BenchContext,
  targets: Targets,
  measure: (target: string) => Promise<number[]>,
) {
  const samples: Record<string, number[]> = {};
  for (let round = 0; round < context.pick(7, 3); round++)
    for (const [name, target] of Object.entries(targets))
      (samples[name] ??= []).push(...(await measure(target)));
  const { ours, ...peers } = Object.fromEntries(
    Object.entries(samples).map(([name, all]) => [name, figureOf(all)]),
  );
  return { ours: ours!, peers };
}

async function throughput(
  context: BenchContext,
  id: string,
  client: LocalHost,
  targets: Targets,
): Promise<void> {
  const { ours, peers } = await compare(context, targets, async (target) => {
    const { end } = JSON.parse(
      await client.mustExec(`${inService('client')} iperf3 -J -t 2 -c ${target}`),
    );
    return [end.sum_received.bits_per_second / 1e6];
  });
  context.report(id, { ours, peers, ok: ours.median! >= 0.9 * peers[peer]!.median! });
}

async function latency(context: BenchContext, client: LocalHost, targets: Targets): Promise<void> {
  const { ours, peers } = await compare(context, targets, async (target) => {
    const text = await client.mustExec(
      `${inService('client')} curl -fsS -o /dev/null -w '%{time_total} ' 'http://${target}/?[1-300]'`,
    );
    return text
      .trim()
      .split(' ')
      .map((seconds) => Number(seconds) * 1_000);
  });
  context.report('tunnel-latency', { ours, peers, ok: isWithin(ours, peers[peer]!.median! + 0.2) });
}

async function requests(client: LocalHost, service: string, timeoutMs: number) {
  const address = await client.mustExec(
    `${inService('client')} awk '$2 == "${service}" { printf $1 }' /etc/hosts`,
  );
  const loop = await requestLoop(client, { url: `http://${address}/`, everyMs: 25, timeoutMs });
  await eventually(() => loop.peek().ok > 20, soon);
  return loop;
}

/** Disconnects the chosen host, and measures the seconds until the service responds again. */
async function outages(
  context: BenchContext,
  cluster: BundleCluster,
  service: string,
  choose: () => Promise<number>,
) {
  const seconds = [];
  for (let round = 0; round < context.pick(5, 1); round++) {
    const victim = await choose();
    const loop = await requests(cluster.bed.host(0), service, 900);
    await cluster.bed.switch.cut(victim);
    const cutMs = Date.now();
    const { atMs, tookMs } = await eventually(
      () => loop.peek().samples.find((one) => one.isOk && one.atMs > cutMs),
      soon,
    );
    seconds.push((atMs + tookMs - cutMs) / 1_000);
    await loop.stop();
    await cluster.bed.switch.heal(victim);
    await cluster.waitReady(4);
  }
  return figureOf(seconds);
}

async function failoverAndSwitch(context: BenchContext, cluster: BundleCluster): Promise<void> {
  const failover = () =>
    outages(
      context,
      cluster,
      'db',
      async () =>
        (await eventually(async () => (await cluster.holders('service db'))[0], soon)).index,
    );
  await cluster.json(0, ['env', 'set', 'network.encrypt', 'off']);
  const plain = await failover();
  const loop = await requests(cluster.bed.host(0), 'server', longTimeoutMs);
  await cluster.json(0, ['env', 'set', 'network.encrypt', 'on']);
  const { lost, samples } = await loop.stop();
  context.report('tunnel-switch', {
    ours: figureOf([lost]),
    ok: lost === 0,
    note: `${samples.length} requests`,
  });
  const ours = await failover();
  context.report('tunnel-failover', {
    ours,
    peers: { 'no encryption': plain },
    ok: isWithin(ours, plain.median! + 0.2),
  });
}
