import { beforeEach, expect, test } from 'vitest';
import { ClusterError } from '../../../daemon/base/errors.ts';
import type { DataDisk } from '../../../daemon/health/load/data-disks.ts';
import { applyOperations } from '../../../daemon/operations/desired/apply.ts';
import { doctorOperations } from '../../../daemon/operations/doctor/doctor.ts';
import { eventsOperations } from '../../../daemon/operations/overview/events.ts';
import { logsOperations } from '../../../daemon/operations/logs/logs.ts';
import type { StreamIo } from '../../../daemon/operations/operation.ts';
import { serviceOperations } from '../../../daemon/operations/services/service.ts';
import type { HostTools } from '../../../daemon/operations/tools.ts';
import { eventually } from '../../await.ts';
import { FakeNode, runOperation } from './fake-node.ts';
import type { RunOptions } from './fake-node.ts';

let node: FakeNode;
beforeEach(() => {
  node = new FakeNode(['h1', 'h2']);
  node.setInstances('h1', [{ instance: 'site-0' }]);
  node.setInstances('h2', [{ instance: 'site-1' }]);
});

function ioOf(input: readonly unknown[] = []): StreamIo & { sent: unknown[] } {
  const sent: unknown[] = [];
  async function* messages() {
    yield* input;
  }
  return { sent, input: messages(), send: (message) => Promise.resolve(void sent.push(message)) };
}

const text = (message: unknown) =>
  Buffer.from((message as { bytes?: string }).bytes ?? '', 'base64').toString();

async function* output(words: string) {
  yield { stream: 'stdout' as const, bytes: Buffer.from(words) };
}

test('collects logs from the local host and from the hosts of the other instances', async () => {
  const io = ioOf();
  const runtime: RunOptions['runtime'] = { logs: (id) => output(`here ${id}\n`) };
  const remote: NonNullable<RunOptions['remote']> = async (host, call, remoteIo) => {
    expect([host, call.group, call.command]).toEqual([node.host('h2').id, 'instance', 'logs']);
    await remoteIo?.send({ instance: 'site-1', bytes: Buffer.from('there\n').toString('base64') });
    return null;
  };
  await runOperation(
    logsOperations,
    'service/logs',
    { service: 'site' },
    { node, runtime, remote, io },
  );
  expect(io.sent[0]).toEqual({ instances: ['site-0', 'site-1'] });
  expect(io.sent.slice(1).map(text)).toEqual(['here id-site-0\n', 'there\n']);
});

test('returns the remaining logs when one host does not respond', async () => {
  const io = ioOf();
  const reported: string[] = [];
  const runtime: RunOptions['runtime'] = { logs: () => output('here\n') };
  const options = { node, runtime, io, onProgress: (words: string) => reported.push(words) };
  const ask = () => runOperation(logsOperations, 'service/logs', { service: 'site' }, options);
  const silent = { instance: 'site-1', host: 'h2' };
  expect(await ask()).toMatchObject({ failed: [silent] });
  expect(io.sent.slice(1).map(text)).toEqual(['here\n']);
  expect(reported.join()).toContain('site-1 on h2');
  node.host('h2').liveness = 'dead';
  expect(await ask()).toEqual({ failed: [{ ...silent, reason: 'its host is dead' }] });
  node.setInstances('h1', [{ instance: 'site-0' }, { instance: 'site-1' }]);
  expect(await ask()).toEqual({ failed: [] });
});

test('stops following remote logs when the login expires and no local instance is left', async () => {
  await runOperation(
    applyOperations,
    'desired/apply',
    { text: 'apiVersion: trellis/v1\nservices: { site: { role: web, image: x } }\n' },
    { node },
  );
  const asked: string[] = [];
  const remote: NonNullable<RunOptions['remote']> = (_host, { command }) => {
    asked.push(command);
    return Promise.reject(new ClusterError('LOGIN_REQUIRED', { action: 'signing' }));
  };
  const follow = () =>
    runOperation(
      logsOperations,
      'service/logs',
      { service: 'site', follow: true },
      { node, remote, io: ioOf(), runtime: { logs: () => output('here\n') } },
    );
  node.setInstances('h1', []);
  await expect(follow()).rejects.toMatchObject({ code: 'LOGIN_REQUIRED' });
  expect(asked).toEqual(['logs']);
});

test('logs and exec fail with the cause from `status` if the container cannot start', async () => {
  for (const name of ['h1', 'h2']) node.host(name).roles = ['web'];
  const file = (more: string) =>
    `apiVersion: trellis/v1\nservices: { talk: { role: web, image: x${more} } }\n`;
  await runOperation(applyOperations, 'desired/apply', { text: file('') }, { node });
  const reason = 'IMAGE_UNAVAILABLE: image x is unavailable: no such host';
  const says = (changes: object): void => {
    for (const name of ['h1', 'h2'])
      node.setInstances(name, [{ instance: 'talk-0', containerId: '', ...changes }]);
  };
  const ask = (command: string, more = {}) =>
    runOperation(logsOperations, `service/${command}`, { service: 'talk', ...more }, { node });
  says({ state: 'failed', reason });
  const words =
    /no instance of talk is running: talk-0 on h\d cannot start: image x is unavailable/;
  await expect(ask('logs')).rejects.toThrow(words);
  await expect(ask('exec', { cmd: ['ls'] })).rejects.toThrow(words);
  await runOperation(
    applyOperations,
    'desired/apply',
    { text: file(', restart: never') },
    { node },
  );
  says({ state: 'exited', containerId: 'c', isDone: true });
  await expect(ask('exec', { cmd: ['ls'] })).rejects.toThrow('talk is a job that has finished');
});

test('follows logs across restarts, recreated containers and moves without repeating lines', async () => {
  for (const name of ['h1', 'h2']) node.host(name).roles = ['web'];
  const text1 = 'apiVersion: trellis/v1\nservices: { talk: { role: web, image: x } }\n';
  await runOperation(applyOperations, 'desired/apply', { text: text1 }, { node });
  const talk = { instance: 'talk-0', containerId: 'a' };
  node.setInstances('h1', [talk]);
  const io = ioOf();
  const gone = new AbortController();
  let looks = 0;
  const clock: RunOptions['clock'] = {
    monotonicMs: () => performance.now(),
    wallMs: () => Date.now(),
    setTimer: (_, fire) => {
      looks++;
      const timer = setImmediate(fire);
      return { cancel: () => clearImmediate(timer) };
    },
  };
  const reported: string[] = [];
  const asked: unknown[] = [];
  let started: string | null = 'one';
  let end = (): void => undefined;
  const runtime: RunOptions['runtime'] = {
    startedAt: () => Promise.resolve(started),
    logs: async function* (id, { tail, since }) {
      asked.push([id, tail ?? since ?? 'all']);
      yield* output(`${id} ${started}\n`);
      await new Promise<void>((resolve) => (end = resolve));
    },
  };
  const remote: NonNullable<RunOptions['remote']> = async (_, { params }, remoteIo) => {
    asked.push(params);
    await remoteIo?.send({ instance: 'talk-0', bytes: Buffer.from('h2\n').toString('base64') });
    return null;
  };
  const following = runOperation(
    logsOperations,
    'service/logs',
    { service: 'talk', follow: true, tail: 5 },
    {
      node,
      runtime,
      remote,
      io,
      clock,
      signal: gone.signal,
      onProgress: (words) => reported.push(words),
    },
  );
  const hears = (count: number) =>
    eventually(() => io.sent.length === count + 1, { withinMs: 5_000 });
  await hears(1);
  // The engine restarts the same container before its exit is reported.
  end();
  started = 'two';
  await hears(2);
  expect(reported).toEqual(['talk-0 on h1 restarted']);
  // An update creates a new container.
  started = null;
  end();
  node.setInstances('h1', [{ ...talk, containerId: '', state: 'pulling' }]);
  started = 'three';
  node.setInstances('h1', [{ ...talk, containerId: 'b' }]);
  await hears(3);
  // The instance moves, and for a while runs on no host.
  end();
  node.setInstances('h1', []);
  looks = 0;
  await eventually(() => looks > 5, { withinMs: 5_000 });
  node.setInstances('h2', [{ ...talk, containerId: 'c', sinceMs: 61_000 }]);
  await hears(4);
  expect(io.sent.slice(1).map(text)).toEqual(['a one\n', 'a two\n', 'b three\n', 'h2\n']);
  expect(asked).toEqual([
    ['a', 5],
    ['a', 'two'],
    ['b', 'all'],
    { instance: 'talk-0', follow: true, timestamps: false },
  ]);
  // Stopping the service closes the stream.
  await runOperation(serviceOperations, 'service/stop', { service: 'talk' }, { node });
  await following;
  gone.abort();
});

test('resumes following a briefly unreachable host, including the lines written meanwhile', async () => {
  const file =
    'apiVersion: trellis/v1\nroles: { web: {} }\nservices: { site: { role: web, image: x } }\n';
  await runOperation(applyOperations, 'desired/apply', { text: file }, { node });
  const io = ioOf();
  const gone = new AbortController();
  const clock: RunOptions['clock'] = {
    // The clock returns fractional values, as on a real host, and runs fast so that retries are not delayed.
    monotonicMs: () => performance.now() * 50.01,
    wallMs: () => Date.now(),
    setTimer: (_, fire) => {
      const timer = setImmediate(fire);
      return { cancel: () => clearImmediate(timer) };
    },
  };
  const there = logsOperations.find(
    ({ group, command }) => `${group}/${command}` === 'instance/logs',
  );
  const asked: unknown[] = [];
  const remote: NonNullable<RunOptions['remote']> = async (_, { params }, remoteIo) => {
    asked.push(there?.params.parse(params));
    const bytes = Buffer.from(`${asked.length}\n`).toString('base64');
    await remoteIo?.send({ instance: 'site-1', bytes });
    if (asked.length === 1)
      throw new ClusterError('HOST_UNREACHABLE', { host: 'h2', reason: 'cut off' });
    await new Promise((resolve) => gone.signal.addEventListener('abort', resolve));
    return null;
  };
  const given = { service: 'site', host: 'h2', follow: true };
  const options = { node, remote, io, clock, signal: gone.signal };
  const following = runOperation(logsOperations, 'service/logs', given, options);
  await eventually(() => io.sent.length === 3, { withinMs: 5_000 });
  expect(io.sent.slice(1).map(text)).toEqual(['1\n', '2\n']);
  expect(asked[1]).toMatchObject({ sinceMs: expect.any(Number) });
  gone.abort();
  await following;
});

test('stops following with the reason, and without unhandled errors, when this host is removed', async () => {
  for (const name of ['h1', 'h2']) node.host(name).roles = ['web'];
  const text1 = 'apiVersion: trellis/v1\nservices: { talk: { role: web, image: x } }\n';
  await runOperation(applyOperations, 'desired/apply', { text: text1 }, { node });
  node.setInstances('h1', [{ instance: 'talk-0', containerId: 'a' }]);
  const io = ioOf();
  const stopped = Promise.withResolvers<void>();
  const runtime: RunOptions['runtime'] = {
    startedAt: () => Promise.resolve('one'),
    logs: async function* () {
      yield* output('here\n');
      await stopped.promise;
    },
  };
  const given = { service: 'talk', follow: true };
  const following = runOperation(logsOperations, 'service/logs', given, { node, runtime, io });
  await eventually(() => io.sent.length === 2, { withinMs: 5_000 });
  // The removed host stops its containers.
  node.excluded = { how: 'removed', reason: 'removed by ada while alive' };
  node.hostList.shift();
  stopped.resolve();
  await expect(following).rejects.toMatchObject({
    code: 'HOST_REMOVED',
    details: { reason: 'removed by ada while alive' },
  });
});

test('follows the output of a process that starts and exits between two polls, locally and after a move', async () => {
  for (const name of ['h1', 'h2']) node.host(name).roles = ['web'];
  const file = 'apiVersion: trellis/v1\nservices: { talk: { role: web, image: x } }\n';
  await runOperation(applyOperations, 'desired/apply', { text: file }, { node });
  const talk = { instance: 'talk-0', containerId: 'a', state: 'created' as const };
  node.setInstances('h1', [talk]);
  const io = ioOf();
  let started: string | null = null;
  let looks = 0;
  const runtime: RunOptions['runtime'] = {
    startedAt: () => Promise.resolve((looks++, started)),
    logs: (id) => output(started === null ? '' : `${id} ${started}`),
  };
  const remote: NonNullable<RunOptions['remote']> = async (_, __, remoteIo) => {
    await remoteIo?.send({ instance: 'talk-0', bytes: Buffer.from('h2\n').toString('base64') });
    return null;
  };
  const following = runOperation(
    logsOperations,
    'service/logs',
    { service: 'talk', follow: true },
    { node, runtime, remote, io },
  );
  // The process prints no line feed, so the end of each run must end its line.
  const reported = () => io.sent.slice(1).map(text).join('').match(/.*\n/g) ?? [];
  const hears = (count: number) =>
    eventually(() => reported().length === count, { withinMs: 5_000 });
  // The start time becomes known only after the output was read, because it is not reported for a gated container.
  await eventually(() => looks > 1, { withinMs: 5_000 });
  started = '2020-01-01T00:00:00Z';
  looks = 0;
  await eventually(() => looks > 2, { withinMs: 5_000 });
  const lastEnd = { atMs: 1, exitCode: 3, text: 'exit code 3' };
  const ended = { ...talk, state: 'failed' as const, lastEnd };
  node.setInstances('h1', [ended]);
  started = 'one';
  await hears(1);
  started = 'two';
  await hears(2);
  node.setInstances('h1', []);
  node.setInstances('h2', [{ ...ended, containerId: 'b', sinceMs: 61_000 }]);
  await hears(3);
  expect(reported()).toEqual(['a one\n', 'a two\n', 'h2\n']);
  await runOperation(serviceOperations, 'service/stop', { service: 'talk' }, { node });
  await following;
});

test('returns the newest messages and the number of dropped ones when not following', async () => {
  async function* many() {
    for (let line = 0; line < 10_010; line++) yield* output(`${line}\n`);
  }
  const given = { service: 'site', instance: 'site-0' };
  const options = { node, runtime: { logs: many } };
  const answer = await runOperation(logsOperations, 'service/logs', given, options);
  expect(answer).toMatchObject({ dropped: 11, failed: [] });
  expect((answer as { messages: unknown[] }).messages).toHaveLength(10_000);
});

test('logs and ps accept a project name for all of its services', async () => {
  const apply = (source: string, names: readonly string[]) => {
    const services = names.map((name) => `  ${name}: { role: web, image: x }`).join('\n');
    const given = { text: `apiVersion: trellis/v1\nservices:\n${services}\n`, source };
    return runOperation(applyOperations, 'desired/apply', given, { node });
  };
  await apply('/etc/shop.yaml', ['site', 'talk']);
  await apply('other', ['other']);
  node.setInstances('h1', [
    { instance: 'site-0' },
    { instance: 'talk-0', service: 'talk' },
    { instance: 'other-0', service: 'other' },
  ]);
  node.setInstances('h2', []);
  const runtime: RunOptions['runtime'] = { logs: (id) => output(id) };
  const logs = async (given: object) => {
    const io = ioOf();
    await runOperation(logsOperations, 'service/logs', given, { node, runtime, io });
    return io.sent.slice(1).map(text);
  };
  expect(await logs({ project: 'shop.yaml' })).toEqual(['id-site-0', 'id-talk-0']);
  expect(await logs({ service: 'talk' })).toEqual(['id-talk-0']);
  await expect(logs({ project: 'none' })).rejects.toMatchObject({ code: 'NOT_FOUND' });
  await expect(logs({})).rejects.toThrow('specify either a service or a project');
  await expect(logs({ project: 'other', service: 'site' })).rejects.toThrow('specify either');
  const rows = (await runOperation(
    serviceOperations,
    'service/ps',
    { project: 'shop.yaml' },
    { node },
  )) as {
    instance: string;
  }[];
  expect(rows.map(({ instance }) => instance)).toEqual(['site-0', 'talk-0']);
});

test('exec forwards input, terminal sizes and the exit code', async () => {
  const typed: string[] = [];
  const sizes: number[][] = [];
  let ended!: () => void;
  const end = new Promise<void>((resolve) => (ended = resolve));
  const runtime: RunOptions['runtime'] = {
    exec: (id, options) => {
      const { command, isTty, env, user, workingDir } = options;
      expect([id, command, isTty, env, user, workingDir]).toEqual([
        'id-site-0',
        ['cat'],
        true,
        ['A=1'],
        'www-data',
        '/app',
      ]);
      return Promise.resolve({
        output: (async function* () {
          await end;
          yield* output(typed.join(''));
        })(),
        write: async (bytes: Uint8Array) => void typed.push(Buffer.from(bytes).toString()),
        end: () => ended(),
        resize: (columns: number, rows: number) =>
          Promise.resolve(void sizes.push([columns, rows])),
        exitCode: () => Promise.resolve(7),
      });
    },
  };
  const io = ioOf([
    { type: 'input', bytes: Buffer.from('hi').toString('base64') },
    { type: 'resize', columns: 100, rows: 30 },
    { type: 'end' },
  ]);
  const given = {
    service: 'site',
    cmd: ['cat'],
    isTty: true,
    columns: 80,
    rows: 24,
    environment: { A: '1' },
    user: 'www-data',
    workdir: '/app',
  };
  const result = await runOperation(logsOperations, 'service/exec', given, { node, runtime, io });
  expect(result).toEqual({ exitCode: 7, host: 'h1', instance: 'site-0' });
  expect([io.sent.map(text), sizes]).toEqual([
    ['hi'],
    [
      [80, 24],
      [100, 30],
    ],
  ]);
});

test('exec runs on the host of the named instance', async () => {
  const calls: unknown[] = [];
  const remote: NonNullable<RunOptions['remote']> = (host, call) => {
    calls.push([host, call]);
    return Promise.resolve({ exitCode: 0 });
  };
  const given = { service: 'site', cmd: ['ls'], instance: 'site-1' };
  await runOperation(logsOperations, 'service/exec', given, { node, remote });
  expect(calls).toMatchObject([
    [
      node.host('h2').id,
      { group: 'instance', command: 'exec', params: { instance: 'site-1', cmd: ['ls'] } },
    ],
  ]);
  // Optional parameters are sent only when given, because hosts with an older release reject unknown ones.
  expect((calls[0] as [unknown, { params: object }])[1].params).not.toHaveProperty('user');
  const older: NonNullable<RunOptions['remote']> = () =>
    Promise.reject(
      new ClusterError('USAGE', { reason: 'unknown parameter user', command: 'exec' }),
    );
  const asUser = runOperation(
    logsOperations,
    'service/exec',
    { ...given, user: 'root' },
    { node, remote: older },
  );
  await expect(asUser).rejects.toThrow('h2 runs an older release');
  const stopped = { service: 'site', cmd: ['ls'], host: 'h2' };
  node.setInstances('h2', [{ instance: 'site-1', state: 'exited' }]);
  await expect(
    runOperation(logsOperations, 'service/exec', stopped, { node }),
  ).rejects.toMatchObject({ code: 'CONFLICT' });
});

test('follows events without gaps or duplicates', async () => {
  const io = ioOf();
  const gone = new AbortController();
  node.emit({ kind: 'a.b', severity: 'info', text: 'one' });
  const following = runOperation(
    eventsOperations,
    'events/ls',
    { follow: true },
    { node, io, signal: gone.signal },
  );
  await eventually(() => io.sent.length === 1, { withinMs: 5_000 });
  node.emit({ kind: 'a.b', severity: 'info', text: 'two' });
  node.emit({ kind: 'a.b', severity: 'warn', text: 'three' });
  await eventually(() => io.sent.length === 3, { withinMs: 5_000 });
  gone.abort();
  await following;
  expect(io.sent).toMatchObject([{ text: 'one', host: 'h1' }, { text: 'two' }, { text: 'three' }]);
});

test('doctor lists the failed checks, each with a remedy', async () => {
  let disks: readonly DataDisk[] = [];
  const tools = {
    tryProgram: () => Promise.resolve('not found'),
    installCommand: (programs) => `dnf install ${programs.join(' ')}`,
    probe: (_address: string, port: number) => Promise.resolve(port === 8443 ? 'refused' : null),
    keysFiles: () => [],
    auditFault: () => Promise.resolve(null),
    faults: () => [],
    stateDiskFreeBytes: () => 10 * 2 ** 30,
    dataDisks: () => Promise.resolve(disks),
    freeBytes: (directory: string) => (directory === '/srv/docker' ? 2 ** 30 : null),
  } as Partial<HostTools> as HostTools;
  const runtime: RunOptions['runtime'] = {
    engine: () =>
      Promise.resolve({
        state: 'ok',
        version: '20.10',
        endpoint: 'unix:///x',
        dataDir: '/srv/docker',
      }),
  };
  const operations = doctorOperations(tools);
  const answer = (await runOperation(
    operations,
    'cluster/doctor',
    {},
    { node, runtime, isLoggedOut: true },
  )) as {
    ok: boolean;
    checks: { name: string; result: string; detail: string; todo: string }[];
  };
  const failed = answer.checks.filter(({ result }) => result === 'fail');
  expect([answer.ok, failed.map(({ name }) => name)]).toEqual([false, ['iptables', 'ports']]);
  for (const check of failed) expect(check.todo).not.toBe('');
  // The disk check includes the engine's data directory.
  expect(answer.checks.find(({ name }) => name === 'disk')).toMatchObject({
    result: 'warn',
    detail: '10240 MiB free for state, 1024 MiB for images in /srv/docker',
  });
  // The disk check also includes the disks that services write to.
  const mib = 2 ** 20;
  const disk = { isReadOnly: false, isOutOfFiles: false, hasState: false, totalBytes: 24 * mib };
  disks = [
    { ...disk, paths: ['/srv/shop/db'], writers: ['shop-db'], freeBytes: 0 },
    { ...disk, paths: ['/srv/wiki'], writers: ['wiki'], freeBytes: 20 * mib },
  ];
  const full = (await runOperation(
    operations,
    'cluster/doctor',
    {},
    { node, runtime, isLoggedOut: true },
  )) as typeof answer;
  expect(full.checks.find(({ name }) => name === 'disk')).toMatchObject({
    result: 'fail',
    detail: expect.stringMatching(
      /; the disk containing \/srv\/shop\/db is full \(0 MiB of 24 MiB free\): .*; 20 MiB free for \/srv\/wiki$/,
    ) as string,
    todo: 'free up space on it, or move its files to a larger disk',
  });
  const alone = (await runOperation(
    operations,
    'cluster/doctor',
    {},
    { node: null, runtime },
  )) as typeof answer;
  expect(alone.checks.map(({ name }) => name)).toContain('engine');
});
