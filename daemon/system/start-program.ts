/**
 * Starts a program as a child of this process. Use it for streams, binary data, another user or a graceful stop. For
 * anything else, `runTool` is cheaper.
 */
import { spawn, type ChildProcessWithoutNullStreams, type SpawnOptions } from 'node:child_process';

export interface ProgramExit {
  /** Null if the program could not be started or was killed. */
  readonly code: number | null;
  readonly signal: NodeJS.Signals | null;
  /** The end of the error output, or the reason why the program could not be started. */
  readonly stderr: string;
  readonly isMissing: boolean;
}

export interface StartedProgram {
  /** Its streams exist unless `stdio` has redirected them. */
  readonly child: ChildProcessWithoutNullStreams;
  /** Resolves when the program has exited and its pipes are closed. Never rejects. */
  readonly ended: Promise<ProgramExit>;
}

const stderrCharsMax = 64 << 10;

export function startProgram(
  program: string,
  args: readonly string[],
  options: SpawnOptions = {},
): StartedProgram {
  const child = spawn(program, args, options);
  let stderr = '';
  child.stderr?.setEncoding('utf8').on('data', (text: string) => {
    stderr = (stderr + text).slice(-stderrCharsMax);
  });
  // A program may exit without reading its input. Its exit code then explains the broken pipe.
  child.stdin?.on('error', () => undefined);
  const ended = new Promise<ProgramExit>((resolve) => {
    child.on('close', (code, signal) => resolve({ code, signal, stderr, isMissing: false }));
    child.on('error', ({ code, message }: NodeJS.ErrnoException) => {
      if (child.pid !== undefined) return;
      resolve({ code: null, signal: null, stderr: message, isMissing: code === 'ENOENT' });
    });
  });
  return { child: child as ChildProcessWithoutNullStreams, ended };
}

/** Runs a program to its end and collects its output. It is killed if that exceeds `bytesMax`. Never rejects. */
export async function programOutput(
  program: string,
  args: readonly string[],
  options: SpawnOptions & { readonly input?: string | Uint8Array; readonly bytesMax?: number } = {},
): Promise<ProgramExit & { readonly stdout: Buffer }> {
  const { input, bytesMax = 1 << 20 } = options;
  const { child, ended } = startProgram(program, args, options);
  const chunks: Buffer[] = [];
  let sizeBytes = 0;
  child.stdout?.on('data', (chunk: Buffer) => {
    sizeBytes += chunk.length;
    if (sizeBytes > bytesMax) child.kill('SIGKILL');
    else chunks.push(chunk);
  });
  // The program's own children may keep its pipes open.
  const closePipes = (): void => {
    for (const pipe of [child.stdout, child.stderr]) pipe?.destroy();
  };
  child.on('exit', () => {
    if (child.killed) closePipes();
  });
  const timer = options.timeout ? setTimeout(closePipes, options.timeout) : undefined;
  child.stdin?.end(input);
  const result = { ...(await ended), stdout: Buffer.concat(chunks) };
  clearTimeout(timer);
  if (sizeBytes <= bytesMax) return result;
  return { ...result, code: null, stderr: `the output exceeded ${bytesMax} bytes` };
}
