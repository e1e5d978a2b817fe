/** Moving, splitting and scaling services, and removing a host, with real containers. */
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { eventually } from '../await.ts';
import { relaxedTimeouts, TestCluster } from '../testbed/cluster.ts';
import { webImage } from '../testbed/image.ts';
import { longTimeoutMs, requestLoop } from '../testbed/request-loop.ts';

const desired = (disk: string) => `apiVersion: trellis/v1
roles: { web: {}, lb: {} }
storage:
  posts: { role: web, path: /srv/trellis/posts, driver: sync, exclusive: true }
services:
  shop: { role: web, image: 'demo/shop:1', ports: [{ name: http, container: 80 }], resources: { disk: ${disk} } }
  blog: { role: web, image: 'demo/shop:1', follows: posts }
  busy:
    role: lb
    image: demo/shop:1
    command: [sh, -c, 'while :; do :; done']
    stopGrace: 1s
    count: { perRole: { min: 1, max: 2 } }
    resources: { cpu: 0.03 }
    scale: { cpu: 30% }
sites:
  ':8080': { service: shop }
`;

let cluster: TestCluster;
const containers = () =>
  Promise.all(
    cluster.bed.hosts.map((host) =>
      host.mustExec(
        `docker ps -qf name=shop- -f name=blog- | xargs -r docker inspect -f '{{.Name}} {{.Id}} {{.State.StartedAt}}' | grep -v busy | sort`,
      ),
    ),
  );

beforeAll(async () => {
  cluster = await TestCluster.create({
    hosts: 3,
    roles: [['web', 'lb'], ['web'], ['web']],
    daemonEnv: relaxedTimeouts,
  });
  await webImage(cluster.bed.host(0), 'demo/shop:1', 'shop');
  await cluster.waitVoters(3);
  for (const index of [1, 2]) await cluster.login(index);
  await cluster.mustApply(0, desired('1Gi'));
}, 400_000);

afterAll(() => cluster?.destroy());

describe('a running cluster', { timeout: 400_000 }, () => {
  it('restarts nothing for a disk reservation or a split', async () => {
    const before = await containers();
    expect(before.join()).toContain('blog-0');
    expect((await cluster.apply(0, desired('900000Gi'), ['--dry-run'])).stdout).toContain(
      'of disk space but has',
    );
    await cluster.mustApply(0, desired('2Gi'));
    await cluster.json(1, ['service', 'split', 'blog', '--wait']);
    await cluster.json(1, ['service', 'split', 'shop', '--wait']);
    await cluster.waitAsDesired(0);
    expect((await cluster.apply(0, desired('2Gi'))).stdout).toContain('STALE');
    expect(await containers()).toEqual(before);
  });

  it('loses no request and no image when an instance moves and its host is removed', async () => {
    const [first, last] = [cluster.bed.host(0), cluster.bed.host(2)];
    await webImage(last, 'demo/unused:1', 'unused');
    const { manifest } = await cluster.json<{ manifest: string }>(2, [
      'image',
      'push',
      'demo/unused:1',
    ]);
    const loop = await requestLoop(first, {
      url: 'http://127.0.0.1:8080/',
      everyMs: 100,
      timeoutMs: longTimeoutMs,
    });
    for (const to of ['h2', 'h3']) {
      await cluster.json(0, ['service', 'move', 'shop-0', '--to', to, '--yes', '--wait']);
      expect(await cluster.ps(0, 'shop')).toContainEqual(
        expect.objectContaining({ host: to, state: 'running' }),
      );
    }
    await cluster.json(1, ['host', 'remove', 'h3', '--drain', '--yes'], 300_000);
    const { failed, answers } = await loop.stop();
    expect(failed, JSON.stringify(answers)).toBe(0);
    expect((await cluster.hosts(0)).map(({ name }) => name)).toEqual(['h1', 'h2']);
    await eventually(async () => (await last.mustExec('docker ps -aq')) === '', {
      withinMs: 60_000,
      everyMs: 1_000,
    });
    expect(await cluster.ask(0, 'image/keep', { blobs: [manifest] })).toEqual({ kept: 1 });
  });

  it('adds an instance when the CPU usage is above its target', async () => {
    await eventually(async () => (await cluster.ps(0, 'busy')).length === 2, {
      withinMs: 240_000,
      everyMs: 1_000,
    });
    expect((await cluster.trellis(1, ['capacity', 'show'])).stdout).toMatch(
      /busy +2 +1-2 .*target 30%/,
    );
  });
});
