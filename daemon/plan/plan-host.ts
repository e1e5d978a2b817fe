/** Converts a host to the form used in plan inputs. All functions in this module are pure. */
import { containerSettings } from '../../crdt/containers/container-settings.ts';
import type { HostId } from '../../crdt/ids.ts';
import { firstLevel } from '../../crdt/levels.ts';
import type { HostView } from '../../crdt/model.ts';
import type { PlanHost } from '../../crdt/plan.ts';

export function toPlanHost(
  host: HostView,
  {
    self,
    level,
    needs,
  }: {
    readonly self: HostId;
    /** The host's feature level; see `crdt/levels.ts`. */
    readonly level: number;
    /** The feature level that the environment requires. */
    readonly needs: number;
  },
): PlanHost {
  // Include the host's CPU architectures only if the environment's feature level supports them. Older releases ignore
  // them and would compute a different plan.
  const isAsked = needs >= containerSettings.platform.level;
  return {
    id: host.id,
    name: host.name,
    roles: host.roles,
    meta: host.meta,
    isAlive: host.id === self || host.liveness === 'alive' || host.liveness === 'suspect',
    isDrained: host.isDrained,
    cpu: host.capacity?.cpu ?? 0,
    memoryBytes: host.capacity?.memoryBytes ?? 0,
    ...(level === firstLevel ? {} : { level }),
    ...(isAsked && host.processors !== undefined ? { processors: host.processors } : {}),
  };
}
