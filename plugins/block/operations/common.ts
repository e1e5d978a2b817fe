/** What the operations of this plugin share. */
import type { LeafPut } from '../../../crdt/document/leaves.ts';
import { parseSize } from '../../../crdt/durations.ts';
import { ClusterError, reasonOf, refuse } from '../../../daemon/base/errors.ts';
import { nodeOf, type OperationContext } from '../../../daemon/operations/operation.ts';
import type { PluginKey } from '../../api.ts';
import type { BlockAgent } from '../agent.ts';
import { blockRecords, type Volume } from '../records.ts';
import { volumeRow } from '../status.ts';
import type { NodeApi } from '../../../daemon/node-api.ts';
import { editAndPlan } from '../../../daemon/operations/planning/planning.ts';
import { pollUntil } from '../../../daemon/operations/until.ts';

export const blockKey: PluginKey<{ load(): Promise<BlockAgent> }> = 'block';

/** Writes records, and waits until the online hosts have them. */
export async function save(
  context: OperationContext,
  message: string,
  puts: readonly LeafPut[],
  dryRun = false,
): Promise<void> {
  const options = { wait: !dryRun, timeoutMs: 120_000, dryRun, noPlan: true };
  await editAndPlan(context, options, { message, puts });
}

export function findVolume(node: NodeApi, name: string): Volume {
  const volume = blockRecords(node.envView()).volumes.get(name);
  if (volume !== undefined) return volume;
  throw new ClusterError('NOT_FOUND', { kind: 'iSCSI volume', name, list: 'trellis pool ls' });
}

/** Parses a size, and rounds it up to whole mebibytes. */
export function sizeOf(text: string): number {
  const bytes = parseSize(text);
  if (bytes !== null && bytes >= 1e6) return Math.ceil(bytes / 2 ** 20) * 2 ** 20;
  throw new ClusterError('INVALID', { reason: `${text} is not a size such as 500Mi or 20Gi` });
}

/** Turns a failure on this host into an error for the operator. */
export function explained<T>(what: string, work: Promise<T>): Promise<T> {
  return work.catch((error: unknown) => {
    if (error instanceof ClusterError) throw error;
    return refuse(`${what}: ${reasonOf(error)}`, 'see `trellis pool ls`');
  });
}

export function untilComplete(
  context: OperationContext,
  name: string,
  copy: string,
  timeoutMs: number,
): Promise<true> {
  const node = nodeOf(context);
  let shown = '';
  return pollUntil(context, {
    timeoutMs,
    check: () => {
      const { state, details, copies } = volumeRow(node, name, findVolume(node, name));
      if (copies.some((one) => one.id === copy && one.state === 'complete')) return true;
      const line = `${name}: ${details || state}`;
      if (line !== shown) context.progress((shown = line));
      return null;
    },
    timedOut: () => ({
      what: `copying volume ${name}`,
      todo: 'it continues in the background; check `trellis pool ls`',
    }),
  });
}
