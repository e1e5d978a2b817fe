/** Tests reading timestamped lines from container logs, and keeping the logs of earlier runs. */
import { mkdtempSync, readdirSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { parseTime } from '../../../daemon/operations/time-param.ts';
import type { OutputLine } from '../../../plugins/container-runtime.ts';
import { newestLines } from '../../../plugins/docker/logs/instance-output.ts';
import { lineBytesMax, readLines } from '../../../plugins/docker/logs/output-lines.ts';
import type { LogPiece, ReadLine } from '../../../plugins/docker/logs/output-lines.ts';
import {
  RunHistory,
  keptBytesMax,
  keptLinesMax,
  withEnd,
  withFound,
  withStart,
  type Runs,
} from '../../../plugins/docker/status/run-history.ts';
import { parseTimestamp, timestampFromMs } from '../../../daemon/base/timestamps.ts';
import { Timers } from '../../../plugins/timers.ts';
import { systemClock } from '../../../daemon/base/clock.ts';

/** Returns a timestamp at second `s` and the given nanoseconds of a fixed minute. */
const at = (s: number, nano = 0): string =>
  `2026-12-20T14:02:${String(s).padStart(2, '0')}.${String(nano).padStart(9, '0')}Z`;
const signal = new AbortController().signal;

async function all<T>(source: AsyncIterable<T>): Promise<T[]> {
  const out: T[] = [];
  for await (const one of source) out.push(one);
  return out;
}

async function* pieces(list: readonly LogPiece[]): AsyncGenerator<LogPiece> {
  yield* list;
}

/** Returns one log entry as a frame that is split into two chunks. */
function frame(text: string | Buffer, stream: LogPiece['stream'] = 'stdout'): LogPiece[] {
  const bytes = Buffer.from(text);
  const cut = Math.floor(bytes.length / 3);
  return [
    { stream, bytes: bytes.subarray(0, cut), isFirst: true },
    { stream, bytes: bytes.subarray(cut), isFirst: false },
  ];
}

test('parses many time formats into timestamps that sort as text', () => {
  expect(parseTimestamp('2026-12-20T14:02:11.034123456Z')).toBe(at(11, 34_123_456));
  expect(parseTimestamp('2026-12-20 14:02:11Z')).toBe(at(11));
  expect(parseTimestamp('2026-12-20T15:02:11.5+01:00')).toBe(at(11, 500_000_000));
  const nowMs = Date.parse(at(30));
  expect(timestampFromMs(nowMs)).toBe(at(30));
  expect(parseTime('14:02:11.034', nowMs)).toBe(at(11, 34_000_000));
  expect(parseTime('14:05', nowMs)).toBe('2026-12-19T14:05:00.000000000Z');
  expect([parseTime('19', nowMs), parseTime('19s', nowMs)]).toEqual([at(11), at(11)]);
  for (const text of [
    '',
    'noon',
    '25:00',
    '2026-13-01T00:00:00Z',
    '2026-02-30',
    '2026-02-30T10:00Z',
    '1797865632',
    '99999999d',
  ])
    expect([text, parseTime(text, nowMs)]).toEqual([text, null]);
});

test("gives each line its entry's timestamp, regardless of chunking and line endings", async () => {
  const long = 'a'.repeat(16_384);
  const lines = await all(
    readLines(
      pieces([
        ...frame(`${at(1)} one\r\n`),
        ...frame(`${at(2)} ${long}`),
        ...frame(`${at(3)} wrong: \u001b[31mred\u001b[0m\n`, 'stderr'),
        // The continuation of a long line has the timestamp of its first part.
        ...frame(`${at(2)} b\n`),
        // The process exited without a trailing newline and was restarted.
        ...frame(`${at(4)} bye`),
        ...frame(Buffer.concat([Buffer.from(`${at(5)} `), Buffer.from([0xff, 0x0a])])),
        ...frame(`${at(6)} \n`),
        ...frame(`${at(7)} last`),
      ]),
    ),
  );
  expect(lines.map(({ at: time, text, entries }) => [time, text, entries])).toEqual([
    [at(1), 'one', 1],
    [at(3), 'wrong: \u001b[31mred\u001b[0m', 1],
    [at(2), `${long}b`, 2],
    [at(4), 'bye', 1],
    [at(5), '\ufffd', 1],
    [at(6), '', 1],
    [at(7), 'last', 1],
  ]);
});

test('reads unframed terminal output, and truncates an overlong line at a character boundary', async () => {
  const bytes = Buffer.from(`${at(1)} one\r\n${at(2)} ${'x'.repeat(16_384)}${at(2)} y\r\n`);
  const cut = [bytes.subarray(0, 10), bytes.subarray(10, 40), bytes.subarray(40)];
  const lines = await all(readLines(pieces(cut.map((one) => ({ stream: 'stdout', bytes: one })))));
  expect(lines.map(({ text }) => text)).toEqual(['one', `${'x'.repeat(16_384)}y`]);
  const endless = `x${'ü'.repeat(lineBytesMax)}`;
  const [line] = await all(readLines(pieces(frame(`${at(1)} ${endless}\n`))));
  expect(line).toMatchObject({ leftOutBytes: lineBytesMax + 1 });
  expect(line?.text).toBe(`x${'ü'.repeat(lineBytesMax / 2 - 1)}…`);
});

/** Creates a log with one line per second that records how many entries each read requested. */
function logOf(count: number): {
  asked: (number | undefined)[];
  read: (tail: number | undefined) => AsyncIterable<ReadLine>;
} {
  const asked: (number | undefined)[] = [];
  return {
    asked,
    read: async function* (tail) {
      asked.push(tail);
      const first = tail === undefined ? 0 : Math.max(0, count - tail);
      for (let i = first; i < count; i++)
        yield { stream: 'stdout', at: timestampFromMs(i * 1_000), text: String(i), entries: 1 };
    },
  };
}

const outputAt = (s: number): OutputLine => ({
  stream: 'stdout',
  at: timestampFromMs(s * 1_000),
  text: String(s),
});

test('reads lines before a given time from the end of the log, and continues into previous containers', async () => {
  const { asked, read } = logOf(20_000);
  const kept = [0, 1].map((i): OutputLine => ({
    stream: 'stdout',
    at: `1969-0${i}`,
    text: `k${i}`,
  }));
  const sources = { read, former: () => kept };
  const ask = async (before: number | null, tail: number, after: number | null = null) => {
    const moment = (i: number | null): string | null =>
      i === null ? null : timestampFromMs(i * 1_000);
    const span = { before: moment(before), after: moment(after), tail, signal };
    const lines = await newestLines(sources, span);
    return [lines.length, lines[0]?.text, lines.at(-1)?.text];
  };
  expect(await ask(null, 200)).toEqual([200, '19800', '19999']);
  expect(await ask(19_800, 200)).toEqual([200, '19600', '19799']);
  expect(asked).toEqual([1_000, 1_000]);
  expect(await ask(5_000, 200)).toEqual([200, '4800', '4999']);
  expect(asked.slice(2)).toEqual([1_000, 8_000, 64_000]);
  expect(await ask(3, 200)).toEqual([5, 'k0', '2']);
  expect(await ask(null, 5, 19_997)).toEqual([2, '19998', '19999']);
  expect(await ask(null, 0)).toEqual([0, undefined, undefined]);
  // The container's lines were already saved, but the container has not been removed yet.
  const twice = { read, former: () => [...kept, outputAt(0)] };
  const span = { before: timestampFromMs(3_000), after: null, tail: 200, signal };
  expect((await newestLines(twice, span)).map(({ text }) => text)).toEqual([
    'k0',
    'k1',
    '0',
    '1',
    '2',
  ]);
  // After a short disconnect, only a few entries are read even if the client asks for many.
  expect(await ask(null, 100_000, 19_500)).toEqual([499, '19501', '19999']);
  expect(asked.at(-1)).toBe(1_000);
});

test('tracks the runs of a container whether or not the daemon saw their events', () => {
  const end = { exitCode: 1, text: 'exit code 1' };
  let runs: Runs = withStart([], at(1));
  runs = withEnd(runs, { at: at(5), ...end });
  expect(runs).toEqual([{ startedAt: at(1), endedAt: at(5), ...end }]);
  // The engine's record and a late event describe the same run with slightly different times.
  expect(withFound(runs, { startedAt: at(1, 9), end: { at: at(4, 999), ...end } })).toBe(runs);
  expect(withStart(runs, at(1, 9))).toBe(runs);
  runs = withStart(runs, at(6));
  expect(withFound(runs, { startedAt: at(6, 5), end: { at: at(5), ...end } })).toBe(runs);
  // While the daemon was down, the container exited and started again.
  const later = withFound(runs, { startedAt: at(30), end: { at: at(20), ...end } });
  expect(later.slice(1)).toMatchObject([
    { startedAt: at(6), endedAt: at(20), exitCode: null },
    { startedAt: at(30), endedAt: null },
  ]);
  // The container exited and was not restarted.
  const over = withFound(later, { startedAt: at(30, 1), end: { at: at(40), ...end } });
  expect(over.at(-1)).toEqual({ startedAt: at(30), endedAt: at(40), ...end });
  // An outdated response from the engine is ignored.
  expect(withFound(over, { startedAt: at(30, 1), end: { at: at(20), ...end } })).toBe(over);
  // A new start ends a previous run whose exit was never seen.
  expect(withStart(runs, at(50)).slice(1)).toMatchObject([
    { startedAt: at(6), endedAt: at(50), exitCode: null },
    { startedAt: at(50), endedAt: null },
  ]);
  let many: Runs = [];
  for (let s = 0; s < 50; s++) many = withEnd(withStart(many, at(s, 1)), { at: at(s, 2), ...end });
  expect([many.length, many.at(-1)?.endedAt]).toEqual([20, at(49, 2)]);
});

let dir: string;
beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), 'trellis-past-'));
});
afterEach(() => rmSync(dir, { recursive: true, force: true }));

function pastOf(
  output: Readonly<Record<string, readonly string[]>>,
  warned: string[] = [],
): RunHistory {
  const say = (event: string): void => void warned.push(event);
  return new RunHistory({
    dir: join(dir, 'past'),
    context: {
      timers: new Timers(systemClock),
      clock: { monotonicMs: () => 0, wallMs: () => 0 },
      log: { debug: say, info: say, warn: say, error: say },
    },
    howOf: (id, exitCode) => ({ text: `${id} ${exitCode}`, isOwn: true }),
    read: async function* (id) {
      const lines = output[id];
      if (lines === undefined) throw new Error('no such container');
      const second = Object.keys(output).indexOf(id);
      for (const [i, text] of lines.entries()) yield { stream: 'stdout', at: at(second, i), text };
    },
  });
}

test('keeps a limited amount of logs from previous containers, and removes them with the instance', async () => {
  const warned: string[] = [];
  const big = Array.from({ length: 10 }, (_, i) => `${i}${'x'.repeat(keptBytesMax / 8)}`);
  const many = Array.from({ length: 2 * keptLinesMax }, (_, i) => String(i));
  const past = pastOf({ a: ['first'], b: ['second'], big, many }, warned);
  const labels = { 'trellis.instance': 'site-0', exitCode: '3' };
  past.onEvent({ action: 'start', id: 'a', labels, at: at(1) });
  past.onEvent({ action: 'die', id: 'a', labels, at: at(2) });
  await past.keep('site-0', 'a');
  await past.keep('site-0', 'b');
  // The engine failed to remove the container, so its logs are saved a second time.
  await past.keep('site-0', 'b');
  await past.keep('site-0', 'gone');
  expect(warned).toEqual(['docker.output-not-kept']);
  await past.written();
  const again = pastOf({ many });
  const texts = (): string[] => again.lines('site-0').map(({ text }) => text);
  expect(texts()).toEqual(['first', 'second']);
  expect(again.runs('site-0')).toEqual([
    { startedAt: at(1), endedAt: at(2), exitCode: 3, text: 'a 3', isOwn: true },
  ]);
  // Simulate a temporary file left by a daemon crash.
  writeFileSync(join(dir, 'past/site-0/lines.json.tmp'), '{"v":1,"li');
  await past.keep('site-0', 'big');
  expect(readdirSync(join(dir, 'past/site-0'))).toEqual(['lines.json', 'runs.json']);
  expect(texts().map((text) => text[0])).toEqual(['3', '4', '5', '6', '7', '8', '9']);
  await past.keep('site-0', 'many');
  expect([texts().length, texts()[0]]).toEqual([keptLinesMax, String(keptLinesMax)]);
  expect(statSync(join(dir, 'past/site-0/lines.json')).mode & 0o777).toBe(0o600);
  await past.keep('site-1', 'a');
  writeFileSync(join(dir, 'past/site-1/runs.json'), '{"v":2,"runs":[null]}');
  expect(pastOf({}).runs('site-1')).toEqual([]);
  await past.keepOnly((instance) => instance === 'site-1');
  expect(readdirSync(join(dir, 'past'))).toEqual(['site-1']);
  expect([past.runs('site-0'), past.lines('site-0'), past.runs('../x')]).toEqual([[], [], []]);
});
