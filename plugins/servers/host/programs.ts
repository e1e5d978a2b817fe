/** Describes how dnsmasq, chrony and exim are started, and generates their configuration. No side effects. */
import { isHostAddress } from '../../../crdt/addresses/host-address.ts';
import type { DesiredView } from '../../api.ts';
import type { ProgramSpec } from '../../shared/managed-program.ts';
import type { ServerKind } from '../schema.ts';
import type { DesiredServer } from '../schema/status.ts';

/** The time services that stop while Trellis runs chrony. */
export const timeUnits = ['chrony.service', 'chronyd.service', 'systemd-timesyncd.service'];
const mailDir = '/var/spool/trellis-mail';

export const programs: Readonly<Record<ServerKind, ProgramSpec>> = {
  dns: {
    name: 'dns',
    description: 'DNS server',
    program: 'dnsmasq',
    purpose: 'serve DNS',
    units: ['dnsmasq.service'],
    command:
      'exec dnsmasq --keep-in-foreground --log-facility=- --pid-file --conf-file="$run/config"',
  },
  time: {
    name: 'time',
    description: 'time server',
    program: 'chronyd',
    purpose: 'serve the time',
    // The package's unit stays enabled, so that it keeps the clock right if the host loses the role.
    units: [],
    isConfined: true,
    unitLines: [`Conflicts=${timeUnits.join(' ')}`, `After=${timeUnits.join(' ')}`],
    command: `set -- -d
# Without CAP_SYS_TIME, serve the time but leave the clock alone.
[ $((0x$(sed -n 's/^CapEff:\\s*//p' /proc/self/status) >> 25 & 1)) = 1 ] || set -- "$@" -x
# Pass the directives as arguments, because AppArmor lets chronyd read only its usual files.
while read -r line; do set -- "$@" "$line"; done <"$run/config"
exec chronyd "$@"`,
  },
  mail: {
    name: 'mail',
    description: 'mail relay',
    program: 'exim',
    purpose: 'relay mail',
    units: ['exim4.service', 'exim.service'],
    isConfined: true,
    command: `# exim reads its configuration again as its own user when it sends a bounce.
install -d -m 755 ${mailDir}
install -m 644 "$run/config" ${mailDir}/exim.conf
install -d -m 750 -o "$(exim -C ${mailDir}/exim.conf -n -bP exim_user)" ${mailDir}/queue
[ ! -e /sys/fs/selinux/enforce ] || chcon -R -t exim_spool_t ${mailDir} || true
exec exim -C ${mailDir}/exim.conf -bdf -q1m`,
  },
};

type Names = Pick<DesiredView, 'env' | 'hostName' | 'servers' | 'siteNames'>;

const plainName = /^[\w.-]{1,253}$/;

function text(lines: readonly string[]): string {
  return `${lines.join('\n')}\n`;
}

export function dnsmasqConfig({ listen, upstream }: DesiredServer, view: Names): string {
  const sites = (view.siteNames ?? []).map(({ name, address, floating }) => ({
    name,
    address: floating ?? address,
  }));
  const records = [...(view.servers?.records ?? []), ...sites].filter(
    ({ name, address }) => plainName.test(name.replace(/^\*\./, '')) && isHostAddress(address),
  );
  return text([
    'no-resolv',
    'no-hosts',
    'bind-dynamic',
    'cache-size=10000',
    'local-ttl=5',
    ...listen.map((address) => `listen-address=${address}`),
    ...['host', 'server'].map((zone) => `local=/${zone}.${view.env}.internal/`),
    ...upstream.map(({ host, port }) => `server=${host}#${port}`),
    ...records
      .map(({ name, address }) =>
        name.startsWith('*') ? `address=/${name}/${address}` : `host-record=${name},${address}`,
      )
      .toSorted(),
  ]);
}

export function chronyConfig({ upstream, peers, clients }: DesiredServer): string {
  return text([
    'driftfile /var/lib/chrony/trellis.drift',
    'makestep 1 3',
    // Leases rely on clocks that run at nearly the same rate, and chrony's default changes the rate by up to 8%.
    'maxslewrate 500',
    'rtcsync',
    'cmdport 0',
    ...upstream.map(
      ({ host, port }) => `${isHostAddress(host) ? 'server' : 'pool'} ${host} port ${port} iburst`,
    ),
    ...(upstream.length > 0
      ? []
      : ['local stratum 10 orphan', ...peers.map((peer) => `server ${peer} iburst`)]),
    ...clients.map((address) => `allow ${address}`),
  ]);
}

/** `networks` are those of this host's containers. */
export function eximConfig(
  { upstream, clients }: DesiredServer,
  view: Names,
  networks: readonly string[],
): string {
  const name = `${view.hostName}.host.${view.env}.internal`;
  const targets = upstream.map(
    ({ host, port }) => `${host.includes(':') ? `[${host}]` : host}:${port}`,
  );
  const route =
    targets.length === 0
      ? ['driver = redirect', 'allow_defer', 'data = :defer: mail.upstream is not set']
      : [
          'driver = manualroute',
          `route_list = * "<, ${targets.join(' , ')}" byname`,
          'host_find_failed = ignore',
          'host_all_ignored = defer',
          'transport = smtp',
        ];
  return `primary_hostname = ${plainName.test(name) ? name : 'localhost'}
spool_directory = ${mailDir}/queue
pid_file_path = ${mailDir}/queue/exim.pid
log_file_path = syslog
syslog_timestamp = false
keep_environment =
deliver_drop_privilege
daemon_startup_retries = 0
tls_advertise_hosts =
message_size_limit = 25M
check_spool_space = 500M
smtp_accept_max = 100
ignore_bounce_errors_after = 1d
timeout_frozen_after = 7d
acl_smtp_connect = members
acl_smtp_rcpt = members

begin acl
members:
  accept hosts = <; ${['127.0.0.1', '::1', ...clients, ...networks].join(' ; ')}
  deny message = This relay accepts mail only from the hosts of its cluster

begin routers
upstream:
  ${route.join('\n  ')}

begin transports
smtp:
  driver = smtp
  hosts_try_fastopen =

begin retry
* * F,1h,1m; F,4d,15m
`;
}
