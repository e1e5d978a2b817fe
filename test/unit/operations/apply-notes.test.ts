/** Tests the notes that `apply`, `plan` and `diff` give about services and data that are no longer in the applied file. */
import type { HostId } from '../../../crdt/ids.ts';
import { beforeEach, expect, test } from 'vitest';
import { withEditing } from './editing.ts';
import { firstLevel, knownLevel, levelPut } from '../../../crdt/levels.ts';
import type { ApplyAnswer } from '../../../daemon/answers/desired.ts';
import type { ProjectGround } from '../../../daemon/answers/project.ts';
import { formatExistingStorage } from '../../../daemon/commands/views/format-notes.ts';
import { applyOperations } from '../../../daemon/operations/desired/apply.ts';
import { hostPartOperations } from '../../../daemon/operations/hosts/host-parts.ts';
import { projectOperations } from '../../../daemon/operations/projects/project.ts';
import { serviceOperations } from '../../../daemon/operations/services/service.ts';
import type { HostTools } from '../../../daemon/operations/tools.ts';
import { FakeNode, runOperation, session } from './fake-node.ts';
import type { Call } from '../../../daemon/commands/call.ts';

let node: FakeNode;
beforeEach(() => {
  node = new FakeNode(['h1']);
  node.host('h1').roles = ['web'];
});

/** Builds a configuration file. `services` maps each service name to its mounts, or to null to mount the whole storage. */
const shop = (services: Record<string, Record<string, string> | null>, more: object = {}): string =>
  JSON.stringify({
    apiVersion: 'trellis/v1',
    storage: { shop: { role: 'web', path: '/srv/shop' } },
    services: Object.fromEntries(
      Object.entries(services).map(([name, mounts]) => [
        name,
        {
          role: 'web',
          image: 'x',
          follows: 'shop',
          ...(mounts === null ? {} : { mounts }),
          ...more,
        },
      ]),
    ),
  });

const call = (name: string, text: string, more: object = {}) =>
  runOperation(
    applyOperations,
    name,
    { text, fileName: 'compose.yaml', source: 'shop', ...more },
    { node },
  ) as Promise<ApplyAnswer>;
const apply = (text: string, more: object = {}) => call('desired/apply', text, more);
const data = { '/data': 'volumes/data' };
const www = { '/www': 'volumes/www' };

test.each([
  ['with a renamed service', shop({ database: data })],
  ['by mounting the whole storage', shop({ database: null })],
  ['with another existing service', shop({ web: data })],
])(
  'refuses to share files that a service omitted from the file still writes: %s',
  async (_case, text) => {
    await apply(shop({ db: data, web: www }));
    const before = node.doc.heads();
    for (const name of ['desired/apply', 'plan/show']) {
      const refused = call(name, text);
      await expect(refused).rejects.toMatchObject({ code: 'CONFLICT' });
      await expect(refused).rejects.toThrow(/\/srv\/shop.*, which db also writes to; .*`--prune`/);
    }
    expect(node.doc.heads()).toEqual(before);
    expect((await apply(text, { prune: true })).pruned).toContain('service db');
  },
);

test('allows sharing files that are mounted read-only, were already shared, or belong to a stopped service', async () => {
  await apply(shop({ db: data, backup: data }));
  expect(await apply(shop({ db: data }))).toMatchObject({ absent: ['service backup'] });
  const reader = shop({ db: data, report: { '/data': 'volumes/data:ro' } });
  expect(await apply(reader)).toMatchObject({ absent: ['service backup'] });
  await runOperation(serviceOperations, 'service/stop', { service: 'backup' }, { node });
  expect((await apply(shop({ db: data, copy: data }))).absent).toContain('service backup');
});

test('apply, plan and diff list the objects that are no longer in the file', async () => {
  await apply(shop({ db: data, web: www }));
  for (const name of ['desired/apply', 'plan/show', 'desired/diff'])
    expect(await call(name, shop({ db: data }))).toMatchObject({ absent: ['service web'] });
  expect(await apply(shop({ db: data }), { prune: true })).toMatchObject({ absent: [] });
});

test('rejects a port used by a service that is no longer in the file, and suggests --prune', async () => {
  const ports = { ports: [{ name: 'http', container: 80, host: 8080, reach: 'cluster' }] };
  await apply(shop({ web: www }, ports));
  const renamed = shop({ site: { '/www': 'volumes/site' } }, ports);
  await expect(apply(renamed)).rejects.toThrow(
    'web is no longer in compose.yaml but still causes a conflict: service site: port 8080/tcp belongs to service web; remove it with `--prune`',
  );
  expect((await apply(renamed, { prune: true })).pruned).toEqual(['service web']);
});

test('warns that renaming a volume leaves the old files behind', async () => {
  await apply(shop({ db: data }));
  const path = '/srv/shop/volumes/data';
  const instead = '/srv/shop/volumes/db_data';
  const renamed = shop({ db: { '/data': 'volumes/db_data' } });
  for (const name of ['plan/show', 'desired/apply'])
    expect(await call(name, renamed)).toMatchObject({ unused: [{ path, service: 'db', instead }] });
  expect(await apply(renamed)).toMatchObject({ unused: [] });
  expect(await apply(shop({ web: www }), { prune: true })).toMatchObject({
    unused: [{ path: instead }],
  });
});

test('warns of a renamed volume before it changes anything', async () => {
  await apply(shop({ db: data }));
  const before = node.doc.heads();
  const lines: [string, unknown][] = [];
  const text = shop({ db: { '/data': 'volumes/db_data' } });
  await runOperation(
    withEditing(applyOperations),
    'desired/apply',
    { text, fileName: 'compose.yaml', source: 'shop' },
    { node, onProgress: (line) => lines.push([line, node.doc.heads()]) },
  );
  expect(lines).toContainEqual([
    expect.stringContaining('without the data in /srv/shop/volumes/data'),
    before,
  ]);
});

test('calls a directory unused only when its last read-only mount is gone too', async () => {
  await apply(shop({ web: { ...data, '/www': 'static' } }));
  expect((await apply(shop({ web: { ...data, '/www': 'static:ro' } }))).unused).toEqual([]);
  expect((await apply(shop({ web: data }))).unused).toMatchObject([{ path: '/srv/shop/static' }]);
});

test('warns once when services that share a network may run on different hosts', async () => {
  const service = { role: 'web', image: 'x', networks: { back: [] } };
  const text = (services: object) =>
    JSON.stringify({
      apiVersion: 'trellis/v1',
      storage: { shop: { role: 'web', path: '/srv/shop' } },
      services,
    });
  const both = text({ a: service, b: service });
  expect(await apply(both)).toMatchObject({
    apart: [{ network: 'back', service: 'a', other: 'b' }],
  });
  expect(await apply(both)).not.toHaveProperty('apart');
  const together = { ...service, follows: 'shop', networks: { front: [] } };
  expect(await apply(text({ a: together, b: together }))).not.toHaveProperty('apart');
});

test('records the host and directory from which a project was last applied, and returns them on the next apply', async () => {
  const text = shop({ db: data });
  const ground = () =>
    runOperation(projectOperations, 'project/ground', { project: 'shop' }, { node });
  await apply(text);
  expect(await ground()).not.toHaveProperty('project.origin');
  const directory = '/sites/a/shop';
  const setLevel = (level: number) => node.doc.edit(session.id, 'level', [levelPut(level)]);
  setLevel(firstLevel);
  expect(await apply(text, { directory })).toMatchObject({ hash: null });
  setLevel(knownLevel);
  expect((await apply(text, { directory })).changed).toBe(1);
  expect(await ground()).toMatchObject({
    project: { source: 'shop', origin: { host: 'h1', isSelf: true, directory } },
  });
  expect(await apply(text, { directory })).toMatchObject({ hash: null, changed: 0 });
});

test("keeps a project's profiles until new ones are given, and does not count them as a file change", async () => {
  const text = shop({ 'shop-db': data });
  const ask = { project: 'shop' };
  const kept = async () =>
    ((await runOperation(projectOperations, 'project/ground', ask, { node })) as ProjectGround)
      .project?.profiles;
  await apply(text);
  node.doc.edit(session.id, 'level', [levelPut(knownLevel)]);
  expect((await apply(text, { profiles: ['tools'] })).changed).toBe(1);
  expect(await apply(text, { prune: true })).toMatchObject({ hash: null, changed: 0 });
  expect(await kept()).toEqual(['tools']);
  await apply(text, { profiles: [] });
  expect(await kept()).toBeUndefined();
});

test('lists the other projects applied from this host when a project is new', async () => {
  const directory = '/sites/a/shop';
  const ground = (project: string) =>
    runOperation(projectOperations, 'project/ground', { project }, { node });
  await apply(shop({ 'shop-db': data }), { directory });
  const others = [{ name: 'shop', directory, services: ['db'], images: { db: 'x' } }];
  expect(await ground('blog')).toMatchObject({ project: null, others });
  expect(await ground('shop')).not.toHaveProperty('others');
});

test('lists unmanaged and already imported volumes only for a new project', async () => {
  const volumes = [{ name: 'shop_data', directory: '/v', project: 'shop', volume: 'data' }];
  const looked: unknown[] = [];
  const options = {
    node,
    runtime: { othersVolumes: () => Promise.resolve(volumes) },
    remote: (_host: unknown, { params }: { params: unknown }) => {
      looked.push(params);
      return Promise.resolve({ hasFiles: true, full: ['data'] });
    },
  };
  const ground = () =>
    runOperation(projectOperations, 'project/ground', { project: 'shop' }, options);
  expect(await ground()).toMatchObject({ project: null, volumes, begun: ['data'] });
  expect(looked).toContainEqual({ path: '/srv/trellis/shop/volumes' });
  await apply(shop({ db: data }));
  expect(await ground()).not.toHaveProperty('volumes');
});

test('lists the ports in use on each host for a new project', async () => {
  const ports = [
    { name: 'own', container: 80, host: 8123 },
    { name: 'all', container: 81, host: 81, reach: 'cluster' },
    { name: 'none', container: 82 },
  ];
  await apply(shop({ db: data }, { ports }));
  node.setInstances('h1', [{ instance: 'db-0' }]);
  const ground = { project: 'blog' };
  expect(await runOperation(projectOperations, 'project/ground', ground, { node })).toMatchObject({
    hosts: [{ name: 'h1', ports: ['8123/tcp'] }],
  });
});

test('treats the port of an exclusive service as free on its standby hosts', async () => {
  const ports = [{ container: 80, host: 8123 }];
  const services = { db: { role: 'web', image: 'x', follows: 'shop', ports } };
  const storage = { shop: { role: 'web', exclusive: true, path: '/srv/shop' } };
  await apply(JSON.stringify({ apiVersion: 'trellis/v1', services, storage }));
  node.setInstances('h1', [{ instance: 'db-0' }]);
  const lease = `storage/prod/${node.envView().storage.get('shop')?.id ?? ''}`;
  const taken = async (host: string) => {
    node.holders.set(lease, { host: host as HostId, epoch: 1 });
    const answer = await runOperation(
      projectOperations,
      'project/ground',
      { project: 'blog' },
      { node },
    );
    return (answer as ProjectGround).hosts[0]?.ports;
  };
  expect(await taken(node.host('h1').id)).toEqual(['8123/tcp']);
  expect(await taken('f'.repeat(32))).toEqual([]);
});

test('returns the host that runs a project and, on request, the host paths that each host lacks', async () => {
  const storage = { shop: { role: 'web', driver: 'sync', exclusive: true, path: '/srv/shop' } };
  await apply(JSON.stringify({ apiVersion: 'trellis/v1', storage }));
  const lease = `storage/prod/${node.envView().storage.get('shop')?.id ?? ''}`;
  node.holders.set(lease, { host: node.host('h1').id, epoch: 1 });
  const own = { missingParts: (paths: readonly string[]) => paths.slice(1) } as Partial<HostTools>;
  const all = [...projectOperations, ...hostPartOperations(own as HostTools)];
  const remote = (_host: unknown, { group, command, params }: Call) =>
    runOperation(all, `${group}/${command}`, params, { node });
  const ground = (more: object) =>
    runOperation(all, 'project/ground', { project: 'shop', ...more }, { node, remote });
  const uses = ['/mnt/photos', '/dev/ttyUSB0'];
  expect(await ground({ uses })).toMatchObject({
    project: { runsOn: 'h1' },
    hosts: [{ name: 'h1', lacks: ['/dev/ttyUSB0'] }],
  });
  expect(await ground({})).not.toHaveProperty('hosts.0.lacks');
});

test('lists stopped services in the result', async () => {
  await apply(shop({ db: data }));
  expect(await apply(shop({ db: data }))).toMatchObject({ stopped: [] });
  await runOperation(serviceOperations, 'service/stop', { service: 'db' }, { node });
  expect(await apply(shop({ db: data }))).toMatchObject({ hash: null, stopped: ['db'] });
});

test('warns when a mount changes to another directory of the same storage', async () => {
  await apply(shop({ db: { '/data': '.' } }));
  const [path, instead] = ['/srv/shop', '/srv/shop/data'];
  expect(await apply(shop({ db: { '/data': 'data' } }))).toMatchObject({
    unused: [{ path, service: 'db', instead }],
  });
  expect(await apply(shop({ db: { '/data': 'data' } }))).toMatchObject({ unused: [] });
});

test('warns once about a per-host service whose role has no hosts', async () => {
  const text = JSON.stringify({
    apiVersion: 'trellis/v1',
    roles: { edge: {} },
    services: { proxy: { role: 'edge', image: 'x', count: { perHost: 1 } } },
  });
  const { plan } = await apply(text, { dryRun: true });
  expect(plan?.warnings).toEqual([
    'proxy cannot run anywhere: no host has the role edge; add it to a host with `trellis role add edge --host HOST`',
  ]);
  expect((await apply(text)).plan?.warnings).toHaveLength(1);
  expect((await apply(shop({ web: www }), { source: 'other' })).plan?.warnings).toEqual([]);
});

test("uses the image's exposed ports for a host-network service that declares none", async () => {
  const hub = (more = '') => `apiVersion: trellis/v1
services: { hub: { role: web, image: 'hub:1', networkMode: host${more} } }
`;
  const ports: Record<string, string[]> = { 'hub:1': ['8123/tcp'], 'hub:2': ['8123/tcp'] };
  const runtime = { imagePorts: (image: string) => Promise.resolve(ports[image] ?? []) };
  const ground = async () => {
    const ask = { project: 'office', images: ['hub:2', 'none'] };
    const options = { node, runtime: { ...runtime, othersVolumes: () => Promise.resolve([]) } };
    return (await runOperation(projectOperations, 'project/ground', ask, options)) as ProjectGround;
  };
  await apply(hub());
  node.setInstances('h1', [{ instance: 'hub-0' }]);
  const { hosts, declared } = await ground();
  expect(declared).toEqual({ 'hub:2': ['8123/tcp'] });
  expect(hosts[0]?.ports).toEqual(['127.0.0.1:8123/tcp', '8123/tcp', 'host/hub:1']);
  await apply(hub(', ports: [{ name: web, container: 9000, host: 9000 }]'));
  expect((await ground()).hosts[0]?.ports).toEqual([
    '127.0.0.1:9000/tcp',
    '9000/tcp',
    'host/hub:1',
  ]);
});

test('ignores the initial host for storage that already exists, and adds a note', async () => {
  node = new FakeNode(['h1', 'h2']);
  const file = (driver: string) =>
    JSON.stringify({
      apiVersion: 'trellis/v1',
      storage: { data: { role: 'web', driver, exclusive: true, path: '/srv/data' } },
    });
  expect(await apply(file('sync'), { beginOn: 'h1' })).not.toHaveProperty('settled');
  const lease = `storage/prod/${node.envView().storage.get('data')?.id ?? ''}`;
  node.holders.set(lease, { host: node.host('h1').id, epoch: 1 });
  expect(await apply(file('sync'), { beginOn: 'h1' })).not.toHaveProperty('settled');
  const reported = async (driver: string) =>
    (await apply(file(driver), { beginOn: 'h2', dryRun: true })).settled?.map(
      formatExistingStorage,
    );
  expect(await reported('sync')).toEqual([
    'storage data already exists and stays on h1: run `trellis lease switch data --to h2` to move it',
  ]);
  await apply(file('local'));
  expect((await reported('local'))?.[0]).toContain('`trellis storage init data --on h2`');
});
