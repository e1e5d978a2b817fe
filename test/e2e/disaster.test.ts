/**
 * Runs the guide "Recover from a disaster": backs a busy PostgreSQL project up to S3, destroys all hosts, and restores
 * it on new hosts at other addresses. ../testbed/guide.ts describes the Markdown conventions.
 */
import { afterAll, beforeAll, expect, test } from 'vitest';
import type { LocalHost } from '../../bootstrap/local-cluster/local-host.ts';
import type { StorageRow } from '../../plugins/storage/operations/storage-answers.ts';
import { eventually } from '../await.ts';
import { BackupTargets } from '../testbed/backup-targets.ts';
import { TestCluster } from '../testbed/cluster.ts';
import { serverDir } from '../testbed/database.ts';
import { importImage } from '../testbed/debian-image.ts';
import { matchesOutput, readGuide, type GuideCommand } from '../testbed/guide.ts';
import { postgresImage } from '../testbed/postgres-image.ts';
import { Testbed } from '../testbed/testbed.ts';

const soon = { withinMs: 90_000, everyMs: 250 };
const dbPassword = 'only-in-the-env-file';
const guideUrl = 's3:https://s3.example.com/backups';
/** Keeps the variables of the guide's shell from one command to the next. */
const shellFile = '/run/guide-variables';
/** Each pgbench transaction adds the same amount to four tables. */
const distinctTotals = `SELECT count(*) FROM (
  SELECT sum(abalance) FROM pgbench_accounts UNION SELECT sum(tbalance) FROM pgbench_tellers UNION
  SELECT sum(bbalance) FROM pgbench_branches UNION SELECT sum(delta) FROM pgbench_history) totals`;

const blocks = readGuide('recover-from-a-disaster').filter((one) => !one.options.has('covered by'));
/** The commands that have not been run yet. */
const remaining = blocks.flatMap(({ commands, options }) =>
  commands.map((command) => ({ ...command, isRepeated: options.has('wait') })),
);

let targets: BackupTargets;
let cluster: TestCluster;
let transactionsBefore: number;

const h1 = (): LocalHost => cluster.bed.host(0);

/** Runs the guide up to and including the next command that contains `last`, and returns that command's output. */
async function followGuide(last: string): Promise<string> {
  for (;;) {
    const command = remaining.shift();
    if (command === undefined) throw new Error(`the guide has no further command with ${last}`);
    const output = await (command.isRepeated ? eventually(() => run(command), soon) : run(command));
    if (command.line.includes(last)) return output;
  }
}

async function run({ line, output }: GuideCommand): Promise<string> {
  const script = `touch ${shellFile}; . ${shellFile}; trap 'export -p >${shellFile}' EXIT; exec 2>&1
    ${line.replace(guideUrl, targets.s3.url)}`;
  const { code, stdout } = await h1().exec(script, { timeoutMs: 300_000 });
  console.log(`h1$ ${line}\n${stdout}`);
  expect([code, matchesOutput(output, stdout, false)], `${line}\n${stdout}`).toEqual([0, true]);
  return `${stdout}\n`;
}

/** Connects over the network, so that the server checks the password. */
function client(program: string, database: string, ...args: string[]): string[] {
  const server = `host=${h1().ip} dbname=${database} user=shop password=${dbPassword}`;
  return [`${serverDir()}/bin/${program}`, ...args, server];
}

async function query(database: string, sql: string): Promise<string> {
  return (await cluster.bed.host(1).mustExec(client('psql', database, '-XAtqc', sql))).trim();
}

const countTransactions = async (): Promise<number> =>
  Number(await query('shop', 'SELECT count(*) FROM pgbench_history'));

async function untilReplicated(): Promise<void> {
  await eventually(async () => {
    const [row] = await cluster.ask<StorageRow[]>(0, 'storage/ls');
    return row?.hosts.some(({ state, isInSync }) => state === 'replica' && isInSync);
  }, soon);
}

/** Writes what the guide says to keep outside the cluster. */
function writeKeptFiles(passphrase: string): void {
  h1().writeFile('/root/s3.env', targets.s3.credentials, 0o600);
  h1().writeFile('/root/restic-password', 'correct horse battery staple\n', 0o600);
  h1().writeFile('/root/passphrase', `${passphrase}\n`, 0o600);
}

beforeAll(async () => {
  targets = await BackupTargets.start();
  cluster = await TestCluster.create({ hosts: 2 });
  await targets.connect(cluster.bed);
  await importImage(h1(), postgresImage, 'postgres:15');
}, 20 * 60_000);

afterAll(() => Promise.all([cluster?.destroy(), targets?.destroy()]));

test(
  'a project is backed up from its standby while clients write to it',
  { timeout: 600_000 },
  async () => {
    writeKeptFiles(cluster.passphrase);
    for (const { options, text } of blocks) {
      const file = options.get('save');
      if (file !== undefined) h1().writeFile(file, text);
    }
    h1().writeFile('/root/shop/.env', `DB_PASSWORD=${dbPassword}\n`);
    await followGuide('trellis apply');
    await eventually(() => query('shop', 'SELECT 1'), soon);
    await query('shop', 'CREATE DATABASE invoices');
    await query('invoices', 'CREATE TABLE invoices AS SELECT generate_series(1, 1000) AS number');
    const outside = cluster.bed.host(1);
    await outside.mustExec(client('pgbench', 'shop', '--initialize'), { timeoutMs: 120_000 });
    const load = await outside.spawn(
      client('pgbench', 'shop', '--client=2', '--rate=50', '--time=600'),
    );
    await eventually(async () => (await countTransactions()) > 100, soon);
    transactionsBefore = await countTransactions();
    await eventually(async () => (await countTransactions()) > transactionsBefore + 250, soon);
    await untilReplicated();

    const atStart = await countTransactions();
    expect(await followGuide('backup run')).toContain('h2');
    expect(await countTransactions()).toBeGreaterThan(atStart);
    expect(load.log()).not.toContain('error');
    await followGuide('backup cluster');
  },
);

test(
  'it comes back on new hosts from the repository, its password and a passphrase',
  { timeout: 600_000 },
  async () => {
    const { passphrase } = cluster;
    await cluster.destroy();
    cluster = new TestCluster(await Testbed.create({ hosts: 2 }));
    for (const host of cluster.bed.hosts) await host.changeAddress(`10.44.0.${101 + host.index}`);
    await targets.connect(cluster.bed);
    await Promise.all([cluster.startDaemon(0), cluster.startDaemon(1)]);
    // The hosts cannot reach a registry.
    await importImage(h1(), postgresImage, 'postgres:15');
    writeKeptFiles(passphrase);

    await followGuide('trellis invite');
    // This has the same effect as pasting the command, without the installer.
    const invitation = await cluster.trellis(0, ['invite', '--host-name', 'h2', '--json']);
    cluster.bed.host(1).writeFile('/run/invitation', invitation.stdout);
    await cluster.json(1, ['join', '--code-file', '/run/invitation']);
    await followGuide('backup ls');
    expect([await cluster.containers(0), await cluster.containers(1)]).toEqual([[], []]);
    await followGuide('backup cluster');
    expect(remaining).toEqual([]);

    expect(await query('invoices', 'SELECT sum(number) FROM invoices')).toBe('500500');
    expect(await countTransactions()).toBeGreaterThanOrEqual(transactionsBefore);
    expect(await query('shop', distinctTotals)).toBe('1');
    await h1().mustExec(client('pg_amcheck', 'shop', '--install-missing'));
    const variable = await cluster.trellis(0, [
      'exec',
      'shop-db',
      '--',
      'printenv',
      'POSTGRES_PASSWORD',
    ]);
    expect(variable.stdout.trim()).toBe(dbPassword);
    await untilReplicated();
    await cluster.waitAsDesired(0);
  },
);
