/**
 * Takes an ordinary Compose project from a one-host staging environment to three hosts, under requests that read and
 * write: nginx, three replicas of an application, a migration and PostgreSQL.
 */
import { afterAll, beforeAll, expect, it } from 'vitest';
import { eventually } from '../await.ts';
import { TestCluster } from '../testbed/cluster.ts';
import { serverDir } from '../testbed/database.ts';
import { importImage } from '../testbed/debian-image.ts';
import { makeImage } from '../testbed/image.ts';
import { nginxImage } from '../testbed/nginx-image.ts';
import { postgresImage } from '../testbed/postgres-image.ts';
import { untilReplicated } from '../testbed/replicas.ts';
import { requestLoop, type RequestLoop, type Sample } from '../testbed/request-loop.ts';

const staging = 3;
const file = '/root/shop/compose.yaml';
const compose = (version: number): string => `
x-app: &app
  image: demo/shop:${version}
  environment: { PGHOST: db, PGUSER: postgres, PGPASSWORD: shop }
services:
  proxy:
    image: nginx:1.27
    restart: always
    ports: ['8080:80']
    volumes: ['./nginx.conf:/etc/nginx/nginx.conf:ro']
    depends_on: [app]
  app:
    <<: *app
    restart: always
    deploy: { replicas: 3 }
    healthcheck: { test: [CMD, wget, -qO-, 'http://localhost/version'], interval: 5s }
    depends_on:
      db: { condition: service_healthy }
      migrate: { condition: service_completed_successfully }
  migrate:
    <<: *app
    command: [migrate]
    depends_on:
      db: { condition: service_healthy }
  db:
    image: postgres:15
    restart: always
    stop_signal: SIGINT # the public image declares this
    environment: { POSTGRES_PASSWORD: shop }
    healthcheck: { test: [CMD, pg_isready, -h, localhost], interval: 5s, retries: 30 }
    volumes: ['data:/var/lib/postgresql/data']
volumes:
  data:
`;
/** Without a resolver, nginx looks up `app` only when it starts. */
const nginxConf = `
events {}
http { server { listen 80; location / { proxy_pass http://app/cgi-bin/visit; } } }`;

/** The second migration lasts as long as the table `hold` exists, and the second version needs its column. */
const migrations = [
  'psql -c "CREATE TABLE IF NOT EXISTS visits (id serial)"',
  'while psql -c "TABLE hold"; do sleep 1; done; psql -c "ALTER TABLE visits ADD note text"',
];
const visits = ['DEFAULT VALUES', "(note) VALUES ('new')"];

/** How long routes may take to follow the database after it has started on another host. */
const rerouteMs = 4_000;
const patiently = { withinMs: 90_000, everyMs: 500 };
const long = 600_000;

let cluster: TestCluster;

function buildApp(version: 1 | 2): Promise<string> {
  const psql = `${serverDir()}/bin/psql`;
  const sql = `INSERT INTO visits ${visits[version - 1]} RETURNING id, (SELECT count(*) FROM visits)`;
  return makeImage(cluster.bed.host(staging), `demo/shop:${version}`, {
    programs: [psql],
    files: {
      '/bin/psql': `#!/bin/sh\nexec ${psql} -qtA "$@"\n`,
      '/bin/migrate': `#!/bin/sh\n${migrations[version - 1]}\n`,
      '/www/version': `${version}`,
      '/www/cgi-bin/visit': `#!/bin/sh
row=$(psql -c "${sql}") || { printf 'Status: 503\\r\\n\\r\\n'; exit; }
printf '\\r\\n%s' "v${version} $(hostname) \${row%|*}"`,
    },
    command: ['sh', '-c', 'trap exit TERM; httpd -f -h /www & wait'],
  });
}

async function stage(version: 1 | 2): Promise<void> {
  await buildApp(version);
  cluster.bed.host(staging).writeFile(file, compose(version));
  await cluster.json(staging, ['apply', '-f', file, '--wait'], long);
}

beforeAll(async () => {
  cluster = await TestCluster.create({
    hosts: 4,
    envs: ['prod', 'prod', 'prod', 'staging'],
    roles: [['main'], ['main'], ['main'], ['main']],
  });
  const host = cluster.bed.host(staging);
  for (const index of [1, 2, staging]) await cluster.login(index);
  await nginxImage(host, 'nginx:1.27');
  await importImage(host, postgresImage, 'postgres:15');
  host.writeFile('/root/shop/nginx.conf', nginxConf);
  await stage(1);
}, 1_500_000);

afterAll(() => cluster?.destroy());

async function query(through: number, sql: string): Promise<string> {
  const command = ['trellis', 'exec', 'shop-db', '--', 'psql', '-U', 'postgres', '-qtAc', sql];
  return (await cluster.bed.host(through).mustExec(command)).trim();
}

/** Waits until `count` replicas of this version, and no others, have answered the last requests. */
async function untilServedBy(loop: RequestLoop, count: number, version: string): Promise<void> {
  const sinceMs = Date.now();
  const isServed = (): boolean => {
    const samples = loop.peek().samples.filter(({ atMs }) => atMs > sinceMs);
    const last = samples.slice(-8 * count).map(({ answer }) => answer.split(' '));
    expect(last).toHaveLength(8 * count);
    expect([...new Set(last.map(([one]) => one))]).toEqual([version]);
    expect(new Set(last.map(([, replica]) => replica)).size).toBe(count);
    return true;
  };
  await eventually(isServed, { ...patiently, what: `${count} replicas of ${version}` });
}

/** Sends requests through a host while `work` runs. */
async function underRequests(
  through: number,
  work: (loop: RequestLoop) => Promise<void>,
): Promise<readonly Sample[]> {
  const url = `http://${cluster.bed.host(through).ip}:8080/`;
  const options = { url, everyMs: 250, timeoutMs: 20_000 };
  const loop = await requestLoop(cluster.bed.host(staging), options);
  try {
    await eventually(() => loop.peek().ok > 0, patiently);
    await work(loop);
  } finally {
    await loop.stop();
  }
  const { samples, failed, longestGapMs } = loop.peek();
  const slowestMs = Math.max(...samples.map(({ tookMs }) => tookMs));
  console.log({ requests: samples.length, failed, longestGapMs, slowestMs });
  return samples;
}

const failures = (samples: readonly Sample[]): Sample[] => samples.filter(({ isOk }) => !isOk);

/** Returns the acknowledged writes that the database does not have. */
async function missing(through: number, samples: readonly Sample[]): Promise<Sample[]> {
  const ids = (await query(through, 'SELECT id FROM visits')).split('\n');
  return samples.filter(({ isOk, answer }) => isOk && !ids.includes(answer.split(' ')[2] ?? ''));
}

async function databaseHost(): Promise<number> {
  const [holder] = await cluster.holders('storage shop');
  return holder?.index ?? -1;
}

/** Returns the failed requests that were sent after the database had started again. */
async function failuresAfterRestart(through: number, samples: readonly Sample[]) {
  const started = await query(through, 'SELECT extract(epoch FROM pg_postmaster_start_time())');
  return failures(samples).filter(({ atMs }) => atMs > Number(started) * 1_000 + rerouteMs);
}

it(
  'a project from a one-host environment runs its replicas on three hosts',
  async () => {
    cluster.bed.host(0).writeFile('/root/password', 'shop');
    for (const secret of ['app.PGPASSWORD', 'migrate.PGPASSWORD', 'db.POSTGRES_PASSWORD'])
      await cluster.json(0, ['secret', 'put', `shop.${secret}`, '/root/password']);
    await cluster.json(0, ['promote', '--yes', '--wait'], long);
    const hosts = (await cluster.ps(0, 'shop-app')).map(({ host }) => host);
    expect(hosts.toSorted()).toEqual(['h1', 'h2', 'h3']);
    expect(failures(await underRequests(1, (loop) => untilServedBy(loop, 3, 'v1')))).toEqual([]);
  },
  long,
);

it(
  'scaling loses no request',
  async () => {
    const samples = await underRequests(2, async (loop) => {
      for (const count of [5, 2, 3]) {
        await cluster.json(0, ['service', 'scale', 'shop-app', `${count}`, '--wait', '--yes']);
        await untilServedBy(loop, count, 'v1');
      }
    });
    expect(failures(samples)).toEqual([]);
  },
  long,
);

it(
  'an update waits for a slow migration on every host, and loses no request',
  async () => {
    await stage(2);
    await query(0, 'CREATE TABLE hold ()');
    const samples = await underRequests(1, async (loop) => {
      const promotion = cluster.json(0, ['promote', '--yes', '--wait'], long);
      const isMigrating = async (): Promise<boolean> =>
        (await cluster.ps(0, 'shop-migrate')).some(({ state }) => state === 'running');
      await eventually(isMigrating, patiently);
      for (let round = 0; round < 4; round++) await untilServedBy(loop, 3, 'v1');
      await query(0, 'DROP TABLE hold');
      await promotion;
      await untilServedBy(loop, 3, 'v2');
    });
    expect(failures(samples)).toEqual([]);
    expect(await missing(0, samples)).toEqual([]);
  },
  long,
);

it(
  'a move loses no write, and requests only while the database is down',
  async () => {
    const to = ((await databaseHost()) + 1) % 3;
    const through = (to + 1) % 3;
    const samples = await underRequests(through, async (loop) => {
      await cluster.json(0, ['project', 'move', 'shop', `h${to + 1}`, '--yes']);
      await untilServedBy(loop, 3, 'v2');
    });
    expect(await databaseHost()).toBe(to);
    expect(await failuresAfterRestart(through, samples)).toEqual([]);
    expect(await missing(through, samples)).toEqual([]);
  },
  long,
);

it.each([0, 1, 2])(
  'the site survives a power cut of host %i',
  async (index) => {
    const through = (index + 1) % 3;
    await untilReplicated(cluster, through);
    const hadDatabase = (await databaseHost()) === index;
    const cut = { fromMs: 0, untilMs: 0 };
    const samples = await underRequests(through, async (loop) => {
      await untilServedBy(loop, 3, 'v2');
      cut.fromMs = Date.now();
      await cluster.bed.host(index).powerCut();
      cut.untilMs = Date.now();
      await untilServedBy(loop, 3, 'v2');
      await cluster.powerOn(index);
      await cluster.waitReady(3);
      await untilServedBy(loop, 3, 'v2');
    });
    // A request that the host was handling at the moment of the cut cannot be answered.
    const wasInProgress = ({ atMs }: Sample): boolean =>
      atMs > cut.fromMs - 250 && atMs < cut.untilMs;
    const lost = hadDatabase ? await failuresAfterRestart(through, samples) : failures(samples);
    expect(lost.filter((one) => !wasInProgress(one))).toEqual([]);
    const isWithinLag = ({ atMs }: Sample): boolean =>
      hadDatabase && atMs > cut.fromMs - 11_000 && atMs < cut.untilMs;
    expect((await missing(through, samples)).filter((one) => !isWithinLag(one))).toEqual([]);
  },
  long,
);
