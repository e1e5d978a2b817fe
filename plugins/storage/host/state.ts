/**
 * The saved state of one storage on a host, and its transitions. No side effects: `layout.ts` moves the files, and the
 * simulator uses the same functions.
 */
import {
  storagePastMax,
  type Failover,
  type InheritedVersion,
  type StorageVersion,
} from '../../../crdt/facts/storage-fact.ts';
import type { Roots } from './roots.ts';
import { jsonOrNull } from '../../../crdt/json.ts';

const roles = ['none', 'active', 'copy', 'promoting', 'adopting'] as const;

export interface StorageState {
  readonly v: 1;
  readonly id: string;
  /**
   * This host's role for the storage. `none`: it has no data. `active`: it is the primary. `copy`: it has a complete
   * replica of the data at `epoch` and `version`. `promoting`: the replica is being moved to the path. `adopting`: a
   * finished transfer is becoming the replica. If the last two are interrupted, they are completed on the next start.
   */
  readonly role: (typeof roles)[number];
  readonly epoch: number;
  readonly version: number;
  /** The newest version that this host has ever known of. An older replica is stale even if no other host is reachable. */
  readonly knownEpoch: number;
  readonly knownVersion: number;
  /** The fingerprint of the path when `version` was assigned, or '' if unknown. See `plugins/storage/host/rsync/scan.ts`. */
  readonly fingerprint: string;
  /** With snapshot replication, the name of the replica or of the primary's latest snapshot. */
  readonly snapshot?: string;
  /** The epoch in which this host was last the primary, if it has quarantined that data and kept an older replica. */
  readonly quarantinedEpoch?: number;
  /** The epoch in which this host was the primary of a storage without files, if it has released that storage since. */
  readonly emptyEpoch?: number;
  /** Set if this primary took over without the previous primary's last writes. */
  readonly failover?: Failover;
  /** The version of the data that this host had when it became the primary. */
  readonly from: StorageVersion | null;
  /**
   * The versions that the content descends from, newest first and including `from`. Missing in states written by
   * earlier releases.
   */
  readonly past?: readonly StorageVersion[];
  /** The first version number since the primary's directory was last recreated. See `StorageVersion.since`. */
  readonly since?: number;
  /** On the primary, the creation times that identify its directories (see `roots.ts`). Omitted until the first scan. */
  readonly roots?: Roots;
  /**
   * Set on a primary that started with all the data that a removed storage left at this path: the versions of that
   * storage that are included.
   */
  readonly inherited?: readonly InheritedVersion[];
  /**
   * The ID of the host boot during which the data was written, if some of it may not be on disk yet. If the host has
   * rebooted since, files may have lost content despite unchanged timestamps. Null if everything is on disk, and '' if
   * unknown.
   */
  readonly boot: string | null;
}

export function freshState(id: string): StorageState {
  return {
    v: 1,
    id,
    role: 'none',
    epoch: 0,
    version: 0,
    knownEpoch: 0,
    knownVersion: 0,
    fingerprint: '',
    from: null,
    boot: null,
  };
}

export function versionOf({ epoch, version, since }: StorageState): StorageVersion {
  return { epoch, version, ...(since !== undefined && { since }) };
}

/** Whether the data of version `one` includes the first version, meaning that the first is the same or an ancestor. */
export function isIn({ epoch, version }: StorageVersion, one: StorageVersion): boolean {
  return one.epoch === epoch && one.version >= version && version >= (one.since ?? 0);
}

/**
 * Returns the state with `knownEpoch` and `knownVersion` raised to this host's own version or the `received` one, if
 * either is newer.
 */
export function withKnownVersion(
  state: StorageState,
  received: StorageVersion | null,
): StorageState {
  const { epoch, version, knownEpoch, knownVersion } = state;
  const all = [{ epoch: knownEpoch, version: knownVersion }, { epoch, version }, received ?? state];
  const [newest = state] = all.toSorted((a, b) => b.epoch - a.epoch || b.version - a.version);
  return { ...state, knownEpoch: newest.epoch, knownVersion: newest.version };
}

/** The ancestor version recorded for data that descends from no earlier version. No existing replica matches it. */
const nothing: StorageVersion = Object.freeze({ epoch: 0, version: 0 });

/**
 * Returns the state after the directory was recreated. It starts a new line of versions that includes nothing
 * replicated so far.
 */
export function recreated(state: StorageState, heardVersion: number, roots: Roots): StorageState {
  const { inherited: _inherited, ...rest } = state;
  const version = Math.max(state.version, heardVersion) + 1;
  const before = { from: nothing, past: [nothing] };
  return { ...rest, ...before, version, since: version, fingerprint: '', roots };
}

/**
 * Returns the state after this host becomes the primary under a new lease epoch. Version numbers restart at 0 in each
 * epoch.
 */
export function promoted(state: StorageState, epoch: number): Omit<StorageState, 'role' | 'boot'> {
  const { v, id, role, inherited } = state;
  // A host that has no data starts without any ancestor versions, even if it had a replica earlier.
  const from = role === 'none' ? nothing : versionOf(state);
  const past = role === 'none' ? [] : ancestorsOf(state);
  return {
    v,
    id,
    epoch,
    version: 0,
    fingerprint: '',
    from,
    past: [from, ...past].slice(0, storagePastMax),
    knownEpoch: Math.max(state.knownEpoch, epoch),
    knownVersion: state.knownEpoch > epoch ? state.knownVersion : 0,
    ...(state.snapshot !== undefined && { snapshot: state.snapshot }),
    ...(role === 'active' && state.failover !== undefined && { failover: state.failover }),
    // Keep `inherited` (the included versions of a removed storage) only if this host was already the primary. A
    // replica's data may come from another primary that did not include them.
    ...(role === 'active' && inherited !== undefined && { inherited }),
  };
}

/**
 * Returns the versions of a removed storage that a new storage at the same path includes, provided that the files are
 * unchanged. `before` is the removed storage's last state as primary.
 */
export function inheritedFrom(before: StorageState): readonly InheritedVersion[] {
  const own = [versionOf(before), ...ancestorsOf(before)]
    .filter((one) => one.epoch > 0)
    .map((one) => ({ storage: before.id, ...one }));
  return [...own, ...(before.inherited ?? [])].slice(0, storagePastMax);
}

function ancestorsOf({ from, past }: StorageState): readonly StorageVersion[] {
  return past ?? (from === null ? [] : [from]);
}

/** Returns the state after a complete replica has arrived. `past` lists the versions that the primary descends from. */
export function copied(
  state: StorageState,
  of: StorageVersion & { readonly past: readonly StorageVersion[] },
): Omit<StorageState, 'role'> {
  const { epoch, version, past } = of;
  const { since: _since, roots: _roots, snapshot: _snapshot, ...rest } = state;
  return {
    ...withKnownVersion({ ...rest, epoch, version }, null),
    fingerprint: '',
    from: null,
    past,
    boot: null,
  };
}

/** Parses a saved state. Returns null if this release does not understand its format. */
export function parseState(text: string): StorageState | null {
  const raw = jsonOrNull(text) as Partial<StorageState> | null;
  const isNumber = (value: unknown): boolean => Number.isSafeInteger(value);
  const isValid =
    raw?.v === 1 &&
    typeof raw.id === 'string' &&
    roles.some((role) => role === raw.role) &&
    typeof raw.fingerprint === 'string' &&
    (raw.from === null || [raw.from?.epoch, raw.from?.version].every(isNumber)) &&
    [raw.epoch, raw.version, raw.knownEpoch, raw.knownVersion].every(isNumber);
  if (!isValid) return null;
  // Earlier releases do not record `boot`. Their replicas are on disk, but a primary may have lost writes unnoticed.
  const { boot = raw.from === null ? null : '' } = raw;
  const { past, ...state } = raw as StorageState;
  return { ...state, ...(Array.isArray(past) && { past }), boot };
}
