import { runTool } from './tools.ts';

/** Runs a read-only command, such as `iptables -S`. Returns null if it succeeds, or a one-line reason if it fails. */
export async function tryProgram(program: string, args: readonly string[]): Promise<string | null> {
  const { code, stderr, isMissing } = await runTool(program, args, { timeoutMs: 10_000 });
  if (code === 0) return null;
  if (isMissing) return `${program} is not installed`;
  return stderr.trim().split('\n').at(-1) || `${program} exited with code ${code}`;
}
