/**
 * Runs commands on this machine for the local cluster, with limits on output size and run time. A nonzero exit code
 * does not throw.
 */
import { spawn, type ChildProcess } from 'node:child_process';
import { ClusterError } from '../../daemon/base/errors.ts';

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
  throw commandFailed([program, ...args].join(' ').slice(0, 300), reason);
}

export function commandFailed(command: string, reason: string): ClusterError {
  return new ClusterError('COMMAND_FAILED', { command, reason });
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

/** Starts a long-lived process that holds namespaces open. Use `firstLine` to wait until it is ready. */
export function startDetached(
  command: readonly string[],
  options: { diesWithParent: boolean; stderr: number | 'ignore'; env?: Record<string, string> },
): ChildProcess {
  const prefix = options.diesWithParent ? ['setpriv', '--pdeathsig', 'KILL'] : [];
  const [program = '', ...args] = [...prefix, ...command];
  const child = spawn(program, args, {
    stdio: ['ignore', 'pipe', options.stderr],
    detached: true,
    env: { ...process.env, ...options.env },
  });
  child.unref();
  return child;
}

export function firstLine(child: ChildProcess): Promise<string> {
  return new Promise((settle) => {
    let text = '';
    child.stdout?.on('data', (chunk: Buffer) => {
      text += chunk.toString();
      if (!text.includes('\n')) return;
      child.stdout?.destroy();
      settle(text.slice(0, text.indexOf('\n')));
    });
    child.on('error', (error) => settle(error.message));
    child.on('exit', () => settle(text));
  });
}

/** Maximum length of the end of a log in an error message. */
const charsMax = 500;

/** Returns as many complete final lines as fit the size limit. If the last line alone is too long, it is truncated. */
export function lastLines(log: string): string {
  const [last = '', ...before] = log.trim().split('\n').toReversed();
  let text = last.length > charsMax ? `${last.slice(0, charsMax)}…` : last;
  for (const line of before) {
    if (text.length + line.length >= charsMax) break;
    text = `${line}\n${text}`;
  }
  return text === '' ? 'nothing' : text;
}
