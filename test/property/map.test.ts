import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import type { HostState } from '../../daemon/answers/host.ts';
import type { WorkState } from '../../daemon/answers/service.ts';
import type { MapAnswer, MapBounds } from '../../daemon/answers/map.ts';
import { widthOnScreen } from '../../daemon/map/helvetica.ts';
import type { MapInput, KnownHost, KnownService, KnownStorage } from '../../daemon/map/input.ts';
import { formats, renderPdf } from '../../daemon/map/pdf.ts';
import { layoutMap, mapPages } from '../../daemon/map/layout.ts';
import {
  nameFont,
  nameLine,
  padding,
  iconWidth,
  stateLine,
  textFont,
  textLine,
  textWidth,
} from '../../daemon/map/sizes.ts';
import { renderSvg } from '../../daemon/map/svg.ts';
import { madeAt } from '../unit/map/clusters.ts';

const name = fc.oneof(
  { weight: 4, arbitrary: fc.stringMatching(/^[a-z][a-z0-9-]{0,61}[a-z0-9]$/) },
  { weight: 1, arbitrary: fc.string({ unit: 'binary', minLength: 1, maxLength: 40 }) },
);
const role = fc.constantFrom('web', 'database', 'mail');
const hostState = fc.constantFrom<HostState>(
  'ready',
  'joining',
  'suspect',
  'dead',
  'draining',
  'drained',
);
const workState = fc.constantFrom<WorkState>(
  'running',
  'starting',
  'unhealthy',
  'down',
  'unknown',
  'stopped',
);
const address = fc.oneof(
  fc.tuple(fc.nat(3), fc.nat(255)).map(([net, host]) => `10.0.${net}.${host}`),
  fc.ipV6(),
  fc.constant(null),
);

const host: fc.Arbitrary<KnownHost> = fc.record({
  name,
  state: hostState,
  silentSince: fc.constantFrom(null, '2026-12-20T14:01:57.000Z', '2026-11-20T14:01:57.000Z'),
  roles: fc.uniqueArray(role),
  address,
  meta: fc.oneof(
    fc.constant({}),
    name.map((dc) => ({ dc })),
  ),
});

/** Generates the dynamic part of the map: where services run, who holds their leases and their status. */
function dynamicState(
  hosts: readonly string[],
  work: { services: readonly KnownService[]; storage: readonly KnownStorage[] },
): fc.Arbitrary<Pick<MapInput, 'services' | 'storage'>> {
  const some = fc.subarray([...hosts]);
  const one = hosts.length === 0 ? fc.constant(null) : fc.constantFrom(null, ...hosts);
  const lease = fc.record({ holder: one, next: some });
  const services = work.services.map((service) =>
    fc
      .record({ condition: workState, running: fc.nat(service.desired), on: some, lease })
      .map((news) => ({ ...service, ...news, lease: service.lease === null ? null : news.lease })),
  );
  const storage = work.storage.map((known) =>
    fc.record({ activeOn: one, lease, having: some }).map(({ having, ...news }) => ({
      ...known,
      ...news,
      others: having.map((host) => ({ host, hasFiles: true, isInSync: host.length % 2 === 0 })),
      lease: known.lease === null ? null : news.lease,
    })),
  );
  return fc.record({ services: fc.tuple(...services), storage: fc.tuple(...storage) });
}

const known: fc.Arbitrary<MapInput> = fc
  .record({
    hosts: fc.uniqueArray(host, {
      minLength: 1,
      maxLength: 80,
      selector: (one) => one.name,
    }),
    services: fc.uniqueArray(
      fc.record({
        name,
        role,
        desired: fc.nat(9),
        hostsMax: fc.constantFrom(1, 2, Infinity),
        uses: fc.uniqueArray(name, { maxLength: 4 }),
        storage: fc.option(name),
        lease: fc.constantFrom(null, { holder: null, next: [] }),
      }),
      { maxLength: 12, selector: (one) => one.name },
    ),
    storage: fc.uniqueArray(
      fc.record({
        name,
        role,
        kind: fc.constantFrom('copied' as const, 'shared' as const, 'local' as const),
        lease: fc.constantFrom(null, { holder: null, next: [] }),
      }),
      { maxLength: 4, selector: (one) => one.name },
    ),
  })
  .chain(({ hosts, services, storage }) => {
    const still = {
      services: services.map((one) => ({ ...one, condition: 'down' as const, running: 0, on: [] })),
      storage: storage.map((one) => ({ ...one, activeOn: null, others: [] })),
    };
    return dynamicState(namesOf(hosts), still).map((work) => ({
      cluster: 'shop',
      env: 'prod',
      at: madeAt,
      seenBy: 'h1',
      hosts,
      ...work,
    }));
  });

function namesOf(hosts: readonly KnownHost[]): string[] {
  return hosts.map((one) => one.name);
}

function shuffled<T>(items: readonly T[]): fc.Arbitrary<T[]> {
  return fc.shuffledSubarray([...items], { minLength: items.length });
}

function isApart(a: MapBounds, b: MapBounds): boolean {
  return (
    a.x + a.width <= b.x || b.x + b.width <= a.x || a.y + a.height <= b.y || b.y + b.height <= a.y
  );
}

function isInside(inner: MapBounds, outer: MapBounds): boolean {
  return (
    inner.x >= outer.x &&
    inner.y >= outer.y &&
    inner.x + inner.width <= outer.x + outer.width &&
    inner.y + inner.height <= outer.y + outer.height
  );
}

function expectOrder({ lanes, boxes, width, height }: MapAnswer): void {
  const whole = { x: 0, y: 0, width, height };
  for (const places of [lanes, boxes])
    for (const [at, place] of places.entries()) {
      expect(isInside(place, whole)).toBe(true);
      expect(places.slice(at + 1).filter((other) => !isApart(place, other))).toEqual([]);
    }
  for (const box of boxes) {
    expect(lanes.filter((lane) => isInside(box, lane)).map((lane) => lane.name)).toEqual([
      box.lane,
    ]);
    const lines = box.title.length * nameLine + stateLine + box.facts.flat().length * textLine;
    expect(lines + 2 * padding).toBeLessThanOrEqual(box.height);
  }
}

test('draws every host once, without overlapping boxes or overflowing text', async () => {
  await fc.assert(
    fc.property(known, fc.boolean(), (given, isWhole) => {
      const map = layoutMap(given, { isWhole });
      expectOrder(map);
      for (const { title, state, facts } of map.boxes) {
        for (const line of title)
          expect(widthOnScreen(line.trimEnd(), nameFont)).toBeLessThanOrEqual(textWidth);
        for (const line of facts.flat())
          expect(widthOnScreen(line.trimEnd(), textFont)).toBeLessThanOrEqual(textWidth);
        expect(widthOnScreen(state, textFont)).toBeLessThanOrEqual(textWidth - iconWidth);
      }
      const hosts = map.boxes.filter(({ kind }) => kind === 'host');
      const folded = map.boxes.filter(({ kind }) => kind === 'hosts');
      const counted = folded.reduce((sum, { count = 0 }) => sum + count, hosts.length);
      expect(counted).toBe(given.hosts.length);
      expect(new Set(map.boxes.map(({ id }) => id)).size).toBe(map.boxes.length);
    }),
    { numRuns: 100 },
  );
});

test('prints every host, with a valid layout on each page', async () => {
  await fc.assert(
    fc.property(known, (given) => {
      const pages = mapPages(given, {}, formats.a4);
      pages.forEach(expectOrder);
      const hosts = pages.flatMap(({ boxes }) => boxes.filter(({ kind }) => kind === 'host'));
      expect(hosts).toHaveLength(given.hosts.length);
    }),
    { numRuns: 30 },
  );
});

test('produces identical output for any order of its input', async () => {
  const orders = known.chain((given) =>
    fc
      .record({
        hosts: shuffled(given.hosts.map((one) => ({ ...one, roles: one.roles.toReversed() }))),
        services: shuffled(
          given.services.map((one) => ({
            ...one,
            on: one.on.toReversed(),
            uses: one.uses.toReversed(),
          })),
        ),
        storage: shuffled(
          given.storage.map((one) => ({ ...one, others: one.others.toReversed() })),
        ),
      })
      .map((parts) => [given, { ...given, ...parts }] as const),
  );
  await fc.assert(
    fc.property(orders, ([one, other]) => {
      expect(renderSvg(layoutMap(other))).toBe(renderSvg(layoutMap(one)));
      expect(JSON.stringify(layoutMap(other))).toBe(JSON.stringify(layoutMap(one)));
      const [a, b] = [one, other].map((given) =>
        renderPdf(mapPages(given, {}, formats.a4), formats.a4),
      );
      expect(b).toBe(a);
    }),
    { numRuns: 30 },
  );
});

test('keeps the layout unchanged when hosts die and services move', async () => {
  const placesOf = ({ lanes, boxes, width, height }: MapAnswer) => [
    [width, height],
    lanes,
    boxes.map(({ id, title, x, y, width, height }) => [id, title, x, y, width, height]),
  ];
  const later = known.chain((before) =>
    fc
      .tuple(dynamicState(namesOf(before.hosts), before), fc.iterator(hostState))
      .map(([work, states]) => {
        const hosts = before.hosts.map((one) => {
          const state = states.next().value!;
          return { ...one, state, silentSince: state === 'dead' ? madeAt : null };
        });
        return [before, { ...before, ...work, hosts }] as const;
      }),
  );
  await fc.assert(
    fc.property(later, fc.boolean(), ([before, after], isWhole) => {
      expect(placesOf(layoutMap(after, { isWhole }))).toEqual(
        placesOf(layoutMap(before, { isWhole })),
      );
    }),
    { numRuns: 100 },
  );
});
