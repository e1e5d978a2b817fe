/** Tests that malformed status facts, and those from other releases, never crash the daemon. */
import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { readFact } from '../../../crdt/facts/topic.ts';
import { type HostFact, hostTopic } from '../../../crdt/facts/host-fact.ts';
import { instancesTopic } from '../../../crdt/facts/instances-fact.ts';
import { readInventoryFact, inventoryTopic } from '../../../crdt/facts/inventory-fact.ts';
import { storageTopic } from '../../../crdt/facts/storage-fact.ts';

const host: HostFact = {
  v: 1,
  name: 'h1',
  version: '0.1.0',
  level: 2,
  addresses: ['10.0.0.1'],
  advertise: '10.0.0.1',
  peerPort: 7440,
  apiPort: 8443,
  isReady: true,
  isLeaving: false,
  isDraining: false,
  bootId: 'b',
  engine: 'ok',
  plan: null,
  isBusy: false,
};

const instance = {
  service: 'site',
  serviceId: 'a'.repeat(16),
  slot: '0',
  instance: 'site-0',
  containerId: 'c',
  address: '172.18.0.2',
  state: 'running',
  health: 'none',
  image: 'i',
  spec: 's',
  ports: [{ name: 'http', container: 80, host: null, number: 20_000 }],
  sinceMs: 1,
  restarts: 0,
};

const reported = (instances: unknown): unknown => ({ engine: { state: 'ok' }, instances });
const firstOf = (changes: object) =>
  readFact(instancesTopic, reported([{ ...instance, ...changes }]))?.instances[0];

test("reads this release's status facts unchanged and strips unknown fields", () => {
  expect(readFact(hostTopic, host)).toEqual(host);
  expect(readFact(hostTopic, { ...host, v: 2, zone: 'b' })).toEqual(host);
  const fact = { ...(reported([{ ...instance, gpu: 1 }]) as object), swarm: 3 } as unknown;
  expect(readFact(instancesTopic, fact)).toEqual(reported([instance]));
});

test('tolerates missing or malformed addresses and ports', () => {
  const { addresses: _, ...silent } = host;
  expect(readFact(hostTopic, silent)?.addresses).toEqual([]);
  const objects = [{ ip: '10.0.0.1' }, '10.0.0.2', null];
  expect(readFact(hostTopic, { ...host, addresses: objects })?.addresses).toEqual(['10.0.0.2']);
  for (const advertise of ['10.0.0.1\n-A INPUT', 'host', 5, {}])
    expect(readFact(hostTopic, { ...host, advertise })?.advertise).toBe('');
  expect(readFact(hostTopic, { ...host, apiPort: '8443', peerPort: 70_000 })).toMatchObject({
    apiPort: 0,
    peerPort: 0,
  });
});

describe('instances', () => {
  test.each<[string, unknown]>([
    ['holes', [null, undefined, 5, 'x', []]],
    ['one without a slot', [{ ...instance, slot: undefined }]],
    ['one without a state', [{ ...instance, state: 7 }]],
  ])('are dropped from a report if malformed: %s', (_, instances) => {
    expect(readFact(instancesTopic, reported(instances))?.instances).toEqual([]);
  });

  test('count as running in an unknown state, so that no duplicate is started', () => {
    expect(firstOf({ state: 'migrating', health: 'degraded' })).toMatchObject({
      state: 'running',
      health: 'starting',
    });
  });

  test('have either a numeric IP address or none', () => {
    expect(firstOf({ address: 'fd00::2' })?.address).toBe('fd00::2');
    for (const address of [
      '172.18.0.256',
      '1.2.3',
      'host',
      '10.0.0.1\n-A INPUT',
      '10.0.0.1 ',
      5,
      null,
    ])
      expect(firstOf({ address })?.address).toBeNull();
  });
});

test('never throws and returns well-formed facts for arbitrary input', async () => {
  const fields = fc.oneof(
    fc.anything(),
    fc.record(
      Object.fromEntries(
        [...Object.keys(host), 'instances', 'engine', 'storage', 'cpu', 'memory', 'load'].map(
          (name) => [name, fc.oneof(fc.anything(), fc.array(fc.anything()))],
        ),
      ),
      { requiredKeys: [] },
    ),
    fc
      .array(
        fc.record(
          Object.fromEntries(
            Object.entries(instance).map(([name, good]) => [
              name,
              fc.oneof(fc.constant(good), fc.anything()),
            ]),
          ),
        ),
      )
      .map(reported),
  );
  await fc.assert(
    fc.property(fields, (value) => {
      readInventoryFact(readFact(inventoryTopic, value));
      readFact(storageTopic, value);
      const one = readFact(hostTopic, value);
      if (one !== null) {
        expect(one.addresses.every((address) => typeof address === 'string')).toBe(true);
        expect(Number.isInteger(one.apiPort)).toBe(true);
      }
      const all = readFact(instancesTopic, value);
      for (const each of all?.instances ?? []) {
        expect(each.ports.every(({ name }) => typeof name === 'string')).toBe(true);
        expect([each.service, each.instance, each.image].every((text) => text.length >= 0)).toBe(
          true,
        );
      }
    }),
    { numRuns: 300 },
  );
});
