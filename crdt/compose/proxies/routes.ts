/**
 * Extracts the routes that a container declares for Traefik, caddy-docker-proxy or nginx-proxy. Each reader has an
 * allowlist of the settings that it understands, and reports all others as untranslated.
 */
import { caddyRoutes } from './caddy.ts';
import { nginxProxyRoutes } from './nginx-proxy.ts';
import { proxyKinds, type ProxyFacts, type ProxyKind } from './proxy-facts.ts';
import type { Route, Target } from './route.ts';
import { traefikRoutes } from './traefik.ts';

export function routesOf(
  target: Target,
  others: readonly Target[],
  facts: ProxyFacts,
): readonly (Route & { readonly kind: ProxyKind })[] {
  const readers = {
    traefik: () => traefikRoutes(target, others, facts),
    'caddy-docker-proxy': () => caddyRoutes(target),
    'nginx-proxy': () => nginxProxyRoutes(target, facts),
  };
  const detected = facts.ports?.[target.name]?.toString();
  return (facts.kind === undefined ? proxyKinds : [facts.kind]).flatMap((kind) =>
    readers[kind]().map((route) => ({ ...route, kind, port: route.port ?? detected })),
  );
}
