/**
 * All hosts agree on who is authorized regardless of the order of records, and removed operators cannot restore their
 * own access.
 */
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { hex } from '../../crdt/ids.ts';
import type { Hash } from '../../crdt/ids.ts';
import { open, seal } from '../../crdt/records.ts';
import type { AnyRecord, SignedBytes } from '../../crdt/records.ts';
import { Roster } from '../../daemon/replication/access/roster.ts';
import { packHashes } from '../../daemon/replication/access/authorization.ts';
import { ClusterKit } from '../cluster-kit.ts';
import type { KitSession } from '../cluster-kit.ts';
import { SimCrypto } from '../sim/sim-crypto.ts';

const crypto = new SimCrypto();
const kit = new ClusterKit(crypto);
const head = { v: 1, clusterId: kit.clusterId };
const founder = kit.host(0);
const names = ['admin', 'ben', 'carl', 'dave'] as const;
const hosts = [1, 2, 3].map((index) => kit.host(index));

function keysOf(name: string) {
  return name === 'admin' ? kit.operator : kit.otherOperator(name);
}

/** Two logins per operator, with one session each. */
const sessions = names.flatMap((name) =>
  [1, 2].map((n) =>
    kit.namedSession(founder, `${name} ${n}`, { operator: keysOf(name), login: `${name} ${n}` }),
  ),
);

const base = [
  kit.authorityRecord,
  kit.operatorRecord,
  kit.member(founder),
  ...hosts.map((host) => kit.member(host)),
];

interface Act {
  readonly by: number;
  readonly what: 'make' | 'remove' | 'logout' | 'out';
  readonly whom: number;
  /** How many of the preceding records the signer has seen. */
  readonly known: number;
}

const act = fc.record({
  by: fc.nat(sessions.length - 1),
  what: fc.constantFrom('make', 'remove', 'logout', 'out'),
  whom: fc.nat(7),
  known: fc.nat(12),
}) as fc.Arbitrary<Act>;

function hashOf(signed: SignedBytes): Hash {
  return hex(crypto.sha256(open(signed)?.payload ?? new Uint8Array())) as Hash;
}

function recordOf({ by, what, whom, known }: Act, before: readonly SignedBytes[]): SignedBytes {
  const signer = sessions[by] as KitSession;
  const knew = { records: packHashes(before.slice(0, known).map(hashOf)), edits: {} };
  const end = { ...head, kind: 'removal', by: signer.session.id, reason: '', knew } as const;
  const name = names[whom % names.length] as string;
  const { publicKey } = keysOf(name);
  const made = (): AnyRecord => {
    switch (what) {
      case 'make':
        return {
          ...head,
          kind: 'operator',
          publicKey,
          name,
          seq: whom,
          isFirst: false,
          signedBy: signer.session.id,
          rights: [known % 2 === 1 ? { right: 'admin' } : { right: 'operator', env: 'prod' }],
        };
      case 'remove':
        return { ...end, subject: 'operator', id: hex(publicKey) };
      case 'logout': {
        const other = sessions[whom] as KitSession;
        return { ...end, subject: 'session', id: other.session.id, login: other.login };
      }
      case 'out':
        return { ...end, subject: 'member', id: hosts[whom % hosts.length]?.node ?? '' };
    }
  };
  return seal(made(), (bytes) => signer.keys.sign(bytes));
}

function recordsOf(acts: readonly Act[]): readonly SignedBytes[] {
  const made: SignedBytes[] = [];
  for (const one of acts) made.push(recordOf(one, made));
  return made;
}

function rosterOf(records: readonly SignedBytes[]): Roster {
  const roster = new Roster(kit.clusterId, crypto);
  for (const record of records) roster.accept(record);
  return roster;
}

function described(roster: Roster): unknown {
  return {
    operators: roster
      .operators()
      .map(({ name, seq }) => `${name} ${seq}`)
      .toSorted(),
    members: [...roster.members().keys()],
    sessions: sessions.map(({ session }) => {
      const signer = roster.signer(session.id);
      const need = { right: 'operator', env: 'prod' } as const;
      return signer !== null && roster.authorization().mayAct(signer, need);
    }),
  };
}

const vouching = [...base, ...sessions.map(({ record }) => record)];

test('authorizes the same operators, hosts and sessions for any order of arrival', async () => {
  const acts = fc.array(act, { minLength: 1, maxLength: 12 });
  await fc.assert(
    fc.property(acts, fc.iterator(fc.nat()), (made, keys) => {
      const all = [...vouching, ...recordsOf(made)];
      const shuffled = all
        .map((record) => ({ record, key: keys.next().value as number }))
        .toSorted((a, b) => a.key - b.key)
        .map(({ record }) => record);
      expect(described(rosterOf(shuffled))).toEqual(described(rosterOf(all)));
    }),
    { numRuns: 300 },
  );
});

test('ignores later records from a removed operator, except a removal of the operator who removed them', async () => {
  const late = fc.array(act, { maxLength: 10 });
  await fc.assert(
    fc.property(late, (made) => {
      const admin = { by: 0, known: 99 } as const;
      const before = recordsOf([
        { ...admin, what: 'make', whom: 2 },
        { ...admin, what: 'make', whom: 1 },
        { ...admin, what: 'remove', whom: 1 },
      ]);
      // The sessions of Ben, and of Dave, whom Ben tries to add.
      const own = [2, 3, 6, 7];
      const after = made.map((one) => ({ ...one, by: own[one.by % own.length] as number }));
      const records: SignedBytes[] = [];
      for (const one of after) records.push(recordOf(one, [...before, ...records]));
      const roster = rosterOf([...vouching, ...before, ...records]);
      const left = roster.operators().map(({ name }) => name);
      expect(left.filter((name) => name !== 'admin')).toEqual(['carl']);
      expect(roster.members().size).toBe(hosts.length + 1);
    }),
    { numRuns: 300 },
  );
});
