/** Compares routes that can match the same request. A proxy goes by their priorities, and sites by the longest path. */
import { siteNameOf, type Route } from './route.ts';

/** Returns the routes that become sites. A plain HTTP route beside an HTTPS one usually only redirects. */
export function servedRoutes<One extends Route>(all: readonly One[]): readonly One[] {
  const isReplaced = (route: Route): boolean =>
    route.isRedirect === true
      ? siteNameOf(route.site) === null || all.some((other) => isSecureSibling(other, route))
      : all.some(
          (other) =>
            isSecureSibling(other, route) && siteNameOf(other.site) === siteNameOf(route.site),
        );
  return all.filter((one) => one.isObstacle !== true && !(one.isPlainHttp && isReplaced(one)));
}

export function isSecureSibling(other: Route, route: Route): boolean {
  return (
    !other.isPlainHttp &&
    other.isObstacle !== true &&
    placeOf(other)?.domain === placeOf(route)?.domain
  );
}

/**
 * Whether the proxy gives `other` a request that the site of `route` would get. `hasSite` says whether `other` becomes
 * a site too, which then keeps the requests for a longer path or a more exact domain.
 */
export function takesRequests(
  other: Route,
  route: Route,
  hasSite = other.isObstacle !== true,
): boolean {
  const [own, theirs] = [placeOf(route), placeOf(other)];
  const isOtherScheme = route.isPlainHttp ? other.isHttpsOnly === true : other.isPlainHttp;
  const isSame =
    other.isObstacle === true
      ? other.id === (route.block ?? route.id)
      : hasSite && other.id === route.id;
  if (own === null || isSame || isOtherScheme || other.priority < route.priority) return false;
  const overlaps = (domain: string): boolean =>
    covers(domain, own.domain) || covers(own.domain, domain);
  if (theirs === null) return other.domains?.some(overlaps) ?? true;
  if (!overlaps(theirs.domain)) return false;
  if (theirs.domain !== own.domain) return !hasSite;
  const isOuter = own.path.startsWith(theirs.path);
  if (!hasSite) return isOuter || theirs.path.startsWith(own.path);
  return isOuter && siteNameOf(other.site) !== siteNameOf(route.site);
}

function covers(pattern: string, domain: string): boolean {
  return pattern.startsWith('*.') ? domain.endsWith(pattern.slice(1)) : pattern === domain;
}

function placeOf({ site }: Route): { readonly domain: string; readonly path: string } | null {
  const [, domain, path = ''] = /^([^/]+)(.*)/.exec(siteNameOf(site) ?? '') ?? [];
  return domain === undefined
    ? null
    : { domain, path: site.endsWith('/') ? `${path}/` : path || '/' };
}
