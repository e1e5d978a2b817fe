/** Tests the desired state that the daemon sends to its guard, and how it evaluates other hosts' lease facts. */
import { describe, expect, test } from 'vitest';
import type { ClusterId, HostId, NodeId, ObjectId } from '../../../crdt/ids.ts';
import { leaseDefaults } from '../../../crdt/kinds/lease.ts';
import { placementDefault } from '../../../crdt/kinds/placement.ts';
import type { HostView } from '../../../crdt/model.ts';
import type { Service } from '../../../crdt/objects.ts';
import type { PlanHost, PlanInputs } from '../../../crdt/plan.ts';
import { guardDesired, evaluateLeases } from '../../../daemon/exclusive/desired.ts';
import type { LeaseDesiredInput, LeaseEvaluation } from '../../../daemon/exclusive/desired.ts';
import { failsWith } from '../../../daemon/exclusive/input.ts';
import { leaseFactOf, newestChosen, leaseTopic } from '../../../daemon/exclusive/facts.ts';
import type { HostLeaseFact, LeaseFact } from '../../../daemon/exclusive/facts.ts';
import {
  LeaseMoves,
  moveRetryMs,
  movesPerHourMax,
  movesWithinHour,
  type MoveInput,
} from '../../../daemon/exclusive/moves.ts';
import { CatchUp, catchUpMs, leasesAwaitingCatchUp } from '../../../daemon/exclusive/catch-up.ts';
import {
  StartFailures,
  startFailureMsMax,
  startFailureMsMin,
} from '../../../daemon/exclusive/start-failures.ts';
import type { GuardStatus, LeaseHistory, LeaseStatus } from '../../../daemon/lease/guard-api.ts';
import { holdersOf } from '../../../daemon/plan/leases/holders.ts';
import type { ChosenConfig } from '../../../daemon/lease/model.ts';
import { validateDesired } from '../../../daemon/guard/validation.ts';
import { runsUnder } from '../../../daemon/plan/leases/leases.ts';
import { readFact } from '../../../crdt/facts/topic.ts';

const [h1, h2, h3] = ['1', '2', '3'].map((digit) => digit.repeat(32)) as [HostId, HostId, HostId];
const clusterId = 'c1a2b3c4d5e6f708192a3b4c5d6e7f80' as ClusterId;
const dbId = '00000000000000aa' as ObjectId;
const db = `service/prod/${dbId}`;

function service(changes: Partial<Service> = {}): Service {
  return {
    id: dbId,
    name: 'db',
    source: 'f',
    role: 'data',
    image: 'i',
    command: [],
    count: { perRole: { min: 1, max: 1 } },
    ports: [],
    env: {},
    resources: {},
    dependsOn: [],
    placement: { policy: 'order', where: {}, hosts: ['h1', 'h2', 'h3'] },
    isExclusive: true,
    onIsolation: 'keep',
    stopGraceMs: 1_000,
    isEnabled: true,
    restarts: 0,
    ...changes,
  };
}

function planHost(id: HostId, name: string, changes: Partial<PlanHost> = {}): PlanHost {
  const size = { cpu: 2, memoryBytes: 1 << 30 };
  return {
    id,
    name,
    roles: ['data'],
    meta: {},
    isAlive: true,
    isDrained: false,
    ...size,
    ...changes,
  };
}

function hostView(id: HostId, name: string): HostView {
  return {
    id,
    node: id.repeat(2) as unknown as NodeId,
    name,
    env: 'prod',
    roles: ['data'],
    meta: {},
    liveness: 'alive',
    isDrained: false,
    capacity: null,
    address: '10.0.0.1',
  };
}

function inputs(services: readonly Service[], hosts?: readonly PlanHost[]): PlanInputs {
  return {
    v: 1,
    env: 'prod',
    roles: [],
    services,
    hosts: hosts ?? [planHost(h1, 'h1'), planHost(h2, 'h2'), planHost(h3, 'h3')],
    numbers: [],
    previous: [],
  };
}

function input(changes: Partial<LeaseDesiredInput> = {}): LeaseDesiredInput {
  return {
    clusterId,
    env: 'prod',
    self: h1,
    inputs: inputs([service()]),
    view: {
      services: new Map([['db', service()]]),
      storage: new Map(),
      hosts: new Map(),
      isFrozen: false,
    },
    hosts: [hostView(h1, 'h1'), hostView(h2, 'h2'), hostView(h3, 'h3')],
    addresses: new Map([[h2, ['10.0.0.2', 'fd00::2']]]),
    leaseFacts: [],
    storageFacts: new Map(),
    storageEpochs: new Map(),
    storageUses: new Map(),
    load: new Map(),
    holders: new Map(),
    ownHeld: new Set(),
    ownChosen: null,
    isFounder: false,
    votersWanted: null,
    engine: 'ok',
    gateFault: null,
    startFailures: new Map(),
    unready: new Map(),
    isNearlyReady: () => false,
    failingProbes: [],
    isLeaving: false,
    containers: new Map([['db', ['172.16.0.2']]]),
    ...changes,
  };
}

const leaseIn = (changes: Partial<LeaseDesiredInput>, name = db) =>
  guardDesired(input(changes)).leases.find((lease) => lease.name === name);

function fact(changes: Partial<LeaseFact> = {}): LeaseFact {
  return {
    v: 1,
    leasePort: 7441,
    chosen: null,
    hasQuorum: true,
    gateFault: null,
    held: [],
    unfit: [],
    ...changes,
  };
}

function chosen(n: number, generation = 0, voters: readonly HostId[] = [h1]): ChosenConfig {
  const config = {
    env: 'prod',
    n,
    prevHash: '',
    generation,
    voters,
    ttlMsMax: 5_000,
    floors: [],
    floorRest: 0,
  };
  return { config, electorate: [], votes: [] };
}

describe("the guard's desired state", () => {
  test('lists the planner lease and each lease with its ordered candidates and gate', () => {
    const desired = guardDesired(input());
    expect(desired.leases.map(({ name }) => name)).toEqual(['planner/prod', db]);
    expect(leaseIn({})).toMatchObject({
      title: 'service db',
      profile: 'fast',
      candidates: [h1, h2, h3],
      mayAcquire: true,
      why: '',
      gate: `trellis-x-${clusterId.slice(0, 8)}-${dbId.slice(0, 12)}-111111`,
      traffic: ['172.16.0.2'],
    });
    const planner = leaseIn({}, 'planner/prod');
    expect(planner).toMatchObject({ gate: null, mayAcquire: true });
    expect([...(planner?.candidates ?? [])].toSorted()).toEqual([h1, h2, h3]);
  });

  test('has only the planner lease before the first commit', () => {
    const { leases } = guardDesired(input({ inputs: null }));
    expect(leases.map(({ name }) => name)).toEqual(['planner/prod']);
  });

  test.each([
    [{ engine: 'hung' as const }, 'the container engine is hung'],
    [{ gateFault: 'no freezer' }, 'exclusive workloads cannot be fenced on this host: no freezer'],
    [
      { startFailures: new Map([[db, 'exit code 1']]), leaseFacts: [{ host: h2, fact: fact() }] },
      'it did not start here: exit code 1',
    ],
    [
      {
        unready: new Map([
          [db, { code: 'preparing', text: 'trellis-db has not been created yet' }],
        ]),
      },
      'trellis-db has not been created yet',
    ],
    [{ failingProbes: ['disk'] }, 'health probes are failing on this host: disk'],
    [{ isLeaving: true }, 'this host: it is leaving the cluster'],
    [{ inputs: inputs([service({ isEnabled: false })]) }, 'db is stopped'],
    [
      { inputs: inputs([service()], [planHost(h1, 'h1', { roles: [] }), planHost(h2, 'h2')]) },
      'this host has no role data',
    ],
    [
      {
        inputs: inputs([service()], [planHost(h1, 'h1', { isDrained: true }), planHost(h2, 'h2')]),
      },
      'this host is drained',
    ],
  ])('gives the reason why this host may not acquire a lease: %j', (changes, why) => {
    expect(leaseIn(changes)).toMatchObject({
      mayAcquire: false,
      why: expect.stringContaining(why),
    });
  });

  test('allows a retry after a failed start if no other host holds or could acquire the lease', () => {
    const startFailures = new Map([[db, 'exit code 1']]);
    const unfit = fact({ unfit: [{ name: db, why: 'it did not start here' }] });
    const leaseFacts = [h2, h3].map((host) => ({ host, fact: unfit }));
    expect(leaseIn({ startFailures, leaseFacts })).toMatchObject({ mayAcquire: true });
    const holders = new Map([[db, { host: h2, epoch: 2 }]]);
    const held = { startFailures, leaseFacts, holders };
    expect(leaseIn(held)).toMatchObject({ mayAcquire: false });
    const hosts = input().hosts.map((host) =>
      host.id === h2 ? { ...host, liveness: 'dead' as const } : host,
    );
    expect(leaseIn({ ...held, hosts })).toMatchObject({ mayAcquire: true });
  });

  test('keeps a lease on the host where its service wrote to an image volume', () => {
    const kept = { hostsTying: () => [h2] };
    expect(leaseIn({ kept })).toMatchObject({
      mayAcquire: false,
      why: 'this host does not have the data of db, which is on h2',
      candidates: [h2],
    });
    // If an earlier holder also has data, the last holder's data takes precedence.
    const holders = new Map([[db, { host: h2, epoch: 3 }]]);
    const both = { hostsTying: () => [h1, h2] };
    expect(leaseIn({ kept: both, holders })).toMatchObject({ mayAcquire: false });
    expect(leaseIn({ kept: { hostsTying: () => [] } })).toMatchObject({ mayAcquire: true });
  });

  test('blocks a lease with one uncreatable service only while another host could run all of its services', () => {
    const unready = new Map([
      [db, { code: 'create-failed', text: 'cannot create web-0: image web:l is unavailable' }],
    ]);
    const unfit = fact({ unfit: [{ name: db, why: 'cannot create web-0' }] });
    const of = (other: LeaseFact) => [h2, h3].map((host) => ({ host, fact: other }));
    expect(leaseIn({ unready, leaseFacts: of(unfit) })).toMatchObject({ mayAcquire: false });
    const nearly = { unready, isNearlyReady: () => true };
    expect(leaseIn({ ...nearly, leaseFacts: of(fact()) })).toMatchObject({ mayAcquire: false });
    expect(leaseIn({ ...nearly, leaseFacts: of(unfit) })).toMatchObject({ mayAcquire: true });
    const asked: (readonly HostId[])[] = [];
    const isNearlyReady = (_: string, others: readonly HostId[]): boolean => asked.push(others) > 0;
    leaseIn({ unready, isNearlyReady, leaseFacts: of(unfit) });
    expect(asked).toEqual([[h2, h3]]);
  });

  test('treats a lease as failing on a host if any of its services has failed there', () => {
    const saying = (...states: readonly string[]) => ({
      name: 'h2',
      docker: { instances: states.map((state) => ({ lease: db, state })) } as never,
    });
    expect(failsWith(db, saying('created', 'failed'))).toBe(true);
    // A host that is still pulling the image may yet succeed.
    expect(failsWith(db, saying('created', 'pulling'))).toBe(false);
    expect(failsWith('service/prod/other', saying('failed'))).toBe(false);
    expect(failsWith(db, { name: 'h2', docker: undefined })).toBe(false);
    expect(failsWith(db, null)).toBe(true);
  });

  test('accepts a handover while it creates containers, unless there is another obstacle', () => {
    const unready = (code: string) => new Map([[db, { code, text: 'no container' }]]);
    const preparing = { unready: unready('preparing') };
    expect(leaseIn(preparing)).toMatchObject({ mayAcquire: false, isPreparing: true });
    expect(leaseIn({ ...preparing, failingProbes: ['uplink'] })).not.toHaveProperty('isPreparing');
    expect(leaseIn({ unready: unready('create-failed') })).not.toHaveProperty('isPreparing');
  });

  test('keeps a held lease while its container is being recreated', () => {
    const changes = {
      ownHeld: new Set([db]),
      unready: new Map([[db, { code: 'preparing', text: 'being made' }]]),
    };
    expect(leaseIn(changes)).toMatchObject({ mayAcquire: true });
  });

  test('does not filter the traffic of a workload that may keep running without its lease', () => {
    const keep = service({ lease: { ...leaseDefaults, onLoss: 'keep' } });
    expect(leaseIn({ inputs: inputs([keep]) })).toMatchObject({ onLoss: 'keep', traffic: [] });
  });

  test('has no gate for a lease that this host is not eligible for', () => {
    const roles = [planHost(h1, 'h1', { roles: [] }), planHost(h2, 'h2')];
    expect(leaseIn({ inputs: inputs([service()], roles) })).toMatchObject({
      gate: null,
      traffic: [],
      candidates: [h2],
    });
  });

  test('freezes and unfreezes leases without a commit', () => {
    const frozen = service({ lease: { ...leaseDefaults, isFrozen: true } });
    const view = { ...input().view, services: new Map([['db', frozen]]) };
    expect(leaseIn({ view })).toMatchObject({ isFrozen: true, mayAcquire: true });
    expect(leaseIn({ inputs: inputs([frozen]) })).toMatchObject({ isFrozen: false });
    const hosts = new Map([[h1, { roles: {}, meta: {}, isDrained: false, isFrozen: true }]]);
    expect(guardDesired(input({ view: { ...input().view, hosts } }))).toMatchObject({
      isFrozen: true,
    });
  });

  test('lists a removed lease on every host until its holder releases it', () => {
    const holders = new Map([[db, { host: h2, epoch: 4 }]]);
    const gone = { inputs: inputs([]), holders };
    expect(leaseIn(gone)).toMatchObject({ candidates: [h2], mayAcquire: false, gate: null });
    expect(leaseIn({ ...gone, self: h2, ownHeld: new Set([db]) })?.gate).toMatch(/-222222$/);
    expect(leaseIn({ ...gone, holders: new Map() })).toBeUndefined();
    const dead = [hostView(h1, 'h1'), { ...hostView(h2, 'h2'), liveness: 'dead' as const }];
    expect(leaseIn({ ...gone, hosts: dead })).toBeUndefined();
  });

  test('marks a host as a witness if its metadata says so', () => {
    expect(guardDesired(input()).isWitness).toBe(false);
    const hosts = input().hosts.map((host) =>
      host.id === h1 ? { ...host, meta: { witness: 'true' } } : host,
    );
    expect(guardDesired(input({ hosts })).isWitness).toBe(true);
  });

  test('lists all addresses of each peer, with its reported port or the default one', () => {
    const facts = [{ host: h2, fact: fact({ leasePort: 7999 }) }];
    const { peers } = guardDesired(input({ leaseFacts: facts }));
    expect(peers.map(({ host }) => host)).toEqual([h2, h3]);
    expect(peers[0]?.addresses).toEqual(['10.0.0.2:7999', '[fd00::2]:7999']);
    expect(guardDesired(input()).peers[0]?.addresses[0]).toBe('10.0.0.2:7441');
  });

  test('includes desired voters only on the planner, and the newest voter configuration from any host', () => {
    expect(guardDesired(input({ votersWanted: [h1] })).votersWanted).toBeNull();
    const ownHeld = new Set(['planner/prod']);
    expect(guardDesired(input({ votersWanted: [h1], ownHeld })).votersWanted).toEqual([h1]);
    const facts = [{ host: h2, fact: fact({ chosen: chosen(3) }) }];
    const known = { leaseFacts: facts, ownChosen: chosen(2) };
    expect(guardDesired(input(known)).chosen?.config.n).toBe(3);
  });

  test.each([
    { generation: 2 ** 31 + 1 },
    { n: 2 ** 40 },
    { ttlMsMax: 1 },
    { prevHash: 'x' },
    { voters: [] },
    { floors: [{ name: db }] },
  ])(
    'ignores a malformed voter configuration (%j) that would make the guard reject everything',
    (odd) => {
      const theirs = chosen(3, 9);
      const facts = [
        {
          host: h2,
          fact: readFact(leaseTopic, {
            ...fact({}),
            chosen: { ...theirs, config: { ...theirs.config, ...odd } },
          })!,
        },
      ];
      const desired = guardDesired(input({ leaseFacts: facts, ownChosen: chosen(2) }));
      expect([validateDesired(desired), desired.chosen]).toEqual([null, chosen(2)]);
    },
  );

  test('excludes hosts with a lagging replica, unless no host has a replica', () => {
    const storage = {
      id: '00000000000000bb' as ObjectId,
      name: 'data',
      source: 'f',
      role: 'data',
      driver: 'sync' as const,
      path: '/srv/db',
      isExclusive: true,
      placement: placementDefault,
    };
    const { isExclusive: _, ...rest } = service({ follows: 'data' });
    const wanted = { ...inputs([rest]), storage: [storage] };
    const name = `storage/prod/${storage.id}`;
    const copyOf = (epoch: number, isInSync: boolean) => ({
      v: 1 as const,
      storage: [
        {
          name: 'data',
          id: storage.id,
          state: 'replica' as const,
          epoch,
          version: 1,
          lagMs: 0,
          isInSync,
          bytes: 0,
          reason: null,
        },
      ],
    });
    const none = { ...copyOf(0, true).storage[0], state: 'absent', use: 0, hasFiles: false };
    const reported = new Map(
      [h1, h2, h3].map((host) => [host, { v: 1, storage: [none] } as never]),
    );
    expect(leaseIn({ inputs: wanted, storageFacts: reported }, name)?.mayAcquire).toBe(true);
    expect(leaseIn({ inputs: wanted }, name)?.why).toContain(
      'is waiting for h1 to report its files',
    );
    const storageFacts = new Map([
      [h1, copyOf(2, false)],
      [h2, copyOf(2, true)],
    ]);
    const lease = leaseIn({ inputs: wanted, storageFacts }, name);
    expect(lease).toMatchObject({ candidates: [h2], mayAcquire: false });
    expect(lease?.why).toContain('no in-sync replica');
    // An operator may prefer a stale replica to an outage, so the host has a gate and is listed as forceable.
    expect(lease).toMatchObject({ gate: expect.stringContaining('trellis-x-') });
    expect(lease?.forceable).toContain(h1);
    expect(lease?.forceable).not.toContain(h2);
    expect(leaseIn({ inputs: wanted, storageFacts: reported }, name)?.forceable).toBeUndefined();
    // The report from h2 predates h1 becoming the primary.
    const previous = new Map([
      [h1, copyOf(2, true)],
      [h2, copyOf(1, true)],
    ]);
    expect(leaseIn({ inputs: wanted, storageFacts: previous }, name)?.candidates).toEqual([h1]);
    // All hosts were shut down, and the last holder has not returned yet.
    const storageEpochs = new Map([[storage.id, 3]]);
    const back = leaseIn({ inputs: wanted, storageFacts: previous, storageEpochs }, name);
    expect([back?.candidates, back?.forceable]).toEqual([[], expect.arrayContaining([h1, h2])]);
  });
});

describe('lease status facts', () => {
  const lease = (changes: Partial<LeaseStatus>): LeaseStatus => ({
    name: db,
    title: 'service db',
    state: 'idle',
    epoch: 3,
    holder: null,
    remainMs: null,
    gate: 'closed',
    profile: 'fast',
    onLoss: 'stop',
    candidates: [h1, h2],
    mayAcquire: true,
    why: '',
    history: [],
    ...changes,
  });
  const status = (leases: readonly LeaseStatus[]) =>
    ({ chosen: null, hasQuorum: true, gateFault: null, leases }) as unknown as GuardStatus;

  test('list the leases that a host holds and those that it is ineligible for', () => {
    const leases = [
      lease({ state: 'active' }),
      lease({ name: 'a', mayAcquire: false, why: 'the container engine is hung' }),
      lease({ name: 'b', mayAcquire: false, why: 'no role', candidates: [h2] }),
    ];
    const reported = leaseFactOf(status(leases), 7441, h1, []);
    expect(reported.held).toEqual([{ name: db, epoch: 3, state: 'active' }]);
    expect(reported.unfit).toEqual([{ name: 'a', why: 'the container engine is hung' }]);
    expect(readFact(leaseTopic, structuredClone(reported))).toEqual(reported);
    const kept = lease({ state: 'waiting', onLoss: 'keep', gate: 'open' });
    expect(leaseFactOf(status([kept]), 7441, h1, []).held).toEqual([
      { name: db, epoch: 3, state: 'active' },
    ]);
    expect(leaseFactOf(null, 0, h1, [])).toMatchObject({
      leasePort: 0,
      gateFault: 'the guard process is not running',
    });
  });

  test('end a long reason at a word boundary with an ellipsis, within 120 characters', () => {
    const published = (why: string) =>
      leaseFactOf(status([lease({ mayAcquire: false, why })]), 7441, h1, []).unfit[0]?.why;
    const start = 'x'.repeat(110);
    expect(published(`${start} 123456789`)).toBe(`${start} 123456789`);
    expect(published(`${start} is downloading`)).toBe(`${start} is…`);
    expect(published(`${start} is  downloading`)).toBe(`${start} is…`);
    expect(published(`${start} 12345678 more`)).toBe(`${start} 12345678…`);
    expect(published(`${start} 123456789 more`)).toBe(`${start}…`);
    expect(published('x'.repeat(200))).toBe(`${'x'.repeat(119)}…`);
  });

  test('include the voter configuration on voters, and on other hosts only while no voter publishes it', () => {
    const two = [h1, h3];
    const own = chosen(4, 0, two);
    const says = (self: HostId, known: HostLeaseFact[], what = own) =>
      leaseFactOf({ ...status([]), chosen: what }, 7441, self, known).chosen;
    const reported = (host: HostId, what: ChosenConfig | null) => ({
      host,
      fact: fact({ chosen: what }),
    });
    expect(says(h1, [reported(h1, own)])).toBe(own);
    expect(says(h2, [])).toBe(own);
    expect(says(h2, [reported(h1, null), reported(h2, own)])).toBe(own);
    expect(says(h2, [reported(h1, chosen(3, 0, two))])).toBe(own);
    expect(says(h2, [reported(h1, chosen(9, 1, two))])).toBeNull();
    expect(says(h2, [reported(h1, chosen(4, 0, two))])).toBeNull();
    // If the only voter loses its state, another host must know that a configuration existed.
    expect(says(h2, [reported(h1, chosen(4))], chosen(4))).toEqual(chosen(4));
  });

  test('identify the holder by the highest epoch, and are ignored when invalid', () => {
    const holders = holdersOf([
      { host: h1, fact: fact({ held: [{ name: db, epoch: 3, state: 'active' }] }) },
      { host: h2, fact: fact({ held: [{ name: db, epoch: 4, state: 'active' }] }) },
    ]);
    expect(holders.get(db)).toEqual({ host: h2, epoch: 4 });
    expect(readFact(leaseTopic, { v: 2, leasePort: 1 })).toBeNull();
    expect(readFact(leaseTopic, { v: 1, leasePort: 70_000 })).toBeNull();
    const odd = { v: 1, leasePort: 1, held: [{ name: 7 }, null], chosen: { config: {} }, unfit: 3 };
    expect(readFact(leaseTopic, odd)).toMatchObject({ held: [], unfit: [], chosen: null });
  });

  test('compare voter configurations by generation and then number, within this environment only', () => {
    expect(newestChosen(chosen(9), [chosen(1, 1), null], 'prod')?.config.generation).toBe(1);
    expect(newestChosen(null, [chosen(1, 1), chosen(9)], 'prod')?.config.generation).toBe(1);
    expect(newestChosen(chosen(9), [chosen(9)], 'dev')).toBeNull();
  });

  test('pass a conflicting voter configuration with the same number to the guard', () => {
    const [own, other] = [chosen(2, 1), chosen(2, 1, [h2])];
    const announced = (facts: readonly ChosenConfig[]) =>
      guardDesired(
        input({
          ownChosen: own,
          leaseFacts: facts.map((each, index) => ({
            host: [h2, h3][index] as HostId,
            fact: fact({ chosen: each }),
          })),
        }),
      ).chosen;
    expect(announced([own, other])).toBe(other);
    expect(announced([other, structuredClone(own)])).toBe(other);
    expect(announced([other, chosen(3, 1)])).toEqual(chosen(3, 1));
  });
});

describe('a running workload', () => {
  const decide = (
    moves: LeaseMoves,
    nowMs: number,
    changes: Partial<LeaseDesiredInput>,
    more: Partial<MoveInput> = {},
  ) =>
    moves.decide({
      nowMs,
      self: changes.self ?? h1,
      outlooks: evaluateLeases(input({ ownHeld: new Set([db]), ...changes })),
      active: new Set([db]),
      isFit: () => true,
      failing: new Map(),
      movesOf: () => 0,
      isFrozen: false,
      ...more,
    });
  const preempting = (afterMs: number | null) =>
    inputs([service({ lease: { ...leaseDefaults, preemptAfterMs: afterMs } })]);

  test('moves from a drained holder to the best eligible host, and the move is retried later', () => {
    const hosts = [planHost(h1, 'h1', { isDrained: true }), planHost(h2, 'h2'), planHost(h3, 'h3')];
    const drained = { inputs: inputs([service()], hosts) };
    const moves = new LeaseMoves();
    const isFit = (host: HostId): boolean => host === h3;
    expect(decide(moves, 0, drained, { isFit: () => false })).toEqual([]);
    expect(decide(moves, 0, drained, { isFit })).toEqual([
      { kind: 'switch', lease: db, to: h3, reason: 'its holder is drained' },
    ]);
    expect(decide(moves, moveRetryMs - 1, drained, { isFit })).toEqual([]);
    expect(decide(moves, moveRetryMs, drained, { isFit })).toHaveLength(1);
    expect(decide(new LeaseMoves(), 0, drained, { isFit, isFrozen: true })).toEqual([]);
  });

  test('waits for a running job before moving, and blocks the next run only briefly', () => {
    const hosts = [planHost(h1, 'h1', { isDrained: true }), planHost(h2, 'h2')];
    const drained = { inputs: inputs([service()], hosts) };
    const moves = new LeaseMoves();
    expect(decide(moves, 0, drained, { isBusy: () => true })).toEqual([]);
    expect(moves.isLeaving(db, 0)).toBe(false);
    for (const nowMs of [0, moveRetryMs, 2 * moveRetryMs]) {
      expect(decide(moves, nowMs, drained)).toHaveLength(1);
      expect(moves.isLeaving(db, nowMs)).toBe(nowMs < 2 * moveRetryMs);
    }
  });

  test('waits for its maintenance window unless it is failing or its host is no longer eligible', () => {
    const hosts = [planHost(h1, 'h1', { isDrained: true }), planHost(h2, 'h2')];
    const drained = { inputs: inputs([service()], hosts) };
    const isWaiting = (): boolean => true;
    expect(decide(new LeaseMoves(), 0, drained, { isWaiting })).toEqual([]);
    const failing = new Map([[db, 'exit code 1']]);
    expect(decide(new LeaseMoves(), 0, drained, { isWaiting, failing })).toHaveLength(1);
    const roleless = {
      inputs: inputs([service()], [planHost(h1, 'h1', { roles: [] }), hosts[1]!]),
    };
    expect(decide(new LeaseMoves(), 0, roleless, { isWaiting })).toHaveLength(1);
  });

  test('is handed over after a failed start if another host could try, and otherwise stays', () => {
    const failing = new Map([[db, 'exit code 1']]);
    expect(decide(new LeaseMoves(), 0, {}, { failing })).toMatchObject([
      { kind: 'switch', to: h2, reason: 'its workload fails to start on the holder: exit code 1' },
    ]);
    expect(decide(new LeaseMoves(), 0, {}, { failing, isFit: () => false })).toEqual([]);
    expect(decide(new LeaseMoves(), 0, {})).toEqual([]);
  });

  test('releases its lease when stopped, and follows a drain immediately once restarted', () => {
    const stopped = { inputs: inputs([service({ isEnabled: false })]) };
    const moves = new LeaseMoves();
    expect(decide(moves, 0, stopped)).toMatchObject([{ kind: 'release', lease: db }]);
    expect(decide(moves, 1_000, stopped)).toEqual([]);
    const hosts = [planHost(h1, 'h1', { isDrained: true }), planHost(h2, 'h2')];
    const drained = { inputs: inputs([service()], hosts) };
    expect(decide(moves, 2_000, drained)).toMatchObject([{ kind: 'switch', to: h2 }]);
  });

  test('gets a new fingerprint when restarted, so that the guard retries immediately', () => {
    const wishOf = (restarts: number) =>
      guardDesired(input({ inputs: inputs([service({ restarts })]) })).leases.map(
        ({ wish }) => wish,
      );
    expect(wishOf(0)).toEqual(wishOf(0));
    expect(wishOf(1)).not.toEqual(wishOf(0));
  });

  test('moves to a better candidate only after a delay, and at a limited rate', () => {
    const moves = new LeaseMoves();
    expect(decide(new LeaseMoves(), 0, { self: h2, inputs: preempting(null) })).toEqual([]);
    const better = { self: h2, inputs: preempting(1_000) };
    expect(decide(moves, 0, better)).toEqual([]);
    expect(decide(moves, 999, better)).toEqual([]);
    expect(decide(moves, 1_000, better)).toMatchObject([{ kind: 'switch', to: h1 }]);
    // The better candidate is briefly unavailable, which restarts the delay.
    expect(decide(moves, 20_000, better, { isFit: (host) => host !== h1 })).toEqual([]);
    expect(decide(moves, 20_500, better)).toEqual([]);
    const asked = Array.from({ length: 20 }, (_, index) =>
      decide(moves, 30_000 + index * moveRetryMs, better),
    ).flat();
    expect(asked).toHaveLength(movesPerHourMax - 1);
  });

  test('restarts the delay for a better candidate that was offline, even with only two hosts', () => {
    const hosts = [planHost(h1, 'h1'), planHost(h2, 'h2')];
    const wanted = inputs(
      [service({ lease: { ...leaseDefaults, preemptAfterMs: 10_000 } })],
      hosts,
    );
    const better = { self: h2, inputs: wanted };
    const moves = new LeaseMoves();
    expect(decide(moves, 0, better)).toEqual([]);
    expect(decide(moves, 5_000, better, { isFit: () => false })).toEqual([]);
    expect(decide(moves, 10_000, better)).toEqual([]);
    expect(decide(moves, 19_999, better)).toEqual([]);
    expect(decide(moves, 20_000, better)).toMatchObject([{ kind: 'switch', to: h1 }]);
  });

  test('retries a failed move regardless of how often it is evaluated', () => {
    const better = { self: h2, inputs: preempting(1_000) };
    const moves = new LeaseMoves();
    const asked = Array.from({ length: 40 }, (_, second) =>
      decide(moves, second * 1_000, better).length > 0 ? [second] : [],
    ).flat();
    expect(asked).toEqual([1, 11, 21]);
  });

  test('is released by a host that is no longer eligible, even if no other host is available', () => {
    const hosts = [
      planHost(h1, 'h1', { roles: [] }),
      planHost(h2, 'h2', { isAlive: false }),
      planHost(h3, 'h3', { roles: [] }),
    ];
    const taken = (changes: Partial<PlanHost>) => ({
      inputs: inputs([service()], [{ ...hosts[0]!, ...changes }, ...hosts.slice(1)]),
    });
    expect(decide(new LeaseMoves(), 0, taken({}))).toMatchObject([{ kind: 'release', lease: db }]);
    expect(decide(new LeaseMoves(), 0, taken({}), { isFrozen: true })).toEqual([]);
    // A temporary reason does not release the lease.
    const drained = taken({ roles: ['data'], isDrained: true });
    expect(decide(new LeaseMoves(), 0, drained, { isFit: () => false })).toEqual([]);
  });

  test('does not flap between two hosts, because moves by other hosts also count', () => {
    const better = { self: h2, inputs: preempting(1_000) };
    const entry = (what: LeaseHistory['what'], host: HostId, atWallMs: number): LeaseHistory => ({
      what,
      epoch: 1,
      host,
      why: what === 'expired' ? 'not renewed in time' : 'a better candidate is there',
      atWallMs,
    });
    const history = [
      entry('acquired', h2, 0),
      entry('acquired', h1, 3_600_000),
      entry('handed-over', h1, 3_700_000),
      entry('acquired', h2, 3_700_000),
      entry('expired', h2, 3_800_000),
      entry('acquired', h2, 3_800_000),
      entry('acquired', h3, 3_900_000),
    ];
    expect(movesWithinHour(history, 3_900_000)).toBe(3);
    expect(movesWithinHour(history, 7_250_000)).toBe(2);
    const gave = (why: string) => [
      entry('acquired', h1, 0),
      { ...entry('handed-over', h1, 1), why },
      { ...entry('acquired', h2, 2), why: 'reported by another host' },
    ];
    const took = (why: string) => [
      entry('acquired', h1, 0),
      { ...entry('acquired', h2, 2), why: `${h1} handed it over: ${why}` },
    ];
    for (const asks of [
      'switched by ann',
      'its holder is drained',
      'its workload fails to start on the holder: no such file',
    ])
      expect([gave(asks), took(asks)].map((one) => movesWithinHour(one, 3))).toEqual([0, 0]);
    for (const own of ['failing: engine', 'the daemon is gone'])
      expect([gave(own), took(own)].map((one) => movesWithinHour(one, 3))).toEqual([1, 1]);
    const asked = (count: number) => {
      const moves = new LeaseMoves();
      decide(moves, 0, better);
      return decide(moves, 1_000, better, { movesOf: () => count });
    };
    expect(asked(movesPerHourMax - 1)).toHaveLength(1);
    expect(asked(movesPerHourMax)).toEqual([]);
  });
});

describe('a workload that failed to start on this host', () => {
  const failure = { epoch: 3, why: 'it ended', item: 'db-0', spec: 's1' };
  const reasons = (wanted: readonly Service[], specs: [string, string][], nowMs = 1_000) => {
    const failures = new StartFailures();
    failures.add(db, failure, 0);
    const known = inputs(wanted);
    return failures.current(new Map(specs), nowMs, (lease, item) =>
      runsUnder(lease, known).includes(item),
    );
  };

  test('is not retried until its backoff ends or its spec changes', () => {
    expect([...reasons([service()], [['db-0', 's1']])]).toEqual([[db, 'it ended']]);
    expect([...reasons([service()], [])]).toEqual([[db, 'it ended']]);
    expect(reasons([service()], [['db-0', 's2']]).size).toBe(0);
    expect(reasons([service()], [['db-0', 's1']], startFailureMsMin).size).toBe(0);
  });

  test('is retried with exponential backoff, which resets after a spec change or a long time without failures', () => {
    const failures = new StartFailures();
    let epoch = 0;
    /** Records a failure at `nowMs` and returns the time at which a retry is allowed. */
    const failAt = (nowMs: number, spec = 's1'): number => {
      epoch += 1;
      expect(failures.add(db, { ...failure, epoch, spec }, nowMs)).toBe(true);
      const isKept = (atMs: number): boolean =>
        failures.current(new Map([['db-0', spec]]), atMs, () => true).size > 0;
      let atMs = nowMs;
      while (isKept(atMs)) atMs += 1_000;
      return atMs;
    };
    const pauses: number[] = [];
    let nowMs = 0;
    for (let tries = 0; tries < 7; tries += 1) {
      const againMs = failAt(nowMs);
      pauses.push((againMs - nowMs) / 1_000);
      nowMs = againMs + 5_000;
    }
    expect(pauses).toEqual([30, 60, 120, 240, 480, 900, 900]);
    const changedMs = failAt(nowMs, 's2');
    expect(changedMs - nowMs).toBe(startFailureMsMin);
    const laterMs = failAt(changedMs, 's2') + startFailureMsMax;
    expect(failAt(laterMs, 's2') - laterMs).toBe(startFailureMsMin);
  });

  test('no longer blocks its lease once it is stopped, renamed or removed', () => {
    expect(reasons([service({ isEnabled: false })], []).size).toBe(0);
    expect(reasons([service({ name: 'other' })], []).size).toBe(0);
    expect(reasons([], []).size).toBe(0);
  });
});

describe('a host that was offline', () => {
  const lease = 'storage/prod/00000000000000bb';
  const storage = { id: '00000000000000bb', name: 'pg', driver: 'sync' };
  const outlooks = [{ subject: { lease, storage } }] as unknown as readonly LeaseEvaluation[];
  const waits = (state: string, epoch: number, newest: number): boolean =>
    leasesAwaitingCatchUp(outlooks, {
      self: h1,
      storageFacts: new Map([[h1, { v: 1, storage: [{ ...storage, state, epoch }] } as never]]),
      storageEpochs: new Map([[storage.id, newest]]),
    }).has(lease);

  test('does not use its replica until it has had time to learn of newer writes', () => {
    const hearing = new CatchUp();
    expect(hearing.look(false, 0)).toBe(false);
    expect(hearing.look(true, 1_000)).toBe(false);
    expect(hearing.isWaiting).toBe(true);
    expect(hearing.look(true, 1_000 + catchUpMs)).toBe(true);
    expect(hearing.look(false, 9_000)).toBe(false);
    expect(hearing.look(true, 9_100)).toBe(false);
  });

  test('immediately uses storage for which it was the last primary, or that never had one', () => {
    expect([waits('replica', 4, 4), waits('active', 3, 4)]).toEqual([true, true]);
    expect([waits('active', 4, 4), waits('absent', 0, 0)]).toEqual([false, false]);
  });
});
