/**
 * Writes and reads backup files. A file has three parts:
 *
 * 1. the line `trellis-backup 1`;
 * 2. a frame with the passphrase-protected keys of the operators who can open it;
 * 3. an age file, which holds a frame with the `Contents`, followed by the bytes of each blob.
 *
 * A frame is CBOR after a 32-bit length. age authenticates its data and its end, so truncation is always detected.
 */
import { createHash, randomBytes } from 'node:crypto';
import { createReadStream, existsSync } from 'node:fs';
import { rename, rm, stat, writeFile } from 'node:fs/promises';
import { dirname } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { z } from 'zod';
import { decode, encode } from '../../crdt/codec.ts';
import { ClusterError, reasonOf, refuse } from '../../daemon/base/errors.ts';
import { loadAge } from '../secrets/service.ts';
import { contentsSchema, operatorKeySchema, type Contents } from './contents.ts';
import { unreadable } from '../../daemon/system/unreadable.ts';
import { diskError, syncDirectory, withFile } from '../../daemon/store/durable.ts';

const magic = 'trellis-backup ';
const format = 1;
const headerBytesMax = 1 << 20;
const contentsBytesMax = 1 << 30;

const headerSchema = z.object({
  cluster: z.string().max(63),
  clusterId: z.string(),
  operators: operatorKeySchema.array(),
});

export type Header = z.infer<typeof headerSchema>;
export type Key = { readonly seed: Uint8Array } | { readonly fileKey: Uint8Array };
type Chunks = AsyncIterable<Uint8Array>;

export interface Backup {
  readonly header: Header;
  /** The public keys for which it is encrypted. */
  readonly recipients: readonly Uint8Array[];
  readonly contents: Contents;
  readonly readBlob: (hash: string) => Chunks;
}

/** Writes a temporary file, reads it back, and only then gives it its name. Returns the contents that were read. */
export async function writeArchive(
  file: string,
  backup: Backup,
  signal: AbortSignal,
): Promise<Contents> {
  await assertReplaceable(file);
  const temporary = `${file}.${randomBytes(4).toString('hex')}.partial`;
  try {
    const { encryptStream } = await loadAge();
    const plain = ReadableStream.from(payloadOf(backup));
    const { stream, fileKey } = await encryptStream(plain, backup.recipients);
    await withFile(temporary, 'wx', async (handle) => {
      await writeFile(handle, [`${magic}${format}\n`, frame(backup.header)]);
      await writeFile(handle, stream, { signal });
      await handle.sync();
    });
    const contents = await readArchive(temporary, { fileKey }, signal);
    await rename(temporary, file);
    await syncDirectory(dirname(file));
    return contents;
  } catch (error) {
    if (existsSync(temporary)) await rm(temporary);
    const { code = '' } = error as NodeJS.ErrnoException;
    if (['ENOSPC', 'EDQUOT'].includes(code)) throw diskError(file, error);
    const cause = error instanceof ClusterError ? error.details['cause'] : undefined;
    const reason = `cannot write ${file}: ${reasonOf(cause ?? error)}`;
    throw new ClusterError('CONFLICT', { reason, todo: 'no backup was made' }, error);
  }
}

async function assertReplaceable(file: string): Promise<void> {
  const todo = 'choose another path for the backup';
  if (!existsSync(dirname(file))) refuse(`directory ${dirname(file)} does not exist`, todo);
  if (existsSync(file) && !((await stat(file)).isFile() && (await formatOf(file)) !== null))
    refuse(`${file} exists and is not a Trellis backup`, todo);
}

async function* payloadOf({ contents, readBlob }: Backup): Chunks {
  yield frame(contents);
  for (const { hash } of contents.blobs) yield* readBlob(hash);
}

function frame(value: unknown): Uint8Array {
  const body = encode(value);
  const length = Buffer.alloc(4);
  length.writeUInt32BE(body.length);
  return Buffer.concat([length, body]);
}

/** Returns the format number in a file's first line, or null if it is not a backup. */
async function formatOf(file: string): Promise<number | null> {
  const start = await buffer(createReadStream(file, { end: 31 }));
  const found = new RegExp(`^${magic}([1-9]\\d*)\n`).exec(start.toString('latin1'));
  return found === null ? null : Number(found[1]);
}

/** Reads the unencrypted part. Throws if the file is unreadable, damaged, or of a newer format. */
export async function readHeader(file: string): Promise<Header & { readonly endBytes: number }> {
  const found = await stat(file)
    .then((info) => (info.isFile() ? formatOf(file) : null))
    .catch((error: unknown) => Promise.reject(unreadable(file, error)));
  if (found === null) throw unusable(`${file} is not a Trellis backup`, 'check the path');
  if (found > format) throw tooNew(file, `format ${found}`);
  const start = `${magic}${found}\n`.length;
  const source = createReadStream(file, { start });
  try {
    const bytes = await new Reader(source).frame(headerBytesMax);
    return { ...headerSchema.parse(decode(bytes)), endBytes: start + 4 + bytes.length };
  } catch (error) {
    throw damaged(file, error);
  } finally {
    source.destroy();
  }
}

/** Decrypts and verifies the whole file. `onBlob` must consume each blob. */
export async function readArchive(
  file: string,
  key: Key,
  signal: AbortSignal,
  onBlob?: (bytes: Chunks) => Promise<unknown>,
): Promise<Contents> {
  const { decryptStream } = await loadAge();
  const source = createReadStream(file, { start: (await readHeader(file)).endBytes });
  try {
    const reader = new Reader(await decryptStream(ReadableStream.from(source), key));
    const contents = contentsSchema.parse(decode(await reader.frame(contentsBytesMax)));
    for (const { hash, sizeBytes } of contents.blobs) {
      const sum = createHash('sha256');
      const chunks = reader.take(sizeBytes, (chunk) => {
        signal.throwIfAborted();
        sum.update(chunk);
      });
      await (onBlob?.(chunks) ?? ReadableStream.from(chunks).pipeTo(new WritableStream()));
      if (sum.digest('hex') !== hash) throw new Error(`blob ${hash} does not match its hash`);
    }
    await reader.end();
    signal.throwIfAborted();
    return contents;
  } catch (error) {
    signal.throwIfAborted();
    throw error instanceof ClusterError ? error : damaged(file, error);
  } finally {
    source.destroy();
  }
}

export function unusable(reason: string, todo: string): ClusterError {
  return new ClusterError('CONFLICT', { reason, todo: `nothing was changed; ${todo}` });
}

export function tooNew(file: string, what: string): ClusterError {
  return unusable(`${file} was written by a newer release (${what})`, 'install that release first');
}

function damaged(file: string, error: unknown): ClusterError {
  const cause = error instanceof z.ZodError ? 'unexpected contents' : reasonOf(error);
  const reason = `${file} is damaged or incomplete`;
  const todo = 'nothing was changed; copy the file again, or use another backup';
  return new ClusterError('CONFLICT', { reason, todo, cause }, error);
}

/** Reads exact numbers of bytes from a stream. */
class Reader {
  readonly #source: AsyncIterator<Uint8Array>;
  #rest: Uint8Array = new Uint8Array();

  constructor(source: Chunks) {
    this.#source = source[Symbol.asyncIterator]();
  }

  async *take(bytes: number, onChunk?: (chunk: Uint8Array) => void): Chunks {
    for (let left = bytes; left > 0;) {
      if (!(await this.#fill())) throw new Error('the data ends early');
      const chunk = this.#rest.subarray(0, left);
      this.#rest = this.#rest.subarray(chunk.length);
      left -= chunk.length;
      onChunk?.(chunk);
      yield chunk;
    }
  }

  async frame(bytesMax: number): Promise<Uint8Array> {
    const length = (await buffer(this.take(4))).readUInt32BE();
    if (length > bytesMax) throw new Error(`a part has more than ${bytesMax} bytes`);
    return buffer(this.take(length));
  }

  async end(): Promise<void> {
    if (await this.#fill()) throw new Error('there is data after the end');
  }

  async #fill(): Promise<boolean> {
    while (this.#rest.length === 0) {
      const next = await this.#source.next();
      if (next.done === true) return false;
      this.#rest = next.value;
    }
    return true;
  }
}
