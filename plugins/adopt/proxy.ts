/** Finds the reverse proxy in front of a project. */
import {
  caddyRoutes,
  hasGlobalRules,
  nginxProxyRoutes,
  traefikRoutes,
  type Route,
} from '../../crdt/compose/proxies/routes.ts';
import { refuse } from '../../daemon/errors.ts';
import { runTool } from '../shared/tools.ts';
import { nameOf, type Container } from './originals.ts';
import { readSiteName } from '../../crdt/addresses/site-name.ts';

export function hasRoutes(container: Container): boolean {
  return routesOf(container).length > 0;
}

/** Whether a container has a route that could be a site, and is none of these. */
export function lacksSite(container: Container, sites: readonly string[]): boolean {
  return routesOf(container)
    .map(({ site }) => readSiteName(site))
    .some((read) => ('name' in read ? !sites.includes(read.name) : sites.length === 0));
}

function routesOf({ Config }: Container): readonly Route[] {
  const labels = new Map(Object.entries(Config.Labels));
  const env = new Map((Config.Env ?? []).map((one) => one.split(/=(.*)/s, 2) as [string, string]));
  return [traefikRoutes(labels), caddyRoutes(labels), nginxProxyRoutes(env)].flat();
}

/** Whether a container has the ports that sites need. */
export function isProxy({ HostConfig }: Container): boolean {
  return /"HostPort":"(80|443)"/.test(JSON.stringify(HostConfig.PortBindings ?? {}));
}

/** Throws if the proxy's own configuration has routes or access rules, which sites from labels would lack. */
export async function refuseOwnRules(proxy: Container, hintsPath: string): Promise<void> {
  const { Args, Config, Mounts } = proxy;
  const names = ['*.yml', '*.yaml', '*.toml', '*Caddyfile*'].map(
    (pattern) => `--include=${pattern}`,
  );
  const pattern =
    '^[^#]*(middlewares|routers|clientAuth|(basic|forward|client)_?auth|reverse_proxy|auth_(basic|request) +[^o]|deny )';
  let where = hasGlobalRules([
    ...Args,
    ...(Config.Env ?? []),
    ...Mounts.map((one) => one.Destination),
  ])
    ? 'its settings'
    : '';
  for (const { Source, Destination } of Mounts) {
    const filter = Destination.includes('vhost.d')
      ? []
      : [...names, '--exclude=*compose*', '--exclude=*.autosave'];
    where ||= (
      await runTool('grep', ['-rIliE', '--devices=skip', ...filter, pattern, Source])
    ).stdout.split('\n')[0]!;
  }
  if (where !== '')
    refuse(
      `${nameOf(proxy)} has routes or access rules in ${where}, which sites from labels would lack`,
      `declare all sites with their rules under \`x-trellis.sites\` in ${hintsPath}, or set \`x-trellis.sitesFromLabels: true\` there if the labels say everything, or keep the proxy with --no-sites`,
    );
}
