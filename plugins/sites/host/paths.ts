/**
 * Generates the haproxy rules that select a request's site by domain and path. No side effects.
 *
 * Applications interpret paths differently: Tomcat reads '/;%2fx/admin' as '/admin', and so does a WHATWG URL parser
 * with '//x/admin' and Express with '/ADMIN'. If a site on the domain restricts access, a request is rejected when any
 * such interpretation belongs to a restricted site other than the selected one.
 */
import { domainKey } from '../schema/resolve.ts';
import { isWildcard } from '../../../crdt/addresses/site-name.ts';
import type { DesiredSite } from '../schema/desired.ts';
import { backendOf, files, aclLines, host, isOurs, site } from './labels.ts';

const path = 'txn.trellis_path';
const loose = 'txn.trellis_loose';
const chosen = 'txn.trellis_chosen';
const other = 'txn.trellis_other';
const unrestricted = 'open';
const withoutParameters = 'regsub(;[^/]*,,g)';
const withSingleSlashes = 'regsub(/+,/,g)';

export function siteRules(sites: readonly DesiredSite[]): readonly string[] {
  const wildcardRule = `http-request set-var(${site}) var(${host}),field(2,.,0),map_str(${files.wildcards}) unless ${isOurs}`;
  const wildcards = sites.some(({ name }) => isWildcard(name)) ? [wildcardRule] : [];
  if (!sites.some(({ name }) => name.includes('/')))
    return [
      `http-request set-var(${site}) var(${host}),concat(/),map_str(${files.sites})`,
      ...wildcards,
    ];
  return [
    // Applications treat '//admin', '/admin;x' and '/%61dmin' as '/admin', so route them to that site.
    `http-request set-var(${path}) path,url_dec,${withoutParameters},${withSingleSlashes}`,
    `http-request set-var(${site}) var(${host}),concat(,${path},/),map_beg(${files.sites})`,
    `http-request set-var(${site}) var(${host}),concat(/),map_beg(${files.sites}) unless ${isOurs}`,
    ...wildcards,
    ...ambiguityRules([...guardedDomains(sites).keys()]),
  ];
}

function ambiguityRules(domains: readonly string[]): readonly string[] {
  if (domains.length === 0) return [];
  const set = (name: string, value: string): string =>
    `http-request set-var(${name}) ${value} if trellis_guarded`;
  const refuse = (condition: string): string =>
    `http-request deny deny_status 400 if trellis_guarded ${condition}`;
  const readings = [
    'path',
    `var(${loose}),${withSingleSlashes}`,
    `var(${loose}),regsub(^//+[^/]*,),${withSingleSlashes}`,
  ];
  return [
    ...aclLines(`trellis_guarded var(${host}) -m str`, domains),
    refuse(`!{ var(${path}) -m found }`),
    // Reject a path with a ';' parameter that contains an encoded slash or a backslash, because applications disagree
    // about where such a parameter ends.
    refuse(String.raw`{ path -m reg -i '%00|;[^/]*(%(25)?(2f|5c)|[\\])' }`),
    // Build the loosest interpretation of the path: decoded twice if possible, with backslashes as slashes and without
    // whitespace.
    set(loose, 'path,url_dec'),
    set(loose, 'path,url_dec,url_dec'),
    set(loose, String.raw`'var(${loose}),regsub([\\\\],/,g),regsub([[:space:][:cntrl:]],,g)'`),
    refuse(`{ var(${loose}) -m reg '/[.][.]?([/;?#]|$)' }`),
    set(loose, `'var(${loose}),${withoutParameters},regsub([?#].*,)'`),
    set(chosen, `str(),concat(,${site}),lower`),
    ...readings.flatMap((reading) => [
      set(other, reading),
      set(
        other,
        `var(${host}),concat(,${other},/),lower,map_beg(${files.guarded},${unrestricted})`,
      ),
      refuse(`!{ var(${other}) -m str ${unrestricted} } !{ var(${other}),strcmp(${chosen}) eq 0 }`),
    ]),
  ];
}

/**
 * Finds the domains that are split by path among several sites, at least one of which restricts access. A wildcard site
 * that covers the domain is listed under the domain's name.
 */
function guardedDomains(
  sites: readonly DesiredSite[],
): ReadonlyMap<string, ReadonlyMap<string, DesiredSite>> {
  const byName = new Map(sites.map((one) => [one.name, one]));
  const domains = new Map<string, ReadonlyMap<string, DesiredSite>>();
  for (const [domain, own] of Map.groupBy(sites, ({ name }) => domainKey(name))) {
    if (own.every(({ name }) => name === domain)) continue;
    const all = new Map(own.map((one) => [one.name, one]));
    const root = all.get(domain) ?? byName.get(domain.replace(/^[^.]+/, '*'));
    if (root !== undefined) all.set(domain, root);
    if ([...all.values()].some(isRestricted)) domains.set(domain, all);
  }
  return domains;
}

/** A site with `pathMatch` may publish only a part of its service, so '/api/../admin' must not reach it. */
function isRestricted({ allow, basicAuth, auth, pathMatch }: DesiredSite): boolean {
  return (allow ?? basicAuth ?? auth ?? pathMatch) !== undefined;
}

/** Returns the start of the domain and path of a site's requests. Lookups append a slash to the path. */
export function mapKey(name: string, pathMatch: DesiredSite['pathMatch']): string {
  return pathMatch === 'prefix' ? name : `${name}/`;
}

/**
 * Generates the lowercase map lines for domains with restricted sites. If two names differ only in case, the restricted
 * site wins.
 */
export function guardedLines(sites: readonly DesiredSite[]): readonly string[] {
  const entries = new Map<string, string>();
  for (const [name, one] of [...guardedDomains(sites).values()].flatMap((all) => [...all])) {
    const key = mapKey(name, one.pathMatch).toLowerCase();
    if (isRestricted(one)) entries.set(key, backendOf(one.name).toLowerCase());
    else if (!entries.has(key)) entries.set(key, unrestricted);
  }
  return [...entries].map(([key, value]) => `${key} ${value}\n`);
}
