/**
 * Checks the paths that an adoption reads as root. A project's directory may belong to another user, and its
 * containers can write to the directories that they mount.
 */
import { lstatSync, readlinkSync, realpathSync, statSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import type { ProjectFiles } from '../../crdt/compose/project-files.ts';
import { isAtOrBelow } from '../../crdt/files/names.ts';
import { refuse } from '../../daemon/base/errors.ts';
import { unlessFailing } from '../../daemon/base/system-calls.ts';
import type { Container } from './originals.ts';

const textBytesMax = 16 << 20;

export type Mounts = readonly Pick<Container['Mounts'][number], 'Source' | 'RW'>[];

function realPathOf(path: string): string | null {
  return unlessFailing(() => realpathSync.native(path), null);
}

/** Throws if a link on the way leads to something that the link's author may be unable to read. */
export function assertTrustedLinks(path: string, mounts: Mounts): void {
  const target = realPathOf(path);
  if (target === null || target === path) return;
  assertTrustedLinks(dirname(path), mounts);
  const directory = realPathOf(dirname(path))!;
  const link = join(directory, path.slice(dirname(path).length));
  const found = lstatSync(link);
  if (!found.isSymbolicLink()) return;
  const isOthers = found.uid !== 0 && found.uid !== statSync(target).uid;
  const leavesMount = mounts.some(({ Source, RW }) => {
    const root = RW ? realPathOf(Source) : null;
    return root !== null && isAtOrBelow(directory, root) && !isAtOrBelow(target, root);
  });
  if (isOthers || leavesMount)
    refuse(
      `${link} is a symbolic link to ${target} that ${isOthers ? 'another user' : 'a container'} may have made`,
      'check it, and replace it with the file itself, or name the target in the Compose file',
    );
  const next = readlinkSync(link);
  assertTrustedLinks(next.startsWith('/') ? next : `${directory}/${next}`, mounts);
}

/** Reading a pipe or a device could block the daemon or fill its memory. */
export function assertSmallFile(path: string): void {
  const found = unlessFailing(() => statSync(path), null);
  if (found === null || found.isDirectory() || path === '/dev/null') return;
  if (!found.isFile() || found.size > textBytesMax)
    refuse(
      `${path} is not a regular file of at most ${textBytesMax >> 20} MiB`,
      'replace it with one',
    );
}

/** Adds these checks to a project's files. Outside its directory, only what a container already has is uploaded. */
export function withTrustedPaths<Files extends ProjectFiles>(
  files: Files,
  directory: string,
  mounts: Mounts,
): Files {
  const checked = (name: string): string => {
    assertTrustedLinks(resolve(directory, name), mounts);
    return resolve(directory, name);
  };
  const uploaded = (name: string): string => {
    const path = checked(name);
    if (
      ![directory, ...mounts.map(({ Source }) => Source)].some((root) =>
        isAtOrBelow(path, resolve(root)),
      )
    )
      refuse(
        `the Compose file uses ${path}, which no container mounts`,
        'check the file, and run `docker compose up -d`',
      );
    return path;
  };
  return {
    ...files,
    text: (name) => {
      assertSmallFile(checked(name));
      return files.text(name);
    },
    bytes: (name) => {
      assertSmallFile(uploaded(name));
      return files.bytes?.(name) ?? null;
    },
    pack: (name, rights) => {
      const path = uploaded(name);
      if (Object.keys(rights ?? {}).length > 0) assertSmallFile(path);
      return files.pack(name, rights);
    },
  };
}

/** The hints file is written back for its directory's owner to read, so it must be no other name of a private file. */
export function assertOwnFile(path: string): void {
  const found = lstatSync(path, { throwIfNoEntry: false });
  if (found !== undefined && (!found.isFile() || found.nlink > 1))
    refuse(`${path} is a link or a special file`, 'replace it with a regular file');
  assertSmallFile(path);
}
