/** Rehearsals, verified backups, looking back and previews, with real PostgreSQL, Git, a registry and restic. */
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { LocalHost } from '../../bootstrap/local-cluster/local-host.ts';
import type { DeploymentRow } from '../../daemon/answers/deployment.ts';
import type { ForkAnswer, ForkRow } from '../../plugins/forks/answers.ts';
import type { GitRow } from '../../plugins/git/answers.ts';
import { eventually } from '../await.ts';
import { browserOn, openPage } from '../testbed/browser.ts';
import { relaxedTimeouts, TestCluster } from '../testbed/cluster.ts';
import { importImage } from '../testbed/debian-image.ts';
import { forgeLogin, startForge } from '../testbed/forge.ts';
import { makeImage } from '../testbed/image.ts';
import * as orders from '../testbed/orders-project.ts';
import { postgresImage } from '../testbed/postgres-image.ts';
import { readBlocks } from '../testbed/guide.ts';

let cluster: TestCluster;
let builder: LocalHost;
let forgeHost: LocalHost;
let forge: Awaited<ReturnType<typeof startForge>>;
const wait = { withinMs: 120_000, everyMs: 500 };

const host = (index: number) => cluster.bed.host(index);
const json = <T>(line: string, index = 0) => cluster.json<T>(index, line.split(' '), 600_000);
const forks = (index = 0) => json<ForkRow[]>('project forks', index);
const latest = async () => (await json<DeploymentRow[]>('project deployments shop'))[0]!;
const indexOf = (name: string) => Number(name.slice(1)) - 1;
const primary = async () =>
  indexOf((await cluster.ps(0, 'shop-db')).find(({ state }) => state === 'running')!.host);

async function output(line: string): Promise<string> {
  const { stdout, stderr } = await cluster.trellis(0, line.split(' '), 600_000);
  return stdout + stderr;
}

async function sql(service: string, query: string, index = 0): Promise<string> {
  const psql = ['exec', service, '--', 'psql', '-U', 'postgres', '-Atc', query];
  const { code, stdout, stderr } = await cluster.trellis(index, psql);
  if (code !== 0) throw new Error(stderr);
  return stdout.trim();
}

const guide = readBlocks('try-on-a-copy').flatMap(({ text }) => text.split('\n'));
const guideLine = (part: string) => guide.find((line) => line.includes(part))!;
const follow = (line: string) => host(0).mustExec(`cd /root; ${line}`, { timeoutMs: 300_000 });

/** The standbys may first have gigabytes to receive. */
const untilProtected = (index: number) =>
  eventually(
    async () => (await cluster.trellis(index, ['status'])).stdout.includes('1 protected'),
    { ...wait, withinMs: 360_000 },
  );

const production = () => host(0).mustExec('trellis exec shop-web -- cat /version /files/format');

/** The server starts only on empty data, or on data of its own format. */
async function publish(format: string): Promise<void> {
  const serve = `[ -e /files/format ] || cp /version /files/format
    cmp /version /files/format || { echo cannot read format $(cat /files/format); exit 1; }
    echo "$GREETING $DB_PASSWORD" > /tmp/index.html; exec httpd -f -h /tmp`;
  const image = `${forge.registry}/web:1.4`;
  await makeImage(builder, image, { files: { '/version': format }, command: ['sh', '-c', serve] });
  await builder.mustExec(`docker push ${image}`);
}

function composeFile(migration: string, environment: object = {}): string {
  const web = {
    image: `${forge.registry}/web:1.4`,
    restart: 'always',
    expose: [80],
    environment: { DB_PASSWORD: '${DB_PASSWORD}', GREETING: 'hello', ...environment },
    volumes: ['files:/files'],
  };
  return JSON.stringify({
    'x-trellis': { backup: { repository: 'disk', schedule: '0 0 29 2 *' } },
    services: { ...orders.ordersServices(migration), web },
    volumes: { data: null, files: null },
  });
}

async function expectNothingLeft(): Promise<void> {
  const leftovers = `docker ps -aq -f name=fork; docker network ls -q -f name=fork; iptables -t mangle -S | grep FORK
    ls -d /var/lib/trellis-pool/mnt/*/fork-* /srv/trellis/.forks /run/trellis/forks/* 2>/dev/null; true`;
  for (const index of [0, 1, 2])
    await eventually(async () => (await host(index).mustExec(leftovers)) === '', wait);
}

beforeAll(async () => {
  cluster = await TestCluster.create({ hosts: 3, engines: true, daemonEnv: relaxedTimeouts });
  await cluster.waitVoters(3);
  builder = await cluster.bed.grow({ engine: true });
  forge = await startForge(cluster.bed);
  forgeHost = cluster.bed.hosts.at(-1)!;
  await publish('1');
  await importImage(host(0), postgresImage, 'postgres:15');
  await json('image push postgres:15');
  await cluster.ask(0, 'secret/put', { name: 'restic', secretValue: 'heron-quartz-81' });
  await json('repository add disk /srv/backups --password-secret restic');
  await json('project grant shop --port 5432 --image postgres');
  await json(`project set-variables shop DB_PASSWORD=${orders.ordersPassword}`);
  await forge.push('shop', { 'compose.yaml': composeFile(orders.firstMigration) });
  host(0).writeFile('/root/login', forgeLogin);
  await json(`git add shop ${forge.httpUrl('shop')} --interval 10s --credentials-file /root/login`);
  await follow(guideLine('project rehearse'));
  await sql(
    'shop-db',
    "INSERT INTO orders VALUES (1, 'a@example.com'), (2, 'a@example.com'), (3, 'c@example.com')",
  );
}, 900_000);

afterAll(() => cluster?.destroy());

describe('forks', { timeout: 600_000 }, () => {
  it('an automatic update whose image cannot read the data never reaches production', async () => {
    await publish('2');
    await json('image auto-update shop');
    const failed = await eventually(async () => {
      const row = await latest();
      return row.trigger === 'image-update' && row;
    }, wait);
    expect(failed).toMatchObject({ state: 'failed', error: expect.stringContaining('rehearsal') });
    expect(await output('project deployments shop --log')).toContain('cannot read format 1');
    expect(await production()).toBe('11');
    expect((await cluster.ps(0, 'shop-web')).map(({ restarts }) => restarts)).not.toContain(1);
    await json('image auto-update shop --off');
    await publish('1');
    await expectNothingLeft();
  });

  it('a backup with a damaged file fails its verification and raises an alert', async () => {
    await json('backup run shop');
    const good = await json<{ backup: string }>('backup verify shop');
    expect(good).toMatchObject({ verifiedAt: expect.any(String), error: null });
    expect(await output('backup ls')).toContain('shop: last verified at');

    await sql('shop-db', 'CHECKPOINT');
    const file = await sql('shop-db', "SELECT pg_relation_filepath('archive')");
    await host(await primary()).mustExec(
      `yes | dd of=/srv/trellis/shop/volumes/data/${file} bs=512 count=1 iflag=fullblock conv=notrunc,fsync`,
    );
    await json('backup run shop');
    await follow(guideLine('--every 7d').replace('7d', '1m'));
    const alertOf = async () =>
      (await json<{ kind: string; text: string }[]>('alert ls', 1)).find(
        ({ kind }) => kind === 'backup-unverified',
      );
    expect((await eventually(alertOf, wait)).text).toContain('invalid page');
    await json('backup verify shop --off');
    await json(`backup verify shop --from ${good.backup}`);
    expect(await output('backup ls')).toContain('the last verification failed');

    await sql('shop-db', 'TRUNCATE archive');
    await json('backup run shop');
    await json('backup verify shop');
    await eventually(async () => (await alertOf()) === undefined, wait);
    await expectNothingLeft();
  });

  it('deleted rows are recovered from a fork of an earlier time', async () => {
    const before = new Date().toISOString();
    await sql('shop-db', 'DELETE FROM orders');
    await sql('shop-db', 'CHECKPOINT');
    // The snapshots that replication needs must have moved on, so that only the recent ones have the rows.
    const later = new Set<string>();
    await eventually(async () => {
      await sql('shop-db', 'INSERT INTO archive VALUES (0); CHECKPOINT');
      const { snapshots } = await json<{ snapshots: { at: string }[] }>('storage snapshots shop');
      for (const { at } of snapshots) if (at > before) later.add(at);
      return later.size > 6;
    }, wait);
    await follow(guideLine('--at 10m').replace('10m', before));
    await follow(guideLine('> orders.sql'));
    await follow(guideLine('< orders.sql'));
    expect(await sql('shop-db', 'SELECT count(*) FROM orders')).toBe('3');
  });

  it("the project's page lists and removes a fork, and shows the last verification", async () => {
    const browser = await browserOn(cluster.bed, builder, [host(0)]);
    try {
      const { page, errors } = await openPage(browser, {
        viewport: { width: 1_400, height: 1_500 },
      });
      await page.goto((await json<{ url: string }>('ui')).url);
      await page.getByRole('navigation').first().waitFor();
      await page.goto(`https://${host(0).ip}:8443/ui/projects/shop/data`);
      await page.getByText('Last verified').waitFor();
      const row = page.getByRole('row').filter({ hasText: 'shop-fork-db' });
      await row.waitFor();
      await row.getByRole('button', { name: 'Remove' }).click();
      await page.getByRole('dialog').getByRole('button', { name: 'Remove' }).click();
      await eventually(async () => (await forks()).length === 0, wait);
      expect(errors).toEqual([]);
    } finally {
      await browser.close();
    }
    await expectNothingLeft();
  });

  it("a branch answers under its subdomain without production's secrets, until it is deleted", async () => {
    await json('project grant shop-preview --image postgres');
    await follow(guideLine('set-variables shop-preview'));
    await follow(`${guideLine('site add')} --tls off --yes`);
    await follow(guideLine('git previews'));
    const push = async (branch: string, environment: object): Promise<void> => {
      forgeHost.writeFile(
        '/srv/work/shop/compose.yaml',
        composeFile(orders.firstMigration, environment),
      );
      await forgeHost.mustExec(
        `cd /srv/work/shop && git -c user.name=test -c user.email=test@example.com commit --allow-empty -qam branch
        git push -qf /srv/git/shop.git HEAD:refs/heads/${branch} && git reset -q --hard HEAD^`,
      );
    };
    const visit = (name: string) =>
      builder.mustExec(`curl -s -m 5 -H 'Host: ${name}.preview.example.com' http://${host(0).ip}/`);
    await push('feature/Cart', { GREETING: 'cart' });
    await push('feature/thief', { GREETING: '{{secret.shop.DB_PASSWORD}}' });
    await push('other', {});
    await eventually(
      async () => (await visit('feature-cart')) === 'cart only-for-previews\n',
      wait,
    );
    await eventually(
      async () => (await sql('shop-feature-cart-db', 'SELECT count(*) FROM orders')) === '0',
      wait,
    );
    const thief = await eventually(
      async () => (await forks()).find(({ branch }) => branch === 'feature/thief'),
      wait,
    );
    expect(thief).toMatchObject({
      state: 'failed',
      services: [],
      reason: expect.stringContaining('shop.DB_PASSWORD'),
    });
    expect((await forks()).map(({ branch }) => branch)).not.toContain('other');
    expect(await visit('www')).not.toContain(orders.ordersPassword);

    await sql('shop-feature-cart-db', 'INSERT INTO orders VALUES (9)');
    await push('feature/Cart', { GREETING: 'again' });
    await eventually(async () => (await visit('feature-cart')).startsWith('again'), wait);
    expect(await sql('shop-feature-cart-db', 'SELECT id FROM orders')).toBe('9');
    expect((await cluster.trellis(0, ['status'])).stdout).toContain(': OK');

    await forgeHost.mustExec('git -C /srv/git/shop.git branch -D feature/Cart feature/thief');
    await eventually(async () => (await forks()).length === 0, wait);
    await eventually(async () => !(await visit('feature-cart')).includes('again'), wait);
    await json('git previews shop --off');
    await expectNothingLeft();
  });

  it('a migration that fails on 2 GB of real rows is stopped without a lost request, and its correction is deployed', async () => {
    const fill = `trellis exec shop-db -- ${orders.pgbenchInit}`;
    await host(0).mustExec(fill, { timeoutMs: 400_000 });
    expect(Number(await sql('shop-db', "SELECT pg_database_size('postgres')"))).toBeGreaterThan(
      2e9,
    );
    await sql('shop-db', 'CHECKPOINT');
    await untilProtected(0);
    const unique = 'CREATE UNIQUE INDEX by_email ON orders (email)';
    const deploy = async (migration: string): Promise<GitRow> => {
      const commit = await forge.push('shop', { 'compose.yaml': composeFile(migration) });
      return await eventually(
        async () => {
          const [row] = await json<GitRow[]>('git ls');
          const isOver =
            row!.state === 'failed'
              ? row!.attemptedCommit === commit
              : row!.state === 'deployed' && row!.commit === commit;
          return isOver && row!;
        },
        { ...wait, withinMs: 300_000 },
      );
    };
    const { result, latencies } = await orders.underPgbench(builder, host(await primary()), () =>
      deploy(unique),
    );
    expect(result.state).toBe('failed');
    expect(latencies.length).toBeGreaterThan(100);
    expect(await output('project deployments shop --log')).toContain(
      'could not create unique index "by_email"',
    );

    const corrected = `DELETE FROM orders WHERE id = 2; ${unique}`;
    const { state } = await deploy(corrected);
    expect({ state, log: await output('project deployments shop --log') }).toMatchObject({
      state: 'deployed',
      log: expect.stringContaining('CREATE INDEX'),
    });
    expect((await latest()).plan[0]).toContain('rehearsed on');
    expect(
      await sql('shop-db', "SELECT count(*) FROM pg_indexes WHERE indexname = 'by_email'"),
    ).toBe('1');
    await expectNothingLeft();
  });

  it('a standby takes over while it runs a fork, and neither gets the writes of the other', async () => {
    await untilProtected(0);
    const { fork } = await json<ForkAnswer>('project fork shop --service db');
    await sql('shop-fork-db', 'DELETE FROM orders');
    const [lost, standby] = [await primary(), indexOf(fork!.host)];
    expect(standby).not.toBe(lost);
    await cluster.login(standby);
    await untilProtected(standby);
    await host(lost).powerCut();
    await eventually(
      async () => (await sql('shop-db', 'SELECT count(*) FROM orders', standby)) === '2',
      wait,
    );
    expect(await sql('shop-fork-db', 'SELECT count(*) FROM orders', standby)).toBe('0');
  });
});
