/**
 * Computes the steps between two plans, each with a reason, for the output of `trellis plan`. All functions in this
 * module are pure.
 */
import { compareText } from '../../../crdt/codec.ts';
import { fieldTitles } from '../../../crdt/kinds/object.ts';
import { listed } from '../../../crdt/listed.ts';
import type { Service, Storage } from '../../../crdt/objects.ts';
import type { Placement, PlanInputs, PlanStep, Planned, PlanHost } from '../../../crdt/plan.ts';
import { isSameValue } from '../../../crdt/same-value.ts';
import { emptyDynamics, storageOf } from '../leases/leases.ts';
import { candidatesOf } from '../leases/candidates.ts';
import { isDrainedReason } from '../placement/eligibility.ts';
import { compareSlots, keyOf } from '../placement/order.ts';
import { changedFields } from './version-diff.ts';
import { imageOf } from '../../../crdt/stored-images.ts';

/**
 * Returns the steps that lead from one plan to the next. `before` is null if nothing was ever committed. `asked` is the
 * reason to show for requested moves, which are already applied in the inputs of `after`.
 */
export function diffPlans(
  before: Planned | null,
  after: Planned,
  asked?: string,
): readonly PlanStep[] {
  const [was, is] = [indexOf(before), indexOf(after)];
  const arriving = [...is.placements.values()].filter(
    (one) => was.placements.get(keyOf(one))?.host !== one.host,
  );
  const requested = new Map(after.inputs.previous.map((one) => [keyOf(one), one.host]));
  const comparison: Comparison = {
    before: was,
    after: is,
    inputs: after.inputs,
    arrivals: Map.groupBy(arriving, ({ host }) => host),
    askedFor: (one) => (requested.get(keyOf(one)) === one.host ? asked : undefined),
  };
  const removed = [...was.placements.values()].filter((one) => !is.placements.has(keyOf(one)));
  return [
    ...[...is.placements.values()].flatMap((one) => stepFor(one, comparison) ?? []),
    ...removed.map((one) => stopStep(one, comparison)),
    ...storageSteps(before, after),
  ].toSorted(compareSteps);
}

const kindOrder: readonly PlanStep['kind'][] = ['start', 'update', 'move', 'stop'];

export function compareSteps(a: PlanStep, b: PlanStep): number {
  return (
    kindOrder.indexOf(a.kind) - kindOrder.indexOf(b.kind) ||
    compareText(a.service, b.service) ||
    compareSlots(a.slot, b.slot)
  );
}

interface PlanIndex {
  /** The placements by `keyOf`. */
  readonly placements: ReadonlyMap<string, Placement>;
  readonly services: ReadonlyMap<string, Service>;
  readonly hosts: ReadonlyMap<string, PlanHost>;
  readonly images: PlanInputs['images'];
}

interface Comparison {
  readonly before: PlanIndex;
  readonly after: PlanIndex;
  /** The inputs of the new plan. */
  readonly inputs: PlanInputs;
  /** The instances that each host gains. */
  readonly arrivals: ReadonlyMap<string, readonly Placement[]>;
  /** Returns the reason for a requested move, or undefined if the planner chose the placement. */
  readonly askedFor: (placement: Placement) => string | undefined;
}

function indexOf(planned: Planned | null): PlanIndex {
  return {
    placements: new Map(planned?.plan.placements.map((one) => [keyOf(one), one])),
    services: new Map(planned?.inputs.services.map((one) => [one.id, one])),
    hosts: new Map(planned?.inputs.hosts.map((one) => [one.id, one])),
    images: planned?.inputs.images,
  };
}

function hostName({ hosts }: PlanIndex, id: string): string {
  return hosts.get(id)?.name ?? id.slice(0, 8);
}

function stepFor(is: Placement, comparison: Comparison): PlanStep | null {
  const { before, after } = comparison;
  const was = before.placements.get(keyOf(is));
  const base = { service: is.serviceName, slot: is.slot, host: hostName(after, is.host) };
  const service = after.services.get(is.service);
  const atRest = service?.isEnabled === false ? ['the service is stopped'] : [];
  if (was === undefined) {
    const reason = [startReason(is, service, before), ...atRest].join('; ');
    return { ...base, kind: 'start', effect: 'add', reason };
  }
  const old = before.services.get(was.service);
  const news =
    service === undefined || old === undefined ? [] : changesOf(service, old, comparison);
  const from = hostName(before, was.host);
  if (old?.isEnabled === true && service?.isEnabled === false)
    return { ...base, host: from, kind: 'stop', effect: 'stop', reason: 'the service is stopped' };
  if (old?.isEnabled === false && service?.isEnabled === true) {
    const reason = ['the service was previously stopped', ...news].join('; ');
    return { ...base, kind: 'start', effect: 'start', reason };
  }
  if (was.host !== is.host) {
    const reason = [leaveReason(was, is, comparison), ...atRest].join('; ');
    return { ...base, kind: 'move', effect: 'move', from, reason };
  }
  if (news.length === 0) return null;
  return { ...base, kind: 'update', effect: 'change', reason: [...news, ...atRest].join('; ') };
}

function changesOf(service: Service, old: Service, comparison: Comparison): readonly string[] {
  const changed = isSameValue(service, old) ? [] : changedFields(old, service);
  // Leave these service fields out of the 'changed: …' message. They either do not affect an instance that stays on its
  // host, or have a message of their own.
  const apart = ['count', 'placement', 'isEnabled', 'restarts', 'source'];
  const fields = changed.filter((field) => !apart.includes(field));
  return [
    ...(changed.includes('restarts') ? ['a restart was requested'] : []),
    ...(fields.length === 0 ? [] : [`changed: ${fieldTitles('service', fields)}`]),
    ...(service.image === old.image ? imageChanges(service, comparison) : []),
  ];
}

/**
 * Reports that an image name now refers to a different image. This recreates every instance that uses the image,
 * regardless of which project pushed it.
 */
function imageChanges(service: Service, { before, after }: Comparison): string[] {
  const [was, is] = [before, after].map(({ images }) => imageOf(service, images)?.manifest);
  if (was === is || is === undefined) return [];
  return [`${service.image} was ${was === undefined ? 'pushed to the cluster' : 'rebuilt'}`];
}

function stopStep(was: Placement, { before, after }: Comparison): PlanStep {
  const { serviceName: service, slot } = was;
  const host = hostName(before, was.host);
  return { kind: 'stop', effect: 'remove', service, slot, host, reason: stopReason(was, after) };
}

function stopReason(was: Placement, { services, hosts }: PlanIndex): string {
  const [service, host] = [services.get(was.service), hosts.get(was.host)];
  if (service === undefined) return 'the service is removed';
  if (host === undefined) return 'the host was removed';
  if (!host.roles.includes(service.role))
    return `${host.name} no longer has the role ${service.role}`;
  return host.isDrained ? `${host.name} ${isDrainedReason}` : 'the service is scaled down';
}

/**
 * Returns the plan steps for added, changed and removed storage. The plan does not assign storage to a host, because
 * its lease decides where it is active, so the steps show the lease's preferred host.
 */
function storageSteps(before: Planned | null, after: Planned): PlanStep[] {
  const old = new Map((before?.inputs.storage ?? []).map((one) => [one.id, one]));
  const now = new Map((after.inputs.storage ?? []).map((one) => [one.id, one]));
  const effects = { start: 'add', update: 'change', stop: 'remove' } as const;
  const stepOf = (storage: Storage, of: Planned, kind: keyof typeof effects, reason: string) => ({
    kind,
    effect: effects[kind],
    object: 'storage' as const,
    service: storage.name,
    slot: '',
    host: preferredHost(storage, of),
    reason,
  });
  const gone = [...old.values()].filter(({ id }) => !now.has(id));
  const kept = [...now.values()].flatMap((storage) => {
    const was = old.get(storage.id);
    if (was === undefined) return [stepOf(storage, after, 'start', 'the storage is new')];
    const fields = changedFields(was, storage);
    if (fields.length === 0) return [];
    // Files are not moved when the path changes, because they may be large or still needed at the old path.
    const left =
      was.path === storage.path
        ? ''
        : `; existing files stay in ${was.path}, and the storage starts with the contents of ${storage.path}`;
    return stepOf(storage, after, 'update', `changed: ${fieldTitles('storage', fields)}${left}`);
  });
  const removal = 'the storage is removed; its files are kept';
  return [...kept, ...gone.map((storage) => stepOf(storage, before ?? after, 'stop', removal))];
}

function preferredHost(storage: Storage, { plan, inputs }: Planned): string {
  if (!storage.isExclusive) return `all hosts with the role ${storage.role}`;
  const followers = new Set(
    inputs.services.filter(({ follows }) => follows === storage.name).map(({ id }) => id),
  );
  const placed = plan.placements.find(({ service }) => followers.has(service))?.host;
  const host = placed ?? candidatesOf(storage, inputs, emptyDynamics).hosts[0];
  return inputs.hosts.find(({ id }) => id === host)?.name ?? 'no host';
}

function startReason(
  placement: Placement,
  service: Service | undefined,
  before: PlanIndex,
): string {
  if (service === undefined || before.services.get(placement.service) === undefined)
    return 'the service is new';
  const hadRole = before.hosts.get(placement.host)?.roles.includes(service.role) === true;
  if (service.count.perRole !== undefined || hadRole) return 'the service is scaled up';
  return `the host now has the role ${service.role}`;
}

function leaveReason(was: Placement, is: Placement, comparison: Comparison): string {
  const { before, after, inputs, arrivals } = comparison;
  const host = after.hosts.get(was.host);
  const service = after.services.get(was.service);
  if (host === undefined) return 'its host was removed';
  const data = inputs.files?.find((one) => one.storage === was.service && one.path !== undefined);
  if (data?.hosts.every((one) => one.host !== was.host) === true)
    return 'it moves to the host that has its data';
  if (host.isDrained) return `${host.name} ${isDrainedReason}`;
  if (service !== undefined && !host.roles.includes(service.role))
    return `${host.name} no longer has the role ${service.role}`;
  if (service !== undefined && storageOf(service, inputs)?.begin?.host === is.host)
    return `its storage was initialized from the files on ${hostName(after, is.host)}`;
  const asked = comparison.askedFor(is);
  if (asked !== undefined) return asked;
  const old = before.hosts.get(was.host);
  const isSmaller = host.cpu < (old?.cpu ?? 0) || host.memoryBytes < (old?.memoryBytes ?? 0);
  const arriving = new Set(arrivals.get(was.host)?.map(({ serviceName }) => serviceName));
  const names = [...arriving].filter((name) => name !== was.serviceName);
  const isLarger = !isSameValue(before.services.get(was.service)?.resources, service?.resources);
  return isSmaller || isLarger || names.length === 0
    ? `it no longer fits on ${host.name}`
    : `it frees capacity for ${listed(names)}`;
}
