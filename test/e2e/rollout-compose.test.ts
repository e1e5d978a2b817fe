/**
 * Tests rollouts of services as users typically write them: Compose files without a restart policy, processes that
 * start slowly, and migrations that fail at first.
 */
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { ChangeAnswer } from '../../daemon/answers/rollout.ts';
import { eventually } from '../await.ts';
import { TestCluster, type CliResult } from '../testbed/cluster.ts';
import { makeImage, webImage } from '../testbed/image.ts';
import { nginxImage } from '../testbed/nginx-image.ts';
import { siteImage } from '../testbed/site-image.ts';
import { underLoad } from '../testbed/under-load.ts';

let cluster: TestCluster;

beforeAll(async () => {
  cluster = await TestCluster.create({ hosts: 3, roles: [['web'], ['web'], ['web']] });
  await cluster.waitVoters(3);
  const host = cluster.bed.host(0);
  for (const version of ['1', '2', '3']) await siteImage(host, `demo/site:${version}`, { version });
  await siteImage(host, 'demo/site:exits', { version: 'exits', conduct: 'exits' });
  await makeImage(host, 'demo/site:done', { command: ['true'] });
  await makeImage(host, 'demo/tools:1', { files: { '/www/index.html': 'well\n' } });
}, 300_000);

afterAll(() => cluster?.destroy());

const output = ({ stdout, stderr }: CliResult): string => stdout + stderr;

async function imagesOf(service: string): Promise<readonly string[]> {
  const rows = await cluster.ps(0, service);
  return rows.filter(({ state }) => state === 'running').map(({ image }) => image);
}

const until = (service: string, images: readonly string[]): Promise<unknown> =>
  eventually(
    async () => {
      expect(await imagesOf(service)).toEqual(images);
      return true;
    },
    { withinMs: 90_000, everyMs: 250, what: `${service} as ${images.join()}` },
  );

async function progressOf(service: string): Promise<ChangeAnswer | undefined> {
  return (await cluster.ask<ChangeAnswer[]>(0, 'service/progress', { service }))[0];
}

describe('a Compose service without `restart`', { timeout: 300_000 }, () => {
  function up(project: string, version: string, more: string): Promise<CliResult> {
    const text = `services: { web: { image: "demo/site:${version}", stop_grace_period: 1s, ${more} } }`;
    cluster.bed.host(0).writeFile(`/root/${project}/compose.yaml`, text);
    return cluster.trellis(0, ['apply', '-f', `/root/${project}`, '--wait']);
  }

  it('updates replicas one at a time, and rolls back versions that exit without losing a request', async () => {
    const more = 'ports: ["8097:80"], deploy: { replicas: 2 }';
    expect((await up('pair', '1', more)).code).toBe(0);
    const requests = { part: '-pair-web-', url: 'http://127.0.0.1:8097/', isSlowAsked: false };
    const { load } = await underLoad(
      cluster.bed.hosts,
      { ...requests, newEveryMs: 50 },
      async () => {
        const good = await up('pair', '2', more);
        expect(good.code, output(good)).toBe(0);
        for (const version of ['exits', 'done']) {
          const bad = await up('pair', version, more);
          expect([bad.code, output(bad)]).toEqual([
            1,
            expect.stringMatching(/roll(ed|ing) back to :2/),
          ]);
          await until('pair-web', ['demo/site:2', 'demo/site:2']);
        }
      },
    );
    expect(load.complaints).toEqual([]);
    expect(load.ok).toBeGreaterThan(100);
  });

  it('rolls back a single instance after a bad version, and keeps the reason', async () => {
    const more = 'ports: ["8098:80"]';
    for (const version of ['1', '2']) expect((await up('one', version, more)).code).toBe(0);
    const bad = await up('one', 'exits', more);
    expect([bad.code, output(bad)]).toEqual([1, expect.stringMatching(/roll(ed|ing) back to :2/)]);
    await until('one-web', ['demo/site:2']);
    expect((await progressOf('one-web'))?.cause).toMatch(
      /:exits did not become ready on h\d \(exit code/,
    );
    const back = await cluster.trellis(0, ['service', 'rollback', 'one-web', '--wait']);
    expect(back.code, output(back)).toBe(0);
    expect(await imagesOf('one-web')).toEqual(['demo/site:2']);
    const down = await cluster.trellis(0, ['down', 'one', '--yes']);
    expect(down.code, output(down)).toBe(0);
  });

  it('keeps its last good version when a second bad version and a fix arrive during the rollback', async () => {
    const more = 'ports: ["8099:80"]';
    expect((await up('quick', '1', more)).code).toBe(0);
    for (const version of ['exits', 'done', 'exits']) {
      const bad = await up('quick', version, more);
      expect([bad.code, output(bad)]).toEqual([
        1,
        expect.stringMatching(/roll(ed|ing) back to :1/),
      ]);
    }
    const good = await up('quick', '2', more);
    expect(good.code, output(good)).toBe(0);
    expect(await imagesOf('quick-web')).toEqual(['demo/site:2']);
  });
});

describe('nginx, which resolves its upstream only at its start', { timeout: 300_000 }, () => {
  const apply = (version: string): Promise<unknown> => {
    const text = `x-common: &common { restart: always, stop_grace_period: 1s }
services:
  api: { <<: *common, image: 'demo/api:${version}' }
  proxy:
    <<: *common
    image: nginx:1.27
    ports: ['8100:80']
    depends_on: [api]
    volumes: ['./nginx.conf:/etc/nginx/nginx.conf:ro']`;
    cluster.bed.host(0).writeFile('/root/edge/compose.yaml', text);
    return cluster.json(0, ['apply', '-f', '/root/edge', '--wait']);
  };
  const answers = async (path: string): Promise<string[]> => {
    const script = `curl -fsS -m 2 'http://127.0.0.1:8100/${path}?[1-20]'`;
    return [...new Set((await cluster.bed.host(0).mustExec(script)).trim().split('\n'))];
  };
  const proxy = async () =>
    (await cluster.ps(0, 'edge-proxy')).find(({ state }) => state === 'running')?.containerId;

  it('reaches an updated upstream without a restart', async () => {
    const host = cluster.bed.host(0);
    for (const version of ['1', '2']) await webImage(host, `demo/api:${version}`, version);
    await nginxImage(host, 'nginx:1.27');
    const conf = 'events {} http { server { location / { proxy_pass http://api; } } }';
    host.writeFile('/root/edge/nginx.conf', conf);
    await apply('1');
    const before = await proxy();
    expect([before, await answers('')]).toEqual([expect.any(String), ['1']]);
    await apply('2');
    expect([await proxy(), await answers('')]).toEqual([before, ['2']]);
  });

  it('does not keep an upstream from starting if another container has taken its address', async () => {
    const api = (await cluster.ps(0, 'edge-api')).find(({ state }) => state === 'running');
    const host = cluster.bed.hosts.find(({ name }) => name === api?.host)!;
    const format =
      '{{range $name, $one := .NetworkSettings.Networks}}--network {{$name}} --ip {{$one.IPAddress}} {{$.Image}}{{println}}{{end}}';
    const inspected = await host.mustExec(['docker', 'inspect', '-f', format, api!.containerId]);
    const same = inspected.split('\n').find((line) => line.includes('edge.default'));
    await cluster.json(0, ['service', 'stop', 'edge-api', '--wait', '--yes']);
    await host.mustExec(`docker run -d --name squatter ${same}`);
    await cluster.json(0, ['service', 'start', 'edge-api', '--wait']);
    expect(await imagesOf('edge-api')).toEqual(['demo/api:2']);
    await host.mustExec('docker rm -f squatter');
  });

  it('reaches all replicas once a single upstream has been scaled', async () => {
    await cluster.json(0, ['service', 'scale', 'edge-api', '2', '--wait', '--yes']);
    await until('edge-api', ['demo/api:2', 'demo/api:2']);
    const reachesBoth = async (): Promise<boolean> => (await answers('hostname')).length === 2;
    await eventually(reachesBoth, { withinMs: 30_000, everyMs: 250, what: 'both replicas answer' });
  });
});

describe('a rollout', { timeout: 300_000 }, () => {
  it.each(['start-first', 'stop-first'])(
    'succeeds if the process starts listening later than its health check allows (%s)',
    async (order) => {
      const apply = (seconds: number): Promise<CliResult> =>
        cluster.apply(
          0,
          `apiVersion: trellis/v1
services:
  ${order}:
    role: web
    image: demo/tools:1
    count: 2
    stopGrace: 0s
    command: [sh, -c, 'sleep ${seconds}; exec httpd -f -p 80 -h /www']
    ports: [{ name: http, container: 80 }]
    health: { http: /, interval: 3s, retries: 1 }
    update: { order: ${order}, watch: 1s }
`,
        );
      for (const seconds of [0, 5]) {
        const applied = await apply(seconds);
        expect(applied.code, output(applied)).toBe(0);
      }
    },
  );

  it('holds back dependent services when its migration fails, and continues once the migration is fixed', async () => {
    const apply = (version: string, exit: number): Promise<CliResult> =>
      cluster.apply(
        0,
        `apiVersion: trellis/v1
services:
  api: { role: web, image: demo/tools:1, env: { V: "${version}" }, update: { watch: 1s, before: [sh, -c, "exit ${exit}"] } }
  front: { role: web, image: "demo/site:${version}", dependsOn: [api], update: { watch: 1s } }
`,
      );
    expect((await apply('1', 0)).code).toBe(0);
    expect((await apply('2', 7)).code).toBe(1);
    await eventually(
      async () =>
        (await progressOf('front'))?.cause?.includes('its dependency api was rolled back'),
      {
        withinMs: 30_000,
        everyMs: 250,
      },
    );
    expect(await imagesOf('front')).toEqual(['demo/site:1']);
    const corrected = await apply('2', 0);
    expect(corrected.code, output(corrected)).toBe(0);
    expect(await imagesOf('front')).toEqual(['demo/site:2']);
  });
});
