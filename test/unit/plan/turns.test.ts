import { describe, expect, test } from 'vitest';
import type { Turn } from '../../../crdt/facts/turns-fact.ts';
import type { HostId, ObjectId } from '../../../crdt/ids.ts';
import { heed, heedsNobody, nextTurns } from '../../../daemon/plan/turns.ts';
import type {
  Heeding,
  HeedingHost,
  HostTurn,
  RollingService,
  RollingSlot,
} from '../../../daemon/plan/turns.ts';

const hosts = ['h1', 'h2', 'h3'] as HostId[];
const term = [5, 1] as const;

function slot(n: number, more: Partial<RollingSlot> = {}): RollingSlot {
  return {
    key: `site/${n}`,
    host: hosts[n % 3]!,
    isServing: true,
    fits: false,
    isDue: more.fits !== true,
    hasRefused: false,
    isGivenUp: false,
    ...more,
  };
}

const service = (
  slots: readonly RollingSlot[],
  more: Partial<RollingService> = {},
): RollingService => ({
  id: 'site' as ObjectId,
  revision: 'new',
  maxUnavailable: 1,
  isProven: slots.some(({ fits, isServing }) => fits && isServing),
  isHeld: false,
  slots,
  ...more,
});

/** All hosts, each with its first ticket. */
function heeding(special: Readonly<Record<string, Partial<HeedingHost>>> = {}) {
  return new Map<HostId, HeedingHost>(
    hosts.map((id) => [
      id,
      { heeds: term, ticket: `${id}.0`, busy: new Map(), isHeard: true, ...special[id] },
    ]),
  );
}

const given = (n: number, revision = 'new'): HostTurn => ({
  host: hosts[n % 3]!,
  turn: [`site/${n}`, revision, `${hosts[n % 3]}.0`],
});

function turnsFor(
  one: RollingService | null,
  more: { hosts?: ReadonlyMap<HostId, HeedingHost>; given?: readonly HostTurn[] } = {},
): readonly Turn[] {
  const services = one === null ? [] : [one];
  return nextTurns({ term, services, hosts: heeding(), given: [], ...more }).map(
    ({ turn }) => turn,
  );
}

const slotsFor = (...asked: Parameters<typeof turnsFor>): readonly string[] =>
  turnsFor(...asked).flatMap(([key, revision]) => (revision === '' ? [] : key));

describe('turns are given', () => {
  test('to nobody while a slot is replaced that only a rival plan has', () => {
    const alone = service([slot(0)], { isProven: true });
    const busy = new Map([['site/1', 'new']]);
    expect(slotsFor(alone, { hosts: heeding({ h2: { busy } }) })).toEqual([]);
    const silent = { busy, isHeard: false };
    expect(slotsFor(alone, { hosts: heeding({ h2: silent }) })).toEqual([]);
    expect(slotsFor(alone, { hosts: heeding({ h2: { ...silent, isGone: true } }) })).toEqual([
      'site/0',
    ]);
  });

  test('to one slot until one new instance serves, whatever may be missing', () => {
    const slots = [slot(0), slot(1), slot(2)];
    expect(slotsFor(service(slots, { maxUnavailable: 3 }))).toEqual(['site/0']);
    const proven = [slot(0, { fits: true }), slot(1), slot(2)];
    expect(slotsFor(service(proven, { maxUnavailable: 3 }))).toEqual(['site/1', 'site/2']);
  });

  test('to no other while somebody may be trying a version that nobody knows', () => {
    const two = { maxUnavailable: 2 };
    const tried = [slot(0, { fits: true, isServing: false }), slot(1), slot(2)];
    expect(slotsFor(service(tried, two))).toEqual([]);
    const unheard = heeding({ h1: { isHeard: false } });
    const slots = [slot(0), slot(1), slot(2)];
    expect(slotsFor(service(slots, two), { hosts: unheard })).toEqual([]);
  });

  test('to no more slots than may be missing, with those that are missing for another reason', () => {
    const slots = [
      slot(0, { fits: true }),
      slot(1),
      slot(2),
      slot(3, { fits: true, isServing: false }),
    ];
    expect(slotsFor(service(slots))).toEqual([]);
    expect(slotsFor(service(slots, { maxUnavailable: 2 }))).toEqual(['site/1']);
  });

  test('first to a slot that does not serve, which costs nobody anything', () => {
    const slots = [slot(0, { fits: true }), slot(1), slot(2, { isServing: false })];
    expect(slotsFor(service(slots))).toEqual(['site/2']);
  });

  test('only to hosts that heed this term, and others count as missing', () => {
    const slots = [slot(0, { fits: true }), slot(1), slot(2)];
    for (const heeds of [
      [4, 1],
      // The same epoch, before the daemon of its holder was started anew.
      [5, 0],
    ] as const) {
      const known = heeding({ h2: { heeds } });
      expect(slotsFor(service(slots), { hosts: known })).toEqual([]);
      expect(slotsFor(service(slots, { maxUnavailable: 2 }), { hosts: known })).toEqual(['site/2']);
    }
  });

  test('to nobody while a slot is replaced by the turn of another host', () => {
    const slots = [slot(0, { fits: true }), slot(1), slot(2)];
    const busy = heeding({ h2: { busy: new Map([['site/1', 'new']]) } });
    expect(slotsFor(service(slots), { hosts: busy })).toEqual([]);
  });

  test('and stand until their host goes on to another ticket', () => {
    const slots = [slot(0, { fits: true }), slot(1), slot(2)];
    expect(slotsFor(service(slots), { given: [given(1)] })).toEqual(['site/1']);
    const taken = heeding({ h2: { ticket: 'h2.1' } });
    const done = [slot(0, { fits: true }), slot(1, { fits: true }), slot(2)];
    expect(slotsFor(service(done), { given: [given(1)], hosts: taken })).toEqual(['site/2']);
  });

  test('and are taken back when another revision is wanted, and count until their host knows', () => {
    const others = [slot(0, { fits: true }), slot(1, { fits: true }), slot(2)];
    expect(turnsFor(service(others), { given: [given(1, 'other')] })).toEqual([
      ['site/1', '', 'h2.0'],
    ]);
    expect(turnsFor(null, { given: [given(1)] })).toEqual([['site/1', '', 'h2.0']]);
    const slots = [slot(0, { fits: true }), slot(1), slot(2)];
    expect(turnsFor(service(slots), { given: [given(1, 'other')] })).toEqual([
      ['site/1', 'new', 'h2.0'],
    ]);
  });

  test('first to a slot that is replaced already, by a revision that nobody wants any more', () => {
    const slots = [slot(0, { fits: true }), slot(1), slot(2)];
    const busy = heeding({ h3: { busy: new Map([['site/2', 'other']]) } });
    expect(slotsFor(service(slots), { hosts: busy })).toEqual(['site/2']);
  });

  test('to nobody after a refusal, and to nobody while the service is held', () => {
    expect(slotsFor(service([slot(0, { hasRefused: true }), slot(1)]))).toEqual([]);
    expect(slotsFor(service([slot(0), slot(1)], { isHeld: true }))).toEqual([]);
  });

  test('without those that are given up', () => {
    const gone = { isServing: false, isDue: false, isGivenUp: true };
    const slots = [slot(0, { fits: true }), slot(1, gone), slot(2)];
    expect(slotsFor(service(slots))).toEqual(['site/2']);
  });
});

describe('a host takes turns', () => {
  const own = (more = {}) =>
    new Map([
      ['site/0', { revision: 'new', isServing: true, isDue: true, isWatched: false, ...more }],
    ]);
  const gives = (epoch: number, revision = 'new', ticket = 'h1.0') => ({
    term: [epoch, 1] as const,
    turns: [['site/0', revision, ticket] as const],
  });
  const after = (
    before: Heeding,
    heard: readonly ReturnType<typeof gives>[],
    { slots = own(), nowMs = 0 } = {},
  ): Heeding => heed(before, { heard, own: slots, ticket: 'h1.0', nowMs });
  const busy: Heeding = {
    heeds: [5, 1],
    tickets: 1,
    busy: new Map([['site/0', { revision: 'new', isVoidSinceMs: null }]]),
  };

  test('of the highest epoch that it has heard of', () => {
    const higher = { term: [6, 1] as const, turns: [] };
    expect(after(heedsNobody, [gives(5), higher])).toEqual({ ...heedsNobody, heeds: [6, 1] });
    expect(after({ ...heedsNobody, heeds: [6, 1] }, [gives(5)]).busy.size).toBe(0);
    expect(after(heedsNobody, [gives(5)])).toEqual(busy);
  });

  test('only for the revision that it knows to be wanted', () => {
    expect(after(heedsNobody, [gives(5, 'other')])).toEqual({ ...heedsNobody, heeds: [5, 1] });
  });

  test('only with its present ticket, which is used up when a turn is taken back', () => {
    expect(after(heedsNobody, [gives(5, 'new', 'h1.7')]).busy.size).toBe(0);
    expect(after(heedsNobody, [gives(5, '')])).toMatchObject({ tickets: 1, busy: new Map() });
  });

  test('and is busy until the slot serves again, also when nobody gives turns any more', () => {
    expect(after(busy, []).busy.size).toBe(1);
    const replaced = own({ isDue: false, isServing: false });
    expect(after(busy, [], { slots: replaced }).busy.size).toBe(1);
    expect(after(busy, [], { slots: own({ isDue: false }) }).busy.size).toBe(0);
  });

  test('and is busy until the new version has served for long enough, also when its daemon has forgotten the turn', () => {
    const slots = own({ isDue: false, isWatched: true });
    expect(after(busy, [], { slots }).busy.size).toBe(1);
    expect(after(heedsNobody, [], { slots }).busy.size).toBe(1);
  });

  test('and is busy for a while longer when another revision is wanted, because the work may have begun', () => {
    const slots = own({ revision: 'newer' });
    const since = after(busy, [], { slots, nowMs: 1_000 });
    expect(since.busy.get('site/0')).toEqual({ revision: 'new', isVoidSinceMs: 1_000 });
    expect(after(since, [], { slots, nowMs: 3_999 }).busy.size).toBe(1);
    expect(after(since, [], { slots, nowMs: 4_000 }).busy.size).toBe(0);
    const away = own({ revision: 'newer', isServing: false });
    expect(after(since, [], { slots: away, nowMs: 60_000 }).busy.size).toBe(1);
  });
});
