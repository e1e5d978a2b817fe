/** Sites with their defaults filled in: which port of the service, which certificate, and which hosts carry each. Pure. */
import { compareText } from '../codec.ts';
import { imagePortsOf } from '../containers/image-ports.ts';
import type { ImageEntry } from '../model.ts';
import type { Service, ServicePort } from '../objects.ts';
import { placeOfSite } from './site-name.ts';
import type { SitePlace } from './site-name.ts';
import type { Site } from './site.ts';

/** Hosts with this role carry all sites that name no other. */
export const balancerRole = 'lb';

export interface ResolvedSite {
  readonly site: Site;
  readonly place: SitePlace;
  /** Null: there is none of that name, and the site answers 503. */
  readonly service: Service | null;
  /** Null: the service has none that fits, see `fault`. */
  readonly port: ServicePort | null;
  /** Why the site leads nowhere, as a whole clause; null: it leads to `port`. */
  readonly fault: string | null;
  /** Of the hosts that carry it. */
  readonly role: string;
  readonly tls: string;
}

/** The inputs of a plan fit. */
export interface SiteWorld {
  readonly sites?: readonly Site[];
  readonly services: readonly Service[];
  readonly images?: readonly ImageEntry[];
  readonly hosts: readonly { readonly roles: readonly string[] }[];
}

const known = new WeakMap<SiteWorld, readonly ResolvedSite[]>();

/** Sorted by name. The sites of one domain have the same balancers and the same certificate: the first that says one decides. */
export function resolveSites(world: SiteWorld): readonly ResolvedSite[] {
  if (world.sites === undefined || world.sites.length === 0) return [];
  const resolved = known.get(world) ?? resolveAll(world.sites, world);
  known.set(world, resolved);
  return resolved;
}

function resolveAll(sites: readonly Site[], world: SiteWorld): readonly ResolvedSite[] {
  const services = new Map(world.services.map((service) => [service.name, service]));
  const images = new Map(world.images?.map((image) => [image.reference, image]));
  const hasBalancers = world.hosts.some(({ roles }) => roles.includes(balancerRole));
  const sorted = sites.toSorted((a, b) => compareText(a.name, b.name));
  const byDomain = Map.groupBy(sorted, ({ name }) => domainKey(name));
  return sorted.map((site): ResolvedSite => {
    const kin = byDomain.get(domainKey(site.name)) ?? [site];
    const place = placeOfSite(site.name);
    const service = services.get(site.service) ?? null;
    const port =
      service === null
        ? `there is no service named ${site.service}`
        : portOfSite(site, service, images.get(service.image));
    const ownRole = kin.map((one) => services.get(one.service)?.role).find(isSaid);
    const role =
      kin.map(({ lb }) => lb).find(isSaid) ??
      (hasBalancers ? balancerRole : (ownRole ?? balancerRole));
    const tls = place.kind === 'tcp' ? 'off' : tlsOf(site, kin);
    return typeof port === 'string'
      ? { site, place, service, port: null, fault: port, role, tls }
      : { site, place, service, port, fault: null, role, tls };
  });
}

function tlsOf(site: Site, kin: readonly Site[]): string {
  if (site.tls === 'off') return 'off';
  const whole = kin.find(({ name }) => !name.includes('/'));
  const named = kin.map(({ tls }) => tls).find((tls) => tls !== undefined && tls !== 'off');
  return site.tls === undefined && whole?.tls === 'off' ? 'off' : (named ?? 'acme');
}

function isSaid(text: string | undefined): text is string {
  return text !== undefined;
}

export function domainKey(name: string): string {
  return name.split('/')[0] ?? name;
}

/** The port, or why there is none. Ports that only the image declares count where the service has none of its own. */
export function portOfSite(
  site: Pick<Site, 'port'>,
  service: Pick<Service, 'name' | 'ports' | 'networkMode' | 'internal'>,
  image: Pick<ImageEntry, 'ports'> | undefined,
): ServicePort | string {
  if (service.networkMode === 'none' || service.internal === true)
    return `service ${service.name} is in no network that its host reaches`;
  const isTcp = ({ protocol }: ServicePort): boolean => protocol === 'tcp';
  const own = service.ports.filter(isTcp);
  const all = [...own, ...imagePortsOf(service, image).filter(isTcp)];
  const choices = own.length > 0 ? own : all;
  const found =
    site.port === undefined
      ? choices.length === 1
        ? choices[0]
        : choices.find(({ name }) => name === 'http')
      : all.find(({ name, container }) => name === site.port || String(container) === site.port);
  if (found !== undefined) return found;
  if (all.length === 0)
    return `service ${service.name} has no TCP port; give it one, as in \`ports: [{ name: http, container: 80 }]\``;
  const has = all.map(({ name, container }) => `${name} (${container})`).join(', ');
  return site.port === undefined
    ? `service ${service.name} has several ports: ${has}; name one with \`port\``
    : `service ${service.name} has no TCP port ${site.port}; it has ${has}`;
}

/** Domains that need a certificate for this site. */
export function domainsOf({
  place,
  site,
}: Pick<ResolvedSite, 'place' | 'site'>): readonly string[] {
  return place.kind === 'tcp' ? [] : [place.domain, ...(site.aliases ?? [])];
}

/** Ports on which its balancers listen for it. */
export function listenedFor({
  place,
  tls,
}: Pick<ResolvedSite, 'place' | 'tls'>): readonly number[] {
  if (place.kind === 'tcp') return [place.port];
  return tls === 'off' ? [80] : [80, 443];
}
