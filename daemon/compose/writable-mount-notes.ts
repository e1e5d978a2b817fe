/** Tells users where containers' writes end up for bind mounts next to a Compose file. */
import { projectsDir } from '../../crdt/compose/project-name.ts';
import type { ProjectFiles } from '../../crdt/compose/project-files.ts';
import { singleFiles, writtenFiles } from '../../crdt/compose/written-files.ts';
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
 * Returns a message for each new writable bind mount that says where its data is really stored, because Compose users
 * expect to find it next to the Compose file.
 */
export function writableMountNotes(
  { name, files: beside }: { readonly name: string; readonly files: Pick<ProjectFiles, 'kind'> },
  desired: Desired,
  applied: Desired,
): readonly string[] {
  const newOf = (parts: (of: Desired) => readonly string[]): readonly string[] => {
    const known = new Set(parts(applied));
    return [...new Set(parts(desired))].filter((part) => !known.has(part));
  };
  const [directories, files] = [newOf(directoriesOf), newOf(filesOf)];
  const here = (parts: readonly string[]): string =>
    parts.map((part) => localPathOf(part, beside)).join(', ');
  const there = directories.map((part) => `${projectsDir}/${name}/${part}`).join(', ');
  const find = 'run `trellis storage ls` to find that host';
  return [
    ...(directories.length === 0
      ? []
      : [
          `container writes to ${here(directories)} go to ${there} on the host that runs the project, not to this directory: ${find}`,
        ]),
    ...(files.length === 0
      ? []
      : [
          `container writes to ${here(files)} go to ${projectsDir}/${name}/${singleFiles} on the host that runs the project, and are kept until you change the local file and apply again: ${find}`,
        ]),
  ];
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

function directoriesOf(desired: Desired): readonly string[] {
  return storageParts(desired).flatMap(({ part, isReadOnly }) =>
    part.startsWith('files/') && !isReadOnly ? [part] : [],
  );
}

function filesOf({ services = {} }: Desired): readonly string[] {
  return Object.values(services).flatMap((service) => [...writtenFiles(service).values()]);
}

export function storageParts({ services = {} }: Desired): readonly StoragePart[] {
  const mounts = Object.values(services).flatMap((service) =>
    Object.values((service['mounts'] ?? {}) as Readonly<Record<string, string>>),
  );
  return mounts.flatMap((text) => parseStoragePart(text) ?? []);
}
