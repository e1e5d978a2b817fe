/** Tests that names and dependencies mean the same wherever a project's services are placed. */
import { describe, expect, test } from 'vitest';
import type { InstanceFact } from '../../../crdt/facts/instances-fact.ts';
import type { ClusterId } from '../../../crdt/ids.ts';
import type { ServiceSpec } from '../../../crdt/kinds/service.ts';
import type { Service } from '../../../crdt/objects.ts';
import type { RenderInput } from '../../../daemon/plan/render/render-input.ts';
import { renderView } from '../../../daemon/plan/render/render.ts';
import { revisionOf } from '../../../daemon/plan/rollout/revisions.ts';
import { hostsText } from '../../../plugins/docker/network/hosts-files.ts';
import { hostId, inputsOf, serviceOf, sha256 } from '../../property/plan/plan-arbitraries.ts';

type Specs = Readonly<Record<string, Partial<ServiceSpec>>>;

/** The part of a service's name before the dash is its project. */
function servicesOf(specs: Specs): readonly Service[] {
  return Object.entries(specs).map(([name, spec], n) => ({
    ...serviceOf(n, { name, ...spec }),
    source: name.split('-')[0]!,
  }));
}

/** Renders one service on a host that has the services `here`, or else all of them. */
function render(
  specs: Specs,
  name: string,
  { here = Object.keys(specs), ...more }: Partial<RenderInput> & { here?: string[] } = {},
) {
  const services = servicesOf(specs);
  const view = renderView({
    clusterId: '5a'.repeat(16) as ClusterId,
    env: 'prod',
    self: { id: hostId(0), name: 'h0', meta: {}, advertise: '10.0.0.0' },
    placements: services
      .filter((one) => here.includes(one.name))
      .map((one) => ({ service: one.id, serviceName: one.name, slot: '0', host: hostId(0) })),
    inputs: inputsOf(services, []),
    addresses: new Map(services.map((one, n) => [one.name, n])),
    storage: [],
    keep: [],
    live: [],
    held: new Map(),
    holders: new Map(),
    heldBackBy: new Map(),
    leaseRoot: '',
    reach: () => null,
    sha256,
    ...more,
  });
  return { view, instance: view.instances.find(({ service }) => service === name)! };
}

/** Returns the services that the hosts file of `client` gives for a name. */
function resolve(specs: Specs, client: string, name: string, here?: string[]): string[] {
  const { view, instance } = render(specs, client, here && { here });
  const { networkNames = {} } = instance;
  const text = hostsText(view, { hostname: 'own', address: 'itself', networkNames });
  return text.split('\n').flatMap((line) => {
    const [address = '', found] = line.split('\t');
    const service = view.routes.find((route) => route.address === address)?.service;
    return found === name ? (service ?? address) : [];
  });
}

describe('a name', () => {
  const shop = {
    'shop-db': { follows: 'shop', networks: { 'shop.default': ['db', 'Store'] } },
    'shop-proxy': { follows: 'shop', networks: { 'shop.default': ['proxy'], edge: ['proxy'] } },
    'shop-web': { count: { perRole: { min: 3, max: 3 } }, networks: { 'shop.default': ['web'] } },
  };
  const blog = { 'blog-db': { follows: 'blog', networks: { edge: ['db', 'posts'] } } };

  test.each([[['shop-web']], [['shop-web', 'shop-db']]])(
    'of a service that may be on another host resolves to its address on a host with %j',
    (here) => {
      expect(resolve(shop, 'shop-web', 'db', here)).toEqual(['shop-db']);
      expect(resolve(shop, 'shop-web', 'store', here)).toEqual(['shop-db']);
    },
  );

  test('is left to the engine only if both services always share a host', () => {
    expect(resolve(shop, 'shop-proxy', 'db')).toEqual([]);
    expect(resolve(shop, 'shop-proxy', 'web')).toEqual(['shop-web']);
    expect(resolve({ ...shop, ...blog }, 'shop-proxy', 'posts')).toEqual(['blog-db']);
  });

  test("that two projects use refers to the client's own service, and is hidden from the engine", () => {
    const both = { ...shop, ...blog };
    expect(resolve(both, 'shop-proxy', 'db')).toEqual(['shop-db']);
    expect(render(both, 'blog-db').instance.hiddenAliases).toEqual({ edge: ['db'] });
    expect(render(both, 'shop-db').instance.hiddenAliases).toBeUndefined();
  });

  test('of an own service on another network reaches neither another project nor the cluster', () => {
    const specs = {
      ...blog,
      'shop-db': shop['shop-db'],
      'shop-proxy': { follows: 'shop', networks: { edge: ['proxy'] } },
      db: { ports: [{ name: 'sql', container: 5432 }] },
    };
    expect(resolve(specs, 'shop-proxy', 'db')).toEqual([]);
  });

  test("is not left to the engine if it is the hostname of another project's container", () => {
    const wiki = { 'wiki-sql': { hostname: 'DB', networks: { 'wiki.default': ['sql', 'DB'] } } };
    expect(resolve({ ...shop, ...wiki }, 'shop-proxy', 'db')).toEqual(['shop-db']);
    expect(resolve({ ...shop, sql: { hostname: 'db' } }, 'shop-proxy', 'db')).toEqual(['shop-db']);
    const own = { ...shop, 'shop-db': { ...shop['shop-db'], hostname: 'store' } };
    expect(resolve(own, 'shop-proxy', 'store')).toEqual([]);
  });

  test("of a service on internal networks resolves to its container if it is another project's hostname", () => {
    const specs = { ...shop, 'shop-db': { ...shop['shop-db'], internal: true } };
    const namesOf = (more: Specs) =>
      render({ ...specs, ...more }, 'shop-proxy').instance.networkNames;
    expect(namesOf({})).toMatchObject({ db: [] });
    expect(namesOf({ sql: { hostname: 'db' } })).toMatchObject({ db: { peers: ['shop-db'] } });
  });

  test("that is the hostname of a container on none of the client's networks is unreachable", () => {
    const withHostname = (hostname: string, more: Partial<ServiceSpec> = {}): Specs => ({
      ...shop,
      'wiki-sql': { hostname, networks: { 'wiki.default': [hostname] }, ...more },
    });
    const lookUp = (name: string, more?: Partial<ServiceSpec>): string[] =>
      resolve(withHostname(name, more), 'shop-proxy', name);
    expect(lookUp('sql')).toEqual(['255.255.255.255']);
    expect(lookUp('wiki-sql')).toEqual(['wiki-sql']);
    expect(lookUp('sql.example.com')).toEqual([]);
    expect(lookUp('nas', { networkMode: 'host' })).toEqual([]);
  });

  test('that only other projects use resolves to all of them', () => {
    const specs = {
      ...blog,
      'wiki-db': { follows: 'wiki', networks: { edge: ['db'] } },
      'edge-proxy': { networks: { edge: ['proxy'] } },
    };
    expect(resolve(specs, 'edge-proxy', 'db')).toEqual(['blog-db', 'wiki-db']);
  });

  test('of the only instance resolves to that container itself, so that a server can listen on it', () => {
    const specs = {
      'shop-api': { count: { perRole: { min: 1, max: 1 } }, networks: { 'shop.default': ['api'] } },
    };
    expect(resolve(specs, 'shop-api', 'api')).toEqual(['itself']);
  });

  test('that Docker Compose gives to the first container of a service works on its networks', () => {
    expect(resolve({ ...shop, ...blog }, 'shop-proxy', 'blog-db-1')).toEqual(['blog-db']);
    expect(resolve({ ...shop, ...blog }, 'shop-web', 'blog-db-1')).toEqual([]);
  });

  test('does not affect whether a container is recreated', () => {
    const spec = (specs: Specs) => render(specs, 'blog-db').instance.spec;
    expect(spec({ ...blog, ...shop })).toBe(spec(blog));
  });
});

describe('a dependency that may be on another host', () => {
  const specs: Specs = {
    'shop-db': { follows: 'shop' },
    'shop-setup': { follows: 'shop', restart: 'on-error', waitFor: { 'shop-db': 'healthy' } },
    'shop-web': { waitFor: { 'shop-db': 'healthy', 'shop-setup': 'done' } },
  };
  const [db, setup, web] = servicesOf(specs) as [Service, Service, Service];
  const report = (service: Service, fact: Partial<InstanceFact>, isDead = false) => {
    const revision = revisionOf(service, null, sha256);
    const instance = { serviceId: service.id, revision, health: 'none', ...fact } as InstanceFact;
    return { instance, isDead };
  };
  const lastEnd = { atMs: 1, exitCode: 0, text: '' };
  const finished = { state: 'exited', lastEnd, isDone: true } as const;
  const standby = report(db, { state: 'created' });
  const primary = report(db, { state: 'running', health: 'healthy' });
  const awaited = (...reported: NonNullable<RenderInput['reported']>) =>
    render(specs, 'shop-web', { reported }).instance.awaited?.service;

  test('is met by an instance anywhere, and not by the local standby', () => {
    expect(render(specs, 'shop-web').instance.waitFor).toEqual({});
    expect(awaited(standby)).toBe('shop-db');
    expect(awaited(report(db, { state: 'running', health: 'starting' }))).toBe('shop-db');
    expect(awaited(standby, primary)).toBe('shop-setup');
    expect(awaited(standby, primary, report(setup, finished))).toBeUndefined();
  });

  test('is not met by its previous version or a dead host, except by a job that finished there', () => {
    expect(awaited(primary, report(setup, { ...finished, revision: 'old' }))).toBe('shop-setup');
    expect(awaited({ ...primary, isDead: true }, report(setup, finished))).toBe('shop-db');
    expect(awaited(primary, report(setup, finished, true))).toBeUndefined();
  });

  test('reports its revision also as a job, which an older release does not', () => {
    expect(render(specs, 'shop-setup').instance.revision).toBe(revisionOf(setup, null, sha256));
    const { revision: _revision, ...old } = report(setup, finished).instance;
    expect(awaited(primary, { instance: old, isDead: false })).toBeUndefined();
    expect(awaited(primary, { instance: { ...old, isDue: true }, isDead: false })).toBe(
      'shop-setup',
    );
  });

  test('does not delay the failover of a version that has run', () => {
    expect(awaited(standby, report(web, { state: 'running' }, true))).toBeUndefined();
    expect(awaited(standby, report(web, { state: 'running', revision: 'old' }))).toBe('shop-db');
  });

  test('is not awaited while it is stopped', () => {
    const stopped = { ...specs, 'shop-db': { isEnabled: false } };
    expect(render(stopped, 'shop-web').instance.awaited?.service).toBe('shop-setup');
  });

  test('runs once as a job even on a host without its dependents', () => {
    const { instance } = render(specs, 'shop-setup', { here: ['shop-db', 'shop-setup'] });
    expect(instance).toMatchObject({ isAwaited: true, waitFor: { 'shop-db': 'healthy' } });
  });
});
