/** Tests the log feed with streaming output, dropped connections and paging through older lines. */
import { expect, test } from 'vitest';
import { LogFeed } from '../../../daemon/ui/log/feed.ts';
import type { LogSource, MissingOutput } from '../../../daemon/ui/log/feed.ts';
import { pageOf, sourceKey } from '../../../daemon/ui/log/rows.ts';
import type { LogRow } from '../../../daemon/ui/log/rows.ts';
import { rowsMax } from '../../../daemon/ui/log/window.ts';
import { eventually } from '../../await.ts';
import { findFurther } from '../../../daemon/ui/log/find.ts';

const beginMs = Date.parse('2026-12-20T14:00:00Z');
const atOf = (ms: number): string => `${new Date(beginMs + ms).toISOString().slice(0, 23)}000000Z`;

/** A fake log source that stores all output and returns up to `tail` lines per instance on each page. */
class FakeLogs implements LogSource {
  readonly rows: LogRow[] = [];
  readonly tail = 300;
  nowMs = 0;
  isBroken = false;
  /** If true, streams fail immediately after they open. */
  isRefusing = false;
  /** If set, page requests wait for this promise. */
  delay: Promise<void> | null = null;
  pages = 0;
  missing: readonly MissingOutput[] = [];
  #readers = new Set<{ push: (row: LogRow) => void; fail: (error: Error) => void }>();

  say(count: number, { instance = 'mail-0', everyMs = 1 } = {}): void {
    for (let i = 0; i < count; i++) {
      const text = `line ${this.rows.length}`;
      const row: LogRow = { host: 'h1', instance, stream: 'stdout', at: atOf(this.nowMs), text };
      this.nowMs += everyMs;
      this.rows.push(row);
      for (const reader of this.#readers) reader.push(row);
    }
  }

  break(): void {
    this.isBroken = true;
    for (const reader of this.#readers) reader.fail(new Error('gone'));
  }

  readonly past: LogSource['past'] = async ({ before = '~', after = '' }, signal) => {
    this.pages++;
    await this.delay;
    signal.throwIfAborted();
    if (this.isBroken) throw new Error('gone');
    const until = before.replace(/(\.\d{3})Z/, '$1000000Z');
    const asked = this.rows.filter(({ at }) => at > after && at < until);
    const places = Map.groupBy(asked, sourceKey);
    const rows = [...places.values()].flatMap((ofPlace) => ofPlace.slice(-this.tail));
    return { ...pageOf(rows, this.tail), missing: this.missing };
  };

  readonly follow: NonNullable<LogSource['follow']> = async (
    after,
    { onBegin, onRow, onGap },
    signal,
  ) => {
    if (this.isBroken) throw new Error('gone');
    onBegin();
    if (this.isRefusing) throw new Error('refused');
    const news = this.rows.filter((row) => row.at > (after.get(sourceKey(row)) ?? ''));
    const newest = news.slice(-this.tail);
    if (newest.length < news.length) onGap(newest[0]?.at ?? '');
    for (const row of newest) onRow(row);
    await new Promise<void>((resolve, reject) => {
      const reader = { push: onRow, fail: reject };
      this.#readers.add(reader);
      signal.addEventListener('abort', () => {
        this.#readers.delete(reader);
        resolve();
      });
    }).finally(() => this.#readers.clear());
  };
}

function feedOf(
  logs: FakeLogs,
  at: string | null = null,
): { feed: LogFeed; draws: () => number; waits: readonly number[] } {
  let draws = 0;
  const waits: number[] = [];
  const feed = new LogFeed(
    {
      source: logs,
      onDraw: (draw) =>
        void setImmediate(() => {
          draws++;
          draw();
        }),
      wait: (ms) => {
        waits.push(ms);
        return new Promise((resolve) => void setImmediate(resolve));
      },
      nowMs: () => beginMs + logs.nowMs,
      wordsOf: (error) => (error instanceof Error ? error.message : null),
    },
    at,
  );
  return { feed, draws: () => draws, waits };
}

/** Returns the numbers of the loaded lines. */
function shown(feed: LogFeed): readonly number[] {
  return feed.blocks
    .peek()
    .flatMap(({ rows }) => rows)
    .map((row) => Number('text' in row ? row.text.slice(5) : -1));
}

function from(first: number, end: number): readonly number[] {
  return Array.from({ length: end - first }, (_, i) => first + i);
}

const soon = { withinMs: 5_000, everyMs: 1 };
/** How long a stream must stay open before the feed considers it healthy. */
const beginWaitMs = 3_000;

test('opens at the newest lines, follows new ones and loads older ones without gaps', async () => {
  const logs = new FakeLogs();
  logs.say(1_000);
  const { feed } = feedOf(logs);
  await feed.start();
  await eventually(() => feed.state.peek() === 'live' && shown(feed).length === 300, soon);
  expect(shown(feed)).toEqual(from(700, 1_000));
  logs.say(5);
  await eventually(() => shown(feed).length === 305, soon);
  await feed.older();
  expect(shown(feed)).toEqual(from(400, 1_005));
  await feed.older();
  await feed.older();
  expect(shown(feed)).toEqual(from(0, 1_005));
  expect(feed.hasOlder.peek()).toBe(false);
  feed.stop();
});

test('neither loses nor duplicates lines across repeated disconnects', async () => {
  const logs = new FakeLogs();
  logs.say(20);
  const { feed } = feedOf(logs);
  await feed.start();
  for (let round = 0; round < 10; round++) {
    await eventually(() => feed.state.peek() === 'live' && feed.problem.peek() === null, soon);
    logs.say(7);
    logs.say(3, { instance: 'mail-1' });
    logs.break();
    await eventually(() => feed.problem.peek() === 'gone', soon);
    logs.say(5, { instance: round % 2 === 0 ? 'mail-0' : 'mail-1' });
    logs.isBroken = false;
  }
  await eventually(() => shown(feed).length >= 170, soon);
  expect(shown(feed)).toEqual(from(0, 170));
  feed.stop();
});

test('leaves no hidden gap when more than a page of lines was written during a disconnect', async () => {
  const logs = new FakeLogs();
  logs.say(400);
  const { feed } = feedOf(logs);
  await feed.start();
  const disconnectFor = async (count: number): Promise<void> => {
    await eventually(() => feed.state.peek() === 'live' && feed.problem.peek() === null, soon);
    logs.break();
    await eventually(() => feed.problem.peek() === 'gone', soon);
    logs.say(count);
    logs.isBroken = false;
  };
  await disconnectFor(1_000);
  await eventually(() => shown(feed).at(-1) === 1_399, soon);
  expect(shown(feed)).toEqual(from(1_100, 1_400));
  await feed.older();
  expect(shown(feed)).toEqual(from(800, 1_400));
  // If the user is reading the loaded lines, they are kept.
  feed.stay();
  await disconnectFor(1_000);
  await eventually(() => feed.state.peek() === 'past', soon);
  expect(shown(feed)).toEqual(from(800, 1_400));
  feed.stop();
});

test('renders a flood of lines in few frames and limits how many it keeps', async () => {
  const logs = new FakeLogs();
  const { feed, draws } = feedOf(logs);
  await feed.start();
  await eventually(() => feed.state.peek() === 'live', soon);
  for (let second = 0; second < 4; second++) logs.say(10_000);
  await eventually(() => shown(feed).at(-1) === 39_999, soon);
  const lines = shown(feed);
  expect(lines).toEqual(from(40_000 - lines.length, 40_000));
  expect(lines.length).toBeLessThan(rowsMax / 5);
  expect(draws()).toBeLessThan(5);
  // More lines are kept once the flood is over.
  for (let i = 0; i < 100; i++) {
    const last = logs.rows.length - 1;
    await eventually(() => shown(feed).at(-1) === last, soon);
    logs.say(100);
  }
  await eventually(() => shown(feed).at(-1) === 49_999, soon);
  expect(shown(feed).length).toBeGreaterThanOrEqual(rowsMax);
  expect(shown(feed).length).toBeLessThanOrEqual(rowsMax + 100);
  expect(feed.hasOlder.peek()).toBe(true);
  feed.stop();
});

test('discards an older page that no longer adjoins the loaded lines', async () => {
  const logs = new FakeLogs();
  logs.say(1_000);
  const { feed } = feedOf(logs);
  await feed.start();
  await eventually(() => feed.state.peek() === 'live', soon);
  const late = Promise.withResolvers<void>();
  logs.delay = late.promise;
  const turning = feed.older();
  logs.say(2_000);
  await eventually(() => shown(feed).at(-1) === 2_999, soon);
  late.resolve();
  await turning;
  const [first = 0] = shown(feed);
  expect(first).toBeGreaterThan(2_000);
  expect(shown(feed)).toEqual(from(first, 3_000));
  feed.stop();
});

test('skips to the newest lines when it cannot keep up', async () => {
  const logs = new FakeLogs();
  const { feed } = feedOf(logs);
  await feed.start();
  await eventually(() => feed.state.peek() === 'live', soon);
  logs.say(1_000);
  logs.nowMs += 60_000;
  await eventually(() => logs.pages === 2 && feed.state.peek() === 'live', soon);
  expect(shown(feed)).toEqual(from(700, 1_000));
  logs.say(1);
  await eventually(() => shown(feed).at(-1) === 1_000, soon);
  feed.stop();
});

test('keeps older lines in place while new ones arrive, and can return to the end', async () => {
  const logs = new FakeLogs();
  logs.say(400);
  const { feed } = feedOf(logs);
  await feed.start();
  await eventually(() => feed.state.peek() === 'live', soon);
  feed.stay();
  logs.say(2);
  await eventually(() => feed.unseen.peek() === 2, soon);
  logs.say(8_000);
  await eventually(() => feed.state.peek() === 'past', soon);
  // The previously loaded lines are still there.
  expect(shown(feed).slice(0, 302)).toEqual(from(100, 402));
  const last = shown(feed).at(-1) ?? 0;
  await feed.newer();
  expect(shown(feed)).toContain(last + 1);
  expect(shown(feed)).toEqual(from(shown(feed)[0] ?? 0, (shown(feed).at(-1) ?? 0) + 1));
  await feed.toEnd();
  expect(shown(feed).at(-1)).toBe(8_401);
  expect(feed.unseen.peek()).toBe(0);
  logs.say(1);
  await eventually(() => shown(feed).at(-1) === 8_402, soon);
  feed.stop();
});

test('opens around a linked line and pages forward to the present', async () => {
  const logs = new FakeLogs();
  logs.say(2_000, { everyMs: 1_000 });
  const { feed } = feedOf(logs, atOf(1_000_000));
  await feed.start();
  expect(feed.state.peek()).toBe('past');
  expect(shown(feed)).toEqual(from(701, 1_060));
  for (let i = 0; i < 40 && feed.state.peek() === 'past'; i++) await feed.newer();
  expect(shown(feed)).toEqual(from(701, 2_000));
  logs.say(1);
  await eventually(() => shown(feed).at(-1) === 2_000, soon);
  feed.stop();
});

test('searches back to the first line without rendering every page, and then searches forward', async () => {
  const logs = new FakeLogs();
  logs.say(20_000);
  const { feed } = feedOf(logs);
  await feed.start();
  await eventually(() => feed.state.peek() === 'live', soon);
  let drawn = 0;
  const ending = feed.blocks.subscribe(() => {
    drawn++;
  });
  const looked: number[] = [];
  const { signal } = new AbortController();
  const search = { isUp: true, onPage: (rows: number) => void looked.push(rows), signal };
  const first = await findFurther(feed, { ...search, text: 'Line 7', from: null, isUp: false });
  expect(first).toBeNull();
  const found = await findFurther(feed, {
    ...search,
    text: 'line 12',
    from: feed.blocks.peek()[0]?.rows[0] ?? null,
  });
  expect(found).toMatchObject({ text: 'line 12999' });
  const sole = await findFurther(feed, { ...search, text: 'line 00', from: null });
  expect(sole).toBeNull();
  expect(looked.reduce((sum, rows) => sum + rows)).toBeGreaterThan(18_000);
  expect(drawn).toBeLessThan(4);
  // The user can page in both directions from the match.
  expect([feed.state.peek(), feed.isFollowing.peek(), feed.hasOlder.peek()]).toEqual([
    'past',
    false,
    true,
  ]);
  const next = await findFurther(feed, { ...search, text: 'line 13999', from: found, isUp: false });
  expect(next).toMatchObject({ text: 'line 13999' });
  ending();
  feed.stop();
});

test('returns no match and no error when a search is canceled', async () => {
  const logs = new FakeLogs();
  logs.say(20_000);
  const { feed } = feedOf(logs);
  await feed.start();
  const before = shown(feed);
  const ending = new AbortController();
  const onPage = (): void => ending.abort();
  const search = { text: 'line 0 ', from: null, isUp: true, onPage, signal: ending.signal };
  expect(await findFurther(feed, search)).toBeNull();
  expect([shown(feed), feed.pageError.peek(), feed.isLoadingPage.peek()]).toEqual([
    before,
    null,
    false,
  ]);
  feed.stop();
});

test('reports why the log is unavailable, and opens it after recovery', async () => {
  const logs = new FakeLogs();
  logs.say(3);
  logs.isBroken = true;
  const { feed } = feedOf(logs);
  void feed.start();
  await eventually(() => feed.problem.peek() === 'gone', soon);
  expect(feed.state.peek()).toBe('opening');
  logs.isBroken = false;
  await eventually(() => shown(feed).length === 3 && feed.problem.peek() === null, soon);
  feed.stop();
});

test('backs off when every stream fails right after opening', async () => {
  const logs = new FakeLogs();
  logs.say(3);
  logs.isRefusing = true;
  const { feed, waits } = feedOf(logs);
  await feed.start();
  const pauses = (): readonly number[] => waits.filter((ms) => ms !== beginWaitMs);
  await eventually(() => pauses().length >= 5, soon);
  expect(pauses().slice(0, 5)).toEqual([250, 1_000, 2_000, 5_000, 5_000]);
  expect(feed.problem.peek()).toBe('refused');
  logs.isRefusing = false;
  await eventually(() => feed.problem.peek() === null, soon);
  feed.stop();
});

test('resumes an interrupted jump to the newest lines, and reports a failure', async () => {
  const logs = new FakeLogs();
  logs.say(400);
  const { feed } = feedOf(logs, atOf(10));
  await feed.start();
  expect(feed.state.peek()).toBe('past');
  const late = Promise.withResolvers<void>();
  logs.delay = late.promise;
  const going = feed.toEnd();
  feed.stop();
  late.resolve();
  await going;
  expect(feed.state.peek()).toBe('past');
  logs.isBroken = true;
  await feed.start();
  expect([feed.pageError.peek(), feed.isFollowing.peek()]).toEqual(['gone', false]);
  logs.isBroken = false;
  await feed.toEnd();
  expect([feed.state.peek(), shown(feed).at(-1)]).toEqual(['live', 399]);
  feed.stop();
});

test('stops reporting a log as unavailable when its lines arrive, or when a retry succeeds', async () => {
  const logs = new FakeLogs();
  logs.missing = ['mail-0', 'mail-1'].map((instance) => ({ instance, host: 'h1', reason: 'gone' }));
  const { feed } = feedOf(logs);
  await feed.start();
  expect(feed.missing.peek()).toHaveLength(2);
  logs.say(1);
  expect(feed.missing.peek()).toMatchObject([{ instance: 'mail-1' }]);
  logs.missing = [];
  await feed.retry();
  expect([feed.missing.peek(), feed.state.peek(), shown(feed)]).toEqual([[], 'live', [0]]);
  feed.stop();
});
