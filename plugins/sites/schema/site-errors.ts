/** Detects sites that are valid individually but conflict with each other or with the rest of the environment. */
import { isServiceNumber } from '../../../crdt/addresses/numbers.ts';
import { sitePortsLevel } from '../../../crdt/containers/image-ports.ts';
import type { Problem } from '../../../crdt/document/problem.ts';
import type { Service, ImageEntry } from '../../../crdt/objects.ts';
import { domainKey, portOfSite } from './resolve.ts';
import { isWildcard, placeOfSite } from '../../../crdt/addresses/site-name.ts';
import type { Site, SiteFlag, SiteSettings } from './site.ts';
import { apiService } from '../../../crdt/addresses/api-site.ts';
import type { ErrorDetails } from '../../../crdt/file/file-tree.ts';
import { parseAuthUrl } from '../../../crdt/addresses/auth-url.ts';
import { imageOf } from '../../../crdt/stored-images.ts';

export interface SiteError extends ErrorDetails {
  readonly site: string;
  /** The field with the error, or null if the error is in the site's name. */
  readonly field: string | null;
  readonly words: string;
  /** The site that also has one of this site's aliases. */
  readonly rival?: string;
}

type CheckedSite = Omit<Site, 'id' | 'source' | SiteFlag>;

export interface SiteContext {
  /** Looks up a service. Returns undefined if it does not exist, or null if it is invalid, which is reported elsewhere. */
  service(
    name: string,
  ): Pick<Service, 'name' | 'image' | 'ports' | 'networkMode' | 'internal'> | null | undefined;
  /** Looks up the image of a service. Returns undefined if its exposed ports are not known yet. */
  image(service: Pick<Service, 'name' | 'image'>): Pick<ImageEntry, 'ports'> | undefined;
  readonly settings: SiteSettings;
  /** The environment's feature level, if it is known. */
  readonly level: number | undefined;
}

/** Ports that TCP sites cannot use, each with what it is reserved for. */
const reserved: Readonly<Record<number, string>> = {
  22: 'SSH on the hosts',
  7440: 'Trellis itself',
  7441: 'Trellis itself',
  8443: 'Trellis itself',
};

export function siteErrors(
  sites: readonly CheckedSite[],
  context: SiteContext,
): readonly SiteError[] {
  const byDomain = Map.groupBy(sites, ({ name }) => domainKey(name));
  const hasDomains = sites.some(({ name }) => placeOfSite(name).kind === 'http');
  const aliased = new Map<string, string>();
  return sites.flatMap((site) => {
    const siblings = byDomain.get(domainKey(site.name)) ?? [];
    const found: (readonly [string | null, string | null, Partial<SiteError>?])[] = [
      serviceError(site, context),
      ['forwardAuth', authError(site, context)],
      [null, portError(site, hasDomains), { takenPort: site.name }],
      ['tls', tlsError(site, siblings, context.settings)],
      ['tls', disagreement(site, siblings, 'tls')],
      ['lb', disagreement(site, siblings, 'lb')],
    ];
    for (const alias of site.aliases ?? []) {
      const other = byDomain.get(alias)?.[0]?.name ?? aliased.get(alias);
      aliased.set(alias, site.name);
      if (other !== undefined)
        found.push(['aliases', `${alias} belongs to site ${other}`, { rival: other }]);
    }
    return found.flatMap(([field, words, details]) =>
      words === null ? [] : [{ site: site.name, field, words, ...details }],
    );
  });
}

/** Reports conflicts between the sites in the stored configuration, which can result from concurrent changes. */
export function siteProblems(view: {
  readonly sites: ReadonlyMap<string, Site>;
  readonly services: ReadonlyMap<string, Service>;
  readonly images: ReadonlyMap<string, ImageEntry>;
  readonly siteSettings?: SiteSettings;
  readonly needs?: number;
}): readonly Problem[] {
  const faults = siteErrors([...view.sites.values()], {
    service: (name) => view.services.get(name),
    image: ({ name }) => imageOf(view.services.get(name)!, view.images),
    settings: view.siteSettings ?? {},
    level: view.needs,
  });
  const sourceOf = (site: string): string | undefined =>
    view.services.get(view.sites.get(site)?.service ?? '')?.source;
  return faults.map(({ site, field, words, rival = site }) => {
    const { id = null, service = '' } = view.sites.get(site) ?? {};
    const isLeft = field === 'service' && service !== apiService && !view.services.has(service);
    const needs = `site ${site} requires service ${service}; to keep the site available, deploy its new service without removing ${service}, and run \`trellis site add '${site}' --service NAME\`; if the site is no longer needed, run \`trellis site rm '${site}'\``;
    const [own, other] = [sourceOf(site), sourceOf(rival)];
    const owners =
      own === undefined || other === undefined || own === other
        ? ''
        : `; ${site} leads to ${own} and ${rival} to ${other}, so choose another domain, or first remove the alias with \`trellis site add ${site} --alias none\` or the site with \`trellis site rm ${rival}\``;
    const detail = isLeft ? needs : `site ${site}: ${words}${owners}`;
    return { kind: 'combined', object: id, detail };
  });
}

function serviceError(site: CheckedSite, context: SiteContext): readonly [string, string | null] {
  const service = context.service(site.service);
  if (service === null) return ['service', null];
  if (service === undefined && site.service === apiService) return apiError(site, context.settings);
  if (service === undefined) return ['service', `there is no service named ${site.service}`];
  const image = context.image(service);
  const port = portOfSite(
    site,
    service,
    image,
    (context.level ?? sitePortsLevel) >= sitePortsLevel,
  );
  // If the service lists no ports and its image has not been inspected yet, accept the site, because the image may
  // expose the port. If it does not, the plan shows a warning later.
  const isOpen = image?.ports === undefined && service.ports.length === 0;
  const field = site.port === undefined ? 'service' : 'port';
  if (typeof port !== 'string' || isOpen) return [field, null];
  if (typeof portOfSite(site, service, image, true) === 'string') return [field, port];
  return [
    field,
    `${port}; to use an undeclared port, upgrade every host and run \`trellis env set level ${sitePortsLevel}\``,
  ];
}

function authError({ name, forwardAuth }: CheckedSite, context: SiteContext): string | null {
  const url = parseAuthUrl(forwardAuth);
  const error = url && serviceError({ name, ...url }, context)[1];
  return error && `for its forward authentication, ${error}`;
}

function apiError(site: CheckedSite, { trust }: SiteSettings): readonly [string, string | null] {
  const subject = 'a site for Trellis itself';
  if (/[/*:]/.test(site.name))
    return ['service', `${subject} needs a whole domain, such as trellis.example.com`];
  if (site.tls === 'off' && trust === undefined)
    return ['tls', `${subject} needs HTTPS; if a proxy in front provides it, set lb.trust`];
  const field = (['port', 'protocol', 'basicAuth', 'forwardAuth', 'near'] as const).find(
    (key) => site[key],
  );
  return [field ?? 'service', field ? `${field} does not apply to ${subject}; remove it` : null];
}

function portError({ name }: CheckedSite, hasDomains: boolean): string | null {
  const place = placeOfSite(name);
  if (place.kind !== 'tcp') return null;
  const { port } = place;
  const owner = isServiceNumber(port)
    ? 'the range that Trellis reserves for cluster ports, 20000 to 29999'
    : hasDomains && (port === 80 || port === 443)
      ? 'the HTTP sites'
      : reserved[port];
  return owner === undefined ? null : `port ${port} belongs to ${owner}; choose another port`;
}

function tlsError(
  site: CheckedSite,
  siblings: readonly CheckedSite[],
  settings: SiteSettings,
): string | null {
  const { tls = 'acme' } = site;
  if (tls === 'off' || placeOfSite(site.name).kind === 'tcp') return null;
  if (tls !== 'acme')
    return Object.hasOwn(settings.certificates ?? {}, tls)
      ? null
      : `there is no certificate named ${tls}; upload it with \`trellis cert put ${tls} CHAIN KEY\`, or use acme or off`;
  const isOrdered = siblings.every((one) => (one.tls ?? 'acme') === 'acme');
  const wild = [site.name, ...(site.aliases ?? [])].find(isWildcard);
  return isOrdered &&
    wild !== undefined &&
    (settings.acmeDnsHook ?? settings.acmeDnsSecret) === undefined
    ? `a certificate for ${wild} requires a DNS challenge: name your DNS provider's credentials with \`trellis env set acme.dnsSecret NAME\`, set a program that creates the DNS record with \`trellis env set acme.dnsHook PROGRAM\`, or upload a certificate with \`trellis cert put\``
    : null;
}

/**
 * Reports sites on one domain with different `tls` or `lb` settings. A client reaches a load balancer and gets a
 * certificate before the path is known.
 */
function disagreement(
  site: CheckedSite,
  siblings: readonly CheckedSite[],
  field: 'tls' | 'lb',
): string | null {
  const isSet = (one: CheckedSite): boolean =>
    one[field] !== undefined && !(field === 'tls' && one.tls === 'off');
  const first = siblings.find(isSet);
  if (first === undefined || !isSet(site) || first[field] === site[field]) return null;
  return `site ${first.name} sets ${field}: ${first[field]}, and all sites on a domain must use the same value`;
}
