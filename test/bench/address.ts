/** Measures how long a floating address is unreachable when it moves, beside keepalived with a minimal configuration. */
import { networkPackages, outageOf, settledPair, soleHolder } from '../testbed/network-cluster.ts';
import { SystemdCluster } from '../testbed/systemd-cluster.ts';
import type { BenchGroup } from './context.ts';
import { figureOf, isWithin } from './row.ts';

const [ours, theirs] = ['10.44.0.100', '10.44.0.200'];
const peerName = 'keepalived alone';

export const addressBenches: BenchGroup = {
  ids: ['address-failover', 'address-drain'],
  async run(context) {
    const cluster = await SystemdCluster.install({
      hosts: 2,
      bundle: await context.bundle(),
      ...networkPackages,
    });
    try {
      await prepare(cluster);
      for (const [id, limitMs, move] of [
        ['address-drain', 300, drain],
        ['address-failover', 1_200, cut],
      ] as const) {
        if (!context.wants(id)) continue;
        const [own, peer]: [number[], number[]] = [[], []];
        for (let round = 0; round < context.pick(6, 1); round++) {
          own.push(await move(cluster, ours));
          peer.push(await move(cluster, theirs));
        }
        const figure = figureOf(own);
        context.report(id, {
          ours: figure,
          peers: { [peerName]: figureOf(peer) },
          ok: isWithin(figure, limitMs),
        });
      }
    } finally {
      await cluster.destroy();
    }
  },
};

async function prepare(cluster: SystemdCluster): Promise<void> {
  await cluster.json(0, ['role', 'add', 'lb', '--host', 'h1', '--host', 'h2']);
  await cluster.json(0, ['address', 'set', 'lb', ours]);
  await settledPair(cluster, ours);
  for (const host of cluster.bed.hosts) {
    const config = `vrrp_instance alone {
  version 3
  nopreempt
  interface eth0
  virtual_router_id 51
  priority ${250 - 25 * host.index}
  advert_int 0.25
  virtual_ipaddress {
    ${theirs}
  }
}
`;
    host.writeFile('/etc/keepalived/keepalived.conf', config);
    await host.mustExec(
      'systemctl start keepalived && systemd-run busybox httpd -f -p 8081 -h /etc',
    );
  }
}

/** Applies a fault to the holder and reverts it. Returns the outage in milliseconds. */
async function measure(
  cluster: SystemdCluster,
  address: string,
  setFault: (holder: number, isOn: boolean) => Promise<unknown>,
): Promise<number> {
  await settledPair(cluster, ours);
  const holder = await soleHolder(cluster, address);
  const outageMs = await outageOf(cluster, `http://${address}:8081/hostname`, async () => {
    await setFault(holder, true);
    await soleHolder(cluster, address, holder);
  });
  await setFault(holder, false);
  return outageMs;
}

function cut(cluster: SystemdCluster, address: string): Promise<number> {
  return measure(cluster, address, (holder, isOn) =>
    cluster.bed.switch[isOn ? 'cut' : 'heal'](holder),
  );
}

function drain(cluster: SystemdCluster, address: string): Promise<number> {
  return measure(cluster, address, (holder, isOn) =>
    address === ours
      ? cluster.json(0, ['host', isOn ? 'drain' : 'undrain', cluster.host(holder).name, '--yes'])
      : cluster.host(holder).mustExec(['systemctl', isOn ? 'stop' : 'start', 'keepalived']),
  );
}
