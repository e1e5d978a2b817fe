/**
 * Tests the node's small components: events, host views, environment views, introductions, the default gateway and
 * paths.
 */
import { describe, expect, test } from 'vitest';
import { TrellisDocument } from '../../crdt/document/document.ts';
import type { ObjectId, HostId, NodeId, SessionId } from '../../crdt/ids.ts';
import type { HostSettings, HostView } from '../../crdt/model.ts';
import { EnvViews } from '../../daemon/replication/env-views.ts';
import { EventLog, eventsTopic } from '../../daemon/replication/event-log.ts';
import type { Clock } from '../../daemon/base/ports.ts';
import { Introductions } from '../../daemon/member/introductions.ts';
import { defaultGateway, hasNeighbor } from '../../daemon/net/gateway.ts';
import type { EventEntry, MemberInfo } from '../../daemon/node-api.ts';
import { resolvePaths } from '../../daemon/base/paths.ts';
import { buildHostViews, effectiveRoles } from '../../daemon/replication/host-views.ts';
import type { MemberEntry } from '../../daemon/replication/access/admissions.ts';
import { readFact } from '../../crdt/facts/topic.ts';
import { ManualClock } from './reconcile/manual-clock.ts';

const silent = { debug: () => {}, info: () => {}, warn: () => {}, error: () => {} };
const [self, peer, outsider] = ['a', 'b', 'c'].map((digit) => digit.repeat(64)) as [
  NodeId,
  NodeId,
  NodeId,
];

describe('events', () => {
  const event = { kind: 'x', severity: 'info' as const, text: 'said' };
  const fact = (owner: NodeId, value: unknown) => ({
    owner,
    topic: 'events',
    value: readFact(eventsTopic, value)!,
    ageMs: 0,
  });
  const hostOf = (owner: NodeId): string | null => (owner === outsider ? null : `of ${owner[0]}`);
  const logOf = (incarnation: number, times: number[]): EventLog => {
    const events = new EventLog({
      keptMax: 3,
      incarnation,
      self: { node: self, host: 'of a' as HostId },
      clock: {
        wallMs: () => times.shift(),
        monotonicMs: () => 0,
        setTimer: () => ({}),
      } as unknown as Clock,
      log: silent,
      publish: () => {},
    });
    while (times.length > 0) events.emit(event);
    return events;
  };

  test('are published less often while informational ones keep coming, except warnings and bursts', async () => {
    const [clock, publishedMs] = [new ManualClock(), [] as number[]];
    const publish = () => void publishedMs.push(clock.nowMs);
    const own = { node: self, host: 'of a' as HostId };
    const events = new EventLog({
      keptMax: 10,
      incarnation: 1,
      self: own,
      clock,
      log: silent,
      publish,
    });
    for (const severity of ['info', 'info', 'info', 'info', 'info', 'warn'] as const) {
      events.emit({ ...event, severity });
      await clock.advance(1_000);
    }
    expect(publishedMs).toEqual([500, 3_500, 5_500]);
    for (let n = 0; n < 5; n++) events.emit({ ...event, severity: 'info' });
    await clock.advance(1_000);
    expect(publishedMs.at(-1)).toBe(6_500);
  });

  test('are limited to the newest ones, and their sequence numbers keep increasing across restarts', () => {
    const events = logOf(7, [0.4, 1.4, 2.4, 3.4, 4.4]);
    expect(events.all([], hostOf).map(({ seq, atWallMs }) => [seq, atWallMs])).toEqual([
      [7_000_003, 2],
      [7_000_004, 3],
      [7_000_005, 4],
    ]);
  });

  test('from other hosts are attributed to the host that signed them, and malformed ones are dropped', () => {
    const events = logOf(0, [5]);
    const others: EventEntry[] = [9, 1].map((atWallMs) => ({
      ...event,
      host: 'of a',
      seq: 1,
      atWallMs,
    }));
    const bad = [
      null,
      5,
      {},
      { ...others[0], severity: 'loud' },
      { ...others[0], atWallMs: Number.NaN },
      // This integer is beyond the range of a JavaScript Date.
      { ...others[0], atWallMs: Number.MAX_SAFE_INTEGER },
    ];
    const facts = [
      fact(peer, [...bad, ...others]),
      fact(outsider, others),
      fact(peer, 'x'),
      fact(self, others),
    ];
    const all = events.all(facts, hostOf);
    expect(all.map(({ host, atWallMs }) => [host, atWallMs])).toEqual([
      ['of b', 1],
      ['of a', 5],
      ['of b', 9],
    ]);
  });

  test('from one host cannot crowd out those from other hosts', () => {
    const events = logOf(0, []);
    const many = Array.from({ length: 500 }, (_, seq) => ({
      ...event,
      host: '',
      seq,
      atWallMs: seq,
    }));
    expect(events.all([fact(peer, many)], hostOf)).toHaveLength(3);
  });
});

describe('host views', () => {
  const id = (text: string): HostId => text.padEnd(32, '0') as HostId;
  const member = (host: HostId, name: string): MemberEntry =>
    ({
      node: `${host}${host}` as NodeId,
      host,
      hash: '',
      record: { name, env: 'prod', roles: ['web'], meta: { rack: 'a' } },
    }) as unknown as MemberEntry;
  const build = (
    members: readonly MemberEntry[],
    facts: Record<string, unknown> = {},
    settings: HostSettings | null = null,
  ): readonly HostView[] =>
    buildHostViews({
      members,
      settings: () => settings,
      fact: (topic) => readFact(topic, facts[topic]),
      liveness: () => 'alive',
    });

  test('give duplicate host names unique suffixes, and the host with the lowest ID keeps the name', () => {
    const members = [
      member(id('1'), 'web'),
      member(id('abcd1'), 'web'),
      member(id('abcd2'), 'web'),
      member(id('f'), 'web-abcd'),
    ];
    const expected = [
      ['web', id('1')],
      ['web-abcd', id('f')],
      ['web-abcd1000', id('abcd1')],
      ['web-abcd2000', id('abcd2')],
    ];
    for (const order of [members, members.toReversed()])
      expect(build(order).map((view) => [view.name, view.id])).toEqual(expected);
  });

  test("prefer operators' settings over the values that the host joined with", () => {
    const settings: HostSettings = {
      name: 'renamed',
      roles: { web: false, db: true },
      meta: { rack: 'b' },
      isDrained: true,
    };
    expect(build([member(id('1'), 'web')], {}, settings)).toMatchObject([
      { name: 'renamed', roles: ['db'], meta: { rack: 'b' }, isDrained: true },
    ]);
    expect(effectiveRoles(['b', 'a'], {})).toEqual(['a', 'b']);
  });

  test('show a host as drained until it reboots, if it was drained until its next boot', () => {
    const settings = { roles: {}, meta: {}, isDrained: true, drain: { boot: 'first' } };
    const isDrained = (facts: Record<string, unknown>) =>
      build([member(id('1'), 'web')], facts, settings)[0]?.isDrained;
    expect(isDrained({})).toBe(true);
    expect(isDrained({ host: { bootId: 'first' } })).toBe(true);
    expect(isDrained({ host: { bootId: 'second' } })).toBe(false);
  });

  test('ignore invalid values in the facts that a host publishes', () => {
    const view = (facts: Record<string, unknown>) => build([member(id('1'), 'web')], facts)[0];
    expect(view({ host: 5, inventory: 'x' })).toMatchObject({ address: null, capacity: null });
    const wild = { cpu: { count: -1 }, memory: { totalBytes: Number.POSITIVE_INFINITY } };
    expect(view({ inventory: wild })?.capacity).toBeNull();
    for (const advertise of ['10.0.0.1\n-A INPUT', 'host', '', 5, {}])
      expect(view({ host: { advertise } })?.address).toBeNull();
    expect(view({ host: { advertise: '10.0.0.1' } })?.address).toBe('10.0.0.1');
    const memory = (totalBytes: number) => ({ cpu: { count: 2 }, memory: { totalBytes } });
    expect(view({ inventory: memory(2 ** 30 + 5) })?.capacity).toEqual(
      view({ inventory: memory(2 ** 30 + 60 * 2 ** 20) })?.capacity,
    );
  });
});

describe('environment views', () => {
  const object = 'a'.repeat(16) as ObjectId;
  const write = (document: TrellisDocument): void => {
    document.edit('ab'.repeat(16) as SessionId, 'm', [
      { object: 'settings', pointer: '/autoApply', value: 'off' },
      { object, pointer: '/unused', value: 1 },
    ]);
  };

  test('are cached until they are invalidated, including when the document is replaced', () => {
    let document = new TrellisDocument(null);
    const views = new EnvViews(() => document);
    const empty = views.view('prod');
    expect(views.view('prod')).toBe(empty);
    write(document);
    expect(views.view('prod')).toBe(empty);
    views.invalidate('cluster', null);
    views.invalidate('env/other', null);
    expect(views.view('prod')).toBe(empty);
    views.invalidate('env/prod', new Set(['settings' as const, object]));
    expect(views.view('prod').autoApply).toBe('off');
    document = new TrellisDocument(null);
    views.invalidate('env/prod', new Set([object]));
    views.invalidate('env/prod', null);
    expect(views.view('prod').autoApply).toBe('safe');
  });
});

describe('introductions', () => {
  const info = (node: string, isConnected: boolean): MemberInfo =>
    ({ node: node as NodeId, isConnected }) as MemberInfo;

  function world() {
    const clock = new ManualClock();
    const asked: string[] = [];
    const introductions = new Introductions({
      clock,
      log: silent,
      introduce: (node) => {
        asked.push(node);
        return Promise.reject(new Error('nobody there'));
      },
    });
    return { clock, asked, introductions };
  }

  test('send the trust chain to a disconnected member after a delay, and repeat until it connects', async () => {
    const { clock, asked, introductions } = world();
    introductions.look([info('a', true), info('b', false)]);
    introductions.look([info('a', true), info('b', false)]);
    await clock.advance(4_999);
    expect(asked).toEqual([]);
    await clock.advance(1);
    expect(asked).toEqual(['b']);
    await clock.advance(120_000);
    expect(asked).toEqual(['b', 'b', 'b']);
    introductions.look([info('b', true)]);
    await clock.advance(200_000);
    expect(asked).toHaveLength(3);
    expect(clock.pending()).toEqual([]);
  });

  test('track a limited number of members, and cancel all timers when stopped', async () => {
    const { clock, asked, introductions } = world();
    introductions.look(Array.from({ length: 500 }, (_, at) => info(`n${at}`, false)));
    expect(clock.pending()).toHaveLength(64);
    introductions.stop();
    await clock.advance(100_000);
    expect(asked).toEqual([]);
  });

  test('reach every member eventually, even if some never respond', async () => {
    const { clock, asked, introductions } = world();
    introductions.look(Array.from({ length: 150 }, (_, at) => info(`n${at}`, false)));
    await clock.advance(16_000);
    expect(new Set(asked).size).toBe(150);
    await clock.advance(600_000);
    const times = new Map<string, number>();
    for (const node of asked) times.set(node, (times.get(node) ?? 0) + 1);
    expect(Math.min(...times.values())).toBeGreaterThan(1);
    expect(clock.pending()).toHaveLength(64);
  });
});

describe('the default gateway', () => {
  const head = 'Iface\tDestination\tGateway\tFlags\tRefCnt\tUse\tMetric\tMask\tMTU\tWindow\tIRTT\n';
  const route = (destination: string, gateway: string, metric: number, mask = '00000000'): string =>
    `eth0\t${destination}\t${gateway}\t0003\t0\t0\t${metric}\t${mask}\t0\t0\t0   \n`;

  test.each<[string, string, string | null]>([
    [
      'a typical routing table',
      head + route('00000000', '0101A8C0', 0) + route('0001A8C0', '00000000', 0, '00FFFFFF'),
      '192.168.1.1',
    ],
    [
      'several default routes by using the lowest metric',
      head + route('00000000', '0102A8C0', 600) + route('00000000', '0101A8C0', 100),
      '192.168.1.1',
    ],
    [
      'a /1 route, which is not a default route',
      head + route('00000000', '0102A8C0', 0, '00000080'),
      null,
    ],
    ['a default route without a gateway', head + route('00000000', '00000000', 0), null],
    ['an empty routing table', head, null],
    ['a malformed routing table', 'x\n00000000 zz\n\t\t\t\n', null],
  ])('handles %s', (_, table, expected) => {
    expect(defaultGateway(() => table)).toBe(expected);
  });

  test('counts as a neighbor only while the ARP table has its Ethernet address', () => {
    const table = [
      'IP address       HW type     Flags       HW address            Mask     Device',
      '10.0.0.1         0x1         0x2         12:34:56:78:9a:bc     *        eth0',
      '10.0.0.4         0x1         0x0         00:00:00:00:00:00     *        eth0',
      '10.0.0.6         0x1         0x6         12:34:56:78:9a:bd     *        eth0',
      '',
    ].join('\n');
    const all = ['10.0.0.1', '10.0.0.4', '10.0.0.6', '10.0.0.9'];
    expect(all.filter((one) => hasNeighbor(one, () => table))).toEqual(['10.0.0.1']);
  });

  test('is null if the kernel has no routing table file', () => {
    const missing = (): never => {
      throw new Error('ENOENT');
    };
    expect(defaultGateway(missing)).toBeNull();
  });
});

describe('paths', () => {
  const of = (env: Record<string, string>, isRoot = false, state: string | null = null) =>
    resolvePaths(env, { state, isRoot, home: '/home/me' });

  test.each<[string, ReturnType<typeof of>, [string, string, string]]>([
    ['root', of({}, true), ['/var/lib/trellis', '/run/trellis', '/run/trellis/trellis.sock']],
    [
      'a user',
      of({}),
      [
        '/home/me/.local/state/trellis',
        '/home/me/.local/state/trellis/run',
        '/home/me/.local/state/trellis/run/trellis.sock',
      ],
    ],
    [
      'a user with XDG directories',
      of({ XDG_STATE_HOME: '/s', XDG_RUNTIME_DIR: '/r' }),
      ['/s/trellis', '/r/trellis', '/r/trellis/trellis.sock'],
    ],
    [
      'an option that overrides the environment variable',
      of({ TRELLIS_STATE: '/v' }, true, '/o'),
      ['/o', '/run/trellis', '/run/trellis/trellis.sock'],
    ],
    [
      'a custom socket path',
      of({ TRELLIS_SOCKET: '/x/y.sock' }, true),
      ['/var/lib/trellis', '/x', '/x/y.sock'],
    ],
    [
      'all variables set',
      of({ TRELLIS_STATE: '/a', TRELLIS_RUN: '/b', TRELLIS_SOCKET: '/c/d' }),
      ['/a', '/b', '/c/d'],
    ],
    [
      'empty variables',
      of({ TRELLIS_STATE: '', TRELLIS_RUN: '', XDG_RUNTIME_DIR: '' }, true),
      ['/var/lib/trellis', '/run/trellis', '/run/trellis/trellis.sock'],
    ],
  ])('are resolved for %s', (_, { state, run, socket }, expected) => {
    expect([state, run, socket]).toEqual(expected);
  });
});
