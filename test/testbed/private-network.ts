/** NAT routers, packet captures and a web server without declared ports, for testing the private network. */
import { hostAddress } from '../../bootstrap/local-cluster/lan-switch.ts';
import type { LocalHost } from '../../bootstrap/local-cluster/local-host.ts';
import { mustRun } from '../../bootstrap/local-cluster/run-command.ts';
import type { NetworkAnswer } from '../../daemon/map/connections.ts';
import { eventually } from '../await.ts';
import type { TestCluster } from './cluster.ts';
import { makeImage } from './image.ts';
import type { Testbed } from './testbed.ts';

export const soon = { withinMs: 90_000, everyMs: 250 };
export const marker = 'readable-on-the-wire';
export const inRouter = 'nsenter --net=/run/netns/router';

/** `symmetric` picks a random port for each destination, `cone` keeps the port, and `cloud` also forwards all ports. */
export type NatKind = 'symmetric' | 'cone' | 'cloud';

export function natRules(kind: NatKind, address: string): string {
  return `${inRouter} sh -ec '
    iptables -P INPUT DROP
    iptables -t nat -F
    iptables -t nat -A POSTROUTING -o eth0 -j MASQUERADE ${kind === 'symmetric' ? '--random-fully' : ''}
    ${kind === 'cloud' ? `iptables -t nat -A PREROUTING -i eth0 -j DNAT --to ${address}` : ''}
    conntrack -D -p udp || true'`;
}

/** Gives the host's switch port and address to a router, and a private address to the host. This survives reboots. */
export async function putBehindNat(
  bed: Testbed,
  index: number,
  kind: NatKind,
  address: string,
): Promise<void> {
  const gateway = address.replace(/\d+$/, '1');
  const script = `set -e
    ip netns add router
    ip link set eth0 netns router
    ip link add eth0 address 02:55:00:00:00:0${index} type veth peer name lan netns router
    ${natRules(kind, address)}
    ${inRouter} sh -ec '
      ip address add ${hostAddress(index)}/24 dev eth0; ip link set eth0 up
      ip address add ${gateway}/24 dev lan; ip link set lan up
      ip route add default via 10.44.0.254
      echo 1 >/proc/sys/net/ipv4/ip_forward'
    ip address add ${address}/24 dev eth0; ip link set eth0 up
    ip route add default via ${gateway}`;
  bed.host(index).bootCommands.push(script);
  await bed.host(index).mustExec(script);
  // The internet drops packets to private addresses silently.
  await mustRun('nsenter', [
    '-t',
    `${bed.switch.pid}`,
    '-n',
    'ip',
    'route',
    'replace',
    'blackhole',
    address,
  ]);
}

/** Builds demo/quiet:1, which serves its argument and a 5 MB file on ports 80 and 8000, and declares neither. */
export function quietImage(host: LocalHost, programs: readonly string[] = []): Promise<string> {
  const serve = `#!/bin/sh
mkdir -p /www; echo "$1 ${marker}" >/www/index.html; head -c 5000000 /dev/zero >/www/large
httpd -p 80 -h /www; httpd -f -p 8000 -h /www &
trap exit TERM; wait
`;
  return makeImage(host, 'demo/quiet:1', { files: { '/bin/serve': serve }, programs });
}

export function quietService(name: string, role: string, more = ''): string {
  return `\n  ${name}: { role: ${role}, image: 'demo/quiet:1', command: [/bin/serve, '{{host.name}}'], stopGrace: 1s, ${more} }`;
}

/** Returns the start of a shell command that runs in the service's container on the current host. */
export function inService(service: string): string {
  return `docker exec $(docker ps -qf name=-${service}-)`;
}

/** Requests a URL from a service's container, and returns the name of the host that responded. */
export async function fetchFrom(host: LocalHost, service: string, url: string): Promise<string> {
  return (await host.mustExec(`${inService(service)} timeout 4 wget -qO- ${url}`)).split(' ')[0]!;
}

/** Waits until a host reports these paths, such as `{ 'h1 h2': 'direct', 'h2 h3': 'via h1' }`. */
export function waitForPaths(
  cluster: TestCluster,
  paths: Readonly<Record<string, string>>,
  from = 0,
): Promise<NetworkAnswer> {
  return eventually(async () => {
    const answer = await cluster.ask<NetworkAnswer>(from, 'network/show');
    const now = new Map(
      answer.pairs.map((one) => [
        `${one.from} ${one.to}`,
        one.relay === null ? one.path : `via ${one.relay}`,
      ]),
    );
    if (Object.entries(paths).every(([pair, path]) => now.get(pair)?.startsWith(path)))
      return answer;
    throw new Error(JSON.stringify(answer));
  }, soon);
}

/** Returns the packets, as text, that pass the host's network card during `work`. */
export async function capture(host: LocalHost, work: () => Promise<unknown>): Promise<string> {
  const tcpdump = await host.spawn(
    'tcpdump -Z root -i eth0 -nlA -s 600 --immediate-mode'.split(' '),
  );
  try {
    await eventually(() => tcpdump.log().includes('listening on'), soon);
    await work();
    await host.mustExec(['bash', '-c', 'echo end-of-capture >/dev/udp/10.44.0.254/9']);
    await eventually(() => tcpdump.log().includes('end-of-capture'), soon);
    return tcpdump.log();
  } finally {
    await tcpdump.signal('TERM');
  }
}
