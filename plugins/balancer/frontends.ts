/**
 * The rules by which a request finds its site. Pure.
 *
 * No rule names a site: they look into maps, so that a thousand sites cost a request no more than one, and so that a map can be changed
 * while haproxy runs. The same rules stand in our own frontend and in those of an administrator.
 */
import { placeOfSite, isWildcard } from '../../crdt/sites/site-name.ts';
import type { DesiredBalancer, DesiredSite } from '../balancer-api.ts';
import { backendOf, files } from './labels.ts';
import { guardedLines, siteRules } from './paths.ts';
import { relayRules } from './relay.ts';
import { aclLines, client, host, isOurs, site } from './rules.ts';

const scheme = 'txn.trellis_scheme';
/** Trusted proxies in a row in front of the balancer. */
const proxiesMax = 5;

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
    ...relayRules(sites),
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

function visitorRules(trust: readonly string[]): readonly string[] {
  const own = [
    `http-request set-var(${client}) src`,
    `http-request set-var(${scheme}) ssl_fc,iif(https,http)`,
  ];
  if (trust.length === 0) return own;
  return [
    ...own,
    ...aclLines('trellis_trusted src', trust),
    ...aclLines(`trellis_proxy var(${client}) -m ip`, trust),
    ...Array.from({ length: proxiesMax }, (_, skipped) => forwardedForRule(skipped)),
    `http-request set-var(${scheme}) str(https) if trellis_trusted { req.hdr(x-forwarded-proto) -i https }`,
  ];
}

/** Each trusted proxy vouches for the entry before its own. An entry that is not an address ends the chain. */
function forwardedForRule(skipped: number): string {
  const entry = (number: number): string => `req.hdr_ip(x-forwarded-for,-${number})`;
  const valid = Array.from({ length: skipped }, (_, at) => ` { ${entry(at + 1)} -m found }`);
  return `http-request set-var(${client}) ${entry(skipped + 1)} if trellis_proxy${valid.join('')}`;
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
    [files.sites]: longestFirst(lines.sites),
    [files.guarded]: longestFirst(guardedLines(sites)),
    [files.wildcards]: lines.wildcards.join(''),
    [files.aliases]: lines.aliases.join(''),
  };
}

/** Older releases of haproxy take the first line that fits, and not the longest. */
function longestFirst(lines: readonly string[]): string {
  return lines.toSorted((a, b) => b.indexOf(' ') - a.indexOf(' ')).join('');
}
