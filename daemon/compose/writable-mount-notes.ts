/** Relates the parts of a project's storage to the bind mounts next to its Compose file. */
import type { ProjectFiles } from '../../crdt/compose/project-files.ts';
import { singleFiles } from '../../crdt/compose/written-files.ts';
import { parseStoragePart, type StoragePart } from '../../crdt/containers/mount-text.ts';
import type { Desired } from './file-input.ts';

/**
 * A substring that appears in a project's desired-state JSON if it mounts a writable directory from the project
 * directory.
 */
export const writableDirectoryMarker = '"files/';

export function hasWritableMounts(text: string): boolean {
  return text.includes(writableDirectoryMarker) || text.includes(`"${singleFiles}/`);
}

/**
 * Converts a path in the project's storage back to the local path it came from: 'files/backups' becomes './backups'.
 * The project directory itself is stored as 'files/here'.
 */
export function localPathOf(part: string, files: Pick<ProjectFiles, 'kind'>): string {
  if (part === 'files/here' && files.kind('./here') === 'missing') return '.';
  const path = part.replace(/^[^/]+\//, '').replaceAll('@up', '..');
  return path.startsWith('..') ? path : `./${path}`;
}

export function storageParts({ services = {} }: Desired): readonly StoragePart[] {
  const mounts = Object.values(services).flatMap((service) =>
    Object.values((service['mounts'] ?? {}) as Readonly<Record<string, string>>),
  );
  return mounts.flatMap((text) => parseStoragePart(text) ?? []);
}
