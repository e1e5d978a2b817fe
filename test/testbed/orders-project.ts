/** A Compose project with PostgreSQL and a migration, and pgbench as its client. */
import { readdirSync } from 'node:fs';
import type { LocalHost } from '../../bootstrap/local-cluster/local-host.ts';

export const ordersPassword = 'marble-otter-5';

export const firstMigration =
  'CREATE TABLE IF NOT EXISTS orders (id int, email text); CREATE TABLE IF NOT EXISTS archive AS SELECT generate_series(1, 1000) AS id';

export function ordersServices(migration: string): Record<string, object> {
  const password = '${DB_PASSWORD}';
  return {
    db: {
      image: 'postgres:15',
      restart: 'always',
      environment: { POSTGRES_PASSWORD: password },
      ports: ['5432:5432'],
      volumes: ['data:/var/lib/postgresql/data'],
      healthcheck: { test: ['CMD', 'pg_isready', '-h', '127.0.0.1'], interval: '1s', retries: 120 },
      'x-trellis': {
        update: { verify: ['psql', '-U', 'postgres', '-c', 'SELECT count(*) FROM archive'] },
      },
    },
    migrate: {
      image: 'postgres:15',
      restart: 'no',
      environment: { PGPASSWORD: password },
      command: ['psql', '-h', 'db', '-U', 'postgres', '-v', 'ON_ERROR_STOP=1', '-c', migration],
      depends_on: { db: { condition: 'service_healthy' } },
    },
  };
}

/** Returns the start of a shell command that runs one of this machine's PostgreSQL clients. */
export function postgresClient(program: string, server: LocalHost): string {
  const [version] = readdirSync('/usr/lib/postgresql');
  return `PGCONNECT_TIMEOUT=1 PGDATABASE=postgres PGPASSWORD=${ordersPassword} /usr/lib/postgresql/${version}/bin/${program} -h ${server.ip} -U postgres`;
}

/** A scale of 135 makes 2 GB. */
export const pgbenchInit = 'pgbench -U postgres -iq -I dtGp -s 135 postgres';

/** Runs 50 transactions a second until `work` ends, and returns their latencies in milliseconds. Rejects if one fails. */
export async function underPgbench<T>(
  client: LocalHost,
  server: LocalHost,
  work: () => Promise<T>,
): Promise<{ readonly result: T; readonly latencies: readonly number[] }> {
  const run = `${postgresClient('pgbench', server)} -n -N -c 4 -R 50 -T 2 -l`;
  await client.mustExec('rm -rf /root/load; mkdir -p /root/load');
  const load = client.exec(`cd /root/load; until [ -e stop ]; do ${run} || exit 1; done`, {
    timeoutMs: 900_000,
  });
  const result = await work().finally(() => client.writeFile('/root/load/stop', ''));
  const { code, stderr } = await load;
  if (code !== 0) throw new Error(`a transaction has failed: ${stderr}`);
  const log = await client.mustExec('cat /root/load/pgbench_log.*');
  return {
    result,
    latencies: log
      .trim()
      .split('\n')
      .map((line) => Number(line.split(' ')[2]) / 1_000),
  };
}
