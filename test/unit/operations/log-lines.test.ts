/** Tests line-based logs: paging backward, selecting a run, and following across process exits. */
import { beforeEach, expect, test } from 'vitest';
import { ClusterError } from '../../../daemon/base/errors.ts';
import { applyOperations } from '../../../daemon/operations/desired/apply.ts';
import { logsOperations } from '../../../daemon/operations/logs/logs.ts';
import { serviceOperations } from '../../../daemon/operations/services/service.ts';
import type { OutputEnd, OutputText } from '../../../daemon/answers/wire.ts';
import type { InstanceRun, OutputLine } from '../../../plugins/container-runtime.ts';
import { eventually } from '../../await.ts';
import { FakeNode, runOperation } from './fake-node.ts';
import type { RunOptions } from './fake-node.ts';

const at = (s: number): string => `2026-12-20T14:02:${String(s).padStart(2, '0')}.000000000Z`;
const line = (s: number): OutputLine => ({ stream: 'stdout', at: at(s), text: `line ${s}` });
const run = (begin: number, end: number | null): InstanceRun => ({
  startedAt: at(begin),
  endedAt: end === null ? null : at(end),
  exitCode: end === null ? null : 1,
  text: end === null ? '' : 'exit code 1',
});

/** Three runs with two lines each. The last one is still running. */
const lines = [1, 2, 11, 12, 21, 22].map(line);
const runs = [run(0, 5), run(10, 15), run(20, null)];

let node: FakeNode;
beforeEach(() => {
  node = new FakeNode(['h1', 'h2']);
  node.setInstances('h1', [{ instance: 'site-0' }]);
});

const runtime: NonNullable<RunOptions['runtime']> = {
  runs: () => runs,
  pastLines: (_, { after, before, tail }) =>
    Promise.resolve(
      lines
        .filter((one) => one.at > (after ?? '') && one.at < (before ?? '~'))
        .toReversed()
        .slice(0, tail)
        .toReversed(),
    ),
};

/** Requests logs and returns the timestamp of each message in seconds, negated for process exits. */
async function ask(given: object, options: RunOptions = {}): Promise<unknown> {
  const sent: unknown[] = [];
  const io = {
    send: (one: unknown) => Promise.resolve(void sent.push(one)),
    input: (async function* () {})(),
  };
  const all = { service: 'site', text: true, ends: true, ...given };
  const data = await runOperation(logsOperations, 'service/logs', all, {
    node,
    runtime,
    io,
    ...options,
  });
  const messages = sent.slice(1) as (OutputText | OutputEnd)[];
  const { failed } = data as { failed: unknown[] };
  if (failed.length > 0) return failed;
  return messages.map((one) => Number(one.at.slice(17, 19)) * ('ended' in one ? -1 : 1));
}

test('pages backward through lines from any time, and shows where each run exited', async () => {
  expect(await ask({})).toEqual([1, 2, -5, 11, 12, -15, 21, 22]);
  expect(await ask({ tail: 2 })).toEqual([21, 22]);
  expect(await ask({ tail: 2, before: at(21) })).toEqual([11, 12, -15]);
  // The oldest entry of the previous page, whether a line or an exit, is not sent again.
  expect(await ask({ tail: 2, before: at(15) })).toEqual([11, 12]);
  expect(await ask({ tail: 2, before: at(11) })).toEqual([1, 2, -5]);
  expect(await ask({ tail: 2, before: at(1) })).toEqual([]);
  expect(await ask({ before: at(12), ends: undefined })).toEqual([1, 2, 11]);
  expect(await ask({ tail: 0 })).toEqual([]);
});

test('reads a single run of a process, including its exit', async () => {
  expect(await ask({ attempt: 0 })).toEqual([21, 22]);
  expect(await ask({ attempt: 1 })).toEqual([11, 12, -15]);
  expect(await ask({ attempt: 2 })).toEqual([1, 2, -5]);
  expect(await ask({ attempt: 1, before: at(12) })).toEqual([11]);
  expect(await ask({ attempt: 3 })).toMatchObject([
    {
      instance: 'site-0',
      reason: expect.stringContaining('h1 has records of only 3 attempts to run site-0'),
    },
  ]);
  // A host that has no recorded runs yet returns all lines.
  const young = { ...runtime, runs: () => [] };
  expect(await ask({ attempt: 0 }, { runtime: young })).toEqual([1, 2, 11, 12, 21, 22]);
});

test('reads the logs of a removed container while it has no replacement', async () => {
  const reason = 'IMAGE_UNAVAILABLE: image x is unavailable';
  node.setInstances('h1', [{ instance: 'site-0', containerId: '', state: 'failed', reason }]);
  expect(await ask({ attempt: 1 })).toEqual([11, 12, -15]);
});

test('returns lines as bytes instead of text', async () => {
  const given = { service: 'site', attempt: 0, timestamps: true };
  const answer = await runOperation(logsOperations, 'service/logs', given, { node, runtime });
  const [, first] = (answer as { messages: { bytes: string }[] }).messages;
  expect(Buffer.from(first?.bytes ?? '', 'base64').toString()).toBe(`${at(21)} line 21\n`);
});

test('requests lines from other hosts, and reports hosts whose release is too old', async () => {
  node.setInstances('h1', []);
  node.setInstances('h2', [{ instance: 'site-0' }]);
  const asked: unknown[] = [];
  const remote: RunOptions['remote'] = (_, { params }) => {
    asked.push(params);
    const reason = 'instance logs knows no parameter text';
    return Promise.reject(new ClusterError('USAGE', { reason, command: 'logs' }));
  };
  expect(await ask({ before: '1h', tail: 3 }, { remote })).toMatchObject([
    { host: 'h2', reason: expect.stringContaining('upgrade that host') },
  ]);
  expect(asked).toEqual([
    {
      instance: 'site-0',
      follow: false,
      timestamps: false,
      tail: 3,
      text: true,
      ends: true,
      before: expect.stringMatching(/^\d{4}-.*Z$/),
    },
  ]);
  await expect(ask({ follow: true, before: '1h' })).rejects.toMatchObject({ code: 'INVALID' });
  await expect(ask({ follow: true, attempt: 1 })).rejects.toMatchObject({ code: 'INVALID' });
});

test("resumes after the client's newest line, even if the container was recreated", async () => {
  const since: unknown[] = [];
  const known = [...runs];
  const later: RunOptions['runtime'] = {
    ...runtime,
    runs: () => known,
    startedAt: () => Promise.resolve(at(20)),
    // The engine has only the current container, and repeats the lines at exactly the `since` time.
    lines: async function* (_, options) {
      since.push(options.since);
      yield* [line(21), line(22), line(23)].filter((one) => one.at >= (options.since ?? ''));
      known.splice(2, 1, run(20, 25));
    },
  };
  const asked = { follow: true, tail: 100, after: { 'h1/site-0': at(11), 'h2/site-0': at(1) } };
  expect(await ask(asked, { runtime: later })).toEqual([12, -15, 21, 22, 23, -25]);
  expect(since).toEqual([at(22)]);
  // A gap is reported with the timestamp of the line that follows it.
  known.splice(2, 1, run(20, null));
  expect(await ask({ ...asked, tail: 1 }, { runtime: later })).toEqual([22, -15, 22, 23, -25]);
  expect(await ask({ after: at(12), before: at(22) })).toEqual([-15, 21]);
  expect(await ask({ after: { 'h1/site-0': at(21) } })).toEqual([22]);
});

test('follows logs across process exits without repeating lines', async () => {
  const text = 'apiVersion: trellis/v1\nservices: { site: { role: web, image: x } }\n';
  await runOperation(applyOperations, 'desired/apply', { text }, { node });
  node.setInstances('h1', [{ instance: 'site-0' }]);
  const known = [run(0, 5), run(10, null)];
  const log = [line(2), line(11)];
  let end = (): void => undefined;
  let startedAt = at(10);
  const since: unknown[] = [];
  const live: RunOptions['runtime'] = {
    runs: () => known,
    startedAt: () => Promise.resolve(startedAt),
    // An engine may leave the last lines of an exiting process out of the followed stream.
    lines: async function* (_, options) {
      since.push(options.since ?? options.tail);
      yield* log.filter(
        ({ at: time, text: reported }) => time >= (options.since ?? '') && reported !== 'bye',
      );
      await new Promise<void>((resolve) => (end = resolve));
    },
    pastLines: (_, { after, before }) =>
      Promise.resolve(log.filter((one) => one.at > (after ?? '') && one.at < (before ?? '~'))),
  };
  const sent: (OutputText | OutputEnd)[] = [];
  const io = {
    send: (one: unknown) => Promise.resolve(void sent.push(one as OutputText)),
    input: (async function* () {})(),
  };
  const given = { service: 'site', follow: true, tail: 9, text: true, ends: true };
  const following = runOperation(logsOperations, 'service/logs', given, {
    node,
    runtime: live,
    io,
  });
  await eventually(() => sent.length === 4, { withinMs: 5_000 });
  end();
  await eventually(() => since.length === 1, { withinMs: 5_000 });
  // The engine reports the exit after the last line, and the next start after the first line.
  known.splice(1, 1, run(10, 15), run(20, null));
  startedAt = at(20);
  log.push({ ...line(14), text: 'bye' }, line(19));
  await eventually(() => sent.length === 7, { withinMs: 5_000 });
  log.push({ ...line(24), text: 'bye' });
  await runOperation(serviceOperations, 'service/stop', { service: 'site' }, { node });
  known.splice(2, 1, run(20, 25));
  end();
  await following;
  const times = sent
    .slice(1)
    .map((one) => Number(one.at.slice(17, 19)) * ('ended' in one ? -1 : 1));
  expect(times).toEqual([2, -5, 11, 14, -15, 19, 24, -25]);
  expect(since).toEqual([9, at(15)]);
});

test('accepts an instance name from ps in place of a service name', async () => {
  node.setInstances('h1', [{ instance: 'site-0' }, { instance: 'site-1' }]);
  const asked = { service: 'site-1', text: true };
  const data = await runOperation(logsOperations, 'service/logs', asked, { node, runtime });
  expect((data as { messages: unknown[] }).messages[0]).toEqual({ instances: ['site-1'] });
  const unknown = runOperation(logsOperations, 'service/logs', { service: 'site-7' }, { node });
  await expect(unknown).rejects.toThrow('no service named site-7');
});
