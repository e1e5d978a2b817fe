import { describe, expect, test } from 'vitest';
import type { LiveService } from '../../../daemon/answers/live.ts';
import { filterOf, matchesFilter } from '../../../daemon/ui/services/filter.ts';
import { arrange, keepOrder, projectSummary } from '../../../daemon/ui/services/list-order.ts';
import { causeOf, countsOf } from '../../../daemon/ui/services/status-format.ts';
import { describeProjectRemoval } from '../../../daemon/ui/services/removal-notes.ts';
import { serviceTotals } from '../../../daemon/answers/health-classes.ts';

function service(name: string, more: Partial<LiveService> = {}): LiveService {
  return {
    name,
    role: 'web',
    image: 'demo/site:1',
    enabled: true,
    desired: 1,
    running: 1,
    healthy: 1,
    condition: 'running',
    cause: null,
    todo: null,
    marks: [{ slot: `${name}-0`, host: 'h1', condition: 'running' }],
    exclusive: false,
    source: '',
    ports: [],
    ...more,
  };
}

describe('sorting the service list', () => {
  test('puts problems first, and then sorts names in natural order', () => {
    const rows = [
      service('web-10'),
      service('web-2'),
      service('slow', { condition: 'unhealthy' }),
      service('mail', { condition: 'failing' }),
      service('off', { condition: 'stopped' }),
    ];
    expect(arrange(rows)).toEqual([
      { source: '', services: ['mail', 'slow', 'off', 'web-2', 'web-10'] },
    ]);
  });

  test('puts unhealthy services above all projects, and groups CLI-created services as standalone', () => {
    const rows = [
      service('a', { source: '/srv/shop.yaml' }),
      service('b', { source: 'zoo', condition: 'down' }),
      service('c', { source: 'command' }),
      service('d', { source: 'zoo' }),
    ];
    expect(arrange(rows)).toEqual([
      { source: null, services: ['b'] },
      { source: '/srv/shop.yaml', services: ['a'] },
      { source: '', services: ['c'] },
      { source: 'zoo', services: ['d'] },
    ]);
  });

  test('keeps the heading of a project whose services are all unhealthy, even a new project', () => {
    const rows = [service('a'), service('b', { source: 'shop', condition: 'down' })];
    const wanted = [
      { source: null, services: ['b'] },
      { source: '', services: ['a'] },
      { source: 'shop', services: [] },
    ];
    const groups = arrange(rows);
    expect(groups.toSorted((a, b) => (a.source ?? '').localeCompare(b.source ?? ''))).toEqual(
      wanted,
    );
    expect(keepOrder(arrange([service('a')]), groups).groups).toContainEqual(wanted[2]);
  });

  test('does not move a service that becomes unhealthy until the list is sorted again', () => {
    const shown = arrange(['a', 'b', 'c', 'd'].map((name) => service(name)));
    const wanted = arrange([
      service('a'),
      service('b'),
      service('c', { condition: 'failing' }),
      service('d'),
    ]);
    expect(wanted[0]?.services).toEqual(['c', 'a', 'b', 'd']);
    expect(keepOrder(shown, wanted)).toEqual({ groups: shown, moved: 1 });
  });

  test('appends new services to their group, and leaves removed ones in place', () => {
    const shown = arrange([service('b'), service('c'), service('x', { source: 'shop' })]);
    const wanted = arrange([
      service('a'),
      service('c'),
      service('x', { source: 'shop' }),
      service('y', { source: 'other' }),
    ]);
    const { groups, moved } = keepOrder(shown, wanted);
    expect(groups).toEqual([
      { source: 'shop', services: ['x'] },
      { source: '', services: ['b', 'c', 'a'] },
      { source: 'other', services: ['y'] },
    ]);
    // Service b was removed, a belongs before c, and y belongs before x.
    expect(moved).toBe(3);
  });

  test('keeps the order when nothing has changed', () => {
    const groups = arrange([service('a'), service('b', { condition: 'down' })]);
    expect(keepOrder(groups, groups)).toEqual({ groups, moved: 0 });
  });
});

test('counts the unhealthy services of a project in its heading, although they are listed apart', () => {
  const rows = [
    service('a', { source: 'shop' }),
    service('b', { source: 'shop', condition: 'down' }),
    service('c', { source: 'shop', condition: 'unhealthy' }),
    service('d', { source: 'command' }),
    service('e', { condition: 'unhealthy' }),
    service('f', { source: 'zoo' }),
  ];
  expect(arrange(rows)).toContainEqual({ source: 'shop', services: ['a'] });
  expect(projectSummary(rows, 'shop')).toEqual({ text: '3 services, 2 unhealthy', tone: 'bad' });
  expect(projectSummary(rows, '')).toEqual({ text: '2 services, 1 unhealthy', tone: 'warn' });
  expect(projectSummary(rows, 'zoo')).toEqual({ text: '1 service', tone: null });
});

describe('filtering the service list', () => {
  const mail = service('mail', {
    role: 'post',
    source: '/srv/office.yaml',
    condition: 'failing',
    marks: [{ slot: 'mail-0', host: 'h2', condition: 'failing' }],
  });
  const isShown = (query: string): boolean =>
    matchesFilter(mail, filterOf(new URLSearchParams(query)));

  test.each(['', 'find=MAI', 'find=h2 failing', 'find=office', 'state=wrong', 'state=failing'])(
    'shows the service for %j',
    (query) => expect(isShown(query)).toBe(true),
  );

  test.each(['role=post&host=h2', 'project=/srv/office.yaml'])(
    'shows the service for %j',
    (query) => expect(isShown(query)).toBe(true),
  );

  test.each(['find=mail h1', 'state=running', 'role=web', 'host=h1', 'project=-', 'find=zoo'])(
    'hides the service for %j',
    (query) => expect(isShown(query)).toBe(false),
  );

  test('treats standalone services as a project of their own', () => {
    const query = new URLSearchParams({ project: '-' });
    expect(matchesFilter(service('a', { source: 'command' }), filterOf(query))).toBe(true);
  });
});

test.each([
  [{}, '1 of 1 running', null],
  [
    { desired: 2, condition: 'failing', cause: 'mail-1 on h2 has ended 13 times' } as const,
    '1 of 2 running',
    'mail-1 on h2 has ended 13 times',
  ],
  [{ running: 0, condition: 'starting' } as const, '0 of 1 running', null],
  [{ healthy: 0, condition: 'unhealthy' } as const, '0 of 1 healthy', null],
  [{ desired: 0, running: 0, condition: 'stopped' } as const, '', null],
])('formats the instance count and reason for %j', (more, counts, cause) => {
  const row = service('mail', more);
  expect([countsOf(row), causeOf(row)]).toEqual([counts, cause]);
});

test('does not count a starting service as a problem in the totals, the order or the filter', () => {
  const rows = [
    service('a'),
    service('b', { condition: 'starting', source: 'shop' }),
    service('c', { condition: 'failing' }),
    service('d', { condition: 'stopped' }),
    service('e', { condition: 'unknown' }),
  ];
  expect(serviceTotals(rows)).toBe('1 healthy, 1 updating, 1 stopped, 2 failing');
  expect(serviceTotals([service('a')])).toBe('1 healthy');
  expect(arrange(rows)[0]).toEqual({ source: null, services: ['c', 'e'] });
  const wrong = filterOf(new URLSearchParams('state=wrong'));
  expect(rows.filter((row) => matchesFilter(row, wrong)).map(({ name }) => name)).toEqual([
    'c',
    'e',
  ]);
});

test('explains what is deleted and what is kept when a project is removed', () => {
  const gone = ['service shop-web', 'service shop-db', 'storage shop'];
  const storage = [
    { name: 'shop', path: '/srv/trellis/shop', active: 'h2' },
    { name: 'other', path: '/srv/other', active: 'h1' },
  ];
  const volume = { name: 'v1', host: 'h1', service: 'shop-web' };
  const foreign = { name: 'v2', host: 'h1', service: 'other' };
  expect(describeProjectRemoval('shop', gone, storage, [volume, foreign])).toEqual([
    'The following will be removed: service shop-web, service shop-db, storage shop.',
    'Its files are kept in /srv/trellis/shop on h2.',
    'Its data is kept in v1 on h1. Run `trellis volume rm` to delete it.',
    'Applying shop again will recreate the project with its existing files.',
  ]);
});
