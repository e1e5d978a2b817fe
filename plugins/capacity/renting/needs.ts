/** Asks the planner whether one more machine would help, and which rented hosts are not needed. No side effects. */
import type { Planned, PlanHost } from '../../../crdt/plan.ts';
import type { ProviderRole } from '../automation.ts';
import type { MachineSize } from '../providers/provider.ts';
import { isRented, providerKey } from '../../../crdt/rented-hosts.ts';
import type { HostId } from '../../../crdt/ids.ts';
import { knownLevel } from '../../../crdt/levels.ts';
import { architectureIn } from '../../../crdt/containers/platforms.ts';
import { listed } from '../../../crdt/listed.ts';
import { makePlan } from '../../../daemon/health/plans/proposal.ts';
import { adviceToRemoveHost } from '../../../daemon/plan/explain/advice.ts';
import { hasInventory } from '../../../daemon/plan/placement/eligibility.ts';
import { instanceOf } from '../../../daemon/plan/data/volume-data.ts';

/** The kernel and the file system take part of what a provider advertises. */
const usableShare = 0.9;
const hostsTriedMax = 4;

export interface Needs {
  /** Why to rent a machine, and how long that must stay true. */
  readonly shortage: { readonly reason: string; readonly waitMs: number } | null;
  /** Why each rented host is needed, or '' if it is not. */
  readonly uses: ReadonlyMap<string, string>;
}

export function needsOf(
  now: Planned,
  role: ProviderRole,
  size: MachineSize | null,
  starting: number,
): Needs {
  const shortage = size && shortageOf(now, role, size, starting);
  const own = now.inputs.hosts.filter(({ roles }) => roles.includes(role.name));
  const available = own.filter(({ isAlive, isDrained }) => isAlive && !isDrained);
  const movable = new Set(
    now.inputs.services.flatMap(({ id, count }) => (count.perRole ? id : [])),
  );
  const placed = Map.groupBy(
    now.plan.placements.filter(({ service }) => movable.has(service)),
    ({ host }) => host,
  );
  const instancesOn = ({ id }: PlanHost): readonly string[] =>
    (placed.get(id) ?? []).map(instanceOf);
  const isDegraded = own.some((host) => !host.isAlive && placed.has(host.id));
  const useOf = (host: PlanHost, index: number): string => {
    if (available.filter((one) => one !== host).length < role.minHosts)
      return `the role needs ${role.minHosts} hosts`;
    if (shortage !== null && host.isDrained) return 'the role is short of capacity';
    // The plan does not show which hosts have taken over from an offline one.
    if (isDegraded) return 'another host of the role is offline';
    if (instancesOn(host).length === 0) return '';
    return index < hostsTriedMax && adviceToRemoveHost(now, host, makePlan)
      ? ''
      : `it runs ${listed(instancesOn(host))}`;
  };
  const rented = own
    .filter(isRented)
    .toSorted((a, b) => instancesOn(a).length - instancesOn(b).length);
  return { shortage, uses: new Map(rented.map((host, index) => [host.id, useOf(host, index)])) };
}

function shortageOf(
  { inputs, plan }: Planned,
  { name, minHosts, provider }: ProviderRole,
  size: MachineSize,
  starting: number,
): Needs['shortage'] {
  const alive = inputs.hosts.filter(({ roles, isAlive }) => isAlive && roles.includes(name));
  const rented = alive.filter(isRented);
  const coming =
    starting + rented.filter((host) => !hasInventory(host) || host.withheld !== undefined).length;
  const machine = (_: unknown, index: number): PlanHost => ({
    id: index.toString(16).padStart(6, 'f').padEnd(32, 'f') as HostId,
    name: `${name}-new-${index}`,
    roles: [name, ...(inputs.roles.find((one) => one.name === name)?.includes ?? [])],
    meta: { [providerKey]: provider.name, voter: 'never' },
    isAlive: true,
    isDrained: false,
    level: knownLevel,
    cpu: size.cpu,
    memoryBytes: size.memoryBytes * usableShare,
    diskBytes: size.diskBytes * usableShare,
    processors: [architectureIn(size.platform) ?? 'amd64'],
  });
  const unplacedWith = (length: number): readonly string[] =>
    makePlan({
      ...inputs,
      hosts: [...inputs.hosts, ...Array.from({ length }, machine)],
    }).unplaceable.map(({ service, slot }) => `${service}-${slot}`);
  if (plan.unplaceable.length > 0) {
    const left = new Set(unplacedWith(coming + 1));
    const helped = unplacedWith(coming).filter((one) => !left.has(one));
    if (helped.length > 0) return { reason: `for ${listed(helped)}`, waitMs: 30_000 };
  }
  return alive.length + starting < minHosts
    ? { reason: `because the role needs ${minHosts} hosts`, waitMs: 300_000 }
    : null;
}
