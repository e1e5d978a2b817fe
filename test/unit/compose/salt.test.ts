/** Tests the hashes of distributed files, which must be stable across applies and must not reveal the contents. */
import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import type { Hash } from '../../../crdt/ids.ts';
import { projectDirectory } from '../../../daemon/cli/compose/project-directory.ts';
import { tarOf } from '../../../daemon/compose/tar.ts';
import { applyOperations } from '../../../daemon/operations/desired/apply.ts';
import { fileOperations } from '../../../daemon/operations/desired/file.ts';
import { ExtraFiles } from '../../../daemon/compose/extra-files.ts';
import { FakeNode, runOperation } from '../operations/fake-node.ts';
import type { ProjectSalt } from '../../../daemon/answers/project.ts';

const password = new TextEncoder().encode('hunter2');
const sha256 = (bytes: Uint8Array): string => createHash('sha256').update(bytes).digest('hex');
const guessed = sha256(tarOf([{ path: '', bytes: password, rights: { mode: 0o444 } }]));
let dir: string;

beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), 'trellis-salt-'));
  writeFileSync(join(dir, 'password'), password);
});
afterEach(() => rmSync(dir, { recursive: true, force: true }));

const bring = (): ExtraFiles => new ExtraFiles([{ path: 'password', bytes: password }]);
const nameIn = (files: Pick<ExtraFiles, 'pack'>): string => {
  const made = files.pack('password', { mode: 0o444, uid: 0, gid: 0 });
  return 'hash' in made ? made.hash : made.refusal;
};

test("salts a file's hash and gives containers only the file's contents", () => {
  const files = bring();
  const name = nameIn(files);
  expect(new Set([name, nameIn(bring()), nameIn(projectDirectory(dir)), guessed]).size).toBe(4);
  const archive = files.packed.get(name) ?? new Uint8Array();
  expect(sha256(archive)).toBe(name);
  const to = mkdtempSync(join(dir, 'to-'));
  // Unpack the archive the way that hosts of all releases do.
  const args = ['-x', '-p', '--numeric-owner', '-f', '-', '-C', to, '--', 'content'];
  execFileSync('tar', args, { input: archive });
  expect([readdirSync(to), readFileSync(join(to, 'content'), 'utf8')]).toEqual([
    ['content'],
    'hunter2',
  ]);
});

test("keeps a project's file hashes the same in the CLI and the web UI", async () => {
  const node = new FakeNode(['h1']);
  node.host('h1').roles = ['web'];
  const files = bring();
  const name = nameIn(files);
  const stored = join(dir, name);
  writeFileSync(stored, files.packed.get(name) ?? '');
  const carries = { '/plain': guessed, '/run/secrets/password': name };
  const service = { role: 'web', image: 'x', carries };
  const text = JSON.stringify({ apiVersion: 'trellis/v1', services: { 'shop-db': service } });
  await runOperation(applyOperations, 'desired/apply', { text, source: 'shop' }, { node });
  const blobs = { path: (hash: Hash) => (hash === name ? stored : null) };
  const salt = (source: string) =>
    runOperation(fileOperations, 'file/salt', { source }, { node, blobs } as never);
  const known = (await salt('shop')) as ProjectSalt;
  expect(known).toEqual({ salt: expect.stringMatching(/^[0-9a-f]{32}$/), names: [guessed, name] });
  expect(await salt('other')).toEqual({ salt: null, names: [] });
  for (const again of [bring(), projectDirectory(dir)]) {
    again.follow({ ...known, names: [name] });
    expect(nameIn(again)).toBe(name);
    // Older releases used no salt, and changing the hash would recreate containers.
    again.follow({ salt: null, names: [guessed] });
    expect(nameIn(again)).toBe(guessed);
  }
  const operation = fileOperations.find(({ command }) => command === 'salt');
  expect(operation?.access).toBe('local');
});
