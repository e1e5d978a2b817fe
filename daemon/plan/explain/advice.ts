/**
 * Computes recommendations by planning a slightly different cluster and comparing the result with the current plan.
 * Recommendations are never applied automatically; each names the command that applies it. All functions in this module
 * are pure.
 */
import { isHeld } from '../../../crdt/held-hosts.ts';
import { listed, count } from '../../../crdt/listed.ts';
import { inMiB } from '../../../crdt/mebibytes.ts';
import type { HostId } from '../../../crdt/ids.ts';
import type { Plan, PlanHost, PlanInputs, Planned } from '../../../crdt/plan.ts';
import { leaseNameOfService } from '../leases/leases.ts';
import { overcommittedHosts } from './overcommitted.ts';
import { reservedBy, usableMemory, reservedMemoryByHost } from '../placement/capacity.ts';
import { keyOf } from '../placement/order.ts';
import { idleReason } from '../placement/eligibility.ts';
import { formatMoves } from '../placement/rebalancing.ts';
import { isWitness } from '../../../crdt/witness-hosts.ts';
import { failureDomainOf } from '../../../crdt/failure-domains.ts';

export interface Recommendation {
  readonly text: string;
  /** The command that applies the recommendation. */
  readonly command: string;
}

/**
 * The maximum number of hosts to evaluate for one kind of recommendation, such as draining a lightly loaded host or
 * giving a role to an unused one.
 */
const hostsTriedMax = 8;
/** The share of total capacity that must remain free after a host is removed. */
const freeShare = 0.2;
const namesMax = 5;
const mebibyte = 2 ** 20;

type Planner = (inputs: PlanInputs) => Plan;

export type { Planned };

/** Returns live, undrained hosts that have a role, starting with the smallest share of reserved memory. */
export function emptiestHosts({ inputs, plan }: Planned): readonly PlanHost[] {
  const promised = reservedMemoryByHost(inputs, plan.placements);
  const shareOf = (host: PlanHost): number => (promised.get(host.id) ?? 0) / usableMemory(host);
  return inputs.hosts
    .filter((host) => host.isAlive && !host.isDrained && host.roles.length > 0)
    .filter((host) => host.memoryBytes > 0)
    .toSorted((a, b) => shareOf(a) - shareOf(b) || (a.id < b.id ? -1 : 1))
    .slice(0, hostsTriedMax);
}

/** Recommends removing the host if the other hosts can run all its instances and still have spare capacity. */
export function adviceToRemoveHost(
  now: Planned,
  host: PlanHost,
  makePlan: Planner,
): Recommendation | null {
  const inputs = { ...now.inputs, hosts: now.inputs.hosts.filter(({ id }) => id !== host.id) };
  const hasEnough = now.inputs.roles
    .filter(({ name }) => host.roles.includes(name))
    .every(({ name, minHosts }) => availableHosts(inputs, name).length >= Math.max(1, minHosts));
  if (!hasEnough || isNeededForFailover(now.inputs, host)) return null;
  const plan = makePlan(inputs);
  const isWorse =
    plan.placements.length < now.plan.placements.length - countPerHost(now, host.id) ||
    plan.unplaceable.length > now.plan.unplaceable.length ||
    onSeveralHosts(plan) < onSeveralHosts(now.plan) ||
    plan.warnings.some((warning) => !now.plan.warnings.includes(warning));
  if (isWorse || !hasSpareCapacity({ inputs, plan }, host)) return null;
  const text = `${host.name} is not needed: the other hosts can run all of its instances and still have 20% of their CPU and memory free`;
  return { text, command: `trellis host remove ${host.name} --drain` };
}

/** Whether a host has one of the few copies of a storage, or is the only host of its site. */
function isNeededForFailover({ hosts, replicaHosts = {} }: PlanInputs, host: PlanHost): boolean {
  const site = failureDomainOf(host);
  return (
    Object.values(replicaHosts).some((one) => one.hosts?.includes(host.id)) ||
    (site !== '' && hosts.filter((one) => failureDomainOf(one) === site).length === 1)
  );
}

function availableHosts({ hosts }: PlanInputs, role: string): readonly PlanHost[] {
  return hosts.filter((host) => idleReason(host) === null && host.roles.includes(role));
}

/** Counts the services that run on more than one host and therefore survive a host failure. */
function onSeveralHosts({ placements }: Plan): number {
  const own = Map.groupBy(placements, ({ service }) => service).values();
  return [...own].filter((places) => places.some(({ host }) => host !== places[0]?.host)).length;
}

/**
 * Counts a host's instances of services that run on every host. They need not be placed elsewhere when that host is
 * removed.
 */
function countPerHost({ inputs, plan }: Planned, host: HostId): number {
  const own = new Set(
    inputs.services.flatMap((one) => (one.count.perRole === undefined ? one.id : [])),
  );
  return plan.placements.filter((one) => one.host === host && own.has(one.service)).length;
}

function hasSpareCapacity({ inputs, plan }: Planned, gone: PlanHost): boolean {
  const services = new Map(inputs.services.map((one) => [one.id, one]));
  return gone.roles.every((role) => {
    const hosts = availableHosts(inputs, role);
    const ids = new Set(hosts.map(({ id }) => id));
    const taken = reservedBy(
      plan.placements.flatMap(({ host, service }) =>
        ids.has(host) ? (services.get(service) ?? []) : [],
      ),
    );
    const limit = (of: (host: PlanHost) => number): number =>
      (1 - freeShare) * hosts.reduce((sum, host) => sum + of(host), 0);
    return taken.memoryBytes <= limit(usableMemory) && taken.cpu <= limit(({ cpu }) => cpu);
  });
}

/** Recommends giving a role to a host that has none, if it could then run instances that cannot be placed now. */
export function adviceForSpare(
  now: Planned,
  host: PlanHost,
  makePlan: Planner,
): Recommendation | null {
  for (const role of rolesInNeed(now)) {
    const hosts = now.inputs.hosts.map((one) => (one === host ? { ...one, roles: [role] } : one));
    const plan = makePlan({ ...now.inputs, hosts });
    const placed = newlyPlaced(now.plan, plan);
    if (placed.length > 0)
      return {
        text: `add the role ${role} to ${host.name}: it is a spare host and could run ${listed(placed, namesMax)}`,
        command: `trellis role add ${role} --host ${host.name}`,
      };
  }
  return null;
}

export function spareHosts({ hosts }: PlanInputs): readonly PlanHost[] {
  return hosts
    .filter((host) => host.roles.length === 0 && host.isAlive && !host.isDrained)
    .filter((host) => !isHeld(host.meta) && !isWitness(host))
    .slice(0, hostsTriedMax);
}

/** For each role with unplaceable instances, recommends adding a host that is large enough to run them all. */
export function adviceToGrow(now: Planned, makePlan: Planner): readonly Recommendation[] {
  return rolesInNeed(now).flatMap((role) => {
    const services = new Map(now.inputs.services.map((service) => [service.name, service]));
    const lacking = now.plan.unplaceable.flatMap(({ service }) => services.get(service) ?? []);
    const need = reservedBy(lacking.filter((service) => service.role === role));
    const like = now.inputs.hosts.find(({ roles }) => roles.includes(role)) ?? now.inputs.hosts[0];
    if (like === undefined) return [];
    const { cpu, memoryBytes, words } = hostFor(need);
    const more = { name: 'one more host', roles: [role], isAlive: true, isDrained: false };
    const size = { cpu, memoryBytes, diskBytes: Number.MAX_SAFE_INTEGER };
    const host = { ...like, ...more, id: 'f'.repeat(32) as HostId, ...size };
    const plan = makePlan({ ...now.inputs, hosts: [...now.inputs.hosts, host] });
    const placed = newlyPlaced(now.plan, plan);
    if (placed.length === 0) return [];
    const text = `an additional host with the role ${role}${words} could run ${listed(placed, namesMax)}`;
    return [{ text, command: `trellis invite --role ${role}` }];
  });
}

/**
 * Tries moving instances that are normally only moved on request, in order to free capacity for unplaced instances or
 * relieve an overcommitted host. Returns the plan inputs with those moves made, or null if they do not help.
 */
export function movedForCapacity(now: Planned, makePlan: Planner): PlanInputs | null {
  if (now.plan.unplaceable.length === 0 && overcommittedHosts(now).length === 0) return null;
  const services = now.inputs.services.map((service) =>
    service.relocatable === 'no' ? service : { ...service, relocatable: 'yes' as const },
  );
  const plan = makePlan({ ...now.inputs, services });
  if (newlyPlaced(now.plan, plan).length + relievedHosts(now, plan).length === 0) return null;
  const places = new Map(plan.placements.map((one) => [keyOf(one), one]));
  const previous = now.inputs.previous.map((one) => places.get(keyOf(one)) ?? one);
  return { ...now.inputs, previous };
}

export function adviceToMove(now: Planned, makePlan: Planner): Recommendation | null {
  const inputs = movedForCapacity(now, makePlan);
  if (inputs === null) return null;
  const plan = makePlan(inputs);
  const placed = newlyPlaced(now.plan, plan);

  const homes = new Map(now.plan.placements.map((one) => [keyOf(one), one.host]));
  const moves = plan.placements.flatMap((to) => {
    const from = homes.get(keyOf(to));
    return from === undefined || from === to.host ? [] : [{ from, to }];
  });
  const relieved = relievedHosts(now, plan);
  const gains = [
    ...(placed.length === 0 ? [] : [`frees capacity for ${listed(placed, namesMax)}`]),
    ...(relieved.length === 0
      ? []
      : [`resolves the overcommitment on ${listed(relieved, namesMax)}`]),
  ];
  if (gains.length === 0 || moves.length === 0) return null;
  const text = `move ${listed(formatMoves(moves, inputs), namesMax)}: this ${gains.join(', and ')}`;
  return { text, command: 'trellis plan make-room' };
}

/** Returns recommendations for overcommitted hosts that cannot be relieved by moving instances. */
export function adviceToRelieve(now: Planned, makePlan: Planner): readonly Recommendation[] {
  const inputs = movedForCapacity(now, makePlan);
  const left = overcommittedHosts(inputs === null ? now : { inputs, plan: makePlan(inputs) });
  return left.slice(0, hostsTriedMax).map(({ text, largest }) => {
    const { name, role, relocatable, id } = largest;
    const less = `${text}. No move was found that resolves this: reduce the reservation of ${name}`;
    const isFree =
      relocatable !== 'no' &&
      largest.count.perRole !== undefined &&
      leaseNameOfService(id, now.inputs) === null;
    if (!isFree) return { text: less, command: `trellis service show ${name}` };
    const { words } = hostFor(reservedBy([largest]));
    return {
      text: `${less}, or add a host with the role ${role}${words}`,
      command: `trellis invite --role ${role}`,
    };
  });
}

/**
 * Returns the smallest host size that fits the given CPU and memory reservations. `words` describes it for a message,
 * as in ' and at least 2 CPUs', and mentions only the resources that are reserved.
 */
function hostFor(
  need: ReturnType<typeof reservedBy>,
): Pick<PlanHost, 'cpu' | 'memoryBytes'> & { readonly words: string } {
  const cpu = Math.max(1, Math.ceil(need.cpu));
  // Hosts report their memory in whole MiB, rounded down.
  const mebibytes = Math.ceil(
    Math.ceil(need.memoryBytes / mebibyte) / usableMemory({ memoryBytes: 1 }),
  );
  const memoryBytes = mebibytes * mebibyte;
  const sizes = [
    ...(need.cpu > 0 ? [count(cpu, 'CPU')] : []),
    ...(memoryBytes > 0 ? [`${inMiB(memoryBytes)} of memory`] : []),
  ];
  const words = sizes.length === 0 ? '' : ` and at least ${sizes.join(' and ')}`;
  return { cpu, memoryBytes, words };
}

function relievedHosts(now: Planned, plan: Plan): readonly string[] {
  const still = new Set(overcommittedHosts({ ...now, plan }).map(({ host }) => host.id));
  return overcommittedHosts(now).flatMap(({ host }) => (still.has(host.id) ? [] : host.name));
}

function rolesInNeed({ inputs, plan }: Planned): readonly string[] {
  const lacking = new Set(plan.unplaceable.map(({ service }) => service));
  const roles = inputs.services.flatMap(({ name, role }) => (lacking.has(name) ? role : []));
  return [...new Set(roles)].toSorted();
}

function newlyPlaced(before: Plan, after: Plan): readonly string[] {
  const placed = new Set(after.placements.map((one) => `${one.serviceName}-${one.slot}`));
  const lacking = before.unplaceable.map(({ service, slot }) => `${service}-${slot}`);
  return lacking.filter((name) => placed.has(name));
}
