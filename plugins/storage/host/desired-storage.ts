/** Derives what a reconcile needs and reports from a storage's desired state. */
import { relative } from 'node:path';
import type { DesiredStorage, DesiredView, ItemFailure } from '../../api.ts';
import { reasonOf } from '../../shared/reason.ts';

/** Returns the paths within a storage that containers mount. */
export function partsOf(
  { path }: Pick<DesiredStorage, 'path'>,
  instances: DesiredView['instances'],
): readonly string[] {
  const mounts = instances.flatMap((one) => one.mounts ?? []);
  return mounts.flatMap(({ source, part }) =>
    part?.storage === path && source !== path ? [relative(path, source)] : [],
  );
}

export function failureOf(desired: DesiredStorage, error: unknown): ItemFailure {
  const reason = reasonOf(error);
  return {
    item: `storage ${desired.name}`,
    code: 'STORAGE_FAILED',
    message: reason,
    details: { storage: desired.name, reason },
    isTransient: true,
  };
}
