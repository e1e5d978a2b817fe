/** Tests on a real engine that data in volumes declared by an image outlives its containers. */
import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readFileSync, readdirSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, expect, test } from 'vitest';
import type { DesiredInstance } from '../../../plugins/api.ts';
import { eventually } from '../../await.ts';
import { type TestHost, createTestHost, importBusybox } from './engine.ts';
import { type PluginHost, clusterId, instance, startPlugin, view } from './plugin-host.ts';

const h1 = '11112222333344445555666677778888';
const prefix = `trellis-${clusterId.slice(0, 8)}`;
const fast = { reconcileWaitMs: 25_000, lookIntervalMs: 1_000 };
let host: TestHost;
let plugin: PluginHost;
let storage: string;

beforeAll(async () => {
  host = await createTestHost('dv');
  await host.startEngine();
  await importBusybox(host, 'base:1');
  await importDatabase('db:1');
  await importDatabase('db:2');
  plugin = await startPlugin(host, h1, { config: fast });
}, 90_000);
afterAll(() => host?.destroy());
afterEach(async () => {
  await reconcile([]);
  for (const { name } of await plugin.call.volumes()) await plugin.call.removeVolume(name);
  if (storage !== undefined) rmSync(storage, { recursive: true, force: true });
});

/** Imports an image that declares volumes for its data in /srv/pg/data and its uploads in /uploads. */
async function importDatabase(reference: string): Promise<void> {
  const root = mkdtempSync(join(tmpdir(), 'trellis-db-'));
  const script = `cp "$(command -v busybox)" "$0/bin/busybox"
    for name in sh sleep cat; do ln -s busybox "$0/bin/$name"; done
    mkdir -p "$0/srv/pg/data" "$0/uploads" && echo ${reference} >"$0/srv/pg/data/version"
    chown -R 70:70 "$0/srv/pg/data" && chmod 700 "$0/srv/pg/data"
    tar -C "$0" -c . | docker -H "unix://$1" import -c 'VOLUME /srv/pg/data /uploads/' - "$2"`;
  try {
    mkdirSync(join(root, 'bin'));
    execFileSync('sh', ['-ec', script, root, host.socket, reference], { stdio: 'pipe' });
  } finally {
    rmSync(root, { recursive: true, force: true });
  }
}

const database = (changes: Partial<DesiredInstance> = {}): DesiredInstance =>
  instance({ service: 'db', image: 'db:1', ...changes });

function inStorage(changes: Partial<DesiredInstance> = {}): DesiredInstance {
  const mounts = [{ source: storage, target: '/srv/pg', isReadOnly: false }];
  return database({ mounts, ...changes });
}

async function reconcile(wanted: readonly DesiredInstance[]): Promise<readonly string[]> {
  const { changes, failures } = await plugin.call.reconcile(view(h1, wanted));
  expect(failures).toEqual([]);
  return changes;
}

async function run(script: string): Promise<string> {
  const options = { command: ['sh', '-c', script], isTty: false };
  const { stdout, stderr } = await plugin.call.exec(`${prefix}-db-0`, options);
  return stdout + stderr;
}

async function expectVolumeData(wanted: Readonly<Record<string, boolean>>): Promise<void> {
  await eventually(
    async () => {
      const { volumes = [] } = await plugin.facts();
      expect(Object.fromEntries(volumes.map(({ path, hasData }) => [path, hasData]))).toEqual(
        wanted,
      );
      return true;
    },
    { withinMs: 15_000 },
  );
}

test("preserves an image's volumes across containers, and deletes them only on explicit request", async () => {
  await reconcile([database()]);
  // Files from the image do not count as data, but files that the container writes do.
  await expectVolumeData({ '/srv/pg/data': false, '/uploads': false });
  await run('echo rows >/srv/pg/data/rows');
  await expectVolumeData({ '/srv/pg/data': true, '/uploads': false });
  await run('echo mine >/uploads/a');
  const read = 'cat /uploads/a /srv/pg/data/rows /srv/pg/data/version';
  expect(await reconcile([database({ env: { LEVEL: 'debug' } })])).toHaveLength(1);
  expect(await run(read)).toBe('mine\nrows\ndb:1\n');
  expect(await reconcile([database({ image: 'db:2' })])).toHaveLength(1);
  expect(await run(read)).toBe('mine\nrows\ndb:1\n');
  // The instance moves to another host and then back.
  await reconcile([]);
  await eventually(
    async () => {
      const { volumes } = await plugin.facts();
      expect(volumes?.map(({ path, isUsed }) => [path, isUsed])).toEqual([
        ['/srv/pg/data', false],
        ['/uploads', false],
      ]);
      return true;
    },
    { withinMs: 10_000 },
  );
  await reconcile([database()]);
  expect(await run(read)).toBe('mine\nrows\ndb:1\n');

  const uploads = `${prefix}-db-0.uploads`;
  await expect(plugin.call.removeVolume(uploads)).rejects.toMatchObject({ code: 'CONFLICT' });
  await expect(plugin.call.removeVolume('foreign')).rejects.toMatchObject({ code: 'NOT_FOUND' });
  await reconcile([]);
  await plugin.call.removeVolume(uploads);
  await reconcile([database()]);
  expect(await run('ls /uploads; cat /srv/pg/data/rows')).toBe('rows\n');
}, 120_000);

test("stores an image volume below a storage mount in that storage, with the image's files and owner", async () => {
  storage = mkdtempSync(join(tmpdir(), 'trellis-pg-'));
  await reconcile([inStorage()]);
  await run('echo rows >/srv/pg/data/rows');
  const { uid, gid, mode } = statSync(join(storage, 'data'));
  expect([uid, gid, mode & 0o777]).toEqual([70, 70, 0o700]);
  expect(readdirSync(join(storage, 'data')).toSorted()).toEqual(['rows', 'version']);
  await reconcile([inStorage({ env: { LEVEL: 'debug' } })]);
  expect(await run('cat /srv/pg/data/rows')).toBe('rows\n');
  expect((await plugin.call.volumes()).map(({ path }) => path)).toEqual(['/uploads']);
}, 120_000);

test('migrates the data of a container created by the first release', async () => {
  storage = mkdtempSync(join(tmpdir(), 'trellis-pg-'));
  const made = await host.docker.createContainer({
    name: `${prefix}-db-0`,
    Image: 'db:1',
    Cmd: ['sleep', '1000000'],
    StopTimeout: 1,
    Labels: {
      'trellis.cluster': clusterId,
      'trellis.host': h1,
      'trellis.service': 'db',
      'trellis.instance': 'db-0',
      'trellis.spec': 'older',
    },
    HostConfig: { Mounts: [{ Type: 'bind', Source: storage, Target: '/srv/pg' } as never] },
  });
  await made.start();
  await run('echo mine >/uploads/a; echo rows >/srv/pg/data/rows');
  expect(readdirSync(join(storage, 'data'))).toEqual([]);
  expect(await reconcile([inStorage()])).toContain(
    `recreated ${prefix}-db-0 (its configuration changed)`,
  );
  const read = 'cat /uploads/a /srv/pg/data/rows';
  expect(await run(read)).toBe('mine\nrows\n');
  expect(readFileSync(join(storage, 'data/rows'), 'utf8')).toBe('rows\n');
  // The data is also found by a daemon that never saw the first container.
  await reconcile([]);
  await plugin.kill();
  plugin = await startPlugin(host, h1, { config: fast });
  await reconcile([inStorage()]);
  expect(await run(read)).toBe('mine\nrows\n');
}, 120_000);
