/**
 * Decides where published ports listen over IPv6, and to which IPv4 address each listener relays. A target is an address
 * of this host that the forwarding rules translate, so it stays the same when a service moves. No side effects.
 */
import { readHostAddress } from '../../../crdt/addresses/host-address.ts';
import { isServiceNumber } from '../../../crdt/addresses/numbers.ts';
import type { DesiredView } from '../../api.ts';
import { bindingOf } from './fixed-rules.ts';
import type { PortBinding } from './reserved-ports.ts';
import type { OpenPort } from './rule-inputs.ts';
import { itemOf } from './usable-routes.ts';

export interface Ipv6Listener extends PortBinding {
  /** The service and port name, such as 'web/http'. */
  readonly item: string;
  /** The IPv4 destination as 'address:port'. */
  readonly target: string;
}

export interface Ipv6Host extends Pick<DesiredView, 'advertise' | 'virtualAddress'> {
  /** See `parseIpv6Addresses`. */
  readonly addresses: readonly string[];
  /** The ports, such as 'tcp/80', that another program uses on some IPv6 address. */
  readonly contested: ReadonlySet<string>;
}

/** On a host with more addresses, a UDP port has one listener for all of them, to save memory. */
const udpAddressesMax = 8;
/** IFA_F_TENTATIVE and IFA_F_DADFAILED. */
const unusableFlags = 0x48;

/** Parses /proc/net/if_inet6 into the addresses that can be bound, including ::1 but no link-local ones. */
export function parseIpv6Addresses(table: string): readonly string[] {
  const addresses = table.split('\n').flatMap((line) => {
    const [hex = '', , , , flags = ''] = line.split(/\s+/);
    if ((Number.parseInt(flags, 16) & unusableFlags) !== 0) return [];
    if (/^0{31}1$/.test(hex)) return ['::1'];
    return readHostAddress(hex.replaceAll(/.{4}(?!$)/g, '$&:')) ?? [];
  });
  return [...new Set(addresses)].toSorted();
}

export function portKeyOf({ protocol, port }: Pick<PortBinding, 'protocol' | 'port'>): string {
  return `${protocol}/${port}`;
}

export function ipv6ListenersOf(
  ports: readonly Pick<OpenPort, 'route' | 'fixed'>[],
  { advertise, virtualAddress, addresses, contested }: Ipv6Host,
): readonly Ipv6Listener[] {
  if (addresses.length === 0) return [];
  const all = ports.map(({ route, fixed }): Ipv6Listener => {
    const { protocol, port, address, isAlone } = bindingOf(fixed, route.port.protocol, advertise);
    const common = { protocol, port, item: itemOf(route) };
    if (address === '127.0.0.1') return { ...common, address: '::1', target: `${address}:${port}` };
    // A port on one IPv6 address has no IPv4 rule, and a number among the cluster ports may lead to another service.
    const number = isAlone === true || isServiceNumber(port) ? route.port.number : port;
    const target = `${virtualAddress}:${number}`;
    return { ...common, address: address === '0.0.0.0' ? '::' : address, target };
  });
  const specific = all.filter(({ address }) => addresses.includes(address));
  // Before Docker 28, docker-proxy lets the kernel choose the source address of a UDP reply, which the client ignores
  // unless it is the address that it asked.
  const others = addresses.filter((address) => address !== '::1').length;
  const isUdpAmbiguous = others > 1 && others <= udpAddressesMax;
  const byPort = Map.groupBy(specific, portKeyOf);
  const wildcards = all
    .filter(({ address }) => address === '::')
    .flatMap((one) => {
      const taken = (byPort.get(portKeyOf(one)) ?? []).map(({ address }) => address);
      const isShared = taken.length > 0 || contested.has(portKeyOf(one));
      if (!isShared && !(one.protocol === 'udp' && isUdpAmbiguous)) return [one];
      return addresses.flatMap((address) => (taken.includes(address) ? [] : { ...one, address }));
    });
  return [...specific, ...wildcards];
}
