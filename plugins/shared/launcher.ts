/**
 * Runs programs from a shell that stands by, instead of from this process. After a fork each page that the large one writes costs
 * a fault: on virtual machines a program as small as `ip` took a daemon 100 ms of processor time and more.
 *
 * The shell runs one program after the other and says when it has ended; while one runs, the next is run by another shell.
 */
import { type ChildProcessByStdio, spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import type { Readable, Writable } from 'node:stream';

export interface Launch {
  /** Text of whole lines. */
  readonly input?: string;
  readonly signal?: AbortSignal;
  readonly timeoutMs: number;
  /** Of each of the two outputs. */
  readonly charsMax: number;
}

export interface Ended {
  readonly stdout: string;
  /** Or why there is no exit code. */
  readonly stderr: string;
  /** Null: it could not be started, or not run to its end. */
  readonly code: number | null;
}

/** More are ended when their program has. */
const idleMax = 4;
const idle: Shell[] = [];

/** Never rejects. What it is given stays text. A program that is not there has code 127. */
export async function launch(
  program: string,
  args: readonly string[],
  options: Launch,
): Promise<Ended> {
  if (options.signal?.aborted === true) return { stdout: '', stderr: 'aborted', code: null };
  const shell = idle.pop() ?? new Shell();
  const ended = await shell.run([program, ...args], options);
  if (shell.isThere && idle.length < idleMax) idle.push(shell);
  else shell.end();
  return ended;
}

class Shell {
  readonly #child: ChildProcessByStdio<Writable, Readable, Readable>;
  /** Nobody can guess it: no program's output ends its own reading. */
  readonly #mark = randomBytes(12).toString('hex');
  #onGone: (reason: string) => void = () => {};
  isThere = true;

  constructor() {
    // With a group of its own, so that a program that does not end can be ended with all that it has started.
    this.#child = spawn('/bin/sh', [], { stdio: ['pipe', 'pipe', 'pipe'], detached: true });
    this.#child.on('error', (error) => this.#gone(error.message));
    this.#child.on('exit', () => this.#gone('the shell that ran it has ended'));
    // Broken when the shell has ended, which is heard above.
    this.#child.stdin.on('error', () => undefined);
    this.#child.stdout.setEncoding('utf8');
    this.#child.stderr.setEncoding('utf8');
    this.#hold(false);
  }

  async run(words: readonly string[], options: Launch): Promise<Ended> {
    const { signal, timeoutMs, charsMax } = options;
    const gone = Promise.withResolvers<string>();
    this.#onGone = gone.resolve;
    if (!this.isThere) return { stdout: '', stderr: 'no shell could be started', code: null };
    const stop = (reason: string): void => {
      gone.resolve(reason);
      this.end('SIGKILL');
    };
    const timer = setTimeout(() => stop(`not done within ${timeoutMs} ms`), timeoutMs);
    const onAbort = (): void => stop('aborted');
    signal?.addEventListener('abort', onAbort, { once: true });
    const onMuch = (): void => stop(`it printed more than ${charsMax} characters`);
    const outputs = [this.#child.stdout, this.#child.stderr].map((stream) =>
      untilMark(stream, { mark: this.#mark, charsMax, onMuch }),
    );
    this.#hold(true);
    this.#child.stdin.write(scriptOf(words, options.input, this.#mark));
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

  /** One that runs a program is killed with it; one that does not ends by itself. */
  end(signal?: 'SIGKILL'): void {
    this.isThere = false;
    this.#child.stdin.end();
    const { pid, exitCode, signalCode } = this.#child;
    if (signal === undefined || pid === undefined || exitCode !== null || signalCode !== null)
      return;
    try {
      process.kill(-pid, signal);
    } catch (error) {
      // The shell has ended a moment ago, and its exit event is still to come.
      if ((error as NodeJS.ErrnoException).code !== 'ESRCH') throw error;
    }
  }

  #gone(reason: string): void {
    this.isThere = false;
    const place = idle.indexOf(this);
    if (place >= 0) idle.splice(place, 1);
    this.#onGone(reason);
  }

  /** Only a program that runs keeps this process from ending. */
  #hold(isHeld: boolean): void {
    const { stdin, stdout, stderr } = this.#child;
    for (const one of [this.#child, stdin, stdout, stderr] as unknown as NodeJS.Timeout[])
      if (isHeld) one.ref();
      else one.unref();
  }
}

/** `mark` follows what each output has got; on the first the exit code is ahead of it. */
function scriptOf(words: readonly string[], input: string | undefined, mark: string): string {
  const command = words.map((word) => `'${word.replaceAll("'", `'\\''`)}'`).join(' ');
  const after = `printf '\\n%s%s' "$?" ${mark}; printf ${mark} >&2`;
  if (input === undefined) return `${command} </dev/null; ${after}\n`;
  const lines = input === '' || input.endsWith('\n') ? input : `${input}\n`;
  return `${command} <<'${mark}'; ${after}\n${lines}${mark}\n`;
}

/** Reads a stream up to the mark. */
function untilMark(
  stream: Readable,
  { mark, charsMax, onMuch }: { mark: string; charsMax: number; onMuch: () => void },
): { text: Promise<string>; stop: () => void } {
  const { promise: text, resolve } = Promise.withResolvers<string>();
  const parts: string[] = [];
  let [length, tail] = [0, ''];
  const take = (part: string): void => {
    parts.push(part);
    length += part.length;
    tail = (tail + part).slice(-mark.length);
    if (tail === mark) resolve(parts.join('').slice(0, -mark.length));
    else if (length > charsMax) onMuch();
  };
  stream.on('data', take);
  return { text, stop: () => void stream.off('data', take) };
}
