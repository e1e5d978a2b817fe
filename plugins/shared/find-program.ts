/** Finds a program and reads its version, which is cached until another file takes the program's place. */
import { statSync } from 'node:fs';
import { programPath } from '../../daemon/system/install-package.ts';
import { programTable } from '../../daemon/system/packages.ts';
import { programOutput } from '../../daemon/system/start-program.ts';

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
  const { code, signal, stdout, stderr } = await programOutput(program, args, options);
  // A failure is not cached, because it may be due to a stalled host or a missing library.
  if (code !== 0) return { version: null, hasFailed: signal !== 'SIGTERM' };
  const [version = null] = /\d+\.\d+[\w.+~-]*|\b\d{2,}\b/.exec(String(stdout) + stderr) ?? [];
  known.set(stamp, { version, hasFailed: false });
  return { version, hasFailed: false };
}
