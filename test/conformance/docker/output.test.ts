/** Tests an instance's logs for each run, both across restarts of its container and after the container is recreated. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import type { InstanceRun } from '../../../plugins/container-runtime.ts';
import { eventually } from '../../await.ts';
import { type TestHost, createTestHost, importBusybox } from './engine.ts';
import { type PluginHost, clusterId, instance, startPlugin, view } from './plugin-host.ts';

const h1 = '11112222333344445555666677778888';
const config = { reconcileWaitMs: 25_000, lookIntervalMs: 1_000 };
let host: TestHost;
let plugin: PluginHost;

beforeAll(async () => {
  host = await createTestHost('do');
  await host.startEngine();
  await importBusybox(host, 'base:1');
  plugin = await startPlugin(host, h1, { config });
});
afterAll(async () => host?.destroy());

const idOf = async (name: string): Promise<string> =>
  (await host.docker.getContainer(`trellis-${clusterId.slice(0, 8)}-${name}`).inspect()).Id;
const run = async (command: string, settings: object = {}): Promise<string> => {
  const wanted = instance({ service: 'talk', command: ['sh', '-c', command], settings });
  expect((await plugin.call.reconcile(view(h1, [wanted]))).failures).toEqual([]);
  return idOf('talk-0');
};
const ended = (runs: readonly InstanceRun[]): InstanceRun[] =>
  runs.filter(({ endedAt }) => endedAt !== null);
/** Returns the log lines of the run at this index, which are those written after the previous run ended. */
const linesOfRun = async (containerId: string, runs: readonly InstanceRun[], place: number) => {
  const after = runs[place - 1]?.endedAt ?? undefined;
  const before = runs[place]?.endedAt ?? undefined;
  const span = { tail: 100, ...(after ? { after } : {}), ...(before ? { before } : {}) };
  const lines = await plugin.call.pastLines({ instance: 'talk-0', containerId }, span);
  return lines.map(({ text }) => text);
};

test('keeps separate logs for each run, including unterminated and long lines, and across an update', async () => {
  const long = "head -c 40000 /dev/zero | tr '\\0' x; echo";
  const id = await run(`echo begin; ${long}; printf 'no line feed'; exit 3`);
  const runs = await eventually(
    async () => {
      const known = await plugin.call.runs('talk-0');
      return ended(known).length >= 3 && known;
    },
    { withinMs: 30_000 },
  );
  const expectedLines = ['begin', 'x'.repeat(40_000), 'no line feed'];
  for (const place of [0, 1, 2]) {
    expect(runs[place]).toMatchObject({ exitCode: 3, text: 'exit code 3' });
    expect(await linesOfRun(id, runs, place)).toEqual(expectedLines);
  }
  const next = await run('echo new; exec sleep 1000');
  expect(next).not.toBe(id);
  await eventually(async () => (await linesOfRun(next, [], 0)).at(-1) === 'new', {
    withinMs: 10_000,
  });
  const all = await plugin.call.runs('talk-0');
  expect(await linesOfRun(next, all, all.length - 1)).toEqual(['new']);
  expect(await linesOfRun(next, all, all.length - 2)).toEqual(expectedLines);
  const previous = { instance: 'talk-0', containerId: '' };
  expect((await plugin.call.pastLines(previous, { tail: 1 }))[0]?.text).toBe('no line feed');
});

test('detects that a container restarted while the daemon was down', async () => {
  const id = await run('echo one; exec sleep 1000');
  await eventually(async () => (await linesOfRun(id, [], 0)).at(-1) === 'one', {
    withinMs: 10_000,
  });
  const before = await plugin.call.runs('talk-0');
  expect(before.at(-1)).toMatchObject({ endedAt: null });
  // Wait until the run history is on disk, or it would not survive the kill.
  const file = join(host.dir, 'state/past/talk-0/runs.json');
  await eventually(() => readFileSync(file, 'utf8').includes(JSON.stringify(before)), {
    withinMs: 10_000,
  });
  await plugin.kill();
  await host.docker.getContainer(id).restart({ t: 0 });
  plugin = await startPlugin(host, h1, { config });
  const after = await eventually(
    async () => {
      const known = await plugin.call.runs('talk-0');
      return known.length > before.length && known;
    },
    { withinMs: 10_000 },
  );
  expect(after.slice(0, before.length - 1)).toEqual(before.slice(0, -1));
  expect(after.slice(-2)).toMatchObject([{ exitCode: null }, { endedAt: null }]);
  const hasOutput = async (): Promise<boolean> =>
    (await linesOfRun(id, after, after.length - 1)).length === 1;
  await eventually(hasOutput, { withinMs: 10_000 });
  expect(await linesOfRun(id, after, after.length - 2)).toEqual(['one']);
});

test('returns the log lines of a container with a terminal', async () => {
  const id = await run("echo one; head -c 20000 /dev/zero | tr '\\0' x; echo; exec sleep 1000", {
    tty: true,
  });
  const lines = await eventually(
    async () => {
      const all = await plugin.call.pastLines({ instance: 'talk-0', containerId: id }, { tail: 2 });
      return all.at(-1)?.text.startsWith('x') === true && all;
    },
    { withinMs: 10_000 },
  );
  expect(lines.map(({ text, stream }) => [text, stream])).toEqual([
    ['one', 'stdout'],
    ['x'.repeat(20_000), 'stdout'],
  ]);
});

test.each([false, true])('prints one timestamp for a long line (terminal: %s)', async (tty) => {
  const id = await run("head -c 40000 /dev/zero | tr '\\0' y; echo; exec sleep 1000", {
    tty,
    stopSignal: 'SIGKILL',
  });
  const text = await eventually(
    async () => {
      const output = await plugin.call.logs(id, { timestamps: true });
      const stdout = output.map((chunk) => chunk.text).join('');
      return stdout.endsWith('\n') && stdout;
    },
    { withinMs: 10_000 },
  );
  expect(text).toMatch(/^\S+Z y{40000}\r?\n$/);
});
