/**
 * Runs commands on this machine for the local cluster, with limits on output size and run time. A nonzero exit code
 * does not throw.
 */
import { spawn } from 'node:child_process';
import { ClusterError } from '../../daemon/errors.ts';

export interface CommandResult {
  /** The exit code: 137 if the command was killed by the timeout, or 127 if it could not be started. */
  readonly code: number;
  readonly stdout: string;
  readonly stderr: string;
}

export interface CommandOptions {
  readonly input?: string | Uint8Array;
  /** Time after which the command is killed. Defaults to 30 seconds. */
  readonly timeoutMs?: number;
}

/** Maximum output to keep per stream. Anything after this is discarded. */
const outputBytesMax = 16 << 20;

export function runCommand(
  program: string,
  args: readonly string[],
  options: CommandOptions = {},
): Promise<CommandResult> {
  return new Promise((resolve) => {
    const child = spawn(program, args, { stdio: ['pipe', 'pipe', 'pipe'] });
    const out = collect(child.stdout);
    const err = collect(child.stderr);
    const timer = setTimeout(() => child.kill('SIGKILL'), options.timeoutMs ?? 30_000);
    const finish = (code: number, note: string) => {
      clearTimeout(timer);
      resolve({ code, stdout: out(), stderr: err() + note });
    };
    child.on('error', (error) => finish(127, error.message));
    child.on('close', (code) => finish(code ?? 137, ''));
    // Ignore the broken pipe if the command exits without reading its input. Its exit code reports any failure.
    child.stdin.on('error', () => undefined);
    child.stdin.end(options.input ?? '');
  });
}

/** Like `runCommand`, but returns standard output and throws COMMAND_FAILED for a nonzero exit code. */
export async function mustRun(
  program: string,
  args: readonly string[],
  options: CommandOptions = {},
): Promise<string> {
  const result = await runCommand(program, args, options);
  if (result.code === 0) return result.stdout;
  const reason = result.stderr.trim() || result.stdout.trim() || `exit code ${result.code}`;
  throw new ClusterError('COMMAND_FAILED', {
    command: [program, ...args].join(' ').slice(0, 300),
    reason,
  });
}

function collect(stream: NodeJS.ReadableStream): () => string {
  const chunks: Buffer[] = [];
  let bytes = 0;
  stream.on('data', (chunk: Buffer) => {
    if (bytes < outputBytesMax) chunks.push(chunk);
    bytes += chunk.length;
  });
  return () => Buffer.concat(chunks).toString('utf8');
}
