import { describe, expect, test } from 'vitest';
import type { MapAnswer } from '../../../daemon/answers/map.ts';
import { layoutMap, mapPages } from '../../../daemon/map/layout.ts';
import { formats } from '../../../daemon/map/pdf.ts';
import { clusterOf, dead, hostOf, knownOf, oddCluster, oddNames, serviceOf } from './clusters.ts';
import { networkOf } from '../../../daemon/map/lanes.ts';

function laneNames(map: MapAnswer): string[] {
  return map.lanes.map(({ name }) => name);
}

function boxNames(map: MapAnswer, lane: string): string[] {
  return map.boxes.filter((box) => box.lane === lane).map(({ name }) => name);
}

test.each([
  ['10.0.1.17', '10.0.1.0/24'],
  ['300.0.1.17', null],
  ['2001:db8::17', '2001:db8::/64'],
  ['2001:db8:0:7:1:2:3:4', '2001:db8:0:7::/64'],
  ['2001:0DB8:0001:0002::', '2001:db8:1:2::/64'],
  ['::1', '::/64'],
  ['1:2:3:4:5:6:7', null],
  ['1::2::3', null],
  ['h1.example', null],
])('%s is in network %s', (address, network) => {
  expect(networkOf(address)).toBe(network);
});

describe('host lanes', () => {
  const hosts = [
    hostOf('h10', { address: '10.0.2.1', meta: { dc: 'east', rack: 'r1' } }),
    hostOf('h2', { address: '10.0.2.2', meta: { dc: 'east' } }),
    hostOf('h3', { address: '10.0.10.3' }),
    hostOf('h4', { address: null }),
  ];

  test('groups hosts by network, in natural order', () => {
    const map = layoutMap(knownOf({ hosts }));
    expect(laneNames(map)).toEqual(['10.0.2.0/24', '10.0.10.0/24', 'address not known']);
    expect(boxNames(map, '10.0.2.0/24')).toEqual(['h2', 'h10']);
  });

  test('groups hosts by location once most of them have location metadata', () => {
    const reported = [...hosts.slice(0, 3), hostOf('h5', { meta: { dc: 'west' } })];
    const map = layoutMap(knownOf({ hosts: reported }));
    expect(laneNames(map)).toEqual(['dc=east', 'dc=west', 'without dc']);
    expect(laneNames(layoutMap(knownOf({ hosts: reported }), { by: 'network' }))).toContain(
      '10.0.2.0/24',
    );
    expect(laneNames(layoutMap(knownOf({ hosts }), { by: 'rack' }))).toEqual([
      'rack=r1',
      'without rack',
    ]);
  });

  test('merges small lanes when every host is in its own network', () => {
    const apart = Array.from({ length: 40 }, (_, i) => hostOf(`h${i}`, { address: `10.0.${i}.1` }));
    const pair = ['a', 'b'].map((name) => hostOf(name, { address: '10.1.0.1' }));
    const map = layoutMap(knownOf({ hosts: [...apart, ...pair] }));
    expect(laneNames(map)).toEqual(['10.1.0.0/24', 'small networks']);
    expect(boxNames(map, 'small networks')).toHaveLength(40);
  });
});

describe('with more than 60 hosts', () => {
  const known = clusterOf(300);

  test('collapses lanes into counts and the names of hosts that need attention', () => {
    const map = layoutMap(known);
    const folded = map.boxes.filter(({ kind }) => kind === 'hosts');
    expect(folded.map(({ name, count }) => [name, count])).toEqual([
      ['10.0.1.0/24', 100],
      ['10.0.2.0/24', 100],
      ['10.0.3.0/24', 100],
    ]);
    expect(folded[0]).toMatchObject({ state: '86 ready, 8 dead, 6 drained', tone: 'warn' });
    expect(folded[0]?.facts.flat().join('')).toContain(
      'not ready: database-11, database-24, mail-2',
    );
    expect(map.boxes.some(({ kind }) => kind === 'host')).toBe(false);
    // Links to the individual hosts are merged into one link per lane.
    expect(map.links.filter(({ from }) => from === 'service/site')).toContainEqual({
      from: 'service/site',
      to: 'lane/10.0.1.0/24',
      relation: 'runs',
    });
  });

  test('expands a lane by its name or by a selected host, or expands all lanes', () => {
    const opened = layoutMap(known, { lane: '10.0.2.0/24' });
    expect(boxNames(opened, '10.0.2.0/24')).toHaveLength(100);
    expect(boxNames(opened, 'hosts')).toEqual(['10.0.1.0/24', '10.0.3.0/24']);
    const selected = layoutMap(known, { selected: 'host/web-1' });
    expect(boxNames(selected, '10.0.1.0/24')).toContain('web-1');
    expect(new Set(selected.links.map(({ to }) => to))).toEqual(new Set(['host/web-1']));
    const whole = layoutMap(known, { isWhole: true });
    expect(whole.boxes.filter(({ kind }) => kind === 'host')).toHaveLength(300);
  });
});

test('long names are not truncated, so names that differ only at the end stay distinct', () => {
  const hosts = oddNames.map((name) => hostOf(name));
  const titles = layoutMap(knownOf({ hosts })).boxes.map(({ title }) => title.join(''));
  expect(new Set(titles).size).toBe(oddNames.length);
  expect(titles).toContain(`${'long-'.repeat(12)}one`);
  expect(titles).toContain(`${'long-'.repeat(12)}two`);
  expect(titles).toContain('turned\\u{202e}gnp.exe');
  expect(titles).toContain('nothing\\u{200b}here');
});

test("a host's box shows its roles and services, and when it was last seen", () => {
  const lost = dead(hostOf('h2', { roles: ['web', 'mail'] }));
  const longAgo = { ...lost, name: 'h3', silentSince: '2026-12-01T08:00:00.000Z' };
  const services = [serviceOf('site', { on: ['h1'] })];
  const map = layoutMap(knownOf({ hosts: [hostOf('h1'), lost, longAgo], services }));
  const [h1, h2, h3, site] = map.boxes;
  expect(h1).toMatchObject({ id: 'host/h1', state: 'ready', tone: 'ok', isAbsent: false });
  expect(h1?.facts).toEqual([['10.0.1.11'], ['role web'], ['runs site']]);
  expect(h2).toMatchObject({ state: 'dead: last seen 14:01 UTC', isAbsent: true });
  expect(h2?.facts.slice(1)).toEqual([['roles mail, web'], ['services unknown']]);
  expect(h3?.state).toBe('dead: last seen 2026-12-01');
  expect(site).toMatchObject({ id: 'service/site', lane: 'role web', state: '1 of 1 running' });
  expect(map).toMatchObject({
    hosts: '3 hosts: 1 ready, 2 dead',
    services: '1 service: 1 healthy',
  });
});

test('links show instances, lease holders, failover hosts, storage and dependencies', () => {
  const { links, moreLinks } = layoutMap(clusterOf(12));
  const ofDb = links
    .filter(({ from }) => from === 'service/db')
    .map(({ relation, to }) => `${relation} ${to}`);
  expect(ofDb).toEqual([
    'uses storage/dbdata',
    'runs host/database-1',
    'holds host/database-1',
    'next host/database-2',
    'next host/database-4',
  ]);
  expect(links).toContainEqual({ from: 'service/site', to: 'service/db', relation: 'uses' });
  expect(links).toContainEqual({
    from: 'storage/dbdata',
    to: 'host/database-2',
    relation: 'files',
  });
  expect(moreLinks).toBe(0);
});

test('a printed map contains every host, and no page overflows', () => {
  for (const known of [clusterOf(300), oddCluster()]) {
    const pages = mapPages(known, {}, formats.a4);
    const boxes = pages.flatMap((page) => page.boxes);
    expect(boxes.filter(({ kind }) => kind === 'host')).toHaveLength(known.hosts.length);
    for (const page of pages) expect(page.height).toBeLessThanOrEqual(formats.a4.heightMax);
  }
});
