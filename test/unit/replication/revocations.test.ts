/** Tests that every host treats a signature made after its signer's revocation in the same way. */
import { describe, expect, test } from 'vitest';
import { hex } from '../../../crdt/ids.ts';
import type { ObjectId } from '../../../crdt/ids.ts';
import { seal } from '../../../crdt/records.ts';
import type {
  AnyRecord,
  OperatorRecord,
  RemovalRecord,
  SignedBytes,
} from '../../../crdt/records.ts';
import type { KeyPair } from '../../../daemon/base/ports.ts';
import type { RevocationSubject } from '../../../daemon/replication/access/revocation-scope.ts';
import { changesBy } from '../../../daemon/replication/changes-by.ts';
import type { Entry } from '../../../daemon/replication/chain-entry.ts';
import type { KitSession } from '../../cluster-kit.ts';
import { kit, Peer, World } from './replicas.ts';

const object = 'a'.repeat(16) as ObjectId;
const put = (pointer: string, value: number) => [{ object, pointer, value }];
const head = { v: 1, clusterId: kit.clusterId };
const env = 'env/prod';

function signed(record: AnyRecord, keys: KeyPair): SignedBytes {
  return seal(record, (bytes) => keys.sign(bytes));
}

function knew({ replica }: Peer, ended: RevocationSubject): NonNullable<RemovalRecord['knew']> {
  return replica.knownOf(ended);
}

/** Creates a revocation signed by `by`, listing what `peer` knows the revoked key to have signed. */
function revoke(peer: Peer, by: KitSession, ended: RevocationSubject): SignedBytes {
  const [kind, id] = Object.entries(ended)[0] as [string, string];
  const subject = kind === 'login' ? 'session' : (kind as 'operator');
  const login = kind === 'login' ? { login: Uint8Array.from(Buffer.from(id, 'hex')) } : {};
  const record: AnyRecord = {
    ...head,
    kind: 'removal',
    subject,
    id: kind === 'login' ? by.session.id : id,
    by: by.session.id,
    reason: 'test',
    knew: knew(peer, ended),
    ...login,
  };
  return signed(record, by.keys);
}

function operatorRecord(
  name: string,
  by: KitSession,
  rights: OperatorRecord['rights'] = [{ right: 'admin' }],
): SignedBytes {
  const { publicKey } = kit.otherOperator(name);
  const record = { ...head, kind: 'operator', publicKey, name, seq: 0, isFirst: false } as const;
  return signed({ ...record, signedBy: by.session.id, rights }, by.keys);
}

function inviteBy(by: KitSession): SignedBytes {
  const record: AnyRecord = {
    ...head,
    kind: 'invite',
    id: 'ab'.repeat(16),
    session: by.session.id,
    codeHash: 'c'.repeat(64),
    env: 'prod',
    roles: [],
    uses: 3,
    expiresAt: 1,
  };
  return signed(record, by.keys);
}

function values(world: World): unknown[] {
  return world.peers.map(({ replica }) =>
    Object.fromEntries(replica.documents.document(env).leaves(object)),
  );
}

function replicate(world: World, ...records: readonly SignedBytes[]): void {
  for (const record of records) world.peer(0).replica.addRoster(record);
  world.rounds(3);
}

describe('a revoked login', () => {
  test('keeps its earlier edits, while later ones are rejected everywhere and raise an alert', async () => {
    const world = new World(3);
    const [one, two] = [world.peer(0), world.peer(1)];
    const login = two.login();
    await two.edit(login, put('/a', 1));
    world.rounds(2);
    replicate(world, revoke(two, login, { login: hex(login.login) }));
    expect(two.replica.mayWrite(login.session.id, env)).toBe(false);

    // Simulate stolen keys on a daemon that has not received the revocation.
    const thief = new Peer(world, two.host);
    thief.login(login);
    thief.replica.roster.accept(login.record);
    thief.replica.documents.accept(two.replica.documents.entries(env).map((entry) => entry.signed));
    expect(await thief.edit(login, put('/a', 2))).toMatchObject({ changed: 1 });
    const all = thief.replica.documents.entries(env).map((entry) => entry.signed);
    expect(all).toHaveLength(2);
    one.replica.documents.accept(all);
    world.rounds(2);
    expect(values(world)).toEqual([{ '/a': 1 }, { '/a': 1 }, { '/a': 1 }]);
    expect(one.events).toEqual(['session.late-signature']);
  });

  test('cannot be used to create a valid session from a copy of its key', async () => {
    const world = new World(2);
    const [one, two] = [world.peer(0), world.peer(1)];
    const login = two.login(kit.namedSession(two.host, 'genuine', { login: 'copied' }));
    await two.edit(login, put('/a', 1));
    world.rounds(2);
    replicate(world, revoke(two, login, { login: hex(login.login) }));
    const copy = kit.namedSession(two.host, 'copied', { login: 'copied' });
    expect(hex(copy.login)).toBe(hex(login.login));
    two.login(copy);
    expect(await two.edit(copy, put('/a', 2))).toMatchObject({ code: 'FORBIDDEN' });
    const invite = inviteBy(copy);
    one.replica.addRoster(copy.record);
    one.replica.addRoster(invite);
    expect(one.replica.roster.invites()).toEqual([]);
  });

  test('has edits reverted that were applied before the revocation arrived, unless other edits depend on them', async () => {
    for (const isBuiltOn of [false, true]) {
      const world = new World(3);
      const [one, two, three] = [world.peer(0), world.peer(1), world.peer(2)];
      const login = two.login();
      await two.edit(login, put('/a', 1));
      world.rounds(2);
      // The first peer revokes the login while the others, partitioned from it, receive one more edit.
      const ending = revoke(one, one.login(), { login: hex(login.login) });
      const isCut = ({ from, to }: { from: string; to: string }): boolean =>
        from === one.host.node || to === one.host.node;
      await two.edit(login, put('/a', 2));
      world.rounds(2, isCut);
      if (isBuiltOn) await three.edit(three.login(), put('/b', 1));
      world.rounds(2, isCut);
      replicate(world, ending);
      world.rounds(3);
      const expected = isBuiltOn ? { '/a': 2, '/b': 1 } : { '/a': 1 };
      expect(values(world)).toEqual([expected, expected, expected]);
      expect(three.state()).toEqual(one.state());
      const again = new Peer(world, three.host, three.disk, 2);
      again.replica.load();
      expect(Object.fromEntries(again.replica.documents.document(env).leaves(object))).toEqual(
        expected,
      );
      expect(again.events).toEqual([]);
    }
  });
});

describe('removed operators', () => {
  test('a host that joins later accepts their earlier edits, but none made after the removal', async () => {
    const world = new World(3);
    const [one, two] = [world.peer(0), world.peer(1)];
    const anna = one.login();
    replicate(
      world,
      anna.record,
      operatorRecord('ben', anna, [{ right: 'operator', env: 'prod' }]),
    );
    const ben = two.login(kit.session(two.host, { operator: kit.otherOperator('ben') }));
    expect(await two.edit(ben, put('/a', 1))).toMatchObject({ changed: 1 });
    expect(await two.edit(ben, put('/a', 1), { doc: 'cluster' })).toMatchObject({
      code: 'FORBIDDEN',
    });
    world.rounds(2);
    replicate(world, revoke(one, anna, { operator: idOf('ben') }));
    expect(await two.edit(ben, put('/a', 2))).toMatchObject({ code: 'FORBIDDEN' });
    expect(one.replica.roster.operators().map(({ name }) => name)).toEqual(['admin']);
    const newcomer = new Peer(world, world.peer(2).host);
    for (const record of one.replica.roster.records().values())
      newcomer.replica.roster.accept(record);
    newcomer.replica.documents.accept(one.replica.documents.entries(env).map((all) => all.signed));
    expect(newcomer.replica.documents.document(env).leaf(object, '/a')).toBe(1);
  });

  test('an operator without permission cannot invite hosts, remove anyone or add operators', () => {
    const world = new World(2);
    const one = world.peer(0);
    const anna = one.login();
    replicate(
      world,
      anna.record,
      operatorRecord('ben', anna, [{ right: 'operator', env: 'test' }]),
    );
    const ben = kit.session(one.host, { operator: kit.otherOperator('ben') });
    const victim = world.peer(1).host.node;
    replicate(
      world,
      ben.record,
      inviteBy(ben),
      operatorRecord('carl', ben),
      revoke(one, ben, { member: victim }),
      revoke(one, ben, { operator: hex(kit.operator.publicKey) }),
    );
    for (const { replica } of world.peers) {
      expect(replica.roster.invites()).toEqual([]);
      expect(replica.roster.members().has(victim)).toBe(true);
      expect(replica.roster.operators().map(({ name }) => name)).toEqual(['admin', 'ben']);
    }
  });

  test('two who remove each other are both locked out until the recovery key decides, and their host changes stay', () => {
    const world = new World(3);
    const one = world.peer(0);
    const anna = one.login();
    replicate(world, anna.record, operatorRecord('ben', anna), operatorRecord('carl', anna));
    const ben = kit.session(one.host, { operator: kit.otherOperator('ben') });
    replicate(world, ben.record, revoke(one, anna, { member: world.peer(2).host.node }));
    const annaEnds = revoke(one, anna, { operator: idOf('ben') });
    const benEnds = revoke(one, ben, { operator: hex(kit.operator.publicKey) });
    replicate(world, annaEnds, benEnds);
    const roster = one.replica.roster;
    expect(roster.operators().map(({ name }) => name)).toEqual(['carl']);
    expect(roster.members().size).toBe(2);
    const decision: AnyRecord = {
      ...head,
      kind: 'removal',
      subject: 'operator',
      id: idOf('ben'),
      by: 'authority',
      reason: 'decided',
      knew: knew(new Peer(world, world.peer(0).host), { operator: idOf('ben') }),
    };
    replicate(world, signed(decision, kit.authority));
    expect(roster.operators().map(({ name }) => name)).toEqual(['admin', 'carl']);
  });

  test('cannot add operators or remove anyone except the operator who removed them', () => {
    const world = new World(2);
    const one = world.peer(0);
    const anna = one.login();
    replicate(world, anna.record, operatorRecord('ben', anna), operatorRecord('carl', anna));
    const ben = kit.session(one.host, { operator: kit.otherOperator('ben') });
    replicate(world, ben.record);
    const late = [
      operatorRecord('dave', ben),
      revoke(one, ben, { operator: idOf('carl') }),
      revoke(one, ben, { member: world.peer(1).host.node }),
    ];
    const dave = kit.session(one.host, { operator: kit.otherOperator('dave') });
    replicate(world, revoke(one, anna, { operator: idOf('ben') }), ...late, dave.record);
    replicate(world, revoke(one, dave, { operator: hex(kit.operator.publicKey) }));
    const { roster } = one.replica;
    expect(roster.operators().map(({ name }) => name)).toEqual(['admin', 'carl']);
    expect(roster.members().size).toBe(2);
  });
});

test('lists the values last changed by an operator, with their previous values', async () => {
  const world = new World(2);
  const [one, two] = [world.peer(0), world.peer(1)];
  const anna = one.login();
  await one.edit(anna, [...put('/a', 1), ...put('/b', 1)]);
  replicate(world, anna.record, operatorRecord('ben', anna));
  const ben = two.login(kit.session(two.host, { operator: kit.otherOperator('ben') }));
  await two.edit(ben, [...put('/a', 2), ...put('/b', 2), ...put('/c', 2)]);
  await two.edit(ben, put('/a', 3));
  world.rounds(2);
  await one.edit(anna, put('/b', 4));
  const { documents, roster } = one.replica;
  const isBens = ({ session }: Entry): boolean => roster.signer(session)?.operator === idOf('ben');
  expect(changesBy(documents, isBens)).toMatchObject([
    { doc: env, object, pointer: '/a', now: 3, before: 1 },
    { doc: env, object, pointer: '/c', now: 2, before: null },
  ]);
});

function idOf(name: string): string {
  return hex(kit.otherOperator(name).publicKey);
}
