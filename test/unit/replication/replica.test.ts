import { describe, expect, test } from 'vitest';
import type { NodeId, ObjectId } from '../../../crdt/ids.ts';
import { openAs } from '../../../crdt/records.ts';
import { ClusterError } from '../../../daemon/base/errors.ts';
import { createdTogether } from '../../../daemon/replication/history.ts';
import { Disk, emptyInputs, kit, Peer, planOf, World, type Frame } from './replicas.ts';
import type { Topic } from '../../../crdt/facts/topic.ts';

const object = 'a'.repeat(16) as ObjectId;
const put = (pointer: string, value: number) => [{ object, pointer, value }];

describe('edits that cannot be written', () => {
  test('are rolled back and reported, and their session is retired in favor of a new one', async () => {
    const world = new World(1);
    const peer = world.peer(0);
    const login = peer.login();
    await peer.edit(login, put('/a', 1));
    peer.disk.isFull = true;
    expect(await peer.edit(login, put('/a', 2))).toMatchObject({ code: 'DISK_FULL' });
    expect(peer.replica.documents.document('env/prod').leaf(object, '/a')).toBe(1);
    expect(peer.retired).toEqual([login.session.id]);
    peer.disk.isFull = false;
    expect(await peer.edit(login, put('/a', 3))).toMatchObject({ code: 'LOGIN_REQUIRED' });
    expect(await peer.edit(peer.login(), put('/a', 3))).toMatchObject({ changed: 1 });
  });

  test('also roll back dependent edits that were written, because those could never be applied', async () => {
    const world = new World(2);
    const peer = world.peer(0);
    const [one, two] = [peer.login(), peer.login()];
    await peer.edit(one, put('/a', 1));
    world.frames.length = 0;
    peer.disk.isHeld = true;
    peer.disk.isFull = true;
    const lost = peer.edit(one, put('/a', 2));
    peer.disk.isFull = false;
    const after = peer.edit(two, put('/b', 1));
    peer.disk.release();
    expect(await lost).toBeInstanceOf(ClusterError);
    expect(await after).toMatchObject({ code: 'DISK_FULL' });
    expect(peer.retired.toSorted()).toEqual([one.session.id, two.session.id].toSorted());
    expect(world.frames).toEqual([]);
    expect([...peer.replica.documents.document('env/prod').leaves(object)]).toEqual([['/a', 1]]);
  });
});

describe('a virtual machine restored from a memory snapshot', () => {
  /** Restores a host to an earlier copy of its disk and session, after the cluster has received further edits from it. */
  async function restoreSnapshot(
    world: World,
    edits: { readonly since: number; readonly again: number },
    isLost: (frame: Frame) => boolean = () => false,
  ) {
    const login = kit.session(world.peer(0).host);
    world.peer(0).login(login);
    await world.peer(0).edit(login, put('/a', 1));
    world.rounds(2);
    const disk = new Disk();
    for (const [name, records] of world.peer(0).disk.logs) disk.logs.set(name, records);
    for (let i = 0; i < edits.since; i += 1) await world.peer(0).edit(login, put('/a', 10 + i));
    world.rounds(2, isLost);
    const again = new Peer(world, world.peer(0).host, disk);
    again.replica.load();
    again.login(login);
    world.peers[0] = again;
    for (let i = 0; i < edits.again; i += 1) await again.edit(login, put('/b', 20 + i));
    // Drop the frames from before the restore, because their connections closed long ago.
    world.frames.length = 0;
    return { again, login, disk };
  }

  test.each([
    { since: 1, again: 1 },
    { since: 3, again: 1 },
    { since: 1, again: 3 },
    { since: 2, again: 2 },
  ])(
    'discards its edits that reuse sequence numbers: $since before and $again after the restore',
    async (edits) => {
      const world = new World(3);
      const { again, login, disk } = await restoreSnapshot(world, edits);
      world.rounds(12);
      const states = world.peers.map((peer) => peer.state());
      expect(states).toEqual([states[0], states[0], states[0]]);
      const { documents } = again.replica;
      expect(Object.fromEntries(documents.document('env/prod').leaves(object))).toEqual({
        '/a': 9 + edits.since,
      });
      expect([again.retired[0], again.events]).toEqual([login.session.id, ['session.set-back']]);

      const next = again.login();
      expect(await again.edit(next, put('/b', 1))).toMatchObject({ changed: 1 });
      world.rounds(2);
      const rebooted = new Peer(world, again.host, disk, 2);
      rebooted.replica.load();
      expect(rebooted.replica.journal.damages()).toEqual([]);
      expect(rebooted.state()).toEqual(world.peer(1).state());
    },
  );

  test('keeps edits that others depend on, and raises an alarm', async () => {
    const world = new World(3);
    const [, second, third] = world.peers.map(({ host }) => host.node);
    const isWith =
      (node: NodeId | undefined) =>
      ({ from, to }: Frame): boolean =>
        from === node || to === node;
    const { again } = await restoreSnapshot(world, { since: 1, again: 1 }, isWith(third));
    world.rounds(2, isWith(second));
    const other = world.peer(2);
    await other.edit(other.login(), put('/b', 30));
    world.rounds(2, isWith(second));
    world.rounds(4);
    expect(again.replica.documents.document('env/prod').leaf(object, '/b')).toBe(30);
    expect([again.retired, again.events]).toEqual([[], ['session.equivocation']]);
  });
});

describe('sessions', () => {
  test('are replicated with their first edit, and survive a restart', async () => {
    const world = new World(2);
    const [one, two] = [world.peer(0), world.peer(1)];
    const known = two.replica.roster.records().size;
    const [reader, editor] = [one.login(), one.login()];
    expect(one.replica.mayWrite(reader.session.id, 'env/prod')).toBe(true);
    world.rounds(2);
    expect(two.replica.roster.records().size).toBe(known);
    expect(await one.edit(editor, put('/a', 1))).toMatchObject({ changed: 1 });
    expect(await one.edit(editor, put('/a', 1))).toMatchObject({ changed: 0 });
    world.rounds(2);
    expect(two.replica.roster.records().size).toBe(known + 1);
    expect(two.replica.documents.document('env/prod').leaf(object, '/a')).toBe(1);
    const again = new Peer(world, one.host, one.disk, 2);
    again.replica.load();
    expect(again.replica.documents.document('env/prod').leaf(object, '/a')).toBe(1);
    expect(again.replica.roster.anySession(reader.session.id)).toBe(null);
  });

  test('are persisted before a plan that they signed is acknowledged', async () => {
    const world = new World(1);
    const peer = world.peer(0);
    const { session } = peer.login();
    const inputs = emptyInputs(['h1']);
    peer.disk.isHeld = true;
    let answer: unknown = null;
    peer.replica.keptPlans.commit(session, 'prod', { inputs, plan: planOf(inputs) }, (result) => {
      answer = result;
    });
    expect(answer).toBe(null);
    peer.disk.release();
    expect(answer).toHaveProperty('pointerHash');
    const again = new Peer(world, peer.host, peer.disk, 2);
    again.replica.load();
    const signed = again.replica.plans.current('prod')?.signed ?? new Uint8Array();
    expect(openAs('plan', signed)?.record.session).toBe(session.id);
  });
});

test('every host can tell from the edits which objects each apply of a file created', async () => {
  const world = new World(2);
  const peer = world.peer(0);
  const login = peer.login();
  const [a, b, c] = ['a', 'b', 'c'].map((digit) => digit.repeat(16) as ObjectId) as [
    ObjectId,
    ObjectId,
    ObjectId,
  ];
  const made = (...ids: ObjectId[]) =>
    ids.flatMap((id) => [
      { object: id, pointer: '/kind', value: 'service' },
      { object: id, pointer: '/name', value: id },
    ]);
  await peer.edit(login, made(a, b), { source: 'app.yaml' });
  await peer.edit(login, [{ object: a, pointer: '/image', value: 'x' }], { source: 'app.yaml' });
  await peer.edit(login, made(c), { source: 'app.yaml' });
  await peer.edit(login, made('d'.repeat(16) as ObjectId), { source: 'other.yaml' });
  world.rounds(2);
  for (const { replica } of [peer, world.peer(1)]) {
    const groups = createdTogether(replica, 'env/prod', 'app.yaml');
    expect(groups.map((group) => [...group].toSorted())).toEqual([[a, b], [], [c]]);
  }
});

describe('loading from disk', () => {
  test('all acknowledged edits survive a restart without help from peers', async () => {
    const world = new World(2);
    const peer = world.peer(0);
    const login = peer.login();
    for (let count = 0; count < 5; count++) await peer.edit(login, put('/a', count));
    world.rounds(2);
    for (const isSaved of [true, false]) {
      if (isSaved) peer.replica.snapshots.save(true);
      const again = new Peer(world, peer.host, peer.disk, 2);
      again.replica.load();
      expect(again.replica.journal.damages()).toEqual([]);
      const { d, r } = again.replica.sync.summary();
      expect(d).toEqual(world.peer(1).replica.sync.summary().d);
      expect(r).toEqual(world.peer(1).replica.sync.summary().r);
    }
  });

  test('a snapshot that is ahead of the log, behind it or invalid does no harm', async () => {
    const world = new World(1);
    const peer = world.peer(0);
    const login = peer.login();
    for (let count = 0; count < 3; count++) await peer.edit(login, put('/a', count));
    peer.replica.snapshots.save(true);
    const behind = peer.disk.files.get('document-env-prod') ?? new Uint8Array();
    await peer.edit(login, put('/a', 9));
    const log = peer.disk.logs.get('envelopes') ?? [];
    const cases = [
      { file: behind, records: log, value: 9 },
      { file: behind, records: log.slice(0, 2), value: 1 },
      { file: Uint8Array.from([1, 2, 3]), records: log, value: 9 },
      { file: new Uint8Array(), records: log, value: 9 },
    ];
    for (const { file, records, value } of cases) {
      peer.disk.files.set('document-env-prod', file);
      for (const name of ['envelopes', 'envelopes-copy']) peer.disk.logs.set(name, [...records]);
      const again = new Peer(world, peer.host, peer.disk, 2);
      again.replica.load();
      expect(again.replica.documents.document('env/prod').leaf(object, '/a')).toBe(value);
    }
  });

  test('edits after a gap in the log are parked and reported, and applied once peers fill the gap', async () => {
    const world = new World(2);
    const peer = world.peer(0);
    const login = peer.login();
    for (let count = 0; count < 4; count++) await peer.edit(login, put(`/${count}`, count));
    world.rounds(2);
    for (const name of ['envelopes', 'envelopes-copy'])
      peer.disk.logs.set(name, (peer.disk.logs.get(name) ?? []).toSpliced(1, 1));
    const again = new Peer(world, peer.host, peer.disk, 2);
    world.peers[0] = again;
    again.replica.load();
    expect(again.replica.documents.document('env/prod').leaves(object).size).toBe(1);
    expect(again.replica.documents.parkedCount()).toBe(2);
    expect(again.replica.journal.damages()).toMatchObject([{ name: 'envelopes', kind: 'corrupt' }]);
    world.rounds(2);
    expect(again.replica.documents.document('env/prod').leaves(object).size).toBe(4);
  });

  test('invalid records are skipped and reported', () => {
    const world = new World(1);
    const peer = world.peer(0);
    for (const name of ['envelopes', 'roster']) peer.disk.logs.set(name, [Uint8Array.from([1, 2])]);
    peer.disk.files.set('plan-prod', Uint8Array.from([7]));
    peer.disk.files.set('addresses', Uint8Array.from([7]));
    const again = new Peer(world, peer.host, peer.disk, 2);
    again.replica.load();
    expect(again.replica.journal.damages().map((damage) => damage.name)).toContain('envelopes');
    expect(again.replica.plans.current('prod')).toBeNull();
  });
});

test('an oversized status fact is dropped, and the node keeps running', () => {
  const world = new World(1, { factBytesMax: 1_000 });
  const { replica, host } = world.peer(0);
  replica.publish('weather', 'small');
  replica.publish('weather', 'x'.repeat(2_000));
  expect(replica.facts.get('weather' as Topic, host.node, 0)?.value).toBe('small');
});
