/** Compares how well the planner finds and frees capacity with an exact solver and with known lower bounds. */
import { createHash } from 'node:crypto';
import { describe, expect, test } from 'vitest';
import type { ServiceSpec } from '../../../crdt/kinds/service.ts';
import { knownLevel, preemptionLevel } from '../../../crdt/levels.ts';
import type { Service } from '../../../crdt/objects.ts';
import type { Placement, PlanInputs } from '../../../crdt/plan.ts';
import { plan } from '../../../daemon/plan/plan.ts';
import { drawFrom, generateCluster, triplets } from './generated-clusters.ts';
import { fewestMoves } from './exact-solver.ts';
import { fewestHosts } from './lower-bound.ts';
import { hostOf, inputsOf, serviceOf, sha256 } from './plan-arbitraries.ts';

const gibibyte = 2 ** 30;
const seeds = (count: number): readonly number[] => Array.from({ length: count }, (_, n) => n);
const hostsUsed = (placements: readonly Placement[]): number =>
  new Set(placements.map(({ host }) => host)).size;

/** Generates a nearly full cluster of at most 6 hosts and 12 services. */
function smallCluster(seed: number): PlanInputs {
  const draw = drawFrom(seed);
  const hosts = seeds(draw([2, 3, 4, 5, 6], 'hosts')).map((n) =>
    hostOf(n, { memoryBytes: draw([4, 8], `memory ${n}`) * gibibyte }),
  );
  const services = seeds(draw([4, 6, 8, 10, 12], 'services')).map((n): Service => {
    const spec: Partial<ServiceSpec> = {
      relocatable: draw(['yes', 'yes', 'careful'], `moves ${n}`),
      resources: {
        cpu: draw([0.5, 1, 1.5, 2, 2.5, 3], `cpu ${n}`),
        memoryBytes: draw([0.5, 1, 1.5, 2, 3], `needs ${n}`) * gibibyte,
      },
    };
    return serviceOf(n, spec);
  });
  return inputsOf(services, hosts);
}

describe('planner in a small cluster', () => {
  test('places every service whenever an exact solver can', () => {
    for (const seed of seeds(40)) {
      const inputs = smallCluster(seed);
      const hasRoom = fewestMoves(inputs, []) !== null;
      expect([seed, plan(inputs, sha256).unplaceable.length === 0]).toEqual([seed, hasRoom]);
    }
  });

  test('moves as few instances as an exact solver to fit one more', () => {
    const moved: number[] = [];
    for (const seed of seeds(50)) {
      const inputs = smallCluster(seed);
      const [last, ...others] = inputs.services.toReversed();
      const before = plan({ ...inputs, services: others }, sha256);
      if (last === undefined || before.unplaceable.length > 0) continue;
      const previous = before.placements;
      const after = plan({ ...inputs, previous }, sha256);
      const homes = new Map(previous.map(({ service, host }) => [service, host]));
      const moves = after.placements.filter(
        ({ service, host }) => homes.has(service) && homes.get(service) !== host,
      );
      const found = after.unplaceable.length === 0 ? moves.length : null;
      expect([seed, found]).toEqual([seed, fewestMoves(inputs, previous)]);
      moved.push(found ?? 0);
    }
    expect(new Set(moved).size).toBeGreaterThan(2);
  });
});

describe('planner with the pack policy', () => {
  test('uses at most 5% more hosts than the lower bound', () => {
    for (const seed of seeds(3)) {
      const draw = drawFrom(seed);
      const hosts = seeds(200).map((n) => {
        const size = draw([1, 1, 2], `size ${n}`);
        return hostOf(n, { cpu: 8 * size, memoryBytes: 16 * size * gibibyte });
      });
      const services = seeds(1_200).map((n) =>
        serviceOf(n, {
          placement: { policy: 'pack' },
          resources: {
            cpu: draw([0.1, 0.25, 0.5, 1, 2], `cpu ${n}`),
            memoryBytes: draw([0.125, 0.25, 0.5, 1, 2, 4], `memory ${n}`) * gibibyte,
          },
        }),
      );
      const inputs = inputsOf(services, hosts);
      const { placements, unplaceable } = plan(inputs, sha256);
      expect(unplaceable).toEqual([]);
      expect(hostsUsed(placements)).toBeLessThanOrEqual(1.05 * fewestHosts(inputs));
    }
  });

  test('uses at most 20% more hosts than the optimum for triplets that fill hosts exactly', () => {
    for (const count of [10, 40]) {
      const { placements, unplaceable } = plan(triplets(count, count, count), sha256);
      expect(unplaceable).toEqual([]);
      expect(hostsUsed(placements)).toBeLessThanOrEqual(1.2 * count);
    }
  });
});

test('changes nothing when planning a large cluster again', () => {
  for (const seed of seeds(30)) {
    const inputs = generateCluster(seed, knownLevel);
    const first = plan(inputs, sha256);
    const again = plan({ ...inputs, previous: first.placements }, sha256);
    expect([seed, again.placements]).toEqual([seed, first.placements]);
  }
});

/** Hosts of the previous release validate these plans. The expected digest was produced by that release. */
test('places instances exactly as the previous release does while the cluster has such hosts', () => {
  const digest = createHash('sha256');
  for (const seed of seeds(60)) {
    const inputs = generateCluster(seed, preemptionLevel - 1);
    const first = plan(inputs, sha256);
    const hosts = inputs.hosts.map((host, n) => ({
      ...host,
      isDrained: n === seed % 7,
      cpu: Math.max(1, host.cpu - (n % 2)),
    }));
    const second = plan({ ...inputs, hosts, previous: first.placements }, sha256);
    for (const { placements } of [first, second])
      digest.update(JSON.stringify(placements.map((one) => [one.service, one.slot, one.host])));
  }
  expect(digest.digest('hex')).toBe(
    'd3e6f2516bc8903f8c273589e83220e6a0e501c11bacc3244aa52989db76ef88',
  );
});
