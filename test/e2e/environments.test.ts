/**
 * Runs the same services in two environments: h1 to h3 are in prod, and h4 joins staging. Commands are typed on h1
 * unless a test says otherwise. The tests share the cluster and run in order.
 */
import { randomBytes } from 'node:crypto';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { InstanceRow, NameRow } from '../../daemon/answers/service.ts';
import type { StorageRow } from '../../plugins/storage/operations/storage-answers.ts';
import { eventually } from '../await.ts';
import { TestCluster } from '../testbed/cluster.ts';
import { filesWithValue } from '../testbed/find-value.ts';
import { makeImage } from '../testbed/image.ts';
import { Testbed } from '../testbed/testbed.ts';

const staging = ['--env', 'staging'];
const scopes = [
  ['staging', staging],
  ['prod', []],
] as const;
const confirmed = ['--yes', '--confirm-env', 'prod'];
const wait = ['--wait', '--watch', '0s'];
const production = [0, 1, 2];
const stagingHost = 3;
const random = (): string => randomBytes(15).toString('hex');
const secrets = { prod: random(), staging: random(), compose: random() };

const siteFile = (env: string): string => `apiVersion: trellis/v1
roles: { web: {} }
services:
  site: { role: web, image: 'demo/site:${env}', count: { perHost: 1 }, ports: [{ name: http, container: 80 }] }
`;
const apiFile = (env: string): string => `${siteFile(env)}
  api: { role: web, image: 'demo/site:${env}', env: { TOKEN: '{{secret.token}}' } }
`;
const wholeFile = (env: string): string => `${apiFile(env)}
  db: { role: web, image: 'demo/site:${env}', follows: data }
storage:
  data: { role: web, driver: sync, exclusive: true, path: /srv/data }
`;

let cluster: TestCluster;

beforeAll(async () => {
  cluster = new TestCluster(await Testbed.create({ hosts: 4 }));
  await Promise.all([
    cluster.found(['web']),
    ...[1, 2, 3].map((index) => cluster.startDaemon(index)),
  ]);
  for (const index of [1, 2]) await cluster.admit(index, ['web']);
  await cluster.waitReady(3);
  for (const env of ['prod', 'staging'])
    await makeImage(cluster.bed.host(0), `demo/site:${env}`, {
      files: { '/www/index.html': env },
      command: ['sh', '-c', `echo serving ${env}; httpd -f -p 80 -h /www & trap exit TERM; wait`],
    });
}, 400_000);

afterAll(() => cluster?.destroy());

async function run(...args: string[]): Promise<string> {
  const { code, stdout, stderr } = await cluster.trellis(0, args);
  expect(code, stdout + stderr).toBe(0);
  return stdout.trim();
}

async function running(env: string, service: string): Promise<string[]> {
  const rows = await cluster.ask<InstanceRow[]>(0, 'service/ps', { env, service });
  return rows.flatMap(({ host, state }) => (state === 'running' ? host : [])).toSorted();
}

async function fetchOn(index: number, address: string): Promise<string | null> {
  const { code, stdout } = await cluster.bed
    .host(index)
    .exec(['curl', '-sf', '-m', '3', `http://${address}/`]);
  return code === 0 ? stdout : null;
}

function siteContainers(): Promise<string[]> {
  return Promise.all(
    production.map((index) =>
      cluster.bed.host(index).mustExec('docker ps -qf label=trellis.service=site'),
    ),
  );
}

describe('staging next to production', { timeout: 300_000 }, () => {
  it('can be defined before it has hosts, and its first host runs that', async () => {
    await run('env', 'create', 'staging', '--before', 'prod', '--empty');
    await cluster.mustApply(0, siteFile('staging'), staging);
    await cluster.admit(stagingHost, ['web'], 0, 'staging');
    await eventually(async () => (await running('staging', 'site')).join() === 'h4', {
      withinMs: 120_000,
      everyMs: 500,
    });
    for (const index of production) expect(await cluster.containers(index)).toEqual([]);
    expect(await run('env', 'ls')).toMatch(/staging +1\/1.*stage 1\nprod +3\/3.*stage 2/);
  });

  it('has its own secrets', async () => {
    for (const [env, flags] of scopes) {
      cluster.bed.host(0).writeFile('/run/value', secrets[env]);
      await run('secret', 'put', 'token', '/run/value', ...flags);
      await cluster.mustApply(0, apiFile(env), [...wait, ...flags, ...confirmed]);
    }
    for (const [env, flags] of scopes)
      expect(await run('exec', ...flags, 'api', '--', 'sh', '-c', 'echo $TOKEN')).toBe(
        secrets[env],
      );
    const { dir } = cluster.bed.host(stagingHost);
    expect(filesWithValue(dir, secrets.staging)).not.toEqual([]);
    expect(filesWithValue(dir, secrets.prod)).toEqual([]);
    expect(filesWithValue(cluster.bed.host(1).dir, secrets.staging)).toEqual([]);
  });

  it('has its own instances, logs and replicas', async () => {
    const hostsIn = { staging: ['h4'], prod: ['h1', 'h2', 'h3'] };
    for (const [env, flags] of scopes)
      await cluster.mustApply(0, wholeFile(env), [...wait, ...flags, ...confirmed]);
    for (const [env, flags] of scopes) {
      expect(await running(env, 'site')).toEqual(hostsIn[env]);
      expect(new Set((await run('logs', 'site', ...flags)).match(/serving \w+/g))).toEqual(
        new Set([`serving ${env}`]),
      );
      const [data] = await cluster.json<StorageRow[]>(0, ['storage', 'ls', ...flags]);
      expect(data?.hosts.map(({ host }) => host)).toEqual(hostsIn[env]);
    }
  });

  it('has its own service names, and the firewall separates the two', async () => {
    for (const [env, inside, outside, server] of [
      ['prod', 1, stagingHost, 0],
      ['staging', stagingHost, 1, stagingHost],
    ] as const) {
      const rows = await cluster.json<NameRow[]>(0, ['names', 'show', '--env', env]);
      const { name, number } = rows.find(({ service }) => service === 'site')!;
      for (const host of [name, `h${server + 1}.host.${env}.internal`]) {
        await eventually(async () => (await fetchOn(inside, `${host}:${number}`)) === env, {
          withinMs: 30_000,
          what: `${host} responds in ${env}`,
        });
        expect(await fetchOn(outside, `${host}:${number}`)).toBeNull();
      }
      expect(await fetchOn(outside, `${cluster.bed.host(server).ip}:${number}`)).toBeNull();
    }
  });

  it('runs a Compose project that was built on a production host, with its files and secrets', async () => {
    const files = {
      'compose.yaml': `services:
  app: { build: ., restart: always, environment: [DB_PASSWORD], secrets: [key], volumes: ['./app.ini:/app.ini:ro'] }
secrets: { key: { file: ./key } }`,
      Dockerfile: 'FROM demo/site:staging\nCOPY built /built\n',
      '.env': `DB_PASSWORD=${secrets.compose}\n`,
      built: 'built\n',
      'app.ini': 'mounted\n',
      key: 'private\n',
    };
    for (const [name, text] of Object.entries(files))
      cluster.bed.host(0).writeFile(`/root/shop/${name}`, text);
    await run('apply', '-f', '/root/shop', '--role', 'web', ...staging, ...wait);
    const script = 'cat /built /app.ini /run/secrets/key; echo $DB_PASSWORD';
    expect(await run('exec', ...staging, 'shop-app', '--', 'sh', '-c', script)).toBe(
      `built\nmounted\nprivate\n${secrets.compose}`,
    );
    expect(await cluster.ask(0, 'secret/ls')).toMatchObject([{ name: 'token' }]);
  });

  it('cannot act in production, even with the login of an admin', async () => {
    await cluster.login(stagingHost);
    const { stderr } = await cluster.trellis(stagingHost, [
      'exec',
      '--env',
      'prod',
      'db',
      '--',
      'env',
    ]);
    expect(stderr).toContain('a host in environment staging cannot act in prod');
    expect(await run('audit', '--host', 'h4', ...staging)).toContain('WRONG_ENVIRONMENT');
  });

  it('is pruned alone', async () => {
    await cluster.mustApply(0, siteFile('staging'), ['--prune', '--yes', ...staging, ...wait]);
    await eventually(async () => !(await cluster.containers(stagingHost)).join().includes('-db-'), {
      withinMs: 60_000,
      everyMs: 500,
    });
    expect(await running('prod', 'db')).toHaveLength(1);
  });

  it('can be lost without an alert, a restart or a delay in production', async () => {
    const before = await siteContainers();
    await cluster.bed.host(stagingHost).powerCut();
    expect(await cluster.json(0, ['host', 'set', 'h2', 'rack=2', '--wait'])).toMatchObject({
      seenBy: ['h1', 'h2', 'h3'],
    });
    await eventually(
      async () =>
        JSON.stringify(await cluster.ask(0, 'host/ls', { env: 'staging' })).includes('"dead"'),
      { withinMs: 60_000, everyMs: 500 },
    );
    expect((await cluster.trellis(0, ['status', ...staging])).code).toBe(1);
    await run('service', 'restart', 'db', ...wait);
    await cluster.waitAsDesired(0);
    expect(await run('alert', 'ls')).not.toContain('h4');
    expect(await siteContainers()).toEqual(before);
  });
});
