/** Tests which of an operator's changes can be reverted, using real documents. */
import { objectToLeaves } from '../../../crdt/kinds/object.ts';
import { expect, test } from 'vitest';
import type { ObjectId } from '../../../crdt/ids.ts';
import { levelPut } from '../../../crdt/levels.ts';
import { buildEnvView } from '../../../crdt/view.ts';
import type { LeafPut } from '../../../crdt/document/leaves.ts';
import { revertible } from '../../../daemon/operations/history/revertible.ts';
import { changesBy } from '../../../daemon/replication/changes-by.ts';
import type { KitSession } from '../../cluster-kit.ts';
import { Peer, World } from '../replication/replicas.ts';

const doc = 'env/prod';
const [site, miner] = ['a'.repeat(16), 'b'.repeat(16)] as [ObjectId, ObjectId];

const service = (object: ObjectId, name: string): readonly LeafPut[] => [
  ...[...objectToLeaves('service', { source: 'f', name, role: 'main', image: 'demo' })].map(
    ([pointer, value]) => ({ object, pointer, value }),
  ),
  { object: 'names', pointer: `/service/${name}`, value: object },
];
const roleToPuts = (object: ObjectId, name: string): readonly LeafPut[] => [
  ...[...objectToLeaves('role', { name, source: 'f' })].map(([pointer, value]) => ({
    object,
    pointer,
    value,
  })),
  { object: 'names', pointer: `/role/${name}`, value: object },
];
const gone = (object: ObjectId, name: string): readonly LeafPut[] =>
  service(object, name).map((one) => ({ ...one, value: null }));

const greeting = (value: string): readonly LeafPut[] => [
  { object: site, pointer: '/env/GREETING', value },
];

/** Applies the edits one second apart, and then reverts all edits that `by` made from second `since` on. */
async function editAndRevert(
  steps: readonly (readonly [who: 'ann' | 'eve', puts: readonly LeafPut[]])[],
  { by = 'eve', since = 0 }: { by?: 'ann' | 'eve'; since?: number } = {},
): Promise<{
  peer: Peer;
  take: () => Promise<void>;
  value: (object: ObjectId, at: string) => unknown;
}> {
  const world = new World(1);
  const peer = world.peer(0);
  const logins: Record<'ann' | 'eve', KitSession> = { ann: peer.login(), eve: peer.login() };
  for (const [who, puts] of steps) {
    world.nowMs += 1_000;
    await peer.edit(logins[who], puts);
  }
  const { documents } = peer.replica;
  const { id } = logins[by].session;
  const cleaner = peer.login();
  const take = async (): Promise<void> => {
    const meant = changesBy(
      documents,
      ({ session, atWallMs }) => session === id && atWallMs >= since * 1_000,
    );
    const reader = documents.document(doc);
    const changes = revertible(meant, reader, buildEnvView('prod', reader));
    const puts = changes.map(({ object, pointer, before }) => ({ object, pointer, value: before }));
    if (puts.length > 0) await peer.edit(cleaner, puts);
  };
  await take();
  return { peer, take, value: (object, at) => documents.document(doc).leaf(object, at) };
}

test('restores the values from before the given time, and changes nothing when repeated', async () => {
  const { value, take } = await editAndRevert(
    [
      ['ann', service(site, 'site')],
      ['eve', greeting('Hello')],
      ['eve', greeting('Hacked')],
    ],
    { since: 3 },
  );
  expect(value(site, '/env/GREETING')).toBe('Hello');
  await take();
  expect(value(site, '/env/GREETING')).toBe('Hello');
});

test('removes the objects that the operator created, unless others have edited them since', async () => {
  const alone = await editAndRevert([['eve', service(miner, 'miner')]]);
  expect([alone.value(miner, '/kind'), alone.value('names' as ObjectId, '/service/miner')]).toEqual(
    [null, null],
  );
  const shared = await editAndRevert([
    ['eve', service(site, 'site')],
    ['ann', greeting('Hello')],
  ]);
  expect(shared.value(site, '/kind')).toBe('service');
  expect(shared.value('names' as ObjectId, '/service/site')).toBe(site);
});

test('does not count a restart by another operator as an edit of the object', async () => {
  const restarted = [{ object: miner, pointer: '/restarts', value: 1 }];
  const { peer } = await editAndRevert([
    ['eve', service(miner, 'miner')],
    ['ann', restarted],
  ]);
  const leaves = peer.replica.documents.document(doc).leaves(miner);
  expect([...leaves.values()].every((value) => value === null)).toBe(true);
});

test("keeps a role that other operators' services need, and its host assignments", async () => {
  const role = 'c'.repeat(16) as ObjectId;
  const spare = 'd'.repeat(16) as ObjectId;
  const roleNamed = (object: ObjectId, name: string): readonly LeafPut[] => [
    ...roleToPuts(object, name),
    { object: 'settings', pointer: `/hosts/${'ab'.repeat(16)}/roles/${name}`, value: true },
  ];
  const { value } = await editAndRevert([
    ['eve', [...roleNamed(role, 'main'), ...roleNamed(spare, 'spare')]],
    ['ann', service(site, 'site')],
  ]);
  const at = (name: string): string => `/hosts/${'ab'.repeat(16)}/roles/${name}`;
  expect([value(role, '/kind'), value('settings' as ObjectId, at('main'))]).toEqual(['role', true]);
  expect([value(spare, '/kind'), value('settings' as ObjectId, at('spare'))]).toEqual([null, null]);
});

test('restores objects that the operator deleted, unless their name has been reused', async () => {
  const steps = [
    ['ann', service(site, 'site')],
    ['eve', gone(site, 'site')],
  ] as const;
  expect((await editAndRevert(steps)).value(site, '/name')).toBe('site');
  const taken = await editAndRevert([...steps, ['ann', service(miner, 'site')]]);
  expect(taken.value(site, '/name')).toBe(null);
  expect(taken.value('names' as ObjectId, '/service/site')).toBe(miner);
});

test('restores objects that were removed by a command, unless their name has been reused', async () => {
  const removed: readonly LeafPut[] = [
    { object: site, pointer: '/deleted', value: true },
    { object: 'names', pointer: '/service/site', value: null },
  ];
  const steps = [
    ['ann', service(site, 'site')],
    ['eve', removed],
  ] as const;
  expect((await editAndRevert(steps)).value(site, '/deleted')).toBe(null);
  const taken = await editAndRevert([...steps, ['ann', service(miner, 'site')]]);
  expect(taken.value(site, '/deleted')).toBe(true);
  expect(taken.value('names' as ObjectId, '/service/site')).toBe(miner);
});

test("keeps a service that other operators' services depend on, and its own dependencies", async () => {
  const db = 'e'.repeat(16) as ObjectId;
  const { value } = await editAndRevert([
    ['eve', [...service(db, 'db'), ...service(miner, 'miner')]],
    ['eve', [{ object: miner, pointer: '/env/DB', value: '{{services.db.host}}' }]],
    ['ann', [...service(site, 'site'), { object: site, pointer: '/dependsOn/miner', value: true }]],
  ]);
  expect([value(miner, '/kind'), value(db, '/kind')]).toEqual(['service', 'service']);
});

test('never lowers the feature level of an environment', async () => {
  const { value } = await editAndRevert([['eve', [levelPut(2)]]]);
  expect(value('settings' as ObjectId, '/needs')).toBe(2);
});
