/** A project under real Docker Compose: Traefik, a web application, and PostgreSQL with 2 GB of data. */
import type { LocalHost } from '../../bootstrap/local-cluster/local-host.ts';
import { eventually } from '../await.ts';
import { condaProgram } from './cached-files.ts';
import { importImage } from './debian-image.ts';
import { installCompose } from './docker-compose.ts';
import { dynamicLoader, makeImage } from './image.ts';
import { postgresImage } from './postgres-image.ts';

const compose = `services:
  proxy:
    image: traefik:3
    restart: always
    command: [--providers.docker, --providers.docker.exposedbydefault=false, '--entrypoints.web.address=:80']
    ports: ['80:80']
    volumes: ['/var/run/docker.sock:/var/run/docker.sock:ro']
  web:
    image: postgres:15
    restart: always
    command: [perl, /app.pl]
    depends_on: [db]
    environment: { PGHOST: db, PGUSER: shop, PGPASSWORD: '\${DB_PASSWORD}', PGCONNECT_TIMEOUT: '2' }
    volumes: ['./app.pl:/app.pl:ro']
    labels:
      - traefik.enable=true
      - traefik.http.routers.shop.rule=Host(\`shop.test\`)
      - traefik.http.routers.shop.entrypoints=web
      - traefik.http.services.shop.loadbalancer.server.port=3000
  db:
    image: postgres:15
    restart: always
    stop_signal: SIGINT
    environment: { POSTGRES_USER: shop, POSTGRES_PASSWORD: '\${DB_PASSWORD}', POSTGRES_INITDB_ARGS: --data-checksums }
    volumes: ['data:/var/lib/postgresql/data']
volumes: { data: }
`;

/** Each request stores its number, and changes a random row of the large table. */
const application = String.raw`use IO::Socket::INET;
$SIG{TERM} = sub { exit }; $SIG{PIPE} = 'IGNORE';
my $server = IO::Socket::INET->new(LocalPort => 3000, Listen => 50, ReuseAddr => 1);
while (my $client = $server->accept) {
  my ($id) = <$client> =~ m{^GET /(\d+)} or next;
  while (<$client>) { last if /^\s*$/ }
  my $row = int rand 13_000_000;
  my $failed = system 'psql', '-Xqc', "INSERT INTO orders VALUES ($id); UPDATE pgbench_accounts SET abalance = $id WHERE aid = $row";
  print $client 'HTTP/1.0 ', $failed ? 500 : 200, " -\r\nContent-Length: 0\r\n\r\n";
}`;

const client = String.raw`for id in $(seq 100000); do
  curl -fsm 5 -H 'Host: shop.test' "127.0.0.1/$id" && date "+$id %s%3N"; sleep 0.1; done`;

export async function startShop(host: LocalHost) {
  const traefik = await condaProgram('traefik');
  await installCompose(host);
  await importImage(host, postgresImage, 'postgres:15');
  await makeImage(host, 'traefik:3', {
    programs: [traefik, dynamicLoader],
    changes: [`ENTRYPOINT ["${traefik}"]`],
  });
  host.writeFile('/root/shop/compose.yaml', compose);
  host.writeFile('/root/shop/app.pl', application);
  host.writeFile('/root/shop/.env', 'DB_PASSWORD=copper-wren-17\n');
  const run = (line: string) =>
    host.mustExec(`cd /root/shop; ${line} 2>&1`, { timeoutMs: 600_000 });
  await run('docker compose up -d');
  await eventually(
    () => run("docker compose exec -T web psql -Xc 'CREATE TABLE orders (id int)'"),
    { withinMs: 60_000 },
  );
  await run("docker compose exec -T web sh -c 'pgbench -qi -I dtGp -s 135 && psql -Xc CHECKPOINT'");
  const writer = await host.spawn(['sh', '-c', client], { label: 'writer' });
  const acknowledged = () =>
    [...writer.log().matchAll(/^(\d+) (\d+)\n/gm)].map(([, id, at]) => ({
      id: id!,
      atMs: Number(at),
    }));
  const untilWriting = async (): Promise<void> => {
    const before = acknowledged().length;
    await eventually(() => acknowledged().length > before + 10, {
      withinMs: 120_000,
      what: 'the client writes',
    });
  };
  await untilWriting();
  return {
    run,
    writer,
    acknowledged,
    /** Runs a command, and returns the longest time between two acknowledged writes, in seconds. */
    async outageOf(line: string): Promise<number> {
      const from = acknowledged().length - 1;
      await run(line);
      await untilWriting();
      const times = acknowledged()
        .slice(from)
        .map(({ atMs }) => atMs);
      return Math.max(...times.slice(1).map((atMs, index) => atMs - times[index]!)) / 1_000;
    },
  };
}
