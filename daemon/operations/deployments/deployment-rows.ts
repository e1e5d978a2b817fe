/** Describes deployments for `trellis project deployments`. */
import type { Deployment } from '../../../crdt/deployment-records.ts';
import { projectOf } from '../../../crdt/projects/project.ts';
import { isServiceHealthy } from '../../answers/health-classes.ts';
import { serviceStatuses } from '../../health/services/service-rows.ts';
import type { NodeApi } from '../../node-api.ts';
import { isoTime } from '../../base/format-time.ts';
import { watchMsDefault } from '../services/waiting.ts';
import { buildOf } from './builds.ts';
import {
  confirmCommand,
  logCommand,
  restoreAdvice,
  type DeploymentRow,
  isInProgress,
  type DeploymentSummary,
} from '../../answers/deployment.ts';
import {
  deploymentsOf,
  hasAutomation,
  heldDeployment,
  lastApplied,
  openDeployment,
  rollbackCommand,
  snapshotOf,
  unstableDeployment,
} from './deployments.ts';
import { isPlanStale } from '../../health/plans/waiting-steps.ts';

type State = DeploymentRow['state'];

/** Derives the state of a deployment without a result from its services. Its host may have failed. */
export function observedState(node: NodeApi, { services, restoresData }: Deployment): State {
  const own = serviceStatuses(node).filter(({ row }) => services.includes(row.name));
  const rollouts = new Set(own.map(({ change }) => change?.state));
  if (isPlanStale(node)) return 'queued';
  if (rollouts.has('halted')) return 'failed';
  if (rollouts.has('back')) return 'rolled-back';
  if (rollouts.has('going') || rollouts.has('waiting')) return 'rolling-out';
  if (restoresData && own.every(({ row }) => !row.enabled)) return 'rolling-out';
  const isSteady = own.every(
    ({ row, steadyMs }) => !row.enabled || (isServiceHealthy(row) && steadyMs >= watchMsDefault),
  );
  return isSteady ? 'deployed' : 'rolling-out';
}

function stateOf(node: NodeApi, deployment: Deployment, nowMs: number): State {
  const { project, id, trigger, result, operator } = deployment;
  const isOpen = openDeployment(node, project)?.id === id;
  if (result?.state === 'held' || result?.state === 'confirmed') {
    if (heldDeployment(node, project, trigger)?.id !== id) return 'superseded';
    return result.state === 'held' ? 'held' : 'queued';
  }
  const isContinued = deployment.isAutomatic ? hasAutomation(node, operator) : result !== null;
  if (isOpen && isContinued) return 'rolling-out';
  if (unstableDeployment(node, project, nowMs)?.deployment.id === id) return 'unstable';
  if (isOpen) return observedState(node, deployment);
  return result === null || result.state === 'undoing' ? 'superseded' : result.state;
}

export function deploymentRow(node: NodeApi, deployment: Deployment, nowMs: number): DeploymentRow {
  const { project, number, trigger, operator, commit, author, message, result } = deployment;
  const { plan, warnings, dataChanges } = deployment;
  const [state, snapshot] = [stateOf(node, deployment, nowMs), snapshotOf(node, deployment)];
  const failure = [
    `see \`${logCommand(deployment)}\``,
    ...(snapshot === null ? [] : [restoreAdvice(deployment, snapshot)]),
  ].join('; ');
  const isStopped =
    lastApplied(node, project)?.id === deployment.id &&
    projectOf(node.envView(), project).services.some(({ isEnabled }) => !isEnabled);
  const todos: Partial<Record<State, string>> = {
    held: `to deploy it, run \`${confirmCommand(project)}\``,
    unstable: `to undo it, run \`${rollbackCommand(deployment)}\``,
    ...(isStopped && {
      deployed: `some of its services are stopped; to start them, run \`trellis project start ${project}\``,
    }),
    failed: failure,
    'rolled-back': failure,
  };
  return {
    project,
    number,
    state,
    trigger,
    at: isoTime(deployment.atMs),
    operator,
    commit,
    author,
    message,
    plan,
    warnings,
    dataChanges,
    snapshot,
    error: (result?.state !== 'confirmed' && result?.error) || null,
    todo: todos[state] ?? null,
    ...(!isInProgress({ state }) && durationOf(deployment)),
    ...(isKept(deployment) && !deployment.isFirst && { isReversible: true }),
    ...(deploymentsOf(node, project).find(isKept)?.id === deployment.id && { isCurrent: true }),
  };
}

/** Whether a deployment has changed the project, and was not undone automatically. */
function isKept({ isApplied, result }: Deployment): boolean {
  return isApplied && result?.state !== 'rolled-back';
}

function durationOf({ atMs, preparedMs, result }: Deployment): Pick<DeploymentRow, 'durationMs'> {
  return result?.atMs ? { durationMs: Math.max(0, result.atMs - atMs) + preparedMs } : {};
}

export function summaryOf(row: DeploymentRow): DeploymentSummary {
  const { number, state, trigger, at, operator, commit, author, message } = row;
  return { number, state, trigger, at, operator, commit, author, message };
}

/** Newest first, beginning with one that is being built. */
export function deploymentRows(
  node: NodeApi,
  project: string,
  nowMs: number,
  max?: number,
): DeploymentRow[] {
  const all = deploymentsOf(node, project);
  const rows = all.slice(0, max).map((one) => deploymentRow(node, one, nowMs));
  const build = buildOf(node, project);
  if (build === undefined || all.some(({ id }) => id === build.id)) return rows;
  const { operator, commit, author, message } = build;
  const isResumed = all[0]?.result?.state === 'confirmed' && all[0].operator === operator;
  const building: DeploymentRow = {
    project,
    operator,
    commit,
    author,
    message,
    at: isoTime(build.atMs),
    number: (all[0]?.number ?? 0) + Number(!isResumed),
    state: build.isQueued ? 'queued' : 'building',
    trigger: commit === null ? 'apply' : 'git',
    plan: [],
    warnings: [],
    dataChanges: [],
    snapshot: null,
    error: null,
    todo: null,
  };
  return [building, ...rows.slice(Number(isResumed))];
}
