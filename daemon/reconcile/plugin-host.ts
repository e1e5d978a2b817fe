/**
 * Starts plugins in order and stops them in reverse. If a plugin fails or is slow to start, the node reports
 * it and continues, then adds the plugin once it has started. Failed starts are retried with exponential backoff.
 */
import type { Blobs, Plugin, PluginContext, RunningPlugin } from '../../plugins/api.ts';
import { reasonOf } from '../errors.ts';
import type { Clock, Log, Timer } from '../ports.ts';

/** How long to wait for a plugin to start. It may still finish starting afterward. */
const startLimitMs = 10_000;
const stopLimitMs = 5_000;
const retryMsMin = 5_000;
export const retryMsMax = 300_000;

export interface Started {
  readonly name: string;
  readonly running: RunningPlugin;
}

export interface PluginHostOptions {
  readonly self: PluginContext['self'];
  readonly clock: Clock;
  readonly log: Log;
  readonly blobs: Blobs;
  stateDir(plugin: string): string;
  requestReconcile(plugin: string, reason: string): void;
  publish(topic: string, value: unknown): void;
  /** Passed to each plugin as `PluginContext.once`, where it is documented. */
  readonly once?: PluginContext['once'];
  readonly secrets?: PluginContext['secrets'];
  readonly allowedPaths?: PluginContext['allowedPaths'];
  /** Called when a plugin finishes starting after `start` has already returned. */
  onLateStart(started: Started): void;
}

export class PluginHost {
  readonly #options: PluginHostOptions;
  readonly #started: Started[] = [];
  readonly #retries = new Map<string, Timer>();
  /** Whether `start` has returned. */
  #isUp = false;
  #isOver = false;
  /** Maps the name of each plugin that is not running yet to the reason. */
  readonly disabled = new Map<string, string>();

  constructor(options: PluginHostOptions) {
    this.#options = options;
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
        this.#scheduleRetry(plugin, failures + 1);
        return;
      }
      this.#register({ name, running });
    };
    const beginning = begin();
    try {
      await withTimeout(this.#options.clock, startLimitMs, beginning);
    } catch {
      // Only the timeout can reject here. The plugin keeps starting in the background.
      this.#disable(name, `startup is taking more than ${startLimitMs / 1_000} s`);
    }
  }

  #register(started: Started): void {
    const { name, running } = started;
    const { log } = this.#options;
    if (this.#isOver) {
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

  #scheduleRetry(plugin: Plugin, failures: number): void {
    if (this.#isOver) return;
    const pauseMs = Math.min(retryMsMax, retryMsMin * 2 ** Math.min(failures - 1, 10));
    const timer = this.#options.clock.setTimer(pauseMs, () => {
      void this.#startPlugin(plugin, failures);
    });
    this.#retries.set(plugin.name, timer);
  }

  /** Cancels all retries. A plugin that is still starting is stopped as soon as it has started. */
  #cancelStarts(): void {
    this.#isOver = true;
    for (const timer of this.#retries.values()) timer.cancel();
    this.#retries.clear();
  }

  async stop(): Promise<void> {
    this.#cancelStarts();
    for (const { name, running } of this.#started.toReversed()) {
      try {
        await withTimeout(this.#options.clock, stopLimitMs, running.stop());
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
  async purge(signal: AbortSignal): Promise<readonly string[]> {
    this.#cancelStarts();
    const left = [...this.disabled].map(
      ([name, reason]) => `${name}: the plugin has not started (${reason})`,
    );
    for (const { name, running } of this.#started.toReversed()) {
      try {
        await running.purge(signal);
      } catch (error) {
        left.push(`${name}: ${reasonOf(error)}`);
      }
    }
    return left;
  }

  #context(plugin: string): PluginContext {
    const { self, clock, log, blobs, once, secrets, allowedPaths } = this.#options;
    const tagged =
      (level: 'debug' | 'info' | 'warn' | 'error') =>
      (event: string, values?: Record<string, unknown>) =>
        log[level](event, { ...values, plugin });
    return {
      self,
      clock,
      log: {
        debug: tagged('debug'),
        info: tagged('info'),
        warn: tagged('warn'),
        error: tagged('error'),
      },
      stateDir: this.#options.stateDir(plugin),
      requestReconcile: (reason) => this.#options.requestReconcile(plugin, reason),
      publish: (value) => this.#options.publish(plugin, value),
      blobs,
      allowedPaths,
      ...(once === undefined ? {} : { once }),
      ...(secrets === undefined ? {} : { secrets }),
    };
  }
}

async function withTimeout<T>(clock: Clock, limitMs: number, work: Promise<T>): Promise<T> {
  const late = Promise.withResolvers<never>();
  const timer = clock.setTimer(limitMs, () =>
    late.reject(new Error(`timed out after ${limitMs} ms`)),
  );
  try {
    return await Promise.race([work, late.promise]);
  } finally {
    timer.cancel();
  }
}
