/**
 * Room as the planner counts it: whole thousandths of a core and whole MiB, so that sums do not depend on the order in which
 * instances come to a host. Where a host of an earlier release computes plans, too, all count as it does: in cores and bytes, as
 * they are written. Pure.
 */
import { inMiB } from '../../crdt/mebibytes.ts';
import type { Service } from '../../crdt/objects.ts';
import { firstLevel, roomMadeLevel } from '../../crdt/levels.ts';
import type { PlanHost } from '../../crdt/plan.ts';
import { usableMemory } from './room.ts';

export interface Amount {
  readonly cpu: number;
  readonly memory: number;
}

/** Undefined: nothing is reserved, and that fits on a full host, too. */
export interface Need {
  readonly cpu: number | undefined;
  readonly memory: number | undefined;
}

export interface Measure {
  /** The sum of all that these services reserve. */
  needOf(services: readonly Pick<Service, 'resources'>[]): Need;
  /** The size of a host, and the part of it that may be promised. */
  roomOf(host: PlanHost): { readonly all: Amount; readonly usable: Amount };
  /** Sums of fractions are not exact. */
  readonly cpuSlack: number;
  readonly perCore: number;
  readonly perByte: number;
  /** How large services are for hosts that have `total` together: large things are placed first, since they have the least choice. */
  sizeOf(services: readonly Pick<Service, 'resources'>[], total: Amount): number;
  /** Former releases neither move instances to make room, nor fill hosts one by one with policy `pack`, the largest first. */
  readonly makesRoom: boolean;
  /** Needs of services, which never change. */
  readonly known: WeakMap<object, Need>;
}

const mebibyte = 2 ** 20;

export const asWritten: Measure = {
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
  known: new WeakMap(),
};

/** Needs are rounded up and hosts down: nothing is promised that is not there. */
export const inWholes: Measure = {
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
  sizeOf: (services, total) => shareOf(inWholes.needOf(services), total),
  makesRoom: true,
  cpuSlack: 0,
  perCore: 1_000,
  perByte: 1 / mebibyte,
  known: new WeakMap(),
};

/** Sum of the squares of all shares: equal on every machine, unlike its root. */
export function shareOf({ cpu = 0, memory = 0 }: Need, total: Amount): number {
  return (cpu / Math.max(1, total.cpu)) ** 2 + (memory / Math.max(1, total.memory)) ** 2;
}

/** Plans of all hosts have to agree, also of those that run an earlier release. */
export function measureFor(hosts: readonly Pick<PlanHost, 'level'>[]): Measure {
  return hosts.every(({ level = firstLevel }) => level >= roomMadeLevel) ? inWholes : asWritten;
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

/** A host with what is promised on it. */
export interface Promised {
  readonly usable: Amount;
  readonly cpu: number;
  readonly memory: number;
}

export function fitsIn(
  need: Need,
  { usable, cpu, memory }: Promised,
  { cpuSlack }: Measure,
): boolean {
  return (
    !(need.memory !== undefined && memory + need.memory > usable.memory) &&
    !(need.cpu !== undefined && cpu + need.cpu > usable.cpu + cpuSlack)
  );
}

/** The room that is lacking on a host, for people; completes 'h1 …'. Null: it fits. */
export function lackOf(need: Need, promised: Promised, measure: Measure): string | null {
  if (fitsIn(need, promised, measure)) return null;
  const { cpu = 0, memory = 0 } = need;
  const { usable } = promised;
  const bytes = (amount: number): string => inMiB(amount / measure.perByte);
  const cores = (amount: number): number => Math.round((amount / measure.perCore) * 100) / 100;
  const lacks: string[] = [];
  if (!fitsIn({ ...need, cpu: undefined }, promised, measure))
    lacks.push(
      `needs ${bytes(memory)} of memory, has ${bytes(Math.max(0, usable.memory - promised.memory))} left`,
    );
  if (!fitsIn({ ...need, memory: undefined }, promised, measure))
    lacks.push(
      `needs ${cpu / measure.perCore} ${cpu === measure.perCore ? 'processor' : 'processors'}, has ${cores(Math.max(0, usable.cpu - promised.cpu))} left`,
    );
  return lacks.join(', and ');
}
