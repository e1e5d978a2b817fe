/**
 * Runs commands through a pool of idle shells instead of forking the daemon. After a fork, every page that the large
 * daemon writes causes a page fault: on virtual machines, running even `ip` cost 100 ms of CPU time or more.
 *
 * Each shell runs one command at a time and reports when it has finished. Concurrent commands use separate shells.
 */
import { type ChildProcessByStdio, spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import type { Readable, Writable } from 'node:stream';
import { keepDomainLine } from './selinux.ts';
import { sendSignal } from '../base/system-calls.ts';

export interface Launch {
  /** The command's standard input, as complete lines. */
  readonly input?: string;
  /** Additional environment variables. They appear on no command line. */
  readonly env?: Readonly<Record<string, string>>;
  readonly signal?: AbortSignal | undefined;
  readonly timeoutMs: number;
  /** The maximum length of stdout and of stderr. */
  readonly charsMax: number;
}

export interface CommandResult {
  readonly stdout: string;
  /** The command's stderr, or the reason why there is no exit code. */
  readonly stderr: string;
  /** The exit code, or null if the command could not be started or did not finish. */
  readonly code: number | null;
}

/** The maximum number of idle shells. Replication runs the commands of many storages at the same moment. */
const idleMax = 32;
/** After each interval, the shells that were not needed in it exit, except for this many. */
const [keptCount, trimIntervalMs] = [4, 60_000];
const idle: Shell[] = [];
let fewestIdle = 0;
let trimTimer: NodeJS.Timeout | null = null;

/** Runs a command and never rejects. Arguments are never interpreted by the shell. A missing program has exit code 127. */
export async function launch(
  program: string,
  args: readonly string[],
  options: Launch,
): Promise<CommandResult> {
  if (options.signal?.aborted === true) return { stdout: '', stderr: 'aborted', code: null };
  const shell = idle.pop() ?? new Shell();
  fewestIdle = Math.min(fewestIdle, idle.length);
  const ended = await shell.run([program, ...args], options);
  if (shell.isThere && idle.length < idleMax) idle.push(shell);
  else shell.end();
  trimLater();
  return ended;
}

function trimLater(): void {
  if (trimTimer !== null || idle.length <= keptCount) return;
  fewestIdle = idle.length;
  trimTimer = setTimeout(() => {
    trimTimer = null;
    for (const shell of idle.splice(0, Math.min(fewestIdle, idle.length - keptCount))) shell.end();
    trimLater();
  }, trimIntervalMs).unref();
}

/** Stops the idle shells, so that later commands inherit the current environment of this process. */
export function endIdleShells(): void {
  for (const shell of idle.splice(0)) shell.end();
}

class Shell {
  readonly #child: ChildProcessByStdio<Writable, Readable, Readable>;
  /** A random end-of-output marker, so that no command's output can contain it. */
  readonly #mark = randomBytes(12).toString('hex');
  #onGone: (reason: string) => void = () => {};
  isThere = true;

  constructor() {
    // Use a separate process group, so that a hung command can be killed together with its children.
    this.#child = spawn('/bin/sh', [], { stdio: ['pipe', 'pipe', 'pipe'], detached: true });
    this.#child.on('error', (error) => this.#gone(error.message));
    this.#child.on('exit', () => this.#gone('the shell that was running the command exited'));
    // Ignore the broken pipe when the shell exits, which the handler above reports.
    this.#child.stdin.on('error', () => undefined);
    this.#child.stdin.write(`${keepDomainLine}\n`);
    this.#child.stdout.setEncoding('utf8');
    this.#child.stderr.setEncoding('utf8');
    this.#hold(false);
  }

  async run(words: readonly string[], options: Launch): Promise<CommandResult> {
    const { signal, timeoutMs, charsMax } = options;
    const gone = Promise.withResolvers<string>();
    this.#onGone = gone.resolve;
    if (!this.isThere) return { stdout: '', stderr: 'failed to start a shell', code: null };
    const stop = (reason: string): void => {
      gone.resolve(reason);
      this.end('SIGKILL');
    };
    const timer = setTimeout(() => stop(`timed out after ${timeoutMs} ms`), timeoutMs);
    const onAbort = (): void => stop('aborted');
    signal?.addEventListener('abort', onAbort, { once: true });
    const onOverflow = (): void => stop(`the output exceeded ${charsMax} characters`);
    const outputs = [this.#child.stdout, this.#child.stderr].map((stream) =>
      untilMark(stream, { mark: this.#mark, charsMax, onMuch: onOverflow }),
    );
    this.#hold(true);
    // The shell would remember a program's path, and miss a newer one in /usr/local.
    this.#child.stdin.write(`hash -r; ${scriptOf(words, options, this.#mark)}`);
    const ended = await Promise.race([Promise.all(outputs.map(({ text }) => text)), gone.promise]);
    this.#hold(false);
    for (const { stop: stopReading } of outputs) stopReading();
    clearTimeout(timer);
    signal?.removeEventListener('abort', onAbort);
    if (typeof ended === 'string') return { stdout: '', stderr: ended, code: null };
    const [out = '', stderr = ''] = ended;
    const end = out.lastIndexOf('\n');
    return { stdout: out.slice(0, end), stderr, code: Number(out.slice(end + 1)) };
  }

  /** Stops the shell. With a signal, it is killed together with its command; otherwise it exits when its input closes. */
  end(signal?: 'SIGKILL'): void {
    this.isThere = false;
    this.#child.stdin.end();
    const { pid, exitCode, signalCode } = this.#child;
    if (signal === undefined || pid === undefined || exitCode !== null || signalCode !== null)
      return;
    sendSignal(-pid, signal);
  }

  #gone(reason: string): void {
    this.isThere = false;
    const place = idle.indexOf(this);
    if (place >= 0) idle.splice(place, 1);
    this.#onGone(reason);
  }

  /** Keeps the daemon's event loop alive only while a command is running. */
  #hold(isHeld: boolean): void {
    const { stdin, stdout, stderr } = this.#child;
    for (const one of [this.#child, stdin, stdout, stderr] as unknown as NodeJS.Timeout[])
      if (isHeld) one.ref();
      else one.unref();
  }
}

/** Builds the shell input for a command. `mark` is printed after both outputs, and the exit code precedes it on stdout. */
function scriptOf(words: readonly string[], { input, env = {} }: Launch, mark: string): string {
  const quoted = (all: readonly string[]): string =>
    all.map((word) => `'${word.replaceAll("'", `'\\''`)}'`).join(' ');
  const variables = Object.entries(env).map(([name, value]) => `${name}=${value}`);
  // A subshell keeps the variables from the commands that this shell runs later.
  const command =
    variables.length === 0 ? quoted(words) : `(export ${quoted(variables)}; exec ${quoted(words)})`;
  const after = `printf '\\n%s%s' "$?" ${mark}; printf ${mark} >&2`;
  if (input === undefined) return `${command} </dev/null; ${after}\n`;
  const lines = input === '' || input.endsWith('\n') ? input : `${input}\n`;
  return `${command} <<'${mark}'; ${after}\n${lines}${mark}\n`;
}

/** Reads a stream up to the end-of-output marker. */
function untilMark(
  stream: Readable,
  { mark, charsMax, onMuch: onOverflow }: { mark: string; charsMax: number; onMuch: () => void },
): { text: Promise<string>; stop: () => void } {
  const { promise: text, resolve } = Promise.withResolvers<string>();
  const parts: string[] = [];
  let [length, tail] = [0, ''];
  const take = (part: string): void => {
    parts.push(part);
    length += part.length;
    tail = (tail + part).slice(-mark.length);
    if (tail === mark) resolve(parts.join('').slice(0, -mark.length));
    else if (length > charsMax) onOverflow();
  };
  stream.on('data', take);
  return { text, stop: () => void stream.off('data', take) };
}
