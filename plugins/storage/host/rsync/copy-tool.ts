/** Checks rsync. Without it, a host can still have storage but cannot replicate with rsync. */
import type { ItemFailure, PluginError } from '../../../api.ts';
import { findProgram } from '../../../shared/find-program.ts';
import { checkVersion } from '../../../shared/installation.ts';
import { toolMissing } from '../../../shared/tools.ts';

export class CopyTool {
  /** Why rsync is unavailable, or null if no problem is known. */
  fault: ItemFailure | null = null;

  async look(): Promise<void> {
    try {
      const found = await findProgram('rsync');
      if (found === null || found.hasFailed) throw toolMissing('rsync');
      await checkVersion('rsync');
      this.fault = null;
    } catch (error) {
      const { code, message, details } = error as PluginError;
      this.fault = { item: 'storage', code, message, details, isTransient: false };
    }
  }
}
