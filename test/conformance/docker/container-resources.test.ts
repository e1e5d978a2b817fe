/** Tests a project's containers on a real engine: storage subdirectories, network aliases and container settings. */
import { execFileSync } from 'node:child_process';
import {
  chownSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { createHash } from 'node:crypto';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, expect, test } from 'vitest';
import { tarOf } from '../../../daemon/compose/tar.ts';
import type { DesiredInstance } from '../../../plugins/api.ts';
import { eventually } from '../../await.ts';
import { type TestHost, createTestHost, importBusybox } from './engine.ts';
import {
  type InstanceChanges,
  type PluginHost,
  blobDir,
  clusterId,
  instance,
  startPlugin,
  view,
} from './plugin-host.ts';

const h1 = '11112222333344445555666677778888';
const prefix = `trellis-${clusterId.slice(0, 8)}`;
/** Returns the name of a helper container that the daemon uses to inspect images. */
const left = (purpose: string): string => `${prefix}-${h1.slice(0, 4)}-${purpose}-17-1`;
let host: TestHost;
let plugin: PluginHost;
/** The storage directory of the current test. */
let storage = join(tmpdir(), 'trellis-parts-none');

beforeAll(async () => {
  host = await createTestHost('ds');
  await host.startEngine();
  await importBusybox(host, 'base:1');
  await importData('data:1');
  await host.docker.createContainer({ name: left('users'), Image: 'data:1', Cmd: ['sh'] });
  await host.docker.createVolume({ Name: left('begin') });
  plugin = await startPlugin(host, h1, { config: { reconcileWaitMs: 25_000 } });
}, 60_000);
afterAll(() => host?.destroy());

afterEach(async () => {
  expect((await plugin.call.reconcile(view(h1, []))).failures).toEqual([]);
  rmSync(storage, { recursive: true, force: true });
});

/** Imports an image whose /data directory is owned by user 1000 and that declares /cache as a volume. */
async function importData(reference: string): Promise<void> {
  const root = mkdtempSync(join(tmpdir(), 'trellis-data-'));
  try {
    mkdirSync(join(root, 'bin'));
    execFileSync(
      'sh',
      [
        '-ec',
        `cp "$(command -v busybox)" bin/busybox
       for name in sh sleep cat ls wget httpd id; do ln -s busybox bin/$name; done
       mkdir -p data/sub cache && echo first >data/index.html && echo kept >cache/file
       mkdir etc && echo app:x:1000:50::/: >etc/passwd && echo staff:x:50: >etc/group
       chown -R 1000:1000 data && chmod 750 data && tar -c . >"$0"`,
        `${root}.tar`,
      ],
      { cwd: root },
    );
    const stream = await host.docker.importImage(`${root}.tar`, {
      repo: reference.split(':')[0],
      tag: reference.split(':')[1],
      changes: 'VOLUME /cache',
    });
    for await (const _ of stream) continue;
  } finally {
    rmSync(root, { recursive: true, force: true });
    rmSync(`${root}.tar`, { force: true });
  }
}

function member(service: string, changes: Omit<InstanceChanges, 'service'> = {}): DesiredInstance {
  return instance({
    service,
    image: 'data:1',
    settings: { networks: { 'shop.default': [service] } },
    ...changes,
  });
}

function part(name: string, target: string, begin: 'image' | 'nothing' = 'image') {
  return { source: join(storage, name), target, isReadOnly: false, part: { storage, begin } };
}

async function run(service: string, ...command: string[]): Promise<string> {
  const container = host.docker.getContainer(`${prefix}-${service}-0`);
  const made = await container.exec({
    Cmd: command,
    AttachStdout: true,
    AttachStderr: true,
    Tty: true,
  });
  const stream = await made.start({ Tty: true });
  let text = '';
  for await (const chunk of stream) text += String(chunk);
  return text.trim().replaceAll('\r', '');
}

async function reconcile(instances: readonly DesiredInstance[]): Promise<void> {
  expect((await plugin.call.reconcile(view(h1, instances))).failures).toEqual([]);
}

test('resolves service names within a project, but not across projects', async () => {
  storage = mkdtempSync(join(tmpdir(), 'trellis-parts-'));
  const db = (text: string): string[] => [
    'sh',
    '-c',
    `mkdir /www; echo ${text} >/www/index.html; httpd -f -p 5432 -h /www`,
  ];
  const other = { networks: { 'blog.default': ['db'] } };
  await reconcile([
    member('shop-db', {
      command: db('shop'),
      settings: { networks: { 'shop.default': ['db', 'store'] } },
    }),
    member('shop-web'),
    member('blog-db', { command: db('blog'), settings: other }),
    member('blog-web', { settings: { networks: { 'blog.default': ['web'] } } }),
  ]);
  const ask = (from: string, name: string) => run(from, 'wget', '-qO-', `http://${name}:5432/`);
  await eventually(async () => (await ask('shop-web', 'db')) === 'shop', { withinMs: 10_000 });
  await eventually(async () => (await ask('blog-web', 'db')) === 'blog', { withinMs: 10_000 });
  expect(await ask('shop-web', 'store')).toBe('shop');
  // The engine forwards unknown names to a resolver that does not respond, which takes ten seconds with the default
  // options.
  const once = `export RES_OPTIONS='timeout:1 attempts:1'; exec wget -qO- http://store:5432/`;
  expect(await run('blog-web', 'sh', '-c', once)).toContain('bad address');
}, 60_000);

test("resolves a peer to its own container, although it is another container's hostname", async () => {
  const server = (text: string): string[] => [
    'sh',
    '-c',
    `mkdir /www; echo ${text} >/www/index.html; httpd -f -h /www`,
  ];
  const networks = { 'shop.back': ['db'] };
  await reconcile([
    member('app', {
      networkNames: { db: { peers: ['db'] } },
      settings: { networks: { 'shop.back': ['app'] } },
    }),
    member('db', { command: server('shop'), settings: { networks, internal: true } }),
    member('blog', { command: server('blog'), settings: { hostname: 'db' } }),
  ]);
  const answer = await eventually(
    async () => /^(shop|blog)$/.exec(await run('app', 'wget', '-qO-', 'db')),
    { withinMs: 10_000 },
  );
  expect(answer[0]).toBe('shop');
}, 60_000);

test("initializes an empty storage directory with the image's files, owner and mode, and leaves a non-empty one alone", async () => {
  storage = mkdtempSync(join(tmpdir(), 'trellis-parts-'));
  const wanted = member('shop-db', {
    mounts: [part('volumes/data', '/data'), part('files/empty', '/empty', 'nothing')],
    imageVolumes: { storage, directory: join(storage, 'image/shop-db') },
  });
  await reconcile([wanted]);
  const data = statSync(join(storage, 'volumes/data'));
  expect([data.uid, data.gid, data.mode & 0o777]).toEqual([1000, 1000, 0o750]);
  expect(await run('shop-db', 'cat', '/data/index.html')).toBe('first');
  expect(readdirSync(join(storage, 'files/empty'))).toEqual([]);
  // A volume that the image declares but the service does not mount is also placed in the storage.
  expect(readdirSync(join(storage, 'image/shop-db/cache'))).toEqual(['file']);
  await run('shop-db', 'sh', '-c', 'echo second >/data/index.html; echo new >/cache/file');
  await reconcile([{ ...wanted, spec: 'another' }]);
  expect(await run('shop-db', 'cat', '/data/index.html', '/cache/file')).toBe('second\nnew');
  const { Volumes: volumes } = await host.docker.listVolumes();
  const nameless = (volumes ?? []).filter(({ Name }) => /^[0-9a-f]{64}$/.test(Name));
  expect(nameless).toEqual([]);
  expect(readdirSync(join(storage, 'volumes'))).toEqual(['data']);
}, 60_000);

test("gives a new directory to the container's user, and keeps the owner of one with files", async () => {
  storage = mkdtempSync(join(tmpdir(), 'trellis-parts-'));
  const ownerOf = (name: string): readonly number[] => {
    const { uid, gid } = statSync(join(storage, name));
    return [uid, gid];
  };
  for (const name of ['full', 'theirs']) mkdirSync(join(storage, name));
  writeFileSync(join(storage, 'full/file'), 'kept');
  chownSync(join(storage, 'theirs'), 7, 8);
  const user = (name: string) => ({ user: name, networks: { 'shop.default': ['x'] } });
  const all = ['new', 'full', 'theirs'].map((name) => part(name, `/${name}`, 'nothing'));
  await reconcile([member('by-name', { mounts: all, settings: user('app') })]);
  expect(['new', 'full', 'theirs'].map(ownerOf)).toEqual([
    [1000, 50],
    [0, 0],
    [7, 8],
  ]);
  // Mount an entire storage, in the state it has at the first start.
  const whole = join(storage, 'whole');
  mkdirSync(whole, { mode: 0o700 });
  const mounts = [{ source: whole, target: whole, isReadOnly: false }];
  await reconcile([member('whole', { mounts, settings: user('1000:staff') })]);
  expect(ownerOf('whole')).toEqual([1000, 50]);
  expect(await run('whole', 'sh', '-c', `echo written >${whole}/x; cat ${whole}/x`)).toBe(
    'written',
  );
}, 60_000);

test("keeps a container's changes to a writable file until new content is deployed", async () => {
  storage = mkdtempSync(join(tmpdir(), 'trellis-parts-'));
  const file = join(storage, 'single/acme.json');
  const of = (text: string) => {
    const archive = tarOf([
      { path: '', bytes: Buffer.from(text), rights: { mode: 0o600, uid: 1000 } },
    ]);
    const blob = createHash('sha256').update(archive).digest('hex');
    mkdirSync(blobDir(host), { recursive: true });
    writeFileSync(join(blobDir(host), blob), archive);
    const begun = { storage, begin: { blob }, isBrought: true } as const;
    const mount = { source: file, target: '/acme.json', part: begun };
    const carries = { '/acme.json': blob };
    return [
      member('shop-proxy', { settings: { carries }, mounts: [{ ...mount, isReadOnly: false }] }),
      member('shop-reader', { settings: { carries }, mounts: [{ ...mount, isReadOnly: true }] }),
    ];
  };
  await reconcile(of('{}'));
  expect(await run('shop-proxy', 'sh', '-c', 'cat /acme.json; echo certificate >/acme.json')).toBe(
    '{}',
  );
  const { uid, mode } = statSync(file);
  expect([uid, mode & 0o777]).toEqual([1000, 0o600]);
  expect(await run('shop-reader', 'cat', '/acme.json')).toBe('certificate');
  expect(await run('shop-reader', 'sh', '-c', 'echo x >/acme.json')).toContain('Read-only');
  // Recreate the containers for an unrelated reason.
  await reconcile(of('{}').map((one) => ({ ...one, spec: `${one.spec.slice(1)}0` })));
  expect(await run('shop-proxy', 'cat', '/acme.json')).toBe('certificate');
  await reconcile(of('{"new":1}'));
  expect(await run('shop-proxy', 'cat', '/acme.json')).toBe('{"new":1}');
  expect(await run('shop-reader', 'cat', '/acme.json')).toBe('{"new":1}');
}, 60_000);

test('creates no subdirectory if the storage directory itself is missing', async () => {
  storage = join(tmpdir(), 'trellis-parts-missing');
  const outcome = await plugin.call.reconcile(
    view(h1, [member('shop-db', { mounts: [part('volumes/data', '/data')] })]),
  );
  expect(outcome.failures.map(({ item }) => item)).toEqual(['shop-db-0']);
  expect(existsSync(storage)).toBe(false);
}, 60_000);

test("applies a container's settings, and uses defaults for those it omits", async () => {
  storage = mkdtempSync(join(tmpdir(), 'trellis-parts-'));
  await reconcile([
    instance({ service: 'plain', image: 'data:1' }),
    member('said', {
      command: ['1000'],
      settings: {
        entrypoint: ['sleep'],
        hostname: 'main.store',
        user: '1000:1000',
        workingDir: '/data',
        init: false,
        noNewPrivileges: false,
        shmSize: 128 << 20,
        ulimits: { nofile: '2000:3000' },
        labels: { 'a.b': 'c', 'trellis.spec': 'forged' },
        tmpfs: ['/scratch:size=1m'],
      },
    }),
  ]);
  const inspect = async (name: string) =>
    await host.docker.getContainer(`${prefix}-${name}-0`).inspect();
  const plain = await inspect('plain');
  expect(plain.HostConfig).toMatchObject({ Init: true, SecurityOpt: ['no-new-privileges'] });
  const output = await inspect('said');
  expect(output.Config).toMatchObject({
    Entrypoint: ['sleep'],
    Hostname: 'main.store',
    User: '1000:1000',
  });
  expect(output.HostConfig).toMatchObject({
    Init: false,
    ShmSize: 128 << 20,
    Ulimits: [{ Name: 'nofile', Soft: 2000, Hard: 3000 }],
  });
  expect(output.HostConfig.SecurityOpt ?? []).toEqual([]);
  expect(output.Config.Labels).toMatchObject({ 'a.b': 'c' });
  expect(output.Config.Labels['trellis.spec']).not.toBe('forged');
  expect(await run('said', 'sh', '-c', 'id -u; busybox pwd; busybox hostname')).toBe(
    '1000\n/data\nmain.store',
  );
}, 60_000);

test('removes helper containers left behind by a daemon that died', async () => {
  const names = async (): Promise<readonly string[]> => [
    ...(await host.docker.listContainers({ all: true })).flatMap(({ Names }) => Names),
    ...((await host.docker.listVolumes()).Volumes ?? []).map(({ Name }) => Name),
  ];
  await eventually(async () => !(await names()).some((name) => /-(users|begin)-17-/.test(name)), {
    withinMs: 10_000,
  });
});
