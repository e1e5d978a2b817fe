/**
 * NFS and CIFS volumes and local directories on a real engine. No file server listens in the test host's network namespace, so
 * every mount fails, also on a kernel that has these file systems.
 */
import { createHash } from 'node:crypto';
import { existsSync, mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, expect, onTestFinished, test } from 'vitest';
import { tarOf } from '../../../daemon/compose/tar.ts';
import type { DesiredInstance } from '../../../plugins/api.ts';
import { eventually } from '../../await.ts';
import { type TestHost, createTestHost, importBusybox } from './engine.ts';
import { type PluginHost, blobDir, instance, startPlugin, view } from './plugin-host.ts';

const h1 = '11112222333344445555666677778888';
let host: TestHost;
let plugin: PluginHost;

beforeAll(async () => {
  host = await createTestHost('nv');
  await host.startEngine();
  await importBusybox(host, 'base:1');
  const config = { reconcileWaitMs: 50_000, lookIntervalMs: 500 };
  plugin = await startPlugin(host, h1, { config });
}, 60_000);
afterAll(() => host?.destroy());

afterEach(async () => {
  expect((await plugin.call.reconcile(view(h1, []))).failures).toEqual([]);
  const isClean = async () => ((await host.docker.listVolumes()).Volumes ?? []).length === 0;
  await eventually(isClean, { withinMs: 20_000, what: 'removal of unused volumes' });
}, 60_000);

const reconcile = (one: DesiredInstance) => plugin.call.reconcile(view(h1, [one]));

function secret(options: string): string {
  const archive = tarOf([{ path: '', bytes: Buffer.from(options) }]);
  const hash = createHash('sha256').update(archive).digest('hex');
  mkdirSync(blobDir(host), { recursive: true });
  writeFileSync(join(blobDir(host), hash), archive);
  return `x-secret=${hash}`;
}

test('does not mount the volume of a container that is only created', async () => {
  const networkVolumes = { '/bin': ':/export nfs addr=127.0.0.1,nfsvers=4' };
  const wanted = instance({ service: 'db', isEnabled: false, settings: { networkVolumes } });
  expect((await reconcile(wanted)).failures).toEqual([]);
  expect((await host.docker.listVolumes()).Volumes).toMatchObject([
    {
      Driver: 'local',
      Options: { type: 'nfs', device: ':/export', o: 'addr=127.0.0.1,nfsvers=4' },
    },
  ]);
}, 60_000);

test.each([
  ['is filled from the image', '/bin', ''],
  ['is mounted at container start', '/data', ',x-nocopy'],
])(
  'names the host and share but never the password if a volume fails when it %s',
  async (_, target, flags) => {
    const options = 'addr=127.0.0.1,username=ann,password=hun,,ter: 2';
    const networkVolumes = { [target]: `//127.0.0.1/files cifs ${secret(options)}${flags}` };
    const outcome = await reconcile(instance({ service: 'db', settings: { networkVolumes } }));
    expect(outcome.failures).toMatchObject([
      {
        item: 'db-0',
        message: expect.stringMatching(/^h1 cannot mount cifs volume \/\/127.0.0.1\/files: \w.*; /),
        isTransient: true,
      },
    ]);
    expect((await host.docker.listVolumes()).Volumes).toMatchObject([{ Options: { o: options } }]);
    const isReported = async () => /cannot mount|failed to mount/.test(await reported());
    const reported = async () => JSON.stringify(await plugin.facts());
    await eventually(isReported, { withinMs: 20_000, what: 'the failure in the facts' });
    expect(JSON.stringify(outcome) + (await reported())).not.toMatch(/hun|ter: 2|password=/);
  },
  60_000,
);

test('does not let secret options turn a volume into a bind mount', async () => {
  const networkVolumes = { '/data': `/${host.dir}/blobs cifs ${secret('password=x,bind')}` };
  const { failures } = await reconcile(instance({ service: 'db', settings: { networkVolumes } }));
  expect(failures).toMatchObject([{ message: expect.stringContaining('o cannot contain bind') }]);
}, 60_000);

test('creates a missing host directory if it is local to each host, but not if it is shared', async () => {
  const parent = mkdtempSync('/srv/trellis-scopes-');
  onTestFinished(() => rmSync(parent, { recursive: true }));
  const mounting = async (path: string, scope: string) => {
    const settings = { hostPaths: { '/backups': path }, pathScopes: { [path]: scope } };
    const { failures } = await reconcile(instance({ service: 'job', settings }));
    return [existsSync(path), ...failures.map(({ message }) => message)];
  };
  expect(await mounting(`${parent}/a`, 'shared')).toEqual([false, `h1 has no ${parent}/a`]);
  expect(await mounting(`${parent}/a`, 'local')).toEqual([true]);
  // /run is a private tmpfs in the test host.
  symlinkSync('/run', `${parent}/link`);
  expect(await mounting(`${parent}/link/new`, 'local')).toEqual([
    false,
    expect.stringContaining('it resolves to /run/new, which belongs to the system'),
  ]);
}, 60_000);
