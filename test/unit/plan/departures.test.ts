import { describe, expect, test } from 'vitest';
import type { InstanceFact } from '../../../crdt/facts/instances-fact.ts';
import type { HostId } from '../../../crdt/ids.ts';
import type { ServiceSpec } from '../../../crdt/kinds/service.ts';
import { Departures } from '../../../daemon/plan/departures.ts';
import { slotKey } from '../../../daemon/plan/failover-input.ts';
import { hostId, hostOf, inputsOf, serviceOf } from '../../property/plan/plan-arbitraries.ts';

const [first, second, third] = [0, 1, 2].map(hostId).toSorted() as [HostId, HostId, HostId];

/** A cluster with one service, seen from one of its hosts. Slots are numbered, in the order of `plan`. */
class Place {
  self = second;
  plan: readonly HostId[] = [];
  /** Slots with the hosts where each serves. */
  serving: readonly (readonly HostId[])[] = [];
  /** Something else is to run on this host and does not. */
  isAwaited = false;
  /** Of that other service. */
  other: Partial<ServiceSpec> = {};
  spec: Partial<ServiceSpec> = {};
  readonly #departures = new Departures();

  /** Slots that stay, and slots that leave. */
  at(nowMs: number): readonly [stay: readonly string[], leave: readonly string[]] {
    const service = serviceOf(0, { count: { perRole: { min: 1, max: 9 } }, ...this.spec });
    const other = serviceOf(1, this.other);
    const place = (slot: number, host: HostId) => ({
      service: service.id,
      serviceName: 's0',
      slot: String(slot),
      host,
    });
    const places = this.plan.map((host, slot) => place(slot, host));
    const found = this.#departures.look({
      nowMs,
      self: this.self,
      inputs: inputsOf(
        [service, other],
        [{ ...hostOf(0, { memoryBytes: 8 * 2 ** 30 }), id: this.self }],
      ),
      places,
      own: [
        ...places.filter(({ host }) => host === this.self),
        ...(this.isAwaited ? [{ ...place(0, this.self), service: other.id }] : []),
      ],
      mine: this.serving.flatMap((hosts, slot) =>
        hosts.includes(this.self)
          ? [
              {
                serviceId: service.id,
                slot: String(slot),
                instance: `s0-${slot}`,
                state: 'running',
              } as InstanceFact,
            ]
          : [],
      ),
      seen: new Map(
        this.serving.map((hosts, slot) => [
          slotKey(service.id, String(slot)),
          hosts.map((host) => ({ host, isHealthy: true })),
        ]),
      ),
    });
    const leave = found.leaving.map(({ instance }) => instance);
    return [found.keep.filter((one) => !leave.includes(one)), leave];
  }
}

function placeOf(given: Partial<Place>): Place {
  return Object.assign(new Place(), given);
}

describe('an instance without a place on its host', () => {
  test('stays until its successor serves, and leaves then', () => {
    const place = placeOf({ plan: [third], serving: [[second]] });
    for (const atMs of [0, 10_000_000]) expect(place.at(atMs)).toEqual([['s0-0'], []]);
    place.serving = [[second, third]];
    expect(place.at(10_000_001)).toEqual([[], ['s0-0']]);
  });

  test('leaves when fewer are wanted, as long as others serve', () => {
    expect(placeOf({ plan: [third], serving: [[third], [second]] }).at(0)).toEqual([[], ['s0-1']]);
    expect(placeOf({ plan: [third], serving: [[], [second]] }).at(0)).toEqual([[], []]);
    expect(placeOf({ plan: [], serving: [[second]] }).at(0)).toEqual([[], []]);
  });

  const large = { resources: { memoryBytes: 5 * 2 ** 30 } };
  const published = {
    ports: [{ name: 'http', container: 80, host: 8080, protocol: 'tcp' as const }],
  };

  test.each([
    ['does not start for reasons of its own', {}],
    ['is stopped', { ...large, isEnabled: false }],
    ['is a standby', { ...large, ...published, isExclusive: true as const }],
  ])('does not give way to an instance that %s', (_, other) => {
    const spec = { ...large, ...published };
    const place = placeOf({ plan: [third], serving: [[second]], isAwaited: true, spec, other });
    for (const atMs of [0, 10_000_000]) expect(place.at(atMs)).toEqual([['s0-0'], []]);
  });

  test.each([
    ['memory', large],
    ['port', published],
  ])('gives way after two minutes to what waits for its %s', (_, spec) => {
    const place = placeOf({
      plan: [third],
      serving: [[second]],
      isAwaited: true,
      spec,
      other: spec,
    });
    expect(place.at(0)).toEqual([['s0-0'], []]);
    expect(place.at(119_999)).toEqual([['s0-0'], []]);
    expect(place.at(120_000)).toEqual([[], []]);
  });

  test('gives way to one of several hosts that took its place over, when the planned one never serves', () => {
    const serving = [[first, second]];
    const place = placeOf({ plan: [third], serving });
    expect(place.at(0)).toEqual([['s0-0'], []]);
    expect(place.at(120_000)).toEqual([[], ['s0-0']]);
    const other = placeOf({ plan: [third], serving, self: first });
    for (const atMs of [0, 120_000]) expect(other.at(atMs)).toEqual([['s0-0'], []]);
  });

  test.each([
    ['is stopped', { isEnabled: false }],
    ['may run only once', { isExclusive: true as const, count: { perRole: { min: 1, max: 1 } } }],
  ])('ends at once when its service %s', (_, spec) => {
    expect(placeOf({ plan: [third], serving: [[second, third]], spec }).at(0)).toEqual([[], []]);
  });
});
