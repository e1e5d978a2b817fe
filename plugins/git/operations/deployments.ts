/** `trellis git ls`, `sync`, `pause` and `resume`. */
import commands from '../commands.ts';
import { compareText } from '../../../crdt/codec.ts';
import { firstOf } from '../../../crdt/listed.ts';
import { waitMsMax } from '../../../daemon/commands/flags.ts';
import { ClusterError, refuse } from '../../../daemon/base/errors.ts';
import { memberOf, nodeOf, sessionOf } from '../../../daemon/operations/operation.ts';
import type { Operation, OperationContext } from '../../../daemon/operations/operation.ts';
import { warningMark } from '../../../daemon/answers/wire.ts';
import { type GitRow, type GitRequested } from '../answers.ts';
import { driftOf, fingerprintOf } from '../drift.ts';
import { recordPuts, rehearsalSuffix } from '../schema.ts';
import {
  appliedState,
  failureOf,
  findGitProject,
  gitProjects,
  gitRow,
  heldOf,
  holdOf,
  stallOf,
  workOf,
} from '../status.ts';
import { randomToken } from '../../../daemon/trust/text-forms.ts';
import { editDocument } from '../../../daemon/operations/edit-document.ts';
import { callOf } from '../../../daemon/commands/call.ts';
import { handle, type ParamsOf } from '../../../daemon/operations/handle.ts';
import { reportStep } from '../../../daemon/operations/progress.ts';
import { pollUntil } from '../../../daemon/operations/until.ts';
import { isAutomation, deploymentsOf } from '../../../daemon/operations/deployments/deployments.ts';
import { type ObjectDiff } from '../../../crdt/compose/export/definition.ts';
import { appliedIn } from '../../../crdt/deployment-records.ts';
import { hasServices } from '../../../crdt/projects/project.ts';
import { ProjectHistory } from '../../../daemon/operations/history/project-history.ts';
import { compareDefinitions } from '../../../daemon/operations/history/compare-definitions.ts';
import { requireRehearsals } from '../../../daemon/operations/forks.ts';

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
  handle(commands['git finish'], (context, { project, hash, request: asked, error }) => {
    if (!isAutomation(context))
      refuse('only a deployment itself can finish', `run \`trellis git sync ${project}\``);
    const failure = error !== '' && { error, commit: hash, request: asked };
    const call = callOf('project/finish-deployment', { project, ...failure });
    return context.remote(nodeOf(context).self.host, call);
  }),
];

async function request(
  context: OperationContext,
  { project, noWait, dryRun, rehearse }: ParamsOf<(typeof commands)['git resume']>,
  mayOverwrite: boolean,
  isResumed: boolean,
): Promise<GitRequested> {
  const node = nodeOf(context);
  const [view, git] = [node.envView(), findGitProject(node, project)];
  const [hold, drift] = [holdOf(view, git), driftOf(view, project)];
  if (hold !== null && (git.paused === null ? !mayOverwrite : !isResumed))
    refuse(hold.text, hold.todo);
  if (rehearse) requireRehearsals(node);
  if (dryRun)
    return { ...gitRow(node, project), diff: await undoneChanges(context, project, drift) };
  if (drift.length > 0)
    context.progress(`${warningMark}the repository replaces the changes to ${firstOf(drift)}`);
  const accepted = drift.length > 0 && { fingerprint: fingerprintOf(view, project) };
  const token = randomToken(6) + (rehearse ? rehearsalSuffix : '');
  const puts = recordPuts(project, { request: token, paused: null, ...accepted });
  await editDocument(context, {
    message: `${isResumed ? 'resume' : 'request'} deployment of ${project} from Git`,
    puts,
  });
  return noWait ? gitRow(node, project) : await waitForOutcome(context, project);
}

/** Compares the objects that have drifted with the version that Git deployed last. */
async function undoneChanges(
  context: OperationContext,
  project: string,
  drift: readonly string[],
): Promise<readonly ObjectDiff[]> {
  const node = nodeOf(context);
  if (drift.length === 0 || !hasServices(node.envView(), project)) return [];
  const history = new ProjectHistory(node, project);
  const last = deploymentsOf(node, project).find(
    ({ trigger, isApplied, result }) =>
      trigger === 'git' && isApplied && result?.state !== 'rolled-back',
  );
  for await (const { writes, after } of last === undefined ? [] : history.versions())
    if (appliedIn(writes, project) === last?.id) {
      const all = await compareDefinitions(history.current, after);
      return all.filter(({ object }) => drift.includes(object));
    }
  return [];
}

/** Waits until the latest request is answered. Throws DEPLOYMENT_HELD or DEPLOYMENT_FAILED unless its commit is applied. */
export function waitForOutcome(context: OperationContext, project: string): Promise<GitRow> {
  const node = nodeOf(context);
  let shown = '';
  const check = (): GitRow | null => {
    const [git, work] = [findGitProject(node, project), workOf(node, project)];
    if (work?.step && work.step !== shown) reportStep(context, (shown = work.step));
    const isAnswered = git.outcome?.[1] === git.request;
    const stall = work === undefined || work.request === git.request ? stallOf(node, git) : null;
    const held = isAnswered ? heldOf(node, git) : null;
    const problem = holdOf(node.envView(), git) ?? held ?? (isAnswered ? failureOf(git) : stall);
    if (problem !== null)
      throw new ClusterError(problem === held ? 'DEPLOYMENT_HELD' : 'DEPLOYMENT_FAILED', {
        reason: problem.text,
        todo: problem.todo,
      });
    const state = appliedState(node, project);
    return isAnswered ? { ...gitRow(node, project), state, problem: null } : null;
  };
  const timedOut = () => ({ what: `the deployment of ${project}`, todo: 'see `trellis git ls`' });
  return pollUntil(context, { timeoutMs: waitMsMax, check, timedOut });
}
