/** Asks hosts whether they have files at a path. */
import type { HostView } from '../../../crdt/model.ts';
import type { PathContents } from '../../../plugins/storage-api.ts';
import { asClusterError } from '../../base/errors.ts';
import { runOn } from '../find-host.ts';
import type { OperationContext } from '../operation.ts';
import { callOf } from '../../commands/call.ts';

/** Maximum number of hosts to query. For a larger role, the first hosts by name are used. */
const hostsMax = 64;

export async function withFiles(
  context: OperationContext,
  hosts: readonly HostView[],
  path: string,
): Promise<readonly HostView[]> {
  const asked = hosts.slice(0, hostsMax);
  const looks = await Promise.all(asked.map((host) => inspectPathOn(context, host, path)));
  return asked.filter((_, index) => looks[index]?.hasFiles === true);
}

/** Asks a host what it has at a path. Returns null if the request fails. */
export async function inspectPathOn(
  context: OperationContext,
  host: HostView,
  path: string,
): Promise<PathContents | null> {
  try {
    return await runOn(context, host, callOf('storage/look', { path }));
  } catch (error) {
    const { code, message } = asClusterError(error);
    context.log.info('storage.not-looked', { host: host.name, path, failure: code });
    context.progress(`could not check ${path} on ${host.name}: ${message}`);
    return null;
  }
}
