import { expect, test } from 'vitest';
import { ipv6ListenersOf, parseIpv6Addresses } from '../../plugins/names/host/ipv6-listeners.ts';
import { proxyName } from '../../plugins/names/host/proxy-unit.ts';
import type { OpenPort } from '../../plugins/names/host/rule-inputs.ts';

function port(
  number: number,
  reach: string,
  protocol = 'tcp',
  isPublic = reach === 'cluster',
): OpenPort {
  const route = { service: 'web', port: { name: 'p', protocol, number: 20_001 } };
  return { route, fixed: { number, reach, isPublic } } as OpenPort;
}

function listeners(
  ports: readonly OpenPort[],
  addresses: readonly string[] = ['::1', 'fd00::1'],
): readonly string[] {
  const host = {
    advertise: '10.0.0.1',
    virtualAddress: 'V',
    addresses,
    contested: new Set<string>(),
  };
  return ipv6ListenersOf(ports, host).map(proxyName);
}

test.each([
  ['a public port on every address', [port(80, 'cluster')], ['tcp,::,80,V,80']],
  ['a loopback port on ::1', [port(53, 'loopback', 'udp')], ['udp,::1,53,127.0.0.1,53']],
  [
    'a port on one address through its cluster port',
    [port(80, 'fd00::1')],
    ['tcp,fd00::1,80,V,20001'],
  ],
  ["no port on another host's address", [port(80, 'fd00::2')], []],
  ['no port on an IPv4 address', [port(80, '10.0.0.1'), port(81, 'host')], []],
  [
    'a public port on the addresses that other ports leave',
    [port(80, 'loopback'), port(80, 'cluster')],
    ['tcp,::1,80,127.0.0.1,80', 'tcp,fd00::1,80,V,80'],
  ],
])('a host serves %s', (_, ports, expected) => {
  expect(listeners(ports)).toEqual(expected);
});

test('a host without IPv6 has no listeners', () => {
  expect(listeners([port(80, 'cluster'), port(81, 'loopback')], parseIpv6Addresses(''))).toEqual(
    [],
  );
});

test('a UDP port listens on each of several addresses, so that it replies from the right one', () => {
  expect(listeners([port(53, 'cluster', 'udp')], ['fd00::1', 'fd00::2'])).toEqual([
    'udp,fd00::1,53,V,53',
    'udp,fd00::2,53,V,53',
  ]);
});

test('link-local and tentative addresses are left out', () => {
  const table = `fe8000000000000000fc00fffe000001 04 40 20 80     eth0
fd000000000000000000000000000002 04 40 00 82     eth0
fd000000000000000000000000000003 04 40 00 c0     eth0
00000000000000000000000000000001 01 80 10 80       lo
`;
  expect(parseIpv6Addresses(table)).toEqual(['::1', 'fd00::2']);
});
