/** Tests a project's networks, aliases and DNS settings. */
import { describe, expect, test } from 'vitest';
import { read, service } from './project.ts';

test('keeps subnets and static addresses', () => {
  const made = read(`services:
  names: { image: demo/dns:1, networks: { n: { ipv4_address: 172.30.9.53 } } }
  app: { image: demo/app:1, dns: [172.30.9.53], networks: [n] }
networks: { n: { ipam: { config: [{ subnet: 172.30.9.0/24, gateway: 172.30.9.1 }] } } }`);
  expect([made.errors, made.warnings]).toEqual([[], []]);
  const subnets = { 'my-shop1.n': '172.30.9.0/24' };
  expect(made.services['my-shop1-names']).toMatchObject({
    addresses: { 'my-shop1.n': '172.30.9.53' },
    subnets,
  });
  expect(made.services['my-shop1-app']).toMatchObject({ dns: ['172.30.9.53'], subnets });
});

test('warns about network settings that have no effect', () => {
  const of = (fields: string) =>
    read(`services: { a: { image: x } }\nnetworks:\n  n: ${fields}`).warnings;
  expect(of('{ ipam: { config: [{ subnet: "fd00::/64" }] } }')).toEqual([
    '3: networks.n.ipam: ignoring fd00::/64',
  ]);
  expect(of('{ ipam: { config: [{ subnet: 10.9.0.0/24, gateway: 10.9.0.254 }] } }')).toEqual([
    '3: networks.n.ipam: ignoring gateway',
  ]);
  expect(of('{ driver_opts: { a: b } }')[0]).toContain('driver_opts is ignored');
});

test('isolates a service that is only in internal networks', () => {
  const made = read(
    'services:\n  a: { image: x, networks: [back] }\n  b: { image: x, networks: [back, default] }\nnetworks: { back: { internal: true } }',
  );
  expect(made.services['my-shop1-a']).toMatchObject({ internal: true });
  expect(made.services['my-shop1-b']).not.toHaveProperty('internal');
});

describe('a network shared between projects', () => {
  const networks = (declared: string, projectName = 'blog') =>
    Object.keys(
      read(`services: { a: { image: x, networks: [n] } }\nnetworks: { n: ${declared} }`, {
        projectName,
      }).services[`${projectName}-a`]?.['networks'] as object,
    );

  test.each([
    ['{ external: true, name: proxy }', 'proxy'],
    ['{ external: { name: proxy } }', 'proxy'],
    ['{ name: proxy }', 'proxy'],
    ['{ external: true }', 'n'],
    // The Docker names of another project's networks.
    ['{ external: true, name: my_shop_default }', 'my-shop.default'],
    ['{ external: true, name: shop_back }', 'shop.back'],
    ['{ name: blog_n }', 'blog.n'],
    ['{}', 'blog.n'],
  ])('declared as %s is named %s', (declared, name) => {
    expect(networks(declared)).toEqual([name]);
  });
});

test('makes a link alias available on the whole network unless another service has that name', () => {
  const of = (link: string) =>
    read(
      `services:\n  a: { image: x, links: ["${link}"] }\n  db: { image: x }\n  other: { image: x, container_name: taken }`,
    );
  const made = of('db:database');
  expect(made.errors).toEqual([]);
  expect(made.services['my-shop1-db']).toMatchObject({
    networks: { 'my-shop1.default': ['db', 'database'] },
  });
  expect(of('db:other').errors).toEqual([
    '2: services.a.links cannot use alias other for db: another service already has that name',
  ]);
  expect(of('db:taken').errors).toHaveLength(1);
});

test('supports extra hosts and DNS settings', () => {
  const hosts = (field: string) => service(`extra_hosts: ${field}`).a['extraHosts'];
  const both = { 'old.test': '10.0.0.7', host: 'host-gateway' };
  expect(hosts('["old.test:10.0.0.7", "host=host-gateway"]')).toEqual(both);
  expect(hosts('{ old.test: 10.0.0.7, host: host-gateway }')).toEqual(both);
  expect(hosts('["six=[::1]", "seven:::1"]')).toEqual({ six: '::1', seven: '::1' });
  expect(service('extra_hosts: [x]').errors[0]).toContain('"x" is not NAME=ADDRESS');
  expect(service('extra_hosts: { a: [1.1.1.1, 1.1.1.2] }').warnings).toHaveLength(1);
  expect(service('dns: 1.1.1.1\ndns_search: [a.test]\ndns_opt: [use-vc]').a).toMatchObject({
    dns: ['1.1.1.1'],
    dnsSearch: ['a.test'],
    dnsOptions: ['use-vc'],
  });
});

test('appends domainname to the hostname', () => {
  const { a, warnings } = service('hostname: mail\ndomainname: example.com');
  expect([a['hostname'], warnings]).toEqual(['mail.example.com', []]);
  expect(a['networks']).toEqual({ 'my-shop1.default': ['a', 'mail', 'mail.example.com'] });
  expect(service('hostname: a.b.c\ndomainname: b.c').a['hostname']).toBe('a.b.c');
  expect(service('domainname: b.c').warnings[0]).toContain('is ignored without `hostname`');
  expect(service('mac_address: "02:42:ac:11:00:02"').warnings[0]).toContain('is ignored');
});
