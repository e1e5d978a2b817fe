/** Finds a program and reads its version, which is cached until another file takes the program's place. */
import { execFile } from 'node:child_process';
import { statSync } from 'node:fs';
import { programPath } from './install-package.ts';
import { programTable } from './packages.ts';

export interface FoundProgram {
  /** Null if the program does not report one. */
  readonly version: string | null;
  /** Whether the program failed when it was asked for its version. A timeout does not count. */
  readonly hasFailed: boolean;
}

const known = new Map<string | null, FoundProgram>();

/** Returns a fingerprint that changes when a program is replaced, or null if it is not installed. */
export function programStamp(program: string, path?: string): string | null {
  const file = programPath(program, path);
  const info = file === undefined ? undefined : statSync(file, { throwIfNoEntry: false });
  return info === undefined ? null : `${file} ${info.ino} ${info.mtimeMs}`;
}

/** Returns null if the program is not in `path`. */
export async function findProgram(
  program: string,
  { path = process.env['PATH'], timeoutMs = 10_000 } = {},
): Promise<FoundProgram | null> {
  const stamp = programStamp(program, path);
  if (stamp === null || known.has(stamp)) return known.get(stamp) ?? null;
  const args = [programTable[program]?.versionArg ?? '--version'];
  const options = { timeout: timeoutMs, env: { PATH: path, LC_ALL: 'C' } };
  return await new Promise((resolve) => {
    execFile(program, args, options, (error, stdout, stderr) => {
      // A failure is not cached, because it may be due to a stalled host or a missing library.
      if (error !== null) return resolve({ version: null, hasFailed: error.killed !== true });
      const [version = null] = /\d+\.\d+[\w.+~-]*|\b\d{2,}\b/.exec(stdout + stderr) ?? [];
      known.set(stamp, { version, hasFailed: false });
      resolve({ version, hasFailed: false });
    });
  });
}
