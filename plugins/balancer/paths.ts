/**
 * The rules that find a request's site by its domain and path. Pure.
 *
 * Programs disagree about what a path means: '/;%2fx/admin' is '/admin' to Tomcat, and so are '//x/admin' to a WHATWG URL parser and
 * '/ADMIN' to Express. On a domain where a site restricts access, a request is refused if any such reading belongs to a restricted site
 * other than the one that was chosen.
 */
import { domainKey } from '../../crdt/sites/resolve.ts';
import { isWildcard } from '../../crdt/sites/site-name.ts';
import type { DesiredSite } from '../balancer-api.ts';
import { backendOf, files } from './labels.ts';
import { aclLines, host, isOurs, site } from './rules.ts';

const path = 'txn.trellis_path';
const loose = 'txn.trellis_loose';
const chosen = 'txn.trellis_chosen';
const other = 'txn.trellis_other';
const unrestricted = 'open';
const withoutParameters = 'regsub(;[^/]*,,g)';
const withSingleSlashes = 'regsub(/+,/,g)';

export function siteRules(sites: readonly DesiredSite[]): readonly string[] {
  const wildcards = sites.some(({ name }) => isWildcard(name))
    ? [
        `http-request set-var(${site}) var(${host}),field(2,.,0),map_str(${files.wildcards}) unless ${isOurs}`,
      ]
    : [];
  if (!sites.some(({ name }) => name.includes('/')))
    return [
      `http-request set-var(${site}) var(${host}),concat(/),map_str(${files.sites})`,
      ...wildcards,
    ];
  return [
    // Programs take '//admin', '/admin;x' and '/%61dmin' for '/admin', so that is the site which they belong to.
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
    // The end of such a parameter depends on whether the program decodes the path first.
    refuse(String.raw`{ path -m reg -i '%00|;[^/]*(%(25)?(2f|5c)|[\\])' }`),
    // Decoded twice where that is possible, with backslashes as slashes, and without white space.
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

/** Domains that are divided by path among sites of which one restricts access. A covering wildcard is listed under the domain's name. */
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

function isRestricted({ allow, basicAuth }: DesiredSite): boolean {
  return allow !== null || basicAuth !== undefined;
}

/** Lines of the map of guarded domains, in lower case. Of names that differ only in case, the restricted one counts. */
export function guardedLines(sites: readonly DesiredSite[]): readonly string[] {
  const entries = new Map<string, string>();
  for (const [name, one] of [...guardedDomains(sites).values()].flatMap((all) => [...all])) {
    const key = `${name.toLowerCase()}/`;
    if (isRestricted(one)) entries.set(key, backendOf(one.name).toLowerCase());
    else if (!entries.has(key)) entries.set(key, unrestricted);
  }
  return [...entries].map(([key, value]) => `${key} ${value}\n`);
}
