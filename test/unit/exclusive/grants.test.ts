/** Tests which claims about leases and storage are trusted. */
import { describe, expect, test } from 'vitest';
import type { HostId, ObjectId } from '../../../crdt/ids.ts';
import { placementDefault } from '../../../crdt/kinds/placement.ts';
import type { StorageFact } from '../../../crdt/facts/storage-fact.ts';
import type { Service } from '../../../crdt/objects.ts';
import type { PlanHost, PlanInputs } from '../../../crdt/plan.ts';
import { leaseFactOf, leaseTopic } from '../../../daemon/exclusive/facts.ts';
import type { HostLeaseFact, LeaseFact } from '../../../daemon/exclusive/facts.ts';
import {
  trustedLeaseFact,
  trustedStorageFact,
  grantsOf,
  GrantCache,
} from '../../../daemon/exclusive/grants.ts';
import type { GuardStatus } from '../../../daemon/lease/guard-api.ts';
import { holdersOf } from '../../../daemon/plan/leases/holders.ts';
import { readFact } from '../../../crdt/facts/topic.ts';

const [h1, h2, h3, h4] = ['1', '2', '3', '4'].map((digit) => digit.repeat(32)) as [
  HostId,
  HostId,
  HostId,
  HostId,
];
const voters = [h1, h2, h3];
const db = 'service/prod/00000000000000aa';
const files = 'storage/prod/00000000000000bb';

function reported(host: HostId, changes: Partial<LeaseFact> = {}): HostLeaseFact {
  const fact = {
    v: 1,
    leasePort: 1,
    chosen: null,
    hasQuorum: true,
    gateFault: null,
    held: [],
    unfit: [],
    ...changes,
  } as const;
  return { host, fact };
}

const held = (epoch: number, name = db) => ({ held: [{ name, epoch, state: 'active' }] });
const granted = (epoch: number, host: HostId, name = db) => ({ granted: [{ name, epoch, host }] });

function planHost(id: HostId, roles: readonly string[]): PlanHost {
  const size = { cpu: 2, memoryBytes: 1 << 30 };
  return { id, name: id, roles, meta: {}, isAlive: true, isDrained: false, ...size };
}

/** Hosts 1 to 3 have the service's role, and host 4 does not. */
const inputs: PlanInputs = {
  v: 1,
  env: 'prod',
  roles: [],
  services: [
    {
      id: db.slice(-16),
      name: 'db',
      role: 'data',
      image: 'i',
      ports: [],
      dependsOn: [],
      resources: {},
      placement: { ...placementDefault, where: {} },
      isExclusive: true,
      isEnabled: true,
    } as unknown as Service,
  ],
  hosts: [...voters.map((id) => planHost(id, ['data'])), planHost(h4, [])],
  numbers: [],
  previous: [],
};

/** Returns the service's holder according to the trusted claims of all hosts. */
function holderBy(facts: readonly HostLeaseFact[], alive = voters): HostId | undefined {
  const grants = grantsOf(
    voters,
    facts.filter(({ host }) => alive.includes(host)),
  );
  return holdersOf(facts.map((one) => trustedLeaseFact(one, { grants, inputs }))).get(db)?.host;
}

describe('the holder of a lease', () => {
  const world = [
    reported(h1, { ...held(7), ...granted(7, h1) }),
    reported(h2, granted(7, h1)),
    reported(h3, granted(7, h1)),
  ];

  test('is not a host that claims an epoch that a majority of voters never granted', () => {
    expect(holderBy([...world, reported(h4, held(9_000))])).toBe(h1);
    const liar = reported(h3, { ...held(9_000), ...granted(9_000, h3) });
    expect(holderBy([world[0]!, world[1]!, liar])).toBe(h1);
    expect(holderBy([world[0]!, world[1]!, reported(h3, held(7))])).toBe(h1);
  });

  test("is the next host once a majority granted it the lease, regardless of a dead host's last claim", () => {
    const [dead] = world;
    const next = reported(h2, { ...held(8), ...granted(8, h2) });
    expect(holderBy([dead!, next, reported(h3, granted(8, h2))], [h2, h3])).toBe(h2);
    // One voter has not seen the new grant yet.
    expect(holderBy([dead!, next, reported(h3, granted(7, h1))], [h2, h3])).toBe(h2);
  });

  test('must have the role if the voters granted nothing, but need not if they name that host', () => {
    const none = { granted: [] };
    const idle = [reported(h2, none), reported(h3, none), reported(h4, held(3))];
    expect(holderBy([reported(h1, none), ...idle])).toBeUndefined();
    expect(holderBy([reported(h1, { ...none, ...held(2) }), ...idle])).toBe(h1);
    // After the holder's guard restarts, the voters may know a later epoch than it reports.
    for (const epoch of [3, 4]) {
      const named = voters.map((host) => reported(host, granted(epoch, h4)));
      expect(holderBy([...named, reported(h4, held(3))])).toBe(h4);
    }
  });

  test('is the host that claims it if a majority of the voters report nothing because they are older or offline', () => {
    const all = [reported(h1, { ...held(7), ...granted(7, h1) }), reported(h2), reported(h3)];
    expect(holderBy([...all, reported(h4, held(9))])).toBe(h4);
    expect(holderBy([...world, reported(h4, held(9))], [h1])).toBe(h4);
  });
});

describe('voters', () => {
  const status = (changes: Partial<GuardStatus>): GuardStatus =>
    ({
      hasForgotten: false,
      leases: [
        { name: db, state: 'idle', candidates: [], granted: { epoch: 7, host: h1 } },
        { name: 'job/prod/x', state: 'idle', candidates: [], granted: { epoch: 9, host: h1 } },
      ],
      chosen: { config: { env: 'prod', voters, generation: 0, n: 1 } },
      ...changes,
    }) as unknown as GuardStatus;

  test('publish their grants, unlike non-voters and voters that lost state', () => {
    const fact = leaseFactOf(status({}), 1, h2, []);
    expect(fact.granted).toEqual([{ name: db, epoch: 7, host: h1 }]);
    expect(readFact(leaseTopic, structuredClone(fact))?.granted).toEqual(fact.granted);
    expect(leaseFactOf(status({}), 1, h4, [])).not.toHaveProperty('granted');
    expect(leaseFactOf(status({ hasForgotten: true }), 1, h2, [])).not.toHaveProperty('granted');
  });

  test('count only while they are alive', () => {
    const values = new Map(voters.map((host) => [host, reported(host, granted(7, h1)).fact]));
    const states = new Map<HostId, string>(voters.map((host) => [host, 'alive']));
    const node = {
      hosts: () => voters.map((id) => ({ id, node: id, liveness: states.get(id) })),
      facts: () => [],
      fact: (_: string, owner: HostId) => ({ value: values.get(owner) }),
    } as unknown as Parameters<GrantCache['look']>[0];
    const word = new GrantCache();
    const first = word.look(node, voters);
    expect(first?.get(db)).toEqual({ epoch: 7, host: h1 });
    expect(word.look(node, voters)).toBe(first);
    states.set(h1, 'dead');
    expect(word.look(node, voters)?.get(db)).toEqual({ epoch: 7, host: h1 });
    states.set(h2, 'dead');
    expect(word.look(node, voters)).toBeNull();
  });
});

test('ignores storage facts whose epoch the voters never granted, or granted to another host', () => {
  const row = (changes: object) => ({
    id: files.slice(-16) as ObjectId,
    state: 'replica',
    epoch: 5,
    version: 1,
    ...changes,
  });
  const grants = grantsOf(
    voters,
    voters.map((host) => reported(host, granted(5, h1, files))),
  );
  const left = (host: HostId, changes: object): readonly object[] => {
    const fact = { v: 1, storage: [row(changes)] } as unknown as StorageFact;
    return trustedStorageFact(host, fact, { env: 'prod', grants }).storage;
  };
  expect(left(h1, { state: 'active' })).toHaveLength(1);
  expect(left(h2, { state: 'active' })).toEqual([]);
  expect(left(h2, { epoch: 6 })).toEqual([]);
  expect(left(h2, { newest: { epoch: 6, version: 1 } })).toEqual([row({})]);
  expect(left(h2, { newest: { epoch: 5, version: 9 } })).toHaveLength(1);
  // A primary from an earlier epoch is accepted on any host.
  expect(left(h2, { state: 'active', epoch: 4 })).toHaveLength(1);
});
