/** Chooses the host of a fork, and starts the fork there. */
import { levelOf } from '../../../crdt/levels.ts';
import { isOnline, type HostView } from '../../../crdt/model.ts';
import type { Storage } from '../../../crdt/objects.ts';
import { asClusterError, ClusterError, invalid, refuse } from '../../../daemon/base/errors.ts';
import { callOf, type CallParams } from '../../../daemon/commands/call.ts';
import type { NodeApi } from '../../../daemon/node-api.ts';
import { runOn } from '../../../daemon/operations/find-host.ts';
import { nodeOf, type OperationContext } from '../../../daemon/operations/operation.ts';
import { backupHostsOf } from '../../storage/service.ts';
import type { HostAnswer } from '../answers.ts';
import { forksLevel } from '../schema.ts';
import { liveForks } from '../service.ts';
import { reportsOn } from '../../../daemon/health/state/replicas.ts';

/** By project. A verification has a fixed name, so there is only one. */
export const forksMax = { manual: 3, rehearsal: 2, preview: 5, verification: 1 } as const;

export type Launch = CallParams<'project/start-fork'> & { readonly purpose: keyof typeof forksMax };

export function assertLevel(node: NodeApi): void {
  if (levelOf(node.envView().needs) >= forksLevel) return;
  refuse(
    `forks require feature level ${forksLevel}`,
    `upgrade all hosts and run \`trellis env set level ${forksLevel}\``,
  );
}

/** Returns the hosts that have a project's data, standbys first. */
export function hostsWithData(node: NodeApi, storage: Storage): readonly HostView[] {
  if (storage.driver === 'iscsi')
    refuse(
      `${storage.name} is an iSCSI volume, which cannot be forked`,
      'see `trellis volume --help`',
    );
  const hosts = backupHostsOf(node, storage);
  if (hosts.length > 0) return hosts;
  // Without a primary, a fork gets the last replica.
  return reportsOn(node, storage).flatMap(({ host, row }) =>
    isOnline(host) && (row?.epoch ?? 0) > 0 ? host : [],
  );
}

/** Returns the hosts of a role, starting with those that run the fewest forks. */
export function hostsOfRole(node: NodeApi, role: string): readonly HostView[] {
  const counts = Map.groupBy(liveForks(node), ({ host }) => host.id);
  const countOf = ({ id }: HostView): number => counts.get(id)?.length ?? 0;
  return node
    .hosts()
    .filter((host) => isOnline(host) && host.roles.includes(role))
    .toSorted((a, b) => countOf(a) - countOf(b));
}

/** Tries the hosts in order. Throws a temporary CONFLICT if none can run the fork, or if its host fails. */
export async function launch(
  context: OperationContext,
  hosts: readonly HostView[],
  params: Launch,
  advice = 'try again later',
): Promise<HostAnswer> {
  const [node, { project, name, purpose }] = [nodeOf(context), params];
  const fail = (reason: string, todo: string): ClusterError =>
    new ClusterError('CONFLICT', { reason, todo, isTemporary: true });
  assertLevel(node);
  if (name.length > 63) throw invalid(`the name ${name} has more than 63 characters`);
  const own = liveForks(node).filter((one) => one.project === project && one.purpose === purpose);
  const earlier = liveForks(node).find((one) => one.name === name);
  if (
    node.envView().storage.has(name) ||
    (earlier && !(purpose === 'preview' && own.some(({ id }) => id === earlier.id)))
  )
    throw fail(`the name ${name} is in use`, `see \`trellis project forks ${project}\``);
  if (earlier === undefined && own.length >= forksMax[purpose])
    throw fail(
      `${project} already has ${own.length} forks of this kind, which is the limit`,
      `remove one with \`trellis project fork ${project} --rm ${own[0]!.name}\``,
    );
  const obstacles: string[] = [];
  const candidates = earlier === undefined ? hosts : [earlier.host];
  for (const host of candidates) {
    const call = callOf('project/start-fork', {
      ...params,
      isLastHost: host === candidates.at(-1),
    });
    const answer = await whileAlive(context, host, runOn(context, host, call)).catch(
      (error: unknown) => {
        if (asClusterError(error).code !== 'HOST_UNREACHABLE') throw error;
        throw fail(
          `${host.name} has stopped responding while it ran fork ${name}, which it removes when it returns; ${project} is unchanged`,
          advice,
        );
      },
    );
    if (answer.obstacle === undefined) return answer;
    obstacles.push(`${host.name}: ${answer.obstacle}`);
  }
  const why = obstacles.join('; ') || 'no online host has its data';
  throw fail(`no host can run a fork of ${project} (${why}); ${project} is unchanged`, advice);
}

/** A connection to a host without power can take minutes to fail. */
async function whileAlive<T>(
  context: OperationContext,
  host: HostView,
  work: Promise<T>,
): Promise<T> {
  const dead = Promise.withResolvers<never>();
  const stop = context.timers.every(500, () => {
    if (
      nodeOf(context)
        .hosts()
        .some((one) => one.id === host.id && isOnline(one))
    )
      return;
    dead.reject(new ClusterError('HOST_UNREACHABLE', { host: host.name, reason: 'it is dead' }));
  });
  return await Promise.race([work, dead.promise]).finally(stop);
}

/** Shows the output of a fork whose services have failed, and throws FORK_FAILED. */
export function failWith(
  context: OperationContext,
  { output }: HostAnswer,
  reason: string,
  todo: string,
): never {
  for (const line of output.slice(-20)) context.progress(line);
  throw new ClusterError('FORK_FAILED', { reason, todo });
}
