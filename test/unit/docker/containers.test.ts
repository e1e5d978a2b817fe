/** Tests the requests sent to a mock container engine when containers are replaced, and how its errors are handled. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import type { ClusterId, HostId, ObjectId } from '../../../crdt/ids.ts';
import type {
  DesiredInstance,
  DesiredView,
  PluginContext,
  ReconcileOutcome,
} from '../../../plugins/api.ts';
import { defaultDockerConfig } from '../../../plugins/docker/config.ts';
import { Containers } from '../../../plugins/docker/containers/containers.ts';
import { engineRejected, unreachable } from '../../../plugins/docker/engine/errors.ts';
import { Gates } from '../../../plugins/docker/exclusive/gates.ts';
import { MountedFiles } from '../../../plugins/docker/volumes/mounted-files.ts';
import { containerNameOf, label } from '../../../plugins/docker/labels.ts';
import { Timers } from '../../../plugins/timers.ts';
import { systemClock } from '../../../daemon/base/clock.ts';

const self = { clusterId: 'c'.repeat(32) as ClusterId, hostId: 'a'.repeat(32) as HostId };
const lease = 'service/prod/00000000000000aa';
const quiet = (): void => undefined;
let leaseDir: string;

beforeAll(() => {
  leaseDir = mkdtempSync(join(tmpdir(), 'trellis-lease-'));
});
afterAll(() => rmSync(leaseDir, { recursive: true, force: true }));

function instance(changes: Partial<DesiredInstance> = {}): DesiredInstance {
  return {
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
    stopGraceMs: 90_000,
    isEnabled: true,
    restart: 'no',
    spec: 's2',
    ...changes,
  };
}

const exclusive = (): DesiredInstance['exclusive'] => ({
  lease,
  gate: 'trellis-x-nowhere',
  leaseDir,
  epoch: 4,
});

/**
 * Sets up one running container with the outdated spec `s1`. `create` mocks container creation, and `old` sets the
 * container's instance and mounts.
 */
function rig(
  wanted: DesiredInstance,
  create: () => Promise<{ id: string }>,
  old: { instance: string; Mounts?: object[]; State?: string } = { instance: wanted.instance },
  waitsFor: () => string | null = () => null,
  resolve: (one: DesiredInstance, onArrival: () => void) => Promise<string> = () =>
    Promise.resolve('sha256:i'),
) {
  const stops: unknown[] = [];
  const refused: string[] = [];
  /** Records each instance whose logs were saved, and whether its container still existed and had been stopped. */
  const kept: unknown[] = [];
  const labels = {
    [label.cluster]: self.clusterId,
    [label.host]: self.hostId,
    [label.instance]: old.instance,
    [label.spec]: 's1',
    [label.bind]: '172.16.0.2',
    ...(wanted.exclusive === undefined ? {} : { [label.lease]: lease }),
  };
  const name = `/${containerNameOf(self, old.instance)}`;
  let list = [
    { Id: 'old', Names: [name], Labels: labels, State: old.State ?? 'running', Mounts: old.Mounts },
  ];
  const container = {
    inspect: () => Promise.resolve({ Config: { StopTimeout: 10 } }),
    stop: ({ t }: { t?: number }) => Promise.resolve(stops.push(t)),
    remove: () => Promise.resolve((list = [])),
    start: () => Promise.resolve(),
  };
  const engine = {
    masker: () => null,
    state: 'ok',
    call: (_what: string, run: (signal: AbortSignal) => unknown) => run(forever),
    cgroupDriver: () => Promise.resolve('cgroupfs'),
    isRestarting: () => Promise.resolve(false),
    setup: () => Promise.resolve({ DockerRootDir: '/nowhere' }),
    docker: {
      listContainers: () => Promise.resolve(list),
      getContainer: () => container,
      createContainer: create,
    },
  };
  const gates = new Gates();
  const previousIdentity = { end: () => Promise.resolve(), report: quiet };
  const containers = new Containers({
    engine,
    gates,
    context: {
      timers: new Timers(systemClock),
      self,
      stateDir: '/nowhere',
      clock: { monotonicMs: () => 0 },
      log: { debug: quiet, info: quiet, warn: quiet },
      requestReconcile: quiet,
    },
    config: defaultDockerConfig,
    network: {
      name: 'n',
      ensure: () => Promise.resolve(false),
      allocate: () => Promise.resolve(),
      addressOf: () => '172.16.0.2',
      doubt: quiet,
    },
    previousIdentity,
    hostPaths: { check: () => Promise.resolve(null), failures: () => [] },
    images: { pulls: { resolve }, names: { nameFor: () => Promise.resolve(null) } },
    hosts: { keep: () => Promise.resolve(), pathOf: () => '/h', doubt: quiet },
    volumes: {
      adopt: () => Promise.resolve(),
      filled: () => Promise.resolve(),
      complete: (_instance: unknown, options: unknown) => Promise.resolve(options),
    },
    startOrder: {
      failures: () => [],
      isOver: () => false,
      isOverHere: () => false,
      waitsFor,
      endOf: () => null,
      hasEndedIn: () => false,
    },
    resources: {
      complete: (one: DesiredInstance) => Promise.resolve(one),
      prepare: () => Promise.resolve(),
      fillNetworkVolumes: () => Promise.resolve(),
      networkVolumes: { mounts: () => Promise.resolve([]), explain: () => null },
      files: new MountedFiles({ stateDir: '/nowhere' } as PluginContext),
      networks: {
        ensure: () => Promise.resolve(),
        join: () => Promise.resolve(),
        of: () => [],
        atCreation: () => Promise.resolve([]),
        learnAddresses: () => undefined,
        peerAddresses: () => Promise.resolve(new Map()),
      },
    },
    lastExits: { intended: { add: quiet } },
    history: {
      keep: (...of: unknown[]) => Promise.resolve(kept.push([...of, list.length, ...stops])),
    },
    forwarding: () => null,
    trials: {
      follow: quiet,
      refusalOf: () => null,
      isOfRefused: () => false,
      isOn: () => true,
      begin: () => Promise.resolve(),
      refuse: (_instance: unknown, reason: string) => Promise.resolve(refused.push(reason)),
    },
    onChange: quiet,
  } as unknown as ConstructorParameters<typeof Containers>[0]);
  const view = { ...self, instances: [wanted], keep: [], routes: [] } as unknown as DesiredView;
  gates.setView(view);
  const reconcile = (): Promise<ReconcileOutcome> => containers.reconcile(view, forever);
  /** Reconciles with a different desired instance. */
  const follow = (one: DesiredInstance): Promise<ReconcileOutcome> =>
    containers.reconcile({ ...view, instances: [one] }, forever);
  return {
    stops,
    kept,
    refused,
    gates,
    reconcile,
    follow,
    container,
    containers,
    previousIdentity,
  };
}

const forever = new AbortController().signal;
const made = (): Promise<{ id: string }> => Promise.resolve({ id: 'new' });

test.each(['shared', 'exclusive'])(
  'stops a recreated container with the current grace period and saves its last logs: %s',
  async (kind) => {
    const wanted = instance(kind === 'shared' ? {} : { exclusive: exclusive()! });
    const { stops, kept, reconcile } = rig(wanted, made);
    await reconcile();
    expect(stops).toEqual([90]);
    expect(kept).toEqual([['db-0', 'old', 1, 90]]);
  },
);

test('waits for an aborted reconciliation to finish before removing the containers of a host that leaves the cluster', async () => {
  const { containers, previousIdentity, container } = rig(instance(), made);
  const begun = Promise.withResolvers<void>();
  const steps: string[] = [];
  previousIdentity.end = () => begun.promise.then(() => void steps.push('given up'));
  container.remove = () => Promise.resolve((steps.push('removed'), []));
  const abort = new AbortController();
  const view = { ...self, instances: [], keep: [], routes: [] } as unknown as DesiredView;
  const reconciled = containers.reconcile(view, abort.signal);
  abort.abort();
  await reconciled;
  const purged = containers.purge(forever);
  begun.resolve();
  await purged;
  expect(steps).toEqual(['given up', 'removed']);
});

test('replaces a running container only after its dependencies are met', async () => {
  const waits = { what: 'job to be done' as string | null };
  const { stops, reconcile } = rig(instance(), made, undefined, () => waits.what);
  await reconcile();
  expect(stops).toEqual([]);
  waits.what = null;
  await reconcile();
  expect(stops).toEqual([90]);
});

test('blames the new revision for a missing executable, but not for a port conflict', async () => {
  const replacement = {
    mayBegin: true,
    isNewFirst: false,
    healthTimeoutMs: 1,
    watchMs: 1,
    drainMs: 1,
  };
  const after = async (reason: string): Promise<readonly string[]> => {
    const { container, refused, reconcile } = rig(instance({ replacement }), made);
    container.start = () => Promise.reject(new Error(reason));
    await reconcile();
    return refused;
  };
  expect(await after('exec: "serve": executable file not found in $PATH')).toEqual([
    'executable not found: the image does not contain serve',
  ]);
  expect(await after('driver failed: port is already allocated')).toEqual([]);
});

test('uses the current grace period when an operator stops a service', async () => {
  const { stops, reconcile } = rig(instance({ spec: 's1', isEnabled: false }), made);
  await reconcile();
  expect(stops).toEqual([90]);
});

describe('a service that replaces another one', () => {
  const mounts = [{ source: '/srv/shop/volumes/data', target: '/data', isReadOnly: false }];
  const after = async (Source: string, stop: () => Promise<void> = () => Promise.resolve()) => {
    const asked: string[] = [];
    const create = () => made().finally(() => asked.push('create'));
    const bind = { Type: 'bind', Source, RW: true };
    const old = { instance: 'gone-0', Mounts: [bind] };
    const { reconcile, container } = rig(instance({ mounts }), create, old);
    container.stop = async () => {
      await new Promise((resolve) => setImmediate(resolve));
      await stop();
      return asked.push('stopped');
    };
    const { failures } = await reconcile();
    return [...asked, ...failures.map(({ item }) => item)];
  };

  test('starts after the other has stopped if both write to the same files', async () => {
    expect(await after('/srv/shop/volumes/data')).toEqual(['stopped', 'create']);
    expect(await after('/srv/shop')).toEqual(['stopped', 'create']);
    expect(await after('/srv/blog')).toEqual(['create', 'stopped']);
  });

  test('does not start while the other cannot be stopped', async () => {
    const stuck = () => Promise.reject(new Error('stuck'));
    const name = containerNameOf(self, 'gone-0');
    expect(await after('/srv/shop/volumes/data', stuck)).toEqual([name, 'db-0']);
  });
});

describe('a container that cannot be created while its lease is held', () => {
  const codesAfter = async (error: unknown, changes: Partial<DesiredInstance> = {}) => {
    const wanted = instance({ exclusive: exclusive()!, ...changes });
    const { reconcile } = rig(wanted, () => Promise.reject(error as Error));
    await reconcile();
    return (await reconcile()).failures;
  };
  const tooMuch = engineRejected(
    'create db',
    Object.assign(new Error('8 CPUs'), { statusCode: 400 }),
  );

  test('counts as a failed start, so that another host can try', async () => {
    const [first] = await codesAfter(tooMuch);
    expect(first).toMatchObject({
      code: 'START_FAILED',
      details: { lease, epoch: 4, spec: 's2', item: 'db-0' },
    });
  });

  test('does not count as a failed start if the engine is unreachable, the name is still in use or the service is stopped', async () => {
    const isGivenUp = async (...files: Parameters<typeof codesAfter>): Promise<boolean> =>
      (await codesAfter(...files)).some(({ code }) => code === 'START_FAILED');
    const taken = engineRejected(
      'create db',
      Object.assign(new Error('in use'), { statusCode: 409 }),
    );
    expect(await isGivenUp(unreachable('unix:///x', 'gone'))).toBe(false);
    expect(await isGivenUp(taken)).toBe(false);
    expect(await isGivenUp(tooMuch, { isEnabled: false })).toBe(false);
  });
});

test('keeps reporting a container as failed until its image starts to download', async () => {
  const wanted = instance();
  const reported: (string | undefined)[] = [];
  const unreached = new Error('no such host');
  let seen = (): void => undefined;
  let comes = false;
  const { containers, reconcile } = rig(wanted, made, undefined, undefined, (_one, onArrival) => {
    seen();
    if (comes) onArrival();
    seen();
    return comes ? Promise.resolve('sha256:i') : Promise.reject(unreached);
  });
  seen = () => reported.push(containers.tracker.of('db-0')?.state);
  await reconcile();
  await reconcile();
  comes = true;
  await reconcile();
  expect(reported).toEqual(['pulling', 'pulling', 'failed', 'failed', 'failed', 'pulling']);
  expect(containers.tracker.of('db-0')).toBe(null);
});

test('does not report a failure of the previous spec for the current one', async () => {
  const fetched = Promise.withResolvers<string>();
  const begun = Promise.withResolvers<void>();
  const { containers, reconcile, follow } = rig(instance(), made, undefined, undefined, () => {
    begun.resolve();
    return fetched.promise;
  });
  const first = reconcile();
  await begun.promise;
  expect(containers.tracker.of('db-0')).toEqual({ state: 'pulling' });
  const second = follow(instance({ spec: 's3' }));
  await new Promise((resolve) => setImmediate(resolve));
  fetched.reject(new Error('no such image'));
  await Promise.all([first, second]);
  expect(containers.tracker.of('db-0')).toBe(null);
  // When the failing spec is requested again, its failure is reported.
  await follow(instance());
  expect(containers.tracker.faultOf('db-0')).toBe('no such image');
});

const ended = { instance: 'db-0', State: 'exited' };

test.each([
  `failed to create task for container: task ${'f'.repeat(64)} already exists: unknown`,
  'runc create failed: container with given ID already exists: unknown',
  `failed to start shim: mkdir /run/containerd/moby/${'f'.repeat(64)}: file exists`,
])(
  'immediately recreates a container that the engine cannot restart after being killed: %s',
  async (reported) => {
    const wanted = instance({ spec: 's1' });
    const made: string[] = [];
    const { reconcile, container, containers } = rig(
      wanted,
      () => {
        made.push('new');
        return Promise.resolve({ id: 'new' });
      },
      ended,
    );
    container.start = () =>
      made.length > 0
        ? Promise.resolve()
        : Promise.reject(
            engineRejected('start db', Object.assign(new Error(reported), { statusCode: 500 })),
          );
    const { failures, changes } = await reconcile();
    expect([made, failures, containers.tracker.of('db-0')]).toEqual([['new'], [], null]);
    expect(changes).toEqual([
      expect.stringContaining('the engine could not restart the container after it was killed'),
    ]);
  },
);

test('keeps the container after any other start error', async () => {
  const { reconcile, container } = rig(
    instance({ spec: 's1' }),
    () => Promise.reject(new Error()),
    ended,
  );
  const error = Object.assign(new Error('no space left on device'), { statusCode: 500 });
  container.start = () => Promise.reject(engineRejected('start db', error));
  expect((await reconcile()).failures).toMatchObject([{ code: 'ENGINE_REFUSED' }]);
});

test('creates and stops nothing while containers from a previous cluster membership may still be running', async () => {
  const makes: string[] = [];
  const { stops, reconcile, previousIdentity } = rig(instance(), () => {
    makes.push('new');
    return made();
  });
  previousIdentity.end = () => Promise.reject(new Error('db-0 cannot be ended'));
  const { failures } = await reconcile();
  expect([makes, stops]).toEqual([[], []]);
  expect(failures).toMatchObject([{ item: 'engine', message: 'db-0 cannot be ended' }]);
  previousIdentity.end = () => Promise.resolve();
  await reconcile();
  expect(makes).toEqual(['new']);
});
