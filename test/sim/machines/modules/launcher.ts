/** Starts programs directly, because simulated machines have no shell. */
import type { CommandResult, Launch } from '../../../../daemon/system/launcher.ts';
import { spawn } from './child-process.ts';

export function launch(
  program: string,
  args: readonly string[],
  options: Launch,
): Promise<CommandResult> {
  const child = spawn(program, args, { ...options, timeout: options.timeoutMs });
  if (options.input !== undefined) child.stdin.end(options.input);
  return child.result();
}
