/** Waits until configuration files that are installed directly on hosts (those with a `path`) have been written. */
import { filesTopic } from './schema/files-fact.ts';
import { listed } from '../../crdt/listed.ts';
import { ClusterError } from '../../daemon/base/errors.ts';
import { nodeOf, type OperationContext } from '../../daemon/operations/operation.ts';
import type { NodeApi } from '../../daemon/node-api.ts';
import { pollUntil } from '../../daemon/operations/until.ts';

/** Waits for the files on all online hosts; unreachable hosts are skipped. Throws SERVICE_FAILED or TIMED_OUT. */
export async function waitForHostFiles(
  context: OperationContext,
  files: readonly { readonly name: string }[] | undefined,
  timeoutMs: number | undefined,
): Promise<void> {
  const node = nodeOf(context);
  const names = new Set(files?.map(({ name }) => name));
  if (names.size === 0) return;
  await pollUntil(context, {
    timeoutMs,
    check: () => (hostsBehind(node, names).length === 0 ? true : null),
    timedOut: () => ({
      what: `waiting for files on ${listed(hostsBehind(node, names))}`,
      todo: 'the change was saved; run `trellis status` to check its progress',
    }),
  });
}

/** Lists the hosts that have not written the files yet. Throws if a host reports that it cannot write one. */
function hostsBehind(node: NodeApi, names: ReadonlySet<string>): readonly string[] {
  const committed = node.committedPlan();
  const files = (committed?.inputs.configFiles ?? []).filter(
    ({ name, path }) => names.has(name) && path !== undefined,
  );
  return node.hosts().flatMap((host) => {
    const own = files.filter(({ role = '' }) => host.roles.includes(role));
    if (own.length === 0 || host.liveness !== 'alive') return [];
    const { plan = '', faults = [] } = node.fact(filesTopic, host.node)?.value ?? {};
    if (plan !== committed?.pointerHash) return host.name;
    const fault = faults.find(({ path }) => own.some((file) => file.path === path));
    if (fault === undefined) return [];
    throw new ClusterError('SERVICE_FAILED', {
      reason: `${host.name}: ${fault.reason}`,
      todo: fault.todo,
    });
  });
}
