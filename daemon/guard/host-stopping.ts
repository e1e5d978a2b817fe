/** Distinguishes a shutdown of the machine from a stop of a single Trellis process. */
import { execFile } from 'node:child_process';

/** A service manager that is busy with the shutdown may respond late. */
const answerMsMax = 5_000;

/** Asks systemd or OpenRC whether the machine is shutting down. Returns false on a machine with neither. */
export async function isHostStopping(): Promise<boolean> {
  if (await isSystemdStopping()) return true;
  // `runlevel` prints the previous and the current level: 0 halts, 6 reboots.
  return /^\S+ [06]$/.test(await firstLineOf('runlevel', []));
}

export async function isSystemdStopping(): Promise<boolean> {
  // Check the output, because systemctl exits with a nonzero status during a shutdown.
  return (await firstLineOf('systemctl', ['is-system-running'])) === 'stopping';
}

/** Returns '' if the program is missing or does not respond. */
function firstLineOf(program: string, args: readonly string[]): Promise<string> {
  const limits = { timeout: answerMsMax, killSignal: 'SIGKILL' as const };
  return new Promise((resolve) => {
    execFile(program, args, limits, (_error, out) => resolve(out.split('\n')[0] ?? ''));
  });
}
