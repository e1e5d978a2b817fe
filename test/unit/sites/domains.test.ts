/** Tests that projects keep their domains, and that paths inherit the access rules of their domain. */
import { describe, expect, onTestFinished, test } from 'vitest';
import type { ApplyAnswer } from '../../../daemon/answers/desired.ts';
import type { SiteAddAnswer, SiteDetails } from '../../../plugins/sites/operations/site-answers.ts';
import { resolveSites } from '../../../plugins/sites/schema/resolve.ts';
import type { Site } from '../../../plugins/sites/schema/site.ts';
import { Chained } from '../../page/chained.ts';
import { cli } from '../promotion/fixture.ts';

const basicAuth = [`ann:$2y$05$${'a'.repeat(53)}`];

async function cluster(hosts = 1): Promise<Chained> {
  const chain = await Chained.make(Array<string>(hosts).fill('prod'));
  onTestFinished(() => chain.world.stop());
  return chain;
}

/** Returns what `apply` gets for a Compose project with the service PROJECT-web and these sites. */
function project(name: string, sites: Record<string, object> = {}): object {
  const service = `${name}-web`;
  const text = JSON.stringify({
    apiVersion: 'trellis/v1',
    storage: { [name]: { role: 'web', path: `/srv/${name}` } },
    services: { [service]: { role: 'web', image: 'demo/web:1', ports: [80] } },
    sites: Object.fromEntries(
      Object.entries(sites).map(([site, fields]) => [site, { service, ...fields }]),
    ),
  });
  return { text, source: name, noPush: true, prune: true };
}

const deploy = (chain: Chained, ...given: Parameters<typeof project>): Promise<ApplyAnswer> =>
  chain.call('desired/apply', project(...given));
const routes = (chain: Chained, host = 0): string[] =>
  [...chain.view('prod', host).sites.values()].map(({ name, service }) => `${name} ${service}`);

describe("another project's file", () => {
  test.each(['a.test', 'a.test/api', '*.a.test', ':5432'])('cannot take %s', async (name) => {
    const chain = await cluster();
    const sites = { [name]: { tls: 'off' } };
    await deploy(chain, 'shop', sites);
    for (const [call, flags] of [
      ['desired/apply', {}],
      ['desired/apply', { dryRun: true }],
      ['desired/apply', { overwrite: true }],
    ] as const) {
      const { message } = await chain.refused(call, { ...project('blog', sites), ...flags });
      expect(message).toContain(`${name} belongs to project shop`);
      expect(message).toContain('`trellis site rm ');
    }
    expect(routes(chain)).toEqual([`${name} shop-web`]);
    expect(chain.view().services.has('blog-web')).toBe(false);
  });

  test.each([
    [{ 'www.a.test': {} }, 'a.test leads to shop and www.a.test to blog'],
    [{ 'b.test': { aliases: ['a.test'] } }, 'b.test leads to blog and a.test to shop'],
    [{ 'b.test': { aliases: ['www.a.test'] } }, 'b.test leads to blog and a.test to shop'],
  ])('cannot take a domain through an alias with %j', async (sites, words) => {
    const chain = await cluster();
    await deploy(chain, 'shop', { 'a.test': { aliases: ['www.a.test'] } });
    expect((await chain.refused('desired/apply', project('blog', sites))).message).toContain(words);
  });

  test('is told whose domain it is, and not to use --overwrite, if it was applied before', async () => {
    const chain = await cluster();
    await deploy(chain, 'shop', { 'a.test': {} });
    await deploy(chain, 'blog');
    const { message } = await chain.refused('desired/apply', project('blog', { 'a.test': {} }));
    expect(message).toContain('a.test belongs to project shop');
  });

  test('can add a path to the domain, and the plan names the project that served it', async () => {
    const chain = await cluster();
    await deploy(chain, 'shop', { 'a.test': {} });
    const { plan } = await deploy(chain, 'blog', { 'a.test/blog': {} });
    expect(plan?.warnings).toContain(
      'requests for a.test/blog will no longer reach project shop, which serves a.test',
    );
    expect(routes(chain)).toEqual(['a.test shop-web', 'a.test/blog blog-web']);
  });
});

describe('a domain that was added with `site add`', () => {
  const add = 'site add a.test --tls off --no-wait --yes --service';

  async function withTwoProjects(): Promise<Chained> {
    const chain = await cluster();
    for (const name of ['shop', 'blog']) await deploy(chain, name);
    expect(await cli(chain, `${add} shop-web`)).toMatchObject({ exit: 0 });
    return chain;
  }

  test('moves to another project only with the name of its owner', async () => {
    const chain = await withTwoProjects();
    for (const flags of ['', ' --dry-run', ' --take-from blog'])
      expect((await cli(chain, `${add} blog-web${flags}`)).error).toContain(
        '`trellis site add a.test --service blog-web --take-from shop`',
      );
    const { planned, parts } = await chain.call<SiteAddAnswer>('site/add', {
      site: 'a.test',
      service: 'blog-web',
      takeFrom: 'shop',
      dryRun: true,
    });
    expect(planned?.summary).toBe(
      'site a.test changes; project shop loses a.test, no other downtime',
    );
    expect(parts).toContainEqual(expect.objectContaining({ why: 'project shop loses a.test' }));
    expect(routes(chain)).toEqual(['a.test shop-web']);
    expect(await cli(chain, `${add} blog-web --take-from shop`)).toMatchObject({ exit: 0 });
    expect(routes(chain)).toEqual(['a.test blog-web']);
  });

  test('stays with its new owner when the move is undone', async () => {
    const chain = await withTwoProjects();
    const { hash } = await chain.call<SiteAddAnswer>('site/add', {
      site: 'a.test',
      service: 'blog-web',
      takeFrom: 'shop',
      noWait: true,
    });
    expect((await chain.refused('history/undo', { hash })).message).toContain(
      'a.test belongs to project blog',
    );
  });
});

test('of two projects that get a domain on two hosts at once, one keeps it and the other is refused', async () => {
  const chain = await cluster(2);
  const files = ['shop', 'blog'].map((name) => project(name, { 'a.test': {} }));
  for (const name of ['shop', 'blog']) await deploy(chain, name);
  chain.world.sim.isolate(1);
  for (const [host, file] of files.entries())
    await chain.world.call('desired/apply', file, { host });
  chain.world.sim.heal();
  chain.world.pass(60_000);
  expect(chain.view().problems).toMatchObject([{ kind: 'duplicate-name' }]);
  expect(routes(chain, 1)).toEqual(routes(chain, 0));
  const [winner, loser] =
    routes(chain)[0] === 'a.test shop-web' ? ['shop', 'blog'] : ['blog', 'shop'];
  expect((await cli(chain, 'conflicts ls')).out).toContain('a.test');
  const again = project(loser, { 'a.test': {} });
  expect((await chain.refused('desired/apply', again)).message).toContain(
    `a.test belongs to project ${winner}`,
  );
  await chain.call('desired/apply', { ...project(winner), overwrite: true });
  expect(routes(chain)).toEqual([`a.test ${loser}-web`]);
});

describe('a path', () => {
  test('inherits the rules that another project sets on its domain later, until it opts out', async () => {
    const chain = await cluster();
    const shown = (): Promise<SiteDetails> => chain.call('site/show', { site: 'a.test/blog' });
    await deploy(chain, 'blog', { 'a.test/blog': {} });
    const closed = await deploy(chain, 'shop', { 'a.test': { basicAuth, allow: ['10.0.0.0/8'] } });
    expect(closed.plan?.warnings).toContain(
      'site a.test/blog of project blog will inherit the basicAuth of a.test',
    );
    expect(await shown()).toMatchObject({ users: ['ann'], allow: ['10.0.0.0/8'] });
    for (const line of ['site ls', 'site show a.test/blog'])
      expect((await cli(chain, line)).out).toContain(
        'allow list (from a.test), password (from a.test)',
      );
    const opened = await deploy(chain, 'blog', { 'a.test/blog': { ignoreDomainRules: true } });
    expect(opened.plan?.warnings).toContain(
      'site a.test/blog of project blog requires no password: it no longer inherits the basicAuth of a.test',
    );
    expect(await shown()).toMatchObject({ access: [], allow: null, ignoreDomainRules: true });
  });

  const services = ['app', 'other', 'sso'].map((name) => ({
    name,
    ports: [{ name: 'http', container: 80, protocol: 'tcp' }],
  }));
  const forwardAuth = 'http://sso:80/';
  const [office, home] = [['10.0.0.0/8'], ['192.0.2.0/24']];
  const deny = 'acl bad src 192.0.2.1\nhttp-request deny if bad';

  test.each<[string, Record<string, Partial<Site>>, object]>([
    [
      'replaces only the rules that it sets',
      { 'a.test': { allow: office, basicAuth }, 'a.test/x/y': { allow: home } },
      { allow: home, basicAuth },
    ],
    [
      'takes each rule from the nearest site above it',
      { 'a.test': { allow: office, basicAuth }, 'a.test/x': { allow: home } },
      { allow: home, basicAuth },
    ],
    ['inherits from a wildcard', { '*.test': { basicAuth } }, { basicAuth }],

    [
      'inherits nothing from a sibling',
      { 'a.test/x/yz': { basicAuth }, 'b.test': { basicAuth } },
      {},
    ],
    [
      'inherits forward authentication',
      { 'a.test': { forwardAuth, authHeaders: ['X-User'] } },
      { forwardAuth, authHeaders: ['X-User'] },
    ],
    [
      'needs no login if it leads to the authentication service',
      { 'a.test': { forwardAuth, allow: office }, 'a.test/x/y': { service: 'sso' } },
      { allow: office },
    ],
    [
      "does not pass the domain's password to another service",
      { 'a.test': { basicAuth, keepAuthorization: true }, 'a.test/x/y': { service: 'other' } },
      { basicAuth },
    ],
    [
      'inherits only the haproxy lines that refuse requests',
      { 'a.test': { include: `timeout queue 5s\n${deny}` } },
      { include: deny },
    ],
    [
      'uses HTTPS for a password that its domain asks for over HTTPS',
      { 'a.test': { basicAuth }, 'a.test/x/y': { tls: 'off' } },
      { basicAuth },
    ],
  ])('%s', (_, given, expected) => {
    const sites = Object.entries({ 'a.test/x/y': {}, ...given }).map(([name, fields]) => ({
      name,
      service: 'app',
      ...fields,
    }));
    const all = resolveSites({ sites, services, hosts: [] } as never);
    const { site, tls, auth } = all.find((one) => one.site.name === 'a.test/x/y')!;
    const { name: _name, service: _service, tls: _tls, ...rules } = site;
    expect([rules, tls]).toEqual([expected, 'acme']);
    expect(auth?.service.name).toBe('forwardAuth' in expected ? 'sso' : undefined);
  });
});
