/** The state of each project's deployment from Git, as any host can derive it. */
import { z } from 'zod';
import { defineFact, type FactOf } from '../../crdt/facts/topic.ts';
import { firstOf } from '../../crdt/listed.ts';
import type { EnvView } from '../../crdt/model.ts';
import { recordOf, textOrNull } from '../../crdt/shapes.ts';
import { projectOf } from '../../crdt/projects/project.ts';
import { shortCommit, type GitRow } from './answers.ts';
import { driftOf } from './drift.ts';
import type { GitProject } from './schema.ts';
import { automationName, automationSecret, deployerOf } from '../tokens/service.ts';
import type { NodeApi } from '../../daemon/node-api.ts';
import { confirmCommand } from '../../daemon/answers/deployment.ts';
import {
  heldDeployment,
  openDeployment,
  titleOf,
} from '../../daemon/operations/deployments/deployments.ts';
import { notFound } from '../../daemon/base/only-match.ts';

export const gitTopic = defineFact(
  'git',
  z.object({
    /** What the deploying host does or why it is stalled, by project, with the request that it had seen. */
    work: recordOf(z.object({ request: z.string(), step: textOrNull, error: textOrNull })),
    /** A new value tells the deploying host that this host has received a webhook for the project. */
    pushes: recordOf(z.string()),
  }),
);

export type Work = FactOf<typeof gitTopic>['work'][string];

export function operatorOf({ env }: Pick<NodeApi, 'env'>, project: string): string {
  return automationName('git', env, project);
}

/** Returns why a person must act before the next deployment, or null. */
export function holdOf(view: EnvView, { project, paused }: GitProject): GitRow['problem'] {
  if (paused !== null)
    return {
      text: `deployment of ${project} from Git is paused: ${paused}`,
      todo: `once the branch has what should run, run \`trellis git resume ${project}\``,
    };
  const drift = driftOf(view, project);
  if (drift.length === 0) return null;
  return {
    text: `${project} was changed outside Git (${firstOf(drift)}), so new commits are not deployed`,
    todo: `commit what you want to keep, and run \`trellis git sync ${project} --overwrite\``,
  };
}

export function workOf(node: NodeApi, project: string): Work | undefined {
  const host = deployerOf(node);
  const work = (host && node.fact(gitTopic, host.node)?.value.work) ?? {};
  return Object.hasOwn(work, project) ? work[project] : undefined;
}

export function failureOf({ project, outcome }: GitProject): GitRow['problem'] {
  const [commit = '', , , error = ''] = outcome ?? [];
  if (error === '') return null;
  return {
    text: `commit ${shortCommit(commit)} of ${project} failed to deploy: ${error}`,
    todo: `see \`trellis project deployments ${project} --log\`, and push a fix or retry with \`trellis git sync ${project}\``,
  };
}

/** Returns why the latest commit waits for a confirmation, or null. */
export function heldOf(node: NodeApi, { project, outcome }: GitProject): GitRow['problem'] {
  const held = heldDeployment(node, project, 'git');
  if (held?.result?.state !== 'held' || held.commit !== outcome?.[0]) return null;
  return {
    text: `${titleOf(held)} is held: ${held.dataChanges.join('; ')}`,
    todo: `to deploy it, run \`${confirmCommand(project)}\``,
  };
}

export function stallOf(node: NodeApi, { project }: GitProject): GitRow['problem'] {
  const error =
    deployerOf(node) === undefined
      ? 'none of the hosts that deploy is online'
      : workOf(node, project)?.error;
  if (!error) return null;
  return {
    text: `cannot deploy ${project} from Git: ${error}`,
    todo: `fix the cause, and run \`trellis git sync ${project}\``,
  };
}

/** Returns the state of a project whose last commit has not failed. */
export function appliedState(node: NodeApi, project: string): 'deployed' | 'stopped' {
  const { services } = projectOf(node.envView(), project);
  return services.every(({ isEnabled }) => isEnabled) ? 'deployed' : 'stopped';
}

export function gitRow(node: NodeApi, project: string): GitRow {
  const git = findGitProject(node, project);
  const { source, commit, outcome } = git;
  const [hold, stall, failure] = [holdOf(node.envView(), git), stallOf(node, git), failureOf(git)];
  const [held, isAnswered] = [heldOf(node, git), outcome?.[1] === git.request];
  const isDeploying =
    openDeployment(node, project)?.trigger === 'git' || workOf(node, project)?.step;
  const states = {
    paused: git.paused ?? (!hold && !isDeploying && held),
    drifted: hold,
    stalled: stall,
    deploying: isDeploying,
    failed: failure && (isAnswered || heldDeployment(node, project, 'git') === undefined),
    waiting: !isAnswered,
  };
  return {
    project,
    url: source.url,
    branch: source.branch,
    state: (Object.entries(states).find(([, holds]) => holds)?.[0] ??
      appliedState(node, project)) as GitRow['state'],
    commit,
    attemptedAt: outcome?.[2] ?? null,
    host: deployerOf(node)?.name ?? null,
    problem: hold ?? stall ?? held ?? failure,
    ...(failure && { attemptedCommit: outcome![0] }),
    ...(held && !hold && { isHeld: true }),
    warnings: git.warnings ?? [],
    deployKey: source.deployKey || null,
    intervalMs: source.intervalMs,
    hasWebhook: node.envView().secrets.has(automationSecret('webhook', project)),
  };
}

export function gitProjects(node: NodeApi): readonly GitProject[] {
  return [...(node.envView().gitProjects?.values() ?? [])];
}

export function findGitProject(node: NodeApi, name: string): GitProject {
  const git = node.envView().gitProjects?.get(name);
  if (git !== undefined) return git;
  throw notFound('project with a repository', name, 'trellis git ls');
}
