/**
 * `npm run bench [-- --only ID,… --json FILE --quick --cuts N --lease-cuts N --last-release]` measures every performance budget of the
 * project, and comparable products in the same run.
 *
 * It prints a table, with notes on anything that disturbed the measurements. With --json, it writes `{ machine, commit,
 * rows }` (see row.ts). It is not a test: a missed budget is not a failure, and it exits with 1 only if a requested row
 * could not be measured.
 */
import { cpus, release, totalmem } from 'node:os';
import { writeFile } from 'node:fs/promises';
import { parseArgs } from 'node:util';
import { runCommand } from '../../bootstrap/local-cluster/run-command.ts';
import { budgets } from './budgets.ts';
import { BenchContext, loadAverage, type BenchGroup } from './context.ts';
import { registryBenches } from './registry.ts';
import { backupBenches } from './backups.ts';
import { logBenches } from './logs.ts';
import { composeFamily } from './compose.ts';
import { documentFamily } from './document.ts';
import { engineFamily } from './engines.ts';
import { firewallFamily } from './firewall.ts';
import { leaseFamily } from './leases.ts';
import { lightFamily } from './light.ts';
import { planningFamily } from './planning.ts';
import { rollingFamily } from './rolling.ts';
import { rosterFamily } from './roster.ts';
import { emptyFigure, type Figure, type Row } from './row.ts';
import { simulationFamily } from './simulation.ts';
import { siteFamily } from './sites.ts';
import { storageDatabaseFamily } from './storage-database.ts';
import { storageReleasesFamily, lastRelease } from './storage-releases.ts';
import { storageLargeFamily } from './storage-large.ts';
import { formatTable } from './table.ts';
import { upgradeBenches } from './upgrade.ts';
import { webPageFamily } from './web-page.ts';
import { secretBenches } from './secrets.ts';
import { addressBenches } from './address.ts';
import { threeSitesBenches } from './three-sites.ts';
import { monitoringBenches } from './monitoring.ts';
import { taskBenches } from './tasks.ts';
import { environmentFamily } from './environments.ts';
import { promotionBenches } from './promotion.ts';
import { networkBenches } from './network.ts';
import { capacityBenches } from './capacity.ts';
import { metalBenches } from './metal.ts';
import { volumeBenches } from './volumes.ts';
import { volumeCloneBenches } from './volume-clone.ts';
import { storageThroughputFamily } from './storage-throughput.ts';
import { gitHistory } from './git-history.ts';
import { gitBenches } from './git.ts';
import { adoptBenches } from './adopt.ts';
import { manyProjectsBenches, hundredProjectsBench } from './many-projects.ts';
import { isolationBenches } from './isolation.ts';
import { forkBenches } from './forks.ts';

const families: readonly BenchGroup[] = [
  simulationFamily,
  documentFamily,
  rosterFamily,
  planningFamily,
  leaseFamily,
  lightFamily,
  engineFamily,
  monitoringBenches,
  environmentFamily,
  rollingFamily,
  secretBenches,
  siteFamily,
  firewallFamily,
  isolationBenches,
  composeFamily,
  storageDatabaseFamily,
  storageThroughputFamily,
  storageReleasesFamily,
  manyProjectsBenches,
  hundredProjectsBench,
  forkBenches,
  storageLargeFamily,
  logBenches,
  backupBenches,
  registryBenches,
  addressBenches,
  threeSitesBenches,
  networkBenches,
  capacityBenches,
  metalBenches,
  volumeBenches,
  volumeCloneBenches,
  taskBenches,
  gitBenches,
  gitHistory,
  adoptBenches,
  upgradeBenches,
  promotionBenches,
  webPageFamily,
];

const usage =
  'npm run bench [-- --only ID,… --json FILE --quick --cuts N --lease-cuts N --last-release]';

async function main(): Promise<number> {
  const { values } = parseArgs({
    options: {
      only: { type: 'string', multiple: true },
      json: { type: 'string' },
      quick: { type: 'boolean' },
      cuts: { type: 'string' },
      'lease-cuts': { type: 'string' },
      'last-release': { type: 'boolean' },
      help: { type: 'boolean' },
    },
  });
  const known = budgets.map((budget) => budget.id);
  const asked = values.only?.flatMap((list) => list.split(',').map((id) => id.trim())) ?? known;
  const unknown = asked.filter((id) => !known.includes(id));
  if (values.help === true || unknown.length > 0) {
    if (unknown.length > 0) process.stderr.write(`unknown benchmark: ${unknown.join(', ')}\n`);
    process.stdout.write(`${usage}\nbenchmarks: ${known.join(' ')}\n`);
    return unknown.length > 0 ? 2 : 0;
  }
  if (process.getuid?.() !== 0) {
    process.stderr.write(
      'the benchmarks create namespaces and container engines; run them as root\n',
    );
    return 1;
  }
  const context = new BenchContext({
    isQuick: values.quick === true,
    wanted: new Set(asked),
    cuts: parseCutCount(values.cuts),
    leaseCuts: parseCutCount(values['lease-cuts']),
  });
  if (values['last-release'] === true) context.command = (await lastRelease(context)).command;
  const save = async (report: Report): Promise<void> => {
    if (values.json !== undefined)
      await writeFile(values.json, `${JSON.stringify(report, null, 2)}\n`);
  };
  const report = await measure(context, save);
  process.stdout.write(formatTable(report));
  await save(report);
  const failed = report.rows.filter((row) => row.ours.n === 0 && !isMissing(row.id));
  return failed.length > 0 ? 1 : 0;
}

export interface Report {
  readonly machine: string;
  readonly commit: string;
  readonly at: string;
  readonly isQuick: boolean;
  /** The one-minute load average before and after the run. */
  readonly loadAverages: readonly [number, number];
  readonly tookS: number;
  readonly rows: readonly Row[];
}

function parseCutCount(text: string | undefined): number | null {
  if (text === undefined) return null;
  const count = Number(text);
  if (Number.isSafeInteger(count) && count > 0 && count <= cutsMax) return count;
  throw new Error(
    `the number of power cuts must be an integer from 1 to ${cutsMax}, not '${text}'`,
  );
}

const cutsMax = 10_000;

/** Runs the wanted groups, and saves the results after each, so that an interrupted run keeps them. */
async function measure(
  context: BenchContext,
  save: (report: Report) => Promise<void>,
): Promise<Report> {
  const at = new Date();
  const before = await loadAverage();
  // Read the commit now, because others may commit while the benchmarks run.
  const measured = await commit();
  const reportOf = async (rows: readonly Row[]): Promise<Report> => ({
    machine: await machine(),
    commit: measured,
    at: at.toISOString(),
    isQuick: context.isQuick,
    loadAverages: [before, await loadAverage()],
    tookS: Math.round((Date.now() - at.getTime()) / 1000),
    rows,
  });
  try {
    for (const family of families) {
      if (!family.ids.some((id) => context.wants(id))) continue;
      try {
        await family.run(context);
      } catch (error) {
        noteFailure(context, family, error);
      }
      await save(await reportOf([...context.rows.values()]));
    }
  } finally {
    await context.end();
  }
  const rows = budgets
    .filter(({ id }) => context.wants(id))
    .map(({ id, missing, ...budget }) => {
      const row = context.rows.get(id);
      const note = `not yet measurable: ${missing ?? 'no benchmark is implemented'}`;
      return row ?? { id, ...budget, ours: emptyFigure, peers: {}, ok: false, note };
    });
  return reportOf(rows);
}

/** Records a failure for the rows of one group, so that the other groups still report their results. */
function noteFailure(context: BenchContext, family: BenchGroup, error: unknown): void {
  const reason = error instanceof Error ? error.message : String(error);
  const note = `could not be measured: ${reason.slice(0, 600)}`;
  context.say(note);
  const left = family.ids.filter((id) => context.wants(id) && !context.rows.has(id));
  const ours: Figure = emptyFigure;
  for (const id of left) context.report(id, { ours, ok: false, note });
}

function isMissing(id: string): boolean {
  return budgets.find((budget) => budget.id === id)?.missing !== undefined;
}

async function machine(): Promise<string> {
  const model = cpus()[0]?.model.trim() ?? 'unknown CPU';
  const gibibytes = Math.round(totalmem() / 2 ** 30);
  const engine = await runCommand('dockerd', ['--version']);
  const docker = /\d+\.\d+\.\d+/.exec(engine.stdout)?.[0] ?? 'absent';
  return `${cpus().length} × ${model}, ${gibibytes} GiB, Linux ${release()}, Node ${process.versions.node}, dockerd ${docker}`;
}

async function commit(): Promise<string> {
  const head = await runCommand('git', ['rev-parse', '--short=12', 'HEAD']);
  return head.code === 0 ? head.stdout.trim() : 'unknown';
}

// Keeps this process alive while it waits only for testbed hosts, which do not keep the event loop running.
const keepAlive = setInterval(() => {}, 60_000);
process.exitCode = await main();
clearInterval(keepAlive);
// Exit explicitly, because sockets to stopped hosts may linger. Everything that was started has been stopped.
process.exit();
