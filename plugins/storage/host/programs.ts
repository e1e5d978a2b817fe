/** Checks and starts the programs that read or copy a storage's files. */
import { startProgram } from '../../../daemon/system/start-program.ts';
import type { ItemFailure, PluginError } from '../../api.ts';
import { findProgram } from '../../shared/find-program.ts';
import { checkVersion } from '../../shared/installation.ts';
import { toolMissing } from '../../../daemon/system/tools.ts';

/** The exit code that a shell reports for a missing program. */
export const missingExit = 127;
/** The exit code that a shell reports for a killed program. */
export const killedExit = 137;

/** Keeps the daemon's variables and locale from changing what a program does or prints. */
export function plainEnv(): Record<string, string> {
  return { PATH: process.env['PATH'] ?? '', LC_ALL: 'C' };
}

/** Starts a program in its own process group, so that `kill` and the signal also stop its children. */
export function startGroup(
  program: string,
  args: readonly string[],
  output: 'pipe' | 'ignore',
  signal: AbortSignal,
) {
  signal.throwIfAborted();
  const { child, ended } = startProgram(program, args, {
    stdio: ['ignore', output, output],
    detached: true,
    env: plainEnv(),
  });
  const kill = (): void => {
    const isRunning = child.exitCode === null && child.signalCode === null;
    if (child.pid !== undefined && isRunning) process.kill(-child.pid, 'SIGKILL');
  };
  signal.addEventListener('abort', kill);
  return { child, kill, ended: ended.finally(() => signal.removeEventListener('abort', kill)) };
}

/** Returns why rsync is unavailable, or null. Without it, a host can still have storage but cannot replicate with rsync. */
export async function rsyncFault(): Promise<ItemFailure | null> {
  try {
    const found = await findProgram('rsync');
    if (found === null || found.hasFailed) throw toolMissing('rsync');
    await checkVersion('rsync');
    return null;
  } catch (error) {
    const { code, message, details } = error as PluginError;
    return { item: 'storage', code, message, details, isTransient: false };
  }
}
