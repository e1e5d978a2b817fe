/**
 * Benchmarks PostgreSQL under pgbench on replicated storage, compared with the same image on a plain volume. Covers
 * latency, moves and power cuts.
 */
import type { HostProcess, LocalHost } from '../../bootstrap/local-cluster/local-host.ts';
import { eventually, measureFor } from '../await.ts';
import { serverDir } from '../testbed/database.ts';
import { importImage } from '../testbed/debian-image.ts';
import { postgresImage } from '../testbed/postgres-image.ts';
import { type BenchContext, type BenchGroup } from './context.ts';
import { BundleCluster } from './daemons.ts';
import { figureOf, isWithin, type Figure } from './row.ts';
import { poolBytesWritten, primaryOf, receivedBytes, untilReplicated } from './storage-helpers.ts';

const image = 'postgres:15';
const settings = ['POSTGRES_PASSWORD=bench', 'POSTGRES_INITDB_ARGS=--data-checksums'];
export const env = { PGUSER: 'postgres', PGPASSWORD: 'bench', PGCONNECT_TIMEOUT: '2', PGTZ: 'UTC' };
const plainPort = 5440;
/** Use the real binaries, because the wrapper in /usr/bin is a Perl script that starts too slowly for polling. */
const binaries = `${serverDir()}/bin`;

export interface Server {
  /** The host on which the client programs run. They connect to `address`. */
  readonly client: LocalHost;
  readonly address: string;
  readonly port: number;
}

export const fileOf = (method: string, port: number, more = ''): string => `apiVersion: trellis/v1
storage:
  ${method}: { role: db, driver: sync, exclusive: true, path: /srv/${method}, replication: ${method}${more} }
services:
  db-${method}:
    role: db
    image: ${image}
    exclusive: true
    follows: ${method}
    env: { ${settings.map((one) => one.replace('=', ': ')).join(', ')} }
    mounts: { /var/lib/postgresql/data: data }
    ports: [ { name: sql, container: 5432, host: ${port}, reach: cluster } ]
    stopSignal: SIGINT
    stopGrace: 60s
`;

export const storageDatabaseFamily: BenchGroup = {
  ids: ['storage-latency', 'storage-written', 'storage-move', 'storage-lost', 'storage-failover'],
  run: async (context) => {
    const cluster = await BundleCluster.make(context, databaseHosts);
    try {
      await prepare(cluster);
      await measure(context, cluster);
    } finally {
      await cluster.destroy();
    }
  },
};

/** Two hosts have the storage. The third is a voter and runs the clients. */
export const databaseHosts = { hosts: 3, engines: true, ownBundles: false } as const;

export async function prepare(cluster: BundleCluster): Promise<void> {
  for (const host of cluster.bed.hosts.slice(1)) {
    await importImage(host, postgresImage, image);
    await cluster.json(0, ['role', 'add', 'db', '--host', host.name]);
  }
  await cluster.waitVoters(3);
  await cluster.login(1);
}

async function measure(context: BenchContext, cluster: BundleCluster): Promise<void> {
  context.say('PostgreSQL on a plain volume');
  const plain = await measurePlain(context, cluster);
  const server =
    plain.loaded === null
      ? await start(cluster, 'snapshots', 5442)
      : await measureSpeed(context, cluster, plain.loaded);

  const moves = [];
  for (let round = 0; round < 3; round++) moves.push(await move(cluster, server));
  context.report('storage-move', {
    ours: figureOf(moves),
    peers: { 'docker restart': plain.restart },
    ok: isWithin(figureOf(moves), (plain.restart.median ?? 0) + 1.5),
  });
  if (!['lost', 'failover', 'written'].some((id) => context.wants(`storage-${id}`))) return;

  const cuts: Awaited<ReturnType<typeof powerCut>>[] = [];
  for (let round = 0; round < (context.cuts ?? context.pick(5, 2)); round++) {
    cuts.push(await powerCut(cluster, server));
    context.say(JSON.stringify(cuts.at(-1)));
  }
  const [lost, outage, written] = (['lost', 'outage', 'written'] as const).map((key) =>
    figureOf(cuts.map((one) => one[key])),
  ) as [Figure, Figure, Figure];
  const peers = { "PostgreSQL's asynchronous replication": plain.lost };
  context.report('storage-lost', { ours: lost, peers, ok: isWithin(lost, 2, 'p99') });
  context.report('storage-failover', { ours: outage, ok: isWithin(outage, 5) });
  context.report('storage-written', { ours: written, ok: isWithin(written, 3) });
}

async function measureSpeed(
  context: BenchContext,
  cluster: BundleCluster,
  plain: Figure,
): Promise<Server> {
  context.say('PostgreSQL with rsync');
  const rsync = await underLoad(context, await start(cluster, 'rsync', 5441));
  await cluster.json(0, ['service', 'stop', 'db-rsync', '--wait']);
  await untilReplicated(cluster, 'rsync');

  context.say('PostgreSQL with snapshots');
  const server = await start(cluster, 'snapshots', 5442);
  const ours = await underLoad(context, server);
  context.report('storage-latency', {
    ours,
    peers: { 'a plain volume': plain, rsync },
    ok: isWithin(ours, 100, 'p99'),
  });
  return server;
}

const run = [
  'docker',
  'run',
  '-d',
  '--name',
  'plain',
  '--stop-signal',
  'SIGINT',
  '--network',
  'host',
];
const plainOptions = [...settings, `PGPORT=${plainPort}`].flatMap((one) => ['-e', one]);

export async function startPlain(client: LocalHost, host: LocalHost): Promise<Server> {
  await host.mustExec([...run, ...plainOptions, image]);
  const server = { client, address: host.ip, port: plainPort };
  await initialize(server);
  return server;
}

async function measurePlain(context: BenchContext, cluster: BundleCluster) {
  const [client, primary, standby] = cluster.bed.hosts as [LocalHost, LocalHost, LocalHost];
  const server = await startPlain(client, primary);
  const loaded = context.wants('storage-latency') ? await underLoad(context, server) : null;
  const restarts = [];
  for (let round = 0; round < 3; round++)
    restarts.push(
      await outageOf(server, () =>
        primary.mustExec('docker restart -t 60 plain', { timeoutMs: 90_000 }),
      ),
    );
  if (!context.wants('storage-lost')) {
    await primary.mustExec('docker rm -fv plain');
    return { loaded, restart: figureOf(restarts), lost: figureOf([]) };
  }

  const allow = 'echo host replication all all trust >>$PGDATA/pg_hba.conf';
  await primary.mustExec(['docker', 'exec', 'plain', 'sh', '-c', allow]);
  await sql(server, 'select pg_reload_conf()');
  const follow = `pg_basebackup -h ${primary.ip} -U postgres -D $PGDATA -R -c fast && exec docker-entrypoint.sh postgres`;
  await standby.mustExec([...run, ...plainOptions, image, 'sh', '-c', follow]);
  const replica = { ...server, address: standby.ip };
  await untilAnswers(replica);
  const load = await steadyLoad(server);
  await measureFor(10_000);
  const cutMs = Date.now();
  await primary.powerCut();
  await load.signal('KILL');
  await sql(replica, 'select pg_promote()');
  const lost = await lostSeconds(replica, cutMs);
  await standby.mustExec('docker rm -fv plain');
  await cluster.powerOn(primary.index);
  await primary.mustExec('docker rm -fv plain');
  await cluster.waitReady(3);
  return { loaded, restart: figureOf(restarts), lost: figureOf([lost]) };
}

export async function start(cluster: BundleCluster, method: string, port: number): Promise<Server> {
  await cluster.mustApply(1, fileOf(method, port), ['--source', method, '--wait']);
  const client = cluster.bed.host(0);
  const server = { client, address: client.ip, port };
  await initialize(server);
  await untilReplicated(cluster, method);
  return server;
}

async function initialize(server: Server): Promise<void> {
  await untilAnswers(server);
  await pgbench(server, ['-i', '-q', '-s', '20']);
  await sql(server, 'checkpoint');
}

/** Measures latency at 200 transactions per second, including the time that a transaction was queued. */
async function underLoad(context: BenchContext, server: Server): Promise<Figure> {
  const seconds = `${context.pick(60, 20)}`;
  await pgbench(server, [
    '-n',
    '-c',
    '8',
    '-R',
    '200',
    '-T',
    seconds,
    '-l',
    '--log-prefix',
    '/run/latency',
  ]);
  const log = await server.client.mustExec('cut -d" " -f3 /run/latency.*; rm /run/latency.*');
  await sql(server, 'checkpoint');
  return figureOf(
    log
      .trim()
      .split('\n')
      .map((micros) => Number(micros) / 1_000),
  );
}

export async function move(cluster: BundleCluster, server: Server): Promise<number> {
  await untilReplicated(cluster, 'snapshots');
  return await outageOf(server, () => cluster.json(0, ['lease', 'switch', 'snapshots', '--yes']));
}

/**
 * Returns the seconds from the last commit before `interrupt` until the server responds again. Throws if a commit is
 * lost.
 */
async function outageOf(server: Server, interrupt: () => Promise<unknown>): Promise<number> {
  const count = async (): Promise<number> =>
    Number(await sql(server, 'select count(*) from pgbench_history'));
  const [before, started] = [await count(), await sql(server, 'select pg_postmaster_start_time()')];
  const load = await steadyLoad(server);
  await measureFor(10_000);
  const interrupted = interrupt();
  await Promise.race([load.exited, interrupted.then(() => load.exited)]);
  await untilAnswers(server, started);
  const answeredMs = Date.now();
  await interrupted;
  const acknowledged = Number(/actually processed: (\d+)/.exec(load.log())?.[1]);
  if (!((await count()) >= before + acknowledged))
    throw new Error(`commits were lost: ${load.log()}`);
  return await lostSeconds(server, answeredMs);
}

export async function powerCut(cluster: BundleCluster, server: Server, afterMs = 60_000) {
  await untilReplicated(cluster, 'snapshots');
  const primary = await primaryOf(cluster, 'snapshots');
  const standby = cluster.bed.host(3 - primary.index);
  const started = await sql(server, 'select pg_postmaster_start_time()');
  const counters = async () =>
    [await poolBytesWritten(standby), await receivedBytes(standby)] as const;
  const before = await counters();
  const load = await steadyLoad(server);
  await measureFor(afterMs + Math.random() * 1_000);
  const after = await counters();
  const cutMs = Date.now();
  const cut = primary.powerCut();
  await load.signal('KILL');
  await untilAnswers(server, started);
  const outage = (Date.now() - cutMs) / 1_000;
  await cut;
  const lost = await lostSeconds(server, cutMs);
  await cluster.powerOn(primary.index);
  return { lost, outage, written: (after[0] - before[0]) / (after[1] - before[1]) };
}

/** Returns the seconds between the server's last transaction and `untilMs`. All hosts share one clock. */
async function lostSeconds(server: Server, untilMs: number): Promise<number> {
  const last = await sql(server, 'select extract(epoch from max(mtime)) from pgbench_history');
  return Math.max(0, untilMs / 1_000 - Number(last));
}

function steadyLoad({ client, address, port }: Server): Promise<HostProcess> {
  const options = ['-n', '-c', '8', '-R', '200', '-T', '600'];
  return client.spawn(['pgbench', '-h', address, '-p', `${port}`, ...options], { env });
}

/** Waits until the server responds. A server whose start time is `notStarted` does not count. */
async function untilAnswers(server: Server, notStarted = ''): Promise<void> {
  // Let attempts overlap, because a connection to a dead host hangs.
  let hasAnswered = false;
  const attempt = async (): Promise<void> => {
    const answer = await sql(server, 'select pg_postmaster_start_time()').catch(() => notStarted);
    hasAnswered ||= answer !== notStarted;
  };
  const check = (): boolean => (void attempt(), hasAnswered);
  await eventually(check, { withinMs: 120_000, everyMs: 150, what: 'the database responds' });
}

async function sql({ client, address, port }: Server, text: string): Promise<string> {
  const command = [`${binaries}/psql`, '-h', address, '-p', `${port}`, '-XAtc', text];
  return (await client.mustExec(command, { env, timeoutMs: 120_000 })).trim();
}

function pgbench({ client, address, port }: Server, options: readonly string[]): Promise<string> {
  const command = ['pgbench', '-h', address, '-p', `${port}`, ...options];
  return client.mustExec(command, { env, timeoutMs: 300_000 });
}
