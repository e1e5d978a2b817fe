import { expect, test } from 'vitest';
import { openPorts, unpublishedPorts, formatPort } from '../../../daemon/ui/services/open-ports.ts';
import { describeServiceRemoval } from '../../../daemon/ui/services/removal-notes.ts';

const port = {
  name: 'http',
  container: 80,
  host: 8080,
  number: null,
  protocol: 'tcp',
  expose: 'public',
};
const around = {
  here: '10.0.0.1',
  runs: ['h2'],
  hosts: [
    { name: 'h1', addresses: ['10.0.0.1'] },
    { name: 'h2', addresses: ['fd00::2', '10.0.0.2'] },
  ],
};

test('links a public port to a host that serves it', () => {
  const open = (more: object, publish = {}, where = around) =>
    openPorts({ ports: [{ ...port, ...more }], spec: { publish } }, where).map(
      ({ address }) => address,
    );
  expect(open({}, { http: 'cluster' })).toEqual(['http://10.0.0.1:8080/']);
  expect(open({})).toEqual(['http://[fd00::2]:8080/']);
  expect(open({ host: 8443 }, { http: 'cluster' })).toEqual(['https://10.0.0.1:8443/']);
  expect(open({ expose: 'members' })).toEqual([]);
  expect(open({ protocol: 'udp' })).toEqual([]);
  expect(open({ host: null })).toEqual([]);
  expect(open({}, {}, { ...around, runs: [] })).toEqual([]);
});

test('lists unpublished ports only if the service has no published one', () => {
  const inside = { ...port, host: null, expose: 'members' };
  expect(unpublishedPorts([inside])).toEqual([inside]);
  expect(unpublishedPorts([{ ...inside, protocol: 'udp' }])).toEqual([]);
  expect(unpublishedPorts([inside, port])).toEqual([]);
  expect([port, inside, { ...inside, protocol: 'udp' }].map(formatPort)).toEqual([
    '8080 → 80',
    '80',
    '80/udp',
  ]);
});

test('explains which data is kept when a service is removed, and what would recreate the service', () => {
  const storage = [{ name: 'shop', path: '/srv/trellis/shop' }];
  const volumes = [{ name: 'a1', host: 'h2', service: 'db' }];
  expect(
    describeServiceRemoval(
      { name: 'shop-db', source: 'shop', spec: { follows: 'shop' } },
      storage,
      volumes,
    ),
  ).toEqual([
    'All instances of shop-db will be stopped, and its configuration will be deleted.',
    'Its data is kept in storage shop at /srv/trellis/shop.',
    'shop still defines this service. Applying that file again will recreate it.',
  ]);
  expect(
    describeServiceRemoval({ name: 'db', source: 'command', spec: {} }, storage, volumes),
  ).toContain('Its data is kept in a1 on h2. Run `trellis volume rm` to delete it.');
  expect(describeServiceRemoval({ name: 'web', source: '', spec: {} }, storage, volumes)).toContain(
    'The service has no persistent data.',
  );
});

test('does not suggest browser access for database ports', () => {
  const inside = (container: number) => ({ ...port, container, host: null, expose: 'members' });
  expect(unpublishedPorts([3306, 5432, 6379, 27017].map(inside))).toEqual([]);
  expect(unpublishedPorts([5432, 8080].map(inside))).toEqual([inside(8080)]);
});
