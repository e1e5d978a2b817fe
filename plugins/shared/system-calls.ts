/** Helpers for system calls that are expected to fail at times, such as on a missing file or an exited process. */
import { readFileSync } from 'node:fs';

export function isCode(error: unknown, ...codes: readonly string[]): boolean {
  return error instanceof Error && 'code' in error && codes.includes(String(error.code));
}

/** Resolves to null if a file operation fails with one of these codes, by default because the file does not exist. */
export async function orNull<T>(work: Promise<T>, codes = ['ENOENT']): Promise<T | null> {
  try {
    return await work;
  } catch (error) {
    if (isCode(error, ...codes)) return null;
    throw error;
  }
}

/** Returns `gone` if the file, process or cgroup that `act` uses does not exist. */
export function unlessGone<T, U>(act: () => T, gone: U): T | U {
  try {
    return act();
  } catch (error) {
    if (isCode(error, 'ENOENT', 'ENODEV', 'ESRCH')) return gone;
    throw error;
  }
}

/** Signals a process, unless it has already exited. */
export function sendSignal(pid: number | null, name: NodeJS.Signals): void {
  if (pid !== null) unlessGone(() => process.kill(pid, name), true);
}

/** Returns '' for any error, as files in /proc and /sys fail in many ways. Not for state that could be lost. */
export function readTextOrEmpty(file: string | number): string {
  try {
    return readFileSync(file, 'utf8');
  } catch {
    return '';
  }
}
