/** Locates a service's data in its project's storage. */
import { parseStoragePart } from '../../crdt/containers/mount-text.ts';
import type { Service } from '../../crdt/objects.ts';
import type { DesiredMount } from '../api.ts';
import { volumeParts } from '../shared/volume-parts.ts';

/** Lists the mounted directories, including the volumes that the image has `declared`. Sources are relative to the storage. */
export function storedDirectories(
  service: Service,
  declared: readonly string[],
): readonly DesiredMount[] {
  const mounts = storedMounts(service.mounts);
  const imageVolumes = service.imageVolumes === true && {
    imageVolumes: { storage: '', directory: `image/${service.name}` },
  };
  return [...mounts, ...volumeParts({ mounts, settings: service, ...imageVolumes }, declared)];
}

export function storedMounts(texts: Service['mounts'] = {}): DesiredMount[] {
  return Object.entries(texts).map(([target, text]) => {
    const { part, isReadOnly } = parseStoragePart(text)!;
    return { source: part, target, isReadOnly };
  });
}
