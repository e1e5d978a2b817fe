/**
 * Predicts what happens to each instance when a plan is applied. All functions in this module are pure.
 *
 * A moving instance keeps running until its replacement is ready, unless its files exist on only one host. A service
 * under a lease is handed over, so it stops on one host before it starts on the other. A container is recreated when
 * its hash changes; see `container-hash.ts`.
 */
import type { ClusterId, HostId } from '../../../crdt/ids.ts';
import type { Service } from '../../../crdt/objects.ts';
import type { PlanHost, PlanInputs, PlanStep, Slot, Planned } from '../../../crdt/plan.ts';
import { isSameValue } from '../../../crdt/same-value.ts';
import { referencesOf } from '../../../crdt/file/templates.ts';
import type { LeaseName } from '../../lease/model.ts';
import { emptyDynamics } from '../leases/leases.ts';
import { eligibleCandidates, mayStay } from '../leases/candidates.ts';
import { servicesOnStorage } from '../data/data-placements.ts';
import { isDrainedReason } from '../placement/eligibility.ts';
import { committedInputs, leaseNameOfService, leaseSubjects, storageOf } from '../leases/leases.ts';
import { compareSlots, keyOf } from '../placement/order.ts';
import { containerSpec } from '../render/render.ts';
import { revisionOf } from '../rollout/revisions.ts';
import { rolloutOf } from '../rollout/rollout-records.ts';
import { memoized } from '../../../crdt/memoized.ts';
import { imageOf } from '../../../crdt/stored-images.ts';

const hostIsGone = 'its host was removed';

export interface PlanTransition {
  /** The active plan, or null if none was ever committed and no managed containers are running. */
  readonly before: Planned | null;
  readonly after: Planned;
  /** The steps between the two plans. Their `reason` texts are reused to explain what happens to each instance. */
  readonly steps: readonly PlanStep[];
  readonly clusterId: ClusterId;
  readonly sha256: (bytes: Uint8Array) => Uint8Array;
  /**
   * Returns the revision that an instance's host reports, which may be outdated if a rollout never reached it.
   * Undefined if it was not reported.
   */
  readonly revisionOf?: (instance: PlacedInstance) => string | undefined;
}

export interface PlacedInstance {
  readonly service: string;
  readonly slot: Slot;
  readonly host: HostId;
}

/**
 * The planned action for an instance. With `moves`, it keeps running until its replacement is ready. With
 * `handed-over`, it stops before it starts on another host.
 */
type PlannedAction = 'stays' | 'moves' | 'recreated' | 'handed-over' | 'ends';

export interface InstanceAction<T extends PlacedInstance = PlacedInstance> {
  readonly instance: T;
  readonly action: PlannedAction;
  readonly why: string;
}

export interface ActionPredictor {
  /**
   * Whether the plan may affect the named service. If not, all its instances stay as they are, and no actions are
   * predicted for them.
   */
  concerns(service: string): boolean;
  /**
   * Returns the planned actions by service name. Instances that are not in the previous plan are omitted, because they
   * stop regardless of this plan.
   */
  verdicts<T extends PlacedInstance>(
    instances: readonly T[],
  ): ReadonlyMap<string, readonly InstanceAction<T>[]>;
}

export function createActionPredictor(transition: PlanTransition): ActionPredictor {
  const { before } = transition;
  if (before === null) return { concerns: () => false, verdicts: () => new Map() };
  const concerned = affectedServices(before, transition);
  const judge = instancePredictor(before, transition, concerned);
  return {
    concerns: (service) => concerned.has(service),
    verdicts: <T extends PlacedInstance>(instances: readonly T[]) => {
      const actions = instances.flatMap((instance) => {
        const verdict = concerned.has(instance.service) ? judge(instance) : null;
        return verdict === null ? [] : [{ instance, ...verdict }];
      });
      const judged = Map.groupBy(actions, ({ instance }) => instance.service);
      return withFollowers(judged, transition.after.inputs);
    },
  };
}

function newlyImmediateServices(
  before: PlanInputs,
  { changes = [], services }: PlanInputs,
): readonly string[] {
  const isNow = changes.filter((one) => one.isNow === true && one.isDone !== true);
  if (isNow.length === 0) return [];
  const was = new Set(before.changes?.flatMap((one) => (one.isNow === true ? one.service : [])));
  const ids = new Set(isNow.flatMap(({ service }) => (was.has(service) ? [] : service)));
  return services.flatMap(({ id, name }) => (ids.has(id) ? name : []));
}

/** Returns what a service's containers take from its image, whichever record the image is stored in. */
function contentOf(service: Service, { images }: PlanInputs): unknown {
  const { manifest = null, ports = null } = imageOf(service, images) ?? {};
  return [manifest, ports];
}

/** Returns the names of the services that the plan may affect, usually a few out of thousands. */
function affectedServices(before: Planned, { after, steps }: PlanTransition): ReadonlySet<string> {
  const names = new Set(steps.map(({ service }) => service));
  const isSameAround = isSameReferenceContext(before.inputs, after.inputs);
  const isSameImages = isSameValue(before.inputs.images, after.inputs.images);
  const unchanged = new Set(before.inputs.services);
  for (const service of after.inputs.services) {
    const isAlone =
      service.isExclusive !== true &&
      service.follows === undefined &&
      service.dependsOn.length === 0 &&
      (isSameAround || !usesReferenceContext(service));
    if (!unchanged.delete(service) || !isAlone || !isSameImages) names.add(service.name);
  }
  for (const { name } of unchanged) names.add(name);
  for (const name of newlyImmediateServices(before.inputs, after.inputs)) names.add(name);
  return names;
}

/** Returns a function that predicts the action for one instance, or null if the instance is not in the previous plan. */
function instancePredictor(
  before: Planned,
  transition: PlanTransition,
  concerned: ReadonlySet<string>,
): (instance: PlacedInstance) => Omit<InstanceAction, 'instance'> | null {
  const { after, steps } = transition;
  const [was, is] = [homesOf(before, concerned), homesOf(after, concerned)];
  const services = servicesOf(after, concerned);
  const previous = servicesOf(before, concerned);
  const bound = servicesOnStorage(after.inputs);
  const own = new Map(
    steps.flatMap((step) => (step.object === undefined ? [[keyOf(step), step] as const] : [])),
  );
  const members = new Set(after.inputs.hosts.map(({ id }) => id));
  const isRecreated = recreationCheck(before, transition, previous);
  const [stayed, stays] = [holdersOf(before), holdersOf(after)];
  return (instance) => {
    const key = keyOf(instance);
    const planned = was.get(key);
    if (planned === undefined) return null;
    const step = own.get(key);
    const action = (kind: PlannedAction, why: string) => ({
      action: kind,
      why: step?.reason ?? why,
    });
    const service = services.get(instance.service);
    if (service === undefined) return action('ends', 'the service is removed');
    if (!service.isEnabled)
      return previous.get(service.name)?.isEnabled === true
        ? action('ends', 'the service is stopped')
        : action('stays', '');
    const home = is.get(key);
    if (home === undefined) return action('ends', 'the service is scaled down');
    const lease = leaseNameOfService(service.id, after.inputs);
    if (lease !== null && stayed(lease, instance.host) && !stays(lease, instance.host))
      return action('handed-over', handoverReason(after.inputs, instance.host));
    // A substitute that runs for a dead host does not count as moved, unless the plan also moves the instance away from
    // that dead host.
    const isMoved = lease === null && home !== instance.host && home !== planned;
    // A removed host stops its instances immediately, without waiting for replacements.
    if (isMoved && !members.has(instance.host)) return action('handed-over', hostIsGone);
    if (isMoved)
      return action(bound.has(service.id) ? 'recreated' : 'moves', 'it moves to another host');
    return isRecreated(service, instance)
      ? action('recreated', 'its configuration changed')
      : action('stays', '');
  };
}

function handoverReason({ hosts }: PlanInputs, id: HostId): string {
  const host = hosts.find((one) => one.id === id);
  if (host === undefined) return hostIsGone;
  return host.isDrained ? `${host.name} ${isDrainedReason}` : 'its lease moves to another host';
}

/**
 * Returns a function that checks whether a lease's holder can keep it, because the holder is still eligible or no other
 * host could take over. The host named in the plan is irrelevant, since the voting hosts decide who holds a lease.
 */
function holdersOf({ inputs, plan }: Planned): (lease: LeaseName, holder: HostId) => boolean {
  let committed: PlanInputs | null = null;
  return (lease, holder) => {
    committed ??= committedInputs(inputs, plan.placements);
    const subject = leaseSubjects(committed).get(lease);
    if (subject === undefined || mayStay(subject, committed, holder)) return true;
    const able = new Set(eligibleCandidates(subject, committed, emptyDynamics, Infinity));
    return !committed.hosts.some(({ id, isAlive }) => isAlive && id !== holder && able.has(id));
  };
}

function homesOf({ plan }: Planned, names: ReadonlySet<string>): ReadonlyMap<string, HostId> {
  return new Map(
    plan.placements
      .filter(({ serviceName }) => names.has(serviceName))
      .map(({ serviceName: service, slot, host }) => [keyOf({ service, slot }), host]),
  );
}

function servicesOf({ inputs }: Planned, names: ReadonlySet<string>): ReadonlyMap<string, Service> {
  return new Map(
    inputs.services.filter(({ name }) => names.has(name)).map((service) => [service.name, service]),
  );
}

/**
 * Returns a function that checks whether the plan would recreate an instance's container. Spec hashes are computed only
 * for services that have changed.
 */
function recreationCheck(
  before: Planned,
  { after, clusterId, sha256, revisionOf: runs }: PlanTransition,
  previous: ReadonlyMap<string, Service>,
): (service: Service, instance: PlacedInstance) => boolean {
  const isSameAround = isSameReferenceContext(before.inputs, after.inputs);
  const [earlier, later] = [before.inputs, after.inputs];
  const hostsBefore = new Map(earlier.hosts.map((host) => [host.id, host]));
  const hostsAfter = new Map(later.hosts.map((host) => [host.id, host]));
  const isOtherAround = (service: Service, was: Service): boolean =>
    (!isSameAround && usesReferenceContext(service)) ||
    !isSameValue(storageOf(was, earlier), storageOf(service, later));
  const hurried = new Set(newlyImmediateServices(before.inputs, after.inputs));
  const hasChanged = memoized((service: Service): boolean => {
    const was = previous.get(service.name)!;
    const isSameImage = isSameValue(contentOf(was, earlier), contentOf(service, later));
    const isSame = isSameImage && isSameValue(was, service) && !isOtherAround(service, was);
    return hurried.has(service.name) || !isSame;
  });
  return (service, instance) => {
    const { host, slot } = instance;
    const was = previous.get(service.name);
    const self = hostsAfter.get(host);
    if (was === undefined || self === undefined || !hasChanged(service)) return false;
    const wanted = revisionOf(service, imageOf(service, later.images), sha256);
    const running = runs?.(instance);
    if (running === wanted && !isOtherAround(service, was)) return false;
    // When a rollout of the same version is retried, the instances on which that version had failed are recreated.
    const isSame = wanted === revisionOf(was, imageOf(was, earlier.images), sha256);
    const isRetried =
      isSame && rolloutOf(service, earlier)?.number !== rolloutOf(service, later)?.number;
    if ((isRetried || hurried.has(service.name)) && running !== undefined) return true;
    const specOf = (one: Service, inputs: PlanInputs, on: PlanHost): string =>
      containerSpec(one, inputs, { clusterId, self: on, slot, sha256 });
    return specOf(was, earlier, hostsBefore.get(host) ?? self) !== specOf(service, later, self);
  };
}

/**
 * Whether two plans agree on the cluster data that templates in a service's settings can refer to: cluster port numbers,
 * host names and host metadata. Addresses of other services are handled separately.
 */
function isSameReferenceContext(a: PlanInputs, b: PlanInputs): boolean {
  const hostsOf = ({ hosts }: PlanInputs) => hosts.map(({ id, name, meta }) => [id, name, meta]);
  return isSameValue(a.numbers, b.numbers) && isSameValue(hostsOf(a), hostsOf(b));
}

function usesReferenceContext({ command, env, files }: Service): boolean {
  if (files !== undefined) return true;
  const refs = referencesOf([...command, ...Object.values(env)]);
  return refs.some(({ kind }) => ['service-port', 'host-name', 'host-meta'].includes(kind));
}

/**
 * Marks a service's instances for recreation if its settings contain the address of a dependency with `onChange:
 * restart` and that address changes.
 */
function withFollowers<T extends PlacedInstance>(
  judged: ReadonlyMap<string, readonly InstanceAction<T>[]>,
  { services }: PlanInputs,
): ReadonlyMap<string, readonly InstanceAction<T>[]> {
  const followed = services.flatMap((service) => {
    const wanted = service.dependsOn.filter(({ onChange }) => onChange === 'restart');
    if (wanted.length === 0) return [];
    const refs = referencesOf([...service.command, ...Object.values(service.env)]);
    const names = refs.flatMap((ref) => (ref.kind === 'service-address' ? [ref.service] : []));
    return [{ name: service.name, others: wanted.filter((one) => names.includes(one.service)) }];
  });
  if (followed.length === 0) return judged;
  const out = new Map(judged);
  // Repeat, because recreating one service can change its address and so recreate others. Such a chain is at most as
  // long as the number of services.
  for (let hasChanged = true; hasChanged;) {
    hasChanged = false;
    for (const { name, others } of followed) {
      const other = others.find(({ service }) => isAddressNew(out.get(service)));
      const own = out.get(name) ?? [];
      if (other === undefined || !own.some(({ action }) => action === 'stays')) continue;
      const why = `it is recreated with the new address of ${other.service}`;
      out.set(
        name,
        own.map((one) => (one.action === 'stays' ? { ...one, action: 'recreated', why } : one)),
      );
      hasChanged = true;
    }
  }
  return out;
}

/**
 * Whether a service's address may change. The address is that of its first instance, so it may change unless that
 * instance stays as it is.
 */
function isAddressNew(judged: readonly InstanceAction[] = []): boolean {
  const [first] = judged.toSorted((a, b) => compareSlots(a.instance.slot, b.instance.slot));
  return first !== undefined && first.action !== 'stays';
}
