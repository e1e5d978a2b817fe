/**
 * Generates the haproxy rules that route a request to its site. No side effects.
 *
 * The rules look sites up in map files instead of naming them, so a thousand sites cost no more per request than one,
 * and maps can be updated while haproxy runs. The same rules are used in the Trellis frontend and in the frontends of
 * an administrator's own configuration.
 */
import { placeOfSite, isWildcard } from '../../../crdt/addresses/site-name.ts';
import type { DesiredBalancer, DesiredSite } from '../schema/desired.ts';
import { backendOf, files, aclLines, client, host, isOurs, site } from './labels.ts';
import { guardedLines, mapKey, siteRules } from './paths.ts';
import { relayRules } from './relay.ts';
import { authScript, usesAuth } from './forward-auth.ts';

const scheme = 'txn.trellis_scheme';
/** The maximum length of a chain of trusted proxies in front of the load balancer. */
const proxiesMax = 5;
/** A name or an IP address, with an optional port. */
const validHost = String.raw`^([A-Za-z0-9_.-]*|\[[0-9A-Fa-f:.]+\])(:[0-9]*)?$`;

/**
 * Generates a haproxy frontend's request rules. Set `isShared` for a frontend from the administrator's own
 * configuration, where requests for domains that Trellis does not serve must be left unchanged.
 */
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
  const aliasRedirect = `http-request redirect code 308 prefix %[var(${scheme})]://%[${alias}] if { ${alias} -m found }`;
  const secure = `var(${site}),map_str(${files.secure})`;
  const httpsRules = [
    `http-request redirect code 308 prefix https://%[var(${host})] if ${isPlain} { ${secure} -m str yes }`,
    String.raw`http-request return status 503 content-type text/plain string "This site requires HTTPS, and has no certificate yet.\n" if ${isPlain} { ${secure} -m found }`,
  ];
  return [
    `http-request set-var(${host}) req.hdr(host),field(1,:),lower,rtrim(.)`,
    challengeRule(),
    ...siteRules(sites),
    // Otherwise a service could read another name from the header than the one that has selected the site.
    `http-request deny deny_status 400${when('{ req.fhdr_cnt(host) gt 1 }')}`,
    `http-request deny deny_status 400${when(`{ req.fhdr(host) -m found } !{ req.fhdr(host) -m reg '${validHost}' }`)}`,
    ...clientRules(trust),
    ...(sites.some(({ aliases }) => aliases.length > 0) ? [aliasRedirect] : []),
    ...(sites.some(({ tls }) => tls !== 'off') ? httpsRules : []),
    ...headerRules(trust.length > 0, when),
    ...relayRules(sites),
    `use_backend %[var(${site})] if ${isOurs}`,
  ];
}

/**
 * Answers ACME HTTP challenges. The response is just the token and the account thumbprint, so any load balancer can
 * produce it, even while its daemon is down.
 */
function challengeRule(): string {
  const thumbprint = `var(${host}),map_str(${files.challenges})`;
  const isChallenge =
    '{ path_beg /.well-known/acme-challenge/ } { path_reg ^/[.]well-known/acme-challenge/[A-Za-z0-9_-]+$ }';
  const answer = `"%[path,field(-1,/)].%[${thumbprint}]"`;
  return `http-request return status 200 content-type text/plain lf-string ${answer} if ${isChallenge} { ${thumbprint} -m found }`;
}

function clientRules(trust: readonly string[]): readonly string[] {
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

/**
 * Generates the rule that takes the client address from the previous entry of X-Forwarded-For if the current one is a
 * trusted proxy. The search stops at an entry that is not an IP address.
 */
function forwardedForRule(skipped: number): string {
  const entry = (number: number): string => `req.hdr_ip(x-forwarded-for,-${number})`;
  const valid = Array.from({ length: skipped }, (_, at) => ` { ${entry(at + 1)} -m found }`);
  return `http-request set-var(${client}) ${entry(skipped + 1)} if trellis_proxy${valid.join('')}`;
}

/** Services rely on the forwarding headers, so only the load balancer and trusted proxies may set them. */
function headerRules(hasTrust: boolean, when: (condition?: string) => string): readonly string[] {
  const ifUntrusted = when(hasTrust ? '!trellis_trusted' : '');
  return [
    `http-request del-header x-forwarded- -m beg${ifUntrusted}`,
    `http-request del-header forwarded${ifUntrusted}`,
    `http-request set-header X-Forwarded-For %[var(${client})]${when()}`,
    `http-request set-header X-Real-IP %[var(${client})]${when()}`,
    `http-request set-header X-Forwarded-Proto %[var(${scheme})]${when()}`,
    `http-request set-header X-Forwarded-Host %[req.hdr(host)]${when()}`,
  ];
}

/** Returns the contents of the routing maps and scripts, by file name. They change only together with the configuration. */
export function routeMaps(sites: readonly DesiredSite[]): Readonly<Record<string, string>> {
  const lines = { sites: [] as string[], wildcards: [] as string[], aliases: [] as string[] };
  for (const { name, aliases, pathMatch } of sites) {
    const place = placeOfSite(name);
    if (place.kind === 'tcp') continue;
    if (isWildcard(name)) lines.wildcards.push(`${name.slice(2)} ${backendOf(name)}\n`);
    else lines.sites.push(`${mapKey(name, pathMatch)} ${backendOf(name)}\n`);
    for (const alias of aliases) lines.aliases.push(`${alias} ${place.domain}\n`);
  }
  return {
    [files.sites]: longestFirst(lines.sites),
    [files.guarded]: longestFirst(guardedLines(sites)),
    [files.wildcards]: lines.wildcards.join(''),
    [files.aliases]: lines.aliases.join(''),
    ...(usesAuth(sites) && { [files.authScript]: authScript }),
  };
}

/** Sorts map lines by descending key length, because older haproxy releases use the first match instead of the longest. */
function longestFirst(lines: readonly string[]): string {
  return lines.toSorted((a, b) => b.indexOf(' ') - a.indexOf(' ')).join('');
}
