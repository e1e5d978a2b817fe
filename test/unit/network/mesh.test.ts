import { expect, test } from 'vitest';
import {
  aliasBlockOf,
  defaultRange,
  freeTunnelAddress,
} from '../../../crdt/addresses/tunnel-address.ts';
import { noTunnel, tunnelTopic } from '../../../crdt/facts/tunnel-fact.ts';
import { heldKey } from '../../../crdt/held-hosts.ts';
import { Session } from '../../../plugins/network/host/session.ts';
import { assignAddresses, relayOf, type Member } from '../../../plugins/network/mesh.ts';
import { settingParsers } from '../../../plugins/network/schema.ts';
import { readFact } from '../../../crdt/facts/topic.ts';

const member = (id: string, tunnel = {}, liveness = 'alive') =>
  ({ id, liveness, meta: {}, tunnel: { ...noTunnel, state: 'up', key: id, ...tunnel } }) as Member;
const address = '10.212.0.1';

test('1,000 hosts get distinct blocks of aliases', () => {
  const taken = new Set<string>();
  for (let i = 0; i < 1_000; i++) taken.add(freeTunnelAddress(defaultRange, `h${i}`, taken)!);
  expect(new Set([...taken].map(aliasBlockOf)).size).toBe(1_000);
});

test('the newer of two members with the same address picks again', () => {
  const members = [member('old', { address }), member('new', { address })];
  const [older, newer] = members.map((one) =>
    assignAddresses(one, members, defaultRange, { address, peers: [] }),
  );
  expect(older).toEqual({ address, peers: [] });
  expect(newer!.address).not.toBe(address);
});

test('from level 8, two members cannot have the same block of aliases', () => {
  const preferred = freeTunnelAddress(defaultRange, 'new', new Set())!;
  const twin = preferred.replace(/\d+(?=\.\d+$)/, (high) => String(Number(high) + 16));
  const members = [member('old', { address: twin }), member('new', { address: preferred })];
  const assign = (self: Member, level: number) =>
    assignAddresses(
      self,
      members,
      defaultRange,
      { address: self.tunnel.address, peers: [] },
      level,
    );
  expect(assign(members[0]!, 8)).toEqual({ address: twin, peers: [] });
  expect(aliasBlockOf(assign(members[1]!, 8).address!)).not.toBe(aliasBlockOf(twin));
  expect(assign(members[1]!, 7).address).toBe(preferred);
});

test.each<Record<string, string>>([{ [heldKey]: 'yes' }, { witness: 'true' }])(
  'from level 8, a host with %j is not a relay',
  (meta) => {
    const [x, y] = [member('x', { indirect: ['y'] }), member('y')];
    const all = [x, y, { ...member('a'), roles: [], meta }, member('b')];
    expect([7, 8].map((level) => relayOf(x, y, all, level))).toEqual(['a', 'b']);
  },
);

test('a missing status keeps a peer, and a removal deletes it', () => {
  const [self, silent] = [member('a'), { ...member('b'), tunnel: noTunnel }];
  const stored = {
    address,
    peers: [{ id: 'b', key: 'b', address: '10.212.0.2', endpoint: null, relay: null }],
  };
  expect(assignAddresses(self, [self, silent], defaultRange, stored)).toEqual(stored);
  expect(assignAddresses(self, [self], defaultRange, stored).peers).toEqual([]);
});

test('both ends choose the same live relay, but follow a peer whose daemon is down', () => {
  const [x, y] = [member('x', { indirect: ['y'] }), member('y')];
  const all = [
    x,
    y,
    member('d'),
    member('c'),
    member('b', { indirect: ['y'] }),
    member('a', {}, 'dead'),
  ];
  expect([relayOf(x, y, all), relayOf(y, x, all)]).toEqual(['c', 'c']);
  expect(relayOf(x, member('y', { relays: { x: 'a' } }, 'dead'), all)).toBe('a');
});

test('a peer that is silent after a reboot is recreated with one endpoint after another', () => {
  const session = new Session();
  const step = (boot: string, nowMs: number, receivedBytes: number) =>
    session.step(
      { endpoint: null, allowed: '', hasHandshake: receivedBytes > 0, receivedBytes },
      ['a', 'b'],
      boot,
      nowMs,
    );
  step('first', 0, 100);
  expect([
    step('first', 1_000, 200),
    step('second', 2_000, 200),
    step('second', 5_000, 200),
    step('second', 8_000, 0),
  ]).toEqual(['wait', 'probe', { endpoint: 'a' }, { endpoint: 'b' }]);
});

test("malformed keys, addresses and endpoints in a host's status are dropped", () => {
  const key = Buffer.alloc(32).toString('base64');
  expect(readFact(tunnelTopic, { key, address })!.address).toBe(address);
  expect(readFact(tunnelTopic, { key, address: `${address}\nEND` })!.address).toBeNull();
  expect(readFact(tunnelTopic, { key: `${key}\n[Peer]`, address })!.key).toBe('');
  expect(
    readFact(tunnelTopic, {
      seen: { a: 'example.org:1', b: '192.0.2.1:70000', c: '[2001:db8::1]:9' },
    })!.seen,
  ).toEqual({ c: '[2001:db8::1]:9' });
});

test.each([
  ['network.range', '8.8.0.0/16'],
  ['network.range', '10.0.0.0/8'],
  ['network.range', 'fd00::/16'],
  ['network.mtu', '100'],
  ['ports.range', '19000-21000'],
  ['ports.range', '31000-30000'],
] as const)('%s refuses %s', (key, text) => {
  expect(settingParsers[key](text)).toBeNull();
});
