/**
 * The hourly usage records of a closed segment, repeated in `ID.hourly.zst`. A month of history would otherwise have to
 * be picked out of thirteen times as many lines. The file is a local cache, which is rebuilt if missing or damaged.
 */
import { readFile, writeFile } from 'node:fs/promises';
import { constants, zstdCompressSync, zstdDecompressSync } from 'node:zlib';

export const hourlyPrefix = 'metrics/1h/';
export const extractSuffix = '.hourly.zst';
const lineFeed = 0x0a;
/** Ends every extract, because Node.js decompresses a truncated file without an error. */
const endMark = Buffer.from('{}\n');

export function hourlyLines(data: Buffer): Buffer {
  const needle = Buffer.from(`"${hourlyPrefix}`);
  const lines: Buffer[] = [];
  for (let at = data.indexOf(needle); at >= 0;) {
    const end = data.indexOf(lineFeed, at) + 1;
    if (end === 0) break;
    lines.push(data.subarray(data.lastIndexOf(lineFeed, at) + 1, end));
    at = data.indexOf(needle, end);
  }
  return Buffer.concat(lines);
}

/** Returns null if the file is missing or damaged. */
export async function readExtract(path: string): Promise<Buffer | null> {
  try {
    const data = zstdDecompressSync(await readFile(path), { chunkSize: 96 << 10 });
    return data.subarray(-endMark.length).equals(endMark) ? data : null;
  } catch {
    return null;
  }
}

/** Never rejects, because a search must also work on a full or read-only disk. */
export async function writeExtract(path: string, lines: Buffer): Promise<void> {
  const params = { [constants.ZSTD_c_checksumFlag]: 1 };
  const data = zstdCompressSync(Buffer.concat([lines, endMark]), { params });
  await Promise.allSettled([writeFile(path, data, { mode: 0o600 })]);
}
