/** Takes an online host out of the cluster without losing requests or data, for `host remove --drain`. */
import type { Hash } from '../../../crdt/ids.ts';
import { capacityLevel, firstLevel } from '../../../crdt/levels.ts';
import type { HostView } from '../../../crdt/model.ts';
import { isRented } from '../../../crdt/rented-hosts.ts';
import type { Blobs } from '../../../plugins/api.ts';
import { operationHooks } from '../../../plugins/generated/hooks.ts';
import { hostCommands } from '../../commands/core/hosts.ts';
import { ClusterError, refuse } from '../../base/errors.ts';
import { neededBlobs, replicaHostsOf } from '../../member/blob-replicas.ts';
import type { NodeApi } from '../../node-api.ts';
import { refuseSoleCopies, soleCopies } from '../data/sole-copies.ts';
import { runOn } from '../find-host.ts';
import { handle } from '../handle.ts';
import { nodeOf, type Operation, type OperationContext } from '../operation.ts';
import type { HostTools } from '../tools.ts';
import { pollUntil } from '../until.ts';
import { formatRemaining } from '../../health/state/remaining-instances.ts';
import { copySources } from '../data/copy-survey.ts';
import { instancesTopic } from '../../../crdt/facts/instances-fact.ts';
import { callOf } from '../../commands/call.ts';
import { selfHost } from '../../member/self.ts';

/** Whether the host runs nothing, and has examined its volumes since their containers were removed. */
export function isVacant(node: NodeApi, host: HostView): boolean {
  const { engine, instances, volumes } = node.fact(instancesTopic, host.node)?.value ?? {};
  return (
    engine?.state === 'ok' &&
    instances?.length === 0 &&
    volumes?.every(({ isUsed }) => !isUsed) === true
  );
}

export function storedBlobs(node: NodeApi, blobs: Pick<Blobs, 'has'>): readonly Hash[] {
  const inputs = node.committedPlan()?.inputs;
  const pushed = [...node.envView().images.values()].map(({ manifest }) => manifest);
  return [...new Set([...pushed, ...(inputs ? neededBlobs(inputs) : [])])].filter((one) =>
    blobs.has(one),
  );
}

export function departOperation(tools: HostTools): Operation {
  return handle(hostCommands['host depart'], async (context, { dryRun, force }) => {
    const node = nodeOf(context);
    const self = selfHost(node);
    if (!force) for (const hooks of operationHooks) hooks.beforeLeave?.(node);
    const blobs = storedBlobs(node, context.blobs);
    if (dryRun) return { blobs };
    const timedOut = () => ({
      what: `emptying ${self.name}`,
      todo: `run \`trellis host show ${self.name}\``,
    });
    // Only the disk of a rented host is deleted.
    if (isRented(self))
      await pollUntil(context, {
        timeoutMs: 90_000,
        check: () => isVacant(node, self) || null,
        timedOut,
      });
    await tools.machine.depart({ isForced: force });
    return { blobs };
  });
}

/** Throws CONFLICT if the host's release cannot leave on request. */
export function assertCanDepart(host: HostView): void {
  if ((host.level ?? firstLevel) < capacityLevel)
    refuse(
      `${host.name} runs an older release`,
      `run \`trellis host drain ${host.name} --wait\`, and then \`trellis leave\` on it`,
    );
}

/** Set `isForced` if the operator has agreed to lose the host's sole copies. */
export async function drainAndDepart(
  context: OperationContext,
  host: HostView,
  { timeoutMs, isForced }: { readonly timeoutMs: number | undefined; readonly isForced: boolean },
): Promise<void> {
  const node = nodeOf(context);
  const { name, id } = host;
  const depart = (dryRun: boolean) =>
    runOn(context, host, callOf('host/depart', { dryRun, ...(isForced && { force: true }) }));
  const { blobs } = await depart(true);
  context.progress(
    `draining ${name}; to cancel, interrupt this command and run \`trellis host undrain ${name}\``,
  );
  const params = { env: node.env, host: id, wait: true, timeoutMs, partly: isForced };
  const { left = [] } = await context.remote(node.self.host, callOf('host/drain', params));
  if (left.length > 0 && !isForced)
    refuse(
      `${name} is drained but not empty: ${formatRemaining(left)}`,
      `stop or move these instances, or run \`trellis host undrain ${name}\``,
    );
  const others = node.hosts().filter((one) => one.id !== id);
  if (blobs.length > 0) context.progress('copying images to other hosts');
  for (const blob of blobs)
    for (const other of replicaHostsOf(blob as Hash, others))
      await context.remote(other, callOf('image/keep', { blobs: [blob] }));
  context.progress(`asking ${name} to leave`);
  const force = `trellis host remove ${name} --force`;
  try {
    // The host checks again after it has handed over its leases, unless it runs an older release.
    const copies = isForced
      ? []
      : await soleCopies(copySources(context), host, { willHandOver: true });
    refuseSoleCopies(host, copies, force);
    await depart(false);
  } catch (error) {
    if (!(error instanceof ClusterError) || error.code !== 'SOLE_COPY') throw error;
    // A drained host could not run the services whose data only it has.
    const undrain = callOf('host/undrain', { env: node.env, host: id });
    if (!host.isDrained) await context.remote(node.self.host, undrain);
    throw new ClusterError('SOLE_COPY', { ...error.details, force }, error);
  }
  await pollUntil(context, {
    timeoutMs,
    check: () => node.hosts().every((one) => one.id !== id) || null,
    timedOut: () => ({
      what: `waiting for ${name} to leave`,
      todo: 'run `trellis leave` on it to see why',
    }),
  });
}
