/**
 * Tests that hosts do not follow links out of data directories, and only run a DNS hook that no one but root can
 * modify.
 */
import {
  chmodSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { escapesThroughLink } from '../../../crdt/privileges/host-paths.ts';
import { runHook } from '../../../plugins/sites/certificates/dns-hook.ts';
import { makeMountPoint } from '../../../plugins/block/volume-user.ts';
import { findUnsafeLink } from '../../../plugins/docker/containers/host-resources.ts';
import { StorageParts } from '../../../plugins/docker/volumes/storage-parts.ts';
import { linkTargets } from '../../../crdt/levels.ts';

test.each([
  ['/srv/app/keys', { '/srv/app/keys': '/root/.ssh' }, true],
  ['/srv/trellis/a/x', { '/srv/trellis/a/x': '/var/spool/cron' }, true],
  ['/srv/trellis/a/x', { '/srv/trellis/a/x': '/srv/trellis' }, true],
  ['/opt/app/data/x', { '/opt/app/data/x': '/home/ann/.ssh' }, true],
  ['/srv/app/photos', { '/srv/app/photos': '/mnt/photos' }, false],
  ['/data/db', { '/data': '/var/data', '/data/db': '/var/data/db' }, false],
  ['/srv/trellis/a/x', { '/srv/trellis/a/x': '/mnt/pool' }, true],
  ['/srv/trellis/a/x', { '/srv/trellis/a/x': '/srv/trellis/b' }, true],
  ['/srv/trellis/a/x', { '/srv/trellis/a/x': '/srv/trellis/a/y' }, false],
  ['/srv/trellis/a/x', { '/srv/trellis/a': '/mnt/a', '/srv/trellis/a/x': '/mnt/a/x' }, false],
  ['/srv/app/x', { '/srv/app/x': '/home/ann/bin' }, true],
  ['/var/lib/app/db', {}, false],
])(
  'checks whether %s escapes through the links %j: %s',
  async (path, links: Record<string, string>, isEscape) => {
    expect(await escapesThroughLink(path, (one) => Promise.resolve(links[one] ?? one), [])).toBe(
      isEscape,
    );
  },
);

const hookAt = (path: string) => ({ path, variables: {} });
const record = { name: '_acme-challenge.a.test', value: 'proof' };

test('does not run a DNS hook in a directory that containers can mount', async () => {
  await expect(runHook(hookAt('/srv/mine/hook'), 'present', record)).rejects.toThrow(
    'containers can mount',
  );
});

test('does not run a DNS hook that other users can modify', async () => {
  const dir = mkdtempSync(join(tmpdir(), 'trellis-hook-'));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  const hook = join(dir, 'hook');
  writeFileSync(hook, '#!/bin/sh\n');
  chmodSync(hook, 0o777);
  await expect(runHook(hookAt(hook), 'present', record)).rejects.toThrow(
    'is writable by users other than root',
  );
  await expect(runHook(hookAt('/usr/bin/true'), 'present', record)).resolves.toBeUndefined();
});

test('does not mount an iSCSI volume through a link to a system directory', async () => {
  const dir = mkdtempSync(join(tmpdir(), 'trellis-volume-'));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  symlinkSync('/etc', join(dir, 'link'));
  expect([await makeMountPoint(join(dir, 'link')), await makeMountPoint(join(dir, 'own'))]).toEqual(
    [false, true],
  );
});

test('does not mount a link that leaves its storage, even for an allowed directory', async () => {
  const dir = mkdtempSync(join(tmpdir(), 'trellis-storage-'));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  symlinkSync('/mnt', join(dir, 'link'));
  const part = { storage: dir, begin: 'nothing' } as const;
  const mounts = [{ part, source: join(dir, 'link/pool'), target: '/x', isReadOnly: false }];
  expect(await findUnsafeLink(mounts, [])).toContain('outside its storage');
  expect(await findUnsafeLink(mounts, linkTargets({ needs: 7 }))).toBeNull();
  expect(await findUnsafeLink(mounts, ['/mnt/pool'])).toContain('outside its storage');
});

test.each([
  ['/srv/trellis/shop/volumes/x', 'shop', false],
  ['/srv/trellis/blog/volumes/x', 'shop', true],
  ['/srv/trellis/shop/volumes/x', undefined, true],
  ['/srv/apps/other', 'shop', false],
])('follows a link from an allowed directory to %s for project %s: %s', async (to, project, is) => {
  const resolve = (path: string) => Promise.resolve(path === '/srv/apps/shop/x' ? to : path);
  expect(await escapesThroughLink('/srv/apps/shop/x', resolve, ['/srv/apps'], project)).toBe(is);
});

test('creates nothing through a link in a storage', async () => {
  const dir = mkdtempSync(join(tmpdir(), 'trellis-storage-'));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  const part = { storage: join(dir, 'storage'), begin: 'nothing' } as const;
  mkdirSync(part.storage);
  symlinkSync(dir, join(part.storage, 'link'));
  const mount = { part, source: join(part.storage, 'link/new'), target: '/x', isReadOnly: true };
  await expect(
    new StorageParts({ context: { allowedPaths: () => [] } } as never).prepare(
      [mount],
      {} as never,
    ),
  ).rejects.toThrow('refuses to mount');
  expect(existsSync(join(dir, 'new'))).toBe(false);
});
