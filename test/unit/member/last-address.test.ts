import { expect, test } from 'vitest';
import { seal } from '../../../crdt/records.ts';
import { systemCrypto } from '../../../daemon/base/crypto.ts';
import { ClusterKit } from '../../cluster-kit.ts';
import { addressToUse, lastAddressOf } from '../../../daemon/member/local-host-fact.ts';

test('a host finds its own last address among the facts of all members', () => {
  const kit = new ClusterKit(systemCrypto);
  const [first, second] = [kit.host(0), kit.host(1)];
  const fact = (host: typeof first, body: unknown) =>
    seal(
      {
        kind: 'fact',
        v: 1,
        clusterId: kit.clusterId,
        owner: host.keys.publicKey,
        topic: 'host',
        incarnation: 1,
        seq: 1,
        at: 0,
        body,
      },
      (bytes) => host.keys.sign(bytes),
    );
  const facts = [
    fact(first, { advertise: '10.0.0.1' }),
    fact(second, { advertise: '10.0.0.2' }),
    new Uint8Array([1, 2, 3]),
  ];
  expect(lastAddressOf(second.node, facts)).toBe('10.0.0.2');
  expect(lastAddressOf(second.node, facts.slice(0, 1))).toBe(null);
  expect(lastAddressOf(second.node, [fact(second, null)])).toBe(null);
});

test('the advertised address is kept as long as the host has it, even if others are added', () => {
  const ip4 = (name: string, address: string) => ({
    interface: name,
    address,
    family: 'ip4' as const,
  });
  const ip6 = { interface: 'eth0', address: '2001:db8::5', family: 'ip6' as const };
  const wifi = ip4('wlp2s0', '192.168.1.5');
  const vpn = ip4('tun0', '10.8.0.2');
  expect(addressToUse('192.168.1.5', [vpn, wifi])).toBe('192.168.1.5');
  expect(addressToUse('192.168.1.5', [vpn])).toBe('10.8.0.2');
  expect(addressToUse('192.168.1.5', [])).toBe('192.168.1.5');
  expect(addressToUse('127.0.0.1', [wifi, ip6])).toBe('192.168.1.5');
  expect(addressToUse('2001:db8::5', [ip6])).toBe('2001:db8::5');
  expect(addressToUse('2001:db8::5', [wifi, ip6])).toBe('192.168.1.5');
});
