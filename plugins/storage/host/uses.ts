/**
 * Determines which host used a storage last. Whenever the storage is used on a different host, that host takes a "use
 * number" higher than all known ones. The counter that leases have (the epoch) cannot serve this purpose, because each
 * lease counts separately and some services have no lease.
 */
import type { DesiredInstance, DesiredStorage } from '../../api.ts';

/**
 * Returns how services use the storage on this host, or null if none runs or may start at any moment. The use is
 * exclusive, by one host at a time, if the storage or one of its services has a lease.
 */
export function kindOfUse(
  { path, lease, epoch }: DesiredStorage,
  instances: readonly DesiredInstance[],
): 'exclusive' | 'parallel' | null {
  if (epoch !== null) return 'exclusive';
  const users = instances.filter((one) => mountsPath(one, path));
  const mayRun = users.some(({ isEnabled, exclusive }) => isEnabled && exclusive?.epoch !== null);
  if (lease !== null || !mayRun) return null;
  return users.some(({ exclusive }) => exclusive !== undefined) ? 'exclusive' : 'parallel';
}

export function mountsPath({ mounts = [] }: DesiredInstance, path: string): boolean {
  return mounts.some(({ source }) => `${source}/`.startsWith(`${path}/`));
}
