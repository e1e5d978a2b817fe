/** Decides what counts as progress for a service that is not ready, and how long it may go without any. */
import { stopDurationMs } from '../../../crdt/containers/stop-order.ts';
import type { Service } from '../../../crdt/objects.ts';
import { storageFactsOf } from '../../exclusive/storage-facts.ts';
import { holderOf, type LeaseWorld } from '../state/lease-view.ts';
import type { InstanceRow } from '../../answers/service.ts';
import type { ServiceStatus } from '../services/service-status.ts';

/** Short enough that an outage is reported within a minute, including the time to notice a failed host. */
export const startDeadlineMs = 40_000;
/** For work that reports no progress, such as a migration. */
export const slowDeadlineMs = 600_000;

export interface Progress {
  /** The stages that the work is in. Only one that it has not been in before is progress, so a retry loop is not. */
  readonly stages: readonly string[];
  readonly deadlineMs: number;
}

/** `instances` are those on reachable hosts, by service. */
export function progressOf(
  { row, waitsFor }: ServiceStatus,
  world: LeaseWorld,
  instances: ReadonlyMap<string, readonly InstanceRow[]>,
): Progress {
  const names = new Set([row.name, waitsFor ?? row.name]);
  const stages: string[] = [];
  const allowedMs = [0];
  const held = new Map<string, string | undefined>();
  for (const subject of world.subjects.filter((one) =>
    one.services.some((name) => names.has(name)),
  )) {
    const holder = holderOf(world, subject.name);
    const isStopping = holder?.state === 'stopping';
    // No host takes the lease before it has the containers of all its services.
    for (const name of subject.services)
      if (holder === null) names.add(name);
      else held.set(name, world.names.get(holder.host));
    if (isStopping) allowedMs.push(stopDurationMs(servicesNamed(world, subject.services)));
    for (const [host, { storage }] of storageFactsOf(world.node)) {
      const { progress } = storage.find(({ name }) => name === subject.storage) ?? {};
      if (progress !== undefined && (isStopping || (holder?.host ?? host) === host))
        stages.push(progress);
    }
  }
  for (const service of servicesNamed(world, [...names]))
    for (const one of instances.get(service.name) ?? []) {
      if ((held.get(service.name) ?? one.host) !== one.host) continue;
      stages.push([one.instance, one.state, one.health, one.progress].join(' '));
      allowedMs.push(allowedMsOf(one, service, world));
    }
  return { stages, deadlineMs: startDeadlineMs + Math.max(...allowedMs) };
}

function servicesNamed({ view }: LeaseWorld, names: readonly string[]): readonly Service[] {
  return names.flatMap((name) => view.services.get(name) ?? []);
}

/** Returns how long an instance may stay as it is, because Docker would also wait for it. */
function allowedMsOf(instance: InstanceRow, service: Service, { view }: LeaseWorld): number {
  if (instance.state === 'pulling') return instance.progress === undefined ? slowDeadlineMs : 0;
  if (instance.state !== 'running') return 0;
  const { health, name, run } = service;
  const isJob =
    run !== undefined || view.services.values().some(({ waitFor }) => waitFor?.[name] === 'done');
  if (isJob) return slowDeadlineMs;
  if (instance.health !== 'starting') return 0;
  // The check is the image's own, whose limits only its host knows.
  if (health === undefined) return slowDeadlineMs;
  return health.startPeriodMs + health.retries * (health.intervalMs + health.timeoutMs);
}
