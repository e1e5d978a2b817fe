/** Chooses pools by the free space that their hosts offer, and reserves it. Nothing is recorded until all have agreed. */
import { randomBytes } from 'node:crypto';
import { count } from '../../crdt/listed.ts';
import { reasonOf, refuse } from '../../daemon/base/errors.ts';
import { nodeOf, type OperationContext } from '../../daemon/operations/operation.ts';
import { formatSize } from './format.ts';
import type { Reservation } from './pool-server.ts';
import { poolHost, type Volume, type VolumeCopy } from './records.ts';
import { poolRows } from './status.ts';
import type { NodeApi } from '../../daemon/node-api.ts';
import { callOf, type TypedCall } from '../../daemon/commands/call.ts';
import { runOn } from '../../daemon/operations/find-host.ts';

export function newId(): string {
  return randomBytes(6).toString('hex');
}

export interface CopiesWanted {
  readonly name: string;
  readonly sizeBytes: number;
  readonly count: number;
  /** The copies that stay, whose hosts get no other. */
  readonly beside?: readonly VolumeCopy[];
  /** Returns why a pool is unsuitable, or null. */
  readonly excludes?: (pool: string) => string | null;
}

/** Picks the freest pools, on different hosts. `planned` has the bytes that the same command will take, and is updated. */
export function pickPools(
  node: NodeApi,
  wanted: CopiesWanted,
  planned = new Map<string, number>(),
): VolumeCopy[] {
  const { name, sizeBytes, beside = [], excludes } = wanted;
  const hosts = new Set(beside.map(({ pool }) => poolHost(node, pool)?.name));
  const picked: VolumeCopy[] = [];
  const reasons: string[] = [];
  const offers = poolRows(node)
    .map((row) => ({ ...row, freeBytes: row.freeBytes - (planned.get(row.name) ?? 0) }))
    .toSorted((a, b) => b.freeBytes - a.freeBytes);
  for (const { name: pool, host, freeBytes, problem } of offers) {
    const reason =
      problem ||
      excludes?.(pool) ||
      (hosts.has(host) && `${host} has another copy`) ||
      (freeBytes < sizeBytes && `only ${formatSize(Math.max(0, freeBytes))} is free`);
    if (reason) reasons.push(`pool ${pool}: ${reason}`);
    else if (picked.length < wanted.count) {
      picked.push({ id: newId(), pool });
      hosts.add(host);
      planned.set(pool, (planned.get(pool) ?? 0) + sizeBytes);
    }
  }
  if (picked.length === wanted.count) return picked;
  return refuse(
    `volume ${name} needs ${formatSize(sizeBytes)} in ${count(wanted.count, beside.length > 0 ? 'more pool' : 'pool')}, on ${wanted.count > 1 ? 'different hosts' : 'a host without a copy'}, but ${picked.length} can offer it${reasons.length > 0 ? ` (${reasons.slice(0, 8).join('; ')})` : ''}`,
    'add a pool with `trellis pool add HOST`, and see `trellis pool ls`',
  );
}

/** Runs one of the calls that act on a pool's own host. */
export async function onPoolHost(
  context: OperationContext,
  pool: string,
  call: TypedCall<null>,
): Promise<void> {
  const node = nodeOf(context);
  const host = poolHost(node, pool) ?? refuse(`pool ${pool} has no host`, 'see `trellis pool ls`');
  await runOn(context, host, { ...call, params: { ...(call.params as object), env: node.env } });
}

/** Asks the hosts of these copies to reserve the volume's size. If one refuses, new copies are released again. */
export async function reserve(
  context: OperationContext,
  [name, { id: volumeId, sizeBytes }]: readonly [string, Volume],
  copies: readonly VolumeCopy[],
  how: Pick<Reservation, 'isFresh' | 'cloneOf' | 'isSourceInUse'> & { readonly isNew: boolean },
): Promise<void> {
  const { isNew, ...more } = how;
  const wanted = { volume: name, volumeId, sizeBytes, ...more };
  const results = await Promise.allSettled(
    copies.map(({ id, pool }) =>
      onPoolHost(context, pool, callOf('pool/reserve', { ...wanted, pool, copy: id })),
    ),
  );
  const reasons = results.flatMap((one) => {
    const { reason } = one.status === 'rejected' ? one : { reason: null };
    return reason === null ? [] : String(reason.details?.reason ?? reasonOf(reason));
  });
  if (reasons.length === 0) return;
  // A reservation that cannot be released now expires.
  if (isNew)
    await Promise.allSettled(
      copies.map(({ id, pool }) =>
        onPoolHost(context, pool, callOf('pool/delete-copy', { copy: id })),
      ),
    );
  refuse(
    `cannot reserve ${formatSize(sizeBytes)} for volume ${name} (${reasons.join('; ')})`,
    'see `trellis pool ls`',
  );
}
