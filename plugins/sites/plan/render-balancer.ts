/**
 * Generates one host's load balancer configuration: its sites, and every host that may run their services. All
 * functions in this module are pure.
 */
import { compareText } from '../../../crdt/codec.ts';
import type { HostId } from '../../../crdt/ids.ts';
import { updateDefaults } from '../../../crdt/kinds/update.ts';
import type { HostView } from '../../../crdt/model.ts';
import type { Service, ServicePort } from '../../../crdt/objects.ts';
import type { PlanInputs } from '../../../crdt/plan.ts';
import { isSameValue } from '../../../crdt/same-value.ts';
import {
  balancerRoles,
  resolveSites,
  domainsOf,
  timeoutMsOf,
  type ResolvedSite,
  authBackendOf,
} from '../schema/resolve.ts';
import type { DesiredView } from '../../api.ts';
import type { Candidate, DesiredPool, DesiredSite } from '../schema/desired.ts';
import type { RenderContext } from '../../../daemon/plan/plan-hooks.ts';
import { isWildcard, isAddressName } from '../../../crdt/addresses/site-name.ts';
import { hash32 } from '../../../crdt/hash32.ts';
import { apiService } from '../../../crdt/addresses/api-site.ts';
import { unverifiedRepositoryHosts } from '../../backups/service.ts';
import { namesTopic } from '../../../crdt/facts/names-fact.ts';
import type { RoutePort, SiteRequest, SiteName } from '../../routes-api.ts';
import { contentLines } from '../../../crdt/text.ts';
import { parseAuthUrl } from '../../../crdt/addresses/auth-url.ts';
import { isRented } from '../../../crdt/rented-hosts.ts';
import { isWitness } from '../../../crdt/witness-hosts.ts';
import { hostTopic } from '../../../crdt/facts/host-fact.ts';
import { isEligible } from '../../../daemon/plan/placement/eligibility.ts';
import type { LiveInstance } from '../../../daemon/plan/render/render-input.ts';
import { forkSites } from './fork-sites.ts';

/**
 * Matches health check paths that are safe to write into the configuration unescaped. Services with other paths get a
 * TCP check instead.
 */
const plainPath = /^\/[\w./~?=&%:,+-]{0,200}$/;

export function renderBalancer(
  context: RenderContext,
): Partial<Pick<DesiredView, 'balancer' | 'siteNames' | 'balanced' | 'instances'>> {
  const { inputs, pointerHash } = context.committed;
  const { trust = [], adopted: paths = {} } = context.document.siteSettings ?? {};
  const adopted = paths[context.self] ?? null;
  const all = resolveSites(inputs);
  if (all.length === 0 && adopted === null) return {};
  const roles = balancerRoles(inputs.hosts.find(({ id }) => id === context.self));
  const own = all.filter(({ role }) => roles.includes(role));
  const requests = siteRequests(all);
  const everywhere = {
    // Health checks get their site's headers, because many frameworks reject other host names.
    instances: context.view.instances.map((one) =>
      requests.has(one.service) ? { ...one, siteRequests: requests.get(one.service)! } : one,
    ),
    siteNames: siteNames(all, context),
    balanced: [...new Set(withAuthBackends(all).flatMap((one) => portKey(one) ?? []))],
  };
  if (own.length === 0 && adopted === null) return everywhere;
  const pools = poolsOf(withAuthBackends(own), context, requests);
  const keys = new Set(pools.map(({ key }) => key));
  const sites = own.map((one) => desiredSite(one, keys));
  const ofForks = own.flatMap((one, index) => forkSites(one, sites[index]!, context));
  const forkPools = new Map(ofForks.map(({ pool }) => [pool.key, pool]));
  const balancer = {
    sites: [...sites, ...ofForks.map(({ site }) => site)],
    pools: [...pools, ...forkPools.values()],
  };
  return { ...everywhere, balancer: { ...balancer, trust, adopted, plan: pointerHash } };
}

export function withAuthBackends(sites: readonly ResolvedSite[]): readonly ResolvedSite[] {
  return [...sites, ...sites.flatMap((one) => authBackendOf(one) ?? [])];
}

export function authPoolKey(one: ResolvedSite): string {
  const backend = authBackendOf(one);
  return (backend && poolKey(backend)) ?? '';
}

export function poolKey(one: ResolvedSite): string | null {
  const key = one.isApi ? apiService : portKey(one);
  return key === null || one.isApi || one.site.near === undefined ? key : `${key}:${one.site.near}`;
}

export function portKey({ site, port }: ResolvedSite): string | null {
  return port === null ? null : `${site.service}/${port.name}`;
}

export function desiredSite(one: ResolvedSite, pools: ReadonlySet<string>): DesiredSite {
  const { site, tls } = one;
  const { protocol, basicAuth, keepAuthorization, isPrefixStripped, pathMatch } = site;
  const pool = poolKey(one);
  return {
    name: site.name,
    pool: pool !== null && pools.has(pool) ? pool : null,
    tls,
    aliases: site.aliases ?? [],
    allow: site.allow ?? null,
    isSticky: site.isSticky === true,
    timeoutMs: timeoutMsOf(one),
    ...(protocol === undefined ? {} : { protocol }),
    ...(basicAuth === undefined ? {} : { basicAuth }),
    ...(site.forwardAuth !== undefined && {
      auth: {
        pool: pools.has(authPoolKey(one)) ? authPoolKey(one) : null,
        path: parseAuthUrl(site.forwardAuth)?.path ?? '/',
        headers: site.authHeaders ?? [],
      },
    }),
    ...(isPrefixStripped === undefined ? {} : { isPrefixStripped }),
    ...(keepAuthorization && { keepAuthorization }),
    ...(pathMatch && { pathMatch }),
    include: contentLines(site.include ?? ''),
  };
}

function poolsOf(
  sites: readonly ResolvedSite[],
  context: RenderContext,
  requests: SiteRequests,
): readonly DesiredPool[] {
  const routes = new Map(context.view.routes.map((route) => [route.service, route]));
  const live = Map.groupBy(context.live, ({ service }) => service);
  const reported = new Map(
    context.facts(namesTopic).map(({ owner, value }) => [owner, value.leads]),
  );
  const pools = new Map<string, DesiredPool>();
  for (const one of sites) {
    const { service, port } = one;
    const key = poolKey(one);
    if (one.isApi) pools.set(apiService, apiPool(context));
    if (key === null || service === null || port === null || pools.has(key)) continue;
    const route = routes.get(service.name)?.ports.find(({ name }) => name === port.name);
    if (route === undefined) continue;
    const instances = live.get(service.name) ?? [];
    const isExclusive = route.isExclusive === true;
    const all = hostsOf(service, instances, context).flatMap((host): Candidate[] => {
      const { advertise } = context.view;
      const address =
        host.id === context.self && !advertise.includes(':')
          ? advertise
          : context.pathTo(host)?.hostAddress;
      if (address === undefined || address === '') return [];
      const serving = servingOn({ id: host.id, address }, route, { instances, self: context.self });
      const leads = reported.get(host.node)?.[portKey(one)!] ?? '';
      return [{ host: host.id, name: host.name, address, serving, leads }];
    });
    const candidates = preferNear(all, one.site.near, context);
    const plain = isExclusive ? null : checkOf(service, port, context.committed.inputs);
    const site = requests.get(service.name)?.[port.container];
    const check = plain === null || site === undefined ? plain : { ...plain, site };
    const { drainMs = updateDefaults.drainMs } = service.update ?? {};
    pools.set(key, { key, number: route.number, isExclusive, drainMs, check, candidates });
  }
  return [...pools.values()].toSorted((a, b) => compareText(a.key, b.key));
}

/** Disables the distant hosts while a near one is ready. Their backup entries still work; see `host/backends.ts`. */
function preferNear(
  all: readonly Candidate[],
  key: string | undefined,
  { hosts, self }: RenderContext,
): readonly Candidate[] {
  if (key === undefined) return all;
  const values = new Map(hosts.map(({ id, meta }) => [id, meta[key]]));
  const isNear = ({ host }: Candidate): boolean => values.get(host) === values.get(self);
  if (!values.get(self) || !all.some((one) => isNear(one) && one.serving > 0)) return all;
  return all.map((one) => (isNear(one) ? one : { ...one, serving: 0 }));
}

/** Returns the eligible hosts of a service, plus hosts that are no longer eligible but still run it. */
function hostsOf(
  service: Service,
  instances: readonly LiveInstance[],
  { committed, hosts }: RenderContext,
): readonly HostView[] {
  const ids = new Set([
    ...committed.inputs.hosts.filter((host) => isEligible(service, host)).map(({ id }) => id),
    ...instances.filter(({ isDead }) => !isDead).map(({ host }) => host),
  ]);
  return hosts
    .filter(({ id, liveness }) => ids.has(id) && liveness !== 'left')
    .toSorted((a, b) => compareText(a.name, b.name) || compareText(a.id, b.id));
}

/**
 * Counts the instances on a host that should receive site traffic. Sites use the same routes as traffic inside the
 * cluster; see `render-routes.ts`.
 */
function servingOn(
  host: { readonly id: HostId; readonly address: string },
  route: RoutePort,
  { instances, self }: { readonly instances: readonly LiveInstance[]; readonly self: HostId },
): number {
  if (host.id === self) return route.local.length;
  if (!route.remote.includes(host.address)) return 0;
  const isServing = (one: LiveInstance): boolean =>
    one.host === host.id && one.isHealthy && one.isLeaving !== true;
  return Math.max(1, instances.filter(isServing).length);
}

/**
 * Returns the HTTP health check that the load balancer runs against a service, or null. There is none while two
 * versions with different check paths are running, because either path would fail on the other version.
 */
function checkOf(service: Service, port: ServicePort, inputs: PlanInputs): DesiredPool['check'] {
  const { kind, port: name, path = '/', timeoutMs = 0 } = service.health ?? {};
  if (kind !== 'http' || name !== port.name || !plainPath.test(path)) return null;
  const change = inputs.changes?.find((one) => one.service === service.id);
  const isMixed = change !== undefined && (change.isDone !== true || change.isBack === true);
  return isMixed && !isSameValue(change.former.health?.path, service.health?.path)
    ? null
    : { path, timeoutMs };
}

/** The site settings to use in health checks, by service name and container port. */
type SiteRequests = ReadonlyMap<string, Readonly<Record<number, SiteRequest>>>;

/**
 * Chooses the site whose domain is sent in the health checks of each service port. If several sites use one port, the
 * first by name is chosen, and a wildcard site only if there is no other.
 */
export function siteRequests(sites: readonly ResolvedSite[]): SiteRequests {
  const requests = new Map<string, Record<number, SiteRequest>>();
  const rank = ({ site }: ResolvedSite): number => Number(isWildcard(site.name));
  for (const { site, place, port, tls } of sites.toSorted((a, b) => rank(a) - rank(b))) {
    if (place.kind === 'tcp' || port === null) continue;
    const byPort = requests.get(site.service) ?? {};
    byPort[port.container] ??= {
      host: place.domain.replace('*', 'www'),
      scheme: tls === 'off' ? 'http' : 'https',
      protocol: site.protocol ?? 'http',
    };
    requests.set(site.service, byPort);
  }
  return requests;
}

/**
 * Resolves a site's domain to the nearest load balancer inside the cluster, because many routers do not support hairpin
 * NAT.
 */
function siteNames(sites: readonly ResolvedSite[], context: RenderContext): readonly SiteName[] {
  const hasProxy = context.document.siteSettings?.trust !== undefined;
  const addresses = new Map<string, string | null>();
  const servers = unverifiedServers(context);
  const isReserved = (name: string): boolean =>
    servers.some((host) => (isWildcard(name) ? host.endsWith(name.slice(1)) : host === name));
  return sites.flatMap((one) => {
    const { place, tls, role } = one;
    // Resolve only domains that Trellis serves completely. Skip sites with a path, since the rest of the domain may be
    // served elsewhere, and plain HTTP sites behind an external proxy, since clients may need that proxy for HTTPS.
    if (place.kind === 'tcp' || place.path !== '' || (tls === 'off' && hasProxy)) return [];
    const address = addresses.get(role) ?? nearest(role, context);
    addresses.set(role, address);
    const names = domainsOf(one).filter((name) => !isAddressName(name) && !isReserved(name));
    const floating = context.committed.inputs.roles.find(({ name }) => name === role)?.address;
    const more = floating === undefined ? {} : { floating };
    return address === null ? [] : names.map((name) => ({ name, address, ...more }));
  });
}

/** Lists the servers that an admin has configured and that hosts trust by name alone, so no site may stand in for them. */
function unverifiedServers({ document, committed }: RenderContext): readonly string[] {
  const repositories = [
    ...document.repositories.values(),
    ...(committed.inputs.repositories ?? []),
  ];
  return [
    document.syslogUpstream?.host,
    ...(document.servers ?? []).flatMap(({ upstream }) => upstream.map(({ host }) => host)),
    ...unverifiedRepositoryHosts(repositories),
  ].flatMap((host) => host?.toLowerCase().replace(/\.$/, '') ?? []);
}

/**
 * Returns the address of the nearest load balancer: this host, or otherwise the live host that shares the most metadata
 * with it.
 */
function nearest(role: string, { self, committed, hosts, view }: RenderContext): string | null {
  const carriers = committed.inputs.hosts.filter((host) => balancerRoles(host).includes(role));
  const ids = new Set(carriers.map(({ id }) => id));
  if (ids.has(self)) return view.advertise === '' ? null : view.advertise;
  const own = Object.entries(hosts.find(({ id }) => id === self)?.meta ?? {});
  const shared = ({ meta }: HostView): number =>
    own.filter(([key, value]) => meta[key] === value).length;
  const isGone = ({ liveness }: HostView): number => Number(liveness === 'dead');
  const [first] = hosts
    .filter(({ id, address, liveness }) => ids.has(id) && address !== null && liveness !== 'left')
    .toSorted(
      (a, b) =>
        isGone(a) - isGone(b) || shared(b) - shared(a) || hash32(self + a.id) - hash32(self + b.id),
    );
  return first?.address ?? null;
}

/** Every load balancer checks each candidate with a TLS handshake. */
const candidatesMax = 3;

/**
 * Returns the backend of a site with `service: trellis`.
 * Logins and uploads belong to one host, so all load balancers must choose the same one. No candidate is enabled, and
 * haproxy uses the first backup that passes its check. The oldest hosts come first, so that a new one ends no login.
 */
export function apiPool(context: RenderContext): DesiredPool {
  const facts = new Map(context.facts(hostTopic).map(({ owner, value }) => [owner, value]));
  const isDead = ({ liveness }: HostView): number => Number(liveness === 'dead');
  const candidates = context.hosts
    .filter((host) => !isRented(host) && !isWitness(host))
    .toSorted((a, b) => isDead(a) - isDead(b) || (a.joinedAtWallMs ?? 0) - (b.joinedAtWallMs ?? 0))
    .flatMap(({ id: host, node, name, address, liveness }) => {
      const port = facts.get(node)?.apiPort ?? 0;
      if (liveness === 'left' || !address || port === 0) return [];
      return { host, name, address, port, serving: 0, leads: '' };
    })
    .slice(0, candidatesMax);
  const site = { host: 'trellis.internal', scheme: 'https', protocol: 'https' } as const;
  const check = { path: '/healthz', timeoutMs: 5_000, site };
  return { key: apiService, number: 0, isExclusive: false, drainMs: 0, check, candidates };
}
