/**
 * Stops all containers under a lease within their grace periods, through the engine or, if it is not responding,
 * directly through the kernel.
 */
import { stopStages } from '../../../crdt/containers/stop-order.ts';
import { type Observed, isActive } from '../containers/diff.ts';
import { inspectContainer, listContainers } from '../engine/calls.ts';
import { isUnreachable, reasonOf, unreachable } from '../engine/errors.ts';
import { terminateGate } from './gate-processes.ts';
import { isOurs, label } from '../labels.ts';
import { type Known, instancesOf } from './lease-readiness.ts';
import type { Restarts } from './restarts.ts';
import type { Tasks } from '../containers/tasks.ts';
import type { ReconcilerParts } from '../containers/reconciler-parts.ts';

export interface StopListener {
  onStopped(ids: readonly string[]): Promise<void>;
}

interface Parts extends Omit<ReconcilerParts, 'seen'>, StopListener, Pick<Known, 'view' | 'seen'> {
  readonly tasks: Tasks;
  readonly restarts: Restarts;
}

/** Implements `ExclusiveControl.stopAll`. */
export async function stopLeaseContainers(
  lease: string,
  parts: Parts,
  signal: AbortSignal,
): Promise<void> {
  const { engine, context } = parts;
  try {
    // Ping first, because any other call would take longer to detect an unresponsive engine.
    if ((await engine.ping()) !== 'ok') throw unreachable(engine.endpoint, engine.reason);
    await stopThroughEngine(lease, parts, signal);
  } catch (error) {
    if (!isUnreachable(error) || signal.aborted) throw error;
    context.log.warn('docker.stopping-without-engine', { lease, reason: reasonOf(error) });
    const view = parts.view();
    const instances = view === null ? [] : instancesOf(lease, view);
    for (const { instance } of instances) {
      const seen = parts.seen(instance);
      if (seen?.isRunning === true) parts.lastExits.intended.add(seen.id);
      parts.restarts.forget(instance);
    }
    // The separate guard process kills whatever outlasts its grace period, before another host takes over.
    const graceMs = Math.max(...instances.map(({ stopGraceMs }) => stopGraceMs));
    const gate = instances[0]?.exclusive?.gate;
    if (gate !== undefined) await terminateGate(gate, { graceMs, signal, timers: context.timers });
  }
}

async function stopThroughEngine(lease: string, parts: Parts, signal: AbortSignal): Promise<void> {
  const { context, tasks, lifecycle, restarts } = parts;
  const wanted = new Map(parts.view()?.instances.map((one) => [one.containerName, one] as const));
  const isOfLease = ({ labels }: Observed): boolean =>
    isOurs(labels, context.self) && labels[label.lease] === lease;
  const list = async () => (await listContainers(parts.engine)).filter(isOfLease);
  const failures: unknown[] = [];
  const stopOne = async (container: Observed): Promise<void> => {
    const name = container.names[0] ?? container.id;
    await tasks.whenFree(name);
    const instance = wanted.get(name);
    const run = async (): Promise<string> => {
      try {
        if (instance !== undefined) restarts.forget(instance.instance);
        await lifecycle.stopGated(container.id, instance?.stopGraceMs ?? null, signal);
      } catch (error) {
        failures.push(error);
      }
      return `stopped ${name}`;
    };
    await tasks.start({ container: name, item: name, run });
  };
  // Visit all containers, not just running ones, because a start may have been in progress when they were listed.
  const found = (await list()).map((container) => {
    const { service = '', waitFor = {} } = wanted.get(container.names[0] ?? '') ?? {};
    return { name: service, waitFor, container };
  });
  for (const stage of stopStages(found))
    await Promise.all(stage.map(({ container }) => stopOne(container)));
  if (failures.length > 0) throw failures[0];
  // Docker may respond to a stop before it has updated its list of containers.
  for (const { id, names } of (await list()).filter(isActive))
    if ((await inspectContainer(parts.engine, id))?.State.Running === true)
      throw new Error(`${names[0] ?? id} is still running`);
  const view = parts.view();
  if (view !== null) await parts.startOrder.forgetStoredJobs(instancesOf(lease, view), view);
  await parts.onStopped(found.map(({ container }) => container.id));
}
