import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import type { PlanInputs } from '../../../crdt/plan.ts';
import { leaseSubjects } from '../../../daemon/plan/leases/leases.ts';
import { inputHash, plan } from '../../../daemon/plan/plan.ts';
import { findViolations, cluster, keyOf, placesOf, sha256 } from './plan-arbitraries.ts';
import { testSize } from '../../run/test-size.ts';

const shuffled = (inputs: PlanInputs): fc.Arbitrary<PlanInputs> =>
  fc
    .record({
      services: fc.shuffledSubarray([...inputs.services], { minLength: inputs.services.length }),
      hosts: fc.shuffledSubarray(
        inputs.hosts.map((host) => ({ ...host, roles: host.roles.toReversed() })),
        { minLength: inputs.hosts.length },
      ),
      roles: fc.shuffledSubarray([...inputs.roles], { minLength: inputs.roles.length }),
      previous: fc.shuffledSubarray([...inputs.previous], { minLength: inputs.previous.length }),
      ...(inputs.storage === undefined
        ? {}
        : {
            storage: fc.shuffledSubarray([...inputs.storage], { minLength: inputs.storage.length }),
          }),
    })
    .map((parts) => ({ ...inputs, ...parts }));

/** Generates a cluster whose previous placements came from different inputs. */
const grown = fc
  .tuple(cluster, cluster)
  .map(([before, after]): PlanInputs => ({ ...after, previous: plan(before, sha256).placements }));

test('produces the same plan and hash for any order of the inputs', async () => {
  await fc.assert(
    fc.property(
      grown.chain((inputs) => fc.tuple(fc.constant(inputs), shuffled(inputs))),
      ([inputs, other]) => {
        expect(inputHash(other, sha256)).toBe(inputHash(inputs, sha256));
        expect(plan(other, sha256)).toEqual(plan(inputs, sha256));
      },
    ),
  );
});

test('changes nothing when planning again', async () => {
  await fc.assert(
    fc.property(grown, (inputs) => {
      const first = plan(inputs, sha256);
      const second = plan({ ...inputs, previous: first.placements }, sha256);
      expect(second.placements).toEqual(first.placements);
    }),
    { numRuns: testSize({ quick: 100, full: 400 }) },
  );
});

test('respects roles, selectors, instance limits, capacity and ports', async () => {
  await fc.assert(
    fc.property(cluster, (inputs) => {
      expect(findViolations(inputs, plan(inputs, sha256))).toEqual([]);
    }),
    { numRuns: testSize({ quick: 100, full: 400 }) },
  );
  await fc.assert(
    fc.property(grown, (inputs) => {
      expect(findViolations(inputs, plan(inputs, sha256))).toEqual([]);
    }),
    { numRuns: testSize({ quick: 100, full: 400 }) },
  );
});

test('does not move instances when hosts die or recover', async () => {
  await fc.assert(
    fc.property(cluster, fc.iterator(fc.boolean()), (inputs, alive) => {
      const first = plan(inputs, sha256);
      const hosts = inputs.hosts.map((host) => ({ ...host, isAlive: alive.next().value === true }));
      const after = placesOf(plan({ ...inputs, hosts, previous: first.placements }, sha256));
      for (const [key, host] of placesOf(first)) expect(after.get(key)).toBe(host);
    }),
  );
});

test('does not move or stop instances on a host that has not reported its resources yet', async () => {
  await fc.assert(
    fc.property(cluster, (inputs) => {
      const first = plan(inputs, sha256);
      const hosts = inputs.hosts.map((host) => ({ ...host, cpu: 0, memoryBytes: 0 }));
      const after = placesOf(plan({ ...inputs, hosts, previous: first.placements }, sha256));
      for (const [key, host] of placesOf(first)) expect(after.get(key)).toBe(host);
    }),
  );
});

test('moves only services with `relocatable: yes` to make space for a new service', async () => {
  await fc.assert(
    fc.property(cluster, (inputs) => {
      const newest = inputs.services.at(-1);
      const first = plan({ ...inputs, services: inputs.services.slice(0, -1) }, sha256);
      const after = placesOf(plan({ ...inputs, previous: first.placements }, sha256));
      const movable = inputs.services.filter(({ relocatable }) => relocatable === 'yes');
      const free = new Set([newest, ...movable].map((service) => service?.id));
      for (const placement of first.placements) {
        if (!free.has(placement.service)) expect(after.get(keyOf(placement))).toBe(placement.host);
      }
    }),
  );
});

test('moves a service without `relocatable: yes` only when its host is drained or no longer eligible', async () => {
  await fc.assert(
    fc.property(grown, (inputs) => {
      const after = placesOf(plan(inputs, sha256));
      const services = new Map(inputs.services.map((service) => [service.id, service]));
      const subjects = [...leaseSubjects(inputs).values()];
      for (const before of inputs.previous) {
        const service = services.get(before.service);
        const host = inputs.hosts.find((one) => one.id === before.host);
        const now = after.get(keyOf(before));
        if (service === undefined || host === undefined || now === undefined || now === before.host)
          continue;
        const subject = subjects.find(({ services: all }) => all.includes(service));
        const { policy, hosts } = subject?.placement ?? service.placement;
        const isAllowed =
          host.roles.includes(service.role) &&
          [service.placement.where, ...(subject?.where ?? [])].every((where) =>
            Object.entries(where).every(([k, v]) => host.meta[k] === v),
          ) &&
          (policy !== 'pinned' || hosts?.includes(host.name) === true);
        const isDedicated = inputs.roles.some(
          (role) =>
            role.isDedicated && role.name !== service.role && host.roles.includes(role.name),
        );
        const hasLimit =
          service.ports.some((port) => port.host !== undefined) ||
          service.count.perHost !== undefined;
        if (!isAllowed || isDedicated || hasLimit) continue;
        expect([service.relocatable, host.isDrained]).not.toEqual(['no', expect.anything()]);
        if (service.relocatable !== 'yes') expect(host.isDrained).toBe(true);
      }
    }),
    { numRuns: testSize({ quick: 100, full: 400 }) },
  );
});
