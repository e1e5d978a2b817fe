/**
 * Lists the hashes of the uploaded data that a service needs besides its image: mounted files, the initial contents of
 * its volumes, and mount options that contain a password.
 */
import type { ContainerSettings } from './container-settings.ts';
import type { Hash } from '../ids.ts';
import { parseStoragePart } from './mount-text.ts';
import { networkVolumesOf, secretOf } from './network-volume.ts';

export function carriedBlobs(settings: ContainerSettings): readonly Hash[] {
  const { carries, mounts } = settings;
  const initial = Object.values(mounts ?? {}).flatMap((text) => {
    const begin = parseStoragePart(text)?.begin;
    return typeof begin === 'object' ? [begin.blob] : [];
  });
  return [...Object.values(carries ?? {}), ...initial, ...secretMountBlobs(settings)] as Hash[];
}

export function secretMountBlobs(settings: ContainerSettings | undefined): readonly string[] {
  return networkVolumesOf(settings).flatMap(({ options }) => secretOf(options) ?? []);
}
