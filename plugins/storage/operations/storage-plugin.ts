/** Helpers that the storage operations share. */
import { ClusterError, reasonOf } from '../../../daemon/base/errors.ts';
import type commands from '../commands.ts';
import type { ParamsOf } from '../../../daemon/operations/handle.ts';

export type StorageParams<Name extends keyof typeof commands> = ParamsOf<(typeof commands)[Name]>;

/** Converts a plugin failure to a CONFLICT error that includes the plugin's reason. `action` completes 'cannot …'. */
export async function withPluginError<T>(action: string, work: Promise<T>): Promise<T> {
  try {
    return await work;
  } catch (error) {
    if (error instanceof ClusterError) throw error;
    const reason = `cannot ${action}: ${reasonOf(error)}`;
    throw new ClusterError('CONFLICT', { reason, todo: 'see `trellis storage ls`' }, error);
  }
}
