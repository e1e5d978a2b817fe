import { Readable } from 'node:stream';
import { expect, test } from 'vitest';
import { oneTimestampPerLine } from '../../../plugins/docker/logs/line-timestamps.ts';
import { type LogPiece, separateRuns } from '../../../plugins/docker/logs/output-lines.ts';

const first = '2026-01-02T03:04:05.000000001Z ';
const second = '2026-01-02T03:04:05.000000002Z ';

/** Passes log entries through the filter in chunks of `size` bytes. Terminal output is not split into frames. */
async function filtered(
  entries: readonly string[],
  size: number,
  isTty = false,
  filter = oneTimestampPerLine,
): Promise<string> {
  const pieces: LogPiece[] = [];
  for (const entry of isTty ? [entries.join('')] : entries) {
    const bytes = Buffer.from(entry);
    for (let at = 0; at < bytes.length; at += size)
      pieces.push({
        stream: 'stdout',
        bytes: bytes.subarray(at, at + size),
        isFirst: !isTty && at === 0,
      });
  }
  const output: Uint8Array[] = [];
  for await (const { bytes } of filter(Readable.from(pieces))) output.push(bytes);
  return Buffer.concat(output).toString();
}

test.each([1, 7, 1_000])(
  'prints one timestamp for a long line that is read in chunks of %i bytes',
  async (size) => {
    const entries = [
      `${first}größe 2`,
      `${first}026 b`,
      `${first}c\n`,
      `${second}\n`,
      `${second}20`,
    ];
    for (const isTty of [false, true])
      expect(await filtered(entries, size, isTty)).toBe(
        `${first}größe 2026 bc\n${second}\n${second}20`,
      );
  },
);

test('starts a new line for the next run after output without a trailing newline', async () => {
  expect(await filtered([`${first}bye 2`, `${second}hello\n`], 5)).toBe(
    `${first}bye 2\n${second}hello\n`,
  );
});

test('separates runs without timestamps too, but not the entries of a long line', async () => {
  const long = 'x'.repeat(16 << 10);
  const entries = ['bye', long, 'end\n', long, 'bye', 'hello'];
  expect(await filtered(entries, 1_000, false, separateRuns)).toBe(
    `bye\n${long}end\n${long}bye\nhello`,
  );
});
