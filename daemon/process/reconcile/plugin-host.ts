/**
 * Starts plugins in order and stops them in reverse. If a plugin fails or is slow to start, the node reports
 * it and continues, then adds the plugin once it has started. Failed starts are retried with exponential backoff.
 */
import type { Plugin, PluginContext, RunningPlugin } from '../../../plugins/api.ts';
import { reasonOf } from '../../base/errors.ts';
import type { Clock } from '../../base/ports.ts';
import { backoff, Timers } from '../../../plugins/timers.ts';

/** How long to wait for a plugin to start. It may still finish starting afterward. */
const startLimitMs = 10_000;
const stopLimitMs = 5_000;
const retryMsMin = 5_000;
export const retryMsMax = 300_000;

export interface Started {
  readonly name: string;
  readonly running: RunningPlugin;
}

export interface PluginHostOptions extends Omit<
  PluginContext,
  'stateDir' | 'requestReconcile' | 'timers'
> {
  readonly clock: Clock;
  timersOf(plugin: string): Timers;
  stateDir(plugin: string): string;
  requestReconcile(plugin: string, reason: string): void;
  /** Called when a plugin finishes starting after `start` has already returned. */
  onLateStart(started: Started): void;
}

export class PluginHost {
  readonly #options: PluginHostOptions;
  readonly #started: Started[] = [];
  /** Stopping these cancels all retries. A plugin that is still starting is stopped as soon as it has started. */
  readonly #timers: Timers;
  readonly #pluginTimers = new Map<string, Timers>();
  /** Whether `start` has returned. */
  #isUp = false;
  /** Maps the name of each plugin that is not running yet to the reason. */
  readonly disabled = new Map<string, string>();

  constructor(options: PluginHostOptions) {
    this.#options = options;
    this.#timers = new Timers(options.clock);
  }

  async start(plugins: readonly Plugin[]): Promise<readonly Started[]> {
    for (const plugin of plugins) await this.#startPlugin(plugin, 0);
    this.#isUp = true;
    return [...this.#started];
  }

  /** Starts one plugin. Resolves when it has started, failed or timed out, and never rejects. */
  async #startPlugin(plugin: Plugin, failures: number): Promise<void> {
    const { name } = plugin;
    const begin = async (): Promise<void> => {
      let running: RunningPlugin;
      try {
        running = await plugin.start(this.#context(name));
      } catch (error) {
        this.#disable(name, reasonOf(error));
        this.#pluginTimers.get(name)?.stop();
        const retry = (): void => void this.#startPlugin(plugin, failures + 1);
        this.#timers.after(backoff(failures + 1, retryMsMin, retryMsMax), retry);
        return;
      }
      this.#register({ name, running });
    };
    // After the limit, the plugin keeps starting in the background.
    await this.#timers.within(startLimitMs, begin(), () =>
      this.#disable(name, `startup is taking more than ${startLimitMs / 1_000} s`),
    );
  }

  #register(started: Started): void {
    const { name, running } = started;
    const { log } = this.#options;
    if (this.#timers.stopped.aborted) {
      this.#pluginTimers.get(name)?.stop();
      running.stop().catch((error: unknown) => {
        log.debug('plugin.late-stop-failed', { plugin: name, error: String(error) });
      });
      return;
    }
    this.disabled.delete(name);
    this.#started.push(started);
    if (!this.#isUp) return;
    log.info('plugin.started-late', { plugin: name });
    this.#options.onLateStart(started);
  }

  #disable(plugin: string, reason: string): void {
    this.disabled.set(plugin, reason);
    this.#options.log.error('plugin.disabled', { plugin, reason });
  }

  async stop(): Promise<void> {
    this.#timers.stop();
    for (const { name, running } of this.#started.toReversed()) {
      this.#pluginTimers.get(name)?.stop();
      try {
        await this.#timers.within(stopLimitMs, running.stop(), () => {
          throw new Error(`timed out after ${stopLimitMs} ms`);
        });
      } catch (error) {
        this.#options.log.warn('plugin.stop-failed', { plugin: name, error: String(error) });
      }
    }
    this.#started.length = 0;
  }

  /**
   * Removes everything that the plugins manage on this host, in reverse start order. Returns a message for each plugin
   * whose cleanup failed or that never started.
   */
  async purge(
    signal: AbortSignal,
    isExpected?: (error: unknown) => boolean,
  ): Promise<readonly string[]> {
    this.#timers.stop();
    const left = [...this.disabled].map(
      ([name, reason]) => `${name}: the plugin has not started (${reason})`,
    );
    for (const { name, running } of this.#started.toReversed()) {
      this.#pluginTimers.get(name)?.stop();
      try {
        await running.purge(signal);
      } catch (error) {
        if (isExpected?.(error) !== true) left.push(`${name}: ${reasonOf(error)}`);
      }
    }
    return left;
  }

  #context(plugin: string): PluginContext {
    const { log } = this.#options;
    const timers = this.#options.timersOf(plugin);
    this.#pluginTimers.set(plugin, timers);
    const tagged =
      (level: 'debug' | 'info' | 'warn' | 'error') =>
      (event: string, values?: Record<string, unknown>) =>
        log[level](event, { ...values, plugin });
    return {
      ...this.#options,
      log: {
        debug: tagged('debug'),
        info: tagged('info'),
        warn: tagged('warn'),
        error: tagged('error'),
      },
      stateDir: this.#options.stateDir(plugin),
      requestReconcile: (reason) => this.#options.requestReconcile(plugin, reason),
      timers,
    };
  }
}
