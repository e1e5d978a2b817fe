/**
 * Reads the sets of current copies that the voters publish, and corrects each host's own opinion of its replica with
 * them. The guards enforce the sets; this view only selects candidates and tells operators what a failover would do.
 */
import type { StorageFact } from '../../crdt/facts/storage-fact.ts';
import type { HostId, ObjectId } from '../../crdt/ids.ts';
import { isNewerSet, type CopySet } from '../lease/copy-set.ts';
import type { LeaseName } from '../lease/model.ts';
import type { NodeApi } from '../node-api.ts';
import { leaseNameOf } from '../plan/leases/leases.ts';
import { leaseTopic, newestChosen } from './facts.ts';
import { derived, memoized } from '../../crdt/memoized.ts';

export type CopySetSource = Pick<NodeApi, 'env' | 'self' | 'hosts' | 'facts'>;

export interface KnownCopySet extends Pick<CopySet, 'epoch' | 'hosts'> {
  /** False if the voters were replaced by force since, which may have lost a newer set. */
  readonly isNewest: boolean;
  /** True if a live holder has only reduced the set for as long as it parks, hands over or releases the lease. */
  readonly isReduced: boolean;
}

type Row = StorageFact['storage'][number];
type Sets = ReadonlyMap<LeaseName, KnownCopySet>;

/** The last result for each published status. Callers ask once per storage, which would otherwise take quadratic time. */
const correctedWith = memoized(
  (_sets: Sets) => new WeakMap<StorageFact, { host: HostId; fact: StorageFact }>(),
);

/** Returns the newest published set of a storage, or null if there is none, as below feature level 8. */
export function copySetOf(node: CopySetSource, id: ObjectId): KnownCopySet | null {
  return copySetsOf(node).get(leaseNameOf(node.env, { kind: 'storage', id })) ?? null;
}

/** Returns a host's storage status with `isInSync` as the voters would decide it. */
export function withCopySets(node: CopySetSource, host: HostId, fact: StorageFact): StorageFact {
  const sets = fact.storage.length === 0 ? null : copySetsOf(node);
  if (sets === null || sets.size === 0) return fact;
  const known = correctedWith(sets).get(fact);
  if (known?.host === host) return known.fact;
  const storage = fact.storage.map((row) => {
    const set = sets.get(leaseNameOf(node.env, { kind: 'storage', id: row.id }));
    const isInSync = set === undefined ? row.isInSync : isCurrent(row, host, set);
    return isInSync === row.isInSync ? row : { ...row, isInSync };
  });
  const isSame = storage.every((row, index) => row === fact.storage[index]);
  const result = isSame ? fact : { ...fact, storage };
  correctedWith(sets).set(fact, { host, fact: result });
  return result;
}

function isCurrent(row: Row, host: HostId, set: KnownCopySet): boolean {
  if (!set.hosts.includes(host)) {
    const isNewPrimary = row.state === 'active' && row.epoch > set.epoch;
    return row.isInSync && (isNewPrimary || set.isReduced);
  }
  const isSuperseded = (row.newest?.epoch ?? 0) > row.epoch;
  return row.isInSync || (set.isNewest && row.hasReplica === true && !isSuperseded);
}

const copySetsOf = derived(
  (node: CopySetSource) => [node.hosts(), node.facts(leaseTopic)],
  readCopySets,
);

function readCopySets(node: CopySetSource): Sets {
  const hosts = new Map(node.hosts().map((host) => [host.node, host]));
  const facts = node.facts(leaseTopic).flatMap(({ owner, value: fact }) => {
    const host = hosts.get(owner);
    return host === undefined ? [] : [{ host, fact }];
  });
  if (facts.every(({ fact }) => fact.copies === undefined)) return new Map();
  const chosen = facts.map(({ fact }) => fact.chosen);
  const config = newestChosen(null, chosen, node.env)?.config;
  const newest = new Map<LeaseName, CopySet>();
  for (const { host, fact } of facts) {
    if (host.id !== node.self.host && config?.voters.includes(host.id) !== true) continue;
    for (const set of fact.copies ?? [])
      if (isNewerSet(set, newest.get(set.name) ?? null)) newest.set(set.name, set);
  }
  const reduced = new Set(
    facts
      .filter(({ host }) => host.liveness === 'alive' || host.liveness === 'suspect')
      .flatMap(({ fact }) => fact.held)
      .filter(({ state }) => state === 'parked' || state === 'handing-over')
      .map(({ name, epoch }) => `${name} ${epoch}`),
  );
  return new Map(
    [...newest].map(([name, { epoch, hosts: current, generation }]) => [
      name,
      {
        epoch,
        hosts: current,
        isNewest: generation === config?.generation,
        isReduced: reduced.has(`${name} ${epoch}`),
      },
    ]),
  );
}
