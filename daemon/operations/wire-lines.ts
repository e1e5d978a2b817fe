/** Splits the stream between daemon and client into lines. It has no imports, to keep the CLI's startup fast. */
import type { Writable } from 'node:stream';
import { ClusterError } from '../errors.ts';

/** Yields the non-blank lines of a byte stream. Throws the error from `tooLong` if a line exceeds `bytesMax`. */
export async function* splitLines(
  source: AsyncIterable<unknown>,
  { bytesMax, tooLong }: { readonly bytesMax: number; readonly tooLong: () => Error },
): AsyncGenerator<string> {
  let held: Buffer[] = [];
  let heldBytes = 0;
  for await (const piece of source) {
    let chunk = piece as Buffer;
    for (let end = chunk.indexOf(10); end >= 0; end = chunk.indexOf(10)) {
      const line = Buffer.concat([...held, chunk.subarray(0, end)]).toString('utf8');
      held = [];
      heldBytes = 0;
      chunk = chunk.subarray(end + 1);
      if (line.trim() !== '') yield line;
    }
    held.push(chunk);
    heldBytes += chunk.length;
    if (heldBytes > bytesMax) throw tooLong();
  }
}

export const noInput: AsyncIterable<unknown> = { async *[Symbol.asyncIterator]() {} };

/** Resolves when a stream whose buffer is full accepts data again, or closes. */
export function untilDrained(stream: Writable): Promise<void> {
  return new Promise((resolve) => {
    // Remove both listeners, or the stream would leak one on every wait.
    const done = (): void => {
      stream.off('drain', done).off('close', done);
      resolve();
    };
    stream.on('drain', done).on('close', done);
  });
}

/** Parses JSON from a caller. Throws INVALID with the given reason. */
export function parseJson(text: string, reason: string): unknown {
  try {
    return JSON.parse(text) as unknown;
  } catch (error) {
    throw new ClusterError('INVALID', { reason }, error);
  }
}
