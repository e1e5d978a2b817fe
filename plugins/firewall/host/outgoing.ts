/**
 * Renders the chains that restrict outgoing traffic. No side effects.
 *
 * They judge every packet of a connection that this host or its containers opened. New rules therefore also end
 * existing connections, and their trial shows whether the host depends on one, such as a VPN tunnel.
 */
import { isContainerBridge } from '../../shared/bridge.ts';
import { isPort } from '../../shared/network-rules.ts';
import type { Destination } from '../schema/desired.ts';
import type { OutgoingLimits } from '../schema/outgoing.ts';
import { addressOf, distinctNetworks, isIpv6 } from './networks.ts';
import { type HostState, strangeBridgesOf } from './policy.ts';
import { tunnelPort } from '../../../crdt/addresses/tunnel-address.ts';

const ports = { dns: '53, 853', mail: '25, 465, 587' };
const linkScope = ['224.0.0.0/24', '255.255.255.255', 'fe80::/10', 'ff02::/16'];
const anyPort = 'meta l4proto { tcp, udp } th dport';

export function blocksMore(
  next: OutgoingLimits | undefined,
  before: OutgoingLimits | undefined,
): boolean {
  if (next === undefined || before === undefined) return next !== undefined;
  const deniesMore =
    !before.deny.includes('all') && next.deny.some((kind) => !before.deny.includes(kind));
  return deniesMore || before.allow.some((network) => !next.allow.includes(network));
}

/** `tried` applies instead of `kept` until the elements of the `trial` set time out. */
export function outgoingChains(
  exceptions: readonly Destination[],
  local: HostState,
  kept: OutgoingLimits | undefined,
  tried?: OutgoingLimits,
): Readonly<Record<string, readonly string[]>> {
  if (kept === undefined && tried === undefined) return {};
  const members = [
    ...Object.values(local.memberAddresses).flat(),
    ...(local.clusterAddresses ?? []),
  ];
  const attached = local.interfaces
    .filter(({ name }) => !isContainerBridge(name))
    .flatMap(({ addresses }) => addresses);
  const base = (hook: string): string[] => [
    `type filter hook ${hook} priority 10; policy accept;`,
    'ct direction reply accept',
    'ct state related accept',
  ];
  return {
    out_host: [
      ...base('output'),
      'oifname "lo" accept',
      'udp sport . udp dport { 68 . 67, 546 . 547 } accept',
      `udp sport ${tunnelPort} accept`,
      'icmpv6 type { nd-neighbor-solicit, nd-neighbor-advert } accept',
      ...exceptions.filter(({ isShared }) => isShared !== true).flatMap(exceptionRules),
      'goto out',
    ],
    out_forwarded: [...base('forward'), 'goto out'],
    out: [
      ...acceptRules([
        ...members.flatMap((one) => addressOf(one) ?? []),
        ...attached,
        ...linkScope,
      ]),
      ...exceptions.filter(({ isShared }) => isShared === true).flatMap(exceptionRules),
      // Service names and published ports lead to containers. Queries to former DNS servers are translated too, but leave.
      'ct status dnat meta l4proto { tcp, udp } th dport != 53 accept',
      ...strangeBridgesOf(local).map((name) => `oifname "${name}" goto out_external`),
      ...['tr-*', 'br-*', 'docker0', 'trellis-*'].map((name) => `oifname "${name}" accept`),
      'goto out_external',
    ],
    out_external: ['meta nfproto @trial goto out_tried', ...limitRules(kept)],
    out_tried: limitRules(tried),
    // A reset in response to a stray packet could end a healthy connection.
    out_reject: [
      'ct state invalid drop',
      'meta l4proto tcp reject with tcp reset',
      'reject with icmpx type admin-prohibited',
    ],
  };
}

function limitRules(limits: OutgoingLimits | undefined): readonly string[] {
  const { allow = [], deny = [] } = limits ?? {};
  const matches = deny.map((kind) => (kind === 'all' ? '' : `${anyPort} { ${ports[kind]} } `));
  return [...acceptRules(allow), ...matches.map((match) => `${match}goto out_reject`)];
}

function exceptionRules({ host, port }: Destination): readonly string[] {
  if (port === undefined) return acceptRules([host]);
  if (!isPort(port)) return [];
  const rules = addressOf(host) === null ? ['accept'] : acceptRules([host]);
  return rules.map((rule) => `${anyPort} ${port} ${rule}`);
}

function acceptRules(networks: readonly string[]): readonly string[] {
  return [...Map.groupBy(distinctNetworks(networks), isIpv6)].map(
    ([isV6, own]) => `${isV6 ? 'ip6' : 'ip'} daddr { ${own.join(', ')} } accept`,
  );
}
