/** Generates the haproxy configuration file. No side effects. */
import { placeOfSite } from '../../../crdt/addresses/site-name.ts';
import type { DesiredBalancer, DesiredSite } from '../schema/desired.ts';
import { withTrellisRules } from './adopted.ts';
import { backendLines, checkerLines, userLists } from './backends.ts';
import { requestRules } from './frontends.ts';
import { badGatewayLine, headerLimitLines, largeRequestRule } from './header-limits.ts';
import { backendOf, files, aclLines } from './labels.ts';
import { relaySections } from './relay.ts';
import { listenPorts } from '../schema/resolve.ts';
import { authGlobalLines, authSections, usesAuth } from './forward-auth.ts';
import type { TlsFiles } from './tls-files.ts';

export interface HostProperties {
  /** The path of haproxy's command socket. */
  readonly socket: string;
  /** The haproxy version as a number, such as 206 for 2.6. */
  readonly release: number;
  readonly hasIpv6: boolean;
  /** The certificate that signs those of the hosts' APIs. */
  readonly caPem?: string | undefined;
  /** The user that handles requests, or null to keep the user that started haproxy. */
  readonly user: { readonly uid: number; readonly gid: number } | null;
  /** Ports that are in use by other processes. */
  readonly taken: ReadonlySet<number>;
}

export interface ConfigInput {
  readonly balancer: Pick<DesiredBalancer, 'sites' | 'pools' | 'trust'>;
  readonly machine: HostProperties;
  /** The text of the administrator's haproxy configuration, or null if there is none. */
  readonly adopted: string | null;
  readonly secure: TlsFiles;
}

/** Limits how long old haproxy workers keep their connections after a reload, and how many old workers may remain. */
const oldWorkerLimits = ['hard-stop-after 1h', 'mworker-max-reloads 16'];

/**
 * Renders the haproxy configuration. `description` is a label that the running haproxy reports back. If it is null, the
 * text omits where instances currently run, so that two configurations can be compared.
 */
export function renderConfig(input: ConfigInput, description: string | null): string {
  const { balancer, machine, adopted } = input;
  const pools = new Map(balancer.pools.map((pool) => [pool.key, pool]));
  const shared = adopted === null ? null : withTrellisRules(adopted, requestRules(balancer, true));
  const ports = listenedPorts(balancer.sites).filter(
    (port) => !machine.taken.has(port) && shared?.ports.has(port) !== true,
  );
  const sections = [
    [
      ...globalLines(machine, adopted !== null, description ?? ''),
      ...headerLimitLines(adopted),
      ...(usesAuth(balancer.sites) ? authGlobalLines : []),
    ],
    // The administrator's own configuration may have other limits and error pages.
    [...defaultLines, ...(adopted === null ? [badGatewayLine] : [])],
    ...webLines(input, ports),
    ...relaySections(balancer.sites, machine.socket),
    ...userLists(balancer.sites),
    ...balancer.sites.flatMap((site) => tcpFrontend(site, ports, machine)),
    ...balancer.pools.map(checkerLines),
    ...authSections(balancer, machine.socket),
    ...balancer.sites.map((site) =>
      backendLines(site, pools.get(site.pool ?? '') ?? null, description !== null, machine.socket),
    ),
  ];
  const own = sections.map(([head, ...lines]) => [head, ...lines.map((line) => `  ${line}`)]);
  const note = '# Written by Trellis at every change: an edit here is lost.';
  // The administrator's lines come first, so that line numbers in haproxy's messages roughly match their file.
  return `${[...(shared === null ? [] : [shared.text]), note, ...own.map((lines) => lines.join('\n'))].join('\n\n')}\n`;
}

export function listenedPorts(sites: readonly DesiredSite[]): readonly number[] {
  const ports = sites.flatMap(({ name, tls }) => listenPorts({ place: placeOfSite(name), tls }));
  return [...new Set(ports)].toSorted((a, b) => a - b);
}

/**
 * Generates haproxy's global section. It omits the user and TLS settings if the administrator's own configuration is
 * served too, so that those apply.
 */
function globalLines(
  { socket, user, release }: HostProperties,
  isShared: boolean,
  description: string,
): string[] {
  return [
    'global',
    `description ${description === '' ? '-' : description}`,
    `stats socket '${socket}' mode 600 level admin expose-fd listeners`,
    ...oldWorkerLimits,
    // Start checks quickly, because every host counts as healthy until its first check.
    'max-spread-checks 100ms',
    ...(isShared || user === null ? [] : [`uid ${user.uid}`, `gid ${user.gid}`]),
    ...(isShared ? [] : ['ssl-default-bind-options ssl-min-ver TLSv1.2']),
    // Trellis does not use haproxy's HTTP client, which would otherwise load all system CA certificates on every start.
    ...(isShared || release < 206 ? [] : ['httpclient.ssl.verify none']),
  ];
}

const defaultLines = [
  'defaults trellis',
  'mode http',
  'balance roundrobin',
  'option allbackups',
  'option redispatch 1',
  'option tcpka',
  'retries 3',
  'http-reuse safe',
  // Close idle backend connections before applications do, which some do after two seconds.
  'default-server pool-purge-delay 500ms',
  'timeout connect 1s',
  'timeout client 60s',
  'timeout server 60s',
  'timeout http-request 30s',
  'timeout http-keep-alive 60s',
  'timeout client-fin 60s',
  'timeout tunnel 1d',
];

function webLines(input: ConfigInput, ports: readonly number[]): readonly string[][] {
  const { balancer, machine, secure } = input;
  const isWeb = balancer.sites.some(({ name }) => placeOfSite(name).kind === 'http');
  const tls = `ssl crt-list ${files.certificates}${secure.first === null ? ' strict-sni' : ''} alpn h2,http/1.1`;
  const binds = [
    ...(ports.includes(80) ? bindLines(80, machine) : []),
    ...(ports.includes(443) ? bindLines(443, machine).map((line) => `${line} ${tls}`) : []),
  ];
  if (!isWeb || binds.length === 0) return [];
  return [
    [
      'frontend trellis-web from trellis',
      ...binds,
      // Without this option, a reload closes idle connections immediately, possibly while a request is in flight.
      ...(machine.release >= 205 ? ['option idle-close-on-response'] : []),
      ...(input.adopted === null ? [largeRequestRule] : []),
      ...requestRules(balancer, false),
      'default_backend trellis-none',
    ],
    [
      'backend trellis-none from trellis',
      String.raw`http-request return status 404 content-type text/plain string "There is no site of this name here.\n"`,
    ],
  ];
}

function tcpFrontend(
  site: DesiredSite,
  ports: readonly number[],
  machine: HostProperties,
): string[][] {
  const place = placeOfSite(site.name);
  if (place.kind !== 'tcp' || !ports.includes(place.port)) return [];
  const reject = 'tcp-request connection reject unless trellis_allowed';
  return [
    [
      `frontend trellis-port-${place.port} from trellis`,
      'mode tcp',
      ...bindLines(place.port, machine),
      // The firewall, if it is enabled, also blocks clients that are not on the allowlist.
      ...(site.allow === null ? [] : [...aclLines('trellis_allowed src', site.allow), reject]),
      `default_backend ${backendOf(site.name)}`,
    ],
  ];
}

function bindLines(port: number, { hasIpv6 }: HostProperties): readonly string[] {
  return [`bind 0.0.0.0:${port}`, ...(hasIpv6 ? [`bind :::${port} v6only`] : [])];
}
