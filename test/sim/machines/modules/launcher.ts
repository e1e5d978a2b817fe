/** Starts programs directly, because simulated machines have no shell. */
import type { CommandResult } from '../../../../plugins/shared/launcher.ts';
import { spawn } from './child-process.ts';

export function launch(program: string, args: readonly string[]): Promise<CommandResult> {
  const child = spawn(program, args);
  return new Promise((resolve) => {
    child.on('error', () => resolve({ stdout: '', stderr: `${program}: not found`, code: 127 }));
    child.on('exit', (code: number) => resolve({ stdout: child.output, stderr: '', code }));
  });
}
