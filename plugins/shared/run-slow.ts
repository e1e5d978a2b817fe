import { launch } from '../../daemon/system/launcher.ts';

/** Runs a program that may take minutes, and returns its output. Rejects with the last line of its error output. */
export async function runSlow(program: string, ...args: readonly string[]): Promise<string> {
  const { code, stdout, stderr } = await launch(program, args, {
    timeoutMs: 1_800_000,
    charsMax: 16 << 20,
  });
  if (code === 0) return stdout;
  throw new Error(stderr.trim().split('\n').at(-1) || `${program} exited with code ${code}`);
}
