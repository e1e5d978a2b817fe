/**
 * Trellis ignores the routing configuration of other reverse proxies, such as Traefik labels. This module suggests
 * `trellis site add` commands that set up the same routes on the built-in load balancer.
 */
import { readSiteName } from '../../addresses/site-name.ts';
import type { DesiredFields, ServiceReading } from '../reading.ts';
import { warnAt, type ComposeWarning } from '../warnings.ts';
import { labelsIn } from '../jobs.ts';
import type { ProxyKind } from './proxy-facts.ts';
import type { Route, Target } from './route.ts';
import { routesOf } from './routes.ts';
import { shellQuote } from '../../text.ts';
import type { Place } from '../../file/file-tree.ts';

/**
 * A hint that suggests a `trellis site add` command in place of another reverse proxy's route. `path` is the domain
 * (with any path prefix) to serve, or empty if no command can reproduce the route.
 */
export type SiteHint = ComposeWarning;

const sources: Readonly<Record<ProxyKind, string>> = {
  traefik: 'Traefik labels',
  'caddy-docker-proxy': 'caddy-docker-proxy labels',
  'nginx-proxy': 'nginx-proxy variables',
};

/**
 * Suggests a `trellis site add` command for each route that a service declares for Traefik, Caddy or nginx-proxy.
 * `fields` is the service converted to the Trellis format.
 */
export function addSiteHints(service: ServiceReading, fields: DesiredFields): void {
  const routes = serviceRoutes(service, fields).filter((route) => route.isObstacle !== true);
  for (const [kind, own] of Map.groupBy(routes, (route) => route.kind)) {
    for (const [site, route] of bySite(own)) {
      const isValid = 'name' in readSiteName(route.site);
      const todo = isValid
        ? commandFor(service, { ...route, site })
        : `${JSON.stringify(route.site)} has no direct equivalent: see \`trellis site add --help\``;
      const message = `${service.path}: Trellis does not use ${sources[kind]} to route traffic; ${todo}`;
      warnAt(service.project.siteHints, own[0]!.at, isValid ? site : '', message);
    }
  }
}

/** Returns the labels and variables of a service, as a proxy would see them on its container. */
export function targetOf(service: ServiceReading, fields: DesiredFields): Target {
  const { labels = {}, env = {} } = fields as Record<string, Record<string, string> | undefined>;
  return {
    name: service.entry.key,
    labels: new Map([...labelsIn(service.deploy('labels')), ...Object.entries(labels)]),
    env: new Map(Object.entries(env)),
  };
}

export function serviceRoutes(
  service: ServiceReading,
  fields: DesiredFields,
): readonly (Route & { readonly kind: ProxyKind; readonly at: Place })[] {
  const target = targetOf(service, fields);
  const others = [...service.project.labels].flatMap(([name, labels]) =>
    name === target.name ? [] : { name, labels, env: new Map<string, string>() },
  );
  return routesOf(target, others, service.project.proxy).map((route) => {
    const from =
      route.kind === 'nginx-proxy'
        ? ['environment', 'env_file']
        : ['labels', 'label_file', 'deploy'];
    return { ...route, at: service.at(from.find((field) => service.fields.has(field)) ?? '') };
  });
}

/**
 * Keeps one route per domain and path, preferring HTTPS. A domain often has a second, plain HTTP route that only
 * redirects to HTTPS.
 */
function bySite(routes: readonly Route[]): ReadonlyMap<string, Route> {
  const found = new Map<string, Route>();
  for (const route of routes) {
    const read = readSiteName(route.site);
    const site = 'name' in read ? read.name : route.site;
    if (found.get(site)?.isPlainHttp !== false) found.set(site, route);
  }
  return found;
}

function commandFor(service: ServiceReading, route: Route): string {
  const { site, port, protocol = 'http', isPlainHttp, allow = [] } = route;
  const untranslated = [
    ...route.untranslated,
    ...(route.basicAuth === undefined ? [] : ['its passwords (use --basic-auth)']),
    ...(route.forwardAuth === undefined ? [] : ['its forward authentication (use --forward-auth)']),
  ];
  const command = [
    site,
    '--service',
    service.service,
    ...(port === undefined ? [] : ['--port', port]),
    ...(isPlainHttp ? ['--tls', 'off'] : []),
    ...(protocol === 'http' ? [] : ['--protocol', protocol]),
    ...(route.isPrefixStripped === true && site.includes('/') ? ['--strip-prefix'] : []),
    ...allow.flatMap((network) => ['--allow', network]),
  ];
  return [
    `to serve ${site}, run \`trellis site add ${command.map(shellQuote).join(' ')}\``,
    ...(untranslated.length === 0 ? [] : [`the command does not cover ${untranslated.join(', ')}`]),
  ].join('; ');
}
