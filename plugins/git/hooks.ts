/** Records a commit in the edit that deploys it, pauses after a rollback, and reports what stops deployments. */
import type { Edit } from '../../crdt/document/leaves.ts';
import { isSameValue } from '../../crdt/same-value.ts';
import { projectOf } from '../../crdt/projects/project.ts';
import { ClusterError } from '../../daemon/base/errors.ts';
import { nodeOf, type OperationContext } from '../../daemon/operations/operation.ts';
import { defineHooks } from '../../daemon/operations/operation-hooks.ts';
import { warningMark } from '../../daemon/answers/wire.ts';
import { shortCommit, type GitRow } from './answers.ts';
import { buildSettings } from './build-limits.ts';
import { driftOf, fingerprintOf, recordOfSetting } from './drift.ts';
import { afterOutcome, deploymentPuts } from './outcome.ts';
import { recordPuts, type GitProject, type GitRecord } from './schema.ts';
import { failureOf, gitProjects, heldOf, holdOf, operatorOf, stallOf } from './status.ts';
import type { Check } from '../../daemon/health/check.ts';
import type { NodeApi } from '../../daemon/node-api.ts';
import { viewAfter } from '../../daemon/operations/planning/plan-after.ts';
import { isAutomation } from '../../daemon/operations/deployments/deployments.ts';
import { withoutOutput } from '../../daemon/answers/deployment.ts';

const rollbacks = new Set([
  'service/rollback',
  'project/rollback',
  'history/undo',
  'operator/revert',
  'change/revert',
]);

function beforeEdit(context: OperationContext, edit: Edit): Edit {
  const commit = context.editing?.commit;
  const puts = gitProjects(nodeOf(context)).flatMap((git) =>
    recordPuts(git.project, { ...recordOf(context, edit, git), ...siteRecord(context, edit, git) }),
  );
  if (puts.length === 0 && commit === undefined) return edit;
  const message =
    commit === undefined ? edit.message : `${edit.message} (commit ${shortCommit(commit)})`;
  const others = edit.puts.filter(({ pointer }) => !puts.some((one) => one.pointer === pointer));
  return { ...edit, message, puts: [...others, ...puts] };
}

/** Any site that is added to a project takes the place of the one that `git add` asked for. */
function siteRecord(
  context: OperationContext,
  { puts }: Edit,
  git: GitProject,
): Partial<GitRecord> {
  if (git.site === null || context.editing?.call !== 'site/add') return {};
  const { sites } = projectOf(viewAfter(nodeOf(context), puts), git.project);
  return sites.some((one) => puts.some(({ object }) => object === one.id)) ? { site: null } : {};
}

function recordOf(context: OperationContext, { puts }: Edit, git: GitProject): Partial<GitRecord> {
  const [node, { project }, { call = '', commit } = {}] = [nodeOf(context), git, context.editing];
  const before = node.envView();
  const after = viewAfter(node, puts);
  const operator = context.caller.session?.operator;
  if (operator === operatorOf(node, project) && commit !== undefined) {
    // Somebody may have acted during the build.
    const hold = holdOf(before, git);
    if (hold !== null)
      throw new ClusterError('CONFLICT', { reason: hold.text, todo: hold.todo, isTemporary: true });
    return { commit, fingerprint: fingerprintOf(after, project) };
  }
  const setting = recordOfSetting(call, git, { before, after });
  if (setting !== null) return setting;
  if (isAutomation(context) || git.paused !== null || !after.gitProjects?.has(project)) return {};
  const isChanged = (): boolean =>
    !isSameValue(fingerprintOf(before, project), fingerprintOf(after, project));
  const isOtherCommit = after.gitProjects.get(project)?.commit !== git.commit;
  // An edit that only removes drift needs no attention.
  if (!isOtherCommit && (driftOf(after, project).length === 0 || !isChanged())) return {};
  const record = rollbacks.has(call) ? { paused: `${operator} rolled it back` } : {};
  const hold = holdOf(after, { ...git, ...record });
  if (hold !== null) context.progress(`${warningMark}${hold.text}; ${hold.todo}`);
  return record;
}

function check(
  code: Check['code'],
  problemOf: (node: NodeApi, git: GitProject) => GitRow['problem'],
  subjectOf = (git: GitProject): string => git.project,
): Check {
  const find: Check['find'] = (node) =>
    gitProjects(node).flatMap((git) => {
      const problem = problemOf(node, git);
      const objects = [{ kind: 'project', name: git.project }] as const;
      if (problem === null) return [];
      return { subject: subjectOf(git), objects, ...problem, text: withoutOutput(problem.text) };
    });
  return { code, find };
}

export default defineHooks({
  settings: buildSettings,
  beforeEdit,
  deploymentPuts,
  afterOutcome,
  checks: [
    // With the same subject, a failure soon after a success would count as flapping, and not be sent.
    check(
      'git-failed',
      // A hold clears the first failure, and stays the outcome until the confirmed deployment has one.
      (node, git) => (git.firstFailure === null || heldOf(node, git) ? null : failureOf(git)),
      (git) => `${git.project}@${shortCommit(git.firstFailure ?? '')}`,
    ),
    check('git-stalled', stallOf),
    check('git-held', (node, git) => holdOf(node.envView(), git)),
  ],
});
