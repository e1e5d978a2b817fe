/** Runs one task outside the daemon. All its state is in a directory, so a restarted daemon can pick it up. */
import { z } from 'zod';
import { randomBytes } from 'node:crypto';
import { closeSync, existsSync, openSync, readFileSync, readSync, statSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { homedir } from 'node:os';
import { join } from 'node:path';
import { ClusterError } from '../../daemon/base/errors.ts';
import { writeFileAtomic } from '../../daemon/system/atomic-file.ts';
import type { HostTask, TaskChunk, TaskCommand } from './answers.ts';
import { formatCommand } from './format.ts';
import { defineState, readState } from '../../daemon/system/state.ts';
import { runTool } from '../../daemon/system/tools.ts';
import { unlessGone } from '../../daemon/base/system-calls.ts';
import { shellQuote } from '../../crdt/text.ts';
import { isoTime } from '../../daemon/base/format-time.ts';

const outputBytesMax = 1 << 20;
const chunkBytes = 32 << 10;
const chunkLinesMax = 900;
const launchMsMax = 30_000;
const newline = 10;

export interface SavedTask extends TaskCommand, Pick<HostTask, 'id' | 'host' | 'by'> {
  readonly startedMs: number;
}

const savedShape = z.object({
  id: z.string(),
  host: z.string(),
  by: z.string(),
  cmd: z.string().array(),
  text: z.string().optional(),
  timeoutMs: z.number(),
  startedMs: z.number(),
});
const taskState = defineState({
  name: 'task.json',
  shape: savedShape.nullable(),
  empty: null,
  ifDamaged: { refuse: 'the task may have run already; to run it again, delete its directory' },
});

export class TaskProcess {
  readonly dir: string;
  readonly #identity: Omit<HostTask, 'state' | 'exitCode' | 'endedAt'>;
  readonly startedMs: number;
  readonly #timeoutMs: number;

  private constructor(dir: string, saved: SavedTask) {
    const { id, host, by, startedMs } = saved;
    this.dir = dir;
    this.startedMs = startedMs;
    this.#timeoutMs = saved.timeoutMs;
    this.#identity = { id, host, command: formatCommand(saved), by, startedAt: isoTime(startedMs) };
  }

  static open(dir: string): TaskProcess | null {
    const saved = readState(taskState, { stateDir: dir });
    return saved && new TaskProcess(dir, saved);
  }

  /** The record is on disk before the command starts, so that a repeated call finds it even after a power failure. */
  static async create(dir: string, saved: SavedTask): Promise<TaskProcess> {
    await writeFileAtomic(join(dir, taskState.name), JSON.stringify(saved));
    const text = saved.text
      ?.replace(/^\uFEFF/, '')
      .replaceAll(saved.text.includes('\n') ? '\r\n' : '\r', '\n');
    const path = join(dir, 'script');
    if (text !== undefined) await writeFile(path, text);
    const words = text === undefined ? saved.cmd : [...interpreterOf(text), path, ...saved.cmd];
    await writeFile(join(dir, 'run'), supervisorScript(dir, saved, words));
    return new TaskProcess(dir, saved);
  }

  /** The command is in a file and not among the arguments, in which systemd would expand variables and log them. */
  async launch(): Promise<void> {
    const unit = `trellis-task-${this.#identity.id}-${randomBytes(2).toString('hex')}`;
    const [program, ...flags] =
      process.getuid?.() === 0 && existsSync('/run/systemd/system')
        ? (['systemd-run', '--quiet', '--collect', `--unit=${unit}`] as const)
        : (['setsid', '--fork'] as const);
    const args = [...flags, '/bin/sh', join(this.dir, 'run')];
    const { code, stderr } = await runTool(program, args, {
      timeoutMs: launchMsMax,
      charsMax: 4_096,
    });
    if (code !== 0)
      throw new ClusterError('COMMAND_FAILED', { command: program, reason: stderr.trim() });
  }

  command(): TaskCommand {
    const { cmd, text, timeoutMs } = readState(taskState, { stateDir: this.dir })!;
    return { cmd, text, timeoutMs };
  }

  status(): HostTask {
    // The supervisor writes the exit code before it ends, so the two are read in the opposite order.
    const isAlive = this.isLaunching() || this.pid() !== null;
    const [code, stopped] = this.#words('exit');
    const known = {
      ...this.#identity,
      ...(this.#outputBytes() > outputBytesMax && { isTruncated: true as const }),
    };
    if (code === undefined)
      return { ...known, state: isAlive ? 'running' : 'lost', exitCode: null, endedAt: null };
    const endedMs = Math.max(this.startedMs, statSync(join(this.dir, 'exit')).mtimeMs);
    // A command may also exit with the codes that `timeout` uses.
    const isLate = ['124', '137'].includes(code) && endedMs - this.startedMs > this.#timeoutMs - 50;
    const state = stopped === undefined ? (isLate ? 'timed-out' : 'exited') : 'stopped';
    return {
      ...known,
      state,
      exitCode: state === 'exited' ? Number(code) : null,
      endedAt: isoTime(endedMs),
    };
  }

  isLaunching(): boolean {
    return this.#words('pid').length === 0 && Math.abs(Date.now() - this.startedMs) < launchMsMax;
  }

  /** Returns the process ID of the supervisor, or null if it is not running. */
  pid(): number | null {
    const [pid] = this.#words('pid');
    return pid !== undefined && readIfPresent(`/proc/${pid}/cmdline`).includes(this.dir)
      ? Number(pid)
      : null;
  }

  /** Returns the next complete lines. A line that is longer than a chunk is split. */
  read(offset: number): TaskChunk {
    const task = this.status();
    const length = Math.min(chunkBytes, Math.min(outputBytesMax, this.#outputBytes()) - offset);
    if (length <= 0) return { task, lines: [], offset };
    const bytes = Buffer.alloc(length);
    const file = openSync(join(this.dir, 'output'), 'r');
    try {
      readSync(file, bytes, 0, length, offset);
    } finally {
      closeSync(file);
    }
    let end = 0;
    for (let lines = 0; lines < chunkLinesMax && bytes.includes(newline, end); lines++)
      end = bytes.indexOf(newline, end) + 1;
    if (end === 0 && (length === chunkBytes || task.state !== 'running')) end = length;
    const text = bytes.toString('utf8', 0, end).replace(/\r?\n$/, '');
    return { task, lines: end === 0 ? [] : text.split(/\r?\n/), offset: offset + end };
  }

  output(): string {
    return readIfPresent(join(this.dir, 'output'));
  }

  #outputBytes(): number {
    return statSync(join(this.dir, 'output'), { throwIfNoEntry: false })?.size ?? 0;
  }

  #words(file: string): readonly string[] {
    return readIfPresent(join(this.dir, file)).match(/\S+/g) ?? [];
  }
}

function readIfPresent(path: string): string {
  return unlessGone(() => readFileSync(path, 'utf8'), '');
}

/** Reads the `#!` line as the kernel does, because the directory may be mounted with `noexec`. */
function interpreterOf(script: string): readonly string[] {
  const [, program = '/bin/sh', argument = ''] = /^#![ \t]*(\S+)(.*)/.exec(script) ?? [];
  return argument.trim() === '' ? [program] : [program, argument.trim()];
}

/**
 * `timeout` starts a process group and passes SIGTERM on to it. A process that has left the group can keep the pipe
 * open, so the wait for the last output is limited.
 */
function supervisorScript(dir: string, task: SavedTask, words: readonly string[]): string {
  const variables = [
    'PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin',
    'LANG=C.UTF-8',
    `HOME=${homedir()}`,
    `TRELLIS_TASK=${task.id}`,
    `TRELLIS_HOST=${task.host}`,
  ];
  const limit = ['timeout', '-k', '5', String(task.timeoutMs / 1_000)];
  const command = ['env', '-i', ...variables, ...limit, ...words];
  return `exec </dev/null >/dev/null 2>&1
cd ${shellQuote(dir)} && mkfifo pipe || exit
{ stdbuf -o0 head -c ${outputBytesMax + 1} >output; cat; } <pipe &
reader=$!
(cd / && umask 022 && exec ${command.map(shellQuote).join(' ')}) >pipe 2>&1 &
task=$! stopped= tries=0
trap 'stopped=stopped; kill $task' USR1
echo $$ >pid
while wait $task; code=$?; kill -0 $task; do :; done
trap '' USR1
kill -s KILL -- -$task
while kill -0 $reader && [ $((tries += 1)) -lt 200 ]; do sleep 0.01; done
echo $code $stopped >exit
`;
}
