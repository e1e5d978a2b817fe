import { describe, expect, test } from 'vitest';
import { encode } from '../../../crdt/codec.ts';
import { hex } from '../../../crdt/ids.ts';
import type { NodeId } from '../../../crdt/ids.ts';
import { consentBytes, seal } from '../../../crdt/records.ts';
import type { AnyRecord, SignedBytes } from '../../../crdt/records.ts';
import type { KeyPair } from '../../../daemon/base/ports.ts';
import { Roster } from '../../../daemon/replication/access/roster.ts';
import { ClusterKit } from '../../cluster-kit.ts';
import type { KitHost } from '../../cluster-kit.ts';
import { SimCrypto } from '../../sim/sim-crypto.ts';

const crypto = new SimCrypto();
const kit = new ClusterKit(crypto);
const head = { v: 1, clusterId: kit.clusterId };
const founder = kit.host(0);
const login = kit.session(founder);
const inviteId = 'ab'.repeat(16);

function signed(record: AnyRecord, keys: KeyPair): SignedBytes {
  return seal(record, (bytes) => keys.sign(bytes));
}

function invite(uses: number, changes: object = {}): SignedBytes {
  return signed(
    {
      ...head,
      kind: 'invite',
      id: inviteId,
      session: login.session.id,
      codeHash: 'c'.repeat(64),
      env: 'prod',
      roles: ['web'],
      uses,
      expiresAt: 1,
      ...changes,
    },
    login.keys,
  );
}

/** Creates the member record with which `by` admits `host` using the test invitation. */
function admitted(host: KitHost, by: KitHost, changes: object = {}): SignedBytes {
  const consent = host.keys.sign(
    consentBytes({ clusterId: kit.clusterId, hostId: host.host, hostKey: host.keys.publicKey }),
  );
  return signed(
    {
      ...head,
      kind: 'member',
      hostKey: host.keys.publicKey,
      hostId: host.host,
      name: host.name,
      env: 'prod',
      roles: ['web'],
      meta: {},
      invite: inviteId,
      admittedBy: by.keys.publicKey,
      consent,
      admittedAt: 1,
      ...changes,
    },
    by.keys,
  );
}

function removal(
  id: string,
  options: { by?: string; keys: KeyPair; subject?: 'member' | 'operator' },
): SignedBytes {
  const { by = 'self', keys, subject = 'member' } = options;
  return signed({ ...head, kind: 'removal', subject, id, by, reason: 'test' }, keys);
}

function operatorAgain(changes: object, keys: KeyPair): SignedBytes {
  return signed(
    {
      ...head,
      kind: 'operator',
      publicKey: kit.operator.publicKey,
      name: 'admin',
      seq: 1,
      isFirst: false,
      ...changes,
    },
    keys,
  );
}

function rosterOf(...records: readonly SignedBytes[]): Roster {
  const roster = new Roster(kit.clusterId, crypto);
  for (const record of records) roster.accept(record);
  return roster;
}

const base = [kit.authorityRecord, kit.operatorRecord, login.record, kit.member(founder)];

describe('roster', () => {
  test('parks a record until its issuers arrive, and then accepts it', () => {
    const roster = new Roster(kit.clusterId, crypto);
    const late = admitted(kit.host(1), founder);
    const backwards = [late, ...[...base, invite(1)].toReversed()];
    const outcomes = backwards.map((record) => roster.accept(record).kind);
    expect(outcomes).toEqual(['parked', 'parked', 'parked', 'parked', 'parked', 'added']);
    expect(roster.parkedCount()).toBe(0);
    expect(roster.digest()).toBe(rosterOf(...base, invite(1), late).digest());
    expect([...roster.members().keys()]).toEqual([founder.node, kit.host(1).node].toSorted());
  });

  test('resolves parked chains of any depth, and reports all records that were accepted', () => {
    const roster = rosterOf(...base.slice(1));
    const outcome = roster.accept(kit.authorityRecord);
    expect(outcome.kind === 'added' ? outcome.hashes.length : 0).toBe(4);
  });

  test('rejects forged and replayed records, and those of other clusters', () => {
    const outsider = kit.host(9);
    const other = new ClusterKit(crypto, { label: 'other' });
    const roster = rosterOf(...base, invite(5));
    const before = roster.digest();
    const forged = [
      admitted(kit.host(1), founder, { admittedBy: kit.host(2).keys.publicKey }),
      signed(
        {
          ...head,
          kind: 'authority',
          publicKey: outsider.keys.publicKey,
          name: 'x',
          caCertificate: new Uint8Array(),
        },
        outsider.keys,
      ),
      operatorAgain({}, outsider.keys),
      operatorAgain({ isFirst: true, signedBy: login.session.id }, login.keys),
      admitted(kit.host(1), founder, { consent: new Uint8Array(64) }),
      admitted(kit.host(1), founder, { env: 'test' }),
      admitted(kit.host(1), founder, { roles: ['web', 'vault'] }),
      admitted(kit.host(1), founder, { invite: undefined }),
      removal(founder.node, { keys: outsider.keys }),
      removal(hex(kit.operator.publicKey), { keys: founder.keys, subject: 'operator' }),
      other.authorityRecord,
      other.member(other.host(0)),
      encode('nothing'),
      new Uint8Array(70_000),
    ];
    for (const record of forged)
      expect(['rejected', 'parked']).toContain(roster.accept(record).kind);
    expect(
      forged.map((record) => roster.accept(record).kind).filter((kind) => kind === 'added'),
    ).toEqual([]);
    expect(roster.accept(base[3] as SignedBytes).kind).toBe('known');
    expect(roster.digest()).toBe(before);
    expect(roster.members().size).toBe(1);
  });

  test('accepts a session of a short-lived login, and rejects one from another cluster', () => {
    const short = kit.session(founder, { expiresAtWallMs: 5 });
    const roster = rosterOf(...base);
    expect(roster.accept(short.record).kind).toBe('added');
    const other = new ClusterKit(crypto, { label: 'other' });
    expect(roster.accept(other.session(other.host(0)).record).kind).toBe('rejected');
  });

  test('excludes the hosts with the highest hashes when an invitation is overused, identically on every host', () => {
    const joining = [1, 2, 3, 4].map((index) => admitted(kit.host(index), founder));
    const one = rosterOf(...base, invite(2), ...joining);
    const two = rosterOf(...joining.toReversed(), invite(2), ...base);
    expect(one.members().size).toBe(3);
    expect(one.quarantined()).toHaveLength(2);
    expect([...two.members().keys()]).toEqual([...one.members().keys()]);
    const kept = [...one.members().values()].filter((entry) => entry.node !== founder.node);
    for (const entry of one.quarantined())
      for (const other of kept) expect(entry.hash > other.hash).toBe(true);
    // A removed host still counts as a use, so an excluded host does not take its place.
    const first = kept[0]?.node ?? '';
    one.accept(removal(first, { by: login.session.id, keys: login.keys }));
    expect(one.members().size).toBe(2);
    expect(one.quarantined()).toHaveLength(2);
  });

  test("excludes a host that claims another host's ID, but never the founding host", () => {
    const twin: KitHost = { ...kit.host(1), host: founder.host };
    const roster = rosterOf(...base, invite(5), admitted(twin, founder));
    expect([...roster.members().keys()]).toEqual([founder.node]);
    expect(roster.quarantined().map((entry) => entry.node)).toEqual([twin.node]);
  });

  test('lets a host remove itself and a session remove any host, after which that host can rejoin with a new key', () => {
    const roster = rosterOf(
      ...base,
      invite(5),
      admitted(kit.host(1), founder),
      admitted(kit.host(2), founder),
    );
    expect(roster.accept(removal(kit.host(1).node, { keys: kit.host(1).keys })).kind).toBe('added');
    expect(
      roster.accept(removal(kit.host(2).node, { by: login.session.id, keys: login.keys })).kind,
    ).toBe('added');
    expect([...roster.members().keys()]).toEqual([founder.node]);
    expect(roster.memberEver(kit.host(1).node)).not.toBeNull();
    const again: KitHost = { ...kit.host(3), host: kit.host(1).host };
    roster.accept(admitted(again, founder));
    expect(roster.members().has(again.node)).toBe(true);
  });

  test('uses the operator record with the highest sequence number, regardless of arrival order', () => {
    const records = [2, 1, 3].map((seq) =>
      operatorAgain({ seq, name: `name-${seq}`, signedBy: login.session.id }, login.keys),
    );
    for (const order of [records, records.toReversed()]) {
      const roster = rosterOf(...base, ...order);
      expect(roster.operatorByKey(hex(kit.operator.publicKey))?.name).toBe('name-3');
    }
  });

  test('remembers the first operator signed by the root key, regardless of later records', () => {
    const roster = rosterOf(
      ...base,
      operatorAgain({ seq: 9, signedBy: login.session.id }, login.keys),
    );
    expect(roster.isFirstOperator(hex(kit.operator.publicKey))).toBe(true);
    expect(roster.isFirstOperator(hex(founder.keys.publicKey))).toBe(false);
  });

  test('limits parked records, and a forged copy of a parked record does not block the real one', () => {
    const roster = new Roster(kit.clusterId, crypto);
    for (let index = 0; index < 2_100; index++)
      roster.accept(removal(hex(crypto.sha256(encode(index))), { keys: founder.keys }));
    expect(roster.parkedCount()).toBe(2_000);
    const genuine = admitted(kit.host(1), founder);
    roster.accept(genuine);
    const forged = Uint8Array.from(genuine);
    forged[forged.length - 1] = (forged.at(-1) ?? 0) ^ 1;
    roster.accept(forged);
    for (const record of [...base, invite(1)]) roster.accept(record);
    roster.accept(genuine);
    expect(roster.members().has(kit.host(1).node as NodeId)).toBe(true);
  });

  test('replicates a session only together with the first record that it signs, and in order', () => {
    const roster = rosterOf(kit.authorityRecord, kit.operatorRecord, kit.member(founder));
    const digest = roster.digest();
    const quiet = kit.session(founder);
    const { id } = quiet.session;
    expect(roster.meet(quiet.record, { isGuest: false }).kind).toBe('added');
    expect(roster.meet(quiet.record, { isGuest: false }).kind).toBe('known');
    expect([roster.session(id), roster.anySession(id)?.id]).toEqual([null, id]);
    expect([roster.records().size, roster.digest()]).toEqual([3, digest]);

    const out = removal(kit.host(1).node, { by: id, keys: quiet.keys });
    const outcome = roster.accept(out);
    const added = outcome.kind === 'added' ? outcome.hashes : [];
    expect(added.map((hash) => roster.records().get(hash))).toEqual([quiet.record, out]);
    expect(roster.session(id)?.id).toBe(id);
    roster.forget(id);
    expect(roster.anySession(id)?.id).toBe(id);

    const other = kit.session(founder);
    roster.meet(other.record, { isGuest: false });
    roster.forget(other.session.id);
    expect(roster.anySession(other.session.id)).toBe(null);
    expect(roster.meet(kit.member(founder), { isGuest: true }).kind).toBe('rejected');
  });

  test('evicts sessions of other hosts when there are too many, but never local ones', () => {
    const roster = rosterOf(...base);
    const own = kit.session(founder);
    roster.meet(own.record, { isGuest: false });
    const guests = Array.from({ length: 1_001 }, () => kit.session(kit.host(1)));
    for (const { record } of guests) roster.meet(record, { isGuest: true });
    expect(roster.anySession(guests[0]!.session.id)).toBe(null);
    expect(roster.anySession(guests[1]!.session.id)).not.toBe(null);
    expect(roster.anySession(own.session.id)).not.toBe(null);
  });

  test('accepts removals and their signing sessions in any order, even when it is full', () => {
    const records = [...base, invite(5), admitted(kit.host(1), founder)];
    const late = kit.session(founder);
    const out = removal(kit.host(1).node, { by: late.session.id, keys: late.keys });
    for (const order of [
      [late.record, out],
      [out, late.record],
    ]) {
      const roster = new Roster(kit.clusterId, crypto, records.length);
      for (const record of records) expect(roster.accept(record).kind).toBe('added');
      expect(roster.isFull()).toBe(true);
      expect(roster.accept(admitted(kit.host(2), founder)).kind).toBe('rejected');
      for (const record of order) roster.accept(record);
      expect([...roster.members().keys()]).toEqual([founder.node]);
      expect(roster.records().size).toBe(records.length + 2);
    }
  });
});
