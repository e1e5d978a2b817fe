/** Lists the storage that the cluster map shows. */
import { storageRows } from './storage-rows.ts';
import type { LeaseWorld } from '../../../daemon/health/state/lease-view.ts';
import type { KnownStorage } from '../../../daemon/map/input.ts';

export function storageOnMap(world: LeaseWorld): readonly Omit<KnownStorage, 'lease'>[] {
  return storageRows(world)
    // Skip data left over from deleted storage. It belongs to no role, so the map has no place for it.
    .filter(({ id }) => id !== '')
    .map(({ name, role, driver, shared, active, hosts }) => {
      const activeOn = active ?? hosts.find(({ state }) => state === 'active')?.host ?? null;
      const others = hosts
        .filter(({ host }) => host !== activeOn)
        .map(({ host, state, hasFiles, isInSync, isAlive }) => ({
          host,
          hasFiles: state === 'replica' || hasFiles === true,
          isInSync: isInSync && isAlive,
        }));
      const kind = shared ? 'shared' : driver === 'local' ? 'local' : 'copied';
      return { name, role, kind, activeOn, others };
    });
}
