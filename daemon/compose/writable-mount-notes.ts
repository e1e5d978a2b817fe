/** Relates the parts of a project's storage to the bind mounts next to its Compose file. */
import type { ProjectFiles } from '../../crdt/compose/project-files.ts';
import { importedDirectories, importedPart } from '../../crdt/compose/imported-paths.ts';
import { singleFiles } from '../../crdt/compose/written-files.ts';
import { parseStoragePart, type StoragePart } from '../../crdt/containers/mount-text.ts';
import type { Desired } from './file-input.ts';
import type { DesiredFields } from '../../crdt/compose/reading.ts';
import { projectsDir } from '../../crdt/compose/project-name.ts';

/**
 * A substring that appears in a project's desired-state JSON if it mounts a writable directory from the project
 * directory.
 */
const writableDirectoryMarker = '"files/';

export function hasWritableMounts(text: string): boolean {
  return text.includes(writableDirectoryMarker) || text.includes(`"${singleFiles}/`);
}

/**
 * Converts a path in the project's storage back to the local path it came from: 'files/backups' becomes './backups'.
 * The project directory itself is stored as 'files/here'.
 */
function localPathOf(part: string, files: Pick<ProjectFiles, 'kind'>): string {
  if (part === 'files/here' && files.kind('./here') === 'missing') return '.';
  const path = part.replace(/^[^/]+\//, '').replaceAll('@up', '..');
  return path.startsWith('..') ? path : `./${path}`;
}

export function storageParts({ services = {} }: Desired): readonly StoragePart[] {
  const mounts = Object.values(services).flatMap((service) => Object.values(mountsOf(service)));
  return mounts.flatMap((text) => parseStoragePart(text) ?? []);
}

function mountsOf(service: DesiredFields = {}): Record<string, string> {
  return (service['mounts'] ?? {}) as Record<string, string>;
}

/** Says which host paths of the file do not refer to the host. */
export function importNotes({ services = {} }: Desired, project: string): readonly string[] {
  return importedDirectories(Object.values(services).map((one) => ({ mounts: mountsOf(one) }))).map(
    (path) =>
      `instead of ${path}, the project mounts its imported copy in ${projectsDir}/${project}/${importedPart(path, path)}`,
  );
}

/**
 * Puts the applied initial contents of writable directories back into `desired`. They are copied to the cluster only
 * once, so a later local change must not count as a configuration change. Returns a note for each such change.
 */
export function keepInitialContents(
  desired: Desired,
  applied: Desired,
  project: string,
  files: ProjectFiles,
): readonly string[] {
  if (!JSON.stringify(desired).includes(writableDirectoryMarker)) return [];
  const changed = new Set<string>();
  for (const [name, service] of Object.entries(desired.services ?? {})) {
    const mounts = mountsOf(service);
    for (const [target, now] of Object.entries(mounts)) {
      const before = mountsOf(applied.services?.[name])[target] ?? now;
      const [part, initial] = [parseStoragePart(now), parseStoragePart(before)];
      if (before === now || part === null || initial === null) continue;
      if (part.part !== initial.part || part.isReadOnly !== initial.isReadOnly) continue;
      if (typeof part.begin !== 'object' && typeof initial.begin !== 'object') continue;
      changed.add(part.part);
      mounts[target] = before;
    }
  }
  return [...changed].flatMap((part) => {
    const local = localPathOf(part, files);
    if (files.kind(local) !== 'directory') return [];
    return `${local} has changed in its contents, owner or mode, but the project keeps using its own copy in ${projectsDir}/${project}/${part}: mount it with \`:ro\` to follow such changes, or edit the copy`;
  });
}
