/**
 * Finds what must be done so that this host's containers are the desired ones. Pure: everything it decides on is in its
 * arguments, so that a second look after the work was done finds nothing to do.
 *
 * Invariants: a container without our labels is never touched; one whose labels agree with what is wanted is left
 * running; nothing in `keep` is touched; at most one action per container name; nothing that is active behind a closed
 * gate is touched, and nothing is started there; early on nothing that is active is removed or replaced; of several
 * containers of one instance the one that serves is kept, and none that runs is removed for there being another; one that runs is
 * replaced only when it may be.
 */
import { networkVolumesOf } from '../../crdt/containers/network-volume.ts';
import { hasOwnAddress, joinedServices } from '../../crdt/containers/shared-namespaces.ts';
import { pathsOverlap } from '../../crdt/storage-path.ts';
import type { DesiredInstance } from '../api.ts';
import { hostMounts } from './host-parts.ts';
import { type Self, containerNameOf, isOurs, isOwnName, label } from './labels.ts';
import { shareMark } from './network-volumes.ts';
import { roleOf } from './places.ts';
import { bindFault } from './published.ts';

/** A container as the engine lists it. */
export interface Observed {
  readonly id: string;
  /** Without the leading slash. */
  readonly names: readonly string[];
  readonly labels: Readonly<Record<string, string>>;
  /** The engine's word: created, running, paused, restarting, removing, exited, dead. */
  readonly state: string;
  /** The container has the address that its labels speak of: traffic for its instance comes here. */
  readonly isAddressed: boolean;
  /** Endpoint IDs by network name, '' unless it runs. Absent: the engine has not listed its networks. */
  readonly endpoints?: Readonly<Record<string, string>>;
  /** The engine's volumes that it has, and where inside. */
  readonly volumes: readonly { readonly name: string; readonly path: string }[];
  /** Directories of the host that it may write to. */
  readonly writes: readonly string[];
}

/** An instance with all that it needs besides its own description. */
export interface Wanted {
  readonly instance: DesiredInstance;
  /** Label `trellis.bind`. */
  readonly bind: string;
  /** Of exclusive instances; absent: it may run. */
  readonly gate?: GateState;
  /** Containers that it is to be made for, see `joined.ts`; null: one is missing. Absent: it shares nothing. */
  readonly joined?: string | null;
  /** This container was started before one whose network or processes it shares. */
  readonly isCutOff?: boolean;
  /** Service of such a container that does not run yet; null: all do. */
  readonly awaits?: string | null;
  /** The instance was tried as it is described now, and did not serve. */
  readonly isRefused?: true;
  /** The container that it has was such a try: nobody loses anything when that ends. */
  readonly isBroken?: true;
  /** The container lacks a network, or has another setting that can be restored in place: see `drift.ts`. */
  readonly hasDrifted?: true;
}

/**
 * `closed`: what is behind it may be frozen, so a container that is active is asked nothing and left to whoever guards the
 * gate. `resting`: open, but not to be started now (it is being handed over, or has just failed). `open`: to be run.
 */
export type GateState = 'closed' | 'resting' | 'open';

export type Action =
  | { readonly kind: 'create'; readonly wanted: Wanted }
  | {
      readonly kind: 'recreate';
      readonly wanted: Wanted;
      readonly container: Observed;
      readonly reason: string;
    }
  /** A new one is made beside the container, which ends once that one serves. */
  | { readonly kind: 'replace'; readonly wanted: Wanted; readonly container: Observed }
  | { readonly kind: 'start'; readonly wanted: Wanted; readonly container: Observed }
  | { readonly kind: 'repair'; readonly wanted: Wanted; readonly container: Observed }
  | { readonly kind: 'unpause'; readonly wanted: Wanted; readonly container: Observed }
  | { readonly kind: 'stop'; readonly wanted: Wanted; readonly container: Observed }
  | {
      readonly kind: 'remove';
      readonly container: Observed;
      readonly reason: 'not desired' | 'duplicate';
    };

type Changing = Exclude<Action, { readonly kind: 'remove' }>;

export interface Foreign {
  readonly wanted: Wanted;
  readonly container: Observed;
  /** Of our cluster, but another host's: two daemons share an engine, and it will go by itself. */
  readonly isOfCluster: boolean;
}

/** Ours by its labels, and by its name somebody's: renamed, or made of a committed image. It is left alone. */
export interface Stray {
  readonly container: Observed;
  /** The wanted instance in whose place it runs, so that another cannot start; null: it is in nobody's way. */
  readonly inPlaceOf: Wanted | null;
}

export interface Difference {
  /** Removals first, then wanted instances in start order. */
  readonly actions: readonly Action[];
  readonly foreign: readonly Foreign[];
  readonly strays: readonly Stray[];
  /** Names of containers that would have been removed or replaced while they run, if it were not so early, or wait for those. */
  readonly postponed: readonly string[];
  /** Instances whose container serves, does not fit and may not be replaced now. */
  readonly waiting: readonly Wanted[];
  /** New containers that serve and have not got their names yet, since a daemon ended in that moment. */
  readonly unnamed: readonly Observed[];
  /** Were replaced, and end as soon as nobody needs them any more. */
  readonly leaving: readonly Observed[];
}

export interface DiffInput {
  readonly self: Self;
  readonly wanted: readonly Wanted[];
  /** Instances to leave alone. */
  readonly keep: ReadonlySet<string>;
  /** All that the engine has. */
  readonly containers: readonly Observed[];
  /** See DesiredView. */
  readonly isEarly?: boolean;
  /** May what is behind the gate of this lease be frozen? Asked for containers that are not wanted any more. */
  isClosed?(lease: string): boolean;
}

export function diff(input: DiffInput): Difference {
  const { next, old, rest } = besideIn(input.containers, input.self);
  const unnamed = unnamedAmong(next, { ...input, containers: rest });
  const { removals, actions, ...found } = compare({ ...input, containers: rest }, unnamed);
  const replaced = new Set(
    actions.flatMap((one) => (one.kind === 'replace' ? one.wanted.instance.instance : [])),
  );
  // A next container that nobody needs any more has never had traffic.
  const needless = next.filter(
    (one) => !unnamed.includes(one) && !replaced.has(ownedInstance(one, input.self) ?? ''),
  );
  const all: Action[] = [
    ...removals,
    ...needless.map((container) => ({ kind: 'remove', container, reason: 'duplicate' }) as const),
    ...actions,
  ];
  const isJudged = (action: Action): boolean =>
    input.isEarly === true &&
    (action.kind === 'remove' || action.kind === 'recreate' || action.kind === 'replace') &&
    isActive(action.container);
  const judged = all.filter(isJudged);
  // A port of the host may still be taken by what stays for now, and files be written by what is wanted no more.
  const isInItsWay = ({ instance }: Wanted): boolean =>
    (judged.length > 0 && instance.ports.some(({ host }) => host !== undefined)) ||
    judged.some((action) => action.kind === 'remove' && writesToSame(instance, action.container));
  const isPostponed = (action: Action): boolean =>
    isJudged(action) ||
    ((action.kind === 'create' || action.kind === 'start' || action.kind === 'recreate') &&
      isInItsWay(action.wanted));
  return {
    ...found,
    actions: all.filter((action) => !isPostponed(action)),
    postponed: all
      .filter(isPostponed)
      .map((action) =>
        action.kind === 'remove'
          ? (action.container.names[0] ?? action.container.id)
          : action.wanted.instance.containerName,
      ),
    unnamed,
    leaving: old,
  };
}

/** `unnamed`: their instances are looked at once they have their names. */
function compare(
  { self, keep, containers, ...input }: DiffInput,
  unnamed: readonly Observed[],
): Pick<Difference, 'foreign' | 'strays' | 'waiting'> & {
  readonly removals: readonly Action[];
  readonly actions: readonly Changing[];
} {
  const isClosed = (lease: string): boolean => input.isClosed?.(lease) ?? true;
  const byName = new Map(
    containers.flatMap((container) => container.names.map((name) => [name, container] as const)),
  );
  const servers = serversOf(input.wanted, { self, containers, byName });
  const wantedInstances = new Set(input.wanted.map(({ instance }) => instance.instance));
  const wantedNames = new Set(input.wanted.map(({ instance }) => instance.containerName));
  const removals: Action[] = [];
  const strays: Stray[] = [];
  for (const container of containers) {
    // A name that a wanted instance needs, and what serves in its place, are dealt with below.
    if (container.names.some((name) => wantedNames.has(name))) continue;
    if ([...servers.values()].includes(container)) continue;
    const fate = fateOf(container, { self, keep, wantedInstances, isClosed });
    if (fate === 'stray') strays.push({ container, inPlaceOf: null });
    else if (fate !== null) removals.push({ kind: 'remove', container, reason: fate });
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

/** Containers of instances that are being replaced, apart from all others. */
function besideIn(
  containers: readonly Observed[],
  self: Self,
): Readonly<Record<'next' | 'old' | 'rest', readonly Observed[]>> {
  const found = { next: [], old: [], rest: [] } as Record<'next' | 'old' | 'rest', Observed[]>;
  for (const container of containers) {
    const role = roleOf(container, self);
    found[role === 'next' || role === 'old' ? role : 'rest'].push(container);
  }
  return found;
}

/** New containers whose predecessors gave up their names, before a daemon ended and they had got them. */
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

/** Two databases on one directory destroy it. */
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

/** Instances whose own container does not run while another of theirs does, and that other one. */
function serversOf(
  all: readonly Wanted[],
  known: {
    self: Self;
    containers: readonly Observed[];
    byName: ReadonlyMap<string, Observed>;
  },
): Map<Wanted, Observed> {
  const owners = new Map(all.map(({ instance }) => [instance.containerName, instance.instance]));
  // A container under the name of another wanted instance is in that one's way, whatever it serves.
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
    const named = known.byName.get(containerName);
    const server = serving.get(instance);
    const isFree = named === undefined || (isOurs(named.labels, known.self) && !isActive(named));
    if (isFree && server !== undefined) servers.set(wanted, server);
  }
  return servers;
}

function hasOwnName({ names, labels }: Observed, self: Self): boolean {
  return names.some((name) => isOwnName(name, labels, self));
}

/** Null: not ours, wanted, or to be left as it is. */
function fateOf(
  container: Observed,
  context: {
    self: Self;
    keep: ReadonlySet<string>;
    wantedInstances: ReadonlySet<string>;
    isClosed(lease: string): boolean;
  },
): 'not desired' | 'duplicate' | 'stray' | null {
  const { self, keep, wantedInstances } = context;
  if (!isOurs(container.labels, self) || container.state === 'removing') return null;
  const lease = container.labels[label.lease];
  if (lease !== undefined && isActive(container) && context.isClosed(lease)) return null;
  const instance = container.labels[label.instance] ?? '';
  if (keep.has(instance)) return null;
  if (wantedInstances.has(instance)) {
    if (!hasOwnName(container, self)) return 'stray';
    return isActive(container) ? null : 'duplicate';
  }
  // With our labels but neither a name of ours nor an instance we own, somebody made it by hand: theirs.
  return container.names.includes(containerNameOf(self, instance)) ? 'not desired' : 'stray';
}

/** 'wait': it is to be replaced, and serves until then. */
function decide(
  wanted: Wanted,
  container: Observed,
  { isClosed, all }: { isClosed: (lease: string) => boolean; all: readonly Wanted[] },
): Changing | 'wait' | null {
  if (container.state === 'removing') return null;
  if (isActive(container) && isBehindClosedGate(wanted, container, isClosed)) return null;
  const { replacement, isEnabled } = wanted.instance;
  // Another container for the same run would be a second run.
  if (hasBegunItsRun(wanted.instance, container))
    return !isEnabled && isActive(container) ? { kind: 'stop', wanted, container } : null;
  const reason = misfit(wanted, container);
  if (reason !== null) {
    const isUp = container.state === 'running' || container.state === 'restarting';
    const isServing = isUp && wanted.isBroken !== true;
    const isOrderly = replacement !== undefined && isEnabled && isServing;
    if (!isOrderly || reason === joinedAnew || reason === ofAnother)
      return { kind: 'recreate', wanted, container, reason };
    if (!replacement.mayBegin || wanted.isRefused === true) return 'wait';
    return replacement.isNewFirst && reason === changed && mayStandBeside(wanted, container, all)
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

/** A job is under way, or has just ended and nobody has written down how. */
function hasBegunItsRun({ run }: DesiredInstance, { labels, state }: Observed): boolean {
  return run?.mayStart === true && state !== 'created' && labels[label.run] === String(run.number);
}

/** The lease counts under which the container was made, which may differ from the one wanted now. */
function isBehindClosedGate(
  wanted: Wanted,
  container: Observed,
  isClosed: (lease: string) => boolean,
): boolean {
  const lease = container.labels[label.lease];
  if (lease === undefined) return false;
  return lease === wanted.instance.exclusive?.lease ? wanted.gate === 'closed' : isClosed(lease);
}

const changed = 'its description changed';
const ofAnother = 'it was made for another instance';
/** Until it is made anew itself, such a container is in a network that is gone. */
const joinedAnew = 'the container with which it shares something was made anew';

/** Can a second container run beside this one? Not where both would need the same port, address, files or volume. */
function mayStandBeside(
  { instance, bind }: Wanted,
  container: Observed,
  all: readonly Wanted[],
): boolean {
  const { settings, exclusive, service } = instance;
  const isShared = all.some((one) => joinedServices(one.instance.settings).includes(service));
  // Ports that the engine publishes for either of them; the old one may have them from a time when our rules could not lead there.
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

/** Why a container of ours cannot be kept, null when it fits. */
function misfit(wanted: Wanted, container: Observed): string | null {
  const { instance } = wanted;
  if (container.state === 'dead') return 'the engine could not remove it';
  if (container.labels[label.instance] !== instance.instance) return ofAnother;
  if (container.labels[label.spec] !== instance.spec) return changed;
  const { joined } = wanted;
  if (typeof joined === 'string' && (container.labels[label.joined] ?? '') !== joined)
    return joinedAnew;
  return bindFault(container.labels[label.bind], wanted);
}

/** Restarting counts: the engine starts it again by itself, with a growing pause. */
export function isActive(container: Observed): boolean {
  return (
    container.state === 'running' ||
    container.state === 'restarting' ||
    container.state === 'paused'
  );
}
