/** Tests which domains of sites the hosts resolve to a load balancer. */
import { expect, test } from 'vitest';
import type { RenderContext } from '../../../daemon/plan/plan-hooks.ts';
import { renderBalancer } from '../../../plugins/sites/plan/render-balancer.ts';

const domains = ['*.example.test', 'a.b.example.test', 'shop.test'];
const host = 'A.b.Example.test';

function resolved(settings: object, repositories: readonly object[] = []): readonly string[] {
  const hosts = [{ id: 'h2', roles: ['web'], meta: {}, address: '192.0.2.2', liveness: 'alive' }];
  const sites = domains.map((name) => ({ name, service: 'web', lb: 'web' }));
  const { siteNames = [] } = renderBalancer({
    self: 'h1',
    hosts,
    view: { instances: [] },
    committed: { inputs: { sites, hosts, repositories, services: [], roles: [] } },
    document: { repositories: new Map(), ...settings },
  } as unknown as RenderContext);
  return siteNames.map(({ name }) => name);
}

test.each([
  { syslogUpstream: { host: `${host}.` } },
  { servers: [{ kind: 'time', upstream: [{ host }] }] },
  { repositories: new Map([['saved', { url: `s3:http://${host}/b` }]]) },
])('a site does not capture the server in %o', (settings) => {
  expect(resolved(settings)).toEqual(['shop.test']);
});

test('a site resolves the name of a repository only if its server is verified', () => {
  for (const url of [`s3:HTTP://${host}:9000/b`, `sftp:u@${host}:/b`, `sftp://u@${host}:23//b`])
    expect(resolved({}, [{ url }])).toEqual(['shop.test']);
  const verified = [{ url: `s3:https://${host}/b` }, { url: `sftp:u@${host}:/b`, hostKey: 'key' }];
  expect(resolved({}, verified)).toEqual(domains);
});
