/** Helpers for system calls that are expected to fail at times, such as on a missing file or an exited process. */
import { accessSync, constants, readFileSync } from 'node:fs';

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

/** Returns `fallback` for any error. Only for reads whose failures all mean the same to the caller. */
export function unlessFailing<T, U>(read: () => T, fallback: U): T | U {
  try {
    return read();
  } catch {
    return fallback;
  }
}

/** Wraps a handler of expected errors, such as those of programs and connections, so that it does not hide a bug. */
export function unlessBug(handle: (error: unknown) => unknown): (error: unknown) => void {
  return (error) => {
    const isBug = [TypeError, RangeError, ReferenceError].some((kind) => error instanceof kind);
    // `fetch` reports a network error as a TypeError with a cause.
    if (isBug && (error as Error).cause === undefined) throw error;
    handle(error);
  };
}

export function isWritable(path: string): boolean {
  return unlessFailing(() => accessSync(path, constants.W_OK), false) !== false;
}

/** Returns '' for any error, as files in /proc and /sys fail in many ways. Not for state that could be lost. */
export function readTextOrEmpty(file: string | number): string {
  return unlessFailing(() => readFileSync(file, 'utf8'), '');
}
