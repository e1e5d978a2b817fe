/**
 * Decompresses zstd data with any number of frames. Node's decoder stops after the first frame, but zstd:chunked layers
 * have one per file. So the input is split at frame boundaries, and each frame gets its own decoder.
 *
 * See RFC 8878, section 3.1: a frame's length can only be found by walking its blocks, each of which starts with its
 * size.
 */
import { Readable, pipeline } from 'node:stream';
import { createZstdDecompress } from 'node:zlib';

/** Frame magic numbers, read from the first four bytes as little-endian. */
const frameMagic = 0xfd2fb528;
const skippableMagic = 0x184d2a50;

/** Decompresses a stream. Rejects if the input is not zstd or ends in the middle of a frame. */
export async function* unpackZstd(bytes: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  const input = new Input(bytes);
  while (await input.hasMore()) {
    const magic = await input.take(4);
    if ((magic.readUInt32LE() & 0xfffffff0) >>> 0 === skippableMagic) {
      await input.skip((await input.take(4)).readUInt32LE());
      continue;
    }
    if (magic.readUInt32LE() !== frameMagic) throw new Error('the data is not in zstd format');
    // The callback can ignore errors, because they also reach the reader of the decoder.
    yield* pipeline(Readable.from(frame(magic, input)), createZstdDecompress(), () => undefined);
  }
}

async function* frame(magic: Buffer, input: Input): AsyncGenerator<Uint8Array> {
  yield magic;
  const descriptor = await input.take(1);
  yield descriptor;
  const flags = descriptor.readUInt8();
  const [isSingleSegment, hasChecksum] = [(flags & 0x20) !== 0, (flags & 4) !== 0];
  const windowBytes = isSingleSegment ? 0 : 1;
  const dictionaryBytes = [0, 1, 2, 4][flags & 3] ?? 0;
  const sizeBytes = [isSingleSegment ? 1 : 0, 2, 4, 8][flags >> 6] ?? 0;
  yield await input.take(windowBytes + dictionaryBytes + sizeBytes);
  for (let isLast = false; !isLast;) {
    const block = await input.take(3);
    yield block;
    const header = block.readUIntLE(0, 3);
    isLast = (header & 1) === 1;
    // An RLE block stores a single byte, regardless of its size field.
    const isRun = ((header >> 1) & 3) === 1;
    yield* input.pass(isRun ? 1 : header >> 3);
  }
  if (hasChecksum) yield await input.take(4);
}

/** Reads exact byte counts from a stream, regardless of its chunk boundaries. */
class Input {
  readonly #chunks: AsyncIterator<Uint8Array>;
  #rest: Uint8Array = new Uint8Array();

  constructor(bytes: AsyncIterable<Uint8Array>) {
    this.#chunks = bytes[Symbol.asyncIterator]();
  }

  async hasMore(): Promise<boolean> {
    while (this.#rest.length === 0) {
      const next = await this.#chunks.next();
      if (next.done === true) return false;
      this.#rest = next.value;
    }
    return true;
  }

  async take(count: number): Promise<Buffer> {
    const parts: Uint8Array[] = [];
    for await (const part of this.pass(count)) parts.push(part);
    return Buffer.concat(parts);
  }

  async skip(count: number): Promise<void> {
    const parts = this.pass(count);
    while ((await parts.next()).done !== true);
  }

  async *pass(count: number): AsyncGenerator<Uint8Array> {
    for (let left = count; left > 0;) {
      if (!(await this.hasMore())) throw new Error('the zstd data ends in the middle of a frame');
      const part = this.#rest.subarray(0, left);
      this.#rest = this.#rest.subarray(part.length);
      left -= part.length;
      yield part;
    }
  }
}
