/**
 * Tests how container exits and start failures are explained. The sample messages come from real engines, runtimes and
 * shells.
 */
import { existsSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import {
  type InstanceExit,
  type InstanceFact,
  instancesTopic,
} from '../../../crdt/facts/instances-fact.ts';
import type { DesiredInstance, DesiredView } from '../../../plugins/api.ts';
import { describeExit, parseStartFailure } from '../../../plugins/docker/status/exit-reasons.ts';
import { instanceFacts } from '../../../plugins/docker/status/instance-facts.ts';
import type { InstanceFactSources } from '../../../plugins/docker/status/instance-facts.ts';
import { LastExits } from '../../../plugins/docker/status/last-exits.ts';
import { Lifecycle } from '../../../plugins/docker/containers/lifecycle.ts';
import { IntendedStops } from '../../../plugins/docker/containers/intended-stops.ts';
import { deadReason, fromInspection } from '../../../plugins/docker/containers/container-state.ts';
import type { ContainerState } from '../../../plugins/docker/containers/container-state.ts';
import { eventually } from '../../await.ts';
import { dependencyWait } from '../../../plugins/docker/containers/start-order.ts';
import { evaluateInstance } from '../../../daemon/health/services/conditions.ts';
import { readFact } from '../../../crdt/facts/topic.ts';

const runc = (what: string): string =>
  `failed to create shim task: OCI runtime create failed: runc create failed: unable to start container process: ${what}: unknown`;
const missing = (name: string): string =>
  `executable not found: the image does not contain ${name} or its interpreter`;

test.each([
  [
    runc('exec: "/no/such": stat /no/such: no such file or directory'),
    'executable not found: the image does not contain /no/such',
  ],
  [
    runc('exec: "httpdd": executable file not found in $PATH'),
    'executable not found: the image does not contain httpdd',
  ],
  [
    runc('exec: "/plain": permission denied'),
    'permission denied: /plain is not an executable file',
  ],
  [
    'exec /arm: exec format error\n',
    'exec format error: /arm was built for a different CPU architecture or is not an executable',
  ],
  [
    'standard_init_linux.go:228: exec user process caused: exec format error\n',
    'exec format error: the entrypoint was built for a different CPU architecture or is not an executable',
  ],
  [
    '/arm: line 1: \u007FELF\u0002\u0001\u0001: not found\n',
    'exec format error: /arm was built for a different CPU architecture or is not an executable',
  ],
  [
    '/bin/app: line 1: hello,: not found\n',
    'exec format error: /bin/app was built for a different CPU architecture or is not an executable',
  ],
  [
    '/bin/app: line 4: syntax error: unexpected word (expecting ")")\n',
    'the shell could not parse /bin/app: it was built for a different CPU architecture, or the script has a syntax error',
  ],
  ['exec /script: no such file or directory\n', missing('/script')],
  ['[FATAL tini (7)] exec httpdd failed: No such file or directory\n', missing('httpdd')],
  [
    '[FATAL tini (6)] exec /plain failed: Permission denied\n',
    'permission denied: /plain is not an executable file',
  ],
  [
    'starting\n/run.sh: line 3: psql: command not found\n',
    'executable not found: a script calls psql, which is not in the image',
  ],
  [
    'sh: nothere: not found\n',
    'executable not found: a script calls nothere, which is not in the image',
  ],
])('finds the reason for a failed start in the output: %s', (output, text) => {
  expect(parseStartFailure(output)?.text).toBe(text);
});

test('does not treat ordinary output of a failed process as the reason', () => {
  for (const output of ['', 'error: relation "x" not found\n', 'GET /favicon.ico: 404 not found\n'])
    expect(parseStartFailure(output)).toBeNull();
});

test('reports an exit code with its signal, and an out-of-memory kill with the limit', () => {
  const end = { atMs: 1, exitCode: 7, isOutOfMemory: false, said: '' };
  expect(describeExit(end)).toEqual({ atMs: 1, exitCode: 7, text: 'exit code 7' });
  expect(describeExit({ ...end, exitCode: 139 }).text).toBe('exit code 139 (SIGSEGV)');
  const killed = { ...end, exitCode: 137, isOutOfMemory: true, memoryBytes: 64 << 20 };
  expect(describeExit(killed)).toMatchObject({
    why: 'memory',
    text: 'out of memory (limit 64 MiB)',
  });
});

const event = (action: string, exitCode?: string) => ({
  action,
  id: 'c',
  labels: exitCode === undefined ? {} : { exitCode },
});
const now = { isBusy: false, isGateClosed: false, memoryBytes: undefined };

let stateDir: string;
const created: IntendedStops[] = [];
beforeEach(() => {
  stateDir = mkdtempSync(join(tmpdir(), 'trellis-ends-'));
});
afterEach(async () => {
  await Promise.all(created.splice(0).map((own) => own.forget()));
  rmSync(stateDir, { recursive: true, force: true });
});

function ownEnds(wallMs = () => 0): IntendedStops {
  const quiet = (): void => undefined;
  const log = { debug: quiet, info: quiet, warn: quiet, error: quiet };
  const context = { clock: { wallMs, monotonicMs: () => 0 }, log };
  const own = new IntendedStops({ ...context, stateDir });
  created.push(own);
  return own;
}

test('deletes its records of intended stops when the host leaves, and does not recreate them for late events', async () => {
  const own = ownEnds();
  own.add('c');
  await own.forget();
  const file = join(stateDir, 'own-ends.json');
  rmSync(file);
  own.keepOnly(new Set());
  await own.written();
  expect(existsSync(file)).toBe(false);
});

test('keeps the last exit during the next run, and explains it from the output', async () => {
  const lastOutput = async (): Promise<string> => 'exec /arm: exec format error';
  let changes = 0;
  const own = ownEnds();
  const ends = new LastExits({ lastOutput, wallMs: () => 50_000, onChange: () => changes++, own });
  ends.onEvent(event('die', '1'), now);
  await eventually(() => ends.of('c')?.why === 'other-processor', { withinMs: 20_000 });
  expect(changes).toBe(2);
  ends.saw('c', { atMs: 49_900, exitCode: 1, text: 'exit code 1' });
  expect(ends.of('c')?.why).toBe('other-processor');
  ends.onEvent(event('oom'), now);
  ends.onEvent(event('die', '137'), now);
  expect(ends.of('c')?.why).toBe('memory');
});

describe('after the OOM killer has ended a child process', () => {
  const kill = (signal: string) => ({ ...event('kill'), labels: { signal } });

  test.each([
    ['a failure right afterward', 1_000, [event('die', '1')], 'memory'],
    ['a failure after a reload', 1_000, [kill('1'), event('die', '137')], 'memory'],
    ['a successful exit', 1_000, [event('die', '0')], undefined],
    ['`docker kill`', 1_000, [kill('9'), event('die', '137')], undefined],
    ['a later failure', 11_000, [event('die', '137')], undefined],
  ])('the cause of %s is judged on its own', (_, laterMs, events, why) => {
    let atMs = 50_000;
    const parts = { lastOutput: async () => '', onChange: () => {}, own: ownEnds() };
    const ends = new LastExits({ ...parts, wallMs: () => atMs });
    ends.onEvent(event('oom'), now);
    expect(ends.of('c')).toBeNull();
    atMs += laterMs;
    for (const one of events) ends.onEvent(one, now);
    expect(ends.of('c')).toMatchObject({ atMs });
    expect(ends.of('c')?.why).toBe(why);
  });

  test.each([
    [3, '01:00:00', 'exit code 3'],
    [0, '00:00:02', 'exit code 0'],
    [1, '00:00:02', 'out of memory'],
    [137, '01:00:00', 'out of memory'],
  ])("the engine's record of exit code %i after %s reads '%s'", (ExitCode, ran, text) => {
    const times = { StartedAt: '2026-01-01T00:00:00Z', FinishedAt: `2026-01-01T${ran}Z` };
    const State = { Status: 'exited', Error: '', OOMKilled: true, ExitCode, ...times };
    const rest = { Name: '/db', Config: {}, HostConfig: {}, NetworkSettings: { Networks: {} } };
    const info = { State, ...rest } as Parameters<typeof fromInspection>[0];
    expect(fromInspection(info, 'net', '').ended?.text).toBe(text);
  });
});

test('keeps the cause of a repeated exit until its output has been read', async () => {
  let output = 'exec /arm: exec format error';
  const ends = new LastExits({
    lastOutput: async () => output,
    wallMs: () => 50_000,
    onChange: () => {},
    own: ownEnds(),
  });
  ends.onEvent(event('die', '1'), now);
  await expect.poll(() => ends.of('c')?.why).toBe('other-processor');
  output = 'something else';
  ends.onEvent(event('die', '1'), now);
  expect(ends.of('c')?.why).toBe('other-processor');
  await expect.poll(() => ends.of('c')?.text).toBe('exit code 1');
});

test('reports an exit with the duration of recent runs, including one that started before the daemon', () => {
  let wallMs = 100_000;
  const own = ownEnds();
  const ends = new LastExits({
    lastOutput: async () => '',
    wallMs: () => wallMs,
    onChange: () => {},
    own,
  });
  ends.onEvent(event('die', '1'), { ...now, startedMs: 70_000 });
  for (const ranMs of [20_000, 300, 4_000]) {
    ends.onEvent(event('start'), now);
    wallMs += ranMs;
    ends.onEvent(event('die', '1'), { ...now, startedMs: 70_000 });
  }
  expect(ends.of('c')?.runsMs).toEqual([20_000, 300, 4_000]);
  ends.keepOnly(new Set());
  ends.onEvent(event('die', '1'), now);
  expect(ends.of('c')?.runsMs).toBe(undefined);
});

describe('an exit caused by Trellis', () => {
  const killed = (atMs: number): InstanceExit => ({ atMs, exitCode: 137, text: 'exit code 137' });
  let wallMs = 0;
  const endsWith = (own: IntendedStops): LastExits =>
    new LastExits({ lastOutput: async () => '', wallMs: () => wallMs, onChange: () => {}, own });

  test('is not a failure while stopping, after a restart of the container or after a restart of the daemon', async () => {
    wallMs = 10_000;
    const own = ownEnds(() => wallMs);
    const ends = endsWith(own);
    ends.onEvent(event('die', '1'), now);
    expect([ends.intended.add('c'), ends.intended.add('c')]).toEqual([true, false]);
    wallMs = 20_000;
    ends.onEvent(event('die', '137'), now);
    ends.saw('c', killed(20_050));
    expect(ends.of('c')).toBeNull();
    await own.written();
    const next = endsWith(ownEnds());
    next.saw('c', killed(20_050));
    expect(next.of('c')).toBeNull();
    ends.onEvent(event('start'), now);
    // A response from before the start may arrive after it.
    ends.saw('c', killed(20_050));
    expect(ends.of('c')).toBeNull();
    ends.saw('c', killed(20_500));
    expect(ends.of('c')?.exitCode).toBe(137);
  });

  test.each([
    [304, 'exit code 1'],
    [500, undefined],
  ])(
    'is not assumed if the process had already exited (stop returns %i)',
    async (statusCode, text) => {
      const ends = endsWith(ownEnds());
      const stop = () => Promise.reject(Object.assign(new Error('no'), { statusCode }));
      const lifecycle = new Lifecycle({
        lastExits: ends,
        engine: {
          call: (_: string, run: (signal: null) => unknown) => run(null),
          docker: { getContainer: () => ({ stop }) },
        },
      } as unknown as ConstructorParameters<typeof Lifecycle>[0]);
      await lifecycle.stopGated('c', 1_000).catch(() => undefined);
      ends.saw('c', { atMs: 1, exitCode: 1, text: 'exit code 1' });
      expect(ends.of('c')?.text).toBe(text);
    },
  );

  test('may be caused by the guard process, whichever report arrives first', () => {
    wallMs = 10_000;
    const ends = endsWith(ownEnds(() => wallMs));
    ends.onEvent(event('die', '137'), now);
    expect(ends.of('c')).not.toBeNull();
    ends.gateIsClosed('c');
    expect(ends.of('c')).toBeNull();
    ends.onEvent(event('start'), now);
    ends.onEvent(event('die', '0'), { ...now, isGateClosed: true });
    ends.saw('c', killed(10_100));
    expect(ends.of('c')).toBeNull();
  });

  test('does not hide a failure from before the gate closed, which explains why the lease has no holder', () => {
    const ends = endsWith(ownEnds());
    ends.onEvent(event('die', '3'), now);
    ends.gateIsClosed('c');
    expect(ends.of('c')?.exitCode).toBe(3);
    ends.gateIsClosed('c', killed(1));
    expect(ends.of('c')).toBeNull();
    ends.onEvent(event('start'), now);
    ends.onEvent(event('oom'), now);
    ends.onEvent(event('die', '137'), now);
    ends.gateIsClosed('c', killed(1));
    expect(ends.of('c')?.why).toBe('memory');
  });

  test('includes exit code 255 after a power loss, but not when the process really exited with it', () => {
    const lost = { ...killed(1), exitCode: 255 };
    const ends = endsWith(ownEnds());
    ends.gateIsClosed('c', lost);
    ends.saw('c', lost);
    expect(ends.of('c')).toBeNull();
    ends.onEvent(event('start'), now);
    ends.onEvent(event('die', '255'), now);
    ends.gateIsClosed('c', lost);
    expect(ends.of('c')?.exitCode).toBe(255);
  });

  test.each([
    ['a database that exited cleanly', 0, undefined, false],
    ['a service without a restart policy that SIGTERM ended', 143, 'never', false],
    ['a migration that failed', 1, 'never', true],
  ])('after a reboot, reports %s only if that is a result', (_, exitCode, whenEnded, isShown) => {
    const labels = { 'trellis.instance': 'a-0', 'trellis.service': 'a', 'trellis.spec': 's' };
    const ended = { atMs: 1, exitCode, text: `exit code ${exitCode}` };
    const lastExits = endsWith(ownEnds());
    lastExits.gateIsClosed('c', ended);
    lastExits.saw('c', ended);
    const seen = [
      { id: 'c', name: 'c', state: 'exited', labels, ended },
    ] as unknown as ContainerState[];
    const desired = {
      instance: 'a-0',
      spec: 's',
      containerName: 'c',
      ports: [],
      exclusive: {},
      whenEnded,
    };
    const view = { instances: [desired], routes: [] } as unknown as DesiredView;
    expect(factsOf({ view, seen, lastExits })[0]?.lastEnd !== undefined).toBe(isShown);
    lastExits.onEvent(event('die', `${exitCode}`), now);
    expect(factsOf({ view, seen, lastExits })[0]?.lastEnd?.exitCode).toBe(exitCode);
  });

  test('is not a failure while the engine reports the container as dead during removal', () => {
    const labels = { 'trellis.instance': 'a-0', 'trellis.service': 'a', 'trellis.spec': 's' };
    const one = { id: 'c', name: 'c', state: 'failed', reason: deadReason, labels, ended: null };
    const view = { instances: [{ instance: 'a-0', containerName: 'c', ports: [] }], routes: [] };
    const reported = (isBusy: boolean) =>
      factsOf({
        view: view as unknown as DesiredView,
        seen: [one] as unknown as ContainerState[],
        isBusy: () => isBusy,
      })[0];
    expect(reported(false)).toMatchObject({ state: 'failed', reason: `DEAD: ${deadReason.text}` });
    expect(reported(true)).toMatchObject({ state: 'exited' });
    expect(reported(true)?.reason).toBeUndefined();
  });

  test('is reported without a failure reason', () => {
    const labels = { 'trellis.instance': 'a-0', 'trellis.service': 'a', 'trellis.spec': 's' };
    const one = { id: 'c', name: 'c', state: 'exited', labels, ended: killed(1) };
    const seen = [one] as unknown as ContainerState[];
    const desired = { service: 'a', instance: 'a-0', spec: 's', containerName: 'c', ports: [] };
    const view = { instances: [desired], routes: [] } as unknown as DesiredView;
    const [fact] = factsOf({ view, seen });
    expect(fact).toMatchObject({ state: 'exited' });
    expect(fact?.reason ?? fact?.lastEnd).toBeUndefined();
    expect(factsOf({ view, seen, lastEndOf: () => killed(1) })[0]?.reason).toMatch(/^EXITED/);
  });
});

interface Known extends Partial<InstanceFactSources> {
  progressOf?: InstanceFactSources['tracker']['of'];
  lastEndOf?: LastExits['of'];
  isOnTrial?: () => boolean;
}

const factsOf = (known: Known): InstanceFact[] =>
  instanceFacts({
    view: { instances: [], routes: [] },
    seen: [],
    engineFault: null,
    tracker: { of: known.progressOf ?? (() => null) },
    isBusy: () => false,
    specs: { of: () => null },
    files: { isDue: () => false, takenBy: () => null, missingSecrets: () => [] },
    trials: { refusalOf: () => null },
    isLeaving: () => false,
    incoming: { isStarting: () => false },
    inPlace: { isStarting: known.isOnTrial ?? (() => false) },
    prober: { of: () => null },
    listeners: { faultOf: () => null },
    kernel: { of: () => null },
    lastExits: { of: known.lastEndOf ?? (() => null), count: () => 0 },
    endOf: () => null,
    imageOf: () => null,
    addressOf: () => '172.16.0.1',
    ...known,
  } as unknown as InstanceFactSources);

test('keeps reporting the image name of a container that is being replaced', () => {
  const desired = {
    service: 'site',
    instance: 'site-0',
    spec: 'new',
    containerName: 'c',
    ports: [],
  };
  const labels = { 'trellis.instance': 'site-0', 'trellis.service': 'site', 'trellis.spec': 'old' };
  const image = `sha256:${'a'.repeat(64)}`;
  const seen = [{ id: 'c', name: 'c', labels, image, ended: null }] as unknown as ContainerState[];
  const view = { instances: [desired], routes: [] } as unknown as DesiredView;
  expect(factsOf({ view, seen, imageOf: () => 'demo/site:1' })[0]?.image).toBe('demo/site:1');
  expect(factsOf({ view, seen })[0]?.image).toBe(image);
});

test("does not report the engine's attempt to start a container before its volatile secrets exist", () => {
  const desired = { service: 'pay', instance: 'pay-0', spec: 's', containerName: 'c', ports: [] };
  const labels = { 'trellis.instance': 'pay-0', 'trellis.service': 'pay', 'trellis.spec': 's' };
  const reason = 'ENGINE_REFUSED: error mounting';
  const refusal = { code: 'ENGINE_REFUSED', text: 'error mounting' };
  const seen = [{ id: 'c', name: 'c', labels, state: 'exited', reason: refusal, ended: null }];
  const factWith = (hasVolatileSecrets: boolean, progress: object | null = null) =>
    factsOf({
      view: { instances: [{ ...desired, hasVolatileSecrets }], routes: [] },
      seen,
      progressOf: () => progress,
    } as unknown as InstanceFactSources)[0];
  expect(factWith(true)?.state).toBe('waiting');
  expect(factWith(true)?.reason).toBeUndefined();
  expect(factWith(false)).toMatchObject({ state: 'exited', reason });
  expect(factWith(true, { state: 'failed', reason: refusal })).toMatchObject({
    state: 'failed',
    reason,
  });
});

test.each(['created', 'exited'])(
  'a container that is %s names the dependency that it awaits',
  (state) => {
    const desired = { service: 'web', instance: 'web-0', spec: 's', containerName: 'c', ports: [] };
    const labels = { 'trellis.instance': 'web-0', 'trellis.service': 'web', 'trellis.spec': 's' };
    const instances = factsOf({
      view: { instances: [desired], routes: [] },
      seen: [{ id: 'c', name: 'c', labels, state, ended: null }],
      whyWaiting: () => dependencyWait('db'),
    } as unknown as InstanceFactSources);
    const fact = readFact(instancesTopic, { instances })!.instances[0]!;
    const row = {
      host: 'h1',
      reason: null,
      steadyMs: 0,
      lastEnd: null,
      healthAnswer: null,
      closedPort: null,
    };
    expect(evaluateInstance({ ...row, ...fact, isDue: false, isStopped: false })).toMatchObject({
      state: 'starting',
      code: 'dependency',
      details: { service: 'db' },
      cause: 'web-0 on h1 is waiting for db',
    });
  },
);

test('reports a job as done as soon as it exits successfully', () => {
  const desired = { service: 'job', instance: 'job-0', spec: 's', containerName: 'c', ports: [] };
  const labels = { 'trellis.instance': 'job-0', 'trellis.service': 'job', 'trellis.spec': 's' };
  const seen = [
    { id: 'c', name: 'c', state: 'exited', labels, ended: null },
  ] as unknown as ContainerState[];
  const doneAfter = (exitCode: number, more: Partial<DesiredInstance>): boolean => {
    const instances = [{ ...desired, ...more }];
    const view = { instances, routes: [] } as unknown as DesiredView;
    const lastEndOf = () => ({ atMs: 1, exitCode, text: '' });
    return factsOf({ view, seen, lastEndOf })[0]?.isDone === true;
  };
  expect(doneAfter(0, { whenEnded: 'never' })).toBe(true);
  expect(doneAfter(0, { whenEnded: 'on-error' })).toBe(true);
  expect(doneAfter(1, { whenEnded: 'never' })).toBe(false);
  expect(doneAfter(0, {})).toBe(false);
  // The spec has changed, so a new job must run instead.
  expect(doneAfter(0, { whenEnded: 'never', spec: 'new' })).toBe(false);
});

test('reports a job that finished on another host as done, although the local container never ran', () => {
  const desired = { service: 'job', instance: 'job-0', spec: 's', containerName: 'c', ports: [] };
  const instances = [{ ...desired, whenEnded: 'never', work: 'w' }];
  const view = { instances, routes: [] } as unknown as DesiredView;
  const labels = { 'trellis.instance': 'job-0', 'trellis.service': 'job', 'trellis.spec': 's' };
  const seen = [
    { id: 'c', name: 'c', state: 'created', labels, ended: null },
  ] as unknown as ContainerState[];
  const reported = (exitCode: number) =>
    factsOf({ view, seen, endOf: () => ({ atMs: 1, exitCode, text: `exit code ${exitCode}` }) })[0];
  expect(reported(0)).toMatchObject({ state: 'exited', isDone: true, endedWork: 'w' });
  expect(reported(1)).toMatchObject({
    state: 'exited',
    reason: 'EXITED: exit code 1',
    endedWork: 'w',
  });
  expect(reported(1)?.isDone).toBeUndefined();
  expect(factsOf({ view, seen })[0]).toMatchObject({ state: 'created' });
});

test('reports a few instances in full, and truncates hundreds to fit into a status fact', () => {
  const manyOf = (count: number): InstanceFact[] => {
    const instances = Array.from({ length: count }, (_, i) => ({
      service: `service-${i}`,
      slot: '0',
      instance: `service-${i}-0`,
      serviceId: '0000000000000000',
      image: 'demo/site:1',
      spec: '0123456789abcdef',
      ports: [],
    }));
    return factsOf({
      view: { instances, routes: [] } as unknown as DesiredView,
      progressOf: () => ({
        state: 'failed',
        reason: { code: 'rollout', text: 'because '.repeat(300) },
      }),
    });
  };
  expect(manyOf(3)[0]?.reason).toHaveLength(2_400);
  const many = manyOf(400);
  expect(many).toHaveLength(300);
  expect(many[0]?.reason).toMatch(/…$/);
  expect(JSON.stringify(many).length).toBeLessThan(230 << 10);
});

test('does not report a server that exits with 0 during its trial as done', () => {
  const labels = { 'trellis.instance': 'web-0', 'trellis.service': 'web', 'trellis.spec': 's' };
  const seen = [
    { id: 'c', name: 'c', state: 'exited', labels, ended: null },
  ] as unknown as ContainerState[];
  const isDoneWith = (port: object): boolean => {
    const ports = [{ name: 'http', protocol: 'tcp', container: 80, ...port }];
    const desired = { service: 'web', instance: 'web-0', spec: 's', containerName: 'c', ports };
    const view = { instances: [{ ...desired, whenEnded: 'never' }], routes: [] };
    const lastEndOf = () => ({ atMs: 1, exitCode: 0, text: '' });
    const known = { view: view as unknown as DesiredView, seen, lastEndOf, isOnTrial: () => true };
    return factsOf(known)[0]?.isDone === true;
  };
  expect([{ host: 8080 }, {}].map(isDoneWith)).toEqual([false, true]);
});
