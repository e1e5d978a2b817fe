/** Keeps the last output of a container's run apart from the first line of its next run. */
import type { LogPiece } from './output-lines.ts';

/** Docker splits a long line into entries of this size. A shorter entry lacks its line feed only at the end of a run. */
const entryBytesMax = 16 << 10;
const lineFeed = 0x0a;

/** Adds the missing line feeds to a Docker log without timestamps. Output from a TTY has no entries, and is unchanged. */
export async function* separateRuns(pieces: AsyncIterable<LogPiece>): AsyncGenerator<LogPiece> {
  /** The size of each stream's last entry, or 0 if it ended its line. */
  const openBytes = { stdout: 0, stderr: 0 };
  for await (const piece of pieces) {
    const { stream, bytes, isFirst } = piece;
    if (isFirst === true) {
      if (openBytes[stream] > 0 && openBytes[stream] < entryBytesMax)
        yield { stream, bytes: Uint8Array.of(lineFeed) };
      openBytes[stream] = 0;
    }
    openBytes[stream] = bytes.at(-1) === lineFeed ? 0 : openBytes[stream] + bytes.length;
    yield piece;
  }
}
