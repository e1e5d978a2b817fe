/**
 * `node test/bench/page.ts FILE…` updates the table on the performance figures page with the results of `npm run bench
 * -- --json FILE`. If several files contain a row, the last one wins. The text around the table is maintained by hand.
 */
import { readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import type { Report } from './bench.ts';
import { budgets } from './budgets.ts';
import type { Figure, Row } from './row.ts';

const [begin, end] = ['<!-- figures -->', '<!-- /figures -->'];

/** A short description of how each row is measured. `README.md` has the details. */
const methods: Readonly<Record<string, string>> = {
  'edit-visible-5': 'five hosts in separate network namespaces, edits through the API',
  'edit-visible-100': 'complete nodes in the simulator, with real signatures',
  'failover-exclusive': "power cuts; the service's own log shows that it never ran twice",
  'lease-takeover': 'real guard processes on loopback, without container engines',
  'failover-shared': 'power cuts; polled by name every 50 ms',
  switchover: 'handover with `lease switch`',
  'lease-cost-1': 'real guard processes on loopback',
  'lease-cost-50': 'same as above',
  'lease-cost-500': 'same as above',
  'lease-sim': 'one core',
  'apply-30': 'one file with `trellis apply`, image already on all hosts; Swarm through its API',
  'rolling-10':
    'per host: 50 new connections per second, one keep-alive connection, and 20 s requests',
  'site-update': '200 external requests per second, 20 requests of 20 s, 20 WebSockets',
  'lb-reload': 'one site is added and removed through the API',
  'lb-follow': 'timestamps from the service',
  'lb-rps': 'wrk in alternating pairs; the worst of three connection types',
  'notify-dead-host': 'both wait 30 s; Prometheus scrapes every 5 s',
  'history-30d': 'one host with records of 20 services, through the API',
  'secret-put': 'four hosts; the instance is not on a vault host',
  'secret-boot': 'power cuts of that host; both services start in the same boot',
  'site-add': 'haproxy and the image are already present; Pebble is the certificate authority',
  'lb-alone': '40 external requests per second, slow requests and WebSockets',
  'plan-1000x10000': 'a generated cluster in one process',
  'compose-apply': 'small mock images; each project alternates with Docker Compose',
  ready: 'release bundle, warm compile cache',
  'rss-idle': 'each host has its own copy of the programs',
  'rss-idle-guard': 'same as above',
  'rss-second-env': 'anonymous memory, 50 services in each environment',
  'cpu-idle': 'including child processes',
  'bytes-idle': 'network interface counters',
  status: 'release bundle, from process start to exit',
  'storage-lost': 'PostgreSQL, eight clients on a third host, one replica',
  'storage-lag-large': 'from a 16 kB write until a complete snapshot on the standby contains it',
  'config-load-10000': 'fresh processes, loading from the state directory',
  'config-edit-10000': '`service scale` over the socket, without planning',
  'join-10000': 'two replicas in one process, with real signatures',
  'roster-year': 'heap and records after all records are accepted',
  'page-first-view': 'Chromium on the same machine, simulated hosts behind the real API',
  'page-change': 'same as above, with the service list open',
  'page-long-task': 'same as above',
  'page-memory': 'heap after garbage collection; 4,500 messages replayed without delay',
  'page-cost': 'difference between an open web UI and none',
};

export function pageWith(page: string, reports: readonly Report[]): string {
  const [before, rest] = page.split(begin);
  const after = rest?.split(end)[1];
  const last = reports.at(-1);
  if (before === undefined || after === undefined || last === undefined)
    throw new Error(`the page has no ${begin} … ${end} section, or there are no results`);
  const rows = new Map(reports.flatMap((report) => report.rows.map((row) => [row.id, row])));
  const lines = budgets.flatMap(({ id }) => {
    const row = rows.get(id);
    return row === undefined || row.ours.n === 0 ? [] : [formatRow(row)];
  });
  const table = [
    '| Benchmark | Median | Range | Budget | Comparison | Method |',
    '|---|---|---|---|---|---|',
    ...lines,
  ];
  return `${before}${begin}\n${last.machine}; all hosts share this machine.\n\n${table.join('\n')}\n${end}${after}`;
}

function formatRow({ id, what, unit, ours, peers, budget, ok }: Row): string {
  const comparisons = Object.entries(peers).map(
    ([name, figure]) => `${name}: ${figure.median ?? '-'} ${unit} (${spreadOf(figure)})`,
  );
  const budgetCell = ok ? budget : `**missed**: ${budget}`;
  const median = `${ours.median} ${unit}`;
  const cells = [
    what,
    median,
    spreadOf(ours),
    budgetCell,
    comparisons.join('; '),
    methods[id] ?? '',
  ];
  return `| ${cells.join(' | ')} |`;
}

function spreadOf({ min, max, p99, n }: Figure): string {
  const many = p99 === null ? `${n} times` : `p99 ${p99}`;
  return `${min} to ${max}, ${many}`;
}

if (import.meta.main) {
  const file = path.join(import.meta.dirname, '../../daemon/docs/reference/figures.md');
  const reports = process.argv
    .slice(2)
    .map((name) => JSON.parse(readFileSync(name, 'utf8')) as Report);
  writeFileSync(file, pageWith(readFileSync(file, 'utf8'), reports));
}
