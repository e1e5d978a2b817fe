/**
 * Prevents clients from resending a request that an instance has already received. No side effects.
 *
 * When a server closes without a response, haproxy sends 502 only for the first request of an HTTP/1 connection. For
 * any other request it closes the client's connection, or resets the HTTP/2 stream with REFUSED_STREAM, and browsers,
 * curl and gRPC clients then send the request again (`abort_keep_alive` in haproxy's `http_ana.c`). No option turns
 * that off. So those requests, except GET and HEAD, pass through haproxy a second time on their own local connection,
 * where each is a first request.
 */
import type { DesiredSite } from '../balancer-api.ts';
import { backendOf, backendPrefix, digest } from './labels.ts';
import { aclLines, client, isOurs, site } from './rules.ts';

const relay = 'trellis-relay';
const header = 'X-Trellis-Relay';
const isTls = 'txn.trellis_tls';
/**
 * Matches haproxy sample fetches whose values are lost in the second pass. Addresses are not affected, because the
 * PROXY protocol carries them.
 */
const firstPassOnly = /(?<![\w-])(ssl_fc_|ssl_c_|fc_|fe_|so_|var\()/;
/** Added to the relay's timeouts so that the site's own timeout expires first. */
const marginMs = 30_000;
const timeoutMsMax = 7 * 86_400_000;

/**
 * Whether a site's requests can take the second pass through haproxy. False if its `include` lines would behave
 * differently there.
 */
function isRelayed({ include }: Pick<DesiredSite, 'include'>): boolean {
  return !include.some((line) => firstPassOnly.test(line));
}

/** Makes `ssl_fc` in an included line refer to the client's connection in both passes. */
export function withClientTls(line: string): string {
  return line.replaceAll(/(?<=\{\s+!?|%\[|^acl\s+\S+\s+)ssl_fc(?![\w-])/g, `var(${isTls}),bool`);
}

/** Generates the frontend rules for the relay. They must come before the rule that selects the site's backend. */
export function relayRules(sites: readonly DesiredSite[]): readonly string[] {
  const acl = (name: string, isMember: (one: DesiredSite) => boolean): readonly string[] =>
    aclLines(
      `${name} var(${site}) -m str`,
      sites.filter(isMember).map((one) => backendOf(one.name)),
    );
  const direct = acl('trellis_direct', (one) => !isRelayed(one));
  const withPassword = acl('trellis_password', ({ basicAuth }) => basicAuth !== undefined);
  const toSite = `use_backend %[var(${site})] if`;
  return [
    `http-request set-var(${isTls}) ssl_fc`,
    ...direct,
    ...withPassword,
    ...(direct.length === 0 ? [] : [`${toSite} trellis_direct`]),
    // Do not relay requests without credentials. The second pass would close right after its 401, which the first pass
    // may miss while it is still uploading.
    ...(withPassword.length === 0
      ? []
      : [`${toSite} trellis_password !{ req.hdr(authorization) -m found }`]),
    `use_backend ${relay} if ${isOurs} !METH_GET !{ http_first_req }`,
  ];
}

/**
 * Generates the relay's backend and frontend. They use an abstract socket so that it is reachable from a chroot, and
 * `controlSocket` makes its name unique on the host.
 */
export function relaySections(sites: readonly DesiredSite[], controlSocket: string): string[][] {
  const address = `abns@${relay}-${digest(controlSocket)}`;
  const timeouts = sites.map(({ include, timeoutMs }) =>
    include.some((line) => line.includes('timeout')) ? timeoutMsMax : timeoutMs,
  );
  const timeout = `${Math.max(0, ...timeouts) + marginMs}ms`;
  const field = (number: number): string => `req.fhdr(${header}),field(${number},/)`;
  return [
    [
      `backend ${relay} from trellis`,
      `timeout server ${timeout}`,
      'http-reuse never',
      'option http-server-close',
      `http-request set-header ${header} %[var(${site}),field(2,:,0)]/%[var(${client})]/%[var(${isTls})]`,
      `server self ${address} send-proxy-v2`,
    ],
    [
      `frontend ${relay}-in from trellis`,
      `bind ${address} accept-proxy`,
      `timeout client ${timeout}`,
      // A first request never reuses a connection to an instance, so idle connections would pile up without this
      // option.
      'option http-server-close',
      `http-request set-var(${site}) ${field(1)}`,
      `http-request set-var(${client}) ${field(2)}`,
      `http-request set-var(${isTls}) ${field(3)},add(0)`,
      `http-request del-header ${header}`,
      `use_backend ${backendPrefix}%[var(${site})]`,
    ],
  ];
}
