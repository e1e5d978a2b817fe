import { expect, test } from 'vitest';
import { firstHost } from '../../../daemon/compose/first-host.ts';

/** Chooses among hosts with these numbers of projects. The first is the local host. */
function choose(counts: readonly (number | undefined)[], service = {}, more = {}): string | null {
  const hosts = counts.map((projects, index) => ({
    name: `h${index + 1}`,
    roles: ['main'],
    isSelf: index === 0,
    isAlive: true,
    leaseFault: null,
    hasFiles: false,
    ...(projects !== undefined && { projects }),
    ...(index === 0 && more),
  }));
  const services = { 'shop-web': service };
  return firstHost({ hosts }, { role: 'main', ports: [], isBound: false, services }).host;
}

test('a new project starts on the host with the fewest projects, and on the local one among equals', () => {
  expect(choose([0, 0, 0])).toBe('h1');
  expect(choose([2, 1, 0])).toBe('h3');
  expect(choose([1, undefined, 1])).toBe('h1');
  expect(choose([undefined, undefined, undefined])).toBe('h1');
  expect(choose([1, 0, 0], { ports: [{ host: 80, reach: 'cluster' }] })).toBe('h2');
});

test.each([
  ['a port on loopback', { ports: [{ host: 80, reach: 'loopback' }] }, {}],
  ['a subnet', { subnets: { 'shop.default': '192.0.2.0/24' } }, {}],
  ['the host network', { networkMode: 'host' }, {}],
  ['a host path', { hostPaths: { '/var/run/docker.sock': '/var/run/docker.sock' } }, {}],
  ['files from an earlier project', {}, { hasFiles: true }],
  ['the only vote', {}, { isSoleVoter: true }],
])('%s keeps a new project on the local host', (_, service, host) => {
  expect(choose([3, 0], service, host)).toBe('h1');
});

test('the planner chooses for a project that reserves resources', () => {
  expect(choose([3, 0, 0], { resources: { memory: '4Gi' } })).toBeNull();
});
