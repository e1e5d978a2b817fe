/**
 * Runs each of this host's plugins in its own reconcile loop, so that a failing or hung plugin does not block the
 * others. Runs are level-triggered, coalesced and never overlap, with a timeout and jittered backoff.
 *
 * A request made during a run triggers another run right after it. Transient failures are retried with increasing
 * delays. Permanent ones, such as an unmanaged container that uses a name Trellis needs, wait for a change or the next
 * periodic run.
 */
import type {
  DesiredView,
  ItemFailure,
  ReconcileOutcome,
  RunningPlugin,
} from '../../../plugins/api.ts';
import type { Config } from '../../base/config.ts';
import type { Clock, Log, Random, Timer } from '../../base/ports.ts';
import { reasonOf } from '../../base/errors.ts';
import type { Started } from './plugin-host.ts';
import { Timers, backoff } from '../../../plugins/timers.ts';

/** The timeout after which a run is aborted and retried. It is long because a run may pull images. */
const runLimitMs = 15 * 60_000;
/**
 * If a resource-heavy plugin takes longer than this to reconcile, its next run is delayed by twice the excess. This
 * limits the load when many containers start at once, since each start makes every host recheck its rules.
 */
const quickMsMax = 150;
const restMsMax = 1_000;
/**
 * How long daemon shutdown waits for an aborted plugin run to finish. A short wait is enough, because services keep
 * running without the daemon.
 */
const stopLimitMs = 5_000;

export interface ReconcilerOptions {
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Log;
  readonly config: Config;
  /** Returns this host's desired state, or null if it is unknown, in which case nothing is changed. */
  view(): DesiredView | null;
  /**
   * Returns a key that identifies the current deployment plan. It is read when a plugin run starts, to track which plan
   * each plugin has applied.
   */
  planKey(): string | null;
  /** Whether a failure is normal on this host, so that it is neither reported nor retried. */
  isExpected?(failure: ItemFailure): boolean;
  /** Called after each run has finished, even if it changed nothing. */
  onOutcome(plugin: string, outcome: ReconcileOutcome): void;
}

export class Reconciler {
  readonly #options: ReconcilerOptions;
  readonly #loops: PluginLoop[];

  constructor(plugins: readonly Started[], options: ReconcilerOptions) {
    this.#options = options;
    this.#loops = plugins.map((one) => this.#createLoop(one));
  }

  /** A periodic run takes along the plugins whose own is near, so that an idle host rarely computes its desired state. */
  #createLoop(plugin: Started): PluginLoop {
    return new PluginLoop(plugin, this.#options, () =>
      this.#request(this.#loops.filter((loop) => loop.name === plugin.name || loop.isNearlyDue())),
    );
  }

  /** Adds a plugin that started after the others. */
  add(plugin: Started): void {
    const loop = this.#createLoop(plugin);
    this.#loops.push(loop);
    loop.request();
  }

  /** Requests a run of all plugins because the desired state may have changed, or only of `plugin` if it asked for one. */
  request(plugin?: string): void {
    this.requestSome((name) => plugin === undefined || name === plugin);
  }

  requestSome(filter: (plugin: string) => boolean): void {
    this.#request(this.#loops.filter(({ name }) => filter(name)));
  }

  #request(loops: readonly PluginLoop[]): void {
    // The runs that start now share one desired state, because computing it costs more than most runs.
    let view: DesiredView | null | undefined;
    const shared = (): DesiredView | null => (view ??= this.#options.view());
    for (const loop of loops) loop.request(shared);
  }

  failures(): readonly (ItemFailure & { readonly plugin: string })[] {
    return this.#loops.flatMap((loop) =>
      loop.failures.map((failure) => ({ ...failure, plugin: loop.name })),
    );
  }

  /** Returns the key of the plan that all plugins last processed, or null if they are on different plans. */
  settledPlan(): string | null {
    const keys = new Set(this.#loops.map((loop) => loop.settledPlan));
    const [first] = keys;
    return keys.size === 1 ? (first ?? null) : null;
  }

  /** Whether any plugin has background work in progress or a transient failure to retry. */
  isBusy(): boolean {
    return this.#loops.some((loop) => loop.isBusy());
  }

  hasRun(): boolean {
    return this.#loops.every((loop) => loop.runs > 0);
  }

  /** Aborts the runs in progress and waits a limited time for them to finish. */
  async stop(): Promise<void> {
    await Promise.all(this.#loops.map((loop) => loop.stop()));
  }
}

export function withReconcile(
  running: RunningPlugin,
  reconcile: RunningPlugin['reconcile'],
): RunningPlugin {
  return {
    isHeavy: running.isHeavy === true,
    reconcile,
    stop: () => running.stop(),
    purge: (signal) => running.purge(signal),
  };
}

type ViewSource = ReconcilerOptions['view'];

class PluginLoop {
  readonly name: string;
  readonly #running: RunningPlugin;
  readonly #options: ReconcilerOptions;
  failures: readonly ItemFailure[] = [];
  runs = 0;
  settledPlan: string | null = null;
  #isDue = false;
  #hasPending = false;
  #isStopped = false;
  #current: Promise<void> | null = null;
  #abort = new AbortController();
  #timer: Timer | null = null;
  #attempt = 0;
  #restUntilMs = 0;
  #periodicAtMs = Infinity;
  readonly #onPeriod: () => void;

  constructor({ name, running }: Started, options: ReconcilerOptions, onPeriod: () => void) {
    this.#onPeriod = onPeriod;
    this.name = name;
    this.#running = running;
    this.#options = options;
  }

  isNearlyDue(): boolean {
    const { clock, config } = this.#options;
    return this.#periodicAtMs - clock.monotonicMs() <= config.reconcileIntervalMs / 2;
  }

  /** `view` provides the desired state if the run starts at once. */
  request(view?: ViewSource): void {
    this.#isDue = true;
    this.#periodicAtMs = Infinity;
    this.#pump(view);
  }

  /**
   * Whether the plugin has background work or a failure to retry. A run in progress does not count: it finishes
   * quickly, and publishing that state would trigger a reevaluation on every host.
   */
  isBusy(): boolean {
    return this.#hasPending || this.failures.some((failure) => failure.isTransient);
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    this.#timer?.cancel();
    this.#abort.abort();
    if (this.#current === null) return;
    const { clock, log } = this.#options;
    const first = await new Timers(clock).within(stopLimitMs, this.#current, () => 'late');
    if (first === 'late') log.warn('reconcile.does-not-end', { plugin: this.name });
  }

  #pump(view: ViewSource = () => this.#options.view()): void {
    if (this.#current !== null || !this.#isDue || this.#isStopped) return;
    this.#timer?.cancel();
    const { clock } = this.#options;
    const restMs = this.#restUntilMs - clock.monotonicMs();
    if (restMs > 0) {
      this.#timer = clock.setTimer(restMs, () => this.#pump());
      return;
    }
    this.#isDue = false;
    this.#current = this.#run(view);
  }

  async #run(view: ViewSource): Promise<void> {
    const { clock } = this.#options;
    const planKey = this.#options.planKey();
    const beganMs = clock.monotonicMs();
    const outcome = await this.#reconcile(view());
    const endedMs = clock.monotonicMs();
    if (this.#running.isHeavy === true)
      this.#restUntilMs = endedMs + Math.min(restMsMax, 2 * (endedMs - beganMs - quickMsMax));
    this.runs++;
    this.settledPlan = planKey;
    this.failures = outcome.failures;
    this.#hasPending = (outcome.pending?.length ?? 0) > 0;
    this.#attempt = outcome.failures.some((failure) => failure.isTransient) ? this.#attempt + 1 : 0;
    // Mark the run as finished before reporting its outcome, because the listener checks whether this plugin is still
    // busy.
    this.#current = null;
    // A run that was aborted by daemon shutdown is not a failure.
    this.#options.onOutcome(this.name, this.#isStopped ? { ...outcome, failures: [] } : outcome);
    if (this.#current !== null) return;
    this.#scheduleNext();
    this.#pump();
  }

  async #reconcile(view: DesiredView | null): Promise<ReconcileOutcome> {
    if (view === null) return { changes: [], failures: [] };
    this.#abort = new AbortController();
    const limit = this.#options.clock.setTimer(runLimitMs, () => this.#abort.abort());
    try {
      const outcome = await this.#running.reconcile(view, this.#abort.signal);
      const failures = outcome.failures.filter((one) => !this.#options.isExpected?.(one));
      return { ...outcome, failures };
    } catch (error) {
      const message = reasonOf(error);
      this.#options.log.error('reconcile.threw', { plugin: this.name, error: message });
      return {
        changes: [],
        failures: [{ item: this.name, code: 'PLUGIN_FAILED', message, isTransient: true }],
      };
    } finally {
      limit.cancel();
    }
  }

  #scheduleNext(): void {
    if (this.#isStopped || this.#isDue) return;
    const { config, random, clock } = this.#options;
    if (this.#attempt === 0) {
      this.#periodicAtMs = clock.monotonicMs() + config.reconcileIntervalMs;
      this.#timer = clock.setTimer(config.reconcileIntervalMs, this.#onPeriod);
      return;
    }
    const { reconcileBackoffMsMin, reconcileBackoffMsMax } = config;
    const backoffMs = backoff(this.#attempt, reconcileBackoffMsMin, reconcileBackoffMsMax);
    this.#timer = clock.setTimer(backoffMs * (0.75 + 0.5 * random.next()), () => this.request());
  }
}
