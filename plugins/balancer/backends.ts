/**
 * Backends: one for each site, and one for each pool that checks its hosts. Pure.
 *
 * A host has three entries, all with its address and the number of the service. The daemon switches `a` and `b` on and off, see
 * `entries.ts`. Nobody touches `z`, the reserve: when no chosen entry works, requests go to every host that passes the check. So what
 * was switched off does no harm when no daemon is left to switch it on again.
 */
import { placeOfSite } from '../../crdt/sites/site-name.ts';
import type { Candidate, DesiredPool, DesiredSite } from '../balancer-api.ts';
import { backendOf, checkerOf, digest, entryOf, serverOf } from './labels.ts';
import { withClientTls } from './relay.ts';
import { aclLines, client } from './rules.ts';

const dayMs = 86_400_000;
const checkMsMin = 2_000;
const weightMax = 256;
const alpn = 'alpn h2,http/1.1';

export function checkerLines({
  key,
  number,
  isExclusive,
  check,
  candidates,
}: DesiredPool): string[] {
  // Two failures in a row: one lost packet must not end all connections to a database.
  const pace = isExclusive
    ? 'inter 500ms fastinter 100ms fall 2 rise 1'
    : 'inter 2s fastinter 500ms fall 3 rise 1';
  return [
    `backend ${checkerOf(key)} from trellis`,
    ...(check === null ? [] : checkLines(check, number)),
    ...candidates.map((one) => `server ${serverOf(one)} ${placeOf(one, number)} check ${pace}`),
  ];
}

function checkLines(
  { path, timeoutMs, site }: NonNullable<DesiredPool['check']>,
  number: number,
): readonly string[] {
  const headers =
    site === undefined
      ? `hdr Host %[bc_dst]:${number}`
      : `hdr Host ${site.host} hdr X-Forwarded-Host ${site.host} hdr X-Forwarded-Proto ${site.scheme}`;
  return [
    'option httpchk',
    ...(site?.protocol === 'https'
      ? ['default-server verify none', `http-check connect ssl sni ${site.host} ${alpn}`]
      : []),
    ...(site?.protocol === 'h2c' ? ['http-check connect proto h2'] : []),
    `http-check send meth GET uri ${path} ver HTTP/1.1 ${headers} hdr User-Agent trellis-health`,
    `timeout check ${Math.max(checkMsMin, timeoutMs)}ms`,
  ];
}

/** One section for each site with basic authentication, named like its backend. */
export function userLists(sites: readonly DesiredSite[]): string[][] {
  return sites.flatMap(({ name, basicAuth }) => {
    const users = basicAuth?.map((entry) => `user ${entry.replace(':', " password '")}'`);
    return users === undefined ? [] : [[`userlist ${backendOf(name)}`, ...users]];
  });
}

/** `isOn` false: all entries are off, so that the text says nothing of where instances are. */
export function backendLines(site: DesiredSite, pool: DesiredPool | null, isOn: boolean): string[] {
  const isTcp = placeOfSite(site.name).kind === 'tcp';
  const hasCookie = site.isSticky && !isTcp;
  return [
    `backend ${backendOf(site.name)} from trellis`,
    ...(isTcp ? tcpLines(site) : httpLines(site)),
    ...(isTcp ? site.include : site.include.map(withClientTls)),
    ...(pool?.candidates ?? []).flatMap((candidate) =>
      entryLines(isOn ? candidate : { ...candidate, serving: 0 }, pool!, { isTcp, hasCookie }),
    ),
  ];
}

function httpLines(site: DesiredSite): readonly string[] {
  const { name, allow, isSticky, timeoutMs, protocol } = site;
  const path = name.replace(/^[^/]*/, '');
  // haproxy sets its cookie for the whole domain, which sites with paths share.
  const cookie = path === '' ? 'trellis-host' : `trellis-host-${digest(name).slice(0, 8)}`;
  return [
    `timeout server ${timeoutMs}ms`,
    ...(timeoutMs > dayMs ? [`timeout tunnel ${timeoutMs}ms`] : []),
    ...(allow === null
      ? []
      : [
          ...aclLines(`trellis_allowed var(${client}) -m ip`, allow),
          'http-request deny unless trellis_allowed',
        ]),
    ...(site.basicAuth === undefined
      ? []
      : [
          `http-request auth realm ${name} unless { http_auth(${backendOf(name)}) }`,
          'http-request del-header authorization',
        ]),
    ...(site.isPrefixStripped === true && path !== '' ? stripLines(path) : []),
    // Instances have no certificates for their addresses.
    ...(protocol === 'https'
      ? [`default-server ssl verify none sni req.hdr(host),field(1,:) ${alpn}`]
      : []),
    ...(protocol === 'h2c' ? ['default-server proto h2'] : []),
    // Told of the close in `relay.ts`, an instance that rejects an upload would reset the connection, and its response could be lost.
    'option http-pretend-keepalive',
    // A request that may have had an effect is never sent twice.
    'retry-on conn-failure empty-response',
    'http-request disable-l7-retry if !METH_GET',
    ...(isSticky ? [`cookie ${cookie} insert indirect nocache httponly`] : []),
  ];
}

function stripLines(prefix: string): readonly string[] {
  const pattern = prefix.replaceAll('.', '[.]');
  const isPage = `METH_GET { path ${prefix} } { req.fhdr(accept) -m sub text/html }`;
  return [
    // Other spellings of the prefix, such as '//tool', lead here too.
    `http-request deny deny_status 400 unless { path -m reg '^${pattern}(/|$)' }`,
    // Without the slash, a browser resolves relative links against the parent directory.
    `http-request redirect code 302 location ${prefix}/?%[query] if ${isPage} { query -m found }`,
    `http-request redirect code 302 location ${prefix}/ if ${isPage}`,
    String.raw`http-request replace-path '^${pattern}/*(.*)' '/\1'`,
    `http-request set-header X-Forwarded-Prefix ${prefix}`,
    String.raw`http-response replace-header Location '^(/|/[^/].*)$' '${prefix}\1' unless { res.fhdr(location) -m reg '^${pattern}([/?#]|$)' }`,
  ];
}

function tcpLines({ isSticky, timeoutMs }: DesiredSite): readonly string[] {
  return [
    'mode tcp',
    `timeout tunnel ${Math.max(dayMs, timeoutMs)}ms`,
    ...(isSticky ? ['balance source', 'hash-type consistent'] : ['balance leastconn']),
  ];
}

function entryLines(
  candidate: Candidate,
  pool: DesiredPool,
  { isTcp, hasCookie }: { readonly isTcp: boolean; readonly hasCookie: boolean },
): string[] {
  const ending = pool.isExclusive ? ' on-marked-down shutdown-sessions' : '';
  const common = [
    placeOf(candidate, pool.number),
    `track ${checkerOf(pool.key)}/${serverOf(candidate)}`,
  ].join(' ');
  // The reserve has no cookie: haproxy would send its visitors there also while the host is switched off.
  const chosen = `${common}${ending} weight ${weightOf(candidate)}${hasCookie ? ` cookie ${candidate.host.slice(0, 8)}` : ''}`;
  return [
    `server ${entryOf(candidate, 'a')} ${chosen}${candidate.serving > 0 ? '' : ' disabled'}`,
    ...(pool.isExclusive
      ? []
      : [`server ${entryOf(candidate, 'b')} ${chosen} pool-max-conn 0 disabled`]),
    // A new haproxy counts every host as well until its first check: a visitor who waits for one then is to get an answer.
    `server ${entryOf(candidate, 'z')} ${common}${isTcp ? ending : ''} backup`,
  ];
}

export function weightOf({ serving }: Pick<Candidate, 'serving'>): number {
  return Math.min(weightMax, Math.max(1, serving));
}

function placeOf({ address }: Candidate, number: number): string {
  return `${address.includes(':') ? `[${address}]` : address}:${number}`;
}
