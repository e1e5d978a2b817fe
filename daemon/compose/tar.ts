/**
 * Writes the archives that hosts unpack: a GNU tar entry named `content`, without timestamps and owned by root by
 * default. The output is byte-identical to that of `tar`, so a file has the same hash whichever client packs it.
 */
import type { FilePermissions } from '../../crdt/compose/project-files.ts';
import { concatBytes } from '../../crdt/codec.ts';

export interface TarEntry {
  /** The path under `content`, such as 'conf/app.ini', or '' for `content` itself. */
  readonly path: string;
  /** The file's contents, or null for a directory or a symbolic link. */
  readonly bytes: Uint8Array | null;
  readonly link?: string;
  readonly rights?: FilePermissions;
}

/** The maximum total size of the archives that the CLI uploads for one project. */
export const archiveBytesMax = 128 << 20;

const blockBytes = 512;
const recordBytes = 20 * blockBytes;
const nameBytesMax = 100;
const fileMode = 0o644;
const directoryMode = 0o755;

/** Builds a tar archive. Directories must be listed before their contents. */
export function tarOf(entries: readonly TarEntry[]): Uint8Array {
  const pieces = entries.flatMap(({ path, bytes, link, rights = {} }) => {
    const name = path === '' ? 'content' : `content/${path}`;
    if (link !== undefined) return headers(name, { type: '2', sizeBytes: 0, rights, link });
    if (bytes === null) return headers(`${name}/`, { type: '5', sizeBytes: 0, rights });
    return [...headers(name, { type: '0', sizeBytes: bytes.length, rights }), padded(bytes)];
  });
  const bytes = pieces.reduce((sum, piece) => sum + piece.length, 0);
  // An archive ends with two empty blocks and is padded to a whole number of records.
  const total = Math.ceil((bytes + 2 * blockBytes) / recordBytes) * recordBytes;
  return concatBytes([...pieces, new Uint8Array(total - bytes)]);
}

/** Builds a tar entry for metadata, such as the hash salt, to put before the `content` entry. Containers never see it. */
export function extraEntry(name: string, text: string): Uint8Array {
  const bytes = new TextEncoder().encode(text);
  const head = headers(name, { type: '0', sizeBytes: bytes.length, rights: {} });
  return concatBytes([...head, padded(bytes)]);
}

/** The size of a metadata entry in a tar archive: one header block and one block of text. */
export const extraEntryBytes = 2 * blockBytes;

/**
 * Reads the text of the metadata entry at the start of a tar archive, given its first `extraEntryBytes` bytes. Returns
 * null if the first entry has a different name.
 */
export function extraEntryText(name: string, head: Uint8Array): string | null {
  if (head.length < extraEntryBytes) return null;
  const textAt = (at: number, bytes: number): string =>
    new TextDecoder().decode(head.subarray(at, at + bytes)).replace(/\0.*$/s, '');
  if (textAt(0, nameBytesMax) !== name) return null;
  const sizeBytes = Number.parseInt(textAt(124, 12), 8);
  return sizeBytes <= blockBytes ? textAt(blockBytes, sizeBytes) : null;
}

/** Reads the owner and mode from the header block of a tar entry. */
export function permissionsIn(block: Uint8Array): Required<FilePermissions> {
  const numberAt = (at: number): number =>
    block[at] === 0x80
      ? new DataView(block.buffer, block.byteOffset).getUint32(at + 4)
      : Number.parseInt(new TextDecoder().decode(block.subarray(at, at + 7)), 8);
  return { mode: numberAt(100), uid: numberAt(108), gid: numberAt(116) };
}

interface Kind {
  readonly type: '0' | '2' | '5' | 'K' | 'L';
  readonly link?: string;
  readonly sizeBytes: number;
  readonly rights: FilePermissions;
}

/** Builds an entry's header blocks. A name that is too long goes in a separate GNU long name entry first. */
function headers(name: string, kind: Kind): readonly Uint8Array[] {
  return [...longName(kind.link ?? '', 'K'), ...longName(name, 'L'), header(name, kind)];
}

function longName(name: string, type: 'K' | 'L'): readonly Uint8Array[] {
  const bytes = new TextEncoder().encode(`${name}\0`);
  if (bytes.length <= nameBytesMax + 1) return [];
  return [header('././@LongLink', { type, sizeBytes: bytes.length, rights: {} }), padded(bytes)];
}

function header(name: string, { type, sizeBytes, rights, link = '' }: Kind): Uint8Array {
  const block = new Uint8Array(blockBytes);
  const put = (at: number, text: string): void =>
    block.set(new TextEncoder().encode(text).subarray(0, nameBytesMax), at);
  const octal = (value: number, digits: number): string => value.toString(8).padStart(digits, '0');
  // IDs from a directory service can exceed seven octal digits, and are then binary.
  const putId = (at: number, id: number): void =>
    id < 8 ** 7
      ? put(at, octal(id, 7))
      : new DataView(block.buffer).setBigUint64(at, (1n << 63n) + BigInt(id));
  put(0, name);
  put(157, link);
  const { mode = type === '5' ? directoryMode : fileMode, uid = 0, gid = 0 } = rights;
  put(100, octal(mode, 7));
  putId(108, uid);
  putId(116, gid);
  put(124, octal(sizeBytes, 11));
  put(136, octal(0, 11));
  put(148, ' '.repeat(8));
  put(156, type);
  put(257, 'ustar  ');
  const sum = block.reduce((total, byte) => total + byte, 0);
  put(148, `${octal(sum, 6)}\0 `);
  return block;
}

function padded(bytes: Uint8Array): Uint8Array {
  const whole = new Uint8Array(Math.ceil(bytes.length / blockBytes) * blockBytes);
  whole.set(bytes);
  return whole;
}
