/** Tests conflicting container settings, which are rejected in files and reported as problems in merged documents. */
import { expect, test } from 'vitest';
import { parseDesiredFile } from '../../../crdt/file/desired-file.ts';
import type { ObjectId } from '../../../crdt/ids.ts';
import { objectToLeaves } from '../../../crdt/kinds/object.ts';
import type { LeafValue } from '../../../crdt/document/leaves.ts';
import { EnvViewCache } from '../../../crdt/view.ts';
import { MemoryDocument } from '../../property/plan/arbitraries.ts';

function errorsOf(services: Record<string, string>): string[] {
  const rows = Object.entries(services)
    .map(([name, fields]) => `  ${name}: { role: web, image: a/b:1, ${fields} }`)
    .join('\n');
  const text = `apiVersion: trellis/v1\nstorage: { s: { role: web, path: /srv/s, exclusive: true } }\nservices:\n${rows}\n`;
  const result = parseDesiredFile(text, 'f');
  return 'errors' in result ? result.errors.map(({ message }) => message) : [];
}

test.each([
  ['networkMode: host, hostname: hub, ports: [{ name: a, container: 80, host: 80 }]'],
  ['networkMode: none'],
  ['networks: { n: [a] }, subnets: { n: 172.30.9.0/24 }, addresses: { n: 172.30.9.53 }'],
])('accepts %s', (fields) => {
  expect(errorsOf({ a: fields })).toEqual([]);
});

test.each([
  ['networkMode: host, networks: { n: [a] }', 'networks: cannot be combined with `networkMode`'],
  ['networkMode: host, ports: [{ name: p, container: 80 }]', 'write `host: 80`'],
  [
    'networkMode: none, ports: [{ name: p, container: 80, host: 80 }]',
    'ports cannot be published with',
  ],
  ['utsMode: host, hostname: a', 'cannot be set with `utsMode: host`'],
  ['internal: true', 'requires `networks`'],
  ['networks: { n: [a] }, addresses: { n: 172.30.9.53 }', 'requires a subnet for n'],
  [
    'networks: { n: [a] }, subnets: { n: 172.30.9.0/24 }, addresses: { n: 172.30.8.53 }',
    '172.30.8.53 is outside 172.30.9.0/24',
  ],
  ['subnets: { n: 172.30.9.0/24 }', 'refers to network n, which is not listed in `networks`'],
  ['networkMode: with:a', 'refers to the service itself'],
  ['networkMode: with:nobody', 'there is no service named nobody'],
])('rejects %s', (fields, words) => {
  expect(errorsOf({ a: fields }).join('\n')).toContain(words);
});

test("requires a service that shares another's network to be on the same host and have no network settings", () => {
  const both = (client: string, vpn = '') => errorsOf({ client, vpn });
  const joined = 'follows: s, networkMode: with:vpn';
  expect(both(joined, 'follows: s')).toEqual([]);
  expect(both('networkMode: with:vpn')).toEqual([
    'services.client.networkMode: vpn could run on a different host; set `follows` to the same storage in both services',
  ]);
  expect(both(`${joined}, hostname: x`, 'follows: s').join()).toContain('is inherited from vpn');
  const port = 'ports: [{ name: p, container: 80, host: 80 }]';
  expect(both(`${joined}, ${port}`, 'follows: s').join()).toContain(
    'publish port 80 on service vpn',
  );
  expect(both(joined, 'follows: s, networkMode: host').join()).toContain('use the same value here');
  expect(both('follows: s, ipcMode: with:vpn', 'follows: s').join()).toContain('shareable');
});

test('requires services on one network to agree on its subnet and to use distinct addresses', () => {
  const of = (range: string, address: string) =>
    `networks: { n: [x] }, subnets: { n: ${range} }, addresses: { n: ${address} }`;
  expect(errorsOf({ a: of('10.1.0.0/24', '10.1.0.5'), b: of('10.1.0.0/24', '10.1.0.5') })).toEqual([
    'services.b.addresses: 10.1.0.5 is already used by a',
  ]);
  expect(errorsOf({ a: of('10.1.0.0/24', '10.1.0.5'), b: of('10.2.0.0/24', '10.2.0.5') })).toEqual([
    'services.b.subnets: 10.2.0.0/24 differs from the subnet that service a sets for network n: 10.1.0.0/24',
  ]);
});

test('reports the same errors as problems in a merged document, including after a single field changes', () => {
  const object = 'a'.repeat(16) as ObjectId;
  const doc = new MemoryDocument();
  const put = (leaves: Iterable<readonly [string, LeafValue]>) =>
    doc.put([...leaves].map(([pointer, value]) => ({ object, pointer, value })));
  const spec = { name: 'a', role: 'web', image: 'a/b:1', networkMode: 'host' };
  put(objectToLeaves('service', spec));
  const cache = new EnvViewCache('prod');
  expect(cache.update(doc, 'all').problems).toEqual([]);
  put([['/networks/n', ['a']]]);
  expect(cache.update(doc, [object]).problems.map(({ detail }) => detail)).toEqual([
    'service a: networks cannot be combined with `networkMode`; remove one of them',
  ]);
});
