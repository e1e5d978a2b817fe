/**
 * This host's view of who holds each lease and who could, built from its own guard process and from the status that all
 * hosts publish. Published status may be stale, so if several hosts appear to hold a lease, the most recent acquisition
 * (highest epoch) wins, and the local guard wins ties. This view is informational and never decides who gets a lease.
 */
import { compareText } from '../../../crdt/codec.ts';
import type { HostId, ObjectId } from '../../../crdt/ids.ts';
import type { EnvView, HostView } from '../../../crdt/model.ts';
import type { LeaseSettings } from '../../../crdt/objects.ts';
import { hostNames } from '../../member/host-names.ts';
import type { LeaseApi } from '../../exclusive/api.ts';
import { filesNow } from '../../exclusive/files.ts';
import type { GuardStatus, LeaseStatus } from '../../lease/guard-api.ts';
import type { LeaseName } from '../../lease/model.ts';
import type { NodeApi } from '../../node-api.ts';
import { candidatesFor, type Candidates, type PassedOver } from '../../plan/leases/candidates.ts';
import { emptyDynamics, leaseSubjects } from '../../plan/leases/leases.ts';
import { isHeld, isHolderCurrent } from '../../plan/leases/holders.ts';
import { rememberedNumbers, storageFactsOf } from '../../exclusive/storage-facts.ts';
import type { GuardedServices } from './host-rows.ts';
import { keptDataOf } from './host-bound-services.ts';
import { envMembers } from '../../exclusive/members.ts';
import { leaseFactsByOwner } from '../../exclusive/reported-leases.ts';
import type { LeaseFact } from '../../exclusive/facts.ts';
import { memoized } from '../../../crdt/memoized.ts';
import { isHome } from '../../member/self.ts';
import { isReplicaHost } from '../../../crdt/replica-hosts.ts';

export interface LeaseSubject {
  readonly name: LeaseName;
  /** The display name, such as 'service db', 'storage dbdata', 'planner prod' or 'lock backup'. */
  readonly title: string;
  /** The role that a host must have to hold the lease. Null if any host may hold it or the role is unknown. */
  readonly role: string | null;
  /** The storage of which a host needs an up-to-date replica to acquire the lease, or null if there is none. */
  readonly storage: string | null;
  readonly services: readonly string[];
  /**
   * The IDs of the storage and services whose configuration contains the lease's settings, starting with the one that
   * the lease is named after. Empty if there are none.
   */
  readonly objects: readonly ObjectId[];
  readonly settings: Pick<LeaseSettings, 'profile' | 'onLoss' | 'isFrozen'> | null;
}

export interface LeaseWorld {
  readonly node: NodeApi;
  readonly view: EnvView;
  readonly status: GuardStatus | null;
  readonly facts: readonly {
    readonly host: HostView;
    readonly ageMs: number;
    readonly fact: LeaseFact;
  }[];
  readonly hosts: ReadonlyMap<HostId, HostView>;
  readonly names: ReadonlyMap<string, string>;
  readonly subjects: readonly LeaseSubject[];
  /** The status of each lease according to this host's guard process, by lease name. */
  readonly statuses: ReadonlyMap<LeaseName, LeaseStatus>;
  readonly claims: ReadonlyMap<LeaseName, readonly Claim[]>;
}

interface Claim {
  readonly host: HostView;
  readonly epoch: number;
  readonly state: string;
}

export interface Holder {
  readonly host: HostId;
  readonly state: string;
  readonly epoch: number;
  readonly remainMs: number | null;
}

export function worldOf(node: NodeApi, leases: LeaseApi | null): LeaseWorld {
  const byNode = new Map(node.hosts().map((host) => [host.node, host]));
  const reported = isHome(node) ? (leases?.facts() ?? []) : leaseFactsByOwner(node);
  const facts = reported.flatMap(({ owner, ageMs, fact }) => {
    const host = byNode.get(owner);
    return host === undefined ? [] : [{ host, ageMs, fact }];
  });
  const claims = facts.flatMap(({ host, fact }) => fact.held.map((held) => ({ ...held, host })));
  const view = node.envView();
  const status = leases?.status() ?? null;
  return {
    node,
    view,
    status,
    facts,
    hosts: new Map(node.hosts().map((host) => [host.id, host])),
    names: hostNames(node),
    subjects: subjectsOf(view, status, facts),
    statuses: new Map(status?.leases.map((lease) => [lease.name, lease])),
    claims: Map.groupBy(claims, ({ name }) => name),
  };
}

export function statusOfLease(world: LeaseWorld, name: LeaseName): LeaseStatus | null {
  return world.statuses.get(name) ?? null;
}

export function hostName(world: LeaseWorld, id: string): string {
  return world.names.get(id) ?? id.slice(0, 12);
}

/**
 * Returns a lease's holder, or null if none is known. A dead host still counts as the holder only if it parked the
 * lease, which reserves it without expiry.
 */
export function holderOf(world: LeaseWorld, name: LeaseName): Holder | null {
  const claims: Holder[] = [];
  const own = statusOfLease(world, name);
  if (own !== null && isHeld(own)) {
    const { epoch, state, remainMs } = own;
    claims.push({ host: world.node.self.host, state, epoch, remainMs });
  }
  const received = own?.holder ?? null;
  const { node, status, hosts } = world;
  const isDead = (host: HostId): boolean => hosts.get(host)?.liveness === 'dead';
  // A host may end a park and die before it has published that.
  const isUnparked = (epoch: number): boolean =>
    status?.hasQuorum === true &&
    own !== null &&
    own.epoch >= epoch &&
    received?.state !== 'parked';
  if (received !== null && isHolderCurrent(received, { status, self: node.self.host, isDead })) {
    const { host } = received.owner;
    const remainMs =
      received.state === 'parked' || received.remainMs <= 0 ? null : received.remainMs;
    // Prefer the epoch (acquisition number) that the holder itself reports. The local guard process knows only the
    // highest epoch that any host has tried to acquire.
    const reported = world.claims.get(name)?.find((one) => one.host.id === host);
    const { epoch = own?.epoch ?? 0, state = received.state } = reported ?? {};
    // If this host, as a voter, knows that the lease is parked (reserved without renewal), trust that over the holder's
    // published status, which arrives later or never.
    const isOutdated =
      received.state === 'parked' || (state === 'parked' && isDead(host) && isUnparked(epoch));
    claims.push({ host, state: isOutdated ? received.state : state, epoch, remainMs });
  }
  for (const { host, epoch, state } of world.claims.get(name) ?? []) {
    const isGone = host.liveness === 'dead' || host.liveness === 'left';
    if (!isGone || (state === 'parked' && !isUnparked(epoch)))
      claims.push({ host: host.id, state, epoch, remainMs: null });
  }
  return claims.toSorted((a, b) => b.epoch - a.epoch)[0] ?? null;
}

/** Returns the holder of a storage's lease, or null if the storage has no lease or no holder is known. */
export function holderOfStorage(world: LeaseWorld, name: string): Holder | null {
  const subject = world.subjects.find(({ storage }) => storage === name);
  return subject === undefined ? null : holderOf(world, subject.name);
}

/**
 * Finds services that are still running although their host's daemon appears dead, because that host's guard process
 * still holds their lease.
 */
export function guardedServices(world: LeaseWorld): GuardedServices {
  return new Map(
    world.subjects.flatMap(({ name, services }) => {
      const holder = holderOf(world, name);
      const isGuarded =
        holder !== null &&
        holder.state !== 'parked' &&
        world.hosts.get(holder.host)?.liveness === 'dead';
      return isGuarded ? services.map((service) => [service, holder] as const) : [];
    }),
  );
}

/**
 * Returns the hosts that may hold a lease, in order of preference. Uses the list that the local guard process has, or
 * else computes the list from the plan, or else falls back to all hosts with the required role.
 */
export function candidatesOfLease(world: LeaseWorld, subject: LeaseSubject): readonly HostId[] {
  const known = statusOfLease(world, subject.name);
  if (known !== null && known.candidates.length > 0) return known.candidates;
  const computed = candidatesIn(world)(subject);
  if (computed !== null) return computed.hosts;
  return envMembers(world.node)
    .filter((host) => subject.role === null || host.roles.includes(subject.role))
    .toSorted((a, b) => compareText(a.name, b.name))
    .map((host) => host.id);
}

/** Returns the hosts that have a lease's role and a copy of its storage but may not hold it, with the reason for each. */
export function passedOverOf(world: LeaseWorld, subject: LeaseSubject): readonly PassedOver[] {
  const { role } = subject;
  const inputs = world.node.committedPlan()?.inputs;
  const storage = world.view.storage.get(subject.storage ?? '')?.id ?? '';
  const computed = candidatesIn(world)(subject);
  const known = statusOfLease(world, subject.name)?.candidates ?? [];
  // The guard process's list of eligible hosts also omits hosts for temporary reasons, such as a stale replica or a
  // drain. Report those hosts too.
  const dropped = (known.length === 0 ? [] : (computed?.hosts ?? []))
    .filter((host) => !known.includes(host))
    .map((host) => ({ host, name: hostName(world, host), reason: 'is not currently eligible' }));
  return [...(computed?.passedOver ?? []), ...dropped].filter(
    ({ host }) =>
      role !== null &&
      world.hosts.get(host)?.roles.includes(role) === true &&
      isReplicaHost(inputs, storage, host),
  );
}

/** Whether a host has just become a candidate, as after `host undrain`, and the guard process does not list it yet. */
export function isNewCandidate(world: LeaseWorld, subject: LeaseSubject, host: HostId): boolean {
  const isComputed = candidatesIn(world)(subject)?.hosts.includes(host) === true;
  return isComputed && !candidatesOfLease(world, subject).includes(host);
}

/**
 * Caches the eligible hosts of each lease for one LeaseWorld snapshot, which is immutable and is queried several times
 * per lease.
 */
const candidatesIn = memoized((world: LeaseWorld) =>
  memoized((subject: LeaseSubject) => computeCandidates(world, subject)),
);

function computeCandidates(world: LeaseWorld, subject: LeaseSubject): Candidates | null {
  const inputs = world.node.leaseInputs();
  const found = inputs === null ? undefined : leaseSubjects(inputs).get(subject.name);
  if (inputs === null || found === undefined) return null;
  const frozen = [...world.view.hosts].filter(([, host]) => host.isFrozen === true);
  const lastHolder = holderOf(world, subject.name)?.host ?? null;
  const known = {
    storageFacts: storageFactsOf(world.node),
    storageEpochs: rememberedNumbers(world.node, 'epochs'),
    storageUses: rememberedNumbers(world.node, 'uses'),
    kept: keptDataOf(world.node),
  };
  return candidatesFor(
    found,
    inputs,
    {
      ...emptyDynamics,
      files: filesNow(found, inputs, known, lastHolder),
      lastHolder,
      frozen: new Set(frozen.map(([id]) => id)),
    },
    world.node.self.host,
  );
}

function subjectsOf(
  view: EnvView,
  status: GuardStatus | null,
  facts: LeaseWorld['facts'],
): readonly LeaseSubject[] {
  const found = new Map<LeaseName, LeaseSubject>();
  for (const subject of desiredSubjects(view)) found.set(subject.name, subject);
  const titles = new Map(status?.leases.map(({ name, title }) => [name, title]));
  const others = [
    `planner/${view.env}`,
    ...titles.keys(),
    ...facts.flatMap(({ fact }) => [...fact.held, ...fact.unfit].map(({ name }) => name)),
  ];
  for (const name of others) {
    if (!found.has(name)) found.set(name, bareSubject(name, titles.get(name)));
  }
  return [...found.values()].toSorted((a, b) => compareText(a.title, b.title));
}

/**
 * Returns the leases that the configuration requires: one for each exclusive service, and one for each exclusive
 * storage together with the services that use it.
 */
function desiredSubjects(view: EnvView): LeaseSubject[] {
  const { env, services, storage } = view;
  const inputs = { env, services: [...services.values()], storage: [...storage.values()] };
  return [...leaseSubjects(inputs).values()].map((subject): LeaseSubject => ({
    name: subject.lease,
    title: subject.title,
    role: subject.role,
    storage: subject.storage?.name ?? null,
    services: subject.services.map(({ name }) => name),
    objects: [subject.storage, ...subject.services].flatMap((one) => one?.id ?? []),
    settings: subject.settings,
  }));
}

function bareSubject(name: LeaseName, title: string | undefined): LeaseSubject {
  const [kind = '', ...rest] = name.split('/');
  return {
    name,
    title: title ?? `${kind} ${rest.at(-1) ?? ''}`.trim(),
    role: null,
    storage: null,
    services: [],
    objects: [],
    settings: null,
  };
}
