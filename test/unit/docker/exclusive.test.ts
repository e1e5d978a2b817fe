/** Tests the Docker plugin's logic for exclusive containers without a container engine. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import type { ClusterId, HostId, ObjectId } from '../../../crdt/ids.ts';
import { startFailuresIn } from '../../../daemon/exclusive/start-failures.ts';
import type { DesiredInstance, DesiredView } from '../../../plugins/api.ts';
import { type GateState, type Observed, diff } from '../../../plugins/docker/containers/diff.ts';
import { Exclusive } from '../../../plugins/docker/exclusive/exclusive.ts';
import { isReadyButForFaults } from '../../../plugins/docker/exclusive/lease-readiness.ts';
import { Gates } from '../../../plugins/docker/exclusive/gates.ts';
import { containerNameOf, label } from '../../../plugins/docker/labels.ts';
import {
  Restarts,
  restartPauseMsMax,
  restartPauseMsMin,
  shortRunsMax,
} from '../../../plugins/docker/exclusive/restarts.ts';
import { fromListEntry } from '../../../plugins/docker/containers/container-state.ts';
import { cgroupParentOf, createOptions } from '../../../plugins/docker/containers/spec.ts';
import { eventually } from '../../await.ts';
import { Timers } from '../../../plugins/timers.ts';
import { systemClock } from '../../../daemon/base/clock.ts';

const self = { clusterId: 'c'.repeat(32) as ClusterId, hostId: 'a'.repeat(32) as HostId };
const lease = 'service/prod/00000000000000aa';

const db: DesiredInstance = {
  service: 'db',
  serviceId: '00000000000000aa' as ObjectId,
  slot: '0',
  instance: 'db-0',
  containerName: containerNameOf(self, 'db-0'),
  image: 'i',
  clusterImage: null,
  command: [],
  env: {},
  ports: [],
  resources: {},
  dependsOn: [],
  stopGraceMs: 1_000,
  isEnabled: true,
  restart: 'no',
  exclusive: { lease, gate: 'trellis-x-cc-aa', leaseDir: '/run/l', epoch: null },
  mounts: [{ source: '/srv/db', target: '/data', isReadOnly: false }],
  spec: 's1',
};

function container(state: string, labels: Record<string, string> = {}): Observed {
  return {
    id: 'id',
    names: [db.containerName],
    state,
    isAddressed: true,
    volumes: [],
    writes: [],
    labels: {
      [label.cluster]: self.clusterId,
      [label.host]: self.hostId,
      [label.instance]: db.instance,
      [label.spec]: 's1',
      [label.bind]: 'b',
      [label.lease]: lease,
      ...labels,
    },
  };
}

function actions(
  gate: GateState,
  containers: Observed[],
  options: { wanted?: DesiredInstance[]; open?: string[] } = {},
): string[] {
  const wanted = (options.wanted ?? [db]).map((instance) => ({
    instance,
    bind: 'b',
    ...(instance.exclusive === undefined ? {} : { gate }),
  }));
  const isClosed = (name: string): boolean => !(options.open ?? []).includes(name);
  return diff({ self, wanted, keep: new Set(), containers, isClosed }).actions.map(
    ({ kind }) => kind,
  );
}

test('replaces and removes nothing after a daemon start until it knows what runs on other hosts', () => {
  const old = container('running', { [label.spec]: 'old' });
  const input = { self, keep: new Set<string>(), isClosed: () => false };
  const wanted = [{ instance: db, bind: 'b', gate: 'open' as const }];
  for (const { names, ...rest } of [
    { names: wanted, containers: [old] },
    { names: [], containers: [old] },
  ]) {
    const early = diff({ ...input, ...rest, wanted: names, isEarly: true });
    expect([early.actions, early.postponed]).toEqual([[], [db.containerName]]);
    expect(diff({ ...input, ...rest, wanted: names }).actions).toHaveLength(1);
  }
  // The port may still be used by an old container that is being kept for now.
  const ports = [
    { name: 'sql', container: 1, host: 5432, protocol: 'tcp', expose: 'members' },
  ] as const;
  const next = { ...db, instance: 'pg-0', containerName: 'pg', ports };
  const waiting = [{ instance: next, bind: 'b', gate: 'open' as const }];
  const both = diff({ ...input, wanted: waiting, containers: [old], isEarly: true });
  expect([both.actions, both.postponed]).toEqual([[], [db.containerName, 'pg']]);
  // Exited containers are still replaced immediately, and missing ones are created.
  const ended = [container('exited', { [label.spec]: 'old' })];
  expect(diff({ ...input, wanted, containers: ended, isEarly: true }).actions).toHaveLength(1);
  expect(diff({ ...input, wanted, containers: [], isEarly: true }).actions).toHaveLength(1);
});

describe('containers in a cgroup gate', () => {
  test('are not started or modified while the gate is closed', () => {
    expect(actions('closed', [])).toEqual(['create']);
    expect(actions('closed', [container('created')])).toEqual([]);
    expect(actions('closed', [container('exited')])).toEqual([]);
    for (const state of ['running', 'paused', 'restarting'])
      expect(actions('closed', [container(state, { [label.spec]: 'old' })])).toEqual([]);
  });

  test('are recreated for a new spec while on standby', () => {
    expect(actions('closed', [container('created', { [label.spec]: 'old' })])).toEqual([
      'recreate',
    ]);
  });

  test('are started and recreated in place while the gate is open', () => {
    expect(actions('open', [container('exited')])).toEqual(['start']);
    expect(actions('open', [container('running')])).toEqual([]);
    expect(actions('open', [container('running', { [label.spec]: 'old' })])).toEqual(['recreate']);
  });

  test('keep running but are not started while the gate is open with starts disallowed', () => {
    expect(actions('resting', [container('exited')])).toEqual([]);
    expect(actions('resting', [container('running')])).toEqual([]);
  });

  test('are removed only after they have exited or while the gate is open', () => {
    expect(actions('closed', [container('exited')], { wanted: [] })).toEqual(['remove']);
    expect(actions('closed', [container('running')], { wanted: [] })).toEqual([]);
    expect(actions('closed', [container('running')], { wanted: [], open: [lease] })).toEqual([
      'remove',
    ]);
  });

  test('replace a non-exclusive container immediately, and are replaced by one only while the gate is open', () => {
    const { [label.lease]: _, ...free } = container('running').labels;
    const plain = { ...container('running'), labels: { ...free, [label.spec]: 'old' } };
    expect(actions('closed', [plain])).toEqual(['recreate']);
    const { exclusive: _gate, ...shared } = db;
    const wanted = [{ ...shared, spec: 's2' }];
    expect(actions('closed', [container('running')], { wanted })).toEqual([]);
    expect(actions('closed', [container('running')], { wanted, open: [lease] })).toEqual([
      'recreate',
    ]);
  });
});

test('does not start a job a second time if it was changed while running', () => {
  const job = { ...db, run: { number: 8, mayStart: true }, spec: 'new' };
  for (const state of ['running', 'exited'])
    expect(actions('open', [container(state, { [label.run]: '8' })], { wanted: [job] })).toEqual(
      [],
    );
  const ended = container('exited', { [label.run]: '8' });
  const over = { ...job, run: { number: 8, mayStart: false } };
  expect(actions('resting', [ended], { wanted: [over] })).toEqual(['recreate']);
  const next = { ...job, run: { number: 10, mayStart: true } };
  expect(actions('open', [ended], { wanted: [next] })).toEqual(['recreate']);
  const stopped = { ...job, isEnabled: false };
  const running = container('running', { [label.run]: '8' });
  expect(actions('open', [running], { wanted: [stopped] })).toEqual(['stop']);
});

describe('a process that exits', () => {
  const attempt = { epoch: 4, spec: 's1', startPeriodMs: 5_000 };

  test('is restarted immediately after a long run, and with increasing delays after short runs', () => {
    const restarts = new Restarts();
    expect(restarts.dueMs('db-0', attempt, 1_000)).toBeLessThanOrEqual(1_000);
    restarts.started('db-0', attempt, 1_000);
    expect(restarts.dueMs('db-0', attempt, 20_000)).toBe(20_000);
    restarts.started('db-0', attempt, 20_000);
    expect(restarts.dueMs('db-0', attempt, 20_100)).toBe(20_100 + restartPauseMsMin);
    // Asking again before the restart does not increase the delay.
    expect(restarts.dueMs('db-0', attempt, 20_200)).toBe(20_100 + restartPauseMsMin);
    restarts.started('db-0', attempt, 21_000);
    expect(restarts.dueMs('db-0', attempt, 21_100)).toBe(21_100 + 2 * restartPauseMsMin);
  });

  test('repeatedly counts as failed only after half a minute, and is retried indefinitely', () => {
    const restarts = new Restarts();
    const failureAt = (nowMs: number): string | null =>
      restarts.failureOf('db-0', attempt, nowMs)?.text ?? null;
    let nowMs = 0;
    let failsFromMs: number | null = null;
    for (let run = 0; run < shortRunsMax + 3; run += 1) {
      restarts.started('db-0', attempt, nowMs);
      const endedMs = nowMs + 100;
      nowMs = restarts.dueMs('db-0', attempt, endedMs);
      expect(nowMs - endedMs).toBeLessThanOrEqual(restartPauseMsMax);
      if (failureAt(endedMs) !== null) failsFromMs ??= endedMs;
    }
    expect(failsFromMs).toBeGreaterThan(25_000);
    expect(failsFromMs).toBeLessThan(40_000);
    expect(failureAt(nowMs)).toMatch(/10 times, each within 5 s/);
    // A new epoch or spec starts without a failure history.
    expect(restarts.failureOf('db-0', { ...attempt, epoch: 5 }, nowMs)).toBeNull();
    expect(restarts.dueMs('db-0', { ...attempt, spec: 's2' }, nowMs)).toBeLessThanOrEqual(nowMs);
  });

  test('no longer counts as failed once it stays up', () => {
    const restarts = new Restarts();
    restarts.refused('db-0', attempt, { why: { code: 'refused', text: 'port in use' }, nowMs: 0 });
    expect(restarts.failureOf('db-0', attempt, 0)?.text).toBe('port in use');
    const dueMs = restarts.dueMs('db-0', attempt, 0);
    restarts.started('db-0', attempt, dueMs);
    expect(restarts.failureOf('db-0', attempt, dueMs + 100)?.text).toBe('port in use');
    expect(restarts.failureOf('db-0', attempt, dueMs + attempt.startPeriodMs)).toBeNull();
  });

  test('because it was stopped on purpose restarts without a failure history', () => {
    const restarts = new Restarts();
    restarts.refused('db-0', attempt, {
      why: { code: 'refused', text: 'no such program' },
      nowMs: 0,
    });
    restarts.forget('db-0');
    expect(restarts.dueMs('db-0', attempt, 5)).toBeLessThanOrEqual(5);
  });
});

describe("a service that cannot start under its project's lease", () => {
  const app = { ...db, service: 'app', instance: 'app-0', containerName: 'app' };

  /**
   * Starts `app`, which fails because its gate does not exist, and returns the failures that the host reports for the
   * given `db`.
   */
  async function reportedFailures(db_: Partial<DesiredInstance> | null, waits: string[] = []) {
    const gates = new Gates();
    gates.set(new Map([[lease, { epoch: 1, mayStart: true }]]));
    const leaseDir = mkdtempSync(join(tmpdir(), 'trellis-lease-'));
    const own = { ...app, exclusive: { ...db.exclusive!, leaseDir } };
    const exclusive = new Exclusive({
      gates,
      engine: { cgroupDriver: () => Promise.resolve('cgroupfs') },
      context: {
        timers: new Timers(systemClock),
        clock: { monotonicMs: () => 0 },
        requestReconcile: () => undefined,
      },
      startOrder: {
        hasEnded: () => false,
        waitsFor: ({ instance }: DesiredInstance) => (waits.includes(instance) ? 'app' : null),
      },
    } as unknown as ConstructorParameters<typeof Exclusive>[0]);
    await expect(exclusive.start(own, 'id')).rejects.toThrow('does not exist there');
    const instances = db_ === null ? [own] : [{ ...db, ...db_ }, own];
    rmSync(leaseDir, { recursive: true });
    return exclusive.failures({ instances } as unknown as DesiredView, []);
  }

  test('counts against the host only if no other service runs or could start before it', async () => {
    const [beside] = await reportedFailures({});
    expect(beside).toMatchObject({ item: 'app-0', details: { lease, isNoneUp: false } });
    for (const alone of [await reportedFailures(null), await reportedFailures({}, ['db-0'])])
      expect(alone).toMatchObject([{ details: { isNoneUp: true } }]);
    const joining = { settings: { networkMode: 'with:app' } };
    for (const alone of [
      await reportedFailures({ isEnabled: false }),
      await reportedFailures(joining),
    ])
      expect(alone).toMatchObject([{ details: { isNoneUp: true } }]);
  });

  test('does not cause the database in the same project to lose the lease', async () => {
    expect(startFailuresIn({ failures: await reportedFailures({}) }).size).toBe(0);
    const alone = startFailuresIn({ failures: await reportedFailures(null) });
    expect(alone.get(lease)).toMatchObject({ epoch: 1, item: 'app-0', spec: 's1' });
  });
});

/** Returns why a host that has only the `db` container is not ready for a lease. */
function unpreparedReason(
  of: string,
  view: Partial<DesiredView>,
  fault: string | null = null,
): string | null {
  const options = { bindOf: () => 'b' } as unknown as ConstructorParameters<typeof Exclusive>[0];
  return (
    new Exclusive(options)
      .control({
        view: () => view as DesiredView,
        seen: (instance) =>
          instance === db.instance ? { ...container('created'), isRunning: false } : null,
        missingSecrets: () => [],
        faultOf: () => fault,
        failingMs: () => 0,
        onGates: () => undefined,
        onStopped: () => Promise.resolve(),
      })
      .unpreparedReason(of)?.text ?? null
  );
}

test("does not let a stopped service block the lease's other services from being ready", () => {
  const side = {
    ...db,
    service: 'side',
    instance: 'side-0',
    containerName: 'side',
    isEnabled: false,
  };
  const reasonFor = (instances: readonly DesiredInstance[]): string | null =>
    unpreparedReason(lease, { instances });
  expect(reasonFor([db, side])).toBeNull();
  expect(reasonFor([db, { ...side, isEnabled: true }])).toBe('side has not been created yet');
  expect(reasonFor([])).toMatch(/not been assigned as a standby/);
  const instances = [db, { ...side, isEnabled: true }];
  expect(unpreparedReason(lease, { instances }, 'image side:l is unavailable')).toBe(
    'cannot create side-0: image side:l is unavailable',
  );
});

test('may postpone creating standby containers, but not those that this host must run', () => {
  const options = { bindOf: () => 'b' } as unknown as ConstructorParameters<typeof Exclusive>[0];
  const exclusive = new Exclusive(options);
  const control = exclusive.control({
    view: () => ({ instances: [db] }) as unknown as DesiredView,
    seen: () => null,
    missingSecrets: () => [],
    faultOf: () => null,
    failingMs: () => 0,
    onGates: () => undefined,
    onStopped: () => Promise.resolve(),
  });
  const reported: string[] = [];
  const dueFor = (gate: GateState): number => {
    const action = { kind: 'create', wanted: { instance: db, bind: 'b', gate } } as const;
    return exclusive.dueNow([action], ({ instance }, why) => reported.push(`${instance}: ${why}`))
      .length;
  };
  expect(dueFor('closed')).toBe(1);
  control.askLater((leases) => new Map([...leases].map((one) => [one, 'h1 starts it'])));
  expect([dueFor('open'), reported]).toEqual([1, []]);
  expect([dueFor('closed'), reported]).toEqual([0, ['db-0: h1 starts it']]);
  expect(control.unpreparedReason(lease)?.text).toBe('h1 starts it');
  control.askLater(() => new Map());
  expect([dueFor('closed'), control.unpreparedReason(lease)?.text]).toEqual([
    1,
    `${db.containerName} has not been created yet`,
  ]);
});

test('rechecks a container that waits for others as soon as their status changes', async () => {
  let checks = 0;
  const context = {
    timers: new Timers(systemClock),
    clock: { monotonicMs: () => performance.now() },
    requestReconcile: () => (checks += 1),
  };
  const exclusive = new Exclusive({ context } as unknown as ConstructorParameters<
    typeof Exclusive
  >[0]);
  exclusive.factChanged();
  exclusive.scheduleRecheck();
  await eventually(() => checks === 1, { withinMs: 1_500, everyMs: 5 });
  // Without a status change, the next check would be seconds away.
  exclusive.scheduleRecheck();
  exclusive.factChanged();
  await eventually(() => checks === 2, { withinMs: 1_500, everyMs: 5 });
});

test('treats the other containers as ready after one has failed to be created for a while, sooner if it fails on every host', () => {
  const side = { ...db, service: 'side', instance: 'side-0', containerName: 'side' };
  const isReady = (
    instances: readonly DesiredInstance[],
    failingMs: number | Readonly<Record<string, number>>,
    isSharedFault = false,
  ): boolean =>
    new Exclusive({ bindOf: () => 'b' } as unknown as ConstructorParameters<typeof Exclusive>[0])
      .control({
        view: () => ({ instances }) as unknown as DesiredView,
        seen: (instance) =>
          instance === db.instance ? { ...container('created'), isRunning: false } : null,
        missingSecrets: () => [],
        faultOf: () => null,
        failingMs: (instance) =>
          typeof failingMs === 'number' ? failingMs : (failingMs[instance] ?? 0),
        onGates: () => undefined,
        onStopped: () => Promise.resolve(),
      })
      .isReadyButForFaults(lease, isSharedFault);
  expect([1_000, 30_000].map((ms) => isReady([db, side], ms))).toEqual([false, true]);
  expect([0, 999, 1_000].map((ms) => isReady([db, side], ms, true))).toEqual([false, false, true]);
  // A container that shares the failing container's network has to wait, so it does not block the others either.
  const client = { ...side, service: 'client', instance: 'client-0', containerName: 'client' };
  const joining = { ...client, settings: { networkMode: 'with:side' } };
  const faults = { 'side-0': 30_000 };
  expect([client, joining].map((one) => isReady([db, side, one], faults))).toEqual([false, true]);
  // The lease is not ready if none of its containers could run.
  expect(isReady([side], 30_000)).toBe(false);
});

test('never runs a project without its GPU service on a host that has no GPU', () => {
  const graphics = { ...db, service: 'ml', instance: 'ml-0', settings: { gpus: 'all' } };
  const parts = {
    view: () => ({ instances: [db, graphics] }) as unknown as DesiredView,
    seen: (instance: string) =>
      instance === db.instance ? { ...container('created'), isRunning: false } : null,
    bindOf: () => 'b',
    failingMs: () => 30_000,
  };
  const isReadyWith = (device: string): boolean =>
    isReadyButForFaults(lease, parts, 1_000, (path) => path === device);
  expect(['/dev/null', '/dev/nvidiactl'].map(isReadyWith)).toEqual([false, true]);
});

test('treats storage without services as ready as soon as it is known', () => {
  const storage = [{ lease: 'storage/prod/00000000000000bb' }] as DesiredView['storage'] & object;
  const view = { instances: [db], storage };
  expect(unpreparedReason('storage/prod/00000000000000bb', view)).toBeNull();
  expect(unpreparedReason('storage/prod/00000000000000cc', view)).toMatch(
    /not been assigned as a standby/,
  );
});

test("treats a gate as closed until its state is known, and prefers the guard's state over the desired view", () => {
  const gates = new Gates();
  const view = { instances: [{ ...db, exclusive: { ...db.exclusive, epoch: 3 } }] } as never;
  expect(gates.stateOf(lease)).toBe('closed');
  gates.setView(view);
  expect([gates.stateOf(lease), gates.epochOf(lease)]).toEqual(['open', 3]);
  gates.set(new Map([[lease, { epoch: 5, mayStart: false }]]));
  gates.setView(view);
  expect([gates.stateOf(lease), gates.epochOf(lease)]).toEqual(['resting', 5]);
  gates.set(new Map());
  expect(gates.isOpen(lease)).toBe(false);
});

test("formats the cgroup parent for the engine's cgroup driver", () => {
  expect(cgroupParentOf('trellis-x-1a-2b', 'cgroupfs')).toBe('/trellis-x-1a-2b');
  expect(cgroupParentOf('trellis-x-1a-2b', 'systemd')).toBe(
    String.raw`trellis\x2dx\x2d1a\x2d2b.slice`,
  );
});

test('creates an exclusive container in its cgroup gate, with its lease and storage mounted', () => {
  const options = createOptions(db, {
    view: { ...self, env: 'prod', advertise: '10.0.0.1' },
    network: 'n',
    address: '172.16.0.2',
    hostsFile: '/h',
    imageId: 'sha256:i',
    cgroupParent: '/trellis-x-cc-aa',
    forwarding: null,
  });
  expect(options.HostConfig).toMatchObject({
    CgroupParent: '/trellis-x-cc-aa',
    RestartPolicy: { Name: 'no' },
    Mounts: [
      { Source: '/h', Target: '/etc/hosts', ReadOnly: true },
      { Source: '/run/l', Target: '/run/trellis/lease', ReadOnly: true },
      { Source: '/srv/db', Target: '/data', ReadOnly: false },
    ],
  });
  expect(options.Labels?.[label.lease]).toBe(lease);
});

test("derives a container's state from the container list alone", () => {
  const info = {
    Id: 'id',
    Names: ['/trellis-cc-db-0'],
    Labels: {},
    State: 'running',
    Status: 'Up 3 minutes (health: starting)',
    Image: 'i',
    Created: 10,
    NetworkSettings: { Networks: { n: { IPAMConfig: { IPv4Address: '172.16.0.2' } } } },
  } as never;
  const first = fromListEntry(info, { network: 'n', before: undefined, wallMs: 50_000 });
  expect(first).toMatchObject({
    name: 'trellis-cc-db-0',
    state: 'running',
    isRunning: true,
    address: '172.16.0.2',
    engineHealth: 'starting',
    startedMs: 50_000,
  });
  const later = { network: 'n', before: first, wallMs: 60_000 };
  expect(fromListEntry(info, later).startedMs).toBe(50_000);
  const ended = { ...(info as object), State: 'exited', Status: 'Exited (137) 2 seconds ago' };
  expect(fromListEntry(ended as never, later)).toMatchObject({
    state: 'exited',
    isRunning: false,
    ended: { exitCode: 137, text: 'exit code 137 (SIGKILL)' },
    sinceMs: 60_000,
  });
});
