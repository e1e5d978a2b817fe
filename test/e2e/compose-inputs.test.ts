/** Tests what a Compose project takes from its directory: its name, mounted files and builds. The tests run in order. */
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { relaxedTimeouts, TestCluster } from '../testbed/cluster.ts';
import { dockerCompose } from '../testbed/docker-compose.ts';
import { makeImage } from '../testbed/image.ts';

const file = `x-trellis: { composeLabels: true }
services:
  app:
    image: demo/app:1
    secrets: [key]
    volumes: ['./app.db:/app.db', './web:/web']
  proxy:
    image: only-built:1
    pull_policy: never
    build: { context: ./empty, dockerfile_inline: FROM demo/app:1 }
    volumes: ['./web:/web:ro']
secrets: { key: { file: ./key } }
`;

let cluster: TestCluster;
const sh = (script: string): Promise<string> =>
  cluster.bed
    .host(0)
    .mustExec(`exec 2>&1; set -e; cd /root/shop; ${script}`, { timeoutMs: 90_000 });
const apply = 'trellis apply --yes --wait --watch 0s';
const containers = 'docker ps -q --filter label=com.docker.compose.project=shop | sort';

beforeAll(async () => {
  cluster = await TestCluster.create({ hosts: 1, daemonEnv: relaxedTimeouts });
  const host = cluster.bed.host(0);
  await makeImage(host, 'demo/app:1', { changes: ['USER 1000'] });
  host.writeFile('/root/shop/compose.yaml', file);
  await sh(`mkdir web empty; head -c 36M /dev/urandom >web/large; echo first >app.db
    chown -R 1000:1000 .; echo secret >key; chmod 600 key`);
}, 200_000);

afterAll(() => cluster?.destroy());

describe('a Compose project', { timeout: 120_000 }, () => {
  test('builds an image that it never pulls, and shares a large directory between services', async () => {
    expect(await sh(apply)).toContain('since it runs as 1000, write `{ source: key, mode: 0444 }`');
    await sh("trellis exec shop-app -- sh -c 'echo new >/web/page; echo second >>/app.db'");
    expect(await sh('trellis exec shop-proxy -- cat /web/page')).toBe('new\n');
    expect(await sh('trellis exec shop-proxy -- md5sum /web/large')).toBe(
      await sh('md5sum web/large | sed s,web,/web,'),
    );
  });

  test('keeps running and writing when it is applied from a clone that belongs to root', async () => {
    const before = await sh(containers);
    expect(before.trim().split('\n')).toHaveLength(2);
    await sh(`umask 077; cp -r . ../clone; cd ../clone; ${apply} --project shop`);
    expect(await sh(containers)).toBe(before);
    expect(await sh("trellis exec shop-app -- sh -c 'echo third >>/app.db; cat /app.db'")).toBe(
      'first\nsecond\nthird\n',
    );
  });

  test('is refused under another name', async () => {
    await expect(sh(`cd ../clone; COMPOSE_PROJECT_NAME=store ${apply}`)).rejects.toThrow(
      'would create a second project with no data',
    );
  });

  test('is left alone by `docker compose down`, although it has the labels', async () => {
    const before = await sh(containers);
    await sh(`${await dockerCompose()} down --remove-orphans`);
    expect(await sh(containers)).toBe(before);
  });

  test('can read its secret with the suggested mode', async () => {
    await sh(`sed -i 's/\\[key]/[{ source: key, mode: 0444 }]/' compose.yaml; ${apply}`);
    expect(await sh('trellis exec shop-app -- cat /run/secrets/key')).toBe('secret\n');
  });
});
