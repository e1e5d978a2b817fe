/** Says which hosts keep a copy of a replicated storage, according to a plan. See ADR 58. */
import type { HostId } from './ids.ts';
import type { Storage } from './objects.ts';
import { isProjectStorage } from './projects/ownership.ts';

export const standbysDefault = 2;
/** The copies on a host that has been dead for this long are replaced. */
export const standbyTimeoutMsDefault = 30 * 60_000;
/** The voters store the current copies of each storage, so a longer list would take the place of other storages. */
export const standbysMax = 6;

/** A plan has an entry for each storage whose standbys are or were counted. Without one, every host of the role has a copy. */
export interface ReplicaHosts {
  /** The primary and its standbys, sorted. Omitted while these are all hosts that can run the storage. */
  readonly hosts?: readonly HostId[];
  /** Set until the storage has a primary. Until then, the other hosts report whether they have its files too. */
  readonly isNew?: true;
  /** The host to which an operator is moving the storage. */
  readonly requested?: HostId;
  /** Why a copy is missing: no host has `room` for it, or it waits for its `turn` behind other initial copies. */
  readonly lacks?: 'room' | 'turn';
}

interface WithReplicaHosts {
  readonly replicaHosts?: Readonly<Record<string, ReplicaHosts>>;
}

/** Returns the number of standbys that a storage should have. `Infinity` means every host that can run it. */
export function wantedStandbys(
  storage: Pick<Storage, 'id' | 'name' | 'source' | 'standbys'>,
  inputs: WithReplicaHosts,
): number {
  const { id, standbys } = storage;
  if (standbys !== undefined) return standbys === 'all' ? Infinity : standbys;
  return isProjectStorage(storage) && inputs.replicaHosts?.[id] !== undefined
    ? standbysDefault
    : Infinity;
}

/** Whether the plan lets a host of the storage's role keep a copy. */
export function isReplicaHost(
  inputs: WithReplicaHosts | undefined,
  storage: string,
  host: HostId,
): boolean {
  return inputs?.replicaHosts?.[storage]?.hosts?.includes(host) ?? true;
}

/** Like `isReplicaHost`, but also true for the hosts that only look for the files of a new storage. */
export function mayHaveFiles(
  inputs: WithReplicaHosts | undefined,
  storage: string,
  host: HostId,
): boolean {
  return inputs?.replicaHosts?.[storage]?.isNew === true || isReplicaHost(inputs, storage, host);
}

/** The first feature level at which a plan can limit the hosts that have a copy of a storage. */
export const replicaHostsLevel = 9;
