/** Waits for the outcome of a deployment, undoes an unattended one that fails, and records the result. */
import { appliedIn, isProgress, type Deployment } from '../../../crdt/deployment-records.ts';
import type { EnvView } from '../../../crdt/model.ts';
import { projectOf } from '../../../crdt/projects/project.ts';
import { waitMsMax } from '../../commands/flags.ts';
import { asClusterError, ClusterError, reasonOf } from '../../base/errors.ts';
import { activeRollouts } from '../../health/services/rollout-progress.ts';
import type { NodeApi, PastEdit } from '../../node-api.ts';
import { callOf } from '../../commands/call.ts';
import { isoTime } from '../../base/format-time.ts';
import { allPartsOf } from '../history/past-edits.ts';
import { nodeOf, type OperationContext } from '../operation.ts';
import { commit, proposePresent } from '../planning/planning.ts';
import { waitForServices, watchMsDefault } from '../services/waiting.ts';
import { waitAtMost } from '../until.ts';
import type { OutputEnd, OutputText } from '../../answers/wire.ts';
import { noInput } from '../wire-lines.ts';
import { withResult, type Deployer } from './deployer.ts';
import { openDeployment } from './deployments.ts';
import { isPlanStale } from '../../health/plans/waiting-steps.ts';

const outputLinesMax = 500;
const outputMsMax = 10_000;

interface Failure {
  readonly reason: string;
  readonly services: readonly string[];
}

/** Returns the failure that an error of `waitForServices` proves, or null if the outcome is still open. */
export function failureIn(cause: unknown): Failure | null {
  const error = asClusterError(cause);
  if (error.code !== 'SERVICE_FAILED' || error.details['isTemporary'] === true) return null;
  return {
    reason: String(error.details['reason']),
    services: error.details['services'] as string[],
  };
}

export function editOf(node: NodeApi, { project, id }: Deployment): PastEdit | undefined {
  return node.past.edits().find((edit) => appliedIn(node.past.writes(edit), project) === id);
}

/** Git and image updates return the whole project to one version. Otherwise each service's rollout decides. */
export function isUndoneOnFailure({ trigger }: Deployment): boolean {
  return trigger === 'git' || trigger === 'image-update';
}

/**
 * It needs only the configuration, so any host can continue what another has begun. `seen` is the outcome if the caller
 * has already waited. Throws if the outcome stays open.
 */
export async function finish(
  deployer: Deployer,
  context: OperationContext,
  { project, id }: Deployment,
  seen?: Failure | null,
): Promise<void> {
  const node = nodeOf(context);
  const current = (): Deployment | undefined => {
    // A host that has lost the lease may be cut off, and then sees failures that do not exist.
    context.signal.throwIfAborted();
    return [openDeployment(node, project)].find((one) => one?.id === id);
  };
  const end = async (state: 'deployed' | 'failed' | 'rolled-back', error = ''): Promise<void> => {
    const open = current();
    if (open !== undefined) await deployer.save(context, withResult(context, open, state, error));
  };
  const deployment = current();
  if (deployment === undefined) return;
  if (isUndoneOnFailure(deployment)) {
    const proposal = proposePresent(node);
    if (proposal.isNews) await commit(context, proposal);
  }
  let cause = deployment.result?.error;
  if (cause === undefined) {
    const failure = seen === undefined ? await outcomeOf(context, deployment) : seen;
    await deployer.log(context, deployment, await outputOf(context, deployment, failure));
    // An interrupted attempt may have begun the undo meanwhile.
    if (current()?.result !== null) return await finish(deployer, context, deployment);
    const rollouts = deployment.services.flatMap((name) => activeRollouts(node).get(name) ?? []);
    // A rollout that waits for its maintenance window has no outcome yet.
    if (failure === null && !deployment.isAutomatic && rollouts.some(({ isHeld }) => isHeld))
      return;
    if (failure === null) return await end('deployed');
    cause = failure.reason;
    if (!isUndoneOnFailure(deployment))
      return await end(
        rollouts.some(({ state }) => state === 'back') ? 'rolled-back' : 'failed',
        cause,
      );
    const obstacle = await undo(deployer, context, current(), cause);
    if (obstacle !== null) return await end('failed', obstacle + cause);
  }
  const again = await outcomeOf(context, deployment);
  const previous = again === null ? 'runs again' : `fails too: ${again.reason}`;
  // The outcome comes first, because a notification cuts a long cause off.
  await end(again ? 'failed' : 'rolled-back', `the previous version ${previous}. Cause: ${cause}`);
}

async function outcomeOf(context: OperationContext, of: Deployment): Promise<Failure | null> {
  const node = nodeOf(context);
  const isOver = (): boolean => openDeployment(node, of.project)?.id !== of.id;
  // The change may await `plan apply` or an approval.
  const isReady = () => isUndoneOnFailure(of) || isOver() || !isPlanStale(node) || null;
  if ((await waitAtMost(context, waitMsMax, isReady, 1_000)) === null)
    throw new ClusterError('CONFLICT', { reason: 'it has no plan', todo: 'see `trellis plan`' });
  if (isOver()) return null;
  const view = node.envView();
  const services = (
    of.trigger === 'git'
      ? projectOf(view, of.project).services
      : [...view.services.values()].filter(({ name }) => of.services.includes(name))
  ).map(({ name }) => name);
  try {
    const everyMs = isUndoneOnFailure(of) ? undefined : 1_000;
    await waitForServices(context, {
      services,
      projects: [of.project],
      timeoutMs: undefined,
      watchMs: watchMsDefault,
      everyMs,
    });
    return null;
  } catch (error) {
    const failure = failureIn(error);
    if (failure === null) throw error;
    return failure;
  }
}

/** Returns null once the edit is reverted, or else the start of a sentence that says why it is not. */
async function undo(
  deployer: Deployer,
  context: OperationContext,
  deployment: Deployment | undefined,
  cause: string,
): Promise<string | null> {
  const node = nodeOf(context);
  const edit = deployment && editOf(node, deployment);
  // The containers of a first deployment stay, because they show why it failed.
  if (deployment === undefined || edit === undefined || deployment.isFirst) return '';
  // Deploying the same version again leaves nothing to undo.
  if (allPartsOf(node, edit).every((part) => node.past.writes(part).every(isProgress))) return '';
  // That setting protects data that the new version has migrated.
  const { services } = projectOf(node.envView(), deployment.project);
  if (services.some(({ update }) => update?.onFailure === 'halt'))
    return 'its update settings forbid a rollback. Cause: ';
  deployer.undoing.set(edit.hash, withResult(context, deployment, 'undoing', cause));
  try {
    await context.remote(node.self.host, callOf('history/undo', { hash: edit.hash }));
    return null;
  } catch (error) {
    context.signal.throwIfAborted();
    // If only the plan is missing, the next attempt commits it.
    if (openDeployment(node, deployment.project)?.result?.state === 'undoing') throw error;
    return `the rollback failed too: ${reasonOf(error)}. Cause: `;
  } finally {
    deployer.undoing.delete(edit.hash);
  }
}

function runsToCompletion({ services }: EnvView, name: string): boolean {
  const { run, restart } = services.get(name) ?? {};
  const isAwaited = services.values().some(({ waitFor }) => waitFor?.[name] === 'done');
  return run === 'once' || restart === 'never' || isAwaited;
}

/** Returns what migrations and failed containers have printed, before an undo replaces them. */
async function outputOf(
  context: OperationContext,
  deployment: Deployment,
  failure: Failure | null,
): Promise<readonly string[]> {
  const node = nodeOf(context);
  const jobs = deployment.services.filter((name) => runsToCompletion(node.envView(), name));
  const read = async (service: string): Promise<readonly string[]> => {
    const lines: string[] = [];
    const send = async (message: unknown): Promise<void> => {
      const { instance, text, ended } = message as Partial<OutputText & OutputEnd>;
      if ((text ?? ended) !== undefined) lines.push(`${instance} | ${text ?? `(${ended})`}`);
    };
    const after = isoTime(deployment.atMs);
    const call = callOf('service/logs', {
      service,
      after,
      tail: outputLinesMax,
      text: true,
      ends: true,
    });
    const reading = context.remote(node.self.host, call, { send, input: noInput });
    await context.timers
      .within(outputMsMax, reading, () => null)
      .catch((error: unknown) => {
        lines.push(`cannot read the output of ${service}: ${reasonOf(error)}`);
      });
    return lines;
  };
  const names = [...new Set([...jobs, ...(failure?.services ?? [])])];
  return (await Promise.all(names.map(read))).flat();
}
