/**
 * The rules by which a request finds its site. Pure.
 *
 * No rule names a site: they look into maps, so that a thousand sites cost a request no more than one, and so that a map can be changed
 * while haproxy runs. The same rules stand in our own frontend and in those of an administrator.
 */
import { placeOfSite, isWildcard } from '../../crdt/sites/site-name.ts';
import type { DesiredBalancer, DesiredSite } from '../balancer-api.ts';
import { backendOf, files } from './labels.ts';

const host = 'txn.trellis_host';
const site = 'txn.trellis_site';
const path = 'txn.trellis_path';
const scheme = 'txn.trellis_scheme';
export const client = 'txn.trellis_client';
const isOurs = `{ var(${site}) -m found }`;
/** haproxy takes 64 words in a line. */
const wordsInLineMax = 40;

/** `isShared`: the frontend has rules of its own, and requests for other domains are none of our business. */
export function requestRules(
  { sites, trust }: Pick<DesiredBalancer, 'sites' | 'trust'>,
  isShared: boolean,
): readonly string[] {
  const when = (condition = ''): string => {
    const all = [isShared ? isOurs : '', condition].join(' ').trim();
    return all === '' ? '' : ` if ${all}`;
  };
  const isPlain = `{ var(${scheme}) -m str http }`;
  const alias = `var(${host}),map_str(${files.aliases})`;
  return [
    `http-request set-var(${host}) req.hdr(host),field(1,:),lower,rtrim(.)`,
    challengeRule(),
    ...siteRules(sites),
    ...visitorRules(trust),
    ...(sites.some(({ aliases }) => aliases.length > 0)
      ? [
          `http-request redirect code 308 prefix %[var(${scheme})]://%[${alias}] if { ${alias} -m found }`,
        ]
      : []),
    ...(sites.some(({ tls }) => tls !== 'off')
      ? [
          `http-request redirect code 308 prefix https://%[var(${host})] if ${isPlain} { var(${site}),map_str(${files.secure}) -m found }`,
        ]
      : []),
    ...headerRules(trust.length > 0, when),
    `use_backend %[var(${site})] if ${isOurs}`,
  ];
}

/** The answer is the token and the thumbprint of the account, so every balancer has it, also with its daemon dead. */
function challengeRule(): string {
  const thumbprint = `var(${host}),map_str(${files.challenges})`;
  const isChallenge =
    '{ path_beg /.well-known/acme-challenge/ } { path_reg ^/[.]well-known/acme-challenge/[A-Za-z0-9_-]+$ }';
  const answer = `"%[path,field(-1,/)].%[${thumbprint}]"`;
  return `http-request return status 200 content-type text/plain lf-string ${answer} if ${isChallenge} { ${thumbprint} -m found }`;
}

function siteRules(sites: readonly DesiredSite[]): readonly string[] {
  const places = sites.map((one) => ({ ...one, place: placeOfSite(one.name) }));
  const withPath = places.filter(({ place }) => place.kind === 'http' && place.path !== '');
  const guarded = withPath
    .filter(({ allow }) => allow !== null)
    .map(({ name }) => name.split('/')[0]!);
  const wildcards = sites.some(({ name }) => isWildcard(name))
    ? [
        `http-request set-var(${site}) var(${host}),field(2,.,0),map_str(${files.wildcards}) unless ${isOurs}`,
      ]
    : [];
  if (withPath.length === 0)
    return [
      `http-request set-var(${site}) var(${host}),concat(/),map_str(${files.sites})`,
      ...wildcards,
    ];
  return [
    // Programs take '//admin', '/admin;x' and '/%61dmin' for '/admin', so that is the site which they belong to.
    `http-request set-var(${path}) path,url_dec,regsub(;[^/]*,,g),regsub(/+,/,g)`,
    ...(guarded.length === 0
      ? []
      : [
          ...aclLines(`trellis_guarded var(${host}) -m str`, [...new Set(guarded)]),
          `http-request deny deny_status 400 if trellis_guarded !{ var(${path}) -m found }`,
          `http-request deny deny_status 400 if trellis_guarded { var(${path}) -m reg /[.][.]?(/|$) }`,
        ]),
    `http-request set-var(${site}) var(${host}),concat(,${path},/),map_beg(${files.sites})`,
    `http-request set-var(${site}) var(${host}),concat(/),map_beg(${files.sites}) unless ${isOurs}`,
    ...wildcards,
  ];
}

function visitorRules(trust: readonly string[]): readonly string[] {
  const own = [
    `http-request set-var(${client}) src`,
    `http-request set-var(${scheme}) ssl_fc,iif(https,http)`,
  ];
  if (trust.length === 0) return own;
  return [
    ...own,
    ...aclLines('trellis_trusted src', trust),
    `http-request set-var(${client}) req.hdr_ip(x-forwarded-for,-1) if trellis_trusted`,
    `http-request set-var(${scheme}) str(https) if trellis_trusted { req.hdr(x-forwarded-proto) -i https }`,
  ];
}

/** A service believes these headers, so only we and the proxies that are trusted may write them. */
function headerRules(hasTrust: boolean, when: (condition?: string) => string): readonly string[] {
  const stranger = when(hasTrust ? '!trellis_trusted' : '');
  return [
    `http-request del-header x-forwarded- -m beg${stranger}`,
    `http-request del-header forwarded${stranger}`,
    `http-request set-header X-Forwarded-For %[var(${client})]${when()}`,
    `http-request set-header X-Real-IP %[var(${client})]${when()}`,
    `http-request set-header X-Forwarded-Proto %[var(${scheme})]${when()}`,
    `http-request set-header X-Forwarded-Host %[req.hdr(host)]${when()}`,
  ];
}

/** Lines of one name add up. */
export function aclLines(head: string, patterns: readonly string[]): readonly string[] {
  const lines: string[] = [];
  for (let from = 0; from < patterns.length; from += wordsInLineMax)
    lines.push(`acl ${head} ${patterns.slice(from, from + wordsInLineMax).join(' ')}`);
  return lines;
}

/** The maps that change only together with the configuration, by file. */
export function routeMaps(sites: readonly DesiredSite[]): Readonly<Record<string, string>> {
  const lines = { sites: [] as string[], wildcards: [] as string[], aliases: [] as string[] };
  for (const { name, aliases } of sites) {
    const place = placeOfSite(name);
    if (place.kind === 'tcp') continue;
    if (isWildcard(name)) lines.wildcards.push(`${name.slice(2)} ${backendOf(name)}\n`);
    else lines.sites.push(`${name}/ ${backendOf(name)}\n`);
    for (const alias of aliases) lines.aliases.push(`${alias} ${place.domain}\n`);
  }
  return {
    // Older releases of haproxy take the first line that fits, and not the longest.
    [files.sites]: lines.sites.toSorted((a, b) => keyLength(b) - keyLength(a)).join(''),
    [files.wildcards]: lines.wildcards.join(''),
    [files.aliases]: lines.aliases.join(''),
  };
}

function keyLength(line: string): number {
  return line.indexOf(' ');
}
