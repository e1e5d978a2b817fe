/**
 * Keeps the errors of plugins from ending the daemon. All hosts have the same configuration and facts, so an input
 * that a plugin cannot handle would otherwise end every daemon at once, and again at each start.
 */
import type { PluginError } from '../../../plugins/api.ts';
import { isCode } from '../../base/system-calls.ts';
import { Timers } from '../../../plugins/timers.ts';
import { reasonOf } from '../../base/errors.ts';
import type { HookResult, PluginCalls } from '../../base/plugin-calls.ts';
import type { Clock, Log } from '../../base/ports.ts';
import { logLocation } from './log-location.ts';
import { problemOf, type Problem, type Symptom } from '../../base/problem.ts';

const reasonCharsMax = 200;

interface Failure {
  readonly plugin: string;
  readonly task: string;
  readonly error: unknown;
}

interface Hook {
  /** The call that has not succeeded yet, or null. */
  pending: (() => unknown) | null;
  value: unknown;
  readonly timers: Timers;
}

export class PluginErrors implements PluginCalls {
  readonly #clock: Clock;
  readonly #log: Pick<Log, 'error'>;
  readonly #failures = new Map<object, Failure>();
  readonly #hooks = new Map<string, Hook>();

  constructor(clock: Clock, log: Pick<Log, 'error'>) {
    this.#clock = clock;
    this.#log = log;
  }

  /** Returns new timers whose failing tasks are reported here and retried. */
  timersOf(plugin: string, task = 'a background task'): Timers {
    return new Timers(this.#clock, {
      report: (key, error) => this.#report(key, { plugin, task, error }),
      clear: (key) => this.#failures.delete(key),
    });
  }

  /** While a hook is failing, only its retries run it, with the input of the latest call. */
  call<T>(plugin: string, task: string, run: () => T): HookResult<T> {
    const key = `${plugin} ${task}`;
    const hook = this.#hooks.get(key) ?? {
      pending: null,
      value: undefined,
      timers: this.timersOf(plugin, task),
    };
    this.#hooks.set(key, hook);
    const isFailing = hook.pending !== null;
    hook.pending = run;
    if (!isFailing)
      hook.timers.run(() => {
        hook.value = hook.pending?.();
        hook.pending = null;
      });
    return { value: hook.value as T | undefined, hasFailed: hook.pending !== null };
  }

  stop(): void {
    for (const { timers } of this.#hooks.values()) timers.stop();
  }

  problems(): readonly Problem[] {
    const bugs = this.#failures.values().filter(({ error }) => !isDamage(error));
    return [...Map.groupBy(bugs, ({ plugin }) => plugin)].map(([plugin, own]) => {
      const { task, error } = own[0]!;
      const more = own.length > 1 ? ` (and ${own.length - 1} more)` : '';
      return problemOf('plugin-error', {
        subject: plugin,
        text: `plugin ${plugin} failed in ${task}${more}, so its work and its reports may be out of date: ${reasonOf(error).slice(0, reasonCharsMax)}`,
        todo: `Trellis keeps retrying; if this began with a change, undo that change; report the bug with the \`plugin.error\` entry from ${logLocation}`,
      });
    });
  }

  /** Describes the damaged state files that block a task. They are no bugs, and have their own remedy. */
  blockedFiles(): readonly Symptom[] {
    return [...this.#failures.values()].flatMap(({ error }) => {
      if (!isDamage(error)) return [];
      const { name, reason, todo } = (error as PluginError).details;
      return { subject: String(name), text: String(reason), todo: String(todo) };
    });
  }

  #report(key: object, failure: Failure): void {
    const { plugin, task, error } = failure;
    const reason = reasonOf(error);
    const isKnown = this.#failures
      .values()
      .some((one) => one.plugin === plugin && reasonOf(one.error) === reason);
    this.#failures.set(key, failure);
    if (isKnown || isDamage(error)) return;
    const stack = error instanceof Error ? error.stack : undefined;
    this.#log.error('plugin.error', { plugin, task, reason, stack });
  }
}

function isDamage(error: unknown): boolean {
  return isCode(error, 'STATE_DAMAGED');
}
