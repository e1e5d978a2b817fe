/** Finishes the deployments of a person's command after it has returned or was interrupted. */
import type { Deployment } from '../../../crdt/deployment-records.ts';
import { Limiter } from '../../../plugins/docker/queues.ts';
import { asClusterError, reasonOf } from '../../base/errors.ts';
import { nodeOf, type OperationContext } from '../operation.ts';
import type { Deployer } from './deployer.ts';
import { logCommand } from '../../answers/deployment.ts';
import { dataAdvice } from './deployments.ts';
import { failureIn, finish, isUndoneOnFailure } from './finish.ts';

/** Each waiting deployment checks its services once a second. */
const waitingMax = 4;
const attemptsMax = 5;
/** How long a command that has waited for its services also waits for the record. */
const recordMsMax = 15_000;

const limiters = new WeakMap<Deployer, Limiter>();

/** `ended` says how the command ended, if it has waited for the services. */
export async function followUp(
  deployer: Deployer,
  context: OperationContext,
  started: readonly Deployment[],
  ended?: { readonly error: unknown },
): Promise<void> {
  const seen = ended && (ended.error === null ? null : (failureIn(ended.error) ?? undefined));
  const limiter = limiters.get(deployer) ?? new Limiter(waitingMax);
  limiters.set(deployer, limiter);
  const follow = async (deployment: Deployment): Promise<void> => {
    const isUrgent = seen !== undefined || isUndoneOnFailure(deployment);
    const attempt = (): Promise<void> =>
      context.detach((own) => finish(deployer, own, deployment, seen));
    for (let count = 1; count <= attemptsMax; count++)
      try {
        return await (isUrgent ? attempt() : limiter.run(attempt));
      } catch (error) {
        context.log.info('deployment.unfinished', {
          project: deployment.project,
          reason: reasonOf(error),
        });
        if (!['TIMED_OUT', 'SERVICE_FAILED'].includes(asClusterError(error).code)) return;
      }
  };
  const done = Promise.all(started.map(follow));
  if (seen !== undefined) await context.timers.within(recordMsMax, done, () => null);
  for (const one of seen ? started : [])
    context.progress(dataAdvice(nodeOf(context), one) ?? `the output is in \`${logCommand(one)}\``);
}
