/** Tests applying a writable mounted file from other checkouts, with the daemon's own operations. */
import { chmodSync, chownSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { projectDirectory } from '../../../daemon/cli/compose/project-directory.ts';
import { readProject } from '../../../daemon/compose/read-project.ts';
import { permissionsIn } from '../../../daemon/compose/tar.ts';
import type { Desired } from '../../../daemon/compose/file-input.ts';
import { fileOperations } from '../../../daemon/operations/desired/file.ts';
import { runOperation } from '../operations/fake-node.ts';

const text = `name: shop
services:
  app: { image: x, volumes: ['./app.db:/app.db'] }
  backup: { image: x, volumes: ['./app.db:/in.db:ro'] }`;
let dir: string;
let applied: Desired;

beforeEach(async () => {
  dir = mkdtempSync(path.join(tmpdir(), 'trellis-live-'));
  applied = {};
  checkOut(1000, 0o664);
  await apply();
});
afterEach(() => rmSync(dir, { recursive: true, force: true }));

const at = (name: string): string => path.join(dir, name);

function checkOut(owner: number, mode: number, rows = 'rows'): void {
  for (const [name, contents] of Object.entries({ 'compose.yaml': text, 'app.db': rows })) {
    writeFileSync(at(name), contents);
    chownSync(at(name), owner, owner);
    chmodSync(at(name), mode);
  }
}

/** Applies the checkout, and returns whether anything changed and the permissions that the file is deployed with. */
async function apply() {
  const before = applied;
  const services = Object.entries(before.services ?? {}).map(
    ([name, fields]) =>
      [name, { ...fields, source: 'shop', dependsOn: [], env: {}, command: [] }] as const,
  );
  const node = { env: 'e', envView: () => ({ services: new Map(services) }) };
  const context = { node, blobs: { path: at } };
  const project = before.services && {
    role: 'main',
    mayMove: true,
    source: 'shop',
    hasFiles: true,
  };
  const answers: Record<string, () => unknown> = {
    'project/ground': () => ({ level: 4, project: project ?? null, roles: [], hosts: [] }),
    'desired/export': () => before,
    'file/salt': () =>
      runOperation(fileOperations, 'file/salt', { source: 'shop' }, context as never),
  };
  const files = projectDirectory(dir);
  const { params, notes } = await readProject(
    {
      params: {},
      isApplied: true,
      files,
      variables: {},
      call: async (name) => answers[name]!() as never,
      placeOf: () => ({
        project: { directory: dir, services: [], isOthers: false },
        refusal: null,
      }),
    },
    { text, fileName: 'compose.yaml', directory: dir, isPipe: false, isChosen: true },
  );
  applied = JSON.parse(String(params['text'])) as Desired;
  for (const [hash, bytes] of files.archivesIn(String(params['text'])))
    writeFileSync(at(hash), bytes);
  const hashes = Object.values(applied.services!).flatMap(({ carries }) => Object.values(carries!));
  expect(new Set(hashes).size).toBe(1);
  const { uid, mode } = permissionsIn(readFileSync(at(hashes[0] as string)).subarray(1024));
  const isChanged = JSON.stringify(applied) !== JSON.stringify(before);
  return { isChanged, file: `${uid} ${mode.toString(8)}`, notes: notes.join('\n') };
}

test.each([
  [0, 0o664],
  [1000, 0o644],
  [3_000_000, 0o600],
])('a checkout with owner %i and mode %i changes nothing', async (owner, mode) => {
  checkOut(owner, mode);
  const { notes, ...result } = await apply();
  expect(result).toEqual({ isChanged: false, file: '1000 664' });
  expect(notes).toContain('./app.db has another owner or mode than its copy');
  expect(notes).not.toContain('replaces');
});

test('new contents keep the owner, and the plan says that they replace the data', async () => {
  checkOut(0, 0o644, '');
  const { notes, ...result } = await apply();
  expect(result).toEqual({ isChanged: true, file: '1000 664' });
  expect(notes).toContain('./app.db has changed and replaces /srv/trellis/shop/single/app.db');
});

test('an owner or mode that was set on the one file is applied, and then kept', async () => {
  chmodSync(at('app.db'), 0o775);
  expect(await apply()).toMatchObject({ file: '1000 775' });
  chownSync(at('app.db'), 3_000_000, 70);
  chmodSync(at('app.db'), 0o600);
  const notes = expect.stringContaining('gets the new owner or mode');
  expect(await apply()).toMatchObject({ file: '3000000 600', notes });
  checkOut(0, 0o644);
  expect(await apply()).toMatchObject({ isChanged: false, file: '3000000 600' });
});
