/** The confirmation prompt of `trellis storage rollback`. */
import { dryRun } from '../../../daemon/sdk/cli.ts';
import type { Run, ToConfirm } from '../../../daemon/sdk/commands.ts';
import type { RollbackAnswer } from '../operations/storage-answers.ts';

/**
 * Previews a storage rollback and makes sure that it restores the snapshot shown in the prompt. Otherwise, a relative
 * time such as `1h` could select a different snapshot by the time the user confirms.
 */
export async function previewStorageRollback(run: Run): Promise<ToConfirm> {
  const { plan = [], snapshot } = (await dryRun(run)) as RollbackAnswer;
  return { lines: plan, params: { to: snapshot.id } };
}
