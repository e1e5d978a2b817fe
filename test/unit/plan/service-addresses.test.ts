import { describe, expect, test } from 'vitest';
import { applyEdits } from '../../../crdt/file/apply-file.ts';
import type { ClusterId, Hash } from '../../../crdt/ids.ts';
import { portsInConfig } from '../../../crdt/containers/image-ports.ts';
import { levelPut, serviceAddressLevel } from '../../../crdt/levels.ts';
import { addressIndexRange, serviceAddressOf } from '../../../crdt/addresses/service-address.ts';
import type { ServiceSpec } from '../../../crdt/kinds/service.ts';
import { buildEnvView, EnvViewCache } from '../../../crdt/view.ts';
import { virtualAddressOf } from '../../../crdt/addresses/virtual-address.ts';
import { hostsText } from '../../../plugins/docker/network/hosts-files.ts';
import type { DesiredInstance, DesiredView } from '../../../plugins/api.ts';
import { renderView } from '../../../daemon/plan/render/render.ts';
import { idMaker, MemoryDocument } from '../../property/plan/arbitraries.ts';
import {
  hostId,
  hostOf,
  inputsOf,
  serviceOf,
  sha256,
} from '../../property/plan/plan-arbitraries.ts';

const clusterId = '5a'.repeat(16) as ClusterId;
const settings = (pointer: string, value: unknown) => ({
  object: 'settings' as const,
  pointer,
  value: value as never,
});

function apply(doc: MemoryDocument, names: readonly string[], source = 'site.yaml') {
  const services = names.map((name) => ({ name, role: 'web', image: 'demo/db:1' }));
  const current = { view: buildEnvView('prod', doc), reader: doc };
  const options = { prune: true, overwrite: false };
  const file = { fileName: 'site.yaml', roles: [], services };
  const newId = idMaker();
  const { edit } = applyEdits({ file, source, current, lastApplied: null, options, newId });
  doc.put(edit.puts);
  return edit.puts;
}

function docAtLevel(level: number): MemoryDocument {
  const doc = new MemoryDocument();
  doc.put([levelPut(level)]);
  return doc;
}

const addressesOf = (doc: MemoryDocument) => buildEnvView('prod', doc).addresses;

describe('service addresses', () => {
  test('are unique, and avoid the ranges that clouds, engines and the cluster itself use', () => {
    const all = Array.from({ length: addressIndexRange.count }, (_, place) =>
      serviceAddressOf(clusterId, place),
    );
    expect(new Set(all).size).toBe(all.length);
    expect(all).not.toContain(virtualAddressOf(clusterId));
    const blocks = new Set(all.map((address) => Number(address.split('.')[2])));
    for (const block of [0, 1, 20, 42, 169, 170, 255]) expect(blocks).not.toContain(block);
    expect(all.every((address) => address.startsWith('169.254.'))).toBe(true);
  });

  test('are stored by service name, and survive removing and recreating the service', () => {
    const doc = docAtLevel(serviceAddressLevel);
    apply(doc, ['db', 'web']);
    const first = addressesOf(doc)?.get('db');
    expect(doc.leaf('settings', '/addresses/db')).toBe(first);
    expect(apply(doc, ['db', 'web'])).toEqual([]);
    apply(doc, ['web']);
    expect([buildEnvView('prod', doc).services.has('db'), addressesOf(doc)?.get('db')]).toEqual([
      false,
      first,
    ]);
    apply(doc, ['db', 'web']);
    expect(addressesOf(doc)?.get('db')).toBe(first);
  });

  test('are not stored below their feature level, and are assigned as soon as it is reached', () => {
    const doc = docAtLevel(serviceAddressLevel - 1);
    apply(doc, ['db']);
    expect([addressesOf(doc), doc.leaf('settings', '/addresses/db')]).toEqual([undefined, null]);
    doc.put([levelPut(serviceAddressLevel)]);
    const place = addressesOf(doc)?.get('db');
    expect(place).toBeTypeOf('number');
    apply(doc, ['db']);
    expect(doc.leaf('settings', '/addresses/db')).toBe(place);
  });

  test('that were assigned twice during a partition are reassigned deterministically', () => {
    const doc = docAtLevel(serviceAddressLevel);
    apply(doc, ['a', 'b']);
    doc.put([settings('/addresses/a', 7), settings('/addresses/b', 7)]);
    expect([...(addressesOf(doc) ?? [])]).toEqual([
      ['a', 7],
      ['b', 8],
    ]);
  });
});

describe('ports that only an image declares', () => {
  const image = ['d'.repeat(64), 'sha256:1', 5];
  const exposed = settings('/exposed/demo~1db:1', ['5432/tcp', '53/udp', 'x', '0/tcp']);

  test('are read from the image configuration, and limited to the lowest 32', () => {
    const config = (ports: object | null) =>
      new TextEncoder().encode(JSON.stringify({ config: { ExposedPorts: ports } }));
    expect(portsInConfig(config({ '8080/tcp': {}, '53/udp': {}, '1-5/tcp': {} }))).toEqual([
      '53/udp',
      '8080/tcp',
    ]);
    expect(portsInConfig(config(null))).toEqual([]);
    const many = Object.fromEntries(Array.from({ length: 9_999 }, (_, i) => [`${i + 1}/udp`, {}]));
    expect(portsInConfig(config(many))).toHaveLength(32);
  });

  test('get cluster ports, which are updated when only the image changes', () => {
    const doc = docAtLevel(serviceAddressLevel);
    const cache = new EnvViewCache('prod');
    apply(doc, ['db']);
    cache.update(doc, 'all');
    doc.put([settings('/images/demo~1db:1', image), exposed]);
    const { numbers, images } = cache.update(doc, ['settings']);
    expect([...numbers.keys()]).toEqual(['db/p53-udp', 'db/p5432']);
    expect(images.get('demo/db:1')?.ports).toEqual(['53/udp', '5432/tcp']);
    const [id] = doc.objectIds().filter((one) => doc.leaf(one, '/kind') === 'service');
    if (id === undefined) throw new Error('there is no service');
    doc.put([{ object: id, pointer: '/image', value: 'other:1' }]);
    expect(cache.update(doc, [id]).numbers.size).toBe(0);
  });
});

/** Renders the view of h0, which runs all services. */
function view(
  specs: readonly Partial<ServiceSpec>[],
  addresses: ReadonlyMap<string, number> | undefined,
): DesiredView {
  const services = specs.map((spec, n) => serviceOf(n, spec));
  const numbers = services.flatMap(({ name, ports }, n) => [
    ...ports.map((port) => [`${name}/${port.name}`, 20_000 + n] as const),
    [`${name}/p5432`, 20_100 + n] as const,
  ]);
  const images = [
    {
      reference: 'demo/db:1',
      manifest: 'd'.repeat(64) as Hash,
      imageId: 'sha256:1',
      sizeBytes: 5,
      ports: ['5432/tcp'],
    },
  ];
  return renderView({
    clusterId,
    env: 'prod',
    self: { id: hostId(0), name: 'h0', meta: {}, advertise: '10.0.0.0' },
    placements: services.map(({ id, name }) => ({
      service: id,
      serviceName: name,
      slot: '0',
      host: hostId(0),
    })),
    inputs: inputsOf(services, [hostOf(0), hostOf(1)], { numbers, images }),
    addresses,
    storage: [],
    keep: [],
    live: [],
    held: new Map(),
    holders: new Map(),
    heldBackBy: new Map(),
    leaseRoot: '/run/t/guard/lease',
    reach: () => null,
    sha256,
  });
}

describe('short service names in containers', () => {
  const places = new Map([
    ['s0', 0],
    ['s1', 1],
    ['s2', 2],
  ]);
  const http = [{ name: 'http', container: 80 }];
  const linesFor = (given: DesiredView, instance: string): string[] => {
    const { networkNames = {} } = given.instances.find(
      (one) => one.instance === instance,
    ) as DesiredInstance;
    const text = hostsText(given, { hostname: 's9', address: '10.0.0.2', networkNames });
    return text.split('\n').filter((line) => line.startsWith('169.254.16.'));
  };

  test('resolve to service addresses, even if only the image declares the port', () => {
    const given = view([{ ports: http }, { image: 'demo/db:1' }, {}], places);
    expect(given.routes.map(({ address, ports }) => [address, ports[0]?.container])).toEqual([
      ['169.254.16.1', 80],
      ['169.254.16.2', 5432],
    ]);
    expect(linesFor(given, 's2-0')).toEqual(['169.254.16.1\ts0', '169.254.16.2\ts1']);
    // Without service addresses, as with an older release, no short names are added.
    expect(linesFor(view([{ ports: http }], undefined), 's0-0')).toEqual([]);
  });

  test('never override a name that the container already uses', () => {
    const routes = ['localhost', 'ip6-allnodes', 'db-0', 'db'].map((service) => ({
      service,
      name: `${service}.prod.internal`,
      address: '169.254.16.9',
      ports: [],
    }));
    const self = { hostname: 'db-0', address: '10.0.0.2' };
    const text = (more: object) =>
      hostsText({ virtualAddress: '169.254.1.2', routes }, { ...self, ...more });
    expect(text({ networkNames: {} }).match(/^169\.254\.16.*$/gm)).toEqual(['169.254.16.9\tdb']);
    // A container that is only being kept running has unknown network names, so it gets no short names.
    expect(text({})).not.toContain('169.254.16.');
  });
});
