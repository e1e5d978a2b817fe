/**
 * Tests the ownership of mounted directories with a mock engine. `conformance/docker/surroundings` covers a real
 * engine.
 */
import { spawnSync } from 'node:child_process';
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
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { afterEach, beforeEach, expect, test } from 'vitest';
import type { DesiredStorage, PluginContext } from '../../../plugins/api.ts';
import type { DeployedFiles } from '../../../plugins/docker/volumes/deployed-files.ts';
import type { Engine } from '../../../plugins/docker/engine/engine.ts';
import { StorageParts } from '../../../plugins/docker/volumes/storage-parts.ts';
import type { Volumes } from '../../../plugins/docker/volumes/volumes.ts';

let dir: string;
beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), 'trellis-owners-'));
  mkdirSync(join(dir, 'etc'));
  writeFileSync(join(dir, 'etc/passwd'), 'root:x:0:0::/:\napp:x:1000:50::/:\n');
  writeFileSync(join(dir, 'etc/group'), 'staff:x:60:\n');
});
afterEach(() => rmSync(dir, { recursive: true, force: true }));

/** Sets up an image that runs as `user` and contains the test's /etc/passwd and /etc/group. */
function partsFor(user: string): StorageParts {
  const archiveOf = ({ path }: { path: string }): Readable =>
    Readable.from([spawnSync('tar', ['-c', '-C', join(dir, 'etc'), path.slice(5)]).stdout]);
  const container = {
    id: 'c',
    getArchive: (of: { path: string }) => Promise.resolve(archiveOf(of)),
    remove: () => Promise.resolve(),
  };
  const docker = {
    getImage: () => ({ inspect: () => Promise.resolve({ Config: { User: user } }) }),
    createContainer: () => Promise.resolve(container),
    getContainer: () => container,
  };
  const call = (_: string, ask: (signal: AbortSignal) => unknown): unknown =>
    ask(new AbortController().signal);
  const self = { clusterId: 'c'.repeat(32), hostId: 'a'.repeat(32) };
  return new StorageParts({
    engine: { docker, call } as unknown as Engine,
    context: {
      self,
      blobs: { fetch: async (name: string) => join(dir, name) },
    } as unknown as PluginContext,
    deployed: {} as DeployedFiles,
    volumes: {} as Volumes,
  });
}

test('does not recreate a missing storage directory, and says what to do in the error', async () => {
  const storage = join(dir, 'gone');
  const part = { storage, begin: 'nothing' as const };
  const mount = { source: join(storage, 'data'), part, target: '/x', isReadOnly: false };
  const origin = {
    imageId: () => Promise.resolve('i'),
    formerly: () => Promise.resolve(null),
    user: undefined,
  };
  const parts = partsFor('');
  await expect(parts.prepare([mount], origin)).rejects.toThrow(
    `gone: restore it, or start empty with \`mkdir ${storage}\``,
  );
  const hosts = ['a', 'b'];
  parts.follow([
    { name: 'shop', path: storage, driver: 'sync', hosts } as unknown as DesiredStorage,
  ]);
  await expect(parts.prepare([mount], origin)).rejects.toThrow('gone: `trellis lease switch shop`');
  expect(existsSync(storage)).toBe(false);
});

test('fills a directory even if a service that mounts a path inside it starts first', async () => {
  mkdirSync(join(dir, 'content'));
  writeFileSync(join(dir, 'content/index.php'), '');
  spawnSync('tar', ['-cf', 'web.tar', 'content'], { cwd: dir });
  const mount = (path: string, begin: 'nothing' | { blob: string }) => {
    return {
      source: join(dir, path),
      part: { storage: dir, begin },
      target: '/x',
      isReadOnly: true,
    };
  };
  const [outer, inner] = [mount('web', { blob: 'web.tar' }), mount('web/acme', 'nothing')];
  const origin = { imageId: async () => 'i', formerly: async () => null, user: undefined };
  const parts = partsFor('');
  parts.follow([], [{ mounts: [outer] }, { mounts: [inner] }] as never);
  await parts.prepare([inner], origin);
  await parts.prepare([outer], origin);
  expect(readdirSync(outer.source)).toEqual(['acme', 'index.php']);
});

async function ownersFor(user: string, reported?: string): Promise<string[]> {
  const storage = join(dir, `storage-${user}-${reported ?? ''}`);
  for (const name of ['', 'full', 'theirs', 'fresh/lost+found'])
    mkdirSync(join(storage, name), { recursive: true });
  writeFileSync(join(storage, 'full/file'), 'kept');
  chownSync(join(storage, 'theirs'), 7, 8);
  const part = { storage, begin: 'nothing' as const };
  const parts = ['new', 'full', 'theirs'].map((name) => ({ source: join(storage, name), part }));
  // The root directory of a storage has always been created or mounted beforehand.
  const mounts = [...parts, { source: join(storage, 'fresh') }];
  await partsFor(user).prepare(
    mounts.map((mount) => ({ ...mount, target: '/x', isReadOnly: false })),
    { imageId: () => Promise.resolve('i'), formerly: () => Promise.resolve(null), user: reported },
  );
  return ['new', 'full', 'theirs', 'fresh'].map((name) => {
    const { uid, gid } = statSync(join(storage, name));
    return `${name} ${uid}:${gid}`;
  });
}

test("gives a new directory to the container's user, and keeps the owner of one that has files or is not owned by root", async () => {
  const kept = ['full 0:0', 'theirs 7:8'];
  expect(await ownersFor('app')).toEqual(['new 1000:50', ...kept, 'fresh 1000:50']);
  expect(await ownersFor('app', '1234:staff')).toEqual(['new 1234:60', ...kept, 'fresh 1234:60']);
  expect(await ownersFor('')).toEqual(['new 0:0', ...kept, 'fresh 0:0']);
});
