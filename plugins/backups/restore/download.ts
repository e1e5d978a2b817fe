/** Downloads a backup on the host that receives it, and has the storage plugin swap it in. */
import { needsAdmin } from '../../../crdt/privileges/host-paths.ts';
import { isAwaitingRestore } from '../../../crdt/restored-storage.ts';
import { ClusterError, reasonOf, refuse } from '../../../daemon/base/errors.ts';
import { nodeOf, type OperationContext } from '../../../daemon/operations/operation.ts';
import { formatBytes } from '../../../daemon/base/sizes.ts';
import {
  assertVolumesMatch,
  replicateReplaced,
  storageDataKey,
  type KeptData,
} from '../../storage/service.ts';
import { list } from '../restic/actions.ts';
import { backupsKey } from '../service.ts';
import { agentKey } from '../tasks/agent.ts';
import { pauseOf } from '../tasks/status.ts';
import type { restoreCommands } from './commands.ts';
import { assertReplaceable } from './target.ts';
import { bytesIn } from '../../../daemon/system/disk-usage.ts';
import { findStorage } from '../../../daemon/health/state/replicas.ts';
import { reportStep } from '../../../daemon/operations/progress.ts';
import type { HostTools } from '../../../daemon/operations/tools.ts';
import type { ParamsOf } from '../../../daemon/operations/handle.ts';
import { forbidden } from '../../../daemon/operations/environments/access.ts';
import { backupBytes, writeBackup } from './contents.ts';

const progressIntervalMs = 2_000;

export async function download(
  context: OperationContext,
  tools: HostTools,
  given: ParamsOf<(typeof restoreCommands)['backup download']>,
): Promise<KeptData> {
  const node = nodeOf(context, given);
  const storage = findStorage(node, given.name);
  const { signal } = context;
  const progress = (text: string): void => context.progress(text);
  if (needsAdmin(storage.path) && context.isAdmin !== true)
    refuse(
      `only an admin may restore to the system directory ${storage.path}`,
      'ask an admin, or restore to a new storage with --as',
    );
  assertReplaceable(node, storage);
  const restic = await tools.plugin(backupsKey).open(given.repository, { signal, progress });
  const bytes = await backupBytes(restic, given.id, { signal, progress });
  const mayBeCopy = isAwaitingRestore(storage) || pauseOf(node, storage) === 'copy';
  const backups = mayBeCopy || context.scope ? await list(restic, node, { signal, progress }) : [];
  const origin = backups.find((one) => given.id.startsWith(one.id))?.storage ?? '';
  if (context.scope?.owns('storage', origin) === false)
    throw forbidden(context, 'restore the backup of another project');
  const isCopy =
    mayBeCopy && backups.some((one) => given.id.startsWith(one.id) && one.storage !== storage.name);
  const fill = async (directory: string, stop: AbortSignal): Promise<void> => {
    progress(`downloading backup ${given.id} (${formatBytes(bytes)})`);
    using _reports = reportProgress(context, directory, bytes);
    await writeBackup(restic, given, directory, { signal: stop, progress });
    const title = `backup ${given.id}`;
    await assertVolumesMatch(node.envView(), storage.name, { directory, title });
  };
  let isSwapping = false;
  const beforeSwap = (): void => {
    assertReplaceable(node, findStorage(node, given.name));
    progress(`replacing the data of ${storage.name}`);
    isSwapping = true;
  };
  try {
    const replacement = { bytes, signal, fill, beforeSwap };
    const kept = await tools.plugin(storageDataKey).replaceData(storage.id, replacement);
    const text = `restored backup ${given.id} to ${storage.name}`;
    node.emit({ kind: 'storage.restored', severity: 'info', text });
    await tools.plugin(agentKey).confirm(storage, { isCopy });
    await replicateReplaced(context, tools, storage);
    return kept;
  } catch (error) {
    if (error instanceof ClusterError) throw error;
    const reason = `cannot restore ${storage.name}: ${reasonOf(error)}`;
    const todo = isSwapping
      ? 'check the storage with `trellis storage ls`'
      : 'its data is unchanged; fix the problem and run the command again';
    throw new ClusterError('CONFLICT', { reason, todo }, error);
  }
}

/** Measures the directory, because `restic restore` reports no progress before version 0.16. */
function reportProgress(context: OperationContext, directory: string, total: number): Disposable {
  const { clock, log, timers } = context;
  let isDone = false;
  const report = async (): Promise<void> => {
    if (isDone) return;
    const startedMs = clock.monotonicMs();
    try {
      const bytes = Math.min(total, await bytesIn(directory));
      if (!isDone) reportStep(context, `downloaded ${formatBytes(bytes)} of ${formatBytes(total)}`);
    } catch (error) {
      log.debug('backup.restore-not-measured', { reason: reasonOf(error) });
    }
    // Measuring many files is slow, so spend at most 5% of the time on it.
    const waitMs = Math.max(progressIntervalMs, 20 * (clock.monotonicMs() - startedMs));
    timers.after(waitMs, () => void report());
  };
  timers.after(progressIntervalMs, () => void report());
  return { [Symbol.dispose]: () => void (isDone = true) };
}
