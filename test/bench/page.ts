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
  'edit-visible-5': 'five hosts with networks of their own, edits by the API',
  'edit-visible-100': 'the whole node in the simulator, with real signatures',
  'failover-exclusive': 'power cuts; what ran never overlapped, as its own file shows',
  'lease-takeover': 'real guards on loopback, without engines',
  'failover-shared': 'power cuts, asked every 50 ms by name',
  switchover: 'handed over by command',
  'lease-cost-1': 'real guards on loopback',
  'lease-cost-50': 'the same',
  'lease-cost-500': 'the same',
  'lease-sim': 'one core',
  'apply-30': 'one file by `trellis apply`, image on all hosts beforehand; Swarm by its API',
  'rolling-10': '50 new connections a second on each host, one that is kept, and requests of 20 s',
  'site-update': '200 requests a second from outside, 20 of 20 s, 20 websockets',
  'lb-reload': 'one site comes and goes by the API',
  'lb-follow': 'time stamps of the service',
  'lb-rps': 'wrk, in alternating pairs; the worst of the three kinds',
  'site-add': 'package and image are there, Pebble is the authority',
  'lb-alone': '40 requests a second from outside, long ones, websockets',
  'plan-1000x10000': 'a generated cluster in one process',
  'compose-apply': 'small stand-ins for the images, each project in turn with Docker Compose',
  ready: 'release bundle, warm compile cache',
  'rss-idle': 'proportional set size, a container on each host',
  'rss-idle-guard': 'the same',
  'cpu-idle': 'with the programs that it runs',
  'bytes-idle': 'counters of the interfaces',
  status: 'release bundle, from start to end of the command',
  'storage-lost': 'PostgreSQL, eight clients on a third host, one replica',
  'storage-lag-large': '16 kB written, until a complete snapshot on the standby has them',
  'config-load-10000': 'fresh processes, from the state directory',
  'config-edit-10000': '`service scale` over the socket, without a plan',
  'join-10000': 'two replicas in one process, with real signatures',
  'roster-year': 'heap and records after all were accepted',
  'page-first-view': 'Chromium on the same machine, simulated hosts behind the real API',
  'page-change': 'the same, the list of services open',
  'page-long-task': 'the same',
  'page-memory': 'heap after collection; 4,500 messages told at once',
  'page-cost': 'with a page less without',
};

export function pageWith(page: string, reports: readonly Report[]): string {
  const [before, rest] = page.split(begin);
  const after = rest?.split(end)[1];
  const last = reports.at(-1);
  if (before === undefined || after === undefined || last === undefined)
    throw new Error(`the page has no ${begin} … ${end}, or nothing was measured`);
  const rows = new Map(reports.flatMap((report) => report.rows.map((row) => [row.id, row])));
  const lines = budgets.flatMap(({ id }) => {
    const row = rows.get(id);
    return row === undefined || row.ours.n === 0 ? [] : [lineOf(row)];
  });
  const table = [
    '| what | median | spread | budget | beside it | how |',
    '|---|---|---|---|---|---|',
    ...lines,
  ];
  return `${before}${begin}\n${last.machine}; all hosts share them.\n\n${table.join('\n')}\n${end}${after}`;
}

function lineOf({ id, what, unit, ours, peers, budget, ok }: Row): string {
  const beside = Object.entries(peers).map(
    ([name, figure]) => `${name}: ${figure.median ?? '-'} ${unit} (${spreadOf(figure)})`,
  );
  const judged = ok ? budget : `**missed**: ${budget}`;
  const median = `${ours.median} ${unit}`;
  const cells = [what, median, spreadOf(ours), judged, beside.join('; '), methods[id] ?? ''];
  return `| ${cells.join(' | ')} |`;
}

function spreadOf({ min, max, p99, n }: Figure): string {
  const many = p99 === null ? `${n} times` : `p99 ${p99}`;
  return `${min} to ${max}, ${many}`;
}

if (import.meta.main) {
  const file = path.join(import.meta.dirname, '../../daemon/docs/figures.md');
  const reports = process.argv
    .slice(2)
    .map((name) => JSON.parse(readFileSync(name, 'utf8')) as Report);
  writeFileSync(file, pageWith(readFileSync(file, 'utf8'), reports));
}
