/** What the tasks plugin offers to other plugins. Both methods reject with CONFLICT on a host that refuses tasks. */
import type { PluginKey } from '../api.ts';
import type { HostTask, TaskCommand } from './answers.ts';

export const tasksKey: PluginKey<Tasks> = 'task-runner';

export interface Tasks {
  /** Starts a task on this host, unless one with this ID exists. */
  start(command: TaskCommand, by: string, id?: string): Promise<HostTask>;
  /** Runs a command like a task, but at low priority and without a record. Runs with the same name never overlap. */
  capture(
    name: string,
    command: TaskCommand,
  ): Promise<Pick<HostTask, 'state' | 'exitCode' | 'isTruncated'> & { readonly output: string }>;
}
