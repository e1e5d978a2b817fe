/**
 * Computes the actions that bring this host's containers to the desired state. The result depends only on the
 * arguments, and is empty once the actions have been applied.
 *
 * Invariants:
 * - Containers without Trellis labels, and instances in `keep`, are never touched.
 * - A container whose labels match the desired state is left running.
 * - There is at most one action per container name.
 * - If a lease is not held, its containers may be frozen, so no active one is touched and none is started.
 * - Right after the daemon starts, no active container is removed or replaced.
 * - Of an instance's duplicates, the serving one is kept, and no running one is removed.
 * - A running container is replaced only when the rollout allows it, unless another host has its service's lease.
 */
import { networkVolumesOf } from '../../../crdt/containers/network-volume.ts';
import { hasOwnAddress, joinedServices } from '../../../crdt/containers/shared-namespaces.ts';
import { pathsOverlap } from '../../../crdt/storage-path.ts';
import type { DesiredInstance } from '../../api.ts';
import { hostMounts } from './host-resources.ts';
import { type Self, containerNameOf, isOurs, isOwnName, label, shareMark } from '../labels.ts';
import { roleOf } from '../network/address-keys.ts';
import { bindMismatch } from '../network/published.ts';

/** A container as listed by the engine. */
export interface Observed {
  readonly id: string;
  /** The container's names, without the leading slash. */
  readonly names: readonly string[];
  readonly labels: Readonly<Record<string, string>>;
  /** The state reported by the engine: created, running, paused, restarting, removing, exited or dead. */
  readonly state: string;
  /** True if the container has the address recorded in its labels, and therefore receives its instance's traffic. */
  readonly isAddressed: boolean;
  /**
   * Endpoint IDs by network name, which are '' unless the container is running. Omitted if the engine did not list its
   * networks.
   */
  readonly endpoints?: Readonly<Record<string, string>>;
  /** Network IDs by network name, which may be '' until the container has run. */
  readonly networkIds?: Readonly<Record<string, string>>;
  readonly imageId?: string;
  /** The container's static or current IPv4 address on each network where it has one. */
  readonly addresses?: Readonly<Record<string, string>>;
  /** The Docker volumes that the container mounts, with their paths inside the container. */
  readonly volumes: readonly { readonly name: string; readonly path: string }[];
  /** The host directories that the container can write to. */
  readonly writes: readonly string[];
}

/** A desired instance, with the additional state needed to decide on its container. */
export interface Wanted {
  readonly instance: DesiredInstance;
  /** The expected value of the `trellis.bind` label, which records the container's IP address and published ports. */
  readonly bind: string;
  /** Whether the instance's lease and dependencies currently allow it to start. If omitted, the instance may run. */
  readonly gate?: GateState;
  /**
   * The containers whose namespaces or volumes this instance must share (see `joined-containers.ts`), or null if one of
   * them is missing. Omitted if it shares nothing.
   */
  readonly joined?: string | null;
  /** True if the container was started before a container whose network or PID namespace it shares. */
  readonly isCutOff?: boolean;
  /**
   * The name of a service whose namespaces or volumes this instance shares and that is not running yet, or null if all
   * such services are running.
   */
  readonly awaits?: string | null;
  /** Set if the desired configuration was already tried and the instance did not become ready. */
  readonly isRefused?: boolean;
  /** Set if the existing container has a configuration that never became ready, so nothing is lost by stopping it. */
  readonly isBroken?: boolean;
  /**
   * Set if the container is missing a network or has another changed setting that can be restored in place. See
   * `drift.ts`.
   */
  readonly hasDrifted?: boolean;
  /** Why the stopped container cannot start until it is recreated. See `standby-checks.ts`. */
  readonly defect?: string | null;
}

/**
 * The state of the cgroup (the "gate") that is frozen when a lease is lost. `closed`: its containers may be frozen, so
 * Docker is not asked about active ones, and only the guard process acts on them. `resting`: not frozen, but nothing
 * may start now, for example after a failure or while the lease moves to another host. `open`: its containers should
 * run.
 */
export type GateState = 'closed' | 'resting' | 'open';

export type Action =
  | Changing
  | { readonly kind: 'remove'; readonly container: Observed; readonly reason: Surplus };

type Surplus = 'not desired' | 'duplicate';

export type Changing = { readonly wanted: Wanted } & (
  | { readonly kind: 'create' }
  | { readonly kind: 'recreate'; readonly container: Observed; readonly reason: string }
  /** Start a new container alongside the old one, and stop the old one once the new one is ready. */
  | { readonly kind: 'replace'; readonly container: Observed }
  | { readonly kind: 'start' | 'repair' | 'unpause' | 'stop'; readonly container: Observed }
);

export interface Foreign {
  readonly wanted: Wanted;
  readonly container: Observed;
  /** True if the container belongs to another host of this cluster that shares the engine. That host will remove it. */
  readonly isOfCluster: boolean;
}

/**
 * A container with Trellis labels but an unexpected name, because it was renamed or created from a committed image. It
 * is left alone.
 */
export interface Stray {
  readonly container: Observed;
  /** The desired instance that cannot start because this container runs in its place, or null if it blocks nothing. */
  readonly inPlaceOf: Wanted | null;
}

export interface Difference {
  /** The actions to perform: removals first, then desired instances in start order. */
  readonly actions: readonly Action[];
  readonly foreign: readonly Foreign[];
  readonly strays: readonly Stray[];
  /**
   * The names of running containers whose removal or replacement is postponed because the daemon has just started, and
   * of containers that wait for them.
   */
  readonly postponed: readonly string[];
  /** Instances whose container is outdated but keeps serving, because it may not be replaced yet. */
  readonly waiting: readonly Wanted[];
  /**
   * New containers that are serving but still have their temporary name, because the daemon exited before renaming
   * them.
   */
  readonly unnamed: readonly Observed[];
  /** Replaced containers, which are stopped as soon as they have drained. */
  readonly leaving: readonly Observed[];
}

export interface DiffInput {
  readonly self: Self;
  readonly wanted: readonly Wanted[];
  /** The names of instances that must not be touched. */
  readonly keep: ReadonlySet<string>;
  readonly containers: readonly Observed[];
  /** See `DesiredView.isEarly`. */
  readonly isEarly?: boolean;
  /**
   * Whether the containers that run under this lease may be frozen because the lease is not held. Called for containers
   * that are no longer desired.
   */
  readonly isClosed?: (lease: string) => boolean;
}

export function diff(input: DiffInput): Difference {
  const byRole = Object.groupBy(input.containers, (one) => {
    const role = roleOf(one, input.self);
    return role === 'next' || role === 'old' ? role : 'rest';
  });
  const { next = [], old = [], rest = [] } = byRole;
  const unnamed = unnamedAmong(next, { ...input, containers: rest });
  const { removals, actions, ...found } = compare({ ...input, containers: rest }, unnamed);
  const replaced = new Set(
    actions.flatMap((one) => (one.kind === 'replace' ? one.wanted.instance.instance : [])),
  );
  // An unneeded replacement container can be removed right away, because it has never received traffic.
  const needless = next.filter(
    (one) => !unnamed.includes(one) && !replaced.has(ownedInstance(one, input.self) ?? ''),
  );
  const all: Action[] = [
    ...removals,
    ...needless.map((container) => ({ kind: 'remove', container, reason: 'duplicate' }) as const),
    ...actions,
  ];
  const isTooEarly = (action: Action): boolean =>
    input.isEarly === true &&
    (action.kind === 'remove' || action.kind === 'recreate' || action.kind === 'replace') &&
    isActive(action.container);
  const tooEarly = all.filter(isTooEarly);
  // A container whose removal is postponed may still occupy a host port or write to the same files.
  const isInItsWay = ({ instance }: Wanted): boolean =>
    (tooEarly.length > 0 && instance.ports.some(({ host }) => host !== undefined)) ||
    tooEarly.some((action) => action.kind === 'remove' && writesToSame(instance, action.container));
  const isPostponed = (action: Action): boolean =>
    isTooEarly(action) ||
    ((action.kind === 'create' || action.kind === 'start' || action.kind === 'recreate') &&
      isInItsWay(action.wanted));
  return {
    ...found,
    actions: all.filter((action) => !isPostponed(action)),
    postponed: all.filter(isPostponed).map(containerNameIn),
    unnamed,
    leaving: old,
  };
}

/**
 * Compares the desired instances with the existing containers. An instance is skipped while its new container still has
 * a temporary name (`unnamed`).
 */
function compare(
  input: DiffInput,
  unnamed: readonly Observed[],
): Pick<Difference, 'foreign' | 'strays' | 'waiting'> & {
  readonly removals: readonly Action[];
  readonly actions: readonly Changing[];
} {
  const { self, keep, containers } = input;
  const isClosed = (lease: string): boolean => input.isClosed?.(lease) ?? true;
  const byName = indexByName(containers);
  const servers = serversOf(input, byName);
  const wantedInstances = new Set(input.wanted.map(({ instance }) => instance.instance));
  const wantedNames = new Set(input.wanted.map(({ instance }) => instance.containerName));
  const removals: Action[] = [];
  const strays: Stray[] = [];
  for (const container of containers) {
    // Containers that have a desired instance's name, or that serve in its place, are handled below.
    if (container.names.some((name) => wantedNames.has(name))) continue;
    if ([...servers.values()].includes(container)) continue;
    const classification = classifyUnclaimed(container, { self, keep, isClosed }, wantedInstances);
    if (classification === 'stray') strays.push({ container, inPlaceOf: null });
    else if (classification !== null)
      removals.push({ kind: 'remove', container, reason: classification });
  }
  const actions: Changing[] = [];
  const waiting: Wanted[] = [];
  const foreign: Foreign[] = [];
  const later = new Set(unnamed.map((container) => ownedInstance(container, self)));
  for (const wanted of input.wanted) {
    if (keep.has(wanted.instance.instance) || later.has(wanted.instance.instance)) continue;
    const server = servers.get(wanted);
    const container = server ?? byName.get(wanted.instance.containerName);
    if (container === undefined) actions.push({ kind: 'create', wanted });
    else if (keep.has(ownedInstance(container, self) ?? '')) continue;
    else if (isOurs(container.labels, self)) {
      const action = decide(wanted, container, { isClosed, all: input.wanted });
      if (action === 'wait') waiting.push(wanted);
      else if (server !== undefined && !hasOwnName(server, self))
        strays.push({ container, inPlaceOf: action === null ? null : wanted });
      else if (action !== null) actions.push(action);
    } else
      foreign.push({
        wanted,
        container,
        isOfCluster: container.labels[label.cluster] === self.clusterId,
      });
  }
  return { removals, actions, strays, foreign, waiting };
}

/**
 * Finds new containers that should have taken over their predecessor's name, but the daemon exited before renaming
 * them.
 */
function unnamedAmong(
  next: readonly Observed[],
  { self, keep, wanted, containers }: DiffInput,
): readonly Observed[] {
  const names = new Set(containers.flatMap((one) => one.names));
  return next.filter((container) => {
    const instance = ownedInstance(container, self) ?? '';
    const isNeeded = keep.has(instance) || wanted.some((one) => one.instance.instance === instance);
    return isNeeded && isActive(container) && !names.has(containerNameOf(self, instance));
  });
}

/** Whether an instance and a container write to the same files. Two databases in one directory would corrupt it. */
export function writesToSame(
  { mounts = [], settings }: Pick<DesiredInstance, 'mounts' | 'settings'>,
  { writes, volumes }: Pick<Observed, 'writes' | 'volumes'>,
): boolean {
  const shares = networkVolumesOf(settings).filter(({ isReadOnly }) => !isReadOnly);
  if (shares.some((share) => volumes.some(({ name }) => name.includes(shareMark(share)))))
    return true;
  return [...mounts, ...hostMounts(settings)].some(
    ({ source, isReadOnly }) =>
      !isReadOnly && writes.some((directory) => pathsOverlap(source, directory)),
  );
}

function ownedInstance({ labels }: Observed, self: Self): string | undefined {
  return isOurs(labels, self) ? labels[label.instance] : undefined;
}

/**
 * Finds instances whose expected container is not running while another container of theirs is, and maps them to that
 * container.
 */
function serversOf(known: DiffInput, byName: ReadonlyMap<string, Observed>): Map<Wanted, Observed> {
  const { wanted: all } = known;
  const owners = new Map(all.map(({ instance }) => [instance.containerName, instance.instance]));
  // A container that has been given another instance's name prevents that other instance from being created, so it is
  // not treated as serving its own instance.
  const isInTheWay = (container: Observed): boolean =>
    container.names.some(
      (name) => owners.has(name) && owners.get(name) !== ownedInstance(container, known.self),
    );
  const serving = new Map(
    known.containers
      .filter((container) => isActive(container) && container.isAddressed && !isInTheWay(container))
      .map((container) => [ownedInstance(container, known.self), container] as const),
  );
  const servers = new Map<Wanted, Observed>();
  for (const wanted of all) {
    const { instance, containerName } = wanted.instance;
    const named = byName.get(containerName);
    const server = serving.get(instance);
    const isFree = named === undefined || (isOurs(named.labels, known.self) && !isActive(named));
    if (isFree && server !== undefined) servers.set(wanted, server);
  }
  return servers;
}

function hasOwnName({ names, labels }: Observed, self: Self): boolean {
  return names.some((name) => isOwnName(name, labels, self));
}

/** Decides what to do with a container that belongs to no desired instance. Returns null to leave it alone. */
function classifyUnclaimed(
  container: Observed,
  { self, keep, isClosed }: Required<Pick<DiffInput, 'self' | 'keep' | 'isClosed'>>,
  wantedInstances: ReadonlySet<string>,
): Surplus | 'stray' | null {
  if (!isOurs(container.labels, self) || container.state === 'removing') return null;
  const lease = container.labels[label.lease];
  if (lease !== undefined && isActive(container) && isClosed(lease)) return null;
  const instance = container.labels[label.instance] ?? '';
  if (keep.has(instance)) return null;
  if (wantedInstances.has(instance)) {
    if (!hasOwnName(container, self)) return 'stray';
    return isActive(container) ? null : 'duplicate';
  }
  // A container with Trellis labels but an unexpected name was created manually, so it is not removed.
  return container.names.includes(containerNameOf(self, instance)) ? 'not desired' : 'stray';
}

/**
 * Decides on the action for an instance's existing container. 'wait' means that it is outdated but keeps serving until
 * it may be replaced.
 */
function decide(
  wanted: Wanted,
  container: Observed,
  { isClosed, all }: { isClosed: (lease: string) => boolean; all: readonly Wanted[] },
): Changing | 'wait' | null {
  if (container.state === 'removing') return null;
  const { replacement, isEnabled, exclusive } = wanted.instance;
  // The container may be frozen if this host does not hold the lease that it was created under, which may differ from
  // the one that it should now use.
  const lease = container.labels[label.lease];
  if (lease !== undefined && isActive(container)) {
    const mayBeFrozen = lease === exclusive?.lease ? wanted.gate === 'closed' : isClosed(lease);
    if (mayBeFrozen) return null;
  }
  // A container that predates its service's lease gets no traffic, and keeps the lease holder from starting the service.
  const isOutsideLease = exclusive?.isHeldElsewhere === true && lease !== exclusive.lease;
  if (isOutsideLease && isActive(container)) return { kind: 'stop', wanted, container };
  // Never recreate a job's container during its run, because that would run the job twice.
  if (hasStartedRun(wanted.instance, container))
    return !isEnabled && isActive(container) ? { kind: 'stop', wanted, container } : null;
  const reason = recreateReason(wanted, container);
  if (reason !== null) {
    const isUp = container.state === 'running' || container.state === 'restarting';
    const isServing = isUp && wanted.isBroken !== true;
    const isOrderly = replacement !== undefined && isEnabled && isServing;
    if (!isOrderly || reason === sharedRecreated || reason === wrongInstance)
      return { kind: 'recreate', wanted, container, reason };
    if (!replacement.mayBegin || wanted.isRefused === true) return 'wait';
    return replacement.isNewFirst && reason === changed && canRunAlongside(wanted, container, all)
      ? { kind: 'replace', wanted, container }
      : { kind: 'recreate', wanted, container, reason };
  }
  if (!wanted.instance.isEnabled)
    return isActive(container) ? { kind: 'stop', wanted, container } : null;
  if (container.state === 'paused') return { kind: 'unpause', wanted, container };
  if (wanted.isCutOff === true && isActive(container)) return { kind: 'stop', wanted, container };
  if (wanted.hasDrifted === true && container.state !== 'restarting')
    return { kind: 'repair', wanted, container };
  const mayRun = wanted.gate === undefined || wanted.gate === 'open';
  return isActive(container) || !mayRun ? null : { kind: 'start', wanted, container };
}

/** Whether the job's current run has started: it is in progress, or has finished without its result being recorded yet. */
function hasStartedRun({ run }: DesiredInstance, { labels, state }: Observed): boolean {
  return run?.mayStart === true && state !== 'created' && labels[label.run] === String(run.number);
}

const changed = 'its configuration changed';
const wrongInstance = 'it was created for another instance';
/**
 * When a container is recreated, any container that shared its network namespace loses its network and must be
 * recreated too.
 */
const sharedRecreated =
  'it shares namespaces or volumes with another container, which was recreated';

/**
 * Whether a second container can run alongside this one. It cannot if both need the same port, address, files or
 * volume.
 */
function canRunAlongside(
  { instance, bind }: Wanted,
  container: Observed,
  all: readonly Wanted[],
): boolean {
  const { settings, exclusive, service } = instance;
  const isShared = all.some((one) => joinedServices(one.instance.settings).includes(service));
  // Check whether Docker publishes ports for either container. The old one may have been created while Trellis could
  // not forward those ports itself.
  const isPublished = `${bind}${container.labels[label.bind] ?? ''}`.includes(' ');
  return (
    exclusive === undefined &&
    !isPublished &&
    hasOwnAddress(settings) &&
    Object.keys(settings?.addresses ?? {}).length === 0 &&
    joinedServices(settings).length === 0 &&
    !isShared &&
    container.volumes.length === 0 &&
    !writesToSame(instance, container)
  );
}

/** Returns why a managed container must be recreated, or null if it matches the desired state. */
function recreateReason(wanted: Wanted, container: Observed): string | null {
  const { instance } = wanted;
  if (container.state === 'dead') return 'the engine could not remove it';
  if (container.labels[label.instance] !== instance.instance) return wrongInstance;
  if (container.labels[label.spec] !== instance.spec) return changed;
  const { joined } = wanted;
  if (typeof joined === 'string' && (container.labels[label.joined] ?? '') !== joined)
    return sharedRecreated;
  return bindMismatch(container.labels[label.bind], wanted) ?? wanted.defect ?? null;
}

/**
 * Whether a container is running, paused or restarting. Restarting counts because the engine starts it again
 * automatically, with backoff.
 */
export function isActive(container: Observed): boolean {
  return ['running', 'restarting', 'paused'].includes(container.state);
}

export function containerNameIn(action: Action): string {
  if (action.kind !== 'remove') return action.wanted.instance.containerName;
  return action.container.names[0] ?? action.container.id;
}

export function containerNamed(containers: readonly Observed[], name: string): Observed | null {
  return containers.find(({ names }) => names.includes(name)) ?? null;
}

export function indexByName(containers: readonly Observed[]): ReadonlyMap<string, Observed> {
  return new Map(containers.flatMap((one) => one.names.map((name) => [name, one] as const)));
}
