import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import type { HostId } from '../../../crdt/ids.ts';
import type { Placement, PlanInputs } from '../../../crdt/plan.ts';
import { plan } from '../../../daemon/plan/plan.ts';
import { rebalanced, spreadOut } from '../../../daemon/plan/placement/rebalancing.ts';
import { findViolations, hostId, hostOf, inputsOf, serviceOf, sha256 } from './plan-arbitraries.ts';
import { testSize } from '../../run/test-size.ts';

const ready = { isSteady: () => true, isSettled: () => true, isWanted: () => true };
const compute = (inputs: PlanInputs) => plan(inputs, sha256);

/** Measures how unevenly instances are spread. Returns 0 if no host has two instances of a service. */
function unevenness(placements: readonly Placement[]): number {
  const counts = new Map<string, number>();
  for (const { service, host } of placements) {
    const key = `${service}@${host}`;
    counts.set(key, (counts.get(key) ?? 0) + 1);
  }
  return [...counts.values()].reduce((sum, count) => sum + count * (count - 1), 0);
}

const service = (n: number) =>
  fc
    .record({
      count: fc.integer({ min: 1, max: 6 }),
      mostPerHost: fc.constantFrom(undefined, undefined, 2),
      memoryBytes: fc.constantFrom(undefined, 2 ** 28, 2 ** 30),
      port: fc.constantFrom(undefined, undefined, 8080),
      relocatable: fc.constantFrom(undefined, 'yes' as const, 'careful' as const, 'no' as const),
      policy: fc.constantFrom('spread' as const, 'spread' as const, 'pack' as const),
    })
    .map(({ count, mostPerHost: max, memoryBytes, port: host, relocatable, policy }) =>
      serviceOf(n, {
        count: {
          perRole: { min: count, max: count },
          ...(max === undefined ? {} : { perHost: { min: 0, max } }),
        },
        placement: { policy, where: {} },
        ...(memoryBytes === undefined ? {} : { resources: { memoryBytes } }),
        ...(host === undefined ? {} : { ports: [{ name: 'http', container: 80, host }] }),
        ...(relocatable === undefined ? {} : { relocatable }),
      }),
    );

/** Generates a cluster that was planned while some of its hosts were drained. */
const returned = fc
  .record({
    services: fc.tuple(...[0, 1, 2, 3].map(service)),
    away: fc.array(fc.boolean(), { minLength: 2, maxLength: 6 }),
  })
  .map(({ services, away }): PlanInputs => {
    const during = away.map((isDrained, n) => hostOf(n, { isDrained }));
    const before = compute(inputsOf(services, during)).placements;
    const inputs = inputsOf(
      services,
      away.map((_, n) => hostOf(n)),
      { previous: before },
    );
    return { ...inputs, previous: compute(inputs).placements };
  });

test('spreads instances more evenly with each plan until nothing moves', async () => {
  let moved = 0;
  await fc.assert(
    fc.property(returned, (given) => {
      let inputs = given;
      for (;;) {
        const next = rebalanced(inputs, ready, compute);
        if (next === null) return;
        moved += next.moves.length;
        expect(new Set(next.moves.map(({ to }) => to.service)).size).toBe(next.moves.length);
        expect(unevenness(next.plan.placements)).toBeLessThan(unevenness(inputs.previous));
        expect(findViolations(next.inputs, next.plan)).toEqual([]);
        inputs = { ...inputs, previous: next.plan.placements };
      }
    }),
    { numRuns: testSize({ quick: 100, full: 300, soak: 1_000 }) },
  );
  expect(moved).toBeGreaterThan(0);
});

const three = { perRole: { min: 3, max: 3 } };
const [h0, h1, h2] = [0, 1, 2].map(hostId) as [HostId, HostId, HostId];
const onHosts = (service: number, hosts: readonly HostId[]): readonly Placement[] =>
  hosts.map((host, slot) => ({
    service: serviceOf(service, {}).id,
    serviceName: `s${service}`,
    slot: String(slot),
    host,
  }));

test('moves one of three instances back to a returning host once it has been stable for long enough', () => {
  const inputs = inputsOf([serviceOf(0, { count: three })], [hostOf(0), hostOf(1), hostOf(2)], {
    previous: onHosts(0, [h0, h1, h0]),
  });
  expect(rebalanced(inputs, { ...ready, isSteady: (host) => host !== h2 }, compute)).toBeNull();
  expect(rebalanced(inputs, { ...ready, isSettled: () => false }, compute)).toBeNull();
  const found = rebalanced(inputs, ready, compute);
  expect(found?.moves).toMatchObject([{ from: h0, to: { slot: '2', host: h2 } }]);
  const after = { ...inputs, previous: found?.plan.placements ?? [] };
  expect(rebalanced(after, ready, compute)).toBeNull();
});

test('spreads all instances in one step on request', () => {
  const five = { perRole: { min: 5, max: 5 } };
  const inputs = inputsOf([serviceOf(0, { count: five })], [hostOf(0), hostOf(1), hostOf(2)], {
    previous: onHosts(0, [h0, h0, h0, h0, h0]),
  });
  const found = spreadOut(inputs, compute);
  expect(found?.moves).toHaveLength(3);
  expect(unevenness(compute(found!.inputs).placements)).toBe(4);
  expect(spreadOut(found!.inputs, compute)).toBeNull();
});

test.each([
  ['is not relocatable', { relocatable: 'no' as const }],
  ['uses the pack policy', { placement: { policy: 'pack' as const, where: {} } }],
  ['is stopped', { isEnabled: false }],
])('does not rebalance a service that %s', (_, spec) => {
  const inputs = inputsOf(
    [serviceOf(0, { count: three, ...spec })],
    [hostOf(0), hostOf(1), hostOf(2)],
    { previous: onHosts(0, [h0, h1, h0]) },
  );
  expect(rebalanced(inputs, ready, compute)).toBeNull();
});

test('does not move an instance to fix a difference of only one', () => {
  const inputs = inputsOf([serviceOf(0, { count: three })], [hostOf(0), hostOf(1)], {
    previous: onHosts(0, [h0, h0, h1]),
  });
  expect(rebalanced(inputs, ready, compute)).toBeNull();
});
