/** Searches for a value in the encodings in which programs usually store it. */
import { lstatSync, readFileSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { constants, gunzipSync } from 'node:zlib';

/** Returns the value as text, hex and JSON, and the part of its base64 that is the same wherever it starts in a longer text. */
function encodingsOf(value: string): readonly string[] {
  const base64 = ['', 'x', 'xx'].map((before) =>
    Buffer.from(before + value)
      .toString('base64')
      .slice(4, -4),
  );
  const json = JSON.stringify(value).slice(1, -1);
  return [value, json, Buffer.from(value).toString('hex'), ...base64];
}

export function containsValue(data: Buffer | string, value: string): boolean {
  const bytes = Buffer.from(data);
  if (encodingsOf(value).some((text) => bytes.includes(text))) return true;
  const isGzip = bytes[0] === 0x1f && bytes[1] === 0x8b && bytes[2] === 8;
  return isGzip && containsValue(gunzipSync(bytes, { finishFlush: constants.Z_SYNC_FLUSH }), value);
}

/** Lists the files below a directory that contain a value. For a testbed host, `dir` has all of its disks and logs. */
export function filesWithValue(dir: string, value: string): string[] {
  const seen = new Set<number>();
  const search = (path: string): string[] => {
    try {
      const status = lstatSync(path);
      if (status.isDirectory())
        return readdirSync(path).flatMap((name) => search(join(path, name)));
      // Images link hundreds of names to busybox.
      if (!status.isFile() || seen.has(status.ino)) return [];
      seen.add(status.ino);
      return containsValue(readFileSync(path), value) ? [path.slice(dir.length + 1)] : [];
    } catch (error) {
      // The hosts keep running, and remove temporary files.
      if ((error as NodeJS.ErrnoException).code === 'ENOENT') return [];
      throw error;
    }
  };
  return search(dir);
}
