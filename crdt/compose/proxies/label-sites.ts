/**
 * Collects a project's sites: those in `x-trellis.sites` and, with `sitesFromLabels`, the routes of another proxy. A
 * route is refused if it has a setting that may restrict access and that its site would lack.
 */
import type { FileNode, Place } from '../../file/file-tree.ts';
import { nodeAt, toPlain } from '../nodes.ts';
import type { DesiredFields, Named, Project, ServiceReading } from '../reading.ts';
import { hasGlobalRules, type Route } from './routes.ts';
import { parseAuthUrl } from '../../addresses/auth-url.ts';
import { readSiteName } from '../../addresses/site-name.ts';
import { addSiteHints, routesOf } from './site-hints.ts';
import { withoutUndefined } from '../reading.ts';

type Sites = Record<string, DesiredFields>;

export interface ReadService {
  readonly service: ServiceReading | null;
  readonly fields: DesiredFields;
}

const byHand = 'declare the sites under `x-trellis.sites` instead of `sitesFromLabels`';

export function projectSites(
  project: Project,
  extension: FileNode | undefined,
  services: readonly ReadService[],
): Sites | undefined {
  const node = nodeAt(extension, 'sites');
  const declared = node && (copyOf(node, project) as Sites);
  if (!project.hasLabelSites) {
    for (const { service, fields } of services) if (service !== null) addSiteHints(service, fields);
    return declared;
  }
  const [found, translated] = [{} as Sites, [] as Translated[]];
  const taken = new Set(Object.keys(declared ?? {}).map(siteNameOf));
  for (const { service, fields } of services) {
    if (service === null) continue;
    const routes = routesOf(service, fields).flatMap(({ routes: own, at }) =>
      own.map((route) => ({ ...route, at })),
    );
    refuseHiddenRules(service, fields, routes);
    // A plain HTTP route beside an HTTPS one usually only redirects.
    const secure = new Set(routes.flatMap((one) => (one.isPlainHttp ? [] : siteNameOf(one.site))));
    for (const route of routes) {
      const name = siteNameOf(route.site);
      const refuse = (words: string): void => service.error(route.at, 'labels', words);
      if (name === null) refuse(`has a route without an equivalent (${route.site}); ${byHand}`);
      if (name === null || (route.isPlainHttp && secure.has(name))) continue;
      translated.push({ ...route, name, service });
      if (taken.has(name)) continue;
      const site = siteOf(service, name, route);
      if (Object.hasOwn(found, name) && JSON.stringify(found[name]) !== JSON.stringify(site))
        refuse(`has one of several different routes for ${name}; ${declareAdvice(name)}`);
      found[name] = site;
    }
  }
  for (const inner of translated) if (!taken.has(inner.name)) refuseOpenedPaths(inner, translated);
  return { ...found, ...declared };
}

type Translated = Route & {
  readonly name: string;
  readonly at: Place;
  readonly service: ServiceReading;
};

/** Sites match the longest path, in whole segments. That must not send a request past the rules that it meets today. */
function refuseOpenedPaths(inner: Translated, all: readonly Translated[]): void {
  const { name, service, at } = inner;
  const refuse = (words: string): void => service.error(at, 'labels', words);
  const hasMore = (one: Route, other: Route): boolean =>
    one.untranslated.some((setting) => one.harmless?.includes(setting) !== true) ||
    (['allow', 'basicAuth', 'forwardAuth'] as const).some(
      (key) => one[key] !== undefined && String(one[key]) !== String(other[key]),
    );
  for (const outer of all.filter((one) => name.startsWith(`${one.name}/`))) {
    if (hasMore(outer, inner) && (outer.priority ?? -Infinity) >= (inner.priority ?? 0))
      refuse(`gives the protected ${outer.name} priority over ${name}; ${declareAdvice(name)}`);
    if (hasMore(inner, outer) && outer.service === service && !inner.site.endsWith('/'))
      refuse(
        `also protects paths such as ${name}.php, which a site does not cover; if there are none, ${declareAdvice(name)}`,
      );
  }
}

function declareAdvice(name: string): string {
  return `declare ${name} with its access rules under \`x-trellis.sites\`, for example in trellis.hints.yaml`;
}

function siteNameOf(text: string): string | null {
  const read = readSiteName(text);
  return 'name' in read ? read.name : null;
}

function siteOf(
  service: ServiceReading,
  name: string,
  route: Route & { readonly at: Place },
): DesiredFields {
  const { at, protocol, forwardAuth, harmless = [] } = route;
  for (const setting of route.untranslated)
    if (harmless.includes(setting))
      service.warn(at, 'labels', `has ${setting}, which site ${name} leaves out`);
    else
      service.error(
        at,
        'labels',
        `has ${setting}, which may restrict access and cannot be translated; ${declareAdvice(name)}`,
      );
  return withoutUndefined({
    service: service.service,
    port: route.port,
    tls: route.isPlainHttp ? 'off' : undefined,
    protocol: protocol === 'http' ? undefined : protocol,
    stripPrefix: (route.isPrefixStripped === true && name.includes('/')) || undefined,
    allow: route.allow,
    basicAuth: route.basicAuth,
    forwardAuth: forwardAuth && withClusterName(forwardAuth, service.project),
    authHeaders: route.authHeaders?.length === 0 ? undefined : route.authHeaders,
  });
}

/** Refuses access rules that apply to the routes of other services. Caddy merges all blocks with the same address. */
function refuseHiddenRules(
  service: ServiceReading,
  fields: DesiredFields,
  routes: readonly Route[],
): void {
  const labels = Object.keys(fields['labels'] ?? {});
  const isSeen = routes.some(
    (one) => (one.basicAuth ?? one.forwardAuth ?? one.untranslated[0]) !== undefined,
  );
  if (
    hasGlobalRules([JSON.stringify(fields, null, 1)]) ||
    (!isSeen && labels.some((name) => /^caddy.*auth/.test(name)))
  )
    service.error(
      service.entry.at,
      'labels',
      `may miss access rules that this service adds to other routes; ${byHand}`,
    );
}

/** Copies `x-trellis.sites`, and gives the project's services their cluster-wide names. */
function copyOf(node: FileNode, project: Project): unknown {
  return toPlain(node, ({ text, value }, key) => {
    if (key === 'forwardAuth') return withClusterName(text, project);
    return (key === 'service' && project.services.get(text)) || value;
  });
}

function withClusterName(url: string, { services, containers }: Project): string {
  return url.replace(
    /(?<=^http:\/\/)[\w.-]+/,
    (host) => services.get(containers.get(host) ?? host) ?? host,
  );
}

/** Declares the ports that the sites use, because other proxies need no `expose`. */
export function withSitePorts(named: readonly Named[], sites: Sites = {}): readonly Named[] {
  const used = Object.values(sites).flatMap((site) => [
    { service: site?.['service'], port: site?.['port'] },
    ...[parseAuthUrl(String(site?.['forwardAuth'])) ?? []].flat(),
  ]);
  return named.map(([name, fields]) => {
    const ports = (fields['ports'] ?? []) as readonly { readonly container: number }[];
    const numbers = new Set(
      used.flatMap(({ service, port }) => (service === name ? Number(port) || [] : [])),
    );
    const more = [...numbers]
      .filter((number) => !ports.some(({ container }) => container === number))
      .map((container) => ({
        name: `p${container}`,
        container,
        ...(fields['networkMode'] === 'host' && { host: container }),
      }));
    return [name, more.length === 0 ? fields : { ...fields, ports: [...ports, ...more] }];
  });
}
