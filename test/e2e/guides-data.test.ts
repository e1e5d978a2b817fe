/** Runs the guides that move, back up or recover data. */
import { expect, onTestFinished, test, vi } from 'vitest';
import { BackupTargets } from '../testbed/backup-targets.ts';
import { importImage } from '../testbed/debian-image.ts';
import { installCompose } from '../testbed/docker-compose.ts';
import { startGuide } from '../testbed/guide-shell.ts';
import { makeImage } from '../testbed/image.ts';
import { postgresImage } from '../testbed/postgres-image.ts';
import { allowSsh } from '../testbed/ssh-server.ts';

vi.setConfig({ testTimeout: 400_000 });

const shop = `services:
  db: { image: 'demo/db:1', volumes: ['data:/data'] }
volumes: { data: {} }
`;
const siteAndBlog = `apiVersion: trellis/v1
services:
  site: { role: web, image: 'demo/web:1', count: 1 }
  blog: { role: web, image: 'demo/web:1', count: 1 }
`;
const writeOrder = "sh -c 'echo order-17 >/data/orders'";
const readOrders = 'trellis exec shop-db -- cat /data/orders';
const threeHosts = { hosts: 3, roles: [['main'], ['main'], ['main']] };

test('move-in-from-compose', async ({ task }) => {
  const { guide, h1 } = await startGuide(task.name, { hosts: 1 });
  await Promise.all([installCompose(h1), makeImage(h1, 'demo/db:1')]);
  guide.save('compose.yaml', shop);
  await guide.type(`docker compose up -d && docker compose exec db ${writeOrder}`);
  await guide.through('adopt shop');
  await guide.type("trellis exec shop-db -- sh -c 'echo order-18 >>/data/orders'");
  await guide.through('down shop');
  expect(await guide.type('cd /srv/shop; docker compose exec db cat /data/orders')).toContain(
    'order-17\norder-18',
  );
});

test('move-in-from-swarm', async ({ task }) => {
  const { cluster, guide, h1 } = await startGuide(task.name, { hosts: 1 });
  const on = await cluster.bed.grow({ engine: false });
  on.configureEngine({ 'live-restore': false });
  await on.startEngine();
  await allowSsh(h1, [on]);
  const stack = `version: '3.8'
services:
  db:
    image: demo/db:1
    volumes: ['data:/data']
    secrets: [password]
    deploy: { replicas: 1, endpoint_mode: dnsrr, restart_policy: { condition: any } }
volumes: { data: {} }
secrets: { password: { external: true } }`;
  for (const host of [h1, on]) {
    await makeImage(host, 'demo/db:1');
    host.writeFile('/root/shop/stack.yaml', stack);
    host.writeFile('/root/shop/password', 'copper-wren-17');
  }
  await guide.type(
    `docker swarm init --advertise-addr ${on.ip} && docker secret create password password &&
    docker stack deploy --resolve-image never -c stack.yaml shop`,
    { on },
  );
  await guide.type(`docker exec $(docker ps -q) ${writeOrder} && echo written`, {
    on,
    until: 'written',
  });
  await guide.type('trellis secret put password password');
  await guide.through('trellis plan');
  await guide.type('docker stack rm shop', { on });
  await guide.type('docker ps -q | wc -l', { on, until: '0' });
  guide.values['node2'] = on.ip;
  await guide.through('apply');
  expect(await guide.type(`${readOrders} /run/secrets/password`)).toContain(
    'order-17\ncopper-wren-17',
  );
});

test('data-services', async ({ task }) => {
  const { guide, h1 } = await startGuide(task.name, { hosts: 2 });
  await importImage(h1, postgresImage, 'postgres:17');
  await guide.through('import');
  const client = 'image: postgres:17\n    command: [tail, -f, /dev/null]';
  guide.save(
    'compose.yaml',
    `services:\n  web:\n    ${client}\n    ${guide.block('DATABASE_URL')}`,
  );
  await guide.type('trellis apply --wait --watch 0s');
  expect(
    await guide.type(
      `trellis exec shop-web -- sh -c 'psql "$DATABASE_URL" -Atc "SELECT 6 * 7" | cat'`,
    ),
  ).toContain('42');
});

test('back-up-and-restore', async ({ task }) => {
  const { cluster, guide, h1 } = await startGuide(task.name, { hosts: 1 });
  const targets = await BackupTargets.start();
  onTestFinished(() => targets.destroy());
  await targets.connect(cluster.bed);
  await importImage(h1, postgresImage, 'postgres:15');
  const sql = (text: string, until: string | RegExp) =>
    guide.type(`trellis exec shop-db -- psql -U shop -Atc '${text}' | cat`, { until });
  const file = `services:
  db:
    image: postgres:15
    stop_signal: SIGINT
    environment: { POSTGRES_USER: shop, POSTGRES_PASSWORD: copper-wren-17 }
    volumes: ['data:/var/lib/postgresql/data']
volumes: { data: }`;
  guide.save('compose.yaml', file);
  await guide.type('trellis apply --wait --watch 0s');
  await sql('CREATE TABLE orders AS SELECT 4711', 'SELECT 1');

  guide.answers['password'] = 'amber-falcon-93';
  guide.values['s3:https://s3.example.com/backups'] = targets.s3.url;
  guide.values['offsite sftp:backup@backup.example.com:/srv/restic'] = `other ${targets.sftp.url}`;
  guide.save('s3.env', targets.s3.credentials);
  await guide.through('ssh-keygen');
  targets.host.writeFile('/etc/sftp/client.pub', h1.readFile('/root/shop/backup-key.pub'));
  guide.save('compose.yaml', guide.block('x-trellis') + file);
  guide.values['4f2a91c7'] = /\b[\da-f]{8}\b/.exec(await guide.through('backup ls'))![0];
  await sql('DROP TABLE orders', 'DROP TABLE');
  await guide.through('backup restore');
  await sql('TABLE orders', '4711');

  await guide.type('. ./s3.env');
  await guide.through('restic restore');
  expect(h1.readFile('/root/shop/shop/volumes/data/PG_VERSION')).toBe('15\n');
  await guide.through('pg_dump');
  await sql('INSERT INTO orders VALUES (1)', 'INSERT');
  await guide.through('storage snapshot');
  await sql('SELECT count(*) FROM orders', /^1$/m);
  await sql('DROP TABLE orders', 'DROP TABLE');
  await guide.through('storage rollback');
  await sql('TABLE orders', '4711');
  expect(await guide.type('trellis events -n 500')).toMatch(/restored backup.*rolled shop back/s);
});

test('drain-a-host', async ({ task }) => {
  const { cluster, guide, h1 } = await startGuide(task.name, threeHosts);
  await makeImage(h1, 'demo/db:1');
  guide.save('compose.yaml', shop);
  await guide.type('trellis apply --init-on h2 --wait --watch 0s');
  await guide.type(`trellis exec shop-db -- ${writeOrder}`);
  await guide.through('--redundancy', { until: /./ });
  await guide.through('h2 --wait');
  expect(await cluster.containers(1)).toEqual([]);
  await guide.through('project move');
  await guide.type(readOrders, { until: 'order-17' });
  expect(await cluster.containers(1)).toHaveLength(1);

  // Two regular services start on a fourth host, and end up on h3.
  const { index } = await cluster.bed.grow({ engine: true });
  await cluster.startDaemon(index);
  await cluster.admit(index, ['web']);
  await cluster.waitReady(4, [0]);
  await makeImage(h1, 'demo/web:1');
  await cluster.mustApply(0, siteAndBlog, ['--wait', '--watch', '0s']);
  await guide.type('trellis role add web --host h3');
  guide.values['shop-1'] = 'site-0';
  await guide.through('service move');
  expect(await cluster.containers(2)).toContainEqual(expect.stringContaining('site'));
  await guide.through('host remove');
  expect(await cluster.containers(2)).toHaveLength(2);
});

test('recover-quorum', async ({ task }) => {
  const { cluster, guide, h1, h2, h3 } = await startGuide(task.name, {
    ...threeHosts,
    daemonEnv: {},
  });
  await makeImage(h1, 'demo/db:1');
  await cluster.waitVoters(3);
  guide.save('compose.yaml', shop);
  await guide.type('trellis apply --init-on h2 --wait --watch 0s');
  await guide.type(`trellis exec shop-db -- ${writeOrder}`);
  await guide.type('trellis storage snapshot shop saved');
  await guide.type('trellis storage snapshots shop', { until: /saved.*h1/ });
  await Promise.all([h2.powerCut(), h3.powerCut()]);
  guide.answers['environment name'] = 'prod';
  guide.answers['"shop-db"'] = 'shop-db';
  await guide.type('trellis host ls', { until: /dead.*\n.*dead/ });
  expect(await guide.through('env show')).toContain('force-voters');
  await guide.through('findings', { exit: 1 });
  await guide.through('force-active');
  await guide.type(readOrders, { until: 'order-17' });
});
