/** Defines the benchmarks in report order: what each one measures, in which unit, and against which budget. */

export interface Budget {
  readonly id: string;
  readonly what: string;
  readonly unit: string;
  readonly budget: string;
  /** Why the benchmark cannot be measured in this release. Such a row is listed but never passes. */
  readonly missing?: string;
}

export const budgets: readonly Budget[] = [
  {
    id: 'edit-visible-5',
    what: 'time until an edit on one of 5 daemons is visible on all others',
    unit: 'ms',
    budget: 'p99 100 ms on an idle disk',
  },
  {
    id: 'edit-visible-100',
    what: 'time until an edit is visible on 100 simulated nodes, including the CPU time of the busiest',
    unit: 'ms',
    budget: '1 s',
  },
  {
    id: 'failover-exclusive',
    what: 'failover of an exclusive service, from a power cut until it responds on another host',
    unit: 'ms',
    budget: 'median 2.0 s, maximum 4 s, no overlap',
  },
  {
    id: 'lease-takeover',
    what: "lease takeover without container engines, from a power cut until the next holder's gate opens",
    unit: 'ms',
    budget: 'p99 1.8 s, no overlap',
  },
  {
    id: 'failover-shared',
    what: 'failover of a regular service, from a power cut until its replacement responds',
    unit: 's',
    budget: '4 s',
  },
  {
    id: 'switchover',
    what: 'planned handover of an exclusive service, excluding the stop and start of its container',
    unit: 'ms',
    budget: '100 ms, no overlap',
  },
  ...[1, 50, 500].map((leases) => ({
    id: `lease-cost-${leases}`,
    what: `total traffic of 3 voters per lease, with ${leases} lease${leases === 1 ? '' : 's'} held`,
    unit: 'B/s',
    budget: '2 kB/s',
  })),
  {
    id: 'lease-sim',
    what: 'lease simulator steps per second on one core',
    unit: 'steps/s',
    budget: 'none (informational)',
  },
  {
    id: 'apply-30',
    what: 'deployment of 30 named services on 3 hosts, from apply until all are running',
    unit: 's',
    budget: '0.9 times Nomad, and faster than Swarm with an overlay network',
  },
  {
    id: 'apply-30-cpu',
    what: "CPU time of the daemons, guards and their tools in that deployment, relative to Docker's",
    unit: '%',
    budget: '35 %',
  },
  {
    id: 'compose-apply',
    what: 'deployment of 12 public Compose projects in sequence, from apply until all are healthy',
    unit: 's',
    budget: '1.1 times Docker Compose on one host',
  },
  {
    id: 'rolling-10',
    what: 'rolling update of 10 instances under load, until all respond with the new version',
    unit: 's',
    budget: 'faster than Docker Swarm, no request lost',
  },
  {
    id: 'site-update',
    what: 'client requests lost during one update of a site with one or two instances',
    unit: 'requests',
    budget: 'none lost, no WebSocket closed before the drain period ends',
  },
  {
    id: 'lb-reload',
    what: 'reload of a load balancer with 100 sites, from writing the configuration until the first response',
    unit: 'ms',
    budget: '150 ms (1 s with 1,000 sites), no loss at 1,000 new connections per second',
  },
  {
    id: 'lb-follow',
    what: 'time from a new instance becoming healthy until it receives its first request',
    unit: 'ms',
    budget: '300 ms; for a new lease holder, 300 ms after a switchover and 1 s after a failover',
  },
  {
    id: 'lb-rps',
    what: 'load balancer throughput, relative to plain haproxy',
    unit: '%',
    budget: '95 % with keep-alive, with new connections, and with TLS',
  },
  {
    id: 'secret-put',
    what: '`trellis secret put` until the first updated instance starts',
    unit: 's',
    budget: '1 s more than a plain value',
  },
  {
    id: 'secret-boot',
    what: 'Boot until a service with a volatile secret starts',
    unit: 's',
    budget: '2 s more than without one',
  },
  {
    id: 'tunnel-throughput',
    what: 'Throughput between containers on two hosts',
    unit: 'Mbit/s',
    budget: '90 % of WireGuard alone',
  },
  {
    id: 'tunnel-latency',
    what: 'A request between containers on two hosts',
    unit: 'ms',
    budget: '0.2 ms more than WireGuard alone',
  },
  {
    id: 'tunnel-failover',
    what: 'Failover of an exclusive service with encryption',
    unit: 's',
    budget: '0.2 s more than without',
  },
  {
    id: 'tunnel-switch',
    what: 'Requests lost while encryption is turned on',
    unit: 'requests',
    budget: 'none',
  },
  {
    id: 'relay-throughput',
    what: 'Throughput through a relay',
    unit: 'Mbit/s',
    budget: '90 % of WireGuard alone',
  },
  { id: 'relay-failover', what: 'Outage when a relay fails', unit: 's', budget: '15 s' },
  {
    id: 'scale-up',
    what: 'From a load for two instances until the second one runs',
    unit: 's',
    budget: '90 s',
  },
  {
    id: 'rent-create',
    what: 'From an unplaced instance until a machine is created',
    unit: 's',
    budget: '45 s',
  },
  { id: 'rent-serve', what: 'From joining until a 100 MB image runs', unit: 's', budget: '20 s' },
  {
    id: 'scale-down',
    what: 'Requests lost while an instance and its host are removed',
    unit: 'requests',
    budget: 'none',
  },
  {
    id: 'git-webhook',
    what: 'From a webhook until the first new container starts',
    unit: 's',
    budget: '2 s more than `trellis apply`',
  },
  {
    id: 'git-poll',
    what: 'CPU usage of polling 20 unchanged repositories',
    unit: '% of a core',
    budget: '0.2 %',
  },
  {
    id: 'adopt-outage',
    what: 'Outage while a project with 2 GB in PostgreSQL is adopted',
    unit: 's',
    budget: '10 s more than `docker compose restart`',
  },
  { id: 'task-10', what: 'Running a command on 10 hosts', unit: 's', budget: '1 s' },
  {
    id: 'address-failover',
    what: 'Outage of a floating address when its host is cut off',
    unit: 'ms',
    budget: '1.2 s',
  },
  {
    id: 'address-drain',
    what: 'Outage of a floating address when its host is drained',
    unit: 'ms',
    budget: '0.3 s',
  },
  {
    id: 'promote-50',
    what: 'Promoting 50 fields among 10,000 services',
    unit: 's',
    budget: '2 s',
  },
  {
    id: 'upgrade-3',
    what: '`trellis upgrade --all` of three hosts, without the observation period',
    unit: 's',
    budget: '60 s',
  },
  {
    id: 'log-ingest',
    what: 'CPU to store 5,000 lines a second from five containers',
    unit: '% of a core',
    budget: '25 %, 30 bytes a line, no gap',
  },
  {
    id: 'log-search',
    what: '`trellis logs --grep` through a million lines of a dead host',
    unit: 's',
    budget: '2 s',
  },
  {
    id: 'notify-dead-host',
    what: 'from the power cut of a host until its notification arrives',
    unit: 's',
    budget: 'one message within 45 s',
  },
  {
    id: 'history-30d',
    what: "reading 30 days of a service's usage",
    unit: 'ms',
    budget: '100 ms',
  },
  {
    id: 'backup-1gb',
    what: '`trellis backup run` of 1 GB to a directory, including the retention',
    unit: 's',
    budget: '1.2 times plain restic',
  },
  {
    id: 'restore-1gb',
    what: '`trellis backup restore` of 1 GB from a directory',
    unit: 's',
    budget: '1.2 times plain restic',
  },
  {
    id: 'push-1gib',
    what: '`docker push` of a 1 GiB layer to one host, through its load balancer',
    unit: 's',
    budget: '1.5 times docker-registry',
  },
  {
    id: 'push-memory',
    what: "growth of the daemon's peak memory during that push",
    unit: 'MB',
    budget: '50 MB',
  },
  {
    id: 'netboot-20',
    what: '20 simultaneous downloads of a system image',
    unit: 'MB/s',
    budget: '80% of nginx',
  },
  {
    id: 'metal-member',
    what: 'power-on of an empty emulated PC, until it is a ready member',
    unit: 's',
    budget: "half of Debian's installer and the join command",
  },
  {
    id: 'system-update',
    what: 'absence of that host during `trellis system update`',
    unit: 's',
    budget: '1.1 times a plain reboot, and no request lost',
  },
  {
    id: 'volume-write',
    what: 'flushed 4 KiB writes to an iSCSI volume',
    unit: 'writes/s',
    budget: '95% of tgt and md by hand',
  },
  { id: 'volume-grow', what: 'longest write while that volume grows', unit: 's', budget: '1 s' },
  {
    id: 'volume-pause',
    what: 'longest write while a pool host loses power',
    unit: 's',
    budget: '10 s',
  },
  {
    id: 'volume-takeover',
    what: 'PostgreSQL on a volume, from a power cut until the next commit',
    unit: 's',
    budget: '10 s, no commit lost',
  },
  {
    id: 'volume-clone',
    what: 'cloning one copy of a full 20 GiB volume',
    unit: 's',
    budget: '2 s, 1% more space',
  },
  {
    id: 'site-add',
    what: '`trellis site add` with a domain and an image, until the first HTTPS response',
    unit: 's',
    budget: '10 s (5 s for HTTP)',
  },
  {
    id: 'lb-alone',
    what: 'client requests lost in ten minutes without daemons, the last five also without container engines',
    unit: 'requests',
    budget: 'none lost',
  },
  {
    id: 'firewall-10000',
    what: 'replacement of 10,000 firewall rules under load, from the desired state to the kernel',
    unit: 'ms',
    budget: '1 s, no allowed connection lost, no blocked connection let through',
  },
  {
    id: 'ready',
    what: 'daemon startup until its API responds, in a 3-host cluster',
    unit: 'ms',
    budget: '1 s',
  },
  {
    id: 'rss-idle',
    what: 'anonymous memory of an idle daemon and its guard, on 3 hosts with ten containers each',
    unit: 'MB',
    budget: '100 MB',
  },
  {
    id: 'rss-idle-guard',
    what: 'memory (PSS) of an idle guard process in a 3-host cluster',
    unit: 'MB',
    budget: '45 MB',
  },
  {
    id: 'rss-second-env',
    what: 'memory that a second environment adds to an idle daemon',
    unit: 'MB',
    budget: '10 MB',
  },
  {
    id: 'cpu-idle',
    what: 'CPU usage of an idle daemon, its guard and their tools, on 3 hosts with ten containers each',
    unit: '% of a core',
    budget: '1.5 %',
  },
  {
    id: 'bytes-idle',
    what: 'traffic sent by each of 10 idle daemons',
    unit: 'B/s',
    budget: '2 kB/s',
  },
  { id: 'status', what: 'wall time of `trellis status`', unit: 'ms', budget: '150 ms' },
  {
    id: 'plan-1000x10000',
    what: 'planning 10,000 services on 1,000 hosts, as done by a command that changes the configuration',
    unit: 'ms',
    budget:
      '1 s; 250 ms to replan after one host changes; policy `pack` within 5 % of the minimum number of hosts',
  },
  {
    id: 'storage-lost',
    what: 'writes lost in a power cut, after a minute of pgbench at scale 20 and 200 transactions per second',
    unit: 's',
    budget: 'at most 2 s, with automatic failover',
  },
  {
    id: 'storage-failover',
    what: 'database failover, from a power cut until it responds on another host',
    unit: 's',
    budget: '5 s',
  },
  {
    id: 'storage-move',
    what: 'planned database move under pgbench load, from the last commit until it responds again',
    unit: 's',
    budget: "nothing lost; the database's own stop and start plus 1.5 s",
  },
  {
    id: 'release-failover',
    what: 'database failover, compared with the last release',
    unit: 's',
    budget: 'within 10% of the last release',
  },
  {
    id: 'release-move',
    what: 'planned database move, compared with the last release',
    unit: 's',
    budget: 'within 10% of the last release',
  },
  {
    id: 'storage-tps',
    what: 'maximum pgbench throughput with a replica, relative to a plain volume',
    unit: '%',
    budget: '55 %',
  },
  {
    id: 'storage-latency',
    what: 'transaction latency at 200 transactions per second',
    unit: 'ms',
    budget: 'p99 100 ms',
  },
  {
    id: 'storage-written',
    what: 'write amplification on a standby (bytes written per byte received)',
    unit: 'times',
    budget: '3 times',
  },
  {
    id: 'storage-first-copy',
    what: 'initial replication of a 3 GB file',
    unit: 'MB/s',
    budget: 'half the speed of btrfs send over SSH',
  },
  {
    id: 'storage-transfer-cpu',
    what: 'CPU time of the initial replication, on the sender and on the receiver',
    unit: 's/GB',
    budget: '3 s/GB on each side',
  },
  {
    id: 'storage-lag-large',
    what: 'replica lag with a 3 GB file',
    unit: 's',
    budget: 'at most 3 s',
  },
  {
    id: 'storage-lag-many',
    what: 'replica lag with a million files',
    unit: 's',
    budget: 'at most 3 s',
  },
  {
    id: 'config-load-10000',
    what: 'loading a snapshot of 10,000 services with 7 fields each, including building the view',
    unit: 'ms',
    budget: '600 ms, daemon under 200 MB',
  },
  {
    id: 'config-edit-10000',
    what: 'time until an edit is acknowledged in a configuration with 10,000 services',
    unit: 'ms',
    budget: '25 ms, daemon under 200 MB',
  },
  {
    id: 'join-10000',
    what: 'initial sync of a joining host with 10,000 signed edits and 1,000 revoked logins',
    unit: 'ms',
    budget: '5 s',
  },
  {
    id: 'roster-year',
    what: 'memory used by the roster after a year of daily logins on 20 hosts',
    unit: 'MB',
    budget: 'none (informational)',
  },
  {
    id: 'page-first-view',
    what: 'web UI load time for 1,000 services on 100 hosts, until the overview appears in a new browser',
    unit: 'ms',
    budget: '1 s, 80 kB gzipped',
  },
  {
    id: 'page-change',
    what: 'time until a change on any host appears in the web UI',
    unit: 'ms',
    budget: 'at most 1 s',
  },
  {
    id: 'page-long-task',
    what: 'longest time for which the web UI is unresponsive while a user searches and navigates',
    unit: 'ms',
    budget: 'at most 200 ms',
  },
  {
    id: 'page-memory',
    what: "memory of the web UI's browser tab after an hour of changes",
    unit: 'MB',
    budget: '1.5 times the initial memory',
  },
  {
    id: 'page-cost',
    what: 'daemon CPU usage for one open web UI, at 2 changes per second',
    unit: '% of a core',
    budget: '1 %',
  },
];

export function budgetOf(id: string): Budget {
  const found = budgets.find((budget) => budget.id === id);
  if (found === undefined) throw new Error(`unknown benchmark: ${id}`);
  return found;
}
