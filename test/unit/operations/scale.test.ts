/** Tests `service scale` on the services of a Compose project. */
import { beforeEach, describe, expect, test } from 'vitest';
import { knownLevel, levelPut } from '../../../crdt/levels.ts';
import { applyOperations } from '../../../daemon/operations/desired/apply.ts';
import { serviceOperations } from '../../../daemon/operations/services/service.ts';
import { read } from '../compose/project.ts';
import { FakeNode, runOperation, session } from './fake-node.ts';

let node: FakeNode;
let pathsWithFiles: readonly string[];
beforeEach(() => {
  node = new FakeNode(['h1', 'h2', 'h3']);
  for (const name of ['h1', 'h2', 'h3']) node.host(name).roles = ['main'];
  node.doc.edit(session.id, 'level', [levelPut(knownLevel)]);
  pathsWithFiles = [];
});

function run(name: string, params: object): Promise<unknown> {
  return runOperation([...applyOperations, ...serviceOperations], name, params, {
    node,
    remote: (_host, call) => {
      const { path } = call.params as { path: string };
      return Promise.resolve({ hasFiles: pathsWithFiles.includes(path), full: [] });
    },
  });
}

function apply(web: string, db = ''): Promise<unknown> {
  const { services, storage, errors } = read(`name: shop
services:
  web: { image: demo/web:1, ${web} }
  db: { image: demo/db:1, volumes: ['data:/data'], ${db} }
volumes: { data: }
networks: { back: { internal: true } }`);
  expect(errors).toEqual([]);
  const text = JSON.stringify({ apiVersion: 'trellis/v1', services, storage });
  return run('desired/apply', { text, fileName: 'compose.yaml', source: 'shop' });
}

const scale = (service: string, count: number | string, more = {}) =>
  run('service/scale', { service, count, ...more });

describe('a Compose service without data', () => {
  test.each([
    [3, {}, 'replicas: 3'],
    [1, { perHost: true }, 'mode: global'],
  ])('scaled to %s %o is the same as with %s', async (count, more, deploy) => {
    await apply("ports: ['80:80']");
    await scale('shop-web', count, more);
    const placements = node.committed?.plan.placements ?? [];
    const hosts = placements.filter((one) => one.serviceName === 'shop-web').map((one) => one.host);
    expect(new Set(hosts).size).toBe(3);
    expect(await apply(`ports: ['80:80'], deploy: { ${deploy} }`)).toMatchObject({ changed: 0 });
  });

  test.each([3, 0])('matches its file again after %s and then 1', async (count) => {
    await apply('');
    await scale('web', count);
    await expect(apply('')).rejects.toMatchObject({ code: 'STALE' });
    await scale('web', 1);
    expect(await apply('')).toMatchObject({ changed: 0 });
  });

  test('warns that it lacks its ports if its file disables it', async () => {
    await apply("scale: 0, ports: ['80:80']");
    const warnings = [expect.stringContaining('runs without its volumes, ports')];
    expect(await scale('web', 1)).toMatchObject({ warnings });
  });

  test('stays spread at 1 if its file spreads it', async () => {
    await apply('scale: 3');
    await scale('web', 1);
    expect(node.envView().services.get('shop-web')).not.toHaveProperty('follows');
  });
});

describe("a Compose service that must stay on the project's host", () => {
  test('is refused with the Compose field that works', async () => {
    await apply('');
    await expect(scale('db', 3)).rejects.toThrow(/project data.*`deploy: \{ replicas: 3 \}`/);
    await expect(scale('db', 0)).rejects.toThrow('`trellis service stop shop-db`');
  });

  test("is refused if it has data in its image's volumes", async () => {
    await apply('');
    pathsWithFiles = ['/srv/trellis/shop/image/shop-web'];
    await expect(scale('web', 2)).rejects.toThrow('has data in a volume that its image declares');
  });

  test('includes one that shares a network with an internal service', async () => {
    await apply('networks: [default, back]', 'networks: [back]');
    await expect(scale('web', 2)).rejects.toThrow('shares a network with shop-db');
    await apply('networks: [default, back], scale: 2', 'networks: [back]');
    expect(node.envView().services.get('shop-web-2')?.follows).toBe('shop');
  });
});
