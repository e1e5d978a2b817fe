/** Keeps the tasks of this host: starts each at most once, copies its output to the log, and deletes old ones. */
import { z } from 'zod';
import { randomBytes } from 'node:crypto';
import { existsSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { ClusterError, reasonOf, refuse } from '../../daemon/base/errors.ts';
import type { PluginKey, StatePlace } from '../api.ts';
import type { Logs } from '../logs/service.ts';
import type { HostTask, TaskChunk, TaskCommand } from './answers.ts';
import { TaskProcess, type SavedTask } from './process.ts';
import { tasksKey, type Tasks } from './service.ts';
import { defineState, readState } from '../../daemon/system/state.ts';
import type { Timers } from '../timers.ts';
import { oneAtATime } from '../../daemon/base/one-at-a-time.ts';
import { sendSignal } from '../../daemon/base/system-calls.ts';
import type { Log } from '../../daemon/base/ports.ts';

export const runnerKey = tasksKey as PluginKey<TaskRunner>;
/** The log source with a `HostTask` in JSON for each start and end. */
export const statusSource = 'task/status';

const runningMax = 8;
const keptMax = 100;
const allLogged = -1;
/** How many bytes of a task's output are in the log. */
const loggedState = defineState({
  name: 'logged',
  shape: z.int(),
  empty: 0,
  ifDamaged: 'recompute',
});

export interface RunnerOptions extends StatePlace {
  readonly runDir: string;
  readonly log: Log;
  readonly timers: Timers;
  hostName(): string;
  logs(): Pick<Logs, 'append'> | null;
  /** Returns why this host runs no commands, or null. */
  refusal(): { readonly reason: string; readonly todo: string } | null;
}

export function newTaskId(): string {
  return randomBytes(4).toString('hex');
}

export class TaskRunner implements Tasks {
  readonly #options: RunnerOptions;
  readonly #tasks = new Map<string, TaskProcess>();
  /** The directories of the tasks whose records are damaged, by ID. */
  readonly #damaged = new Map<string, string>();
  readonly #inTurn = oneAtATime();

  constructor(options: RunnerOptions) {
    this.#options = options;
  }

  load(): void {
    for (const root of [this.#options.stateDir, this.#options.runDir].filter(existsSync))
      for (const id of readdirSync(root)) {
        try {
          this.#open(id, join(root, id));
        } catch (error) {
          this.#damaged.set(id, join(root, id));
          const loss = 'the task is no longer listed, and may still be running';
          this.#options.reportDamage?.(join(root, id), loss);
          this.#options.log.warn('task.not-loaded', { id, reason: reasonOf(error) });
        }
      }
  }

  #open(id: string, dir: string): void {
    const task = TaskProcess.open(dir);
    if (task !== null && !this.#tasks.has(id)) this.#track(id, task);
  }

  purge(): void {
    for (const task of this.#tasks.values()) signalStop(task);
    for (const root of [this.#options.stateDir, this.#options.runDir]) remove(root);
  }

  list(id?: string): readonly HostTask[] {
    return [...this.#tasks].flatMap(([key, task]) => (key === (id ?? key) ? task.status() : []));
  }

  get(id: string): TaskProcess {
    const task = this.#tasks.get(id);
    if (task !== undefined) return task;
    throw new ClusterError('NOT_FOUND', { kind: 'task', name: id, list: 'trellis task ls' });
  }

  start(command: TaskCommand, by: string, id = newTaskId()): Promise<HostTask> {
    return this.#inTurn(async () => {
      if (this.#damaged.has(id)) this.#open(id, this.#damaged.get(id)!);
      if (!this.#tasks.has(id)) await this.#startNew(this.#record(command, by, id));
      const task = this.get(id);
      const { cmd, text } = task.command();
      if (JSON.stringify([cmd, text]) === JSON.stringify([command.cmd, command.text]))
        return task.status();
      refuse(`task ${id} ran a different command`, 'choose another ID');
    });
  }

  async capture(name: string, command: TaskCommand): ReturnType<Tasks['capture']> {
    const dir = join(this.#options.runDir, 'captured', name);
    const previous = TaskProcess.open(dir);
    if (previous !== null) await this.#stop(previous);
    remove(dir);
    const cmd = ['nice', '-n', '10', '--', ...command.cmd];
    const task = await TaskProcess.create(dir, this.#record({ ...command, cmd }, '', name));
    await task.launch();
    await this.#until(() => task.status().state !== 'running', command.timeoutMs + 10_000);
    const result = { ...task.status(), output: task.output() };
    if (result.state !== 'running') remove(dir);
    return result;
  }

  /** Waits up to `waitMs` for more output or the end of the task. */
  async read(id: string, offset: number, waitMs: number): Promise<TaskChunk> {
    const task = this.get(id);
    let chunk!: TaskChunk;
    await this.#until(() => {
      chunk = task.read(offset);
      return chunk.lines.length > 0 || chunk.task.state !== 'running';
    }, waitMs);
    return chunk;
  }

  async stop(id: string): Promise<HostTask> {
    await this.#stop(this.get(id));
    return this.get(id).status();
  }

  async #stop(task: TaskProcess): Promise<void> {
    await this.#until(() => !task.isLaunching(), 5_000);
    signalStop(task);
    if (await this.#until(() => task.status().state !== 'running', 10_000)) return;
    refuse('the command is still running after SIGKILL', 'check the host for a hung disk or mount');
  }

  #record(command: TaskCommand, by: string, id: string): SavedTask {
    const refusal = this.#options.refusal();
    if (refusal !== null) throw new ClusterError('CONFLICT', refusal);
    return { ...command, id, by, host: this.#options.hostName(), startedMs: Date.now() };
  }

  async #startNew(saved: SavedTask): Promise<void> {
    const { stateDir, runDir, log } = this.#options;
    const ended = [...this.#tasks].filter(([, task]) => task.status().state !== 'running');
    if (this.#tasks.size - ended.length >= runningMax)
      throw new ClusterError('BUSY', { what: 'tasks', max: runningMax });
    const task = await TaskProcess.create(join(stateDir, saved.id), saved).catch(
      (error: unknown) => {
        // A full or read-only disk is a common reason to run a task.
        log.warn('task.kept-in-memory', { reason: reasonOf(error) });
        return TaskProcess.create(join(runDir, saved.id), saved);
      },
    );
    this.#append(statusSource, JSON.stringify(task.status()));
    this.#track(saved.id, task);
    await task.launch();
    if (!task.dir.startsWith(stateDir)) return;
    ended.sort(([, a], [, b]) => b.startedMs - a.startedMs);
    for (const [id, old] of ended.slice(keptMax - 1)) {
      this.#tasks.delete(id);
      remove(old.dir);
    }
  }

  #track(id: string, task: TaskProcess): void {
    this.#tasks.set(id, task);
    this.#copyToLog(id, task).catch((error: unknown) => {
      if (!this.#options.timers.stopped.aborted)
        this.#options.log.warn('task.not-logged', { id, reason: reasonOf(error) });
    });
  }

  /** One chunk a second stays within the log's rate limit. */
  async #copyToLog(id: string, process: TaskProcess): Promise<void> {
    const { timers } = this.#options;
    const path = join(process.dir, loggedState.name);
    for (let logged = readState(loggedState, { stateDir: process.dir }); logged !== allLogged;) {
      await timers.sleep(1_000, timers.stopped);
      const { task, lines, offset } = process.read(logged);
      for (const line of lines) this.#append(`task/${id}`, line);
      const isDone = task.state !== 'running' && process.read(offset).lines.length === 0;
      if (isDone) this.#append(statusSource, JSON.stringify(task));
      logged = isDone ? allLogged : offset;
      if (isDone || lines.length > 0) writeFileSync(path, String(logged));
    }
  }

  #append(source: string, text: string): void {
    this.#options.logs()?.append('system', { source, text });
  }

  async #until(isMet: () => boolean, limitMs: number): Promise<boolean> {
    const { timers } = this.#options;
    const poll = (everyMs: number, timeoutMs: number) =>
      timers.poll({ everyMs, timeoutMs, signal: timers.stopped }, isMet);
    // Most commands end quickly.
    return (await poll(20, Math.min(limitMs, 500))) ?? (await poll(200, limitMs - 500)) ?? false;
  }
}

function signalStop(task: TaskProcess): void {
  sendSignal(task.pid(), 'SIGUSR1');
}

function remove(dir: string): void {
  rmSync(dir, { recursive: true, force: true, maxRetries: 2 });
}
