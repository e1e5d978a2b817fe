/** Commands for managing leases and the hosts that vote to grant them. */
import { stopGraceMsMax } from '../../../crdt/durations.ts';
import { leaseLimits } from '../../lease/model.ts';
import type { EditAnswer } from '../../answers/edit.ts';
import type { EnvDetails, EnvRow, ForceVotersAnswer } from '../../answers/env.ts';
import type {
  LeaseDetails,
  LeaseRow,
  MoveAnswer,
  ParkAnswer,
  YieldAnswer,
  LockTicket,
} from '../../answers/lease.ts';
import { command, section, typed } from '../command.ts';
import {
  booleanFlag,
  confirmDryRun,
  dryRunFlag,
  durationFlag,
  hostFlag,
  moveWaitFlags,
  mutation,
  readOnlyAccess,
  stringFlag,
  edits,
  waitMsMax,
} from '../flags.ts';
import {
  envReport,
  envTable,
  leaseReport,
  leaseTable,
  moveSummary,
  parkSummary,
  yieldSummary,
} from '../views/leases.ts';

/**
 * Timeout for moving a lease, which covers stopping the service, copying the remaining data and starting it elsewhere.
 * It allows for the longest possible stop grace period.
 */
const moveTimeLimitMs = stopGraceMsMax + 900_000 + waitMsMax;

const leaseArg = { name: 'NAME', param: 'name', isMany: true, complete: 'lease' } as const;

const leaseNameHelp =
  'NAME can be `service db`, `storage dbdata`, just `db` if that is unambiguous, or the full name shown by `trellis lease ls --json`.';

const hereParam = booleanFlag('here', 'Handle the call on this host instead of forwarding it', {
  only: 'api',
});

const leaseHostFlag = (summary: string) => ({ ...hostFlag(summary), min: 1 }) as const;

const parkFlags = [
  leaseHostFlag(
    'Host whose leases to change (default: the holder of the named lease, or else this host)',
  ),
  hereParam,
] as const;

const profileFlag = stringFlag(
  'profile',
  'P',
  'Lease timing profile: fast (default), wan or fenced',
  { choices: ['fast', 'wan', 'fenced'], default: 'fast' },
);

/** Each value is one host name, or several separated by commas. */
const hostListFlag = {
  kind: 'strings',
  value: 'H,…',
  complete: 'host',
  min: 1,
  max: 500,
  countMax: leaseLimits.votersMax,
} as const;

function confirmFlag(what: string, max: number) {
  const summary = `Confirm a second time by repeating ${what}`;
  return stringFlag('confirm', 'NAME', summary, { max });
}

export const leaseCommands = section('leases', {
  'lease ls': command({
    summary: 'List leases and the hosts that hold them',
    ...readOnlyAccess,
    examples: ['trellis lease ls', 'trellis lease ls --json'],
    answer: typed<readonly LeaseRow[]>(),
    view: leaseTable,
  }),
  'lease show': command({
    summary: "Show a lease's holder, failover candidates, time left and history",
    about: `${leaseNameHelp} If you are logged in, the host that holds the lease is queried, because only that host knows the remaining time and whether the workload's processes are allowed to run.`,
    ...readOnlyAccess,
    positionals: [leaseArg],
    flags: [hereParam],
    examples: ['trellis lease show db', 'trellis lease show service db --json'],
    answer: typed<LeaseDetails>(),
    view: leaseReport,
  }),
  'lease switch': command({
    summary: 'Hand a lease over to another host gracefully',
    about:
      `${leaseNameHelp} The target host prepares first. The workload is then stopped gracefully on the current holder and started on the target. ` +
      'If anything fails before the workload is stopped, it stays on the current holder. The command succeeds when the services are ready on the target.',
    ...mutation('operator'),
    timeLimitMs: moveTimeLimitMs,
    positionals: [leaseArg],
    flags: [
      { ...leaseHostFlag('Target host (default: the best candidate that is ready)'), name: 'to' },
      dryRunFlag,
      ...moveWaitFlags,
      hereParam,
      {
        ...leaseHostFlag(
          "Host that lost the storage's primary data. With `here`, makes this host's replica the new primary",
        ),
        name: 'lost',
        only: 'api',
      },
    ],
    examples: ['trellis lease switch db', 'trellis lease switch db --to h2 --yes'],
    answer: typed<MoveAnswer>(),
    view: moveSummary,
    confirm: confirmDryRun,
  }),
  'lease release': command({
    summary: "Stop a lease's workload and release the lease",
    about: `${leaseNameHelp} Another candidate may then acquire the lease. The previous holder does not try again for 15 seconds.`,
    ...mutation('operator'),
    timeLimitMs: moveTimeLimitMs,
    positionals: [leaseArg],
    flags: [dryRunFlag, hereParam],
    examples: ['trellis lease release db', 'trellis lease release db --yes'],
    answer: typed<MoveAnswer>(),
    view: moveSummary,
    confirm: confirmDryRun,
  }),
  'lease freeze': command({
    summary: 'Disable automatic failover and handover for a lease',
    about: `${leaseNameHelp} The current holder keeps the lease, but its workload is still stopped if the holder loses contact with the hosts that vote on the lease.`,
    ...edits,
    positionals: [leaseArg],
    examples: ['trellis lease freeze db'],
    answer: typed<EditAnswer>(),
  }),
  'lease unfreeze': command({
    summary: 'Re-enable automatic failover for a lease',
    ...edits,
    positionals: [leaseArg],
    examples: ['trellis lease unfreeze db'],
    answer: typed<EditAnswer>(),
  }),
  'lease park': command({
    summary: 'Pin leases to their current host during maintenance',
    about:
      'No other host takes over a parked lease, however long its holder is offline, and its workload can keep running. The lease stays parked until you run `trellis lease unpark` ' +
      'for the same host, or `trellis lease force-active`.',
    ...mutation('local'),
    positionals: [{ ...leaseArg, isOptional: true }],
    flags: parkFlags,
    examples: ['trellis lease park', 'trellis lease park db', 'trellis lease park --host h2'],
    answer: typed<ParkAnswer>(),
    view: parkSummary,
  }),
  'lease unpark': command({
    summary: 'Re-enable failover for leases that `trellis lease park` pinned to a host',
    about:
      'The holder keeps the leases and renews them as usual, so another host can take over again if the holder fails. The command fails if no lease was parked.',
    ...mutation('local'),
    positionals: [{ ...leaseArg, isOptional: true }],
    flags: parkFlags,
    examples: ['trellis lease unpark', 'trellis lease unpark --host h2'],
    answer: typed<ParkAnswer>(),
    view: parkSummary,
  }),
  'lease yield': command({
    summary: "Hand over this host's exclusive services before shutting it down",
    about:
      'If no other host is ready for a lease, its workload is stopped gracefully and the lease is released. The command fails if no standby of a replicated storage can receive the last writes. For ten minutes, or until `--undo`, this host then takes over only services that fail elsewhere and that no other host can run. When systemd or ' +
      'OpenRC shuts the host down, this happens automatically for all leases that are not parked.',
    ...mutation('local'),
    timeLimitMs: moveTimeLimitMs,
    flags: [
      booleanFlag('keep-parked', 'Keep the leases that `trellis lease park` pinned to this host'),
      booleanFlag('undo', 'Let a host that has yielded take over services again'),
      leaseHostFlag('With --undo, the host that has yielded (default: this host)'),
    ],
    examples: ['trellis lease yield', 'trellis lease yield --undo --host h2'],
    answer: typed<YieldAnswer>(),
    view: yieldSummary,
  }),
  'lease force-active': command({
    summary: 'Force a takeover of a lease whose holder is permanently down',
    about:
      'Use this if the lost host had pinned the lease with `trellis lease park`, or was one of only two hosts that vote on leases. If that host is still running, two hosts will run the workload at ' +
      'once and data may be lost, so power it off first. Requires two confirmations. Replicated storage starts from the newest copy on the new holder, ' +
      'even an outdated or quarantined one; `--dry-run` shows its age. The command succeeds when the services are ready.',
    ...mutation('admin'),
    timeLimitMs: moveTimeLimitMs,
    positionals: [leaseArg],
    flags: [
      leaseHostFlag(
        'Host that takes over (default: this host); required if another has a newer replica of the storage',
      ),
      booleanFlag(
        'empty',
        'Start with empty storage unless the new holder is in sync; an outdated copy there is quarantined',
      ),
      dryRunFlag,
      ...moveWaitFlags,
      confirmFlag('NAME', 200),
      hereParam,
      {
        ...hostFlag(
          "Holder that you declare dead, or '' if none was known (default: the current holder)",
        ),
        name: 'of',
        only: 'api',
      },
    ],
    examples: ['trellis lease force-active db', 'trellis lease force-active db --yes --confirm db'],
    audited: ['confirm'],
    answer: typed<MoveAnswer>(),
    view: moveSummary,
    handler: 'force',
  }),
  lock: {
    summary: 'Run a command while holding a cluster-wide lock',
    about:
      'Acquires the lease `lock/NAME`, runs the command with TRELLIS_EPOCH and TRELLIS_LEASE_DIR set, and releases ' +
      'the lease when the command exits. If the lease is lost, the command and its child processes are frozen and killed before another host can acquire ' +
      "it, and the exit code is 1. If the lock is not acquired in time, the exit code is 5. Otherwise it is the command's exit code. Requires root.",
    positionals: [
      { name: 'NAME', param: 'name' },
      { name: 'CMD', param: 'cmd', isRest: true, complete: 'file' },
    ],
    flags: [
      durationFlag('wait', 'TIME', 'Maximum time to wait for the lock (default: 30s)', {
        param: 'waitMs',
      }),
      profileFlag,
    ],
    examples: [
      'trellis lock backup -- /usr/local/bin/backup',
      'trellis lock deploy --wait 2m -- make deploy',
    ],
    handler: 'lock',
  },
  'lock prepare': command({
    summary: 'Get the details that a command needs to request a lock from the guard process',
    ...mutation('local'),
    isSocketOnly: true,
    flags: [
      {
        name: 'name',
        kind: 'string',
        summary: 'Name of the lock',
        isRequired: true,
        pattern: [
          /^[A-Za-z0-9][A-Za-z0-9._-]{0,62}$/,
          'must be up to 63 letters, digits, dots, underscores and hyphens',
        ],
      },
      profileFlag,
    ],
    audited: ['name'],
    answer: typed<LockTicket>(),
  }),
  'env ls': command({
    summary: "List the cluster's environments in the order of the chain",
    ...readOnlyAccess,
    examples: ['trellis env ls'],
    answer: typed<readonly EnvRow[]>(),
    view: envTable,
  }),
  'env show': command({
    summary: "Show an environment's voters and how many failures it tolerates",
    ...readOnlyAccess,
    positionals: [{ name: 'NAME', param: 'name', isOptional: true, complete: 'env', max: 63 }],
    examples: ['trellis env show', 'trellis env show --json'],
    answer: typed<EnvDetails>(),
    view: envReport,
  }),
  'env set': command({
    summary: 'Change a setting of the environment, such as voters or firewall',
    about:
      '`voters auto` picks 1, 3 or 5 voters automatically. `voters pair` makes both hosts of a two-host cluster voters: a lease holder keeps running ' +
      'without the other host, but there is no automatic failover. `voters witness H` uses two hosts plus H, which only votes. ' +
      '`voters H1,H2,H3` uses exactly these hosts.\n\n`frozen on` stops automatic moves of exclusive services and pauses rollouts in the whole environment.\n\n' +
      '`auto-apply safe` plans and applies host changes (a new host, a role change, a drain) automatically. With ' +
      '`auto-apply off`, they wait for `trellis plan apply` or the next command that applies a plan, such as `host drain`.\n\n' +
      '`failover manual` leaves the regular services of a dead host down until you run `trellis host drain` for it. The default is `failover auto`.\n\n' +
      '`approval plans` deploys changes only after a second operator has run `trellis plan approve`. Turning it on, or off with `approval off`, ' +
      'needs that approval too.\n\n' +
      '`approval changes` forbids authors to promote their own changes. `direct yes|admin|no` says who may edit the environment without promoting a change.\n\n' +
      '`level N` raises the feature level, which enables the fields added by a new release. Every host, including offline ones, must have that release, ' +
      'and none can be downgraded afterwards.\n\n' +
      '`window TIMES` postpones steps that cause downtime to a maintenance window, such as `Sat,Sun 22:00-06:00 Europe/Berlin`. Separate several ' +
      'windows with `;`, and remove them with `window off`.\n\n' +
      '`reboots TIMES` makes clean reboots in that window expected, so that they raise no alert. `release once` gives a host its secrets only once per boot, ' +
      '`release ask` also waits for `trellis host ack` after every reboot, and `release auto` acts like `once` while there is a volatile secret.\n\n' +
      '`firewall own` restricts the ports that Trellis opens for cluster traffic to hosts of the environment. `firewall declared` also restricts each service ' +
      'to its load balancers and the services that list it in `dependsOn`. `firewall closed` also closes all other host ports, ' +
      'except those that are currently listening. `firewall off` disables the firewall. Add `potential` to allow all hosts that may run a service, or ' +
      '`actual` to allow only those that currently do.\n\n' +
      '`network.encrypt on|off` switches the private network between hosts, and waits for every host. `network.range 10.212.0.0/16` and ' +
      '`network.mtu auto` set its addresses and packet size. `ports.range 30000-30999` provides the ports for `host: auto`.\n\n' +
      '`outgoing.deny dns mail all` rejects these kinds of traffic from hosts and containers to other networks, except to `outgoing.allow NETWORKS` ' +
      'and from the hosts of `outgoing.role ROLES`.\n\n' +
      '`dns.role ROLE`, `time.role ROLE` and `mail.role ROLE` run that server on the hosts of a role. `dns.upstream SERVERS` names the servers that it ' +
      'forwards to, and `dns.local ADDRESSES` existing servers for the hosts to use instead; `time` and `mail` have the same keys.\n\n' +
      '`logs.keep 14d`, `logs.size 300Mi` and `logs.role ROLE` set the retention of the stored log and the hosts that copy it. ' +
      '`syslog.role ROLE` receives syslog on port 514, and `syslog.upstream HOST:PORT` forwards the log over TCP.\n\n' +
      '`paths.allow DIRECTORIES` replaces the list of host directories that operators who are not admins may use, besides /srv/trellis. `paths.allow default` empties it.\n\n' +
      '`build.cpu 2` and `build.memory 4Gi` limit each build from Git. `default` is half of the host, and `off` is no limit.\n\n' +
      '`standby-timeout 2h` sets how long a host must be dead before other hosts get its copies of storage. The `default` is 30m.\n\n' +
      '`host-lifetime 90d` raises an alert for each host that joined longer ago than that and is due for rebuilding. `host-lifetime off` ends this.\n\n' +
      '`acme.email ADDRESS`, `acme.directory letsencrypt|staging|URL` and `acme.profile NAME` control where and how certificates are ordered. ' +
      '`acme.dnsSecret NAME` names a secret with KEY=value lines for DNS validation at Cloudflare, Hetzner, DigitalOcean or an RFC 2136 server, which wildcard certificates need. ' +
      'For other providers, `acme.dnsHook PROGRAM` names a program that sets the records and gets those variables. ' +
      '`dns.records on` keeps the DNS records of sites pointing to their working load balancers, with the credentials in `dns.secret NAME` or ' +
      'else `acme.dnsSecret`. `dns.ttl 30s` sets their TTL. ' +
      '`lb.trust NETWORKS` lists upstream proxies that are trusted ' +
      "to report the client's address. Use `off` to clear any of these settings.",
    ...edits,
    positionals: [
      {
        name: 'KEY',
        param: 'key',
        complete: [
          'voters',
          'frozen',
          'auto-apply',
          'failover',
          'approval',
          'paths.allow',
          'level',
          'window',
          'reboots',
          'release',
          'firewall',
          'network.encrypt',
          'network.range',
          'network.mtu',
          'ports.range',
          'outgoing.deny',
          'outgoing.allow',
          'outgoing.role',
          ...['dns', 'time', 'mail'].flatMap((server) =>
            ['role', 'upstream', 'local'].map((key) => `${server}.${key}`),
          ),
          'standby-timeout',
          'host-lifetime',
          'build.cpu',
          'build.memory',
          'acme.email',
          'acme.directory',
          'acme.profile',
          'acme.dnsHook',
          'acme.dnsSecret',
          'dns.records',
          'dns.secret',
          'dns.ttl',
          'lb.trust',
        ],
      },
      {
        name: 'VALUE',
        param: 'value',
        isMany: true,
        complete: ['auto', 'pair', 'witness', 'on', 'off', 'safe', 'own', 'declared', 'closed'],
      },
    ],
    examples: [
      'trellis env set voters h1,h2,h3 --wait',
      'trellis env set voters witness h3',
      'trellis env set voters auto',
      'trellis env set frozen on',
      'trellis env set level 2',
      'trellis env set firewall declared --dry-run',
      'trellis env set acme.email admin@example.com',
      "trellis env set window 'Sun 02:00-05:00 Europe/Berlin'",
    ],
    answer: typed<EditAnswer>(),
  }),
  'env force-voters': command({
    summary: 'Recover from lost quorum by making the surviving hosts the voters',
    about:
      'Use this only if a majority of the voters is permanently down or has lost its state. List every current voter as either a survivor ' +
      'or dead. If a host that you declare dead is still running, two hosts may run the same exclusive service at once. Requires two confirmations.',
    ...mutation('admin'),
    timeLimitMs: moveTimeLimitMs,
    flags: [
      {
        ...hostListFlag,
        name: 'voters',
        summary: 'Surviving hosts that become the voters',
        isRequired: true,
        countMin: 1,
      },
      { ...hostListFlag, name: 'dead', summary: 'Voters that are permanently down', default: [] },
      dryRunFlag,
      confirmFlag('the environment name', 63),
    ],
    examples: ['trellis env force-voters --voters h1 --dead h2,h3 --yes --confirm default'],
    audited: ['confirm'],
    answer: typed<ForceVotersAnswer>(),
    view: ({ env, voters }) => `the voters of ${env} are now ${voters.join(', ')}`,
    handler: 'force',
  }),
});
