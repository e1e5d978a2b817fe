/** Tests parsing sites in configuration files: accepted forms, normalization and error messages. */
import { expect, test } from 'vitest';
import { readNetwork } from '../../../crdt/addresses/networks.ts';
import { parseDesiredFile } from '../../../crdt/file/desired-file.ts';
import { readSiteName } from '../../../crdt/addresses/site-name.ts';

const services = `services:
  shop: { role: web, image: "shop:1", ports: [{ name: http, container: 8080 }, { name: admin, container: 81 }] }
  two: { role: web, image: "two:1", ports: [81, 82] }
`;
const bcrypt = (cost: string): string => `$2y$${cost}$${'a'.repeat(53)}`;
const read = (sites: string) =>
  parseDesiredFile(`apiVersion: trellis/v1\n${services}sites:\n${sites}\n`, 'file');

test.each([
  ['Shop.Example.COM.', 'shop.example.com'],
  ['https://example.com/', 'example.com'],
  ['example.com/API/v1/*', 'example.com/API/v1'],
  ['bücher.example', 'xn--bcher-kva.example'],
  ['*.example.com', '*.example.com'],
  ['localhost', 'localhost'],
  ['203.0.113.7', '203.0.113.7'],
  ['5432', ':5432'],
])('normalizes the site name %s to %s', (typed, name) => {
  expect(readSiteName(typed)).toEqual({ name });
});

test.each([
  '',
  'a b.example',
  'a.example:8080',
  'a.*.example',
  '*.example.com/a',
  'a.example/../b',
  'a.example//b',
  'a.example/%41',
  '-a.example',
  '1.2.3',
  '1.2.3.256',
  ':0',
  ':65536',
  'a.example\nglobal',
  'ü@b.example',
  `${'a'.repeat(64)}.example`,
])('rejects the site name %j', (typed) => expect(readSiteName(typed)).toHaveProperty('fault'));

test.each([
  ['10.1.2.3/8', '10.0.0.0/8'],
  ['192.0.2.7', '192.0.2.7/32'],
  ['0.0.0.0/0', '0.0.0.0/0'],
  ['2001:DB8:0:0::1/33', '2001:db8::/33'],
  ['::/0', '::/0'],
  ['10.0.0.0/33', null],
  ['010.0.0.1', null],
  ['example.com', null],
])('parses the network %s as %s', (typed, network) => expect(readNetwork(typed)).toBe(network));

test('parses alternative spellings to the same site', () => {
  const clean = read(
    '  a.test: { service: shop, tls: "off", aliases: [www.a.test], allow: [10.0.0.0/8, 192.0.2.1/32], include: "option forwardfor\\nretries 1" }',
  );
  const other = read(
    '  A.test/: { service: shop, tls: false, aliases: WWW.a.test, allow: "10.0.0.1/8, 192.0.2.1", include: [option forwardfor, retries 1] }',
  );
  expect(clean).toHaveProperty('ok');
  expect(other).toEqual(clean);
});

test.each([
  ['a.test: { service: shpo }', 'there is no service named shpo; did you mean shop?'],
  [
    'a.test: { service: two }',
    'service two has several ports: p81 (81), p82 (82); select one with `port`',
  ],
  [
    'a.test: { service: shop, port: web }',
    'has no TCP port web; its ports are http (8080), admin (81)',
  ],
  ['a.test: { service: shop, port: 65536 }', 'has no TCP port 65536'],
  ['"*.a.test": { service: shop }', 'trellis env set acme.dnsHook'],
  ['a.test: { service: shop, tls: office }', 'there is no certificate named office'],
  ['":22": { service: shop }', 'port 22 belongs to SSH'],
  ['":20005": { service: shop }', 'belongs to the range that Trellis reserves for cluster ports'],
  ['":443": { service: shop }\n  a.test: { service: shop }', 'belongs to the HTTP sites'],
  ['":5432": { service: shop, tls: acme }', 'a TCP site forwards traffic unchanged'],
  ['a.test: { service: shop, allow: [] }', 'is empty; remove it'],
  ['a.test: { service: shop, allow: [everybody] }', 'contains "everybody", which is not a network'],
  [
    'a.test: { service: shop, aliases: [b.test] }\n  b.test: { service: shop }',
    'b.test belongs to site b.test',
  ],
  [
    'a.test: { service: shop, lb: one }\n  a.test/b: { service: shop, lb: two }',
    'all sites on a domain must use the same value',
  ],
  ['a.test: { service: shop }\n  A.test: { service: shop }', 'is the same site as a.test'],
  [
    'a.test: { service: shop, include: "retries 1\\nglobal\\n  lua-load /x" }',
    'cannot contain the line "global"',
  ],
  ['a.test: { service: shop, include: "retries 1\\rglobal" }', 'has a control character'],
  ['a.test: { service: shop, ssl: true }', 'tls'],
  ['a.test: { service: shop, protocol: ftp }', 'must be http or https or h2c'],
  ['":5432": { service: shop, protocol: https }', 'protocol only applies to domains'],
  [
    `":5432": { service: shop, basicAuth: "ann:${bcrypt('05')}" }`,
    'basicAuth only applies to domains',
  ],
  ['a.test: { service: shop, stripPrefix: true }', 'only applies to a site with a path'],
  ['a.test: { service: shop, basicAuth: [] }', 'is empty'],
  [
    'a.test: { service: shop, basicAuth: "ann:secret" }',
    'no bcrypt or SHA-crypt hash for user ann',
  ],
  [
    'a.test: { service: shop, basicAuth: "ann:$apr1$salt$0123456789012345678901" }',
    'hash-password',
  ],
  [`a.test: { service: shop, basicAuth: "ann:${bcrypt('14')}" }`, 'too slow'],
  [`a.test: { service: shop, basicAuth: "ann:${bcrypt('05')}' groups x" }`, 'no bcrypt'],
  [`a.test: { service: shop, basicAuth: "a #n:${bcrypt('05')}" }`, 'is not USER:HASH'],
])('rejects %s and reports its line number', (site, words) => {
  const { errors } = read(`  ${site}`) as { errors: { line: number; message: string }[] };
  expect(errors.map(({ message }) => message).join('\n')).toContain(words);
  expect(errors[0]?.line).toBeGreaterThanOrEqual(6);
});
