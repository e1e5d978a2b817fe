/**
 * Defers moves until a maintenance window opens. While its window is closed, a ready instance of a `relocatable:
 * careful` service stays on its current host regardless of the plan. Instances that are down or already running on the
 * new host are not deferred. All functions in this module are pure.
 */
import type { HostId } from '../../../crdt/ids.ts';
import type { EnvView } from '../../../crdt/model.ts';
import type { Placement, PlanInputs } from '../../../crdt/plan.ts';
import { slotKey, type SeenInstance } from '../failover/failover-input.ts';
import { leaseNameOfService } from '../leases/leases.ts';
import { waitsUntilMs, type WallTime } from '../schedule/windows.ts';

export function placementsInWindow(
  places: readonly Placement[],
  now: {
    readonly inputs: PlanInputs;
    readonly view: Pick<EnvView, 'hosts' | 'window'>;
    /** Returns the instances that live hosts report, by `slotKey`. */
    readonly seen: () => ReadonlyMap<string, readonly SeenInstance[]>;
    readonly time: WallTime;
  },
): readonly Placement[] {
  const { inputs, view, time } = now;
  const waiting = new Set(
    inputs.services.flatMap((service) =>
      service.relocatable === 'careful' &&
      service.count.perRole !== undefined &&
      leaseNameOfService(service.id, inputs) === null &&
      waitsUntilMs(service, view, time) !== null
        ? [service.id]
        : [],
    ),
  );
  if (waiting.size === 0) return places;
  const seen = now.seen();
  return places.map((place) => {
    if (!waiting.has(place.service)) return place;
    const copies = seen.get(slotKey(place.service, place.slot)) ?? [];
    if (copies.some(({ host }) => host === place.host)) return place;
    const home = copies.find(({ isHealthy }) => isHealthy)?.host;
    return home === undefined || isImmediateDrain(view, home) ? place : { ...place, host: home };
  });
}

export function isImmediateDrain({ hosts }: Pick<EnvView, 'hosts'>, host: HostId): boolean {
  const settings = hosts.get(host);
  return settings?.isDrained === true && settings.drain?.isNow === true;
}
