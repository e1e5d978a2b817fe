/** Tests IPv6 and public host addresses against a simulated cluster. */
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import type { HostFact } from '../../../crdt/facts/host-fact.ts';
import { noTunnel, tunnelTopic } from '../../../crdt/facts/tunnel-fact.ts';
import { envOperations } from '../../../daemon/operations/environments/env.ts';
import { PageWorld } from '../../page/world.ts';
import { FakeNode, runOperation } from '../operations/fake-node.ts';
import type { Topic } from '../../../crdt/facts/topic.ts';

const [ipv6, tunnel] = ['2001:db8::1', '10.212.0.1'];
let world: PageWorld;

beforeAll(async () => {
  world = await PageWorld.make('shop', { hostCount: 1, roles: ['web'], startWallMs: Date.now() });
  await world.call('env/set', { key: 'network.encrypt', value: ['on'] });
  const text = `apiVersion: trellis/v1
roles: { web: {} }
services: { web: { role: web, image: 'demo/web:1', networkMode: host, ports: [{ container: 81, host: 81 }] } }
sites: { ':8080': { service: web, lb: web } }`;
  await world.call('desired/apply', { text, source: 'shop.yaml' });
  world.pass(10_000);
});

afterAll(() => world.stop());

describe('a host with only an IPv6 address', () => {
  function desiredView() {
    const { node } = world.host(0);
    const fact = node.fact('host' as Topic, node.self.node)!.value as HostFact;
    node.publishFact('host' as Topic, { ...fact, advertise: ipv6, addresses: [ipv6] });
    const key = Buffer.alloc(32).toString('base64');
    node.publishFact(tunnelTopic, { ...noTunnel, key, state: 'up', address: tunnel });
    return node.desiredView(ipv6)!;
  }

  test('reaches its services in the host network at its tunnel address', () => {
    expect(desiredView().routes[0]!.ports).toMatchObject([{ local: [tunnel], inbound: [tunnel] }]);
  });

  test('sends the requests of a site to its tunnel address', () => {
    expect(desiredView().balancer!.pools[0]!.candidates).toMatchObject([{ address: tunnel }]);
  });
});

describe('public-address', () => {
  const set = (value: string) =>
    world.call('host/set', { host: 'h1', pairs: [`public-address=${value}`] });

  test.each(['home.example.org', '203.0.113.7:7442', '203.0.113.7/24', '203.0.113.7,203.0.113'])(
    'refuses %s',
    async (value) => {
      await expect(set(value)).rejects.toMatchObject({ code: 'INVALID' });
    },
  );

  test.each(['203.0.113.7, 2001:db8::7', ''])('accepts "%s"', async (value) => {
    await set(value);
    expect(world.host(0).node.hosts()[0]!.meta['public-address'] ?? '').toBe(value);
  });
});

test('turning encryption off warns about hosts with an IPv6 address', async () => {
  const node = new FakeNode(['h1', 'h2']);
  const set = (value: string, dryRun: boolean) =>
    runOperation(
      envOperations,
      'env/set',
      { key: 'network.encrypt', value: [value], dryRun },
      { node },
    );
  const second = node.hostList.pop()!;
  await set('on', false);
  node.hostList.push({ ...second, address: ipv6 });
  node.setHostFact('h2', { bootId: 'other' });
  expect(await set('off', true)).toMatchObject({
    warnings: expect.arrayContaining([expect.stringMatching(/on h2 become unreachable.*IPv4/)]),
  });
});
