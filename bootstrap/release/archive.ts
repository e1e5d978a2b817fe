/**
 * Packs a directory into a reproducible .tar.gz, with sorted names and no timestamps or owners. Every member therefore
 * serves an identical bundle for a version, and repeated builds produce the same file.
 */
import { createHash } from 'node:crypto';
import { createReadStream, createWriteStream } from 'node:fs';
import { lstat, readdir, rename, rm, stat } from 'node:fs/promises';
import path from 'node:path';
import { pipeline } from 'node:stream/promises';
import { createGzip } from 'node:zlib';
import { pack, type Pack } from 'tar-stream';

export interface Archive {
  readonly file: string;
  /** The archive's SHA-256, in lowercase hex. */
  readonly sha256: string;
  readonly sizeBytes: number;
}

export interface Bundle extends Archive {
  readonly version: string;
  /** The CPU architecture: 'x64' or 'arm64'. */
  readonly arch: string;
}

interface Entry {
  /** The path relative to the archive root, with '/' as the separator. */
  readonly name: string;
  readonly isDirectory: boolean;
  readonly isExecutable: boolean;
  readonly sizeBytes: number;
}

/**
 * Writes the archive to a temporary file next to `file`, syncs it and renames it into place. `top` is the archive's
 * single top-level directory.
 */
export async function writeArchive(options: {
  readonly dir: string;
  readonly file: string;
  readonly top: string;
  /** Names of top-level entries in `dir` to leave out. */
  readonly exclude?: readonly string[];
}): Promise<Archive> {
  const draft = `${options.file}.${process.pid}.draft`;
  const entries = await listEntries(options.dir, options.exclude);
  const tar = pack();
  try {
    await Promise.all([
      fill(tar, options.dir, options.top, entries),
      pipeline(tar, createGzip({ level: 3 }), createWriteStream(draft, { flush: true })),
    ]);
    await rename(draft, options.file);
  } finally {
    await rm(draft, { force: true });
  }
  return archiveAt(options.file);
}

export async function archiveAt(file: string): Promise<Archive> {
  return { file, sha256: await fileHash(file), sizeBytes: (await stat(file)).size };
}

/** Computes one hash over the names, modes and contents of everything in a directory. */
export async function contentHash(dir: string, exclude: readonly string[] = []): Promise<string> {
  const hash = createHash('sha256');
  for (const entry of await listEntries(dir, exclude)) {
    hash.update(`${entry.name}\0${entry.isDirectory ? 'd' : entry.isExecutable ? 'x' : 'f'}\0`);
    if (!entry.isDirectory) hash.update(await fileHash(path.join(dir, entry.name)));
  }
  return hash.digest('hex');
}

/** Returns the SHA-256 of a file in lowercase hex. */
async function fileHash(file: string): Promise<string> {
  const hash = createHash('sha256');
  await pipeline(createReadStream(file), hash);
  return hash.digest('hex');
}

async function listEntries(dir: string, exclude: readonly string[] = []): Promise<Entry[]> {
  const entries: Entry[] = [];
  const walk = async (below: string): Promise<void> => {
    for (const name of (await readdir(path.join(dir, below))).sort()) {
      if (below === '' && exclude.includes(name)) continue;
      const place = below === '' ? name : `${below}/${name}`;
      const info = await lstat(path.join(dir, place));
      if (!info.isDirectory() && !info.isFile())
        throw new Error(`${place} is not a regular file or a directory`);
      const isDirectory = info.isDirectory();
      const isExecutable = (info.mode & 0o100) !== 0;
      entries.push({ name: place, isDirectory, isExecutable, sizeBytes: info.size });
      if (isDirectory) await walk(place);
    }
  };
  await walk('');
  return entries;
}

async function fill(tar: Pack, dir: string, top: string, entries: readonly Entry[]): Promise<void> {
  await addEntry(tar, { name: `${top}/`, type: 'directory', mode: 0o755 });
  for (const { name, isDirectory, isExecutable, sizeBytes: size } of entries) {
    const place = `${top}/${name}`;
    const mode = isDirectory || isExecutable ? 0o755 : 0o644;
    if (isDirectory) await addEntry(tar, { name: `${place}/`, type: 'directory', mode });
    else await addEntry(tar, { name: place, type: 'file', mode, size }, path.join(dir, name));
  }
  tar.finalize();
}

const fixed = { mtime: new Date(0), uid: 0, gid: 0, uname: '', gname: '' };

/**
 * Adds an entry and streams `file` into it. The Node runtime alone is 150 MB, which the daemon must not load into memory
 * at once.
 */
function addEntry(tar: Pack, header: Parameters<Pack['entry']>[0], file?: string): Promise<void> {
  return new Promise((resolve, reject) => {
    const entry = tar.entry({ ...fixed, ...header }, (error) =>
      error ? reject(error) : resolve(),
    );
    if (file === undefined) return;
    const source = createReadStream(file);
    source.on('error', (error) => entry.destroy(error));
    source.pipe(entry);
  });
}
