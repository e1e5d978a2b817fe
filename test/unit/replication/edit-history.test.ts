/** Tests the edit history, which lists each edit with the values before and after it. */
import { expect, test } from 'vitest';
import type { ObjectId } from '../../../crdt/ids.ts';
import type { LeafValue } from '../../../crdt/document/leaves.ts';
import { Documents } from '../../../daemon/replication/documents.ts';
import type { DocumentsOptions } from '../../../daemon/replication/documents.ts';
import { PastEdits } from '../../../daemon/replication/past-edits.ts';
import { Peer, World } from './replicas.ts';

const object = 'a'.repeat(16) as ObjectId;
const put = (pointer: string, value: LeafValue) => [{ object, pointer, value }];

/** Lists the changes to a field, newest first, as 'before > after'. '!' marks the current value. */
function history({ replica }: Peer, pointer = '/image'): readonly string[] {
  const past = new PastEdits(replica, () => ['cluster', 'env/prod']);
  return past.edits().flatMap((edit) =>
    past
      .changes(edit)
      .filter((change) => change.pointer === pointer)
      .map(({ before, value, now }) => {
        const mark = now[0] === edit.hash ? '!'.repeat(now.length) : '';
        return `${String(before)} > ${String(value)}${mark}`;
      }),
  );
}

test('edits of all documents are listed newest first, in causal order even if a clock is wrong', async () => {
  const world = new World(2);
  const [one, two] = [world.peer(0), world.peer(1)];
  world.nowMs = 4_000_000;
  await one.edit(one.login(), put('/c', 1), { doc: 'cluster' });
  world.nowMs = 5_000_000;
  await one.edit(one.login(), put('/image', 'demo:1'));
  world.rounds(2);
  // The second replica's clock is more than an hour behind.
  const nowMs = world.nowMs;
  world.nowMs = 1_000_000;
  await two.edit(two.login(), put('/image', 'demo:2'));
  world.nowMs = nowMs;
  world.rounds(2);
  for (const peer of world.peers) {
    const past = new PastEdits(peer.replica, () => ['cluster', 'env/prod']);
    expect(past.edits().map(({ doc }) => doc)).toEqual(['env/prod', 'env/prod', 'cluster']);
    expect(past.edits()[0]).toMatchObject({ atWallMs: 1_000_000 });
    expect(past.edits().map((edit) => past.operatorOf(edit))).toEqual(['admin', 'admin', 'admin']);
    expect(history(peer)).toEqual(['demo:1 > demo:2!', 'null > demo:1']);
  }
});

test('concurrent edits to a field show the same previous value, and both are listed until one is chosen', async () => {
  const world = new World(2);
  const [one, two] = [world.peer(0), world.peer(1)];
  await one.edit(one.login(), put('/image', 'demo:1'));
  world.rounds(2);
  await one.edit(one.login(), put('/image', 'demo:2'));
  await two.edit(two.login(), put('/image', 'demo:3'));
  world.rounds(2);
  const current = one.replica.documents.document('env/prod').leaf(object, '/image');
  const lines = ['demo:2', 'demo:3'].map(
    (image) => `demo:1 > ${image}${image === current ? '!!' : ''}`,
  );
  for (const peer of world.peers)
    expect(history(peer).toSorted()).toEqual([...lines, 'null > demo:1'].toSorted());
  // The next edit's previous value is the one that won on all hosts.
  await two.edit(two.login(), put('/image', 'demo:4'));
  expect(history(two)[0]).toBe(`${String(current)} > demo:4!`);
});

test('resolving a conflict with the current value shows that value, without the intermediate write', async () => {
  const world = new World(2);
  const [one, two] = [world.peer(0), world.peer(1)];
  await one.edit(one.login(), put('/image', 'demo:1'));
  world.rounds(2);
  await one.edit(one.login(), put('/image', 'demo:2'));
  await two.edit(two.login(), put('/image', 'demo:3'));
  world.rounds(2);
  const current = String(one.replica.documents.document('env/prod').leaf(object, '/image'));
  await one.edit(one.login(), put('/image', current));
  expect(history(one)[0]).toBe(`${current} > ${current}!`);
});

test('previous values are unchanged after a restart from a saved document', async () => {
  const world = new World(1);
  const one = world.peer(0);
  const login = one.login();
  for (let count = 0; count < 250; count++) await one.edit(login, put('/image', `demo:${count}`));
  expect([...one.disk.files.keys()]).toContain('document-env-prod');
  const again = new Peer(world, one.host, one.disk, 2);
  again.replica.load();
  expect(history(again)).toEqual(history(one));
  expect(history(again).slice(0, 2)).toEqual(['demo:248 > demo:249!', 'demo:247 > demo:248']);
});

/** Simulates documents compacted by a later release, in which overwritten values are no longer available. */
class Compacted extends Documents {
  override entryOfOp(): null {
    return null;
  }
}

test('a previous value that is no longer available is reported as unknown', async () => {
  const world = new World(1);
  const one = world.peer(0);
  await one.edit(one.login(), put('/image', 'demo:1'));
  await one.edit(one.login(), put('/image', 'demo:2'));
  const { roster, documents } = one.replica;
  const compacted = new Compacted({} as DocumentsOptions);
  compacted.restore('env/prod', documents.entries('env/prod'), null);
  const past = new PastEdits({ roster, documents: compacted }, () => ['cluster', 'env/prod']);
  const [newest] = past.edits();
  expect(newest === undefined ? [] : past.changes(newest)).toMatchObject([
    { value: 'demo:2', before: undefined, now: [] },
  ]);
});
