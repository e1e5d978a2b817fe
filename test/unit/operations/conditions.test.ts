import { describe, expect, test } from 'vitest';
import { ClusterError } from '../../../daemon/base/errors.ts';
import {
  evaluateInstance,
  evaluateService,
  evaluateSlot,
} from '../../../daemon/health/services/conditions.ts';
import type { SeenSlot } from '../../../daemon/health/services/conditions.ts';
import { type SeenInstance, isRefused } from '../../../daemon/health/services/start-failures.ts';

const seen = (changes: Partial<SeenInstance> = {}): SeenInstance => ({
  service: 'site',
  instance: 'site-0',
  host: 'h1',
  state: 'running',
  health: 'none',
  image: 'demo/site:1',
  reason: null,
  restarts: 0,
  steadyMs: 60_000,
  lastEnd: null,
  healthAnswer: null,
  isDue: false,
  closedPort: null,
  isStopped: false,
  ...changes,
});
const end = (text: string, why?: 'memory' | 'no-program') => ({
  atMs: 1,
  exitCode: 1,
  text,
  ...(why === undefined ? {} : { why }),
});

describe('instance condition', () => {
  test.each<[string, Partial<SeenInstance>, string, string | null, boolean | 'perhaps']>([
    ['is running', {}, 'running', null, false],
    ['exited once, long ago', { lastEnd: end('exit code 1'), restarts: 1 }, 'running', null, false],
    [
      'was restarted a moment ago',
      { lastEnd: end('exit code 1'), restarts: 1, steadyMs: 400 },
      'failing',
      'site-0 on h1 exited: exit code 1',
      false,
    ],
    [
      'is crash-looping and briefly running',
      { lastEnd: end('exit code 1'), restarts: 4, steadyMs: 400 },
      'failing',
      'site-0 on h1 has exited 4 times, most recently with exit code 1',
      true,
    ],
    [
      'exits every 20 s and is between two exits',
      {
        lastEnd: { ...end('exit code 1'), runsMs: [20_100, 19_800] },
        restarts: 9,
        steadyMs: 19_000,
      },
      'failing',
      'site-0 on h1 has exited 9 times, most recently after 20 s, with exit code 1',
      true,
    ],
    [
      'has stayed up much longer than its earlier runs',
      { lastEnd: { ...end('exit code 1'), runsMs: [20_100, 300] }, restarts: 9, steadyMs: 61_000 },
      'running',
      null,
      false,
    ],
    [
      'started on its fourth attempt, once its database was up',
      { lastEnd: { ...end('exit code 1'), runsMs: [900, 800] }, restarts: 3, steadyMs: 5_100 },
      'running',
      null,
      false,
    ],
    [
      'exits twice a year',
      { lastEnd: { ...end('exit code 1'), runsMs: [9e9] }, restarts: 2, steadyMs: 5_100 },
      'running',
      null,
      false,
    ],
    [
      'is crash-looping, as reported by an older release',
      { lastEnd: end('exit code 1'), restarts: 4, steadyMs: 19_000 },
      'failing',
      'site-0 on h1 has exited 4 times, most recently with exit code 1',
      true,
    ],
    [
      'is waiting to be restarted',
      {
        state: 'failed',
        reason: 'CRASH_LOOP: exit code 1; …',
        lastEnd: end('exit code 1'),
        restarts: 2,
      },
      'failing',
      'site-0 on h1 has exited 2 times, most recently with exit code 1',
      true,
    ],
    [
      'has no executable',
      {
        state: 'failed',
        reason: 'PROGRAM_FAULT: executable not found: the image does not contain httpdd',
      },
      'failing',
      'site-0 on h1 cannot start: executable not found: the image does not contain httpdd',
      true,
    ],
    [
      'failed to start under its lease',
      { state: 'failed', reason: 'START_FAILED: site-0 did not start: it ended 3 times' },
      'failing',
      'site-0 on h1 cannot start: it ended 3 times',
      true,
    ],
    [
      'failed to start under its lease because another process uses its port',
      {
        state: 'failed',
        reason: 'START_FAILED: site-0 did not start: port 8080 is in use by nginx (process 812)',
      },
      'failing',
      'site-0 on h1 cannot start: port 8080 is in use by nginx (process 812)',
      'perhaps',
    ],
    [
      'cannot get its image',
      {
        state: 'failed',
        reason: 'IMAGE_UNAVAILABLE: image demo/site:1 is unavailable: no such host',
      },
      'failing',
      'site-0 on h1 cannot start: image demo/site:1 is unavailable: no such host',
      'perhaps',
    ],
    [
      'cannot bind its port',
      { state: 'failed', reason: 'PORT_TAKEN: port 80 is in use by container web' },
      'failing',
      'site-0 on h1 cannot start: port 80 is in use by container web',
      'perhaps',
    ],
    [
      'fails its health check',
      { health: 'unhealthy', healthAnswer: '404 for /missing' },
      'unhealthy',
      'the health check of site-0 on h1 is failing: 404 for /missing',
      true,
    ],
    [
      'has not passed its health check yet',
      { health: 'starting', healthAnswer: 'refused at 10.1.0.2:80' },
      'starting',
      'the health check of site-0 on h1 has not passed yet: refused at 10.1.0.2:80',
      false,
    ],
    [
      'is unreachable because another process listens on its port',
      {
        closedPort:
          'port tcp/80 is in use by nginx (process 812): site/http is not reachable on it',
      },
      'outdated',
      'site-0 on h1 is running, but port tcp/80 is in use by nginx (process 812): site/http is not reachable on it',
      'perhaps',
    ],
    [
      'is pulling its image',
      { state: 'pulling' },
      'starting',
      'h1 is pulling image demo/site:1',
      false,
    ],
    [
      'runs the old version because the new image is unavailable',
      { isDue: true, reason: 'IMAGE_UNAVAILABLE: image demo/site:2 is unavailable: no' },
      'outdated',
      'site-0 on h1 is still running the old version: image demo/site:2 is unavailable: no',
      'perhaps',
    ],
    ['is being replaced', { isDue: true }, 'starting', 'site-0 on h1 is being recreated', false],
    [
      'was crash-looping and is being recreated with a new spec',
      { isDue: true, state: 'exited', lastEnd: end('exit code 1'), restarts: 5 },
      'starting',
      'site-0 on h1 is being recreated',
      false,
    ],
    ['was stopped by Trellis and should be running', { state: 'exited' }, 'starting', null, false],
    ['was stopped by an operator', { state: 'exited', isStopped: true }, 'stopped', null, false],
    ['is a finished job', { state: 'done', lastEnd: end('exit code 0') }, 'done', null, false],
    [
      'is a failed one-time job',
      { state: 'exited', lastEnd: end('exit code 1'), isOnce: true },
      'failing',
      'site-0 on h1 exited: exit code 1',
      true,
    ],
    [
      'waits for another service',
      { state: 'waiting', reason: 'waits for db' },
      'starting',
      'site-0 on h1 waits for db',
      false,
    ],
    ['is being stopped', { isStopped: true }, 'stopping', 'site-0 on h1 is stopping', false],
    ['waits for a lease', { state: 'standby' }, 'standby', null, false],
    [
      'is on an unresponsive engine',
      { state: 'unknown', reason: 'no answer within 10 s' },
      'unknown',
      'the status of site-0 on h1 is unknown: no answer within 10 s',
      'perhaps',
    ],
  ])('evaluates an instance that %s', (_, changes, state, cause, isLasting) => {
    const judged = evaluateInstance(seen(changes));
    expect([judged.state, judged.cause, judged.isLasting]).toEqual([state, cause, isLasting]);
    // Every persistent problem must come with advice.
    expect(judged.todo !== null || isLasting === false).toBe(true);
  });

  test('treats an exited process that will be restarted as still retrying', () => {
    const ended = { state: 'exited', lastEnd: end('exit code 1') };
    expect(evaluateInstance(seen(ended)).isTrying).toBe(true);
    expect(evaluateInstance(seen({ ...ended, isOnce: true })).isTrying).toBe(false);
    const lastEnd = end('executable not found', 'no-program');
    expect(evaluateInstance(seen({ ...ended, lastEnd })).isTrying).toBe(false);
  });

  test('does not suggest the logs of an instance that never started', () => {
    const todo = (changes: Partial<SeenInstance>) =>
      evaluateInstance(seen({ state: 'failed', ...changes })).todo;
    const failed = 'START_FAILED: site-0 did not start: ';
    const show = expect.stringMatching(/^fix that on h1, .*`trellis service show site`/);
    expect(todo({ reason: `${failed}no such device` })).toEqual(show);
    expect(todo({ lastEnd: { ...end('exit code unknown'), exitCode: null } })).toEqual(show);
    const logs = 'check `trellis logs site`';
    expect(todo({ reason: `${failed}it ended 3 times` })).toBe(logs);
    expect(todo({ reason: `${failed}no`, lastEnd: end('exit code 1') })).toBe(logs);
  });

  test('gives advice that depends on how the process exited', () => {
    const todo = (lastEnd: SeenInstance['lastEnd']) =>
      evaluateInstance(seen({ state: 'exited', lastEnd })).todo;
    expect(todo(end('killed', 'memory'))).toContain('resources.memory');
    expect(todo(end('not found', 'no-program'))).toContain('command');
    expect(todo(end('exit code 1'))).toContain('trellis logs site');
    const ofCompose = (changes: Partial<SeenInstance>) =>
      evaluateInstance(seen({ isOfCompose: true, ...changes })).todo;
    expect(ofCompose({ state: 'exited', lastEnd: end('killed', 'memory') })).toContain('mem_limit');
    expect(ofCompose({ health: 'unhealthy' })).toContain('`healthcheck` in its file');
    const done = { ...end('exit code 0'), exitCode: 0 };
    expect(ofCompose({ state: 'exited', lastEnd: done })).toContain('`restart: on-failure`');
    expect(todo({ ...end('exit code 0'), exitCode: 0 })).toContain('`restart: on-error`');
  });
});

describe('service slots', () => {
  const slot = (changes: Partial<SeenSlot> = {}): SeenSlot => ({
    instance: 'site-0',
    host: { name: 'h1', isGone: false },
    whyNowhere: null,
    instances: [seen()],
    ...changes,
  });

  test('count as running if they have at least one healthy instance', () => {
    const instances = [seen({ health: 'unhealthy' }), seen({ host: 'h2' })];
    expect(evaluateSlot(slot({ instances })).state).toBe('running');
  });

  test('without an instance give the reason: the host is gone, no host is eligible, or it is starting', () => {
    const states = [
      slot({ instances: [], host: { name: 'h1', isGone: true } }),
      slot({ instances: [], host: { name: 'h1', isGone: true }, isUnheard: true }),
      slot({
        instances: [],
        host: null,
        whyNowhere: 'no host has the role web',
        missingRole: 'web',
      }),
      slot({ instances: [] }),
    ].map(evaluateSlot);
    expect(states.map(({ state, cause }) => `${state}: ${cause}`)).toEqual([
      'down: h1, which ran site-0, is unreachable, and no other host has taken over',
      'unknown: the status of site-0 is unknown: h1 is unreachable, and no other host has taken over',
      'down: site-0 cannot be placed on any host: no host has the role web',
      'starting: null',
    ]);
    expect(states[2]?.todo).toBe('add the role to a host: `trellis role add web --host HOST`');
  });

  test('give the service the condition of the worst slot, or running if there are none', () => {
    const bad = slot({ instance: 'site-1', instances: [seen({ health: 'unhealthy' })] });
    expect(evaluateService([slot(), bad, slot({ instances: [] })]).state).toBe('unhealthy');
    expect(evaluateService([]).state).toBe('running');
  });
});

test('advises freeing disk space, not fixing the image name, when a host has no space for an image', () => {
  const reason = 'IMAGE_UNAVAILABLE: image x:1 is not to be had: no space is left for it';
  const { cause, todo } = evaluateInstance(seen({ host: 'h2', state: 'failed', reason }));
  expect(cause).toContain('no space is left for it');
  expect(todo).toBe(
    'free up space in the image directory of the container engine on h2; the pull is retried automatically',
  );
});

test('advises fixing the tag of a missing image, or rolling back if the old version still runs', () => {
  const reason = 'IMAGE_UNAVAILABLE: image wiki:11 is unavailable: no host has it';
  const image = 'wiki:11';
  const old = evaluateInstance(seen({ isDue: true, image, reason }));
  expect([old.state, old.todo]).toEqual([
    'outdated',
    'correct the image name or tag, or build it on one host and run `trellis image push wiki:11` there; or roll back with `trellis service rollback site`',
  ]);
  expect(evaluateInstance(seen({ state: 'failed', image, reason })).todo).not.toContain('history');
  // An image that is referenced by digest cannot be built, so the advice omits that option.
  const exact = `redis:8@sha256:${'a1'.repeat(32)}`;
  expect(evaluateInstance(seen({ state: 'failed', image: exact, reason })).todo).toBe(
    'correct the image name or digest',
  );
  const { message } = new ClusterError('IMAGE_UNAVAILABLE', { image: exact, reason: 'unknown' });
  expect(message).toMatch(/: unknown; check its name and digest$/);
});

test('reports a host path that is missing on all hosts as a start failure, not as a process exit', () => {
  const rows = ['h1', 'h2'].map((host) => {
    const reason = `CONFLICT: ${host} has no /run/dbus`;
    return seen({ host, state: 'failed', reason });
  });
  expect(rows.every(isRefused)).toBe(true);
  expect(evaluateInstance(rows[0]!)).toMatchObject({
    state: 'failing',
    cause: 'site-0 on h1 cannot start: h1 has no /run/dbus',
    todo: "provide the missing directory or device on an eligible host, or remove it from the service's file",
    isLasting: 'perhaps',
  });
});

test('reports the same image error on several hosts once', () => {
  const fault = 'image x:1 is unavailable: registry r.test cannot be reached';
  const slot = (number: number, host: string): SeenSlot => ({
    instance: `site-${number}`,
    host: { name: host, isGone: false },
    whyNowhere: null,
    instances: [
      seen({
        instance: `site-${number}`,
        host,
        image: 'x:1',
        state: 'failed',
        reason: `IMAGE_UNAVAILABLE: ${fault}`,
      }),
    ],
  });
  const { cause, todo } = evaluateService([slot(0, 'h2'), slot(1, 'h1'), slot(2, 'h1')]);
  expect(cause).toBe(`site cannot start on h1 and h2: ${fault}`);
  expect(todo).toMatch(/^check the network connection to the registry, or build it on one host/);
  expect(evaluateService([slot(0, 'h2')]).cause).toBe(`site-0 on h2 cannot start: ${fault}`);
});
