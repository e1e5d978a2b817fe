/**
 * The state of one storage on a host, as it is written down, and how that changes. Pure: `layout.ts` moves the files, and the simulator
 * runs on the same words.
 */
import type { Failover, InheritedVersion, StorageVersion } from '../../crdt/facts/storage-fact.ts';
import { storagePastMax } from '../../crdt/facts/storage-fact.ts';
import type { Roots } from './roots.ts';

const roles = ['none', 'active', 'copy', 'promoting', 'adopting'] as const;

export interface StorageState {
  readonly v: 1;
  readonly id: string;
  /**
   * `none`: never active here and no copy. `active`: the path is the original of `epoch`. `copy`: there is a complete copy
   * of version `version` of `epoch`. `promoting`: the copy is on its way to the path; `adopting`: what is `whole` is on its way
   * to be the copy. Both are finished at the next start.
   */
  readonly role: (typeof roles)[number];
  readonly epoch: number;
  readonly version: number;
  /** Newest that this host has ever heard of: a copy older than this is stale even when nobody else answers. */
  readonly knownEpoch: number;
  readonly knownVersion: number;
  /** Of the path when `version` was counted; '' when not known. See `rsync/scan.ts`. */
  readonly fingerprint: string;
  /** With snapshots: the name of the replica, or of the primary's latest snapshot. */
  readonly snapshot?: string;
  /** Of a primary that took over without the previous primary's last writes. */
  readonly failover?: Failover;
  /** Version that active storage began its epoch with. */
  readonly from: StorageVersion | null;
  /** Versions that the content came from, newest first and `from` included. Absent: an earlier release wrote this. */
  readonly past?: readonly StorageVersion[];
  /** As of `StorageVersion`. */
  readonly since?: number;
  /** Of active storage: by what its directories are known, see `roots.ts`. Absent: nobody has looked yet. */
  readonly roots?: Roots;
  /** Of active storage: versions of what had the path before, all of whose content it began with. Absent: of none. */
  readonly inherited?: readonly InheritedVersion[];
  /**
   * The last boot of which the content is what was written, when not all of it may be on disk: after another one, equal stamps
   * do not mean equal contents. Null: it is on disk; '': nobody knows.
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

/** Is what `state` has in the content of `one`, or was before it? */
export function isIn({ epoch, version }: StorageVersion, one: StorageVersion): boolean {
  return one.epoch === epoch && one.version >= version && version >= (one.since ?? 0);
}

/** With the newest of what it is and what it and others have heard of. */
export function withHeard(state: StorageState, heard: StorageVersion | null): StorageState {
  const { epoch, version, knownEpoch, knownVersion } = state;
  const all = [{ epoch: knownEpoch, version: knownVersion }, { epoch, version }, heard ?? state];
  const [newest = state] = all.toSorted((a, b) => b.epoch - a.epoch || b.version - a.version);
  return { ...state, knownEpoch: newest.epoch, knownVersion: newest.version };
}

/** Of content that came from nowhere: whoever has a copy has something else. */
const nothing: StorageVersion = Object.freeze({ epoch: 0, version: 0 });

/**
 * Under the path are other files than those that were counted: what was copied until now is in none of the versions that follow, whose
 * first one this is.
 */
export function begunAnew(state: StorageState, heardVersion: number, roots: Roots): StorageState {
  const { inherited: _inherited, ...rest } = state;
  const version = Math.max(state.version, heardVersion) + 1;
  const before = { from: nothing, past: [nothing] };
  return { ...rest, ...before, version, since: version, fingerprint: '', roots };
}

/** The host's content becomes the original of `epoch`: versions begin anew with it. */
export function promoted(state: StorageState, epoch: number): Omit<StorageState, 'role' | 'boot'> {
  // A host that gave its files up begins with nothing of anybody else's, whatever it had once.
  if (state.role === 'none') return promotedFrom({ ...state, past: [] }, nothing, epoch);
  const { version, since } = state;
  const from = { epoch: state.epoch, version, ...(since !== undefined && { since }) };
  return promotedFrom(state, from, epoch);
}

function promotedFrom(
  state: StorageState,
  from: StorageVersion,
  epoch: number,
): Omit<StorageState, 'role' | 'boot'> {
  const { v, id, role, inherited, from: before, past = before === null ? [] : [before] } = state;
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
    // A copy may be of an epoch that began with something else.
    ...(role === 'active' && inherited !== undefined && { inherited }),
  };
}

/** Version with which storage begins that finds the path as `before`, which was active there, has left it. */
export function inheritedFrom(before: StorageState): readonly InheritedVersion[] {
  const { id, epoch, version, since, from, past = from === null ? [] : [from] } = before;
  const own = [{ epoch, version, ...(since !== undefined && { since }) }, ...past].filter(
    (one) => one.epoch > 0,
  );
  return [...own.map((one) => ({ storage: id, ...one })), ...(before.inherited ?? [])].slice(
    0,
    storagePastMax,
  );
}

/** A whole copy of that version has arrived. `past`: what the original came from. */
export function copied(
  state: StorageState,
  of: StorageVersion & { readonly past: readonly StorageVersion[] },
): Omit<StorageState, 'role'> {
  const { epoch, version, past } = of;
  const { since: _since, roots: _roots, snapshot: _snapshot, ...rest } = state;
  return {
    ...withHeard({ ...rest, epoch, version }, null),
    fingerprint: '',
    from: null,
    past,
    boot: null,
  };
}

/** Null: not in a form that this release knows. */
export function parseState(text: string): StorageState | null {
  try {
    const raw = JSON.parse(text) as Partial<StorageState> | null;
    const isNumber = (value: unknown): boolean => Number.isSafeInteger(value);
    const isWhole =
      raw?.v === 1 &&
      typeof raw.id === 'string' &&
      roles.some((role) => role === raw.role) &&
      typeof raw.fingerprint === 'string' &&
      (raw.from === null || [raw.from?.epoch, raw.from?.version].every(isNumber)) &&
      [raw.epoch, raw.version, raw.knownEpoch, raw.knownVersion].every(isNumber);
    if (!isWhole) return null;
    // Earlier releases do not say it: what they fetched is on disk, an original may have lost something and not tell.
    const { boot = raw.from === null ? null : '' } = raw;
    const { past, ...state } = raw as StorageState;
    return { ...state, ...(Array.isArray(past) && { past }), boot };
  } catch {
    // Not JSON: treated as unknown, and the content is set aside rather than trusted.
    return null;
  }
}
