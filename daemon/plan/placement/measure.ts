/**
 * Defines the units in which the planner measures capacity. Whole millicores and MiB keep sums independent of the order
 * in which instances are placed. If any host runs an older release, all hosts use that release's units instead
 * (fractional cores and bytes), so that they compute the same plan. All functions in this module are pure.
 */
import { inMiB } from '../../../crdt/mebibytes.ts';
import type { Service } from '../../../crdt/objects.ts';
import { firstLevel, preemptionLevel } from '../../../crdt/levels.ts';
import type { PlanHost } from '../../../crdt/plan.ts';
import { usableMemory } from './capacity.ts';
import { memoized } from '../../../crdt/memoized.ts';

export interface Amount {
  readonly cpu: number;
  readonly memory: number;
}

/** A resource reservation. An undefined amount reserves nothing and fits even on a full host. */
export interface Need {
  readonly cpu: number | undefined;
  readonly memory: number | undefined;
}

export interface Measure {
  needOf(services: readonly Pick<Service, 'resources'>[]): Need;
  roomOf(host: PlanHost): { readonly all: Amount; readonly usable: Amount };
  /** Tolerance for rounding errors in sums of fractional cores. */
  readonly cpuSlack: number;
  readonly perCore: number;
  readonly perByte: number;
  /**
   * Returns the size of the services relative to the cluster's `total` capacity. Large services are placed first
   * because they have the fewest options.
   */
  sizeOf(services: readonly Pick<Service, 'resources'>[], total: Amount): number;
  /**
   * Whether the planner may move instances to free capacity, and fill hosts one at a time (largest first) under the
   * `pack` policy. Older releases do neither.
   */
  readonly makesRoom: boolean;
  /** Returns the reservation of one instance, which is cached because the planner asks for it very often. */
  readonly needOfInstance: (service: Service) => Need;
}

const mebibyte = 2 ** 20;

export const legacyUnits: Measure = {
  needOf: (services) => sumOf(services, { cpu: (cores) => cores, memory: (bytes) => bytes }),
  roomOf: (host) => {
    const all = { cpu: host.cpu, memory: host.memoryBytes };
    return { all, usable: { cpu: host.cpu, memory: usableMemory(host) } };
  },
  sizeOf: (services) =>
    services.reduce(
      (sum, { resources }) => sum + (resources.memoryBytes ?? 0) + (resources.cpu ?? 0) * 2 ** 30,
      0,
    ),
  makesRoom: false,
  cpuSlack: 1e-9,
  perCore: 1,
  perByte: 1,
  needOfInstance: memoized((service: Service): Need => legacyUnits.needOf([service])),
};

/** Rounds reservations up and host capacity down, so that rounding never overcommits a host. */
export const integerUnits: Measure = {
  needOf: (services) =>
    sumOf(services, {
      cpu: (cores) => Math.ceil(cores * 1_000 - 1e-6),
      memory: (bytes) => Math.ceil(bytes / mebibyte),
    }),
  roomOf: (host) => {
    const cpu = Math.floor(host.cpu * 1_000 + 1e-6);
    const all = { cpu, memory: Math.floor(host.memoryBytes / mebibyte) };
    return { all, usable: { cpu, memory: Math.floor(usableMemory(host) / mebibyte) } };
  },
  sizeOf: (services, total) => shareOf(integerUnits.needOf(services), total),
  makesRoom: true,
  cpuSlack: 0,
  perCore: 1_000,
  perByte: 1 / mebibyte,
  needOfInstance: memoized((service: Service): Need => integerUnits.needOf([service])),
};

/**
 * Returns a measure of size for a reservation: the sum of its squared shares of total CPU and total memory. No square
 * root is taken, because its result could differ between machines.
 */
export function shareOf({ cpu = 0, memory = 0 }: Need, total: Amount): number {
  return (cpu / Math.max(1, total.cpu)) ** 2 + (memory / Math.max(1, total.memory)) ** 2;
}

/** Selects the units for planning. All hosts must compute the same plan, including those on an older release. */
export function measureFor(hosts: readonly Pick<PlanHost, 'level'>[]): Measure {
  return hosts.every(({ level = firstLevel }) => level >= preemptionLevel)
    ? integerUnits
    : legacyUnits;
}

function sumOf(
  services: readonly Pick<Service, 'resources'>[],
  count: { readonly cpu: (cores: number) => number; readonly memory: (bytes: number) => number },
): Need {
  let cpu: number | undefined;
  let memory: number | undefined;
  for (const { resources } of services) {
    if (resources.cpu !== undefined) cpu = (cpu ?? 0) + count.cpu(resources.cpu);
    if (resources.memoryBytes !== undefined)
      memory = (memory ?? 0) + count.memory(resources.memoryBytes);
  }
  return { cpu, memory };
}

export interface ReservedCapacity extends Amount {
  readonly usable: Amount;
}

export function fitsIn(
  need: Need,
  { usable, cpu, memory }: ReservedCapacity,
  { cpuSlack }: Measure,
): boolean {
  return (
    !(need.memory !== undefined && memory + need.memory > usable.memory) &&
    !(need.cpu !== undefined && cpu + need.cpu > usable.cpu + cpuSlack)
  );
}

/**
 * Describes the capacity that a host is missing, as in 'needs 2 CPUs but has 1 available'. Returns null if the
 * reservation fits.
 */
export function describeShortfall(
  need: Need,
  promised: ReservedCapacity,
  measure: Measure,
): string | null {
  if (fitsIn(need, promised, measure)) return null;
  const { cpu = 0, memory = 0 } = need;
  const { usable } = promised;
  const bytes = (amount: number): string => inMiB(amount / measure.perByte);
  const cores = (amount: number): number => Math.round((amount / measure.perCore) * 100) / 100;
  const lacks: string[] = [];
  if (!fitsIn({ ...need, cpu: undefined }, promised, measure))
    lacks.push(
      `needs ${bytes(memory)} of memory but has ${bytes(Math.max(0, usable.memory - promised.memory))} available`,
    );
  if (!fitsIn({ ...need, memory: undefined }, promised, measure))
    lacks.push(
      `needs ${cpu / measure.perCore} ${cpu === measure.perCore ? 'CPU' : 'CPUs'} but has ${cores(Math.max(0, usable.cpu - promised.cpu))} available`,
    );
  return lacks.join(', and ');
}
