/**
 * Trellis ignores the routing configuration of other reverse proxies, such as Traefik labels. This module suggests
 * `trellis site add` commands that set up the same routes on the built-in load balancer.
 */
import { readSiteName } from '../../addresses/site-name.ts';
import type { DesiredFields, ServiceReading } from '../reading.ts';
import { warnAt, type ComposeWarning } from '../warnings.ts';
import { labelsIn } from '../jobs.ts';
import { caddyRoutes, nginxProxyRoutes, traefikRoutes, type Route } from './routes.ts';
import { shellQuote } from '../../text.ts';
import type { Place } from '../../file/file-tree.ts';

/**
 * A hint that suggests a `trellis site add` command in place of another reverse proxy's route. `path` is the domain
 * (with any path prefix) to serve, or empty if no command can reproduce the route.
 */
export type SiteHint = ComposeWarning;

/**
 * Suggests a `trellis site add` command for each route that a service declares for Traefik, Caddy or nginx-proxy.
 * `fields` is the service converted to the Trellis format.
 */
export function addSiteHints(service: ServiceReading, fields: DesiredFields): void {
  for (const { name, routes, at } of routesOf(service, fields)) {
    for (const [site, route] of bySite(routes)) {
      const isValid = 'name' in readSiteName(route.site);
      const todo = isValid
        ? commandFor(service, { ...route, site })
        : `${JSON.stringify(route.site)} has no direct equivalent: see \`trellis site add --help\``;
      const message = `${service.path}: Trellis does not use ${name} to route traffic; ${todo}`;
      warnAt(service.project.siteHints, at, isValid ? site : '', message);
    }
  }
}

export function routesOf(
  service: ServiceReading,
  fields: DesiredFields,
): readonly { name: string; routes: readonly Route[]; at: Place }[] {
  const { labels = {}, env = {} } = fields as Record<string, Record<string, string> | undefined>;
  const ofSwarm = labelsIn(service.deploy('labels'));
  const all = new Map([...service.project.middlewares, ...ofSwarm, ...Object.entries(labels)]);
  const placeOf = (...from: string[]): Place =>
    service.at(from.find((field) => service.fields.has(field)) ?? '');
  const at = placeOf('labels', 'label_file', 'deploy');
  return [
    { name: 'Traefik labels', routes: traefikRoutes(all), at },
    { name: 'caddy-docker-proxy labels', routes: caddyRoutes(all), at },
    {
      name: 'nginx-proxy variables',
      routes: nginxProxyRoutes(new Map(Object.entries(env))),
      at: placeOf('environment', 'env_file'),
    },
  ];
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
