/**
 * Collects a project's sites: those in `x-trellis.sites` and, with `sitesFromLabels`, the routes of another proxy. A
 * route is refused if it has a setting that may restrict access and that its site would lack.
 */
import type { FileNode, Place } from '../../file/file-tree.ts';
import { nodeAt, toPlain } from '../nodes.ts';
import type { DesiredFields, Named, Project, ServiceReading } from '../reading.ts';
import { isSecureSibling, servedRoutes, takesRequests } from './overlaps.ts';
import { siteNameOf, type Route } from './route.ts';
import { isEnabled } from './traefik.ts';
import { flagSettings, unknownSettings, variableSettings } from './traefik-settings.ts';
import { parseAuthUrl } from '../../addresses/auth-url.ts';
import { addSiteHints, serviceRoutes, targetOf } from './site-hints.ts';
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
  const readable = services.flatMap(({ service, fields }) => (service ? { service, fields } : []));
  const isOptIn = showsOptIn(project, readable);
  const all = readable.flatMap(({ service, fields }) => {
    refuseGlobalRules(service, fields);
    return serviceRoutes(service, fields).map((route) => ({ ...route, service }));
  });
  const found: Sites = {};
  const taken = new Set(Object.keys(declared ?? {}).map(siteNameOf));
  for (const route of servedRoutes(all)) {
    const { service, at } = route;
    const name = siteNameOf(route.site);
    const refuse = (words: string): void => service.error(at, 'labels', words);
    if (name === null) refuse(`has a route without an equivalent (${route.site}); ${byHand}`);
    if (name === null || taken.has(name)) continue;
    if (route.assumption !== undefined) {
      const report = isOptIn && route.kind === 'traefik' ? 'error' : 'warn';
      service[report](at, 'labels', `has a route for ${name} ${route.assumption}`);
    }
    const site = siteOf(service, name, route);
    const rival = all.find((other) => takesRequests(other, route));
    if (Object.hasOwn(found, name) && JSON.stringify(found[name]) !== JSON.stringify(site))
      refuse(`has one of several different routes for ${name}; ${declareAdvice(name)}`);
    else if (rival !== undefined)
      refuse(
        `has a route, but ${rival.id} restricts or has priority over ${name}; ${declareAdvice(name)}`,
      );
    else if (route.isPlainHttp && all.some((other) => isSecureSibling(other, route)))
      refuse(
        `serves ${name} only over HTTP, and other paths of its domain over HTTPS; ${declareAdvice(name)}`,
      );
    found[name] = site;
  }
  return { ...withOwnRules(found), ...declared };
}

/** The other proxies apply only a route's own rules, so a path that lacks those of its domain is meant to. */
function withOwnRules(sites: Sites): Sites {
  const all = Object.entries(sites);
  return Object.fromEntries(
    all.map(([name, site]) => {
      const lacksRule = all.some(
        ([outer, other]) =>
          name.startsWith(outer.includes('/') ? outer : `${outer}/`) &&
          ['allow', 'basicAuth', 'forwardAuth'].some((rule) => rule in other && !(rule in site)),
      );
      return [name, lacksRule ? { ...site, ignoreDomainRules: true } : site];
    }),
  );
}

/** Whether the file shows that its Traefik serves only the containers with `traefik.enable=true`. */
function showsOptIn(project: Project, services: readonly ReadService[]): boolean {
  return (
    [...project.labels.values()].some((labels) => isEnabled(labels, false)) ||
    services.some(({ fields }) => /exposedbydefault\W+(f|0)/i.test(JSON.stringify(fields)))
  );
}

function declareAdvice(name: string): string {
  return `declare ${name} with its access rules under \`x-trellis.sites\`, for example in trellis.hints.yaml`;
}

function siteOf(
  service: ServiceReading,
  name: string,
  route: Route & { readonly at: Place },
): DesiredFields {
  const { at, protocol, forwardAuth, harmless = [] } = route;
  const pathMatch = route.site.endsWith('/') ? 'subpaths' : 'prefix';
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
    pathMatch: name.includes('/') ? pathMatch : undefined,
    allow: route.allow,
    basicAuth: route.basicAuth,
    keepAuthorization: route.keepAuthorization || undefined,
    forwardAuth: forwardAuth && withClusterName(forwardAuth, service.project),
    authHeaders: route.authHeaders?.length === 0 ? undefined : route.authHeaders,
  });
}

/** Refuses the settings of a proxy that is still in the file, if they may apply to the routes of other services. */
function refuseGlobalRules(service: ServiceReading, fields: DesiredFields): void {
  const { command = [] } = fields as { command?: readonly string[] };
  const settings = new Map([
    ...variableSettings(targetOf(service, fields).env),
    ...flagSettings([command].flat()),
  ]);
  const isTraefik = [...settings.keys()].some((key) => /^(entrypoints|providers)\./i.test(key));
  const unknown = [
    ...(isTraefik ? unknownSettings(settings) : []),
    ...(/\/etc\/nginx\/htpasswd/.exec(JSON.stringify(fields)) ?? []),
  ];
  if (unknown.length > 0)
    service.error(
      service.entry.at,
      'labels',
      `may miss access rules that this service adds to other routes with ${unknown.join(', ')}; ${byHand}`,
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
