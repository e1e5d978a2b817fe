/**
 * The additional files that the user uploads with a Compose file. They stand in for the project directory that the CLI
 * would read.
 */
import { sha256 } from '@noble/hashes/sha2.js';
import { bytesToHex } from '@noble/hashes/utils.js';
import type { ProjectFiles, FilePermissions, Packed } from '../../crdt/compose/project-files.ts';
import { decodeLeniently } from '../../crdt/file/file-text.ts';
import { Salting } from './salt.ts';
import { tarOf, type TarEntry } from './tar.ts';
import type { ProjectSalt } from '../answers/project.ts';

export interface ExtraFile {
  /** The path relative to the Compose file, such as 'conf/app.ini'. */
  readonly path: string;
  readonly bytes: Uint8Array;
  readonly mode?: number;
}

/** The limit on the total size of all uploaded files. The CLI has the same limit. */
const packedBytesMax = 16 << 20;

export class ExtraFiles implements ProjectFiles {
  /** The archives by hash. They must be uploaded to the cluster before the configuration refers to them. */
  readonly packed = new Map<string, Uint8Array>();
  /** Directories, such as './data', that the Compose file mounts but the user has not uploaded. */
  readonly missing = new Set<string>();
  readonly #files: ReadonlyMap<string, ExtraFile>;
  readonly #known = new Map<string, Packed>();
  readonly #salting: Salting;

  constructor(files: readonly ExtraFile[], salt?: string) {
    this.#salting = new Salting(salt);
    this.#files = new Map(files.map((file) => [plain(file.path), file]));
  }

  /**
   * Switches to the salt that the project uses when hashing its uploaded files. Archives that were already packed are
   * discarded, because their hashes depend on the salt.
   */
  follow(project: ProjectSalt | null): void {
    this.#salting.follow(project);
    this.#known.clear();
    this.packed.clear();
  }

  text(path: string): string | null {
    const bytes = this.bytes(path);
    return bytes === null ? null : decodeLeniently(bytes);
  }

  bytes(path: string): Uint8Array | null {
    return this.#files.get(plain(path))?.bytes ?? null;
  }

  /** Always returns null, because the browser does not know the Compose file's location on a host. */
  inside(): null {
    return null;
  }

  kind(path: string): ReturnType<ProjectFiles['kind']> {
    if (path.startsWith('/')) return 'other';
    if (this.#files.has(plain(path))) return 'file';
    if (this.#below(path).length > 0) return 'directory';
    if (path.startsWith('.')) this.missing.add(path);
    return 'missing';
  }

  pack(path: string, rights?: FilePermissions): Packed {
    const key = JSON.stringify([plain(path), rights]);
    const known = this.#known.get(key) ?? this.#keep(tarOf(this.#entries(path, rights)));
    this.#known.set(key, known);
    return known;
  }

  packText(text: string, rights: FilePermissions): Packed {
    return this.#keep(tarOf([{ path: '', bytes: new TextEncoder().encode(text), rights }]));
  }

  #entries(path: string, rights: FilePermissions = {}): readonly TarEntry[] {
    const file = this.#files.get(plain(path));
    return file === undefined ? withDirectories(this.#below(path)) : [entryOf(file, '', rights)];
  }

  #keep(plain: Uint8Array): Packed {
    const { hash, archive } = this.#salting.named(plain, (bytes) => bytesToHex(sha256(bytes)));
    const others = [...this.packed].filter(([known]) => known !== hash);
    const sum = others.reduce((bytes, [, one]) => bytes + one.length, 0);
    if (sum + archive.length > packedBytesMax)
      return {
        refusal: `is too large to upload: the limit for all files together is ${packedBytesMax >> 20} MiB`,
        isTooLarge: true,
      };
    this.packed.set(hash, archive);
    return { hash };
  }

  #below(path: string): readonly TarEntry[] {
    const head = plain(path) === '' ? '' : `${plain(path)}/`;
    return [...this.#files].flatMap(([name, file]) =>
      name.startsWith(head) ? [entryOf(file, name.slice(head.length))] : [],
    );
  }
}

function entryOf({ bytes, mode }: ExtraFile, path: string, rights?: FilePermissions): TarEntry {
  return { path, bytes, rights: { ...(mode !== undefined && { mode }), ...rights } };
}

/** Normalizes a relative path. For example, './conf/' becomes 'conf'. */
function plain(path: string): string {
  return path
    .split('/')
    .filter((part) => part !== '' && part !== '.')
    .join('/');
}

/** Adds entries for the parent directories, and sorts all entries in the same order as the CLI. */
function withDirectories(files: readonly TarEntry[]): readonly TarEntry[] {
  const directories = new Set(['']);
  for (const { path } of files)
    for (let at = path.indexOf('/'); at >= 0; at = path.indexOf('/', at + 1))
      directories.add(path.slice(0, at));
  const all = [...[...directories].map((path) => ({ path, bytes: null })), ...files];
  const order = ({ path }: TarEntry): string => path.replaceAll('/', '\0');
  return all.toSorted((a, b) => (order(a) < order(b) ? -1 : 1));
}
