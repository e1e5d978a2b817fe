/**
 * Keeps workloads from starting while their storage is unusable on this host. This covers workloads that do not run
 * under their storage's lease: they are started by the container engine or by a plan, neither of which knows about
 * disks that are mounted late. For the others, the storage is checked when the lease is acquired.
 */
import type { DesiredInstance, DesiredStorage, DesiredView } from '../../plugins/api.ts';
import type { StorageDriver, VolumeDriver } from '../../plugins/storage-api.ts';
import type { DriverOf } from './workload.ts';
import { isAwaitingRestore } from '../../crdt/restored-storage.ts';

/**
 * Adjusts the desired instances to the state of their storage. `storage` is null if the plugin is disabled, which
 * raises its own alarm; nothing is held back in that case.
 */
export function applyStorageReadiness(
  view: DesiredView,
  storage: Pick<StorageDriver, 'diskStates'> | null,
): DesiredView {
  if (view.storage === undefined || storage === null) return view;
  const [all, disks] = [view.storage, storage.diskStates()];
  const keep: string[] = [];
  const instances = view.instances.flatMap((given): readonly DesiredInstance[] => {
    const followed = storageOf(given, all);
    const lacksDisk = followed?.dataDisk === 'required' && disks[followed.id] === 'wrong';
    const instance = lacksDisk ? { ...given, awaitedDisk: followed.path } : given;
    if (followed === undefined || isUnderItsLease(instance)) return [instance];
    // The planner holds back all services but those that run on every host.
    if (isAwaitingRestore(followed)) return [];
    switch (disks[followed.id] ?? 'unknown') {
      case 'same':
        return [instance];
      // The storage is on a separate disk, so use `on-failure`: the engine then restarts the container after a crash
      // but not after a boot, when the daemon must check the disk first.
      case 'own-disk':
        return [{ ...instance, restart: instance.restart === 'no' ? 'no' : 'on-failure' }];
      case 'wrong':
        return [{ ...instance, isEnabled: false }];
      // The state of the storage is unknown. Leave a running container alone, since it may be fine, but do not start a
      // new one.
      case 'unknown':
        keep.push(instance.instance);
        return [];
    }
  });
  return { ...view, instances, keep: [...view.keep, ...keep] };
}

function isUnderItsLease({ exclusive }: DesiredInstance): boolean {
  return exclusive?.lease.startsWith('storage/') === true;
}

function storageOf(
  { mounts = [] }: DesiredInstance,
  all: readonly DesiredStorage[],
): DesiredStorage | undefined {
  return all.find(({ path }) => mounts.some(({ source }) => `${source}/`.startsWith(`${path}/`)));
}

/** `directories` is null until the storage plugin has started. A volume must be mounted for its services even then. */
export function storageControl(directories: StorageDriver | null, volumes: VolumeDriver): DriverOf {
  return (id) => (volumes.has(id) ? volumes : directories);
}
