/**
 * Holds back workloads while their storage is unusable on this host. Workloads under their storage's lease are checked
 * when it is activated. All others are started by the container engine or by a plan, neither of which knows about disks
 * that are mounted late.
 */
import type { DesiredInstance, DesiredStorage, DesiredView } from '../../plugins/api.ts';
import type { RunningStorage } from '../../plugins/storage/running-storage.ts';

/**
 * Adjusts the desired instances to the state of their storage. `storage` is null if the plugin is disabled, which
 * raises its own alarm; nothing is held back in that case.
 */
export function applyStorageReadiness(
  view: DesiredView,
  storage: Pick<RunningStorage, 'groundOf'> | null,
): DesiredView {
  if (view.storage === undefined || storage === null) return view;
  const all = view.storage;
  const keep: string[] = [];
  const instances = view.instances.flatMap((instance): readonly DesiredInstance[] => {
    const followed = isUnderItsLease(instance) ? undefined : storageOf(instance, all);
    if (followed === undefined) return [instance];
    switch (storage.groundOf(followed.id)) {
      case 'same':
        return [instance];
      // The engine still restarts the container after a crash. After a boot, the daemon starts it instead, once it has
      // checked the disk.
      case 'own-disk':
        return [{ ...instance, restart: instance.restart === 'no' ? 'no' : 'on-failure' }];
      case 'wrong':
        return [{ ...instance, isEnabled: false }];
      // Leave a running container alone, since it may be fine, but do not start a new one.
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
