/** Fills in the defaults of sites: the service port, the certificate, and the hosts that serve each site. */
import { compareText } from '../../../crdt/codec.ts';
import { withInheritedRules, type SiteAccess } from './access-rules.ts';
import { takesSitePorts, unlistedPortsOf } from '../../../crdt/containers/image-ports.ts';
import type { Service, ServicePort, ImageEntry } from '../../../crdt/objects.ts';
import { placeOfSite, type SitePlace } from '../../../crdt/addresses/site-name.ts';
import { siteTimeoutMsDefault, type Site } from './site.ts';
import { apiService } from '../../../crdt/addresses/api-site.ts';
import { isRented } from '../../../crdt/rented-hosts.ts';
import { memoized } from '../../../crdt/memoized.ts';
import { parseAuthUrl } from '../../../crdt/addresses/auth-url.ts';
import { isComposeService } from '../../../crdt/projects/ownership.ts';
import { imageOf } from '../../../crdt/stored-images.ts';

/** The role whose hosts serve all sites that do not specify another role. */
export const balancerRole = 'lb';

export interface ResolvedSite extends SiteAccess {
  readonly place: SitePlace;
  /** The site's service, or null if it does not exist, in which case the site responds with 503. */
  readonly service: Service | null;
  /** The service port, or null if there is no suitable one; see `fault`. */
  readonly port: ServicePort | null;
  /**
   * Why the site's traffic cannot be routed, such as 'there is no service named shop', or null if it is routed to
   * `port`.
   */
  readonly fault: string | null;
  /** The role of the hosts that serve the site. */
  readonly role: string;
  readonly tls: string;
  /** Set if the site publishes the API of Trellis. It then has no service, port or fault. */
  readonly isApi?: true;
  /** Takes the place of `port` if the site routes to forks. */
  readonly forkPort?: ServicePort;
  /** The service port that `forwardAuth` names, if it exists. */
  readonly auth?: { readonly service: Service; readonly port: ServicePort };
}

/** The data needed to resolve sites. A plan's inputs can be used. */
export interface SiteInputs {
  readonly sites?: readonly Site[];
  readonly services: readonly Service[];
  readonly images?: readonly ImageEntry[];
  readonly hosts: readonly RoleHolder[];
  readonly numbers?: readonly (readonly [string, number])[];
}

type RoleHolder = { readonly roles: readonly string[] } & Parameters<typeof isRented>[0];

/** Returns the roles whose sites a host serves. A rented host serves none, because DNS cannot follow it. */
export function balancerRoles(host: RoleHolder | undefined): readonly string[] {
  return host === undefined || isRented(host) ? [] : host.roles;
}

/**
 * Fills in the defaults and inherited access rules of all sites, and sorts them by name. Sites on one domain share load balancers and a
 * certificate, which are taken from the first site that specifies them.
 */
export const resolveSites = memoized((inputs: SiteInputs): readonly ResolvedSite[] => {
  const { sites = [] } = inputs;
  if (sites.length === 0) return [];
  const services = new Map(inputs.services.map((service) => [service.name, service]));
  const hasBalancers = inputs.hosts.some((host) => balancerRoles(host).includes(balancerRole));
  const all = withInheritedRules(sites);
  const sorted = [...all.values()].map(({ site }) => site);
  const byDomain = Map.groupBy(sorted, ({ name }) => domainKey(name));
  // A password or login that its own site asks for over HTTPS is never asked for over plain HTTP.
  const hasSecureLogin = ({ basicAuth, forwardAuth }: SiteAccess['inherited']): boolean =>
    [basicAuth ?? [], forwardAuth ?? []]
      .flat()
      .some((name) => tlsOf(all.get(name)!.site, byDomain.get(domainKey(name))!) !== 'off');
  const numbers = new Map(inputs.numbers);
  // Below the feature level for it, a port that only the site names has no cluster port.
  const portOf = (site: Pick<Site, 'port'>, service: Service): ServicePort | string =>
    portOfSite(
      site,
      service,
      imageOf(service, inputs.images),
      numbers.has(`${service.name}/p${site.port}`),
    );
  const authOf = ({ forwardAuth }: Site): Partial<Pick<ResolvedSite, 'auth' | 'fault'>> => {
    if (forwardAuth === undefined) return {};
    const url = parseAuthUrl(forwardAuth);
    const service = services.get(url?.service ?? '');
    if (url === null || service === undefined)
      return { fault: `the service in ${forwardAuth} does not exist` };
    const port = portOf(url, service);
    return typeof port === 'string' ? { fault: port } : { auth: { service, port } };
  };
  return [...all.values()].map(({ site, inherited }): ResolvedSite => {
    const siblings = byDomain.get(domainKey(site.name)) ?? [site];
    const place = placeOfSite(site.name);
    const service = services.get(site.service) ?? null;
    const port =
      service === null ? `there is no service named ${site.service}` : portOf(site, service);
    const ownRole = siblings.flatMap((one) => services.get(one.service)?.role ?? [])[0];
    const role =
      siblings.find(({ lb }) => lb !== undefined)?.lb ??
      (hasBalancers ? balancerRole : (ownRole ?? balancerRole));
    const tls = place.kind === 'tcp' ? 'off' : tlsOf(site, siblings, hasSecureLogin(inherited));
    const base = { site, inherited, place, service, role, tls };
    if (service === null && site.service === apiService)
      return { ...base, port: null, fault: null, isApi: true };
    if (typeof port === 'string') return { ...base, port: null, fault: port };
    const target = site.forks ? { port: null, forkPort: port } : { port };
    return { ...base, ...target, fault: null, ...authOf(site) };
  });
});

/** Returns the backend of a site's forward authentication in the form of a site, or null if there is none. */
export function authBackendOf(one: ResolvedSite): ResolvedSite | null {
  if (one.auth === undefined) return null;
  const { id, name, source } = one.site;
  return { ...one, ...one.auth, site: { id, name, source, service: one.auth.service.name } };
}

/** The API's default is an hour, because a push is answered only after a second host has copied the image. */
export function timeoutMsOf({ site, isApi }: ResolvedSite): number {
  return site.timeoutMs ?? (isApi ? 3_600_000 : siteTimeoutMsDefault);
}

function tlsOf(site: Site, siblings: readonly Site[], isRequired = false): string {
  const whole = siblings.find(({ name }) => !name.includes('/'));
  if (!isRequired && (site.tls ?? whole?.tls) === 'off') return 'off';
  return siblings.map(({ tls }) => tls).find((tls) => tls !== undefined && tls !== 'off') ?? 'acme';
}

export function domainKey(name: string): string {
  return name.split('/')[0] ?? name;
}

/**
 * Returns the port that a site routes to, or an error message. Ports that only the image exposes are used by default
 * only if the service lists none. With `mayAddPort`, the site can name any port by its number.
 */
export function portOfSite(
  site: Pick<Site, 'port'>,
  service: Pick<Service, 'name' | 'image' | 'ports' | 'networkMode' | 'internal'> &
    Partial<Pick<Service, 'source'>>,
  image: Pick<ImageEntry, 'ports'> | undefined,
  mayAddPort: boolean,
): ServicePort | string {
  if (service.networkMode === 'none' || service.internal === true)
    return `service ${service.name} is not on a network that its host can reach`;
  const isTcp = ({ protocol }: ServicePort): boolean => protocol === 'tcp';
  const own = service.ports.filter(isTcp);
  const sites = mayAddPort ? [{ service: service.name, port: site.port }] : [];
  const all = [...own, ...unlistedPortsOf(service, image, sites).filter(isTcp)];
  const choices = own.length > 0 ? own : all;
  const usual = choices.length === 1 ? choices[0] : choices.find(({ name }) => name === 'http');
  const found =
    site.port === undefined
      ? usual
      : all.find(({ name, container }) => name === site.port || String(container) === site.port);
  if (found !== undefined) return found;
  const orNumber =
    takesSitePorts(service) && site.port === undefined ? 'set `port` to its number, or ' : '';
  if (all.length === 0)
    return `service ${service.name} has no TCP port; ${orNumber}add one to its file, as in \`${isComposeService({ source: '', ...service }) ? 'expose: [80]' : 'ports: [{ name: http, container: 80 }]'}\``;
  const has = all.map(({ name, container }) => `${name} (${container})`).join(', ');
  return site.port === undefined
    ? `service ${service.name} has several ports: ${has}; select one with \`port\``
    : `service ${service.name} has no TCP port ${site.port}; its ports are ${has}`;
}

export function domainsOf({ place, site }: ResolvedSite): readonly string[] {
  return place.kind === 'tcp' ? [] : [place.domain, ...(site.aliases ?? [])];
}

export function listenPorts(site: Pick<ResolvedSite, 'place' | 'tls'>): readonly number[] {
  if (site.place.kind === 'tcp') return [site.place.port];
  return site.tls === 'off' ? [80] : [80, 443];
}

/**
 * Returns a site's load balancers, sorted by name. A drained host keeps serving its sites because DNS still points to
 * it.
 */
export function balancersOf<
  Host extends { readonly name: string; readonly roles: readonly string[] },
>({ role }: Pick<ResolvedSite, 'role'>, hosts: readonly Host[]): readonly Host[] {
  return hosts
    .filter((host) => balancerRoles(host).includes(role))
    .toSorted((a, b) => compareText(a.name, b.name));
}
