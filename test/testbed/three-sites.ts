/** PostgreSQL behind the domain shop.test, written to by a client that knows only the domain. It starts on three hosts in one site. */
import type { HostProcess, LocalHost } from '../../bootstrap/local-cluster/local-host.ts';
import type { Protection } from '../../daemon/answers/protection.ts';
import type { StorageRow } from '../../plugins/storage/operations/storage-answers.ts';
import { eventually } from '../await.ts';
import { startBind, type BindServer } from './bind-server.ts';
import type { TestCluster } from './cluster.ts';
import { importImage } from './debian-image.ts';
import { ExternalMachine } from './external-machine.ts';
import { postgresImage } from './postgres-image.ts';
import { SiteLinks } from './site-links.ts';
import type { ProjectRow } from '../../daemon/answers/project.ts';

export const sites = { north: [0, 1, 2], east: [3, 4], west: [5] } as const;
export type SiteName = keyof typeof sites;
export const siteNames = Object.keys(sites) as readonly SiteName[];

const compose = `x-trellis:
  sites:
    shop.test: { service: web, port: 3000, tls: off }
services:
  web:
    image: postgres:15
    restart: always
    command: [perl, /app.pl]
    expose: [3000]
    depends_on: [db]
    environment: { PGHOST: db, PGUSER: shop, PGPASSWORD: shop, PGCONNECT_TIMEOUT: '2' }
    volumes: ['./app.pl:/app.pl:ro']
  db:
    image: postgres:15
    restart: always
    stop_signal: SIGINT
    environment: { POSTGRES_USER: shop, POSTGRES_PASSWORD: shop, POSTGRES_INITDB_ARGS: --data-checksums }
    volumes: ['data:/var/lib/postgresql/data']
volumes: { data: }
`;

const application = String.raw`use IO::Socket::INET;
$SIG{TERM} = sub { exit }; $SIG{PIPE} = 'IGNORE';
my $server = IO::Socket::INET->new(LocalPort => 3000, Listen => 50, ReuseAddr => 1);
while (my $client = $server->accept) {
  my ($id) = <$client> =~ m{^GET /(\d+)} or next;
  while (<$client>) { last if /^\s*$/ }
  my $failed = system 'psql', '-Xqc', "CREATE TABLE IF NOT EXISTS orders (id int); INSERT INTO orders VALUES ($id)";
  print $client 'HTTP/1.0 ', $failed ? 500 : 200, " -\r\nContent-Length: 0\r\n\r\n";
}`;

/** Writes twice a second. It looks the domain up for every request, so its times include no TTL. */
const client = String.raw`for id in $(seq 100000); do
  sleep 0.5 & [ ! -e /tmp/paused ] && curl -fsm 2 "shop.test/$id" && date "+$id %s%3N"; wait; done`;

const patiently = { withinMs: 240_000, everyMs: 500 };

export interface Write {
  readonly id: string;
  readonly atMs: number;
}

export interface SiteCut {
  /** The time until the client's writes succeed ten times in a row. */
  readonly servedMs: number;
  /** The time until the domain has no address in the site. */
  readonly recordsMs: number;
  /** The age of the oldest acknowledged write that was lost, at the time of the cut. */
  readonly lostMs: number;
}

export class ThreeSites {
  readonly #cluster: TestCluster;
  readonly links: SiteLinks;
  readonly server: BindServer;
  readonly #outside: LocalHost;
  readonly #lost = new Set<string>();
  #writer: HostProcess | null = null;

  private constructor(
    cluster: TestCluster,
    links: SiteLinks,
    server: BindServer,
    outside: LocalHost,
  ) {
    this.#cluster = cluster;
    this.links = links;
    this.server = server;
    this.#outside = outside;
  }

  /** Adds three machines with daemons to a cluster of three hosts, and saves the project in /root/shop on the first. */
  static async around(cluster: TestCluster): Promise<ThreeSites> {
    const { bed } = cluster;
    while (bed.hosts.length < 6) await bed.grow({ engine: true });
    const outside = await ExternalMachine.beside(cluster, { hasDns: false });
    const server = await startBind(cluster, outside);
    await importImage(bed.host(0), postgresImage, 'postgres:15');
    bed.host(0).writeFile('/root/shop/compose.yaml', compose);
    bed.host(0).writeFile('/root/shop/app.pl', application);
    const links = await SiteLinks.create(bed, siteNames, 30);
    for (const site of siteNames) for (const index of sites[site]) await links.place(index, site);
    for (const index of [...sites.east, ...sites.west]) await cluster.startDaemon(index);
    return new ThreeSites(cluster, links, server, outside.host);
  }

  async startClient(): Promise<void> {
    this.#writer = await this.#outside.spawn(['sh', '-c', client], { label: 'writer' });
    await this.#untilServedSince(Date.now());
  }

  async withoutWrites<T>(work: () => Promise<T>): Promise<T> {
    await this.#outside.mustExec('touch /tmp/paused');
    try {
      return await work();
    } finally {
      await this.#outside.mustExec('rm /tmp/paused');
    }
  }

  acknowledged(): readonly Write[] {
    const lines = (this.#writer?.log() ?? '').matchAll(/^(\d+) (\d+)\n/gm);
    return [...lines].map(([, id, at]) => ({ id: id!, atMs: Number(at) }));
  }

  /** Returns the time of the first of ten consecutive writes. */
  #untilServedSince(sinceMs: number): Promise<number> {
    const find = (): number | undefined =>
      this.acknowledged()
        .filter(({ atMs }) => atMs > sinceMs)
        .find(({ id }, index, all) => Number(all[index + 9]?.id) === Number(id) + 9)?.atMs;
    return eventually(find, { ...patiently, what: 'ten writes in a row' });
  }

  async protection(through = 0): Promise<Protection | undefined> {
    return (await this.#cluster.ask<ProjectRow[]>(through, 'project/ls'))[0]?.protection;
  }

  /** Returns the hosts that are online and have a copy, with the primary first. */
  async copies(through = 0): Promise<readonly LocalHost[]> {
    const [row] = await this.#cluster.ask<StorageRow[]>(through, 'storage/ls');
    return ['active', 'replica'].flatMap((wanted) =>
      this.#cluster.bed.hosts.filter(({ name }) =>
        row?.hosts.some(({ host, state }) => host === name && state === wanted),
      ),
    );
  }

  /** Waits until the project survives the loss of any site, with a copy in each and all six addresses in its domain. */
  async untilSpread(): Promise<void> {
    const isSpread = async (): Promise<boolean> => {
      const [verdict, copies] = [await this.protection(), await this.copies()];
      const addresses = await this.server.query('shop.test');
      const covered = siteNames.filter((site) => copies.some((host) => siteOf(host) === site));
      if (
        verdict?.survivesSite &&
        copies.length === 3 &&
        covered.length === 3 &&
        addresses.length === 6
      )
        return true;
      throw new Error(
        JSON.stringify({ verdict, copies: copies.map(({ name }) => name), addresses }),
      );
    };
    await eventually(isSpread, { ...patiently, everyMs: 2_000 });
  }

  /** Moves the project into a site, cuts that site off until the domain answers again, and reconnects it. */
  async cut(site: SiteName): Promise<SiteCut> {
    const { bed } = this.#cluster;
    const copies = await this.copies();
    const primary = copies.find((host) => siteOf(host) === site)!;
    if (primary !== copies[0])
      await this.#cluster.json(0, ['project', 'move', 'shop', primary.name, '--yes']);
    await this.#untilServedSince(Date.now());
    await this.untilSpread();
    const gone = new Set(sites[site].map((index) => bed.host(index).ip));
    await this.links.setConnected(site, false);
    const cutMs = Date.now();
    const isRemoved = async (): Promise<boolean> => {
      const addresses = await this.server.query('shop.test');
      return addresses.length > 0 && !addresses.some((one) => gone.has(one));
    };
    const [recordsMs, servedMs] = await Promise.all([
      eventually(isRemoved, patiently).then(() => Date.now()),
      this.#untilServedSince(cutMs + 500),
    ]);
    const [oldest] = await this.newlyLost(bed.hosts.find((host) => siteOf(host) !== site)!);
    await this.links.setConnected(site, true);
    await this.untilSpread();
    return {
      servedMs: servedMs - cutMs,
      recordsMs: recordsMs - cutMs,
      lostMs: cutMs - (oldest?.atMs ?? cutMs),
    };
  }

  /** Returns the acknowledged writes that the database lacks, except for those that an earlier call returned. */
  async newlyLost(through: LocalHost): Promise<readonly Write[]> {
    await this.#cluster.login(through.index);
    const acknowledged = this.acknowledged();
    const query = [
      'trellis',
      'exec',
      'shop-db',
      '--',
      'psql',
      '-U',
      'shop',
      '-qtAc',
      'TABLE orders',
    ];
    const stored = new Set((await through.mustExec(query)).split('\n'));
    const lost = acknowledged.filter(({ id }) => !stored.has(id) && !this.#lost.has(id));
    for (const { id } of lost) this.#lost.add(id);
    return lost;
  }
}

export function siteOf({ index }: LocalHost): SiteName | undefined {
  return siteNames.find((site) => sites[site].some((one) => one === index));
}
