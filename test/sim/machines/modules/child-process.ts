/** `node:child_process` for the programs in `../programs.ts`. They run inside the process that starts them. */
import { EventEmitter } from 'node:events';
import { PassThrough } from 'node:stream';
import { text } from 'node:stream/consumers';
import { finished } from 'node:stream/promises';
import { promisify } from 'node:util';
import type { CommandResult } from '../../../../daemon/system/launcher.ts';
import { current, SimProcess, systemError } from '../kernel.ts';
import { programs, type Invocation } from '../programs.ts';
import { packFile } from '../tar.ts';

interface Options {
  readonly signal?: AbortSignal | undefined;
  readonly env?: Invocation['env'];
  readonly cwd?: string;
  readonly timeout?: number;
}

const startMs = 2;

class Child extends EventEmitter {
  /** Undefined if the program is missing. */
  readonly pid: number | undefined;
  exitCode: number | null = null;
  signalCode: string | null = null;
  killed = false;
  readonly #pipes = new Map<number, PassThrough>();
  #hasExited = false;

  constructor(program: string, args: readonly string[], options: Options) {
    super();
    const [parent, { signal, timeout }] = [current(), options];
    if (!Object.hasOwn(programs, program)) {
      parent.after(startMs, () => {
        this.emit('error', systemError('ENOENT', `spawn ${program}`));
        this.#exit(-2);
      });
      return;
    }
    // This entry only lets `process.kill` find the program.
    const entry = new SimProcess(parent.machine, program);
    entry.onExit.add(() => parent.after(0, () => this.kill('SIGKILL')));
    this.pid = entry.pid;
    const kill = (): boolean => this.kill();
    const timer = timeout ? setTimeout(kill, timeout) : undefined;
    signal?.addEventListener('abort', kill);
    this.once('exit', () => {
      clearTimeout(timer);
      parent.machine.processes.delete(entry.pid);
      signal?.removeEventListener('abort', kill);
    });
    parent.after(startMs, () => void this.#run(program, args, options));
  }

  get stdin(): PassThrough {
    return this.#pipe(0);
  }

  get stdout(): PassThrough {
    return this.#pipe(1);
  }

  get stderr(): PassThrough {
    return this.#pipe(2);
  }

  get stdio(): object {
    return { 3: this.#pipe(3), 4: this.#pipe(4) };
  }

  /** Collects the output, and reports a missing program as a shell does. */
  result(): Promise<CommandResult> {
    const output = { stdout: '', stderr: '' };
    for (const name of ['stdout', 'stderr'] as const)
      this[name].on('data', (chunk: Buffer) => (output[name] += chunk.toString()));
    return new Promise((resolve) => {
      this.on('error', ({ message }: Error) => resolve({ stdout: '', stderr: message, code: 127 }));
      this.on('close', (code: number | null) => resolve({ ...output, code }));
    });
  }

  kill(signal = 'SIGTERM'): boolean {
    if (this.#hasExited) return false;
    [this.killed, this.signalCode] = [true, signal];
    this.#exit(null);
    return true;
  }

  unref(): this {
    return this;
  }

  async #run(program: string, args: readonly string[], options: Options): Promise<void> {
    if (options.signal?.aborted === true) this.kill();
    if (this.#hasExited) return;
    this.emit('spawn');
    const invocation: Invocation = {
      args,
      env: options.env ?? {},
      cwd: options.cwd ?? '/',
      pipe: (one) => this.#pipe(one),
      input: () => text(this.stdin),
      work: (delayMs) =>
        new Promise((resolve) => current().after(delayMs, () => this.#hasExited || resolve())),
    };
    try {
      const result = await programs[program]!(invocation);
      if (typeof result === 'number') this.#exit(result);
      else this.#exit(0, result);
    } catch (error) {
      // Anything but a system error is a fault of the simulator.
      const { code, message } = error as NodeJS.ErrnoException;
      if (code === undefined) throw error;
      this.#exit(1, `${message}\n`);
    }
  }

  #pipe(descriptor: number): PassThrough {
    if (!this.#pipes.has(descriptor)) this.#pipes.set(descriptor, new PassThrough());
    return this.#pipes.get(descriptor)!;
  }

  #exit(code: number | null, output = ''): void {
    if (this.#hasExited) return;
    this.#hasExited = true;
    this.exitCode = code;
    if (output !== '') this.#pipe(code === 0 ? 1 : 2).write(output);
    const outputs = [1, 2, 4].flatMap((one) => this.#pipes.get(one)?.end() ?? []);
    if (this.pid !== undefined) this.emit('exit', code, this.signalCode);
    // Like Node.js, discard the output that nobody reads.
    void Promise.allSettled(outputs.map((one) => finished(one.resume()))).then(() =>
      this.emit('close', code, this.signalCode),
    );
  }
}

export function spawn(program: string, args: readonly string[] = [], options: Options = {}): Child {
  current().kernel.counts.programs++;
  return new Child(program, args, options);
}

export function spawnSync(program: string, args: readonly string[] = []): object {
  if (program === 'tar') return { status: 0, stdout: packFile(args), stderr: '' };
  return { status: null, stdout: '', stderr: '', error: systemError('ENOENT', `spawn ${program}`) };
}

type Done = (error: Error | null, stdout: string, stderr: string) => void;

export function execFile(program: string, args: readonly string[], ...rest: unknown[]): Child {
  const report = rest.at(-1) as Done;
  const child = spawn(program, args);
  void child.result().then(({ code, stdout, stderr }) => {
    if (child.pid === undefined) return report(systemError('ENOENT', `spawn ${program}`), '', '');
    const error = code === 0 ? null : Object.assign(new Error(`${program} failed`), { code });
    report(error, stdout, stderr);
  });
  return child;
}

Object.assign(execFile, {
  [promisify.custom]: (program: string, args: readonly string[]) =>
    new Promise((resolve, reject) => {
      const report: Done = (error, stdout, stderr) =>
        error === null ? resolve({ stdout, stderr }) : reject(error);
      execFile(program, args, report);
    }),
});
