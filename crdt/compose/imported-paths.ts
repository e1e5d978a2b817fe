/**
 * Names the host directories that `trellis project import-dir` has copied into a project's storage. The name of a copy
 * encodes its host path, so the project's mounts and its data are the record of the import.
 */
import { parseStoragePart } from '../containers/mount-text.ts';
import { isAtOrBelow } from '../files/names.ts';
import type { Service } from '../objects.ts';

/** The directory in a project's storage that contains the copies. */
export const importsDirectory = 'imported';

/** Returns the name of a directory's copy: '/srv/my media' becomes 'srv+my@20media'. */
export function importName(directory: string): string {
  return encodeURIComponent(directory.slice(1))
    .replaceAll(/^\.|[!'()*~]/g, (char) => `%${char.charCodeAt(0).toString(16)}`)
    .replaceAll('%2F', '+')
    .replaceAll('%', '@');
}

/** Returns the host path of a storage part such as 'imported/srv+media/films', or null if it was not imported. */
export function hostPathOfPart(part: string): string | null {
  const [parent, name, ...below] = part.split('/');
  if (parent !== importsDirectory || name === undefined) return null;
  try {
    return ['', decodeURIComponent(name.replaceAll('+', '/').replaceAll('@', '%')), ...below].join(
      '/',
    );
  } catch {
    // Somebody else chose this name.
    return null;
  }
}

/** Returns the storage part for a path at or below an imported directory, or null if a mount cannot name it. */
export function importedPart(directory: string, path: string): string | null {
  const part = `${importsDirectory}/${importName(directory)}${path.slice(directory.length)}`;
  return parseStoragePart(part)?.part === part ? part : null;
}

/** Lists the imported directories that the services mount, in whole or in part. */
export function importedDirectories(services: readonly Pick<Service, 'mounts'>[]): string[] {
  const directories = services
    .flatMap(({ mounts = {} }) => Object.values(mounts))
    .flatMap((text) => hostPathOfPart(text.split(/[/:]/, 2).join('/')) ?? []);
  return [...new Set(directories)];
}

export function directoryContaining(
  directories: readonly string[],
  path: string,
): string | undefined {
  return directories.find((directory) => isAtOrBelow(path, directory));
}
