/**
 * Generates haproxy backends: one per site, and one per pool to health-check its hosts. No side effects.
 *
 * Each host has three server entries, all with the host's address and the service's port number. The daemon enables and
 * disables `a` and `b` (see `entries.ts`). It never touches `z`, the backup: if no enabled entry works, requests go to
 * every host that passes the check. A disabled entry therefore does no harm if the daemon is not running to enable it
 * again.
 */
import { placeOfSite } from '../../../crdt/addresses/site-name.ts';
import type { Candidate, DesiredPool, DesiredSite } from '../schema/desired.ts';
import {
  backendOf,
  checkerOf,
  digest,
  entryOf,
  serverOf,
  aclLines,
  client,
  serverAddress,
} from './labels.ts';
import { withClientTls } from './relay.ts';
import { apiService } from '../../../crdt/addresses/api-site.ts';
import { certificatePath, files } from './labels.ts';
import { authRules } from './forward-auth.ts';

const dayMs = 86_400_000;
const checkMsMin = 2_000;
const weightMax = 256;
const alpn = 'alpn h2,http/1.1';
/**
 * Connecting includes the TLS handshake, which a busy daemon delays. After a reload, one failed check selects another
 * host and so ends all logins. For a check, haproxy also limits this timeout to `inter`.
 */
const apiConnectTimeout = 'timeout connect 8s';
const apiPace = 'inter 8s fastinter 500ms downinter 1s fall 2 rise 1';
/** See `apiPool`. Requests queue here before they reach the API's limit of connections per address. */
const apiLines = [
  'no option allbackups',
  'timeout queue 60s',
  apiConnectTimeout,
  `default-server ssl verify required ca-file ${certificatePath(files.clusterCa)} maxconn 48 pool-max-conn 8`,
];

export function checkerLines(pool: DesiredPool): string[] {
  const { key, number, isExclusive, check, candidates } = pool;
  // A host counts as down only after two consecutive failed checks, so that one lost packet does not close all
  // connections to a database.
  const servicePace = isExclusive
    ? 'inter 500ms fastinter 100ms fall 2 rise 1'
    : 'inter 2s fastinter 500ms fall 3 rise 1';
  const pace = key === apiService ? apiPace : servicePace;
  return [
    `backend ${checkerOf(key)} from trellis`,
    ...(key === apiService ? [apiConnectTimeout] : []),
    ...(check === null ? [] : checkLines(check, number)),
    ...candidates.map(
      (one) => `server ${serverOf(one)} ${serverAddress(one, number)} check ${pace}`,
    ),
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

/** Generates a userlist section for each site with basic authentication, named after the site's backend. */
export function userLists(sites: readonly DesiredSite[]): string[][] {
  return sites.flatMap(({ name, basicAuth }) => {
    const users = basicAuth?.map((entry) => `user ${entry.replace(':', " password '")}'`);
    return users === undefined ? [] : [[`userlist ${backendOf(name)}`, ...users]];
  });
}

/**
 * Generates a site's backend. If `isOn` is false, all entries are disabled, so the text does not depend on where
 * instances run.
 */
export function backendLines(
  site: DesiredSite,
  pool: DesiredPool | null,
  isOn: boolean,
  controlSocket: string,
): string[] {
  const isTcp = placeOfSite(site.name).kind === 'tcp';
  const hasCookie = site.isSticky && !isTcp;
  return [
    `backend ${backendOf(site.name)} from trellis`,
    ...(isTcp ? tcpLines(site) : httpLines(site, controlSocket)),
    ...(pool?.key === apiService ? apiLines : []),
    ...(isTcp ? site.include : site.include.map(withClientTls)),
    ...(pool?.candidates ?? []).flatMap((candidate) =>
      entryLines(isOn ? candidate : { ...candidate, serving: 0 }, pool!, { isTcp, hasCookie }),
    ),
  ];
}

function httpLines(site: DesiredSite, controlSocket: string): readonly string[] {
  const { name, allow, isSticky, timeoutMs, protocol } = site;
  const path = name.replace(/^[^/]*/, '');
  // haproxy sets its cookie for the whole domain, so sites that share a domain need different cookie names.
  const cookie = path === '' ? 'trellis-host' : `trellis-host-${digest(name).slice(0, 8)}`;
  const deny = 'http-request deny unless trellis_allowed';
  return [
    `timeout server ${timeoutMs}ms`,
    ...(timeoutMs > dayMs ? [`timeout tunnel ${timeoutMs}ms`] : []),
    ...(site.pathMatch === undefined ? [] : literalPathLines(path, site.pathMatch)),
    ...(allow === null ? [] : [...aclLines(`trellis_allowed var(${client}) -m ip`, allow), deny]),
    ...(site.basicAuth === undefined
      ? []
      : [
          `http-request auth realm ${name} unless { http_auth(${backendOf(name)}) }`,
          ...(site.keepAuthorization ? [] : ['http-request del-header authorization']),
        ]),
    ...authRules(site, controlSocket),
    ...(site.isPrefixStripped === true && path !== '' ? stripLines(path) : []),
    // Certificates are not verified, because instances have none for their IP addresses.
    ...(protocol === 'https'
      ? [`default-server ssl verify none sni req.hdr(host),field(1,:) ${alpn}`]
      : []),
    ...(protocol === 'h2c' ? ['default-server proto h2'] : []),
    // Do not tell the instance that the connection will be closed after this request (see `relay.ts`). Otherwise an
    // instance that rejects an upload would reset the connection, and its response could be lost.
    'option http-pretend-keepalive',
    // Never retry a request that may have had a side effect.
    'retry-on conn-failure empty-response',
    'http-request disable-l7-retry if !METH_GET',
    ...(isSticky ? [`cookie ${cookie} insert indirect nocache httponly`] : []),
  ];
}

/** Other spellings of the path, such as '/;x/api', are also routed to this backend. */
function literalPathLines(path: string, match: DesiredSite['pathMatch']): readonly string[] {
  const isPrefix = match === 'prefix';
  const redirects = [
    `http-request redirect code 308 location ${path}/?%[query] if { path ${path} } { query -m found }`,
    `http-request redirect code 308 location ${path}/ if { path ${path} }`,
  ];
  return [
    ...(isPrefix ? [] : redirects),
    `http-request deny deny_status 400 unless { path_beg ${path}${isPrefix ? '' : '/'} }`,
  ];
}

function stripLines(prefix: string): readonly string[] {
  const pattern = prefix.replaceAll('.', '[.]');
  const isPage = `METH_GET { path ${prefix} } { req.fhdr(accept) -m sub text/html }`;
  return [
    // Reject other spellings of the prefix, such as '//tool', which are also routed to this backend.
    `http-request deny deny_status 400 unless { path -m reg '^${pattern}(/|$)' }`,
    // Redirect to the path with a trailing slash. Without it, browsers resolve relative links against the parent
    // directory.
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
  const checker = `${checkerOf(pool.key)}/${serverOf(candidate)}`;
  const common = `${serverAddress(candidate, pool.number)} track ${checker}`;
  // The backup server entry gets no sticky-session cookie. With one, haproxy would keep sending returning clients to a
  // host whose regular entries are disabled.
  const chosen = `${common}${ending} weight ${weightOf(candidate)}${hasCookie ? ` cookie ${candidate.host.slice(0, 8)}` : ''}`;
  return [
    `server ${entryOf(candidate, 'a')} ${chosen}${candidate.serving > 0 ? '' : ' disabled'}`,
    ...(pool.isExclusive
      ? []
      : [`server ${entryOf(candidate, 'b')} ${chosen} pool-max-conn 0 disabled`]),
    // The backup entry of an HTTP site keeps its sessions when the host's check fails. A newly started haproxy treats
    // every host as healthy until the first check, and a client that was sent to a dead host should still get a
    // response.
    `server ${entryOf(candidate, 'z')} ${common}${isTcp ? ending : ''} backup`,
  ];
}

export function weightOf({ serving }: Pick<Candidate, 'serving'>): number {
  return Math.min(weightMax, Math.max(1, serving));
}
