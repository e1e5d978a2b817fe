/**
 * Does to a standby what administrators and packages do to a server, and then cuts the primary's power. Two servers with
 * systemd and a witness run PostgreSQL behind a site, under writes. The tests share them, and the roles swap each time.
 */
import { cpSync } from 'node:fs';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import type { Protection } from '../../daemon/answers/protection.ts';
import type { StatusAnswer } from '../../daemon/answers/overview.ts';
import { eventually } from '../await.ts';
import { SoakHost } from '../soak/host.ts';
import { cached } from '../testbed/cached-files.ts';
import { importImage } from '../testbed/debian-image.ts';
import { postgresImage } from '../testbed/postgres-image.ts';
import { SystemdCluster } from '../testbed/systemd-cluster.ts';

const compose = `services:
  db:
    image: postgres:15
    restart: always
    stop_signal: SIGINT
    environment: { POSTGRES_PASSWORD_FILE: /run/secrets/password }
    secrets: [password]
    volumes: ['data:/var/lib/postgresql/data']
    ports: ['127.0.0.1:15432:5432']
  web:
    image: postgres:15
    restart: always
    command: perl /server.pl
    secrets: [password]
    volumes: ['./server.pl:/server.pl:ro']
    depends_on: [db]
volumes: { data: }
secrets: { password: { file: ./password } }
x-trellis:
  sites: { 'http://shop.test': { service: web, port: 80, tls: 'off' } }
`;

/** A request for /NUMBER inserts that number, and gets all numbers in the table. */
const server = String.raw`use IO::Socket::INET;
$SIG{TERM} = sub { exit };
$SIG{PIPE} = 'IGNORE';
my $listener = IO::Socket::INET->new(LocalPort => 80, Listen => 16, ReuseAddr => 1) or die $!;
while (my $client = $listener->accept) {
  my ($number) = <$client> =~ m{^GET /(\d+) };
  1 while <$client> =~ /\S/;
  my $sql = "create table if not exists written (number integer); insert into written values ($number); table written";
  my $psql = 'PGCONNECT_TIMEOUT=2 PGPASSWORD=$(cat /run/secrets/password) psql -h db -U postgres -Atqc';
  my $rows = $number ? qx($psql '$sql' 2>/dev/null) : '';
  print $client "HTTP/1.0 200 OK\r\n\r\n$rows";
}
`;

const witness = 2;
const withinMinute = { withinMs: 60_000, everyMs: 500 };
const patiently = { withinMs: 180_000, everyMs: 500 };
const long = { timeout: 480_000 };
/** The lag that a replica may have while it counts as in sync, and the interval of its snapshots. */
const lossMsMax = 11_000;

let cluster: SystemdCluster;
let primary = 0;
const standby = (): number => 1 - primary;
let lastNumber = 0;

const run = (index: number, script: string): Promise<string> =>
  cluster.host(index).mustExec(script, { timeoutMs: 150_000 });

/** Writes a number through the site, and returns all numbers in the table, or null if the write was not acknowledged. */
async function request(through: number, number: number): Promise<number[] | null> {
  const url = `http://${cluster.host(through).ip}/${number}`;
  const { stdout } = await cluster.onLan(['curl', '-fsm3', '-H', 'Host: shop.test', url]);
  const rows = stdout.trim().split('\n').map(Number);
  return rows.includes(number) ? rows : null;
}

/** Writes through the primary until `action` has ended, and returns the acknowledged writes. */
async function writeDuring(action: () => Promise<void>) {
  const acknowledged: { number: number; atMs: number }[] = [];
  const through = primary;
  let isDone = false;
  const write = async (): Promise<boolean> => {
    const number = ++lastNumber;
    if ((await request(through, number)) !== null) acknowledged.push({ number, atMs: Date.now() });
    return isDone;
  };
  const writing = eventually(write, { withinMs: long.timeout, everyMs: 300 });
  try {
    await eventually(() => acknowledged.length >= 3, patiently);
    await action();
  } finally {
    isDone = true;
    await writing;
  }
  return acknowledged;
}

async function verdict(): Promise<Protection | undefined> {
  return (await cluster.ask<StatusAnswer>(witness, 'cluster/status')).protection?.[0];
}

function verdictBecomes(state: Protection['state'], wait = patiently): Promise<Protection> {
  return eventually(async () => {
    const now = await verdict();
    if (now?.state !== state) throw new Error(JSON.stringify(now));
    return now;
  }, wait);
}

/** Applies a fault to the standby, cuts the primary once the project is called protected, and expects a failover. */
async function expectFailoverAfter(fault: (host: number) => Promise<unknown>): Promise<void> {
  const [lost, survivor] = [primary, standby()];
  let cutMs = 0;
  const acknowledged = await writeDuring(async () => {
    await verdictBecomes('protected');
    await fault(survivor);
    await verdictBecomes('protected');
    cutMs = Date.now();
    await cluster.host(lost).powerCut();
  });
  primary = survivor;
  try {
    const rows = await eventually(() => request(survivor, ++lastNumber), {
      ...withinMinute,
      what: 'the site accepts a write on the standby',
    });
    const missing = acknowledged.filter(({ number }) => !rows.includes(number));
    expect(missing.filter(({ atMs }) => atMs < cutMs - lossMsMax)).toEqual([]);
  } finally {
    await cluster.powerOn(lost);
  }
}

beforeAll(async () => {
  cluster = await SystemdCluster.install({ hosts: 2, spareHosts: 1, hostClass: SoakHost });
  const { command } = await cluster.json<{ command: string }>(0, ['invite', '--witness']);
  await run(witness, command);
  await cluster.waitVoters(3);
  const host = cluster.host(0);
  await importImage(host, postgresImage, 'postgres:15');
  host.writeFile('/root/shop/server.pl', server);
  host.writeFile('/root/shop/compose.yaml', compose);
  host.writeFile('/root/shop/password', 'open sesame');
  await cluster.json(
    0,
    ['apply', '-f', '/root/shop', '--init-on', 'h1', '--wait', '--yes'],
    300_000,
  );
}, 20 * 60_000);

afterAll(() => cluster?.destroy());

describe('a project fails over to a standby', long, () => {
  test('whose Docker was restarted', () =>
    expectFailoverAfter((host) => run(host, 'systemctl restart docker')));

  test('on which everything was pruned, after the project had run there', () =>
    expectFailoverAfter(async (host) => {
      expect(await run(host, 'docker system prune -af --volumes')).toContain('Deleted Images');
      // The standby must either have repaired itself, or have said that it is not ready.
      const containers = 'docker ps -aq --filter label=trellis.service | wc -l';
      await eventually(
        async () =>
          (await verdict())?.state !== 'protected' || (await run(host, containers)).trim() === '2',
        withinMinute,
      );
    }));

  test('whose Docker packages were reinstalled', () =>
    expectFailoverAfter(async (host) => {
      const download = 'mkdir "$1"; cd "$1"; apt-get download -qq docker.io containerd';
      const packages = await cached('docker-packages', download);
      cpSync(packages, `${cluster.host(host).rootPath}/root/packages`, { recursive: true });
      await run(host, 'DEBIAN_FRONTEND=noninteractive dpkg -i /root/packages/*.deb');
    }));

  test('that was rebooted', () => expectFailoverAfter((host) => cluster.reboot(host)));

  test('whose secret file was removed', () =>
    expectFailoverAfter(async (host) => {
      const files = 'find /run/trellis/secrets -type f | sort';
      const removed = await run(host, files);
      await run(host, `${files} | xargs rm`);
      expect(removed).not.toBe('');
      await eventually(async () => (await run(host, files)) === removed, withinMinute);
    }));
});

describe('status says within a minute that a project is not protected', long, () => {
  test("while a foreign container has the project's port, and its remedy works", () =>
    expectFailoverAfter(async (host) => {
      await run(
        host,
        'docker run -d --name foreign -p 127.0.0.1:15432:80 $(docker ps -a --filter label=trellis.service=shop-web --format {{.Image}}) sleep infinity',
      );
      const [reason] = (await verdictBecomes('unprotected', withinMinute)).reasons;
      expect(reason?.text).toMatch(/15432.*foreign|foreign.*15432/);
      expect(reason?.remedy).toContain('stop the container');
      await run(host, 'docker rm -f foreign');
    }));

  test("while the standby's disk is full, and freeing space is enough", () =>
    expectFailoverAfter(async (index) => {
      const host = cluster.host(index) as SoakHost;
      await host.fillDisk();
      const [reason] = (await verdictBecomes('unprotected', withinMinute)).reasons;
      await host.freeDisk();
      expect(`${reason?.text}; ${reason?.remedy}`).toMatch(/space|full/);
    }));
});
