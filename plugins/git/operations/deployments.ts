/** `trellis git ls`, `sync`, `pause` and `resume`, and the last step of every deployment. */
import commands from '../commands.ts';
import { compareText } from '../../../crdt/codec.ts';
import { pointerOf } from '../../../crdt/document/leaves.ts';
import { firstOf } from '../../../crdt/listed.ts';
import { waitMsMax } from '../../../daemon/cli/flags.ts';
import { ClusterError, refuse } from '../../../daemon/errors.ts';
import { memberOf, nodeOf, sessionOf } from '../../../daemon/operations/operation.ts';
import type { Operation, OperationContext } from '../../../daemon/operations/operation.ts';
import { warningMark } from '../../../daemon/operations/wire.ts';
import { waitOrUndo } from '../../../daemon/sdk/apply.ts';
import { isoOf } from '../../../daemon/sdk/cluster.ts';
import { randomToken } from '../../../daemon/sdk/codes.ts';
import { commit, editDocument, proposePresent } from '../../../daemon/sdk/edits.ts';
import { handle, reportStep, until, type ParamsOf } from '../../../daemon/sdk/operations.ts';
import { errorCharsMax, shortCommit, type GitRow } from '../answers.ts';
import { driftOf, fingerprintOf } from '../drift.ts';
import { recordPuts } from '../schema.ts';
import {
  appliedState,
  failureOf,
  findGitProject,
  gitProjects,
  gitRow,
  holdOf,
  stallOf,
  workOf,
} from '../status.ts';
import { announce } from '../../notifications/service.ts';
import { isAutomation } from '../../tokens/service.ts';

export const deploymentOperations: readonly Operation[] = [
  handle(commands['git ls'], (context, given) => {
    const node = memberOf(context, given);
    return gitProjects(node)
      .map(({ project }) => gitRow(node, project))
      .toSorted((a, b) => compareText(a.project, b.project));
  }),
  handle(commands['git pause'], async (context, { project }) => {
    const node = nodeOf(context);
    findGitProject(node, project);
    const paused = `${sessionOf(context, 'git pause').operator} paused it`;
    await editDocument(context, {
      message: `pause deployment of ${project} from Git`,
      puts: recordPuts(project, { paused }),
    });
    return gitRow(node, project);
  }),
  handle(commands['git sync'], (context, given) => request(context, given, given.overwrite, false)),
  handle(commands['git resume'], (context, given) =>
    request(context, given, findGitProject(nodeOf(context), given.project).paused !== null, true),
  ),
  handle(commands['git finish'], finish),
];

async function request(
  context: OperationContext,
  { project, noWait }: ParamsOf<(typeof commands)['git resume']>,
  mayOverwrite: boolean,
  isResumed: boolean,
): Promise<GitRow> {
  const node = nodeOf(context);
  const [view, git] = [node.envView(), findGitProject(node, project)];
  const [hold, drift] = [holdOf(view, git), driftOf(view, project)];
  if (hold !== null && (git.paused === null ? !mayOverwrite : !isResumed))
    refuse(hold.text, hold.todo);
  if (drift.length > 0)
    context.progress(`${warningMark}the repository replaces the changes to ${firstOf(drift)}`);
  const accepted = drift.length > 0 && {
    fingerprint: fingerprintOf(view, project),
    isPending: false,
  };
  const puts = recordPuts(project, { request: randomToken(6), paused: null, ...accepted });
  await editDocument(context, {
    message: `${isResumed ? 'resume' : 'request'} deployment of ${project} from Git`,
    puts,
  });
  return noWait ? gitRow(node, project) : await waitForOutcome(context, project);
}

/** Waits until the latest request is answered. Throws DEPLOYMENT_FAILED unless its commit is applied. */
export function waitForOutcome(context: OperationContext, project: string): Promise<GitRow> {
  const node = nodeOf(context);
  let shown = '';
  const check = (): GitRow | null => {
    const [git, work] = [findGitProject(node, project), workOf(node, project)];
    if (work?.step && work.step !== shown) reportStep(context, (shown = work.step));
    const isAnswered = git.outcome?.[1] === git.request;
    const stall = work === undefined || work.request === git.request ? stallOf(node, git) : null;
    const problem = holdOf(node.envView(), git) ?? (isAnswered ? failureOf(git) : stall);
    if (problem !== null)
      throw new ClusterError('DEPLOYMENT_FAILED', { reason: problem.text, todo: problem.todo });
    const state = appliedState(node, project);
    return isAnswered ? { ...gitRow(node, project), state, problem: null } : null;
  };
  const timedOut = () => ({ what: `the deployment of ${project}`, todo: 'see `trellis git ls`' });
  return until(context, { timeoutMs: waitMsMax, check, timedOut });
}

/** It needs only the configuration, so any host can finish what another has applied. */
async function finish(
  context: OperationContext,
  given: ParamsOf<(typeof commands)['git finish']>,
): Promise<null> {
  const [node, { project, hash, warnings = [] }] = [nodeOf(context), given];
  const before = findGitProject(node, project);
  if (!isAutomation(context))
    refuse('only a deployment itself can finish', `run \`trellis git sync ${project}\``);
  const isApplied = given.error === '' && before.isPending && before.commit === hash;
  const error = isApplied
    ? ((await runApplied(context, project)) ?? '').slice(0, errorCharsMax)
    : given.error;
  if (!isApplied && error === '')
    refuse(`${project} was changed during its deployment`, 'see `trellis history`');
  // A host that has lost the lease may be cut off, and then sees failures that do not exist.
  context.signal.throwIfAborted();
  const outcome = [hash, given.request, isoOf(context.clock.wallMs()), error] as const;
  const isStopped = appliedState(node, project) === 'stopped';
  const success = isStopped ? 'is applied, but has stopped services' : 'is deployed';
  const message = `commit ${shortCommit(hash)} of ${project} ${error === '' ? success : 'failed to deploy'}`;
  await editDocument(context, {
    message,
    puts: recordPuts(project, {
      outcome,
      isPending: false,
      ...(error === '' && { warnings: warnings.length === 0 ? null : warnings }),
      firstFailure: error === '' ? null : (before.firstFailure ?? hash),
    }),
  });
  // The first failure is a finding, which stays open through further ones.
  const isNews = before.outcome?.[0] !== hash && failureOf(before) !== null;
  const fresh = warnings.filter((one) => !before.warnings?.includes(one));
  if (error === '')
    announce(node, 'git.deployed', project, [message, ...fresh].join('; warning: '));
  else if (isNews) announce(node, 'git.failed', project, `${message}: ${error}`);
  return null;
}

/** Returns why the applied commit does not run, or null. */
async function runApplied(context: OperationContext, project: string): Promise<string | null> {
  const node = nodeOf(context);
  const proposal = proposePresent(node);
  if (proposal.isNews) await commit(context, proposal);
  const services = [...node.envView().services.values()].filter(({ source }) => source === project);
  const marks = ['commit', 'isPending'].map((key) => pointerOf('deployments', project, key));
  const edit = node.past
    .edits()
    .find((one) => node.past.writes(one).some(({ pointer }) => marks.includes(pointer)));
  // The first deployment has no version to return to, and its containers show why it failed.
  const isFirst =
    edit === undefined ||
    node.past.writes(edit).some(({ pointer }) => pointer === pointerOf('storage', project));
  return await waitOrUndo(context, services, isFirst ? null : edit.hash);
}
