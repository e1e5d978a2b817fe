/**
 * An ordinary Compose project with PostgreSQL, under load from pgbench. The clients are this machine's own PostgreSQL
 * tools, run on the testbed LAN.
 */
import { spawn, type ChildProcessWithoutNullStreams } from 'node:child_process';
import { createInterface } from 'node:readline';
import { mustRun } from '../../bootstrap/local-cluster/run-command.ts';
import { eventually } from '../await.ts';
import { testSize } from '../run/test-size.ts';
import { serverDir } from './database.ts';
import { importImage } from './debian-image.ts';
import { postgresImage } from './postgres-image.ts';
import type { SystemdCluster } from './systemd-cluster.ts';
import type { DatabaseProject } from './write-load.ts';

const compose = `
name: bank
services:
  db:
    image: postgres:15
    restart: always
    stop_signal: SIGINT # the public image declares this
    environment:
      POSTGRES_USER: bank
      POSTGRES_PASSWORD: bank
      POSTGRES_INITDB_ARGS: --data-checksums
    ports: ['5432:5432']
    volumes: ['data:/var/lib/postgresql/data']
volumes:
  data:
`;

const scale = testSize({ quick: 2, full: 2, soak: 20 });
const transactionsPerSecond = testSize({ quick: 50, full: 50, soak: 200 });

/** Clients need timeouts, because a server that has lost power does not close its connections. */
const timeouts = 'connect_timeout=2 keepalives_idle=1 keepalives_interval=1 tcp_user_timeout=2000';

/** Each pgbench transaction adds the same amount to four tables. */
const distinctTotals = `
  SELECT sum(abalance) FROM pgbench_accounts UNION SELECT sum(tbalance) FROM pgbench_tellers UNION
  SELECT sum(bbalance) FROM pgbench_branches UNION SELECT sum(delta) FROM pgbench_history`;

export class BankProject implements DatabaseProject {
  readonly name = 'bank';
  readonly intervalMs = 20;
  readonly #cluster: SystemdCluster;
  readonly #address: () => string;
  #session: { psql: ChildProcessWithoutNullStreams; lines: AsyncIterator<string> } | null = null;
  #pgbench: ChildProcessWithoutNullStreams | null = null;

  /** `address` returns the address of the host whose published port new connections use. */
  constructor(cluster: SystemdCluster, address: () => string) {
    this.#cluster = cluster;
    this.#address = address;
  }

  /** `override` is a second Compose file. */
  async deploy(override = 'services: {}'): Promise<void> {
    const host = this.#cluster.host(0);
    await importImage(host, postgresImage, 'postgres:15');
    host.writeFile('/root/bank/compose.yaml', compose);
    host.writeFile('/root/bank/override.yaml', override);
    const files = ['-f', '/root/bank/compose.yaml', '-f', '/root/bank/override.yaml'];
    // The long timeout covers copying the images to the other hosts.
    const apply = ['apply', ...files, '--wait', '--timeout', '10m'];
    await this.#cluster.json(0, apply, 15 * 60_000);
    await eventually(() => this.#query('SELECT 1'), { withinMs: 120_000, everyMs: 500 });
    await this.#run('pgbench', ['--initialize', '--init-steps=dtGvp', `--scale=${scale}`]);
    await this.#query('CREATE TABLE written (number integer PRIMARY KEY)');
  }

  /** Inserts one row. Also starts pgbench if it is not running, because pgbench exits when it loses its connections. */
  async write(number: number): Promise<boolean> {
    if (this.#session === null) {
      const psql = this.#spawn('psql', ['-XAtq', '--set=ON_ERROR_STOP=1']);
      this.#session = { psql, lines: createInterface(psql.stdout)[Symbol.asyncIterator]() };
    }
    this.#session.psql.stdin.write(`INSERT INTO written VALUES (${number}) RETURNING number;\n`);
    const line = await this.#session.lines.next();
    if (line.done === true) {
      this.#session = null;
      return false;
    }
    if (this.#pgbench?.exitCode !== null) {
      const load = ['--no-vacuum', '--client=4', `--rate=${transactionsPerSecond}`, '--time=3600'];
      this.#pgbench = this.#spawn('pgbench', load);
    }
    return line.value === String(number);
  }

  async stored(): Promise<ReadonlySet<number>> {
    return new Set((await this.#query('SELECT number FROM written')).map(Number));
  }

  async checkIntegrity(): Promise<void> {
    await this.#run('pg_amcheck', ['--install-missing']);
    const totals = await this.#query(distinctTotals);
    if (totals.length !== 1) throw new Error(`pgbench's totals differ: ${totals.join(', ')}`);
  }

  /** Replaces pgbench's history with one row that has the same total, so that the database does not keep growing. */
  async compactHistory(): Promise<void> {
    await this.#query(`LOCK pgbench_history;
      CREATE TEMP TABLE total AS SELECT sum(delta) FROM pgbench_history;
      TRUNCATE pgbench_history;
      INSERT INTO pgbench_history (delta) TABLE total`);
  }

  /** Ends the writer's session, so that its next write uses the current address. */
  reconnect(): void {
    this.#session?.psql.kill();
  }

  disconnect(): void {
    this.#session?.psql.kill();
    this.#pgbench?.kill();
  }

  async #query(sql: string): Promise<string[]> {
    return (await this.#run('psql', ['-XAtq', '--command', sql])).split('\n').slice(0, -1);
  }

  #run(program: string, args: readonly string[]): Promise<string> {
    const [command, ...rest] = this.#command(program, args, '');
    return mustRun(command, rest, { timeoutMs: 300_000 });
  }

  #spawn(program: string, args: readonly string[]): ChildProcessWithoutNullStreams {
    const [command, ...rest] = this.#command(program, args, timeouts);
    const child = spawn(command, rest);
    // Ignore write errors from a client that could not connect and has closed its input. `write` detects this when the
    // output ends.
    child.stdin.on('error', () => undefined);
    return child;
  }

  #command(program: string, args: readonly string[], settings: string): [string, ...string[]] {
    const server = `host=${this.#address()} dbname=bank user=bank password=bank ${settings}`;
    return this.#cluster.lanCommand([`${serverDir()}/bin/${program}`, ...args, server]);
  }
}
