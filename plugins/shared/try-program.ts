/** Runs a read-only probe command, such as `iptables -S`. */
import { execFile } from 'node:child_process';

const limitMs = 10_000;

/** Returns null if the command succeeds, or a one-line reason if it fails. */
export function tryProgram(program: string, args: readonly string[]): Promise<string | null> {
  return new Promise((resolve) => {
    execFile(program, [...args], { timeout: limitMs }, (error, _stdout, stderr) =>
      resolve(error === null ? null : (stderr.trim().split('\n').at(-1) ?? '') || error.message),
    );
  });
}
