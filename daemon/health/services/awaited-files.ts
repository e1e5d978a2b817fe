/** Finds services that cannot start because their latest data is on a host that is unreachable or may not run them. */
import { firstOf, listed as listOf } from '../../../crdt/listed.ts';
import { isOnline, type HostView } from '../../../crdt/model.ts';
import type { HostId } from '../../../crdt/ids.ts';
import type { Service, Storage } from '../../../crdt/objects.ts';
import { copySetOf } from '../../exclusive/copy-sets.ts';
import { envMembers } from '../../exclusive/members.ts';
import { rememberedNumbers, storageFactOf, storageLease } from '../../exclusive/storage-facts.ts';
import type { NodeApi } from '../../node-api.ts';
import { pinOf } from '../../plan/explain/lease-warnings.ts';
import { LeaseView } from '../../plan/leases/lease-view.ts';
import { emptyDynamics, leaseNameOf, leaseOf, leaseSubjects } from '../../plan/leases/leases.ts';
import { pinned } from '../protection/configuration.ts';
import { mayRunStorage } from '../state/replicas.ts';
import { describeVolume, volumeTying } from '../state/host-bound-services.ts';
import {
  mayHaveHadRole,
  formatReplicaAge,
  replicasOf,
  type HostReplica,
} from '../state/storage-copies.ts';
import type { AwaitedFiles } from './conditions.ts';
import { mayHaveFiles } from '../../../crdt/replica-hosts.ts';

/**
 * Returns the data that a service is waiting for, or null if there is none. `home` is the instance's planned host,
 * which matters when each host has its own data.
 */
export function awaitedFiles(
  node: NodeApi,
  service: Service,
  home: Pick<HostView, 'id'> | null = null,
): AwaitedFiles | null {
  const storage = node.envView().storage.get(service.follows ?? '');
  const ofStorage = storage === undefined ? null : awaitedStorage(node, service, storage, home);
  return ofStorage ?? awaitedData(node, service, storage, home);
}

function awaitedStorage(
  node: NodeApi,
  service: Service,
  storage: Storage,
  home: Pick<HostView, 'id'> | null,
): AwaitedFiles | null {
  if (storage.isShared === true) return null;
  if (storage.driver === 'sync') return awaitedCopy(node, storage);
  const copies = replicasOf(node, storage).filter(({ hasFiles }) => hasFiles);
  const isOne = leaseOf(service, storage) !== null || service.count.perRole?.max === 1;
  const newest = isOne ? copies[0] : copies.find(({ host }) => host === home?.id);
  if (newest === undefined || newest.isAlive) return null;
  const { name, path } = storage;
  return { storage: name, path, host: newest.name, next: null, isCopied: false };
}

/** Finds out why no host acquires the lease of a replicated storage, if the reason is where its latest writes are. */
function awaitedCopy(node: NodeApi, storage: Storage): AwaitedFiles | null {
  const lease = leaseNameOf(node.env, { kind: 'storage', id: storage.id });
  const holder = node.leaseHolders().get(lease)?.host;
  const members = envMembers(node);
  if (members.some(({ id, liveness }) => id === holder && liveness !== 'dead')) return null;
  const all = replicasOf(node, storage);
  const remembered = rememberedNumbers(node, 'epochs').get(storage.id) ?? 0;
  const epoch = Math.max(remembered, ...all.map(({ age }) => age[0]));
  // A primary that has lost its directory has a finding of its own.
  if (epoch === 0 || all.some(({ isLost }) => isLost)) return null;
  const copies = all.filter(({ hasFiles }) => hasFiles);
  const listed = copySetOf(node, storage.id)?.hosts ?? [];
  const reports = (id: HostId): boolean =>
    members.some(
      (host) =>
        host.id === id && storageFactOf(node, host)?.storage.some((one) => one.id === storage.id),
    );
  const isCurrent = ({ host, isInSync, age }: HostReplica): boolean =>
    age[0] === epoch && (isInSync || (listed.includes(host) && !reports(host)));
  // A primary without files also has the latest writes.
  const current = all.filter(isCurrent);
  const usable = current.filter(({ isAlive }) => isAlive);
  const { barred, confinement } = barredHosts(node, storage);
  const able = members.filter((host) => mayRunStorage(node, storage, host) && !barred.has(host.id));
  const eligible = able.flatMap(({ id, meta }) => (meta['witness'] === 'true' ? [] : [id]));
  // The service starts on such a host as soon as the lease is granted.
  if (usable.some(({ host }) => eligible.includes(host))) return null;
  const next = usable[0] ?? copies.find(({ isAlive }) => isAlive);
  const found = takeoverOptions(node, storage, { next, all, able, confinement });
  const drained = members.find(
    (host) =>
      host.isDrained &&
      usable.some((copy) => copy.host === host.id) &&
      mayRunStorage(node, storage, { ...host, isDrained: false }),
  );
  if (drained !== undefined) return { ...found, host: drained.name, absence: 'drained' };
  const witness = able.find(({ id }) => usable.some(({ host }) => host === id));
  if (witness !== undefined) return { ...found, host: witness.name, absence: 'witness' };
  // A takeover cannot start services that the plan has no host for. That has advice of its own.
  if (usable[0] !== undefined && !members.some(({ roles }) => roles.includes(storage.role)))
    return null;
  if (usable[0] !== undefined) return { ...found, host: usable[0].name, absence: 'ineligible' };
  const silent = members.filter(
    ({ id, roles }) =>
      roles.includes(storage.role) &&
      mayHaveFiles(node.committedPlan()?.inputs, storage.id, id) &&
      !barred.has(id) &&
      !reports(id),
  );
  const dead =
    current[0] ??
    (listed.length > 0 ? undefined : silent.find(({ liveness }) => liveness === 'dead'));
  const offline = copies.filter(({ isAlive }) => !isAlive);
  const unreported = [...new Set([...silent, ...offline].map(({ name }) => name))].filter(
    (name) => name !== dead?.name,
  );
  if (dead !== undefined) return { ...found, host: dead.name, unreported };
  // Without a set of current copies, a host that has just started may still report the latest writes.
  if (listed.length === 0 && silent.some(({ id }) => eligible.includes(id))) return null;
  // After `down`, the files may be on a host that has lost its role, and so does not report the new storage.
  const withFiles =
    listed.length > 0 ? undefined : members.find((host) => hasKept(node, host, storage));
  if (withFiles?.liveness === 'dead') return { ...found, host: withFiles.name, unreported };
  if (withFiles !== undefined) return { ...found, host: withFiles.name, missingRole: storage.role };
  const former = node.formerHosts().find(({ id }) => listed.includes(id));
  return { ...found, host: former?.name ?? 'its last primary', absence: 'removed', unreported };
}

interface Candidates {
  /** The newest copy on an online host. */
  readonly next: HostReplica | undefined;
  readonly all: readonly HostReplica[];
  /** The hosts that may run the storage. */
  readonly able: readonly HostView[];
  readonly confinement: string | null;
}

/** Describes what the storage could start from without its latest writes. */
function takeoverOptions(
  node: NodeApi,
  storage: Storage,
  { next, all, able, confinement }: Candidates,
): Omit<AwaitedFiles, 'host'> {
  const isNextDrained = envMembers(node).some(
    ({ id, isDrained }) => id === next?.host && isDrained,
  );
  return {
    storage: storage.name,
    path: storage.path,
    next: next === undefined ? null : describeCopy(next),
    mustUndrain: isNextDrained && !able.some(isOnline),
    spareHost: all.find(({ host, isAlive }) => isAlive && able.some(({ id }) => id === host))?.name,
    formerStandby: next === undefined ? formerStandbyOf(node, storage) : undefined,
    hasBackups: storage.backup !== undefined,
    isCopied: true,
    ...(next === undefined && confinement !== null && { confinement }),
  };
}

/**
 * Finds the hosts with a storage's role that a pin or a constraint rules out. They never get a replica. `confinement`
 * gives the reason if no online host is left, or if an excluded host still has an older replica.
 */
function barredHosts(
  node: NodeApi,
  { id, name, role, path }: Storage,
): { readonly barred: ReadonlySet<HostId>; readonly confinement: string | null } {
  const inputs = node.committedPlan()?.inputs;
  const subject = inputs && leaseSubjects(inputs).get(storageLease(node.env, id));
  if (inputs === undefined || subject === undefined)
    return { barred: new Set(), confinement: null };
  const view = new LeaseView(subject, inputs, { ...emptyDynamics, isCopyAssumed: true });
  const refusals = inputs.hosts.flatMap((host) => {
    const refusal = host.roles.includes(role) ? view.refusal(host) : null;
    return refusal?.isLasting === true
      ? { id: host.id, text: `${host.name} ${refusal.reason}` }
      : [];
  });
  const barred = new Set(refusals.map((one) => one.id));
  const allowed = envMembers(node).filter(
    (host) => host.roles.includes(role) && !barred.has(host.id),
  );
  const pin = pinOf(subject);
  const withReplica = envMembers(node).find(
    (host) =>
      barred.has(host.id) &&
      isOnline(host) &&
      storageFactOf(node, host)?.replicas?.some((one) => one.path === path && one.isEmpty !== true),
  );
  const isConfined = !allowed.some(isOnline) && (pin !== null || barred.size > 0);
  if (!isConfined && withReplica === undefined) return { barred, confinement: null };
  const hosts = pin ?? (listOf(allowed.map((host) => host.name)) || 'its host');
  const reason =
    pin === null
      ? `stays on ${hosts} because ${firstOf(refusals.map(({ text }) => text))}`
      : pinned(subject, pin).text;
  const unused =
    withReplica === undefined ? '' : `, although ${withReplica.name} has an older replica`;
  return { barred, confinement: `${name} ${reason}${unused}` };
}

function describeCopy(copy: HostReplica): AwaitedFiles['next'] {
  const words = copy.lagMs ? `it ${formatReplicaAge(copy)}` : copy.words;
  return { host: copy.name, words, isQuarantined: copy.aside !== undefined };
}

function formerStandbyOf(node: NodeApi, { id, role }: Storage): AwaitedFiles['formerStandby'] {
  const found = envMembers(node).find((host) => {
    if (!isOnline(host) || host.roles.includes(role)) return false;
    const { left = [], replicas = [] } = storageFactOf(node, host) ?? {};
    return [...left, ...replicas].some((one) => one.storage === id && one.isEmpty !== true);
  });
  return found && { host: found.name, role };
}

/** Whether a host without the storage's role has, or may have, the files of a removed storage in the same path. */
function hasKept(node: NodeApi, host: HostView, { role, path }: Storage): boolean {
  if (host.roles.includes(role)) return false;
  const fact = storageFactOf(node, host);
  return fact === null
    ? host.liveness === 'dead' && mayHaveHadRole(node, host, role)
    : fact.left?.some((one) => one.path === path) === true;
}

/** Finds data that the service wrote to an anonymous volume on a host that is now dead. */
function awaitedData(
  node: NodeApi,
  service: Service,
  storage: Storage | undefined,
  home: Pick<HostView, 'id'> | null,
): AwaitedFiles | null {
  const lease = leaseOf(service, storage);
  const holder = lease && node.leaseHolders().get(leaseNameOf(node.env, lease))?.host;
  // An operator has forced a takeover, or the data is left over from an earlier holder.
  if (node.hosts().some(({ id, liveness }) => id === holder && liveness === 'alive')) return null;
  const isOne = lease !== null || home === null;
  for (const host of node.hosts()) {
    if (host.liveness !== 'dead' || (!isOne && host.id !== home.id)) continue;
    const volume = volumeTying(node, service, host.id);
    if (volume === undefined) continue;
    const path = describeVolume(volume);
    return { storage: null, path, host: host.name, next: null, isCopied: false };
  }
  return null;
}

/** Returns the data that each blocked service is waiting for, by service name. */
export function allAwaitedFiles(node: NodeApi): ReadonlyMap<string, AwaitedFiles> {
  const isAnyDead = node.hosts().some(({ liveness }) => liveness === 'dead');
  const services = isAnyDead ? [...node.envView().services.values()] : [];
  return new Map(
    services.flatMap((service) => {
      const files = service.isEnabled ? awaitedFiles(node, service) : null;
      return files === null ? [] : [[service.name, files] as const];
    }),
  );
}
