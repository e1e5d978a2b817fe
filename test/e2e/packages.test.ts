/** Imports a signed Compose file and runs the shipped packages on a real host, and uses them with real clients. */
import { readFileSync } from 'node:fs';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { eventually } from '../await.ts';
import { relaxedTimeouts, TestCluster } from '../testbed/cluster.ts';
import { dataServicesArchive, importDataServices } from '../testbed/data-services-image.ts';
import { makeImage } from '../testbed/image.ts';

const image = 'localhost/data-services';
const shipped = new URL('../../plugins/packages/data-services.yaml', import.meta.url);
/** Each service with a client that logs in with $P and prints 42, and a file that the service must keep in its storage. */
const clients = [
  ['postgres', 'psql "postgres://app:$P@postgres:5432/app" -tc "select 42"', 'PG_VERSION'],
  ['mariadb', 'mariadb -h mariadb -u app -p"$P" app -Ne "select 42"', 'ibdata1'],
  ['redis', 'redis-cli -e -h redis -a "$P" incrby answer 42', 'appendonlydir'],
  [
    'rabbitmq',
    'amqp-declare-queue -u "amqp://app:$P@rabbitmq" -d -q 42',
    'mnesia/rabbit@localhost',
  ],
  [
    'mongodb',
    `python3 -c "import pymongo; print(pymongo.MongoClient('mongodb://app:$P@mongodb').a.b.insert_one({'_id': 42}).inserted_id)"`,
    'WiredTiger',
  ],
] as const;

let cluster: TestCluster;

beforeAll(async () => {
  await dataServicesArchive();
  cluster = await TestCluster.create({
    hosts: 1,
    roles: [['web', 'data-services']],
    daemonEnv: relaxedTimeouts,
  });
  await makeImage(cluster.bed.host(0), 'demo/idle:1', { files: {}, command: ['sleep', '9999'] });
}, 40 * 60_000);

afterAll(() => cluster?.destroy());

const inside = (service: string, script: string) =>
  cluster.trellis(0, ['exec', service, '--', 'bash', '-c', script]);
const cat = async (service: string, file: string): Promise<string> =>
  (await cluster.trellis(0, ['exec', service, '--', 'cat', file])).stdout;

test('a signed Compose package runs with its inline configuration', async () => {
  const host = cluster.bed.host(0);
  host.writeFile(
    '/run/wiki.yaml',
    'services: { app: { image: "demo/idle:1", configs: [motto] } }\nconfigs: { motto: { content: signed } }\n',
  );
  const key = await host.mustExec(
    'cd /run; ssh-keygen -q -t ed25519 -N "" -C "" -f key; ssh-keygen -q -Y sign -n trellis -f key wiki.yaml; cat key.pub',
  );
  await cluster.mustApply(
    0,
    `apiVersion: trellis/v1\nroles: { web: { signers: [acme ${key.trim()}] } }`,
    [],
  );
  await cluster.json(0, ['import', '/run/wiki.yaml', '--role', 'web', '--yes', '--wait']);
  expect(await cat('wiki-app', '/motto')).toBe('signed');
}, 180_000);

test('scaling a service updates the list of its instances in other containers', async () => {
  const template = `"{{ services.shop.instances | map: 'name' | join }}"`;
  await cluster.mustApply(
    0,
    `apiVersion: trellis/v1
files:
  live: { template: ${template}, onChange: none }
  fixed: { template: ${template} }
services:
  shop: { role: web, image: 'demo/idle:1', count: 1 }
  live: { role: web, image: 'demo/idle:1', files: [{ file: live, mount: /pool }] }
  fixed: { role: web, image: 'demo/idle:1', files: [{ file: fixed, mount: /pool }] }`,
  );
  expect(await cat('live', '/pool')).toBe('shop-0');
  await cluster.json(0, ['service', 'scale', 'shop', '2']);
  for (const name of ['live', 'fixed'])
    await eventually(async () => (await cat(name, '/pool')) === 'shop-0 shop-1', {
      withinMs: 60_000,
      everyMs: 1_000,
      what: `${name} has the new list`,
    });
}, 240_000);

test('all shipped packages become healthy', async () => {
  const host = cluster.bed.host(0);
  const planned = await cluster.json(0, ['import', 'data-services', '--dry-run']);
  expect(JSON.stringify(planned)).toContain('postgres:17');
  // An import would push the large local image to the cluster six times, so apply the same file without pushing.
  await importDataServices(host, [image]);
  const secrets = clients.map(([name]) => `${name}-password`);
  const client = JSON.stringify({ role: 'web', image, command: ['sleep', '9999'], secrets });
  const text = readFileSync(shipped, 'utf8').replaceAll(/image: .*/g, `image: ${image}`);
  host.writeFile('/run/all.yaml', `${text}  client: ${client}\n`);
  await cluster.json(0, 'apply -f /run/all.yaml --no-push --wait --timeout 4m'.split(' '), 300_000);
  const store = String.raw`exec 3<>/dev/tcp/memcached/11211; printf 'set a 0 0 1\r\nb\r\n' >&3; head -1 <&3`;
  expect((await inside('client', store)).stdout).toContain('STORED');
}, 900_000);

test.each(clients)(
  '%s accepts only its password and writes to its storage',
  async (name, client, file) => {
    const right = await inside('client', `P=$(cat /run/secrets/${name}-password); ${client}`);
    expect(right.stdout.trim(), right.stderr).toBe('42');
    expect((await inside('client', `P=wrong; ${client}`)).stderr).toMatch(/auth|denied/i);
    await cluster.bed.host(0).mustExec(['ls', `/srv/trellis/${name}/data/${file}`]);
  },
  60_000,
);
