/** Reads files from the directory of a Compose file, and archives those that must be uploaded to the cluster. */
import { spawnSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import {
  lstatSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  realpathSync,
  statSync,
} from 'node:fs';
import path from 'node:path';
import type {
  PackError,
  ProjectFiles,
  FilePermissions,
  Packed,
} from '../../../crdt/compose/project-files.ts';
import { decodeLeniently } from '../../../crdt/file/file-text.ts';
import { reasonOf, invalid } from '../../base/errors.ts';
import { Salting } from '../../compose/salt.ts';
import { archiveBytesMax, tarOf, type TarEntry } from '../../compose/tar.ts';
import type { Confinement } from './confinement.ts';
import { unlessFailing } from '../../base/system-calls.ts';
import type { ProjectSalt } from '../../answers/project.ts';

interface ProjectDirectory extends ProjectFiles {
  /**
   * Switches to the salt (the random value mixed into file hashes) that the project used before, so that unchanged
   * files keep their hashes.
   */
  follow(project: ProjectSalt | null): void;
  /** Returns the archives that this desired-state text refers to, with their hashes. */
  archivesIn(text: string): readonly (readonly [string, Uint8Array])[];
}

export function projectDirectory(
  directory: string,
  isRemote = false,
  confinement?: Confinement,
): ProjectDirectory {
  const packed = new Map<string, Packed>();
  const bytes = new Map<string, Uint8Array>();
  const salting = new Salting();
  const at = (name: string): string =>
    confinement?.resolve(directory, name) ?? path.resolve(directory, name);
  const keep = (archive: Uint8Array): { readonly hash: string } => {
    const named = salting.named(archive, (one) => createHash('sha256').update(one).digest('hex'));
    bytes.set(named.hash, named.archive);
    return { hash: named.hash };
  };
  const pack = (name: string, rights?: FilePermissions): Packed => {
    const sizes = [...bytes.values()].reduce((sum, one) => sum + one.length, 0);
    const bytesLeft = archiveBytesMax - sizes;
    const archive =
      rights === undefined || Object.keys(rights).length === 0
        ? (isRemote ? portableArchiveOf : archiveOf)(at(name), bytesLeft)
        : packWithPermissions(at(name), rights);
    if ('refusal' in archive) return archive;
    return archive.length > bytesLeft ? tooLarge : keep(archive);
  };
  return {
    isRemote,
    follow: (project) => {
      salting.follow(project);
      packed.clear();
      bytes.clear();
    },
    text: (name) => readText(at(name), name),
    bytes: (name) => {
      // Packing the file fails too, and reports the reason.
      return unlessFailing(() => readFileSync(at(name)), null);
    },
    inside: (name) => {
      const below = path.relative(directory, name).replaceAll(path.sep, '/');
      return below === '..' || below.startsWith('../') ? null : `./${below}`;
    },
    kind: (name) => kindOf(at(name)),
    rights: (name) => {
      const found = kindOf(at(name)) === 'file' ? statSync(at(name)) : null;
      return found && { mode: found.mode & 0o7777, uid: found.uid, gid: found.gid };
    },
    pack: (name, rights) => {
      const key = JSON.stringify([name, rights]);
      const known = packed.get(key) ?? pack(name, rights);
      packed.set(key, known);
      return known;
    },
    packText: (text, rights) => keep(tarOf([{ path: '', bytes: Buffer.from(text), rights }])),
    archivesIn: (text) => [...bytes].filter(([hash]) => text.includes(hash)),
  };
}

function readText(file: string, name: string): string | null {
  try {
    return decodeLeniently(readFileSync(file));
  } catch (error) {
    const { code = '' } = error as NodeJS.ErrnoException;
    // A directory named .env is not an env file, so treat it as missing.
    if (['ENOENT', 'ENOTDIR', 'EISDIR'].includes(code)) return null;
    throw invalid(`cannot read ${name}: ${reasonOf(error)}`);
  }
}

function kindOf(file: string): ReturnType<ProjectFiles['kind']> {
  try {
    const found = statSync(file, { throwIfNoEntry: false });
    if (found === undefined) return 'missing';
    if (found.isFile()) return 'file';
    if (!found.isDirectory()) return 'other';
    return readdirSync(file).length === 0 ? 'empty directory' : 'directory';
  } catch {
    // The current user is not allowed to inspect this path.
    return 'other';
  }
}

const tooLarge: PackError = {
  refusal: `is too large to distribute: the limit for all such files together is ${archiveBytesMax >> 20} MiB`,
  isTooLarge: true,
};

function packWithPermissions(file: string, rights: FilePermissions): Uint8Array | PackError {
  try {
    const { mode, uid, gid } = statSync(file);
    const own = { mode: mode & 0o7777, uid, gid, ...rights };
    return tarOf([{ path: '', bytes: readFileSync(file), rights: own }]);
  } catch (error) {
    return { refusal: `cannot be read: ${reasonOf(error)}` };
  }
}

/**
 * Packs a file or directory as a tar entry named `content`, with modes and owners. Timestamps are omitted so that
 * identical files always have the same hash.
 */
function archiveOf(file: string, bytesMax: number): Buffer | PackError {
  const real = realpathSync(file);
  const name = path.basename(real).replaceAll(/[\\.*^$[\]|&]/g, String.raw`\$&`);
  const options = [
    '--sort=name',
    '--mtime=@0',
    '--numeric-owner',
    '--format=gnu',
    '--hard-dereference',
  ];
  const made = spawnSync(
    'tar',
    [
      ...options,
      `--transform=flags=r;s|^\\./${name}|content|`,
      '-C',
      path.dirname(real),
      '-c',
      '--',
      `./${path.basename(real)}`,
    ],
    { maxBuffer: Math.max(1, bytesMax), env: { ...process.env, LC_ALL: 'C' } },
  );
  const error = made.error as NodeJS.ErrnoException | undefined;
  if (error?.code === 'ENOBUFS') return tooLarge;
  if (error !== undefined || made.status !== 0)
    return {
      refusal: `cannot be read: ${error?.message ?? made.stderr.toString().trim().slice(0, 200)}`,
    };
  return made.stdout;
}

/** Packs the same bytes as `archiveOf` without GNU tar, which macOS and Windows lack. It supports no special files. */
function portableArchiveOf(file: string, bytesMax: number): Uint8Array | PackError {
  const [top, entries, pending] = [realpathSync(file), [] as TarEntry[], ['']];
  try {
    for (let totalBytes = 0; pending.length > 0;) {
      const name = pending.pop()!;
      const at = path.join(top, name);
      const stats = lstatSync(at);
      totalBytes += stats.isFile() ? 512 + stats.size : 512;
      if (totalBytes > bytesMax) return tooLarge;
      // Windows has no modes. Like Docker, make everything executable.
      const mode = process.platform === 'win32' ? 0o755 : stats.mode & 0o7777;
      const entry = { path: name, bytes: null, rights: { mode, uid: stats.uid, gid: stats.gid } };
      if (stats.isFile()) entries.push({ ...entry, bytes: readFileSync(at) });
      else if (stats.isSymbolicLink())
        entries.push({ ...entry, link: readlinkSync(at).replaceAll(path.sep, '/') });
      else if (stats.isDirectory()) {
        entries.push(entry);
        const names = readdirSync(at).toSorted((a, b) => Buffer.from(b).compare(Buffer.from(a)));
        for (const one of names) pending.push(path.posix.join(name, one));
      } else if (!stats.isSocket())
        return { refusal: `contains ${name}, which is a device or a pipe` };
    }
    return tarOf(entries);
  } catch (error) {
    return { refusal: `cannot be read: ${reasonOf(error)}` };
  }
}
