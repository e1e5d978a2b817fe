import { beforeEach, describe, expect, test } from 'vitest';
import { applyOperations } from '../../../daemon/operations/desired/apply.ts';
import type { HostTools } from '../../../daemon/operations/tools.ts';
import type {
  LeaseDetails,
  LeaseRow,
  MoveAnswer,
  LockTicket,
} from '../../../daemon/answers/lease.ts';
import { ClusterError } from '../../../daemon/base/errors.ts';
import { forceActiveOperation } from '../../../daemon/operations/leases/force-active.ts';
import { leaseOperations } from '../../../daemon/operations/leases/lease.ts';
import { lockOperations } from '../../../daemon/operations/leases/lock.ts';
import type { StatusAnswer } from '../../../daemon/answers/overview.ts';
import { statusOf } from '../../../daemon/health/status.ts';
import type { GuardReply } from '../../../daemon/lease/guard-api.ts';
import { ManualClock } from '../reconcile/manual-clock.ts';
import { FakeLeases } from './fake-leases.ts';
import { FakeNode, runOperation } from './fake-node.ts';
import type { RunOptions } from './fake-node.ts';

const tools = { guardSocket: () => '/run/x/guard/guard.sock' } as unknown as HostTools;
const all = [
  ...leaseOperations,
  forceActiveOperation(tools),
  ...applyOperations,
  ...lockOperations(tools),
];

let node: FakeNode;
let leases: FakeLeases;
let db: string;

function run<T>(name: string, given: object = {}, options: RunOptions = {}): Promise<T> {
  return runOperation(all, name, given, { node, leases, ...options }) as Promise<T>;
}

const file = `apiVersion: trellis/v1
roles: { database: { minHosts: 1 } }
services:
  db: { role: database, image: x, exclusive: true }
  site: { role: database, image: y, count: { perRole: { min: 1, max: 1 } } }
`;

beforeEach(async () => {
  node = new FakeNode(['h1', 'h2', 'h3']);
  for (const host of node.hostList) host.roles = ['database'];
  leases = new FakeLeases(node, ['h1', 'h2', 'h3']);
  await run('desired/apply', { text: file });
  db = `service/prod/${node.envView().services.get('db')?.id ?? ''}`;
});

/** No containers start on the fake hosts. */
const toH2 = { name: 'db', to: 'h2', noWait: true };

function holdDb(epoch = 7) {
  return leases.hold(db, epoch, {
    title: 'service db',
    candidates: node.hostList.map(({ id }) => id),
    history: [
      { epoch: 6, host: node.host('h2').id, what: 'expired', why: '', atWallMs: 1_000 },
      { epoch, host: node.host('h1').id, what: 'acquired', why: 'it ran out', atWallMs: 2_000 },
    ],
  });
}

describe('lease ls', () => {
  test("returns the documented fields, using the local guard's own state", async () => {
    holdDb();
    const rows = await run<LeaseRow[]>('lease/ls');
    expect(rows.find(({ name }) => name === db)).toMatchObject({
      title: 'service db',
      services: ['db'],
      holder: 'h1',
      epoch: 7,
      state: 'active',
      voters: ['h1', 'h2', 'h3'],
      expiresInMs: 1_200,
      candidates: ['h1', 'h2', 'h3'],
      profile: 'fast',
      onLoss: 'stop',
      trouble: [],
    });
    expect(rows.map(({ title }) => title)).toEqual(['planner prod', 'service db']);
  });

  test("uses the claim with the highest epoch, and ignores a dead host's claim unless the lease is parked", async () => {
    leases.setFact('h2', { held: [{ name: db, epoch: 4, state: 'active' }] });
    leases.setFact('h3', { held: [{ name: db, epoch: 5, state: 'active' }] });
    const holder = async () =>
      (await run<LeaseRow[]>('lease/ls')).find(({ name }) => name === db)?.holder;
    expect(await holder()).toBe('h3');
    node.host('h3').liveness = 'dead';
    expect(await holder()).toBe('h2');
    leases.setFact('h3', { held: [{ name: db, epoch: 5, state: 'parked' }] });
    expect(await holder()).toBe('h3');
  });

  test('shows the remaining time of another holder as last seen by the local guard', async () => {
    const owner = { host: node.host('h2').id, session: 's' };
    leases.lease(db, {
      title: 'service db',
      epoch: 3,
      holder: { owner, state: 'active', remainMs: 900 },
    });
    const row = (await run<LeaseRow[]>('lease/ls')).find(({ name }) => name === db);
    expect(row).toMatchObject({ holder: 'h2', epoch: 3, expiresInMs: 900 });
  });

  test('shows a lease as parked if the voters know it, even if the holder never published that', async () => {
    const owner = { host: node.host('h2').id, session: 's' };
    leases.lease(db, { epoch: 3, holder: { owner, state: 'parked', remainMs: 0 } });
    leases.setFact('h2', { held: [{ name: db, epoch: 3, state: 'active' }] });
    node.host('h2').liveness = 'dead';
    const row = (await run<LeaseRow[]>('lease/ls')).find(({ name }) => name === db);
    expect(row).toMatchObject({ holder: 'h2', epoch: 3, state: 'parked' });
  });

  test("shows the holder's epoch, not that of another host's failed attempt", async () => {
    const owner = { host: node.host('h2').id, session: 's' };
    const holder = { owner, state: 'active', remainMs: 900 } as const;
    leases.lease(db, { title: 'service db', epoch: 4, holder });
    leases.setFact('h2', { held: [{ name: db, epoch: 3, state: 'frozen' }] });
    const row = (await run<LeaseRow[]>('lease/ls')).find(({ name }) => name === db);
    expect(row).toMatchObject({ holder: 'h2', epoch: 3, state: 'frozen', expiresInMs: 900 });
  });

  test('falls back to the facts of other hosts when the guard is unreachable', async () => {
    leases.isConnected = false;
    leases.setFact('h2', { held: [{ name: db, epoch: 4, state: 'active' }] });
    const row = (await run<LeaseRow[]>('lease/ls')).find(({ name }) => name === db);
    expect(row).toMatchObject({ holder: 'h2', epoch: 4, expiresInMs: null, state: 'active' });
    expect(row?.candidates.toSorted()).toEqual(['h1', 'h2', 'h3']);
  });
});

describe('lease names', () => {
  test.each([['db'], ['service db'], ['service/db'], [['service', 'db']]])(
    'accepts %j for the lease of a service',
    async (name) => {
      expect((await run<LeaseDetails>('lease/show', { name })).name).toBe(db);
    },
  );

  test('accepts the full lease name, and planner for the planner lease', async () => {
    expect((await run<LeaseDetails>('lease/show', { name: db })).title).toBe('service db');
    expect((await run<LeaseDetails>('lease/show', { name: 'planner' })).name).toBe('planner/prod');
  });

  test('lists the matching leases for an ambiguous name', async () => {
    leases.lease('lock/db', { title: 'lock db' });
    await expect(run('lease/show', { name: 'db' })).rejects.toMatchObject({
      code: 'AMBIGUOUS',
      details: { choices: ['lock db', 'service db'] },
    });
    expect((await run<LeaseDetails>('lease/show', { name: 'lock db' })).name).toBe('lock/db');
  });

  test('rejects unknown names, and services or storage that are not exclusive', async () => {
    await expect(run('lease/show', { name: 'nope' })).rejects.toMatchObject({
      code: 'LEASE_UNKNOWN',
    });
    await expect(run('lease/show', { name: 'site' })).rejects.toMatchObject({
      code: 'INVALID',
      message: expect.stringContaining('not exclusive') as string,
    });
    await expect(run('lease/show', { name: '' })).rejects.toThrow();
    const notes = '  notes: { role: database, driver: local, path: /srv/notes }';
    await run('desired/apply', { text: `${file}storage:\n${notes}\n` });
    await expect(run('lease/switch', { name: 'notes' })).rejects.toThrow(
      'storage notes is not exclusive, so it has no lease and cannot be moved',
    );
  });

  test('lists a host with a stale replica with the reason, and rejects it as a switch target', async () => {
    await run('desired/apply', {
      text: `${file.replace('exclusive: true', 'exclusive: true, follows: data')}storage:\n  data: { role: database, driver: sync, path: /srv/db, exclusive: true }\n`,
    });
    const id = node.envView().storage.get('data')?.id;
    const name = `storage/prod/${id}`;
    const candidates = ['h1', 'h2'].map((host) => node.host(host).id);
    leases.hold(name, 3, { title: 'storage data', candidates });
    const copy = {
      name: 'data',
      id,
      state: 'replica',
      epoch: 3,
      version: 1,
      bytes: 1,
      reason: null,
    };
    node.setFact('storage', 'h3', { v: 1, storage: [{ ...copy, lagMs: 12_000, isInSync: false }] });
    const shown = await run<LeaseDetails>('lease/show', { name: 'db' });
    expect(shown.candidates.find(({ host }) => host === 'h3')).toMatchObject({
      place: null,
      mayTake: false,
      reasons: [{ code: 'not-in-sync', text: expect.stringContaining('12 s behind') }],
    });
    await expect(run('lease/switch', { name: 'db', to: 'h3' })).rejects.toMatchObject({
      code: 'STALE_COPY',
    });
  });

  test('resolves a service name to the lease of the storage that it follows', async () => {
    await run('desired/apply', {
      text: `${file.replace('exclusive: true', 'exclusive: true, follows: data')}storage:\n  data: { role: database, driver: local, path: /srv/db, exclusive: true }\n`,
    });
    const shown = await run<LeaseDetails>('lease/show', { name: 'db' });
    expect(shown).toMatchObject({ title: 'storage data', services: ['db'] });
    expect((await run<LeaseDetails>('lease/show', { name: 'data' })).name).toBe(shown.name);
  });
});

describe('lease show', () => {
  test('shows the holder, the acquisition time, the failover order, the timing and the quorum', async () => {
    holdDb();
    const shown = await run<LeaseDetails>('lease/show', { name: 'db' });
    expect(shown).toMatchObject({
      holder: 'h1',
      since: new Date(2_000).toISOString(),
      services: ['db'],
      gate: { host: 'h1', state: 'open', fault: null },
      timing: { exclusionMs: 1_600, renewMs: 400 },
      quorum: { mode: 'majority', needed: 2, survives: 1, hasQuorum: true, n: 2, generation: 0 },
      survives: 1,
      seenFrom: 'h1',
    });
    expect(shown.candidates.map(({ host, place, mayTake }) => [host, place, mayTake])).toEqual([
      ['h1', 1, false],
      ['h2', 2, true],
      ['h3', 3, true],
    ]);
    expect(shown.history.map(({ host, what }) => `${host} ${what}`)).toEqual([
      'h2 expired',
      'h1 acquired',
    ]);
  });

  test('shows every reason why a candidate is ineligible', async () => {
    holdDb();
    const reasons = async (host: string) =>
      (await run<LeaseDetails>('lease/show', { name: 'db' })).candidates
        .find((row) => row.host === host)
        ?.reasons.map(({ code }) => code);
    node.host('h2').liveness = 'dead';
    expect(await reasons('h2')).toEqual(['dead']);
    node.host('h2').liveness = 'alive';
    leases.setFact('h2', { leasePort: 0 });
    expect(await reasons('h2')).toEqual(['guard-down']);
    leases.setFact('h2', { leasePort: 7441, gateFault: 'no freezer' });
    expect(await reasons('h2')).toEqual(['gate-fault']);
    leases.setFact('h2', {
      gateFault: null,
      unfit: [{ name: db, why: 'it did not start here: no' }],
    });
    node.setHostFact('h2', { engine: 'hung' });
    expect(await reasons('h2')).toEqual(['engine-down', 'start-failed']);
    node.setHostFact('h2', {});
    leases.setFact('h2', { unfit: [{ name: db, why: 'an image is being pulled' }] });
    expect(await reasons('h2')).toEqual(['unfit']);
    leases.setFact('h2', { unfit: [{ name: db, why: 'reworded', code: 'start-failed' }] });
    expect(await reasons('h2')).toEqual(['start-failed']);
    leases.setFact('h2', { unfit: [] });
    await run('lease/freeze', { name: 'db' });
    expect(await reasons('h2')).toEqual(['lease-frozen']);
  });

  test('lists a host that has the role but is not a candidate, with the reason', async () => {
    const held = holdDb();
    held.candidates = held.candidates.slice(0, 2);
    node.host('h3').liveness = 'dead';
    await run('desired/apply', {
      text: file.replace(
        'role: database, image: x',
        'role: database, image: x, placement: { where: { dc: east } }',
      ),
    });
    const shown = await run<LeaseDetails>('lease/show', { name: 'db' });
    const third = shown.candidates.find(({ host }) => host === 'h3');
    expect(third).toMatchObject({ place: null, mayTake: false, reasons: [{ code: 'dead' }] });
  });

  test('queries the holder, and falls back to local information', async () => {
    leases.setFact('h2', { held: [{ name: db, epoch: 4, state: 'active' }] });
    const asked: unknown[] = [];
    const remote: RunOptions['remote'] = (host, call) => {
      asked.push([host, call]);
      return Promise.resolve({ seenFrom: 'h2' });
    };
    expect(await run('lease/show', { name: 'db' }, { remote })).toEqual({ seenFrom: 'h2' });
    const call = { group: 'lease', command: 'show', params: { name: db, here: true } };
    expect(asked).toEqual([[node.host('h2').id, call]]);
    const loggedOut = await run<LeaseDetails>('lease/show', { name: 'db' }, { isLoggedOut: true });
    expect(loggedOut).toMatchObject({ seenFrom: 'h1', holder: 'h2' });
  });
});

describe('moving a lease', () => {
  test('waits for the rollout of its service', async () => {
    holdDb();
    const committed = node.committed!;
    const former = committed.inputs.services.find(({ name }) => name === 'db')!;
    const setRollout = (more: { isDone?: true }): void => {
      const change = {
        service: former.id,
        number: 1,
        former: { ...former, image: 'old' },
        formerImage: null,
      };
      node.committed = {
        ...committed,
        inputs: { ...committed.inputs, changes: [{ ...change, ...more }] },
      };
    };
    setRollout({});
    leases.answer = () => ({ isOk: true, epoch: 8, holder: node.host('h2').id });
    const waiting = Promise.withResolvers<string>();
    const moved = run('lease/switch', toH2, { onProgress: waiting.resolve });
    expect(await Promise.race([waiting.promise, moved])).toContain('the rollout of db');
    expect(leases.commands).toEqual([]);
    setRollout({ isDone: true });
    expect(await moved).toMatchObject({ to: 'h2' });
  });

  test("sends the command to the holder's guard, shows progress, and returns the new holder", async () => {
    holdDb();
    const h2 = node.host('h2').id;
    const reported: string[] = [];
    leases.answer = () => {
      const lease = leases.leases[0];
      if (lease !== undefined) lease.state = 'handing-over';
      leases.changed();
      return { isOk: true, epoch: 8, holder: h2 };
    };
    const onProgress = (text: string) => reported.push(text);
    const answer = await run<MoveAnswer>('lease/switch', toH2, { onProgress });
    expect(answer).toMatchObject({
      name: db,
      title: 'service db',
      holder: 'h2',
      epoch: 8,
      voters: ['h1', 'h2', 'h3'],
      expiresInMs: null,
      from: 'h1',
      to: 'h2',
    });
    expect(leases.commands).toEqual([
      { kind: 'switch', name: db, to: h2, reason: 'switched by ada' },
    ]);
    expect(reported).toEqual(['service db: handing-over on h1']);
  });

  test('does not say that a service may not run on the host that has just taken its lease', async () => {
    leases.setFact('h2', { held: [{ name: db, epoch: 4, state: 'parked' }] });
    const reported: string[] = [];
    leases.answer = () => {
      leases.hold(db, 5, { gate: 'closed' });
      leases.changed();
      return { isOk: true, epoch: 5 };
    };
    const onProgress = (text: string) => reported.push(text);
    await run('lease/force-active', { name: 'db', confirm: 'db', noWait: true }, { onProgress });
    expect(reported.at(-1)).toBe('service db: active on h1');
  });

  test('does not end by saying that the service may not run on the host that it left', async () => {
    const lease = holdDb();
    const reported: string[] = [];
    leases.answer = () => {
      Object.assign(lease, { state: 'handing-over', gate: 'closed' });
      leases.changed();
      return { isOk: true, epoch: 8 };
    };
    const onProgress = (text: string) => reported.push(text);
    await run('lease/switch', toH2, { onProgress });
    expect(reported).toEqual(['service db: handing-over on h1']);
  });

  test.each([
    [
      'the lease leaves the target again',
      () => {
        const why = 'it did not start here: network shop not found';
        leases.setFact('h2', { unfit: [{ name: db, why, code: 'start-failed' }] });
        leases.setFact('h3', { held: [{ name: db, epoch: 6, state: 'active' }] });
      },
      /did not become ready on h2: .*network shop not found; it is now on h3/,
    ],
    [
      'its service does not become ready in time',
      () => leases.setFact('h2', { held: [{ name: db, epoch: 5, state: 'active' }] }),
      /starting service db on h2/,
    ],
  ])('fails if %s', async (_words, afterMove, message) => {
    leases.setFact('h3', { held: [{ name: db, epoch: 4, state: 'active' }] });
    const clock = new ManualClock();
    const remote = () => Promise.resolve({ name: db, from: 'h3', to: 'h2', epoch: 5 });
    const moved = run(
      'lease/switch',
      { name: 'db', to: 'h2', timeoutMs: 5_000 },
      { clock, remote },
    );
    const failed = expect(moved).rejects.toThrow(message);
    await clock.advance(1_000);
    leases.setFact('h3', { held: [] });
    afterMove();
    await clock.advance(5_000);
    await failed;
  });

  test('is forwarded to the holder at most once', async () => {
    leases.setFact('h2', { held: [{ name: db, epoch: 4, state: 'active' }] });
    const calls: unknown[] = [];
    const remote: RunOptions['remote'] = (host, call) => {
      calls.push({ host, ...call });
      return Promise.resolve({ to: 'h3' });
    };
    await run('lease/switch', { name: 'db', to: 'h3', noWait: true }, { remote });
    expect(calls).toEqual([
      {
        host: node.host('h2').id,
        group: 'lease',
        command: 'switch',
        params: { to: 'h3', name: db, here: true },
      },
    ]);
    await expect(
      run('lease/switch', { name: db, to: 'h3', here: true }, { remote }),
    ).rejects.toMatchObject({ code: 'LEASE_NOT_HELD' });
    expect(calls.length).toBe(1);
  });

  test('is rejected without contacting the guard if it cannot succeed', async () => {
    await expect(run('lease/switch', { name: 'db' })).rejects.toMatchObject({
      code: 'LEASE_NOT_HELD',
    });
    holdDb();
    const to = (host: string) => run('lease/switch', { name: 'db', to: host });
    await expect(to('h9')).rejects.toMatchObject({ code: 'NOT_FOUND' });
    node.host('h2').liveness = 'dead';
    await expect(to('h2')).rejects.toMatchObject({ code: 'LEASE_DENIED' });
    leases.setFact('h3', { gateFault: 'no freezer' });
    await expect(to('h3')).rejects.toMatchObject({ code: 'GATE_FAULT', details: { host: 'h3' } });
    await expect(run('lease/switch', { name: 'db' })).rejects.toMatchObject({
      code: 'NO_CANDIDATE',
    });
    expect(leases.commands).toEqual([]);
    expect(await to('h1')).toMatchObject({ from: 'h1', to: 'h1', tookMs: 0 });
  });

  test('is rejected while the lease is frozen', async () => {
    holdDb();
    await run('lease/freeze', { name: 'db' });
    await expect(run('lease/switch', { name: 'db', to: 'h2' })).rejects.toMatchObject({
      code: 'LEASE_FROZEN',
    });
    await run('lease/unfreeze', { name: 'db' });
    expect(node.envView().services.get('db')?.lease?.isFrozen ?? false).toBe(false);
  });

  test("keeps the guard's error code, and replaces IDs with names", async () => {
    holdDb();
    leases.answer = () => ({
      isOk: false,
      code: 'HANDOVER_ABORTED',
      details: { name: db, host: node.host('h2').id, reason: 'no image' },
    });
    await expect(run('lease/switch', { name: 'db', to: 'h2' })).rejects.toMatchObject({
      code: 'HANDOVER_ABORTED',
      details: { name: 'service db', host: 'h2', reason: 'no image' },
    });
    leases.answer = () => ({ isOk: false, code: 'NEVER_HEARD', details: {} });
    await expect(run('lease/release', { name: 'db' })).rejects.toMatchObject({ code: 'INTERNAL' });
    const none = runOperation(all, 'lease/park', {}, { node });
    await expect(none).rejects.toMatchObject({ code: 'GUARD_UNREACHABLE' });
  });

  test('waits for a guard that is restarting, and times out quickly if it is gone', async () => {
    holdDb();
    const clock = new ManualClock();
    const reported: string[] = [];
    const ask = (name: string, given: object) =>
      run<MoveAnswer>(name, given, { clock, onProgress: (text) => reported.push(text) });
    leases.isConnected = false;
    leases.factList.clear();
    const moving = ask('lease/switch', toH2);
    await clock.advance(900);
    expect(reported).toEqual([]);
    await clock.advance(600);
    expect(reported).toEqual(["waiting for this host's failover process"]);
    leases.isConnected = true;
    leases.answer = () => ({ isOk: true, epoch: 8, holder: node.host('h2').id });
    for (const { name } of node.hostList) leases.setFact(name, {});
    await clock.advance(500);
    expect(await moving).toMatchObject({ from: 'h1', to: 'h2', epoch: 8 });
    leases.isConnected = false;
    leases.factList.clear();
    for (const [name, given] of [
      ['lease/park', {}],
      ['lease/release', { name: 'db' }],
    ] as const) {
      const lost = ask(name, given);
      const refused = expect(lost).rejects.toMatchObject({ code: 'GUARD_UNREACHABLE' });
      await clock.advance(5_000);
      await refused;
    }
  });

  test('retries a switch when the guard restarts, but does not retry a release', async () => {
    holdDb();
    let isLost = true;
    leases.answer = () => {
      if (!isLost) return { isOk: true, epoch: 8, holder: node.host('h2').id };
      isLost = false;
      throw new ClusterError('GUARD_UNREACHABLE', { host: 'h1', reason: 'ECONNRESET' });
    };
    const moved = await run<MoveAnswer>('lease/switch', toH2);
    expect(moved).toMatchObject({ to: 'h2', epoch: 8 });
    expect(leases.commands.map(({ kind }) => kind)).toEqual(['switch', 'switch']);
    isLost = true;
    await expect(run('lease/release', { name: 'db' })).rejects.toMatchObject({
      code: 'GUARD_UNREACHABLE',
    });
  });

  test('retries for a short time if the guard has not received its leases yet', async () => {
    holdDb();
    const clock = new ManualClock();
    const isNew = (): GuardReply => ({ isOk: false, code: 'GUARD_UNREACHABLE', details: {} });
    leases.answer = isNew;
    const released = run<MoveAnswer>('lease/release', { name: 'db' }, { clock });
    await clock.advance(600);
    leases.answer = () => ({ isOk: true, epoch: 8 });
    await clock.advance(200);
    expect(await released).toMatchObject({ from: 'h1' });
    leases.answer = isNew;
    const refused = expect(run('lease/release', { name: 'db' }, { clock })).rejects.toMatchObject({
      code: 'GUARD_UNREACHABLE',
    });
    await clock.advance(16_000);
    await refused;
  });

  test.each([
    ['whose guard is reported as down', () => ({ leasePort: 0 })],
    [
      'that was ineligible a moment ago',
      () => ({ unfit: [{ name: db, why: 'it has not been created yet' }] }),
    ],
  ])('lets the holder try a target %s', async (_words, fact) => {
    holdDb();
    leases.setFact('h2', fact());
    leases.answer = () => ({
      isOk: false,
      code: 'HANDOVER_ABORTED',
      details: { name: db, reason: `no response from ${node.host('h2').id} for 3 s` },
    });
    await expect(run('lease/switch', { name: 'db', to: 'h2' })).rejects.toMatchObject({
      code: 'HANDOVER_ABORTED',
      message: expect.stringMatching(
        /no response from h2 for 3 s; the current holder keeps it/,
      ) as unknown,
    });
  });

  test('reports every step, and repeats a step that takes a long time', async () => {
    const lease = holdDb();
    const clock = new ManualClock();
    const reported: string[] = [];
    const answer = Promise.withResolvers<GuardReply>();
    leases.command = () => answer.promise;
    const options = { clock, onProgress: (text: string) => reported.push(text) };
    const moved = run<MoveAnswer>('lease/switch', toH2, options);
    await clock.advance(10);
    for (const step of ['preparing', 'stopping', 'settling'] as const) {
      lease.moving = { to: node.host('h2').id, step };
      const { moving } = await run<LeaseDetails>('lease/show', { name: 'db' });
      expect(moving).toEqual({ to: 'h2', step });
      leases.changed();
      await clock.advance(step === 'settling' ? 20_000 : 100);
    }
    expect(reported).toEqual([
      'service db: preparing h2; still running on h1',
      'service db: h2 is ready; stopping on h1',
      'service db: copying the latest writes to h2',
      'service db: copying the latest writes to h2 (20 s so far)',
    ]);
    answer.resolve({ isOk: true, epoch: 8, holder: node.host('h2').id });
    expect(await moved).toMatchObject({ to: 'h2', epoch: 8 });
    expect(clock.pending()).toEqual([]);
  });

  test('with lease release first shows which services will stop', async () => {
    holdDb();
    const { plan } = await run<MoveAnswer>('lease/release', { name: 'db', dryRun: true });
    expect(plan?.[0]).toBe('stop db on h1 and release service db');
    expect(leases.commands).toEqual([]);
    expect(await run('lease/release', { name: 'db' })).toMatchObject({
      from: 'h1',
      to: null,
      holder: null,
    });
    expect(leases.commands).toEqual([{ kind: 'release', name: db, reason: 'released by ada' }]);
  });

  test('with lease release hands replicated storage to a ready host, so that no writes are lost', async () => {
    await run('desired/apply', {
      text: `${file.replace('exclusive: true', 'exclusive: true, follows: data')}storage:\n  data: { role: database, driver: sync, path: /srv/db, exclusive: true }\n`,
    });
    const id = node.envView().storage.get('data')?.id;
    const name = `storage/prod/${id}`;
    const copy = { name: 'data', id, epoch: 3, version: 1, lagMs: 0, isInSync: true };
    const row = { ...copy, state: 'replica', bytes: 1, reason: null };
    node.setFact('storage', 'h2', { v: 1, storage: [row] });
    const candidates = ['h1', 'h2'].map((host) => node.host(host).id);
    leases.hold(name, 3, { title: 'storage data', candidates });
    const [from, to] = ['h1', 'h2'];
    leases.answer = () => ({ isOk: true, epoch: 4, holder: node.host(to).id });
    expect(await run('lease/release', { name: 'db' })).toMatchObject({ from, to, epoch: 4 });
    leases.answer = ({ kind }) =>
      kind === 'release'
        ? { isOk: true }
        : { isOk: false, code: 'HANDOVER_ABORTED', details: { name, reason: 'nobody is ready' } };
    const given = await run('lease/release', { name: 'db' });
    expect(given).toMatchObject({ from, to: null, epoch: 3 });
    expect(leases.commands.map(({ kind }) => kind)).toEqual(['switch', 'switch', 'release']);
  });

  test('cannot be blocked by freezing the planner lease, which has no settings', async () => {
    await expect(run('lease/freeze', { name: 'planner' })).rejects.toMatchObject({
      code: 'INVALID',
    });
  });
});

describe('a host that has yielded', () => {
  const advice =
    'h2 has yielded until 00:10:00 UTC; end that with `trellis lease yield --undo --host h2`';
  beforeEach(() => {
    holdDb();
    node.setFact('lease', 'h2', { v: 1, leasePort: 7441, yieldsUntilWallMs: 600_000 });
  });

  test('is no candidate in `lease ls` or in the dry run of a switch', async () => {
    expect((await run<LeaseRow[]>('lease/ls')).find(({ name }) => name === db)).toMatchObject({
      candidates: ['h1', 'h3'],
      ineligible: [{ host: 'h2', reasons: [{ code: 'yielded', text: advice }] }],
    });
    await expect(run('lease/switch', { name: 'db', to: 'h2', dryRun: true })).rejects.toThrow(
      advice,
    );
  });

  test('is named by `lease unpark`, which fails because nothing is parked', async () => {
    for (const given of [{}, { name: 'db' }])
      await expect(run('lease/unpark', given)).rejects.toThrow(advice);
  });

  test('ends its yield with --undo, locally or from another host', async () => {
    await expect(run('lease/yield', { host: 'h2' })).rejects.toThrow('requires --undo');
    expect(await run('lease/yield')).toMatchObject({ until: '1970-01-01T00:10:00.000Z' });
    expect(await run('lease/yield', { undo: true })).toMatchObject({ undone: true });
    expect(await run('lease/yield', { undo: true })).toMatchObject({ undone: false });
    const remote: RunOptions['remote'] = (host, { params }) => {
      node.setFact('lease', 'h2', { v: 1, leasePort: 7441 });
      return Promise.resolve([host, params]);
    };
    expect(await run('lease/yield', { undo: true, host: 'h2' }, { remote })).toEqual([
      node.host('h2').id,
      { undo: true },
    ]);
  });
});

describe('parking and forcing leases', () => {
  test('park applies to all local leases, one lease on its holder, or all leases of another host', async () => {
    const lease = holdDb();
    expect(await run('lease/park')).toEqual({ host: 'h1', leases: [], parked: true });
    lease.state = 'parked';
    expect(await run('lease/unpark', { name: 'db' })).toEqual({
      host: 'h1',
      leases: ['service db'],
      parked: false,
    });
    expect(leases.commands).toEqual([
      { kind: 'park', name: null },
      { kind: 'unpark', name: db },
    ]);
    const calls: unknown[] = [];
    const remote: RunOptions['remote'] = (host, call) => {
      calls.push([host, call.command, call.params]);
      return Promise.resolve({});
    };
    await run('lease/park', { host: 'h2' }, { remote });
    expect(calls).toEqual([[node.host('h2').id, 'park', { here: true }]]);
    await expect(run('lease/park', { name: 'planner' })).rejects.toMatchObject({
      code: 'LEASE_NOT_HELD',
    });
  });

  test('force-active requires the lease name as confirmation, and explains the risk', async () => {
    leases.setFact('h2', { held: [{ name: db, epoch: 4, state: 'parked' }] });
    const plan = (await run<MoveAnswer>('lease/force-active', { name: 'db', dryRun: true })).plan;
    expect(plan?.join(' ')).toContain(
      'if h2 is still running db, two hosts will run it at the same time',
    );
    for (const confirm of [undefined, 'yes', 'service']) {
      const given = confirm === undefined ? {} : { confirm };
      await expect(run('lease/force-active', { name: 'db', ...given })).rejects.toMatchObject({
        code: 'CONFIRMATION_NEEDED',
      });
    }
    expect(leases.commands).toEqual([]);
    leases.answer = () => ({ isOk: true, epoch: 5 });
    const answer = await run<MoveAnswer>('lease/force-active', {
      name: 'db',
      confirm: 'db',
      noWait: true,
    });
    expect(answer).toMatchObject({ from: 'h2', to: 'h1', epoch: 5 });
    expect(leases.commands).toEqual([{ kind: 'force-active', name: db, of: node.host('h2').id }]);
  });

  test('the preview of a switch refuses a host without the role', async () => {
    const held = holdDb();
    held.candidates = held.candidates.slice(0, 2);
    node.host('h3').roles = [];
    await run('desired/apply', { text: file.replace('image: y', 'image: z') });
    await expect(run('lease/switch', { name: 'db', to: 'h3', dryRun: true })).rejects.toMatchObject(
      { code: 'LEASE_DENIED' },
    );
  });

  test('the preview of force-active on the holder does not ask to power that host off', async () => {
    leases.setFact('h2', { held: [{ name: db, epoch: 4, state: 'active' }] });
    const params = { name: 'db', host: 'h2', dryRun: true };
    expect((await run<MoveAnswer>('lease/force-active', params)).plan).toEqual([
      'h2 already holds service db',
    ]);
  });

  test('force-active takes a parked lease whose holder only the voters know, unless that host is online', async () => {
    const holder = node.host('h2').id;
    leases.answer = (command) =>
      command.kind === 'force-active' && command.of === holder
        ? { isOk: true, epoch: 5 }
        : { isOk: false, code: 'LEASE_BUSY', details: { name: db, reason: 'parked', holder } };
    const force = () => run('lease/force-active', { name: 'db', confirm: 'db', noWait: true });
    await expect(force()).rejects.toMatchObject({ code: 'LEASE_BUSY' });
    node.host('h2').liveness = 'left';
    node.changed();
    expect(await force()).toMatchObject({ epoch: 5 });
  });

  test('force-active applies only to the holder that the user confirmed, not to one that took over since', async () => {
    const force = (of: string) =>
      run('lease/force-active', { name: 'db', confirm: 'db', of, noWait: true });
    leases.setFact('h3', { held: [{ name: db, epoch: 5, state: 'active' }] });
    await expect(force('h2')).rejects.toMatchObject({ code: 'LEASE_BUSY' });
    expect(leases.commands).toEqual([]);
    await force('h3');
    // If no holder was known, the guard checks for one itself.
    await force('');
    expect(leases.commands).toEqual([
      { kind: 'force-active', name: db, of: node.host('h3').id },
      { kind: 'force-active', name: db, of: null },
    ]);
  });
});

describe('status', () => {
  const status = (): StatusAnswer => statusOf(node, 1_000, leases);

  test('shows an exclusive service without a holder, and a lost quorum, as differences', () => {
    expect(status().differences.join('\n')).toContain('db is waiting for a host to start it');
    holdDb();
    expect(status().differences.join('\n')).not.toContain('is waiting for a host');
    leases.unreachableVoters.add(node.host('h2').id).add(node.host('h3').id);
    expect(status().differences.join('\n')).toContain('no quorum among the 3 voters');
  });

  test('with --redundancy counts the host failures that both voters and candidates tolerate', () => {
    const row = () => status().exclusive[0];
    expect(row()).toMatchObject({ service: 'db', survives: -1, limit: 'no host holds the lease' });
    holdDb();
    expect(row()).toMatchObject({ survives: 1, limit: '2 of 3 voters must be online' });
    leases.unreachableVoters.add(node.host('h2').id);
    expect(row()).toMatchObject({ survives: 0 });
    leases.unreachableVoters.clear();
    node.host('h3').liveness = 'dead';
    leases.setFact('h2', { gateFault: 'no freezer' });
    expect(row()).toMatchObject({ survives: 0 });
    expect(row()?.limit).toContain('h2: no freezer');
  });

  test('shows that a pair of voters tolerates no arbitrary host failure', () => {
    leases = new FakeLeases(node, ['h1', 'h2']);
    holdDb();
    expect(status().exclusive[0]).toMatchObject({ survives: 0 });
    expect(status().quorum).toMatchObject({ mode: 'pair', needed: 2 });
  });
});

test("lock prepare returns the guard's socket and a lease that any member can acquire", async () => {
  const ticket = await run<LockTicket>('lock/prepare', { name: 'back.up-1', profile: 'wan' });
  expect(ticket.socket).toBe('/run/x/guard/guard.sock');
  expect(ticket.lease).toMatchObject({
    name: 'lock/back.up-1',
    title: 'lock back.up-1',
    profile: 'wan',
    onLoss: 'stop',
    mayAcquire: true,
  });
  expect(ticket.lease.candidates).toEqual(node.hostList.map(({ id }) => id));
  expect(ticket.lease.gate).toMatch(/^trellis-x-c1c1c1c1-l[0-9a-f]{11}-111111$/);
  const other = await run<LockTicket>('lock/prepare', { name: 'other' });
  expect(other.lease.gate).not.toBe(ticket.lease.gate);
  for (const name of ['', 'a/b', '-x', 'x'.repeat(64), 'ü'])
    await expect(run('lock/prepare', { name })).rejects.toThrow();
});
