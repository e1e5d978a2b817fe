/** Every host keeps an operator who is limited to the project shop within it, even if a modified daemon signs their edits. */
import { expect, test } from 'vitest';
import type { LeafPut, LeafValue } from '../../../crdt/document/leaves.ts';
import { knownLevel } from '../../../crdt/levels.ts';
import { cluster } from './two-operators.ts';

type Leaves = Record<string, LeafValue>;
const put = (id: string, leaves: Leaves) =>
  Object.entries(leaves).map(
    ([pointer, value]) =>
      ({ object: id.length > 1 ? id : id.repeat(16), pointer, value }) as LeafPut,
  );
const object = (id: string, kind: string, name: string, source: string, leaves: Leaves = {}) =>
  put(id, { '/kind': kind, '/name': name, '/source': source, '/role': 'web', ...leaves });
const own = (leaves: Leaves) => put('a', leaves);
const site = (name: string, leaves: Leaves = {}) =>
  object('f', 'site', name, 'shop', { '/service': 'shop-web', ...leaves });
const image = ['0'.repeat(64), 'sha256:0', 1];

async function limited() {
  const made = await cluster(2, knownLevel, { right: 'project', project: 'shop' });
  await made.admin([
    ...object('a', 'service', 'shop-web', 'shop', {
      '/image': 'shop-web',
      '/hostPaths/~1old': '/srv/trellis/old',
    }),
    ...object('b', 'service', 'blog-db', 'blog', { '/image': 'postgres:17' }),
    ...object('c', 'service', 'shop-admin-web', 'shop-admin', { '/image': 'shop-admin-web' }),
    ...put('settings', {
      '/grants/shop/port/8080': true,
      '/grants/shop/domain/*.shop.test': true,
      '/grants/blog/port/81': true,
    }),
  ]);
  made.world.rounds(3);
  return made;
}

test.each<[string, LeafPut[]]>([
  ['change service blog-db', put('b', { '/image': 'x' })],
  ['change service blog-db', put('b', { '/source': 'shop' })],
  ['change service blog-db', put('b', { '/deleted': true })],
  ['change service blog-db', put('names', { '/service/blog-db': 'a'.repeat(16) })],
  ['change service blog-db', object('f', 'service', 'blog-db', 'shop')],
  ['change service shop-admin-db', object('f', 'service', 'shop-admin-db', 'shop')],
  ['change service shop-web', own({ '/source': 'blog' })],
  ['change secret blog.key', object('f', 'secret', 'blog.key', 'shop')],
  ['change role web', object('f', 'role', 'web', 'shop')],
  [
    'use storage path /srv/trellis/blog',
    object('f', 'storage', 'shop', 'shop', { '/path': '/srv/trellis/blog' }),
  ],
  ['use host path /srv/trellis/blog', own({ '/hostPaths/~1x': '/srv/trellis/blog:ro' })],
  ['use storage blog', own({ '/follows': 'blog' })],
  ['use port 81', own({ '/ports/a/host': 81 })],
  ['use network blog.default', own({ '/networks/blog.default': ['web'] })],
  ['use network 10.0.0.0/24', own({ '/subnets/shop.default': '10.0.0.0/24' })],
  ['use secret blog.key', own({ '/env/A': '{{\tsecret.blog.key }}' })],
  ['use secret blog.key', own({ '/health/command': ['echo', '{{secret.blog.key}}'] })],
  ['use secret trellis:git:shop', own({ '/secrets': ['trellis:git:shop file=key'] })],
  ['use configuration value key', own({ '/command': ['{{config.key}}'] })],
  ['use service blog-db', own({ '/pidMode': 'with:blog-db' })],
  ['use image shop-admin-web', own({ '/image': 'docker.io/library/shop-admin-web:latest' })],
  ['use image ID', own({ '/image': 'sha256:ab12' })],
  ['use domain blog.test/shop', site('blog.test/shop')],
  ['use domain blog.test', site('a.shop.test', { '/aliases': ['blog.test'] })],
  ['use service blog-db', site('a.shop.test', { '/service': 'blog-db' })],
  ['use port 443', site(':443')],
  ['replace image postgres:17', put('settings', { '/images/postgres:17': image })],
  ['replace image redis:7 of blog', put('settings', { '/images/redis:7 in blog': image })],
  ['replace image redis:7 of blog', put('settings', { '/pushed/redis:7 in blog': true })],
  ['replace image blog-next', put('settings', { '/images/blog-next': image })],
  ['/grants/shop/port/80', put('settings', { '/grants/shop/port/80': true })],
  ['/deployments/blog', put('settings', { '/deployments/blog/paused': 'yes' })],
  ['/numbers/blog-db', put('settings', { '/numbers/blog-db/sql': 20_001 })],
  ['/frozen', put('settings', { '/frozen': true })],
])('%#: no host accepts "%s"', async (reason, puts) => {
  const { world, operator, unchecked } = await limited();
  expect(await operator(puts)).toMatchObject({
    code: 'FORBIDDEN',
    message: expect.stringContaining(reason),
  });
  unchecked(puts);
  world.rounds(3);
  expect(world.peer(1).events).toEqual(['edit.forbidden']);
});

test("every host accepts the project's own objects, its grants, and what an admin has given it", async () => {
  const { world, operator, leaves } = await limited();
  await operator([
    ...own({
      '/image': 'postgres:17',
      '/ports/a/host': 8080,
      '/follows': 'shop',
      '/env/A': '{{secret.shop.key}}',
    }),
    ...site('a.shop.test/api'),
    ...object('e', 'secret', 'shop.key', 'command'),
    ...put('settings', {
      '/images/shop-web': image,
      '/images/redis:7': image,
      '/addresses/shop-web': 7,
    }),
  ]);
  world.rounds(3);
  expect(leaves(1)).toMatchObject({
    '/image': 'postgres:17',
    '/hostPaths/~1old': '/srv/trellis/old',
  });
});
