/** Implements `host static-ip`. It runs in the daemon and ignores a disconnect, so it outlives the SSH session. */
import { isIPv4 } from 'node:net';
import { readHostAddress } from '../../../crdt/addresses/host-address.ts';
import { readNetwork } from '../../../crdt/addresses/networks.ts';
import type { HostFact } from '../../../crdt/facts/host-fact.ts';
import { formatDuration } from '../../../crdt/durations.ts';
import { defaultRouteInterfaces } from '../../shared/uplinks.ts';
import type commands from '../commands.ts';
import type { StaticIpAnswer } from '../commands.ts';
import type { StaticSettings } from './network-file.ts';
import * as networkd from './networkd.ts';
import { ClusterError, invalid, refuse } from '../../../daemon/sdk/basics.ts';
import type { OperationContext, HostTools, ParamsOf } from '../../../daemon/sdk/operations.ts';
import { readText, runTool, localAddresses } from '../../../daemon/sdk/system.ts';
import { selfHost, hostFactOf } from '../../../daemon/sdk/cluster.ts';

type Given = ParamsOf<(typeof commands)['host static-ip']>;

const probeMs = 1_500;
const peersMax = 10;

const ip = (args: readonly string[]): ReturnType<typeof runTool> => runTool('ip', args);

export async function setStaticIp(
  tools: HostTools,
  context: OperationContext,
  given: Given,
): Promise<StaticIpAnswer> {
  const settings = parseSettings(given);
  if (tools.stateDir() !== '/var/lib/trellis')
    refuse('this daemon is not installed as a system service', 'set the address yourself');
  if (given.keep) {
    const text = await readText(networkd.trialFile);
    if (text === null) refuse('no address change is in progress', 'set the address again');
    if (!given.dryRun) await networkd.keepTrial(text);
    return { plan: ['keep the new network settings'], next: 'the new settings are permanent' };
  }
  const { node, clock } = context;
  const self = node && hostFactOf(node, selfHost(node));
  const link = await clusterLink(self?.advertise ?? tools.advertise);
  const text = await networkd.trialText(link, settings);
  await assertUsable(tools, link, settings);

  const others = (node?.hosts() ?? [])
    .filter(({ id, liveness }) => id !== node?.self.host && liveness === 'alive')
    .flatMap((host) => hostFactOf(node!, host) ?? []);
  const peers = await reachable(tools, others.slice(0, peersMax));
  const time = formatDuration(given.confirmTimeoutMs);
  const confirmation =
    peers.length > 0
      ? 'this host reaches another host'
      : 'you log in again and run `trellis host static-ip --keep`';
  const plan = [
    `replace ${addressesOf(link).join(', ')} on ${link} with ${settings?.address ?? "the host's own settings"}, which may end your SSH session`,
    `roll back unless ${confirmation} within ${time}`,
  ];
  if (given.dryRun) return { plan, next: '' };
  await networkd.startTrial(text, given.confirmTimeoutMs);
  if (peers.length === 0)
    return { plan, next: `the change is rolled back unless ${confirmation} within ${time}` };

  context.progress(`waiting up to ${time} for contact with another host`);
  // The timer normally ends the trial first.
  const deadlineMs = clock.monotonicMs() + given.confirmTimeoutMs + 5_000;
  while ((await readText(networkd.trialFile)) === text) {
    const { file, isConfigured } = await networkd.linkStatus(link);
    const [address = '', ...more] = addressesOf(link);
    const isApplied = settings
      ? settings.address.startsWith(`${address}/`) && more.length === 0
      : isConfigured && address !== '';
    // The host must also accept connections at its new address, which `--listen` can prevent.
    const hasContact =
      file === networkd.trialFile &&
      isApplied &&
      (await tools.probe(address, self!.peerPort, probeMs)) === null &&
      (await reachable(tools, peers)).length > 0;
    if (hasContact) await networkd.keepTrial(text);
    else if (clock.monotonicMs() > deadlineMs) await networkd.endTrial();
    else await context.timers.pause(500);
  }
  if ((await readText(networkd.savedFile(link))) !== (settings ? text : null))
    throw new ClusterError('TIMED_OUT', {
      what: 'reconnecting to the other hosts',
      seconds: given.confirmTimeoutMs / 1000,
      todo: 'the previous settings were restored; check the address, prefix length and gateway',
    });
  const next = settings
    ? `${link} has the address ${settings.address}; to undo this, run \`trellis host static-ip --revert\``
    : `${link} uses the host's own settings again`;
  return { plan, next };
}

function parseSettings(given: Given): StaticSettings | undefined {
  const { address, gateway, dns = [], keep, revert } = given;
  if ([address !== undefined, keep, revert].filter(Boolean).length !== 1)
    throw invalid('specify exactly one of ADDRESS, --keep and --revert');
  if (address === undefined) {
    if (gateway !== undefined || dns.length > 0) throw invalid('--gateway and --dns need ADDRESS');
    return undefined;
  }
  const [, bare = '', length] = /^([\d.]+)\/([1-9]|[12]\d|3[01])$/.exec(address) ?? [];
  if (readHostAddress(bare) === null)
    throw invalid('ADDRESS must be an IPv4 address with a prefix length, such as 192.0.2.7/24');
  const isNeighbor = (other: string): boolean =>
    isIPv4(other) && other !== bare && readNetwork(`${other}/${length}`) === readNetwork(address);
  if (gateway !== undefined && !isNeighbor(gateway))
    throw invalid(`--gateway must be another address in ${readNetwork(address)}`);
  const servers = dns.flatMap((server) => readHostAddress(server) ?? []);
  if (servers.length < dns.length) throw invalid('--dns must be an IP address other than loopback');
  return { address, gateway, dns: servers };
}

async function clusterLink(advertise: string | null): Promise<string> {
  const link =
    localAddresses().find(({ address }) => address === advertise)?.interface ??
    (await defaultRouteInterfaces(ip))[0] ??
    localAddresses()[0]?.interface;
  if (link !== undefined) return link;
  refuse('no network interface has an address', 'check `networkctl status`');
}

function addressesOf(link: string): readonly string[] {
  return localAddresses()
    .filter((one) => one.interface === link && one.family === 'ip4')
    .map(({ address }) => address);
}

/** Rejects mistakes that contact with another host in the same network would not reveal. */
async function assertUsable(
  tools: HostTools,
  link: string,
  settings?: StaticSettings,
): Promise<void> {
  const [current, address] = [addressesOf(link), settings?.address.split('/')[0]];
  if (tools.advertise !== address && current.includes(tools.advertise ?? ''))
    refuse(
      `the daemon runs with --advertise ${tools.advertise}`,
      'remove that flag from /etc/trellis/daemon.env and run `systemctl restart trellis` first',
    );
  if (settings === undefined || address === undefined) return;
  const route = (await ip(['-4', 'route', 'show', 'default', 'dev', link])).stdout;
  if (settings.gateway === undefined && route !== '')
    refuse(`${link} would lose its default route`, 'add --gateway');
  const isDhcp = (await ip(['-4', 'address', 'show', link, 'dynamic'])).stdout !== '';
  if (settings.dns.length === 0 && isDhcp)
    refuse(`${link} would lose the DNS servers from DHCP`, 'add --dns');
  if (current.includes(address)) return;
  // A connection attempt makes the kernel send an ARP request, which even a host with a firewall answers.
  await ip(['neighbor', 'flush', 'to', address]);
  await tools.probe(address, 22, probeMs);
  if ((await ip(['neighbor', 'show', 'to', address])).stdout.includes('lladdr'))
    refuse(`another machine uses ${address}`, 'choose an unused address');
}

async function reachable(
  tools: HostTools,
  peers: readonly HostFact[],
): Promise<readonly HostFact[]> {
  const errors = await Promise.all(
    peers.map(({ advertise, peerPort }) => tools.probe(advertise, peerPort, probeMs)),
  );
  return peers.filter((_, index) => errors[index] === null);
}
