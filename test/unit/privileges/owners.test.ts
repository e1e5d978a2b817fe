/** Domains, images, files and storage keep their owner, and every host refuses a limited operator's reference to them. */
import { expect, test } from 'vitest';
import { LeafSet } from '../../../crdt/document/leaf-reading.ts';
import type { LeafPut, LeafValue } from '../../../crdt/document/leaves.ts';
import { FieldReader } from '../../../crdt/file/field-reader.ts';
import { FileErrors, parseTree } from '../../../crdt/file/file-tree.ts';
import type { Described, Form } from '../../../crdt/kinds/field.ts';
import { readParts, storeParts } from '../../../crdt/kinds/group.ts';
import { objectKinds, tableOf } from '../../../crdt/kinds/kinds.ts';
import { knownLevel } from '../../../crdt/levels.ts';
import { pushedOrigin } from '../../../crdt/settings.ts';
import {
  fileWith,
  foreignReferences,
  type ForeignReference,
} from '../../testbed/foreign-references.ts';
import { cluster } from './two-operators.ts';

type Leaves = Record<string, LeafValue>;
const put = (id: string, leaves: Leaves) =>
  Object.entries(leaves).map(
    ([pointer, value]) =>
      ({ object: id.length > 1 ? id : id.repeat(16), pointer, value }) as LeafPut,
  );
const object = (id: string, kind: string, name: string, source: string, leaves: Leaves = {}) =>
  put(id, { '/kind': kind, '/name': name, '/source': source, ...leaves });
const site = (name: string) => object('f', 'site', name, 'shop', { '/service': 'shop-app' });
const file = 'b'.repeat(64);
const gone = { '/deleted': true };

async function limited(level = knownLevel, more: LeafPut[] = []) {
  const made = await cluster(3, level, { right: 'project', project: 'shop' });
  await made.admin([
    ...object('a', 'service', 'shop-app', 'shop', { '/role': 'main', '/image': 'shop-app' }),
    ...object('b', 'service', 'blog-web', 'blog', {
      '/role': 'main',
      '/image': 'blog-web',
      '/carries/~1a': file,
    }),
    ...object('c', 'site', 'blog.example.test', 'blog', { '/service': 'blog-web' }),
    ...object('d', 'site', 'old.example.test', 'command', { '/service': 'blog-web', ...gone }),
    ...object('1', 'site', 'ui.example.test', 'command', { '/service': 'trellis' }),
    ...object('2', 'site', '*.blog.test', 'blog', { '/service': 'blog-web' }),
    ...put('settings', {
      '/grants/shop/domain/*.example.test': true,
      '/grants/shop/domain/*.blog.test': true,
      '/grants/shop/domain/ui.example.test': true,
      '/images/payroll': ['0'.repeat(64), 'sha256:0', 1, 'linux/amd64', pushedOrigin],
    }),
    ...more,
  ]);
  made.world.rounds(3);
  return made;
}

async function expectRefused(
  made: Awaited<ReturnType<typeof limited>>,
  puts: LeafPut[],
  reason: string,
) {
  const { world, operator, unchecked } = made;
  expect(await operator(puts)).toMatchObject({
    code: 'FORBIDDEN',
    message: expect.stringContaining(reason),
  });
  unchecked(puts);
  world.rounds(4);
  expect([world.peer(1).events, world.peer(2).events]).toEqual([
    ['edit.forbidden'],
    ['edit.forbidden'],
  ]);
}

function putsOf(sample: ForeignReference): LeafPut[] {
  const errors = new FileErrors('');
  const { fields } = tableOf(sample.kind);
  const only = (node: unknown) => (node as { entries: { key: string; value: never }[] }).entries;
  const { key, value } = only(only(parseTree(fileWith(sample, 'nginx:1'), errors))[1]!.value)[0]!;
  const reader = new FieldReader(
    new Map(only(value).map((one) => [one.key, one as never])),
    '',
    errors,
  );
  const leaves = new LeafSet();
  storeParts(fields, leaves, '', readParts(fields, reader, { at: value }));
  expect(errors.count).toBe(0);
  return object('f', sample.kind, key, 'shop', Object.fromEntries(leaves.map));
}

test.each(foreignReferences(file))('no host accepts a foreign $field', async (sample) => {
  await expectRefused(await limited(), putsOf(sample), sample.refusal);
});

test('a nested field declares a reference only where hosts read its declaration', () => {
  const ignored = (parts: Described, isRead: boolean): string[] =>
    Object.entries(parts).flatMap(([key, { refersTo, form }]) => [
      ...(!isRead && typeof refersTo === 'function' ? [key] : []),
      ...ignored(form.parts ?? {}, isRead && refersTo === 'parts' && (form as Form).leaves !== ''),
    ]);
  const owned = objectKinds.filter((kind) => tableOf(kind).nameRefersTo !== undefined);
  expect(owned.toSorted()).toEqual(['secret', 'service', 'site', 'storage']);
  expect(owned.flatMap((kind) => ignored(tableOf(kind).fields, true))).toEqual([]);
});

const storage = (id: string, name: string, source: string, leaves: Leaves = {}) =>
  object(id, 'storage', name, source, { '/role': 'main', '/path': '/srv/trellis/shop', ...leaves });

test.each<[string, LeafPut[], LeafPut[]?]>([
  ['use domain old.example.test', site('old.example.test')],
  ['use domain ui.example.test/ui, because the web UI', site('ui.example.test/ui')],
  ['would get requests for old.example.test', site('*.example.test')],
  [
    'would get requests for old.example.test',
    site('*.example.test'),
    put('d', { '/name': 'old.example.test/app', '/deleted': false }),
  ],
  ['use domain a.blog.test', site('a.blog.test')],
  ['use image payroll', put('a', { '/image': 'docker.io/library/payroll:latest' })],
  ['replace image payroll', put('settings', { '/images/payroll': null })],
  [`file ${file}`, put('a', { '/carries/~1a': file, '/carries/~1b': 'invalid until removed' })],
  [`file ${file}`, put('a', { '/carries/~1a': file }), put('b', gone)],
  ['use network blog.default', put('a', { '/networks/blog.default': [] })],
  ['change storage shop', storage('f', 'shop', 'shop'), storage('3', 'shop', '/old.yaml', gone)],
  ['use storage path', storage('f', 'shop', 'shop'), storage('3', 'payroll', 'command', gone)],
  ['use storage shop', put('a', { '/follows': 'shop' }), storage('3', 'shop', '/other.yaml')],
])('%#: no host accepts "%s"', async (reason, puts, before = []) => {
  await expectRefused(await limited(knownLevel, before), puts, reason);
});

test('every host accepts free names, exact grants, and what the project had before', async () => {
  const { world, operator } = await limited(knownLevel, [
    ...object('3', 'site', 'mine.example.test', 'command', { '/service': 'shop-gone', ...gone }),
    ...storage('4', 'shop', 'shop', gone),
    ...put('settings', {
      '/grants/shop/domain/blog.example.test~1shop': true,
      '/grants/shop/service/blog-web': true,
      '/grants/shop/image/payroll': true,
    }),
  ]);
  const edit = await operator([
    ...['new.example.test', 'mine.example.test', 'blog.example.test/shop'].flatMap((name, at) =>
      object(String(5 + at), 'site', name, 'shop', { '/service': 'shop-app' }),
    ),
    ...storage('8', 'shop', 'shop'),
    ...put('a', {
      '/image': 'payroll',
      '/dependsOn/blog-web': true,
      '/carries/~1a': 'c'.repeat(64),
    }),
  ]);
  expect(edit).toHaveProperty('hash');
  world.rounds(4);
  expect(
    world
      .peer(1)
      .replica.documents.document('env/prod')
      .leaf('a'.repeat(16) as never, '/image'),
  ).toBe('payroll');
});

test('a wildcard site is accepted if the domains of others have sites for all of their paths', async () => {
  const { operator } = await limited(knownLevel, put('d', { '/deleted': false }));
  expect(await operator(site('*.example.test'))).toHaveProperty('hash');
});

test('at the previous level, a host refuses to sign such an edit, but accepts it from the previous release', async () => {
  const { world, operator, unchecked, leaves } = await limited(8);
  const puts = [...site('blog.example.test/login'), ...put('a', { '/dependsOn/blog-web': true })];
  expect(await operator(puts)).toMatchObject({ code: 'FORBIDDEN' });
  unchecked(puts);
  world.rounds(4);
  expect(leaves(1)).toMatchObject({ '/dependsOn/blog-web': true });
});
