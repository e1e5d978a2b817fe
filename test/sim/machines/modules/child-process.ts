/** `node:child_process` for the programs in `../programs.ts`. They run inside the process that starts them. */
import { EventEmitter } from 'node:events';
import { PassThrough } from 'node:stream';
import { promisify } from 'node:util';
import { current, systemError } from '../kernel.ts';
import { programs } from '../programs.ts';

const startMs = 2;

class Child extends EventEmitter {
  exitCode: number | null = null;
  readonly #pipes = new Map<number, PassThrough>();
  #hasExited = false;

  constructor(program: string, args: readonly string[], signal?: AbortSignal) {
    super();
    const kill = (): void => this.kill();
    signal?.addEventListener('abort', kill);
    this.once('exit', () => signal?.removeEventListener('abort', kill));
    const run = async (): Promise<void> => {
      if (this.#hasExited) return;
      if (signal?.aborted === true) return this.kill();
      if (Object.hasOwn(programs, program))
        return this.#exit(await programs[program]!({ args, pipe: (one) => this.#pipe(one) }));
      this.emit('error', systemError('ENOENT', `spawn ${program}`));
    };
    current().after(startMs, () => void run());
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

  get output(): string {
    return String(this.#pipes.get(1)?.read() ?? '');
  }

  kill(): void {
    this.#exit(null);
  }

  unref(): this {
    return this;
  }

  #pipe(descriptor: number): PassThrough {
    if (!this.#pipes.has(descriptor)) this.#pipes.set(descriptor, new PassThrough());
    return this.#pipes.get(descriptor)!;
  }

  #exit(code: number | null): void {
    if (this.#hasExited) return;
    this.#hasExited = true;
    this.exitCode = code;
    for (const output of [1, 2, 4]) this.#pipes.get(output)?.end();
    this.emit('exit', code, code === null ? 'SIGKILL' : null);
    this.emit('close', code);
  }
}

export function spawn(
  program: string,
  args: readonly string[] = [],
  options?: { readonly signal?: AbortSignal | undefined },
): Child {
  return new Child(program, args, options?.signal);
}

export function spawnSync(program: string): object {
  return { status: null, stdout: '', stderr: '', error: systemError('ENOENT', `spawn ${program}`) };
}

type Done = (error: Error | null, stdout: string, stderr: string) => void;

export function execFile(program: string, args: readonly string[], ...rest: unknown[]): Child {
  const done = rest.at(-1) as Done;
  const child = spawn(program, args);
  child.on('error', (error: Error) => done(error, '', ''));
  child.on('exit', (code: number) => {
    const error = code === 0 ? null : Object.assign(new Error(`${program} failed`), { code });
    done(error, child.output, '');
  });
  return child;
}

Object.assign(execFile, {
  [promisify.custom]: (program: string, args: readonly string[]) =>
    new Promise((resolve, reject) => {
      const done: Done = (error, stdout, stderr) =>
        error === null ? resolve({ stdout, stderr }) : reject(error);
      execFile(program, args, done);
    }),
});
