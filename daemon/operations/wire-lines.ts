/** Splits the stream between daemon and client into lines. It imports little, to keep the CLI's startup fast. */
import type { Writable } from 'node:stream';
import { ClusterError } from '../base/errors.ts';
import { LineSplitter } from '../guard/lines.ts';

/** Yields the non-blank lines of a byte stream. Throws the error from `tooLong` if a line exceeds `bytesMax`. */
export async function* splitLines(
  source: AsyncIterable<unknown>,
  { bytesMax, tooLong }: { readonly bytesMax: number; readonly tooLong: () => Error },
): AsyncGenerator<string> {
  const splitter = new LineSplitter(bytesMax);
  for await (const chunk of source) {
    const lines = splitter.push(chunk as Buffer);
    if (lines === null) throw tooLong();
    yield* lines.filter((line) => line.trim() !== '');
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
