/** Finds the reverse proxy in front of a project, and checks that sites can stand in for it. */
import { nginxProxyNames } from '../../crdt/compose/proxies/nginx-proxy.ts';
import { servedRoutes, takesRequests } from '../../crdt/compose/proxies/overlaps.ts';
import type { ProxyFacts } from '../../crdt/compose/proxies/proxy-facts.ts';
import { siteNameOf, type Route, type Target } from '../../crdt/compose/proxies/route.ts';
import { routesOf } from '../../crdt/compose/proxies/routes.ts';
import { isEnabled, usesDefaultRule } from '../../crdt/compose/proxies/traefik.ts';
import { firstOf } from '../../crdt/listed.ts';
import type { Service } from '../../crdt/objects.ts';
import { composeLabel, envOf, nameOf, portBindingsOf, type Container } from './originals.ts';
import { proxyConfig, proxyKindOf } from './proxy-config.ts';
import type { ProxyConfig } from './traefik-config.ts';

export interface Proxy extends ProxyConfig {
  readonly container: Container;
}

/** A project's containers behind a proxy, and the host's other containers, including that proxy. */
export interface Routing {
  readonly proxy: Proxy;
  readonly own: readonly Container[];
  readonly others: readonly Container[];
}

function targetOf(container: Container): Target {
  const labels = new Map(Object.entries(container.Config.Labels));
  return {
    name: composeLabel(container, 'service') || nameOf(container),
    labels,
    env: envOf(container),
  };
}

/** Returns the routes that the containers declare, without the names that other containers define. */
export function declaredRoutes(
  containers: readonly Container[],
  facts: ProxyFacts = {},
): readonly Route[] {
  const targets = [...new Map(containers.map(targetOf).map((one) => [one.name, one])).values()];
  return servedRoutes(
    targets.flatMap((one) =>
      routesOf(
        one,
        targets.filter((other) => other !== one),
        facts,
      ),
    ),
  );
}

/** Whether a container has the ports that sites need. */
export function isProxy(container: Container): boolean {
  const isOnHost =
    container.HostConfig.NetworkMode === 'host' && proxyKindOf(container) !== undefined;
  return isOnHost || portBindingsOf(container).some(({ host }) => host === '80' || host === '443');
}

/** The proxy may have been stopped for another project, but its rules were meant for this one too. */
export async function findProxy(all: readonly Container[]): Promise<Proxy | undefined> {
  const running = all.filter(({ State }) => State.Running);
  const candidates = [running.filter(isProxy), running.filter(proxyKindOf), all.filter(isProxy)];
  const [container, ...more] = candidates.find((some) => some.length > 0) ?? [];
  if (container === undefined) return undefined;
  const config = await proxyConfig(container);
  const addresses = portBindingsOf(container).filter(
    ({ host, isPublic }) => !isPublic && /^(80|443)$/.test(host),
  );
  const unknown = [
    ...more.map((other) => `another proxy beside it, ${nameOf(other)}`),
    ...addresses.map(({ address, host }) => `port ${host} published only on ${address}`),
    ...config.unknown,
  ];
  return { ...config, unknown, container };
}

/** Adds the ports that the proxy detects. Traefik takes the lowest, and nginx-proxy the only one or else 80. */
export function factsOf({ proxy: { facts }, own }: Routing): ProxyFacts {
  const ports = own.flatMap((container) => {
    if (declaredRoutes([container], facts).every(({ port }) => port !== undefined)) return [];
    const exposed = Object.keys(container.Config.ExposedPorts ?? {}).map((port) =>
      Number.parseInt(port, 10),
    );
    const port = facts.kind === 'nginx-proxy' && exposed.length !== 1 ? 80 : Math.min(...exposed);
    return Number.isFinite(port) ? [[targetOf(container).name, port] as const] : [];
  });
  return ports.length === 0 ? facts : { ...facts, ports: Object.fromEntries(ports) };
}

export interface ClusterSites {
  /** The sites that the project declares, which replace its routes. */
  readonly declared: readonly string[];
  readonly existing: readonly string[];
  readonly hasDnsValidation: boolean;
}

/** Lists what the project's Compose file does not show, and what sites from its labels would therefore lack. */
export function obstaclesTo(routing: Routing, sites: ClusterSites): readonly string[] {
  const { proxy, own, others } = routing;
  const [facts, name] = [factsOf(routing), nameOf(proxy.container)];
  if (proxy.unknown.length > 0) return [`${name} has ${firstOf(proxy.unknown, 8)}`];
  const isServed = (route: Route): boolean => sites.existing.includes(siteNameOf(route.site) ?? '');
  const active = others.filter(
    (one) =>
      one.State.Running || one === proxy.container || declaredRoutes([one], facts).some(isServed),
  );
  const rivals = active.flatMap((one) =>
    routesOf({ ...targetOf(one), name: nameOf(one) }, [], facts),
  );
  const isOpen = ({ site }: Route): boolean => !sites.declared.includes(siteNameOf(site) ?? '');
  const needsDns =
    proxy.usesDnsChallenge === true ||
    active.some((one) => envOf(one).get('ACME_CHALLENGE') === 'DNS-01');
  const served = declaredRoutes(own, facts).filter(isOpen);
  const ofRoutes = own.flatMap((container) => {
    const target = targetOf(container);
    const peers = [
      ...own.map(targetOf).filter((one) => one.name !== target.name),
      ...active.map(targetOf),
    ];
    return routesOf(target, peers, facts)
      .filter(({ id, site }) => served.some((one) => one.id === id && one.site === site))
      .flatMap((route) => [
        ...route.untranslated.flatMap((one) =>
          route.harmless?.includes(one) ? [] : `${route.id} has ${one}`,
        ),
        ...rivals
          .filter((rival) =>
            takesRequests(rival, route, rival.isObstacle !== true && isServed(rival)),
          )
          .map((rival) => `${rival.id} restricts or has priority over ${route.site}`),
        ...(route.port === undefined ? [`${route.id} has no port`] : []),
        ...(sharesNetwork(container, proxy.container)
          ? []
          : [`${name} shares no network with ${nameOf(container)}`]),
        ...(needsDns && !route.isPlainHttp && !sites.hasDnsValidation
          ? [
              `${name} validates certificates by DNS, which Trellis does only after \`trellis env set acme.dnsSecret NAME\``,
            ]
          : []),
      ]);
  });
  return [...new Set([...ofRoutes, ...traefikObstacles(routing, active)])];
}

function traefikObstacles(
  { proxy, own }: Routing,
  active: readonly Container[],
): readonly string[] {
  const { facts, constraint: [label = '', value] = [] } = proxy;
  const isExcluded = (one: Container): boolean =>
    label !== '' && one.Config.Labels[label] !== value;
  const isRead = ({ labels }: Target): boolean =>
    isEnabled(labels, facts.exposedByDefault ?? true) &&
    [...labels.keys()].some((key) => /^traefik\.http\./i.test(key));
  return [
    ...own
      .filter((one) => isExcluded(one) && isRead(targetOf(one)))
      .map((one) => `providers.docker.constraints excludes ${nameOf(one)}`),
    ...[...own, ...active]
      .filter(
        (one) =>
          proxy.hasDefaultRule === true &&
          !isExcluded(one) &&
          usesDefaultRule(targetOf(one), facts),
      )
      .map((one) => `providers.docker.defaultRule gives ${nameOf(one)} a route`),
  ];
}

function sharesNetwork(one: Container, other: Container): boolean {
  const [own, theirs] = [one, other].map(({ NetworkSettings }) =>
    Object.keys(NetworkSettings.Networks),
  );
  // A container in another one's namespace lists no networks.
  return (
    own!.length === 0 ||
    [...own!, ...theirs!].includes('host') ||
    own!.some((name) => theirs!.includes(name))
  );
}

/** Lists the labels and variables that a proxy reads on a container, but that only its image sets. */
export function inheritedSettings(
  container: Container,
  { labels = {}, env }: Service,
): readonly string[] {
  const target = targetOf(container);
  return [...target.labels.keys(), ...target.env.keys()].filter(
    (key) =>
      (/^(traefik\.|caddy(_\d+)?(\.|$))/.test(key) || nginxProxyNames.test(key)) &&
      !(key in labels) &&
      !(key in env),
  );
}
