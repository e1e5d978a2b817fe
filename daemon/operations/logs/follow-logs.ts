/**
 * Follows output across restarts, updates and moves, continuing with each new container without repeating lines. Each
 * host follows the containers in its own engine, and the host that received the request follows every host that has an
 * instance.
 */
import type { HostId } from '../../../crdt/ids.ts';
import type { InstanceFact } from '../../../crdt/facts/instances-fact.ts';
import type { ContainerRuntime } from '../../../plugins/container-runtime.ts';
import { asClusterError, ClusterError } from '../../base/errors.ts';
import { knownRuns, runInProgress } from '../../exclusive/jobs/runs.ts';
import type { NodeApi } from '../../node-api.ts';
import { nodeOf, type OperationContext } from '../operation.ts';
import { instancesOf } from '../../health/state/host-rows.ts';
import { selfHost } from '../../member/self.ts';
import { reachableInstances } from '../forks.ts';

/** The polling interval. The status that a host publishes lags slightly behind its container engine. */
const pollMs = 250;
/** Initial delay before retrying an unreachable host. The delay grows with each failure. */
const retryMsMin = 2_000;
const retryMsMax = 60_000;

export interface LogRun {
  readonly containerId: string;
  /** When the engine started the container, or null if it never did. */
  readonly startedAt: string | null;
  /** Whether earlier output of the same container has already been read. */
  readonly isAgain: boolean;
}

/**
 * Calls `read` for each run of a local instance's container, including the runs after restarts. Resolves when the
 * instance has finished, was stopped or has left this host, or when the client disconnects.
 */
export async function followRuns(
  context: OperationContext,
  of: { readonly fact: InstanceFact; readonly runtime: Pick<ContainerRuntime, 'startedAt'> },
  read: (run: LogRun) => Promise<void>,
): Promise<void> {
  const { instance, containerId } = of.fact;
  const startedAt = await of.runtime.startedAt(containerId);
  let run: LogRun | null = { containerId, startedAt, isAgain: false };
  while (run !== null) {
    if (of.fact.run === undefined && (run.isAgain || run.containerId !== containerId))
      context.progress(`${instance} on ${selfHost(nodeOf(context)).name} restarted`);
    await read(run);
    run = await nextRun(context, { ...of, instance }, run);
  }
}

async function nextRun(
  context: OperationContext,
  { instance, runtime }: { instance: string; runtime: Pick<ContainerRuntime, 'startedAt'> },
  last: LogRun,
): Promise<LogRun | null> {
  const readMs = context.clock.wallMs();
  while (!context.signal.aborted) {
    const node = nodeOf(context);
    const fact = reachableInstances(node, selfHost(node)).find((one) => one.instance === instance);
    if (fact === undefined) return null;
    const { containerId } = fact;
    // Check even if the container is not running, because it may have started and exited since the last poll.
    const startedAt = containerId === '' ? null : await runtime.startedAt(containerId);
    const isAgain = containerId === last.containerId;
    // Determine whether this run's output was already read. If its start time was unknown when it was read, assume so
    // if it started before that read ended. Jobs are excluded, because their container is created some time before it
    // starts.
    const isRead =
      startedAt === last.startedAt ||
      (last.startedAt === null && fact.run === undefined && Date.parse(startedAt ?? '') < readMs);
    if (startedAt !== null && !(isAgain && isRead)) return { containerId, startedAt, isAgain };
    if (isOver(node, fact)) return null;
    await nextPoll(context);
  }
  return null;
}

/** Whether an instance will produce no more output, because its job finished or its service was stopped or removed. */
function isOver(node: NodeApi, { service, serviceId, isDone, run }: InstanceFact): boolean {
  // Keep waiting if a job run is in progress: the previous run's container is still marked as done while the new one is
  // being created.
  const isAwaited = run !== undefined && runInProgress(knownRuns(node).get(serviceId)) !== null;
  return (isDone === true && !isAwaited) || isStopped(node, service);
}

function isStopped(node: NodeApi, service: string): boolean {
  return node.envView().services.get(service)?.isEnabled !== true;
}

export interface LogSource {
  readonly host: { readonly id: HostId; readonly name: string };
  readonly fact: InstanceFact;
}

/** Where to resume reading an instance's output, for example after the instance has moved to another host. */
export interface LogSince {
  /** How far back to read. If omitted, all output is read. */
  readonly sinceMs?: number;
}

/**
 * Follows all current and future instances of the given services. `find` returns the current ones. `read` resolves when
 * an instance has no more output, with null or the reason why its output is incomplete. It rejects with LOGIN_REQUIRED
 * if the login is missing or has expired, and that instance is not retried. This function resolves when no more output
 * is expected, and fails with LOGIN_REQUIRED if all remaining instances need a login.
 */
export async function followSources(
  context: OperationContext,
  services: readonly string[],
  find: () => readonly LogSource[],
  read: (place: LogSource, since: LogSince | null) => Promise<string | null>,
): Promise<void> {
  const node = nodeOf(context);
  const beganMs = context.clock.monotonicMs();
  const active = new Set<string>();
  /**
   * For each instance: the container followed last, when following ended, and the retry delay if its host did not
   * respond.
   */
  const ended = new Map<string, { containerId: string; atMs: number; restMs: number }>();
  const first = new Set(find().map(keyOf));
  const closed = new Set<string>();
  const follow = async (place: LogSource): Promise<void> => {
    const key = keyOf(place);
    const before = ended.get(key);
    const isFirst = first.delete(key);
    active.add(key);
    const nowMs = context.clock.monotonicMs();
    // Round up, because hosts accept only integers and a duplicate line is better than a missing one.
    const sinceMs = Math.ceil(nowMs - (before?.atMs ?? beganMs));
    // A container that was created in the meantime has no earlier output, so read all of it.
    const isNew = before?.containerId !== place.fact.containerId && ranMs(node, place) < sinceMs;
    const reason = await read(place, isFirst ? null : isNew ? {} : { sinceMs }).catch(
      (error: unknown) => {
        if (!needsLogin(error)) throw error;
        closed.add(key);
        return null;
      },
    );
    // If the connection to the host failed, the same container may have more output.
    const containerId = reason === null ? place.fact.containerId : '';
    const restMs =
      reason === null ? 0 : Math.min(retryMsMax, Math.max(retryMsMin, 2 * (before?.restMs ?? 0)));
    ended.set(key, { containerId, atMs: context.clock.monotonicMs(), restMs });
    active.delete(key);
  };
  const works: Promise<void>[] = [];
  /**
   * Errors from individual instances. The first one stops the loop. They are collected because an unhandled rejection
   * would crash the daemon.
   */
  const faults: unknown[] = [];
  while (!context.signal.aborted && faults.length === 0) {
    const places = find();
    for (const place of places) {
      const key = keyOf(place);
      const before = ended.get(key);
      const isKnown = before?.containerId === place.fact.containerId;
      const isDue = context.clock.monotonicMs() >= (before?.atMs ?? 0) + (before?.restMs ?? 0);
      const isToRead = first.has(key) || (hasRun(place) && !isKnown && isDue);
      if (!active.has(key) && !closed.has(key) && isToRead) {
        works.push(follow(place).catch((error: unknown) => void faults.push(error)));
      }
    }
    // Between a host's failure and the restart on another host there are no instances, which does not mean that the
    // service is done.
    const areDone = places.length > 0 && places.every(({ fact }) => isOver(node, fact));
    if (active.size === 0 && (areDone || services.every((service) => isStopped(node, service))))
      break;
    const isLeft = (place: LogSource): boolean =>
      !closed.has(keyOf(place)) && !isOver(node, place.fact);
    if (active.size === 0 && closed.size > 0 && !places.some(isLeft))
      throw new ClusterError('LOGIN_REQUIRED', { action: 'reading logs from other hosts' });
    await nextPoll(context);
  }
  if (faults.length === 0) await Promise.all(works);
  if (faults.length > 0) throw asClusterError(faults[0]);
}

/** Whether a remote call failed for lack of a login, in which case retrying cannot succeed. */
export function needsLogin(error: unknown): boolean {
  return asClusterError(error).code === 'LOGIN_REQUIRED';
}

function keyOf({ host, fact }: LogSource): string {
  return `${host.id} ${fact.instance}`;
}

function hasRun({ fact }: LogSource): boolean {
  return fact.state === 'running' || fact.lastEnd !== undefined;
}

/** How long an instance has been running, by its host's clock. */
function ranMs(node: NodeApi, { host, fact }: LogSource): number {
  const view = node.hosts().find(({ id }) => id === host.id);
  if (view === undefined) return 0;
  const { atMs, ageMs } = instancesOf(node, view);
  return Math.max(0, (atMs ?? fact.sinceMs) - fact.sinceMs) + ageMs;
}

/** Resolves after one polling interval, or as soon as the client disconnects. */
export function nextPoll({ timers, signal }: OperationContext): Promise<void> {
  return timers.pause(pollMs, signal);
}
