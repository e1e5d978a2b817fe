/** Tests site operations: how sites appear in plans and API responses, and what each host serves. */
import { beforeEach, describe, expect, test } from 'vitest';
import { exportFile } from '../../../crdt/file/export-file.ts';
import { balancerTopic } from '../../../plugins/sites/schema/balancer-fact.ts';
import { isShownLeaf } from '../../../crdt/kinds/shown-leaves.ts';
import { levelPut } from '../../../crdt/levels.ts';
import { applyOperations } from '../../../daemon/operations/desired/apply.ts';
import type { ApplyAnswer } from '../../../daemon/answers/desired.ts';
import { removeOperations } from '../../../daemon/operations/desired/remove-objects.ts';
import type { EditAnswer } from '../../../daemon/answers/edit.ts';
import { roleOperations } from '../../../daemon/operations/hosts/role.ts';
import { envOperations } from '../../../daemon/operations/environments/env.ts';
import { auditedParams } from '../../../daemon/operations/audit/audited-params.ts';
import { resolveSites } from '../../../plugins/sites/schema/resolve.ts';
import type { SiteAddAnswer, SiteRow } from '../../../plugins/sites/operations/site-answers.ts';
import { siteProblems } from '../../../plugins/sites/hooks.ts';
import { siteOperations } from '../../../plugins/sites/operations/site.ts';
import type { HostTools } from '../../../daemon/operations/tools.ts';
import { FakeNode, runOperation, session } from '../operations/fake-node.ts';
import { siteRequests } from '../../../plugins/sites/plan/render-balancer.ts';
import { apiDomains } from '../../../crdt/addresses/api-site.ts';
import { withEditing } from '../operations/editing.ts';
import { numberedPorts } from '../../../plugins/firewall/plan/firewall-inputs.ts';
import { providerKey } from '../../../crdt/rented-hosts.ts';
import { isPlanStale } from '../../../daemon/health/plans/waiting-steps.ts';

let node: FakeNode;
const operations = [
  ...applyOperations,
  ...envOperations,
  ...removeOperations,
  ...roleOperations,
  ...siteOperations({} as HostTools),
];
const run = <Answer>(name: string, given: object = {}, more: object = {}): Promise<Answer> =>
  runOperation(operations, name, given, { node, ...more }) as Promise<Answer>;

const shop = 'shop: { role: web, image: "shop:1", ports: [{ name: http, container: 8080 }] }';
const apply = (sites: string, more: object = {}, services = shop): Promise<ApplyAnswer> =>
  run('desired/apply', {
    text: `apiVersion: trellis/v1\nservices: { ${services} }\nsites: { ${sites} }`,
    source: 'shop.yaml',
    ...more,
  });
const lines = ({ plan }: ApplyAnswer): string[] =>
  (plan?.services ?? [])
    .filter(({ name }) => name.startsWith('site '))
    .map(({ name, what, how }) => `${name}: ${what} | ${how}`);
const row = async (): Promise<SiteRow> => (await run<SiteRow[]>('site/ls'))[0]!;
const setBalancerFact = (host: string, more: object = {}): void =>
  node.setFact(balancerTopic, host, {
    state: 'running',
    plan: node.committed?.pointerHash,
    ...more,
  });

beforeEach(() => {
  node = new FakeNode(['h1', 'h2', 'h3']);
  for (const host of node.hostList) host.roles = host.name === 'h3' ? [] : ['web'];
});

test('lists a site in the plan when it is added, changed, moved or removed, but not on an identical apply', async () => {
  expect(lines(await apply('a.test: { service: shop, tls: off }'))).toEqual([
    'site a.test: routes to shop:8080, through h1 and h2 | plain HTTP',
  ]);
  expect(await apply('a.test: { service: shop, tls: off }')).toMatchObject({
    hash: null,
    plan: { summary: 'nothing changes' },
  });
  const changed = await apply('a.test: { service: shop, tls: off, allow: 10.0.0.0/8 }');
  expect([lines(changed), changed.plan?.summary]).toEqual([
    ['site a.test: allows everyone → 10.0.0.0/8 | without downtime'],
    'site a.test changes; no downtime',
  ]);
  expect(node.committed?.inputs.sites?.[0]?.allow).toEqual(['10.0.0.0/8']);
  node.host('h3').roles = ['lb'];
  expect(lines(await apply('a.test: { service: shop, tls: off, allow: 10.0.0.0/8 }'))).toEqual([
    'site a.test: load balancers h1 and h2 → h3 | clients that DNS still sends to h1 and h2 will get no response',
  ]);
  expect(lines(await apply('', { prune: true }))).toEqual([
    'site a.test: is removed | its service keeps running',
  ]);
  await apply('a.test: { service: shop, tls: off }');
  expect(lines(await apply('', { prune: true }, ''))).toEqual([
    'site a.test: is removed | it stops responding',
  ]);
});

test('marks the plan as stale when a site is added without planning', async () => {
  await apply('');
  await apply('a.test: { service: shop }', { noPlan: true });
  expect(isPlanStale(node)).toBe(true);
});

test('includes sites in an export', async () => {
  await apply(
    'a.test/api: { service: shop, timeout: 5m, sticky: true }, ":5432": { service: shop }',
  );
  expect(exportFile(node.envView())['sites']).toEqual({
    ':5432': { service: 'shop' },
    'a.test/api': { service: 'shop', sticky: true, timeout: '5m' },
  });
});

test('rejects sites below the required feature level', async () => {
  node.doc.edit(session.id, 'level', [levelPut(5)]);
  await expect(apply('a.test: { service: shop }')).rejects.toMatchObject({ code: 'LEVEL_TOO_LOW' });
});

test("rejects a service that takes port 80 from the load balancers, and the removal of a service that another file's site uses", async () => {
  await apply('a.test: { service: shop }');
  const other = (text: string, more = {}) =>
    run('desired/apply', {
      text: `apiVersion: trellis/v1\n${text}`,
      source: 'other.yaml',
      ...more,
    });
  await expect(
    other('services: { old: { role: web, image: "old:1", ports: ["80:80"] } }'),
  ).rejects.toThrow('site a.test needs port 80 on h1, but service old uses it');
  await other('sites: { b.test: { service: shop } }');
  await expect(apply('', { prune: true }, '')).rejects.toThrow('site b.test requires service shop');
});

test('refuses to plan a file that `apply` would refuse because of a site', async () => {
  await apply('a.test: { service: shop }');
  const text =
    'apiVersion: trellis/v1\nservices: { old: { role: web, image: "old:1", ports: ["80:80"] } }';
  await expect(run('plan/show', { text, source: 'other.yaml' })).rejects.toThrow('needs port 80');
});

test('moves a site to its renamed service, and otherwise says how to keep the domain available', async () => {
  const point = (service: string) =>
    run('site/add', { domain: 'a.test', service, tls: 'off', noWait: true });
  const renamed = shop.replace('shop: {', 'store: {');
  const other = shop.replace('shop: {', 'next: {').replace('shop:1', 'next:1');
  await apply('');
  await point('shop');
  await apply('', { prune: true }, renamed);
  expect(node.envView().sites.get('a.test')).toMatchObject({ service: 'store', tls: 'off' });
  await expect(apply('', { prune: true }, other)).rejects.toThrow(
    /was not applied: site a.test requires service store.*`trellis site add 'a.test' --service NAME`/,
  );
  await apply('', {}, other);
  await point('next');
  await apply('', { prune: true }, other);
  expect([...node.envView().services.keys()]).toEqual(['next']);
});

test('reports a site as serving only when its load balancers have the plan, their ports and a responding instance', async () => {
  await apply('a.test: { service: shop, tls: off }');
  expect(await row()).toMatchObject({ state: 'coming', url: 'http://a.test' });
  setBalancerFact('h1');
  setBalancerFact('h2', { taken: [{ port: 80, by: 'nginx (process 7)' }] });
  expect(await row()).toMatchObject({
    state: 'partly',
    reason: 'h2: port 80 is in use by nginx (process 7), so sites cannot be served on it',
  });
  setBalancerFact('h2');
  expect(await row()).toMatchObject({ state: 'serving', reason: null });
  expect(siteProblems(node, 0)).toEqual([]);
  for (const host of ['h1', 'h2'])
    setBalancerFact(host, {
      empty: ['shop/http'],
      down: [{ pool: 'shop/http', host: 'h1', answer: 'status 500' }],
    });
  expect(await row()).toMatchObject({
    state: 'down',
    reason: 'no instance of shop is responding on port 8080 (h1: status 500)',
  });
  expect(siteProblems(node, 0)).toMatchObject([{ subject: 'site a.test' }]);
  // An unrelated plan change does not clear the alert.
  await apply(
    'a.test: { service: shop, tls: off }',
    {},
    `${shop}, other: { role: web, image: "other:1" }`,
  );
  expect(await row()).toMatchObject({ state: 'down' });
  setBalancerFact('h1');
  node.host('h2').liveness = 'dead';
  expect(await row()).toMatchObject({ state: 'partly', reason: 'h2 is not responding' });
});

test('warns about a site without a load balancer, and fails instead of waiting for it', async () => {
  const site = 'a.test: { service: shop, lb: edge }';
  expect((await apply(site)).plan?.warnings).toContain(
    'site a.test is not served because no host has the role edge',
  );
  node.runEverything();
  await expect(apply(site, { wait: true, watchMs: 0 })).rejects.toThrow(
    'site a.test is unavailable: no host has role edge',
  );
});

test.each([
  [
    { ports: ['8080/tcp'] },
    {},
    'port 8080 (the only one that the image exposes)',
    'one per host, role web',
  ],
  [
    { ports: ['80/tcp', '443/tcp'] },
    { count: 3 },
    'port 80 (the image exposes 80, 443)',
    '3 in total, role web',
  ],
  [
    { ports: ['1/tcp'], labels: { 'trellis.port': '2' } },
    {},
    'port 2 (from an image label)',
    'one per host, role web',
  ],
  [
    { volumes: ['/data'], labels: { 'trellis.port': '2' } },
    { port: 3 },
    'port 3',
    '1 in total, because the image stores data in /data, role web',
  ],
])(
  'derives the defaults of `site add` from the image metadata %j',
  async (hints, given, port, place) => {
    const runtime = {
      imageHints: async () => ({ ports: [], volumes: [], labels: {}, ...hints }),
      localImageId: async () => null,
    };
    const remote = async () => ({ host: 'h1', isInstalled: false, taken: [], counts: [] });
    const answer = await run<SiteAddAnswer>(
      'site/add',
      { domain: ':5000', image: 'shop:1', dryRun: true, ...given },
      { runtime, remote },
    );
    expect(answer.headline).toBe(`:5000: new service port-5000, ${port}`);
    expect(answer.parts.slice(0, 2)).toMatchObject([
      { what: 'run port-5000', why: place },
      { what: 'install haproxy' },
    ]);
    expect(node.envView().sites.size).toBe(0);
  },
);

test('changes only the given fields when `site add` updates an existing site', async () => {
  await apply('":5000": { service: shop, allow: 10.0.0.0/8, timeout: 5m }');
  const remote = async () => ({ host: 'h1', isInstalled: true, taken: [], counts: [] });
  await run('site/add', { site: ':5000', allow: ['none'], sticky: true, noWait: true }, { remote });
  expect(exportFile(node.envView())['sites']).toEqual({
    ':5000': { service: 'shop', sticky: true, timeout: '5m' },
  });
});

test('validates certificate settings and clears them with `off`', async () => {
  const set = (key: string, value: string) => run('env/set', { key, value });
  await set('acme.directory', 'staging');
  await set('lb.trust', '10.1.0.0/8, 2001:db8::/32');
  await expect(set('acme.dnsHook', 'hook; rm -rf /')).rejects.toThrow(
    'must be the absolute path of a program',
  );
  await expect(set('acme.directory', 'http://plain.example')).rejects.toMatchObject({
    code: 'INVALID',
  });
  expect(node.envView().siteSettings).toEqual({
    acmeDirectory: expect.stringContaining('acme-staging'),
    trust: ['10.0.0.0/8', '2001:db8::/32'],
  });
  await set('acme.directory', 'off');
  expect(node.envView().siteSettings?.acmeDirectory).toBeUndefined();
});

test('warns when adding or removing a path bypasses an allowlist', async () => {
  const closed = '{ service: shop, tls: off, allow: 10.0.0.0/8 }';
  const open = '{ service: shop, tls: off }';
  const come = await apply(
    `a.test: ${closed}, a.test/x/y: { service: shop, ignoreDomainRules: true }, a.test/z: ${open}, b.test: ${open}, b.test/admin: ${closed}`,
  );
  expect(come.plan?.warnings).toEqual([
    'site a.test/x/y is open to everyone: it does not inherit the allow list of a.test',
  ]);
  const gone = await run<SiteAddAnswer>('site/rm', { site: 'b.test/admin', dryRun: true });
  expect(gone.warnings).toContain(
    'b.test/admin will be served by site b.test, which is open to everyone',
  );
});

test.each([true, false])(
  'warns that the first host with role lb takes over the sites from other hosts (dry run: %s)',
  async (dryRun) => {
    await apply('a.test: { service: shop, tls: off }');
    const { warnings } = await run<SiteAddAnswer>('role/add', {
      roles: ['lb'],
      hosts: ['h3'],
      dryRun,
    });
    expect(warnings).toEqual([
      'site a.test is no longer served by h1 and h2: DNS must point to h3 (role lb)',
    ]);
  },
);

test('lets `service rm` remove only unused services that were created by a command', async () => {
  await apply('');
  await expect(run('service/rm', { service: 'shop' })).rejects.toThrow('delete it from the file');
  const remote = async () => ({ host: 'h1', isInstalled: true, taken: [], counts: [] });
  const text =
    'apiVersion: trellis/v1\nservices: { ws: { role: web, image: "ws:1", ports: [80] } }';
  await run('desired/apply', { text, was: 'apiVersion: trellis/v1\nsites: {}' });
  await run('site/add', { site: ':5000', service: 'ws', noWait: true }, { remote });
  await expect(run('service/rm', { service: 'ws' })).rejects.toThrow('used by site :5000');
  await run('site/rm', { site: ':5000' });
  await run('service/rm', { service: 'ws' });
  expect(node.committed?.inputs.services.map(({ name }) => name)).toEqual(['shop']);
});

test("suggests the full name of a project's service when given its short name", async () => {
  const services = `${shop.replace('shop:', 'blog-web:')}, ${shop.replace('shop:', 'ws:')}`;
  await expect(apply('a.test: { service: web }', {}, services)).rejects.toThrow(
    'did you mean blog-web?',
  );
});

test('warns that `site add` flags for a new service have no effect on an existing one', async () => {
  await apply('":5000": { service: shop }');
  const remote = async () => ({ host: 'h1', isInstalled: true, taken: [], counts: [] });
  const given = { site: ':5000', image: 'shop:1', environment: { A: 'b' }, noWait: true };
  const { warnings } = await run<SiteAddAnswer>('site/add', given, { remote });
  expect(warnings?.join()).toContain(
    '--set-env applies only to a new service, but shop already exists',
  );
});

test('lists the command that opens a port in another firewall in the plan of `site add`', async () => {
  await apply('');
  const openings = ['ufw allow 80/tcp comment trellis'];
  const remote = async () => ({ host: 'h1', isInstalled: true, taken: [], openings, counts: [] });
  const given = { domain: ':80', service: 'shop', dryRun: true };
  const { parts } = await run<SiteAddAnswer>('site/add', given, { remote });
  expect(parts).toContainEqual(expect.objectContaining({ who: 'h1', what: openings[0] }));
});

test('does not warn about an undeclared role that a service uses', async () => {
  await apply('');
  const warnings = async (role: string) =>
    (await run<EditAnswer>('role/add', { roles: [role], hosts: ['h3'] })).warnings ?? [];
  expect(await warnings('web')).toEqual([]);
  expect(await warnings('wbe')).toEqual([expect.stringContaining('role wbe does not exist')]);
});

test('sets the protocol, users and prefix with `site add`, and shows password hashes only in exports', async () => {
  await apply('');
  const remote = async () => ({ host: 'h1', isInstalled: true, taken: [], counts: [] });
  const { entry } = await run<{ entry: string }>('site/hash-password', {
    user: 'ann',
    password: 'x',
  });
  const site = '192.0.2.7/tool';
  const given = {
    site,
    service: 'shop',
    tls: 'off',
    protocol: 'grpc',
    credentials: [entry],
    stripPrefix: true,
    noWait: true,
  };
  await run('site/add', given, { remote });
  expect(exportFile(node.envView())['sites']).toEqual({
    [site]: { service: 'shop', tls: 'off', protocol: 'h2c', basicAuth: [entry], stripPrefix: true },
  });
  node.host('h1').roles = [];
  await apply('');
  const shown = await run('site/show', { site }, { remote });
  expect(shown).toMatchObject({ protocol: 'h2c', users: ['ann'], stripPrefix: true });
  expect(JSON.stringify([shown, auditedParams(given)])).not.toContain('$2');
  expect(isShownLeaf('/basicAuth')).toBe(false);
  await run(
    'site/add',
    { site, protocol: 'http', credentials: ['none'], stripPrefix: false, noWait: true },
    { remote },
  );
  expect(exportFile(node.envView())['sites']).toEqual({ [site]: { service: 'shop', tls: 'off' } });
});

const users = `basicAuth: "ann:$2y$05$${'a'.repeat(53)}"`;

test.each([users, 'protocol: https', 'stripPrefix: true', 'near: dc'])(
  'requires feature level 7 for %s',
  async (field) => {
    node.doc.edit(session.id, 'level', [levelPut(6)]);
    await expect(apply(`a.test/x: { service: shop, ${field} }`)).rejects.toMatchObject({
      code: 'LEVEL_TOO_LOW',
    });
  },
);

test('passes a password on to a path below feature level 10, which only the opt-out needs', async () => {
  node.doc.edit(session.id, 'level', [levelPut(9)]);
  const sites = (more: string): string =>
    `a.test: { service: shop, ${users} }, a.test/x: { service: shop${more} }`;
  expect(lines(await apply(sites('')))[1]).toContain('inherits access rules from a.test');
  await expect(apply(sites(', ignoreDomainRules: true'))).rejects.toMatchObject({
    code: 'LEVEL_TOO_LOW',
  });
});

test.each([
  ['timeout: 5m', '', ['timeout of 5m, but shop drains for only 30s']],
  ['', 'update: { drain: 5s }, ', ['timeout of 1m, but shop drains for only 5s']],
  ['timeout: 5m', 'update: { drain: 5m }, ', []],
])('with site {%s} and service {%s}, warns about %j', async (site, service, warnings) => {
  const { plan } = await apply(
    `a.test: { service: shop, ${site} }`,
    {},
    shop.replace('role', `${service}role`),
  );
  expect(plan?.warnings).toEqual(warnings.map((words) => expect.stringContaining(words)));
});

test('reports a site as down and raises an alert when its load balancers see only errors', async () => {
  await apply('a.test: { service: shop, tls: off }');
  for (const host of ['h1', 'h2']) setBalancerFact(host, { failing: ['a.test'] });
  expect(await row()).toMatchObject({ state: 'down', todo: expect.stringContaining('--protocol') });
  expect(siteProblems(node, 0)).toMatchObject([{ subject: 'site a.test' }]);
});

test("uses a site's domain for health checks, and a wildcard only as a last resort", async () => {
  const requests = async (sites: string) => {
    await apply(`"*.a.test": { service: shop, tls: off }, ":5000": { service: shop }, ${sites}`);
    return siteRequests(resolveSites(node.committed!.inputs)).get('shop');
  };
  expect(await requests('')).toEqual({
    8080: { host: 'www.a.test', scheme: 'http', protocol: 'http' },
  });
  expect(await requests('b.test/x: { service: shop, protocol: h2c }')).toEqual({
    8080: { host: 'b.test', scheme: 'https', protocol: 'h2c' },
  });
});

test('lets `site add` take over port 80 from its service, whose file still applies unchanged', async () => {
  const ports =
    '[{ name: http, container: 8080, host: 80, expose: public, reach: cluster }, "2222:22"]';
  const applyProject = () => apply('', {}, `shop: { role: web, image: "shop:1", ports: ${ports} }`);
  const published = () =>
    node
      .envView()
      .services.get('shop')
      ?.ports.flatMap(({ host }) => host ?? []);
  await applyProject();
  const remote = async () => ({
    host: 'h1',
    isInstalled: true,
    taken: [{ port: 80, by: 'docker-proxy' }],
    counts: [],
  });
  const given = { site: '192.0.2.7', service: 'shop', tls: 'off', noWait: true };
  const { parts } = await run<SiteAddAnswer>('site/add', { ...given, dryRun: true }, { remote });
  expect(parts[0]).toMatchObject({ what: 'take over port 80 from shop' });
  expect(published()).toEqual([80, 2222]);
  await run('site/add', given, { remote });
  expect(published()).toEqual([2222]);
  expect(await applyProject()).toMatchObject({ changed: 0 });
});

describe('a site that names a port which its service does not declare', () => {
  const blog = (more = ''): string => `blog-web: { role: web, image: "blog:1"${more} }`;
  const remote = async () => ({ host: 'h1', isInstalled: true, taken: [], counts: [] });
  const given = { site: '192.0.2.7', service: 'blog-web', port: 80, tls: 'off', noWait: true };
  const add = (): Promise<SiteAddAnswer> => run('site/add', given, { remote });
  const routed = (): string[] => numberedPorts(node.committed!.inputs).map(({ key }) => key);

  test('gets a route to it, which the unchanged service keeps until the site is removed', async () => {
    await apply('', {}, blog());
    const before = node.committed?.inputs.services;
    expect((await add()).warnings).toEqual([]);
    expect(await row()).toMatchObject({ service: 'blog-web', port: 80 });
    expect(node.committed?.inputs.services).toEqual(before);
    expect(await apply('', {}, blog())).toMatchObject({ changed: 0 });
    expect(routed()).toEqual(['blog-web/p80']);
    await run('site/rm', { site: given.site });
    expect(routed()).toEqual([]);
  });

  test('is accepted in a file, with a warning if the service declares other ports', async () => {
    const site = 'a.test: { service: blog-web, port: 80, forwardAuth: "http://blog-web:4180/" }';
    const { plan } = await apply(site, {}, blog(', ports: [22]'));
    expect(plan?.warnings).toEqual([
      expect.stringContaining('uses port 80 of blog-web, which declares only 22'),
      expect.stringContaining('uses port 4180 of blog-web'),
    ]);
    expect(routed().toSorted()).toEqual(['blog-web/p22', 'blog-web/p4180', 'blog-web/p80']);
  });

  test("is refused for a service in the host's network", async () => {
    await apply('', {}, blog(', networkMode: host, ports: [{ container: 81, host: 81 }]'));
    await expect(add()).rejects.toThrow('has no TCP port 80; its ports are p81 (81); correct');
  });

  test('is refused while hosts of the previous release may have to route it', async () => {
    node.doc.edit(session.id, 'level', [levelPut(8)]);
    await apply('', {}, blog(', ports: [22]'));
    await expect(add()).rejects.toThrow('`trellis env set level 9`');
  });
});

test('publishes Trellis itself from feature level 7', async () => {
  const site = 't.test: { service: trellis }';
  node.doc.edit(session.id, 'level', [levelPut(6)]);
  await expect(apply(site)).rejects.toThrow('needs feature level 7');
  node.doc.edit(session.id, 'level', [levelPut(7)]);
  expect(lines(await apply(site))[0]).toContain('publishes the web UI, API and registry');
  expect(apiDomains(node.committed?.inputs)).toEqual(['t.test']);
});

test.each([
  ['t.test/x: { service: trellis }', 'needs a whole domain'],
  ['":9000": { service: trellis }', 'needs a whole domain'],
  ['t.test: { service: trellis, tls: off }', 'needs HTTPS'],
  ['t.test: { service: trellis, port: 80 }', 'port does not apply'],
])('rejects the site %s', (site, reason) => expect(apply(site)).rejects.toThrow(reason));

test('rejects a new service named trellis, and keeps an existing one behind its site', async () => {
  const own = shop.replace('shop:', 'trellis:');
  await expect(apply('', {}, own)).rejects.toThrow('reserved for Trellis itself');
  await apply('');
  const { id } = node.envView().services.get('shop')!;
  node.doc.edit(session.id, 'as an earlier release wrote it', [
    { object: id, pointer: '/name', value: 'trellis' },
    { object: 'names', pointer: '/service/shop', value: null },
    { object: 'names', pointer: '/service/trellis', value: id },
  ]);
  const site = 't.test: { service: trellis }';
  expect(lines(await apply(site, {}, own))[0]).toContain('routes to trellis:8080');
  expect(apiDomains(node.committed?.inputs)).toEqual([]);
  const pruning = {
    text: `apiVersion: trellis/v1\nsites: { ${site} }`,
    source: 'shop.yaml',
    prune: true,
  };
  await expect(
    runOperation(withEditing(operations), 'desired/apply', pruning, { node }),
  ).rejects.toThrow('site t.test requires service trellis');
});

test('uses no rented host as a load balancer', async () => {
  node.host('h2').meta = { [providerKey]: 'dev' };
  await apply('a.test: { service: shop }');
  expect((await row()).balancers).toEqual(['h1']);
});
