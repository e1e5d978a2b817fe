/** Finds what the members have kept of removed storage at a path where new storage is about to be created. */
import type { LeafReader } from '../../../crdt/document/leaves.ts';
import { readStorageFact, type StorageFact } from '../../../crdt/facts/storage-fact.ts';
import type { ObjectId } from '../../../crdt/ids.ts';
import { firstOf } from '../../../crdt/listed.ts';
import type { HostView } from '../../../crdt/model.ts';
import type { Storage } from '../../../crdt/objects.ts';
import { ClusterError } from '../../errors.ts';
import { envMembers } from '../../exclusive/members.ts';
import { storageFactOf, storageTopic } from '../../exclusive/storage-facts.ts';
import type { NodeApi } from '../../node-api.ts';
import type { OperationContext } from '../operation.ts';

interface StorageReport {
  readonly host: HostView;
  readonly fact: StorageFact;
}

export interface EarlierCopy {
  readonly host: HostView;
  /** The removed storage. */
  readonly storage: ObjectId;
  readonly kind: 'replica' | 'files' | 'quarantined data';
  /** The name of quarantined data. */
  readonly name?: string;
}

/** Returns each member's current storage status, or its last report if it does not respond. */
export async function storageReports(
  { askFact }: OperationContext,
  node: NodeApi,
): Promise<readonly StorageReport[]> {
  const reports = await Promise.all(
    envMembers(node).map(async (host) => {
      const current = readStorageFact((await askFact(host, storageTopic))?.value);
      const fact = current ?? storageFactOf(node, host);
      return fact === null ? [] : [{ host, fact }];
    }),
  );
  return reports.flat();
}

/** Lists the copies, with the replicas of the most recently removed storage first. */
export function earlierCopies(
  reports: readonly StorageReport[],
  { path, role }: Storage,
  reader: LeafReader,
): readonly EarlierCopy[] {
  // Hosts report paths with symbolic links resolved, so also compare the configured one.
  const isOfPath = (one: { readonly storage: string; readonly path?: string }): boolean =>
    reader.leaf(one.storage as ObjectId, '/deleted') === true &&
    (one.path === path || reader.leaf(one.storage as ObjectId, '/path') === path);
  const copies = reports.flatMap(({ host, fact }) => {
    // A host that has not applied the removal yet, as when it is offline, still reports the storage itself.
    const rows = fact.storage
      .filter(({ hasFiles }) => hasFiles === true)
      .map((row) => ({
        storage: row.id,
        kind: row.state === 'replica' ? ('replica' as const) : ('files' as const),
        atMs: Number.MAX_SAFE_INTEGER,
      }));
    // The caller examines the path itself on the online hosts of the role.
    const isExamined = host.liveness === 'alive' && host.roles.includes(role);
    return [
      ...rows,
      ...(fact.replicas ?? []).map((one) => ({ ...one, kind: 'replica' as const })),
      ...(fact.left ?? []).map((one) => ({ ...one, kind: 'files' as const })),
      ...(fact.asides ?? []).map((one) => ({ ...one, kind: 'quarantined data' as const })),
    ]
      .filter((one) => isOfPath(one) && !(isExamined && one.kind === 'files'))
      .map((one) => ({ ...one, host, storage: one.storage as ObjectId }));
  });
  return copies.toSorted((a, b) => (b.atMs ?? 0) - (a.atMs ?? 0));
}

/** Builds the error for copies that no host would start the storage from. There must be at least one. */
export function emptyStartError(storage: Storage, copies: readonly EarlierCopy[]): ClusterError {
  const described = copies.map(
    ({ host, kind, name }) =>
      `${kind === 'replica' ? 'a replica' : kind}${name ? ` ${name}` : ''} on ${host.name}`,
  );
  const best = copies.find(({ name }) => name === undefined) ?? copies[0]!;
  return new ClusterError('CONFLICT', {
    reason: `storage ${storage.name} would start empty, but there is earlier data for ${storage.path}: ${firstOf(described)}`,
    todo: `to use that data, ${stepsToUse(storage, best)}; to start without it, add --empty`,
  });
}

function stepsToUse({ name, role }: Storage, { host, name: aside }: EarlierCopy): string {
  if (!host.roles.includes(role))
    return `run \`trellis role add ${role} --host ${host.name}\` and apply again`;
  if (host.liveness !== 'alive') return `bring ${host.name} back online and apply again`;
  return aside === undefined
    ? 'apply the storage with `driver: sync`'
    : `apply with \`--empty --init-on ${host.name}\`, and then run \`trellis storage restore ${name} ${aside} --host ${host.name}\``;
}
