/**
 * Output that is followed over restarts, updates and moves: it goes on with whatever runs next, and no line comes twice. Each host
 * sees to the containers of its own engine; the host that was asked sees to it that every host with an instance is followed.
 */
import type { HostId } from '../../../crdt/ids.ts';
import type { InstanceFact } from '../../../crdt/facts/instances-fact.ts';
import type { ContainerRuntime } from '../../../plugins/api.ts';
import { asClusterError, ClusterError } from '../../errors.ts';
import { knownRuns, runUnderWay } from '../../jobs/runs.ts';
import type { NodeApi } from '../../node-api.ts';
import { nodeOf } from '../member-access.ts';
import { selfHost } from '../find-host.ts';
import { instancesOf } from '../hosts/host-rows.ts';
import type { OperationContext } from '../operation.ts';

/** Facts come a moment after the engine has done something; it is asked again after this. */
const lookMs = 250;
/** A host that does not answer is asked again after this, then ever more rarely. */
const retryMsMin = 2_000;
const retryMsMax = 60_000;

/** One life of a container. */
export interface LogRun {
  readonly containerId: string;
  /** When the engine started it; null: it never did. */
  readonly startedAt: string | null;
  /** Earlier output of the same container was read already. */
  readonly isAgain: boolean;
}

/**
 * Reads one run of an instance of this host after the other. Resolves when it is done, stopped, or on this host no more, and when the
 * reader has gone.
 */
export async function followRuns(
  context: OperationContext,
  of: { readonly fact: InstanceFact; readonly runtime: Pick<ContainerRuntime, 'startedAt'> },
  read: (run: LogRun) => Promise<void>,
): Promise<void> {
  const { instance, containerId } = of.fact;
  const startedAt = await of.runtime.startedAt(containerId);
  for (
    let run: LogRun | null = { containerId, startedAt, isAgain: false };
    run !== null;
    run = await nextRun(context, { ...of, instance }, { ...run, readMs: context.clock.wallMs() })
  ) {
    if (of.fact.run === undefined && (run.isAgain || run.containerId !== containerId))
      context.progress(`${instance} on ${selfHost(nodeOf(context)).name} was started again`);
    await read(run);
    if (context.signal.aborted) return;
  }
}

async function nextRun(
  context: OperationContext,
  { instance, runtime }: { instance: string; runtime: Pick<ContainerRuntime, 'startedAt'> },
  last: LogRun & { readonly readMs: number },
): Promise<LogRun | null> {
  const node = nodeOf(context);
  while (!context.signal.aborted) {
    const fact = instancesOf(node, selfHost(node)).instances.find(
      (one) => one.instance === instance,
    );
    if (fact === undefined) return null;
    const { containerId } = fact;
    // Also where it does not run: it may have begun and ended since the last look.
    const startedAt = containerId === '' ? null : await runtime.startedAt(containerId);
    const isAgain = containerId === last.containerId;
    // Where nobody could say when it had started, what it said until then was read all the same.
    // Not so the container of a job, which is made some time before it starts.
    const isRead =
      startedAt === last.startedAt ||
      (last.startedAt === null &&
        fact.run === undefined &&
        Date.parse(startedAt ?? '') < last.readMs);
    if (startedAt !== null && !(isAgain && isRead)) return { containerId, startedAt, isAgain };
    if (isOver(node, fact)) return null;
    await change(context);
  }
  return null;
}

/** Nothing more is to be expected of it: a job is done, or its service was stopped or taken away. */
function isOver(node: NodeApi, { service, serviceId, isDone, run }: InstanceFact): boolean {
  // The container of the run before is done while that of a run that has begun is still being made.
  const isAwaited = run !== undefined && runUnderWay(knownRuns(node).get(serviceId)) !== null;
  return (isDone === true && !isAwaited) || isStopped(node, service);
}

function isStopped(node: NodeApi, service: string): boolean {
  return node.envView().services.get(service)?.isEnabled !== true;
}

/** An instance on a host. */
export interface LogPlace {
  readonly host: { readonly id: HostId; readonly name: string };
  readonly fact: InstanceFact;
}

/** The part of an output that was not read yet, when it is followed on to another host. */
export interface LogSince {
  /** How far back; absent: all of it. */
  readonly sinceMs?: number;
}

/**
 * Follows all places of some services that there are and that come. `find`: those that there are now. `read` resolves when a place has no more to say,
 * with why its output is not whole, or null, and rejects with LOGIN_REQUIRED where the login is over or missing: such a place is not tried again.
 * Resolves when nothing more is to be expected; fails with LOGIN_REQUIRED when all that is left needs a login.
 */
export async function followPlaces(
  context: OperationContext,
  services: readonly string[],
  find: () => readonly LogPlace[],
  read: (place: LogPlace, since: LogSince | null) => Promise<string | null>,
): Promise<void> {
  const node = nodeOf(context);
  const beganMs = context.clock.monotonicMs();
  const active = new Set<string>();
  /** Container that was followed last in a place, until when, and how long its host is left alone when it did not answer. */
  const ended = new Map<string, { containerId: string; atMs: number; restMs: number }>();
  const first = new Set(find().map(keyOf));
  const closed = new Set<string>();
  const follow = async (place: LogPlace): Promise<void> => {
    const key = keyOf(place);
    const before = ended.get(key);
    const isFirst = first.delete(key);
    active.add(key);
    const nowMs = context.clock.monotonicMs();
    // Up: a host takes whole numbers, and a line may come twice rather than never.
    const sinceMs = Math.ceil(nowMs - (before?.atMs ?? beganMs));
    // A container that was made meanwhile has said nothing before.
    const isNew = before?.containerId !== place.fact.containerId && ranMs(node, place) < sinceMs;
    const reason = await read(place, isFirst ? null : isNew ? {} : { sinceMs }).catch(
      (error: unknown) => {
        if (!needsLogin(error)) throw error;
        closed.add(key);
        return null;
      },
    );
    // Where the way to its host broke, the same container may have more to say.
    const containerId = reason === null ? place.fact.containerId : '';
    const restMs =
      reason === null ? 0 : Math.min(retryMsMax, Math.max(retryMsMin, 2 * (before?.restMs ?? 0)));
    ended.set(key, { containerId, atMs: context.clock.monotonicMs(), restMs });
    active.delete(key);
  };
  const works: Promise<void>[] = [];
  /** Of places that broke. The first ends all of them: a promise that fails while nobody waits for it ends the daemon. */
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
    // Between the death of a host and the start on another one there is no place at all.
    const areDone = places.length > 0 && places.every(({ fact }) => isOver(node, fact));
    if (active.size === 0 && (areDone || services.every((service) => isStopped(node, service))))
      break;
    const isLeft = (place: LogPlace): boolean =>
      !closed.has(keyOf(place)) && !isOver(node, place.fact);
    if (active.size === 0 && closed.size > 0 && !places.some(isLeft))
      throw new ClusterError('LOGIN_REQUIRED', { action: 'output of other hosts' });
    await change(context);
  }
  if (faults.length === 0) await Promise.all(works);
  if (faults.length > 0) throw asClusterError(faults[0]);
}

/** Of a call to another host: the same call can never succeed later. */
export function needsLogin(error: unknown): boolean {
  return asClusterError(error).code === 'LOGIN_REQUIRED';
}

function keyOf({ host, fact }: LogPlace): string {
  return `${host.id} ${fact.instance}`;
}

function hasRun({ fact }: LogPlace): boolean {
  return fact.state === 'running' || fact.lastEnd !== undefined;
}

/** How long it has run, by the clock of its host. */
function ranMs(node: NodeApi, { host, fact }: LogPlace): number {
  const view = node.hosts().find(({ id }) => id === host.id);
  if (view === undefined) return 0;
  const { atMs, ageMs } = instancesOf(node, view);
  return Math.max(0, (atMs ?? fact.sinceMs) - fact.sinceMs) + ageMs;
}

/** Something has changed, or may have; also when the reader has gone. */
export function change(context: OperationContext): Promise<void> {
  const { clock, signal } = context;
  return new Promise((resolve) => {
    const timer = clock.setTimer(lookMs, done);
    signal.addEventListener('abort', done);
    function done(): void {
      timer.cancel();
      signal.removeEventListener('abort', done);
      resolve();
    }
  });
}
