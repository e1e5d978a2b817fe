/**
 * Holds work back while the storage that it needs cannot be used on this host. Work under the lease of its storage asks when that is
 * activated; all else is started by the engine or by a plan, which know nothing of disks that are late.
 */
import type { DesiredInstance, DesiredStorage, DesiredView } from '../../plugins/api.ts';
import type { RunningStorage } from '../../plugins/storage/running-storage.ts';

/** `storage`: null where the plugin is off, which an alarm says; then nothing is known, and nothing held back. */
export function onStorageAsItIs(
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
      // Crashes are seen to by the engine as ever. After a boot the daemon starts it, which looks at the disk first.
      case 'own-disk':
        return [{ ...instance, restart: instance.restart === 'no' ? 'no' : 'on-failure' }];
      case 'wrong':
        return [{ ...instance, isEnabled: false }];
      // Work that runs already may be right, and nothing is started.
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
