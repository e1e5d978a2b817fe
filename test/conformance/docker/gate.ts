/** A cgroup freezer gate like those of the guard process, which the test opens and closes itself. */
import { type ChildProcess, spawn } from 'node:child_process';
import {
  existsSync,
  mkdirSync,
  readFileSync,
  readdirSync,
  rmdirSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { eventually } from '../../await.ts';

const root = '/sys/fs/cgroup';
const isV1 = existsSync(join(root, 'freezer'));

export class TestGate {
  readonly name: string;
  readonly #dir: string;

  /** Creates the gate in the closed state. */
  constructor(name: string) {
    this.name = name;
    this.#dir = isV1 ? join(root, 'freezer', name) : join(root, name);
    mkdirSync(this.#dir, { recursive: true });
    this.#set(true);
  }

  async close(): Promise<void> {
    this.#set(true);
    if (isV1)
      await eventually(
        () => readFileSync(join(this.#dir, 'freezer.state'), 'utf8') === 'FROZEN\n',
        {
          withinMs: 5_000,
        },
      );
  }

  open(): void {
    this.#set(false);
  }

  /** Kills all processes in the gate and leaves it closed. */
  async clear(): Promise<void> {
    this.#kill();
    this.open();
    await eventually(
      () => {
        this.#kill();
        return this.processes().length === 0;
      },
      { withinMs: 10_000, everyMs: 5 },
    );
    await this.close();
  }

  /** Runs a script the way an engine runs a container: in a child cgroup and its own PID namespace. */
  run(script: string): ChildProcess {
    const dir = join(this.#dir, 'container');
    mkdirSync(dir, { recursive: true });
    const enter = 'echo $$ > "$0"; exec unshare --pid --fork --kill-child /bin/sh -c "$1"';
    return spawn('/bin/sh', ['-c', enter, join(dir, 'cgroup.procs'), script], { stdio: 'ignore' });
  }

  /** Returns the PIDs of all processes in the gate. */
  processes(): number[] {
    return below(this.#dir).flatMap((dir) => {
      const text = unlessGone(() => readFileSync(join(dir, 'cgroup.procs'), 'utf8'), '');
      return text.split('\n').filter(Boolean).map(Number);
    });
  }

  /** Removes the gate, including the directories of the same name that the engine creates in other cgroup controllers. */
  async dispose(): Promise<void> {
    await this.clear();
    const controllers = readdirSync(root).map((name) => join(root, name));
    const dirs = [root, ...controllers].map((top) => join(top, this.name));
    // Retry, because killed processes take a moment to leave the cgroup.
    await eventually(
      () => {
        for (const dir of dirs.filter((one) => existsSync(one)))
          for (const one of below(dir)) unlessGone(() => rmdirSync(one), undefined);
        return true;
      },
      { withinMs: 10_000 },
    );
  }

  #set(isClosed: boolean): void {
    if (isV1) writeFileSync(join(this.#dir, 'freezer.state'), isClosed ? 'FROZEN' : 'THAWED');
    else writeFileSync(join(this.#dir, 'cgroup.freeze'), isClosed ? '1' : '0');
  }

  #kill(): void {
    for (const pid of this.processes()) {
      try {
        process.kill(pid, 'SIGKILL');
      } catch (error) {
        if ((error as NodeJS.ErrnoException).code !== 'ESRCH') throw error;
      }
    }
  }
}

/**
 * Returns a fallback if the cgroup has disappeared. The engine removes a container's cgroup whenever the container
 * exits.
 */
function unlessGone<T>(read: () => T, gone: T): T {
  try {
    return read();
  } catch (error) {
    if (!['ENOENT', 'ENODEV'].includes((error as NodeJS.ErrnoException).code ?? '')) throw error;
    return gone;
  }
}

/** Lists a directory and its subdirectories, deepest first. */
function below(dir: string): string[] {
  const entries = unlessGone(() => readdirSync(dir, { withFileTypes: true }), []);
  const subs = entries.filter((entry) => entry.isDirectory());
  return [...subs.flatMap(({ name }) => below(join(dir, name))), dir];
}
