/** Tests how the activity list loads, groups, filters and formats its entries. */
import { expect, test } from 'vitest';
import type { EventRow } from '../../../daemon/answers/overview.ts';
import type { HistoryChange, HistoryRow } from '../../../daemon/answers/history.ts';
import { ActivityFeed } from '../../../daemon/ui/activity/activity-feed.ts';
import type {
  ActivityQuery,
  ActivityEntry,
  ActivityPage,
} from '../../../daemon/ui/activity/entry.ts';
import {
  groupByMinute,
  matchesFilter,
  recentActivity,
} from '../../../daemon/ui/activity/minutes.ts';
import type { ActivityFilter } from '../../../daemon/ui/activity/minutes.ts';
import { formatChanges } from '../../../daemon/ui/parts/format-changes.ts';

const beginMs = Date.parse('2026-12-20T14:00:00Z');
const entry = (s: number, text: string, more: Partial<ActivityEntry> = {}): ActivityEntry => ({
  at: new Date(beginMs + s * 1_000).toISOString(),
  what: 'event',
  host: 'h1',
  severity: 'info',
  text,
  edit: null,
  ...more,
});

/** Returns a fake of `cluster/moment` that serves the given entries, newest first. */
function logOf(all: ActivityEntry[]): (asked: ActivityQuery) => Promise<ActivityPage> {
  return ({ at, spanMs = 0, max = 1_000 }) => {
    const [until, fromMs] = [Date.parse(at), Date.parse(at) - spanMs];
    const found = all
      .filter((row) => Date.parse(row.at) >= fromMs && Date.parse(row.at) < until)
      .toSorted((a, b) => Date.parse(b.at) - Date.parse(a.at));
    const rows = found.slice(0, max);
    const from = new Date(fromMs).toISOString();
    return Promise.resolve({
      from,
      until: at,
      rows,
      leftOut: found.length - rows.length,
      unheard: [],
    });
  };
}

test('loads older entries across busy hours and quiet months, and adds new ones', async () => {
  const dayS = 86_400;
  const busy = Array.from({ length: 700 }, (_, i) => entry(-i, `busy ${i}`));
  const quiet = [30, 90, 200].map((days) => entry(-days * dayS, `${days} days ago`));
  const all = [...busy, ...quiet];
  let nowMs = beginMs + 500;
  const feed = new ActivityFeed({ load: logOf(all), nowMs: () => nowMs, until: null });
  const { signal } = new AbortController();
  await feed.older(signal);
  expect(feed.rows.peek()).toEqual(busy.slice(0, 300));
  for (let i = 0; i < 20 && feed.hasOlder.peek(); i++) await feed.older(signal);
  expect(feed.hasOlder.peek()).toBe(false);
  expect(feed.rows.peek()).toEqual(all);
  all.push(entry(5, 'news'));
  nowMs += 6_000;
  await feed.newer(signal);
  await feed.newer(signal);
  expect(
    feed.rows
      .peek()
      .slice(0, 2)
      .map(({ text }) => text),
  ).toEqual(['news', 'busy 0']);
  expect(feed.rows.peek()).toHaveLength(704);
});

test('adds new entries to an empty list', async () => {
  const all: ActivityEntry[] = [];
  let nowMs = beginMs;
  const feed = new ActivityFeed({ load: logOf(all), nowMs: () => nowMs, until: null });
  const { signal } = new AbortController();
  while (feed.hasOlder.peek()) await feed.older(signal);
  all.push(entry(5, 'news'));
  nowMs += 6_000;
  await feed.newer(signal);
  expect(feed.rows.peek().map(({ text }) => text)).toEqual(['news']);
});

test('groups entries by minute, merges duplicates, separates routine events and counts repeats', () => {
  const rows = [
    entry(200, 'host h4 is dead', { host: 'h2' }),
    entry(199, 'host h4 is dead', { host: 'h3' }),
    entry(198, 'rules for 0 ports replaced', { kind: 'names.changed' }),
    ...[190, 150, 100, 50, 10].map((s) => entry(s, 'mail-0 ended: exit code 1', { what: 'end' })),
    entry(5, 'apply', { what: 'edit', hash: 'e1', host: null }),
    entry(4, 'apply', { what: 'edit', hash: 'e2', host: null }),
  ];
  const told = groupByMinute(rows).map(({ at, told: lines, routine }) => [
    at.slice(14, 16),
    lines.map(({ row, hosts, again }) => [row.text, hosts.join(), again?.count ?? 1].join(' ')),
    routine.length,
  ]);
  expect(told).toEqual([
    ['03', ['host h4 is dead h2,h3 1', 'mail-0 ended: exit code 1 h1 5'], 1],
    ['00', ['mail-0 ended: exit code 1 h1 1', 'apply  1', 'apply  1'], 0],
  ]);
});

const change = (
  object: string,
  field: string,
  more: Partial<HistoryChange> = {},
): HistoryChange => ({
  object,
  field,
  from: null,
  to: true,
  stands: true,
  ...more,
});

test('filters by text, host, service and operator changes', () => {
  const edit = {
    changes: [change('service mail', 'image', { to: 'mail:3.2' })],
  } as unknown as HistoryRow;
  const rows = {
    end: entry(1, 'mail-0 ended: exit code 1', { what: 'end' }),
    made: entry(2, 'created trellis-a11d3128-mail-f26d94-0', { host: 'h2' }),
    other: entry(3, 'mail-gate-0 ended', { host: 'h2' }),
    edit: entry(4, 'apply site.yaml', { what: 'edit', host: null, operator: 'anna', edit }),
    dead: entry(5, 'host h2 is dead'),
  };
  const found = (filter: Partial<ActivityFilter>): readonly string[] =>
    Object.entries(rows)
      .filter(([, row]) =>
        matchesFilter(row, { words: '', host: '', service: '', isPeople: false, ...filter }),
      )
      .map(([name]) => name);
  expect(found({})).toHaveLength(5);
  expect(found({ service: 'mail' })).toEqual(['end', 'made', 'edit']);
  expect(found({ host: 'h2' })).toEqual(['made', 'other', 'dead']);
  expect(found({ words: 'anna 3.2' })).toEqual(['edit']);
  expect(found({ isPeople: true })).toEqual(['edit']);
});

test('formats configuration changes as readable text', () => {
  const words = formatChanges([
    change('service api', 'kind', { to: 'service' }),
    change('service api', 'image', { to: 'api:1' }),
    change('service mail', 'image', { from: 'mail:3.1', to: 'mail:3.2' }),
    change('service mail', 'isEnabled', { to: false }),
    change('image api:1', 'content', { to: ['9072', 'sha256:008b', 2_130_830] }),
    change('host h1', 'roles/web'),
    change('host h1', 'roles/db', { from: true, to: null }),
    change('service old', 'deleted'),
    change('service mail', 'environment/KEY', { isHidden: true }),
    change('service mail', 'count', { isFromLost: true, to: 3 }),
    change('setting needs', '', { to: 3 }),
    change('setting voters', '', { to: ['h1', 'h2', 'h3'] }),
    change('setting acks', 'service-down:api', { to: ['1', '2'] }),
    change('service db', 'isExclusive'),
    change('service db', 'resources/memoryBytes', { from: 2 ** 27, to: 2 ** 28 }),
    change('storage data', 'begin', { to: ['h2', '3'] }),
  ]);
  expect(words).toEqual([
    'service api is created',
    'service mail image: mail:3.1 → mail:3.2',
    'service mail is stopped',
    'image api:1 is added',
    'host h1 gets role web',
    'host h1 loses role db',
    'service old is removed',
    'service mail environment/KEY: changed',
    'service mail count: unknown → 3',
    'the environment is at feature level 3: hosts must run a release that supports it',
    'voters are h1, h2, h3',
    'api (service down) is acknowledged',
    'service db exclusive: (not set) → true',
    'service db resources/memory: 128Mi → 256Mi',
    'storage data is initialized from the files on h2',
  ]);
});

test('merges recent events and configuration changes in time order', () => {
  const event = (s: number, text: string, host = 'h1'): EventRow => {
    const { at } = entry(s, text);
    return { at, host, seq: s, kind: 'host.dead', severity: 'warn', text };
  };
  const edit = (s: number, message: string): HistoryRow =>
    ({ at: entry(s, '').at, hash: message, operator: 'anna', message }) as HistoryRow;
  const events = [event(10, 'first'), event(400, 'last', 'h2'), event(401, 'last', 'h3')];
  const told = recentActivity(events, [edit(200, 'restart mail'), edit(5, 'stop mail')], 3);
  expect(told.map(({ row, hosts }) => [row.text, hosts.join()])).toEqual([
    ['last', 'h3,h2'],
    ['restart mail', ''],
    ['first', 'h1'],
  ]);
});
