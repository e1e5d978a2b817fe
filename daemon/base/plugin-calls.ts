/** How the core calls a plugin's hook on a timer or for a view, where an error must not spread. */
import type { Problem } from './problem.ts';

export interface HookResult<T> {
  /** If the hook has failed, this is its last result, if it ever had one. */
  readonly value: T | undefined;
  readonly hasFailed: boolean;
}

export interface PluginCalls {
  /** `task` identifies the call within the plugin and names it in messages, such as 'the check no-copy'. */
  call<T>(plugin: string, task: string, run: () => T): HookResult<T>;
  /** Returns one problem for each plugin that has a failing hook or task on this host. */
  problems(): readonly Problem[];
}

/** For a node without a daemon, where errors reach the caller. */
export const directCalls: PluginCalls = {
  call: (_plugin, _task, run) => ({ value: run(), hasFailed: false }),
  problems: () => [],
};
