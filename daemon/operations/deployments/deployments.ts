/** Reads a project's deployments, and derives the state of those without a result. Any host gives the same answer. */
import { readDeployments, type Deployment } from '../../../crdt/deployment-records.ts';
import { instancesTopic, type InstanceFact } from '../../../crdt/facts/instances-fact.ts';
import { ownSecretPrefix } from '../../../crdt/files/secrets.ts';
import { memoized } from '../../../crdt/memoized.ts';
import { isOnline, type EnvView } from '../../../crdt/model.ts';
import { projectOf } from '../../../crdt/projects/project.ts';
import { storageFactsOf } from '../../exclusive/storage-facts.ts';
import { envDoc, type NodeApi } from '../../node-api.ts';
import type { OperationContext } from '../operation.ts';
import { hasWritableData } from '../../plan/rollout/migrations.ts';
import { restoreAdvice } from '../../answers/deployment.ts';

/** A service is unstable if it begins to crash within this time after its deployment. */
const watchedMs = 600_000;
/** The time that a service of another project may take to accept connections after its start. */
const startupMs = 60_000;

const cacheOf = memoized((_view: EnvView) => new Map<string, readonly Deployment[]>());
/** The IDs of the deployments that this host has seen to be unstable. */
const seenUnstable = memoized((_node: NodeApi) => new Map<string, string>());

/** Whether the caller is the token with which Git or automatic updates deploy a project. */
export function isAutomation({ node, caller }: OperationContext): boolean {
  return node !== null && hasAutomation(node, caller.session?.operator ?? '');
}

/** False once the repository is removed or automatic updates are turned off. Nothing continues their deployments. */
export function hasAutomation(node: NodeApi, operator: string): boolean {
  return node.envView().secrets.has(`${ownSecretPrefix}token:${operator}`);
}

/** Newest first. */
export function deploymentsOf(node: NodeApi, project: string): readonly Deployment[] {
  const cache = cacheOf(node.envView());
  if (!cache.has(project)) cache.set(project, readDeployments(node.reader(envDoc(node)), project));
  return cache.get(project)!;
}

/** Returns the deployment that has changed the project last. */
export function lastApplied(node: NodeApi, project: string): Deployment | undefined {
  return deploymentsOf(node, project).find(({ isApplied }) => isApplied);
}

/** Returns the deployment whose outcome is not known yet. */
export function openDeployment(node: NodeApi, project: string): Deployment | undefined {
  const last = lastApplied(node, project);
  return (last?.result?.state ?? 'undoing') === 'undoing' ? last : undefined;
}

/** Returns the deployment from a source that waits for a person, or that a person has confirmed. */
export function heldDeployment(
  node: NodeApi,
  project: string,
  trigger: Deployment['trigger'],
): Deployment | undefined {
  const last = deploymentsOf(node, project).find((one) => one.trigger === trigger);
  const isHeld = ['held', 'confirmed'].includes(last?.result?.state ?? '');
  return isHeld && hasAutomation(node, last!.operator) ? last : undefined;
}

/** Lists the snapshots that hosts have taken before updates of a project, oldest first. */
export function automaticSnapshots(node: NodeApi, project: string): readonly string[] {
  const { id } = node.envView().storage.get(project) ?? {};
  return [...storageFactsOf(node).values()]
    .flatMap((fact) => fact.storage.find((row) => row.id === id)?.updateSnapshots ?? [])
    .map((one) => one.id)
    .toSorted();
}

export function snapshotOf(node: NodeApi, deployment: Deployment): string | null {
  const { project, snapshot, result, earlierSnapshot, id } = deployment;
  const known = snapshot ?? result?.snapshot ?? null;
  // After a later deployment, the next snapshot may be that one's.
  if (known !== null || lastApplied(node, project)?.id !== id) return known;
  return automaticSnapshots(node, project).find((one) => one > earlierSnapshot) ?? null;
}

/** Says how to return to the data from before a deployment. Null without a snapshot, or if the project mounts no data. */
export function dataAdvice(node: NodeApi, deployment: Deployment): string | null {
  const snapshot = snapshotOf(node, deployment);
  const { services } = projectOf(node.envView(), deployment.project);
  const hasData = services.some((one) => one.keeps !== undefined || hasWritableData(one));
  return snapshot !== null && hasData ? restoreAdvice(deployment, snapshot) : null;
}

interface Unstable {
  readonly deployment: Deployment;
  readonly services: readonly string[];
}

/** Finds the newest deployment that was the last to change a service which has kept crashing since soon afterward. */
export function unstableDeployment(node: NodeApi, project: string, nowMs: number): Unstable | null {
  const seen = seenUnstable(node);
  const changedLater = new Set<string>();
  for (const deployment of deploymentsOf(node, project).filter(({ isApplied }) => isApplied)) {
    const { id, atMs, result } = deployment;
    const own = deployment.services.filter((name) => !changedLater.has(name));
    for (const name of own) changedLater.add(name);
    const isWatched = nowMs - atMs <= watchedMs;
    if ((result?.state ?? 'deployed') !== 'deployed') continue;
    if (!isWatched && seen.get(project) !== id) continue;
    const sinceMs = Math.max(atMs, nowMs - watchedMs, usedProjectsReadyMs(node, project));
    const services = crashingSince(node, own, sinceMs);
    if (services.length > 0) {
      seen.set(project, id);
      return { deployment, services };
    }
    if (!isWatched) seen.delete(project);
  }
  return null;
}

/**
 * Returns the time since which the projects that this one uses have been ready, or infinity while one is not. Earlier
 * crashes say nothing about a deployment of this project.
 */
function usedProjectsReadyMs(node: NodeApi, project: string): number {
  const view = node.envView();
  const used = projectOf(view, project)
    .uses.flatMap((name) => projectOf(view, name).services)
    .filter(({ run, count }) => run === undefined && (count.perRole ?? count.perHost)?.max !== 0);
  if (used.length === 0) return 0;
  const ready = onlineInstances(node).filter(
    ({ state, health, isDone }) =>
      isDone === true || (state === 'running' && (health === 'none' || health === 'healthy')),
  );
  const byService = Map.groupBy(ready, ({ service }) => service);
  const starts = used.map(({ name }) =>
    Math.min(...(byService.get(name) ?? []).map(({ sinceMs }) => sinceMs)),
  );
  return Math.max(...starts) + startupMs;
}

function onlineInstances(node: NodeApi): readonly InstanceFact[] {
  return node
    .hosts()
    .filter(isOnline)
    .flatMap((host) => node.fact(instancesTopic, host.node)?.value.instances ?? []);
}

function crashingSince(
  node: NodeApi,
  names: readonly string[],
  sinceMs: number,
): readonly string[] {
  const { services } = node.envView();
  const isCrashing = ({ service, restarts, lastEnd, isDue, isDone }: InstanceFact): boolean =>
    restarts >= 2 &&
    isDue !== true &&
    isDone !== true &&
    names.includes(service) &&
    services.get(service)?.isEnabled === true &&
    services.get(service)?.run === undefined &&
    (lastEnd?.atMs ?? 0) > sinceMs;
  const crashing = onlineInstances(node)
    .filter(isCrashing)
    .map(({ service }) => service);
  return [...new Set(crashing)].toSorted();
}

export function rollbackCommand({ project, number }: Deployment): string {
  return `trellis project rollback ${project} --before ${number}`;
}

/** Names a deployment in a message, as in 'deployment 7 of shop (commit 3f2a91b0)'. */
export function titleOf({ project, number, commit }: Deployment): string {
  return `deployment ${number} of ${project}${commit === null ? '' : ` (commit ${commit.slice(0, 8)})`}`;
}
