/** Code asks `crdt/projects/` for a project, and does not infer one from the sources of objects. See ADR 63. */
import { readFileSync } from 'node:fs';
import path from 'node:path';
import { expect, test } from 'vitest';
import { filesOf, root } from './repository.ts';

const source = String.raw`(?:[\w.?()]+\.)?source(?![\w.])`;
const project = String.raw`(?:(?:[\w.?]+\.)?(?:project|name|source)|project\w*\.name)(?![\w.?(])`;
const inference = new RegExp(
  String.raw`\b(?:${source} [=!]== ${project}|${project} [=!]== ${source})`,
);

/** The paths that may compare a source, and why. */
const exceptions: Readonly<Record<string, string>> = {
  'crdt/projects/': 'is the model',
  'daemon/ui/projects/summary.tsx': "groups the rows of the web UI, which have the daemon's answer",
  'daemon/plan/render/network-names.ts': 'compares the project names of its own index',
  'crdt/view.ts': 'builds the view that projects are derived from',
  'crdt/privileges/': 'checks raw fields, also of deleted and invalid objects',
  'daemon/replication/': 'reads the sources of edits',
  'daemon/operations/history/project-history.ts': 'reads raw fields of earlier versions',
  'crdt/file/apply-file.ts': 'decides which file owns an object',
  'crdt/compose/secrets/project-secrets.ts': 'decides whether the file owns a secret',
  'daemon/compose/read-project.ts': 'decides whether another file owns a storage',
  'plugins/packages/confine.ts': 'decides which package owns an object',
  'plugins/variables/': 'decides whether the file owns a secret',
  'daemon/operations/desired/compare-file.ts': "compares a file's path with its name",
  'daemon/compose/shared-resources.ts': "means a mount's source",
  'plugins/forks/': 'means the project that a fork is made from',
  'plugins/storage/host/': "means a replica's primary",
};

function inferencesIn(file: string): string[] {
  const lines = readFileSync(path.join(root, file), 'utf8').split('\n');
  return lines.flatMap((line, index) =>
    inference.test(line) ? `${file}:${index + 1} ${line.trim()}` : [],
  );
}

const found = filesOf('{daemon,crdt,plugins}/**/*.{ts,tsx}').flatMap(inferencesIn);

test('nothing compares a source to find a project: use `projectOf` or `ownerOf`', () => {
  const allowed = Object.keys(exceptions);
  expect(found.filter((place) => !allowed.some((one) => place.startsWith(one)))).toEqual([]);
});

test('every exception is still needed', () => {
  const isUsed = (one: string): boolean => found.some((place) => place.startsWith(one));
  expect(Object.keys(exceptions).filter((one) => !isUsed(one))).toEqual([]);
});

test.each([
  ['view.storage.get(name)?.source === name', true],
  ['services.filter(({ source }) => source === project)', true],
  ['one.source !== deployment.project', true],
  ['name === storage.source', true],
  ['known.source === commandSource', false],
  ['one.follows === source.name', false],
])('`%s` infers a project: %s', (code, expected) => {
  expect(inference.test(code)).toBe(expected);
});
