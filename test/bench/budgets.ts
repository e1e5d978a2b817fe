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
    what: 'edit on one of 5 daemons until visible on all others',
    unit: 'ms',
    budget: 'p99 100 ms on an idle disk',
  },
  {
    id: 'edit-visible-100',
    what: 'the same with 100 simulated nodes, with the CPU time of the busiest',
    unit: 'ms',
    budget: '1 s',
  },
  {
    id: 'failover-exclusive',
    what: 'power-cut of the host of an exclusive service until it answers elsewhere',
    unit: 'ms',
    budget: 'median 2.0 s, maximum 4 s, overlap 0',
  },
  {
    id: 'lease-takeover',
    what: 'the lease part alone, without engines: power-cut of the holder until the next gate is open',
    unit: 'ms',
    budget: 'p99 1.8 s, overlap 0',
  },
  {
    id: 'failover-shared',
    what: 'power-cut of the host of a service until its replacement answers',
    unit: 's',
    budget: '10 s',
  },
  {
    id: 'switchover',
    what: 'handover of an exclusive service in order, without the stop and start of its container',
    unit: 'ms',
    budget: '100 ms, overlap 0',
  },
  ...[1, 50, 500].map((leases) => ({
    id: `lease-cost-${leases}`,
    what: `bytes sent by all of 3 voters together for each of ${leases} held lease${leases === 1 ? '' : 's'}`,
    unit: 'B/s',
    budget: '2 kB/s',
  })),
  {
    id: 'lease-sim',
    what: 'simulated steps of leases in a second of one core',
    unit: 'steps/s',
    budget: 'none: for the record',
  },
  {
    id: 'apply-30',
    what: '30 services with names on 3 hosts, from apply until all run',
    unit: 's',
    budget: 'ahead of Docker Swarm with an overlay network, 1.2 times the one without',
  },
  {
    id: 'compose-apply',
    what: 'twelve public Compose projects, one after the other, from apply until all is healthy',
    unit: 's',
    budget: '1.3 times Docker Compose on one host',
  },
  {
    id: 'rolling-10',
    what: 'rolling update of 10 instances under load, until all answer as the new version',
    unit: 's',
    budget: 'ahead of Docker Swarm, no request lost',
  },
  {
    id: 'site-update',
    what: 'requests that visitors lose in one update of a site, with one instance or two',
    unit: 'requests',
    budget: 'none lost, no websocket ended before the drain is over',
  },
  {
    id: 'lb-reload',
    what: 'reload of a balancer with 100 sites, from writing its configuration to the first answer under it',
    unit: 'ms',
    budget: '150 ms, with 1,000 sites 1 s, none of 1,000 new connections a second lost',
  },
  {
    id: 'lb-follow',
    what: 'a new instance is healthy until it has its first visitor',
    unit: 'ms',
    budget: '300 ms; the next holder of a lease after a switch 300 ms, after a takeover 1 s',
  },
  {
    id: 'lb-rps',
    what: 'requests a second through the balancer, of those through plain haproxy',
    unit: '%',
    budget: '95 % on kept connections, on new ones, and with TLS',
  },
  {
    id: 'site-add',
    what: '`trellis site add` with a domain and an image, until the first answer over HTTPS',
    unit: 's',
    budget: '10 s, over HTTP 5 s',
  },
  {
    id: 'lb-alone',
    what: 'requests that visitors lose in ten minutes without daemons, the last five without engines too',
    unit: 'requests',
    budget: 'none lost',
  },
  {
    id: 'firewall-10000',
    what: 'swap of 10,000 firewall rules under load, from the view to the kernel',
    unit: 'ms',
    budget: '1 s, no connection lost, none slipped through',
  },
  {
    id: 'ready',
    what: 'start of the daemon until its API answers, member of 3',
    unit: 'ms',
    budget: '1 s',
  },
  {
    id: 'rss-idle',
    what: 'memory (PSS) of an idle daemon, cluster of 3',
    unit: 'MB',
    budget: '130 MB',
  },
  {
    id: 'rss-idle-guard',
    what: 'memory (PSS) of its guard of leases',
    unit: 'MB',
    budget: '45 MB',
  },
  {
    id: 'cpu-idle',
    what: 'CPU of an idle daemon, cluster of 3',
    unit: '% of a core',
    budget: '1 %',
  },
  {
    id: 'bytes-idle',
    what: 'bytes sent by each of 10 idle daemons',
    unit: 'B/s',
    budget: '2 kB/s',
  },
  { id: 'status', what: '`trellis status`, wall time', unit: 'ms', budget: '150 ms' },
  {
    id: 'plan-1000x10000',
    what: 'plan of 10,000 services on 1,000 hosts, as a command that changes something makes it',
    unit: 'ms',
    budget:
      '1 s, replan after one host changed 250 ms, policy `pack` within 5 % of the fewest hosts',
  },
  {
    id: 'firewall-10000',
    what: 'swap of 10,000 firewall rules',
    unit: 's',
    budget: '1 s, no packet of an allowed flow lost',
    missing: 'the firewall plugin is not in this release',
  },
  {
    id: 'storage-lost',
    what: 'writes lost in a power cut, pgbench scale 20 at 200 transactions a second for a minute',
    unit: 's',
    budget: 'at most 2 s, with automatic failover',
  },
  {
    id: 'storage-failover',
    what: 'power cut until that database answers on another host',
    unit: 's',
    budget: '5 s',
  },
  {
    id: 'storage-move',
    what: 'planned move under that load, from the last commit until the database answers',
    unit: 's',
    budget: "nothing lost; the database's own stop and start plus 1 s",
  },
  {
    id: 'storage-tps',
    what: 'pgbench at full speed with a replica, as a share of the same on a plain volume',
    unit: '%',
    budget: '60 %',
  },
  {
    id: 'storage-latency',
    what: 'transaction latency at 200 transactions a second',
    unit: 'ms',
    budget: 'p99 100 ms',
  },
  {
    id: 'storage-written',
    what: 'bytes that a standby writes, per byte received',
    unit: 'times',
    budget: '3 times',
  },
  {
    id: 'storage-first-copy',
    what: 'initial copy of a 3 GB file',
    unit: 'MB/s',
    budget: "half the baseline's speed",
  },
  {
    id: 'storage-transfer-cpu',
    what: 'CPU time of that copy, on the sender and on the receiver',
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
    what: 'load of 10,000 services with 7 fields from the snapshot, with their view',
    unit: 'ms',
    budget: '600 ms, daemon under 200 MB',
  },
  {
    id: 'config-edit-10000',
    what: 'one edit in it, acknowledged',
    unit: 'ms',
    budget: '25 ms, daemon under 200 MB',
  },
  {
    id: 'join-10000',
    what: 'a host that joins gets 10,000 signed edits and 1,000 ended logins',
    unit: 'ms',
    budget: '5 s',
  },
  {
    id: 'roster-year',
    what: 'memory of the roster after a year of daily logins on 20 hosts',
    unit: 'MB',
    budget: 'none: for the record',
  },
  {
    id: 'page-first-view',
    what: 'web page of 1,000 services on 100 hosts: from its address to the overview, in a new browser',
    unit: 'ms',
    budget: '1 s, 80 kB by gzip',
  },
  {
    id: 'page-change',
    what: 'change on any host until its row on the page is another one',
    unit: 'ms',
    budget: 'at most 1 s',
  },
  {
    id: 'page-long-task',
    what: 'longest time for which the page does not react, while somebody searches and goes from view to view',
    unit: 'ms',
    budget: 'at most 200 ms',
  },
  {
    id: 'page-memory',
    what: 'memory of the tab after an hour of changes',
    unit: 'MB',
    budget: '1.5 times that of the beginning',
  },
  {
    id: 'page-cost',
    what: 'processor time of the daemon for an open page, with 2 changes a second',
    unit: '% of a core',
    budget: '1 %',
  },
];

export function budgetOf(id: string): Budget {
  const found = budgets.find((budget) => budget.id === id);
  if (found === undefined) throw new Error(`there is no row ${id}`);
  return found;
}
