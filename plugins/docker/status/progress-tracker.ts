/**
 * Tracks the progress of instances that have no up-to-date running container: what is being done for each, and how long
 * it has been failing. A task may keep running for minutes after the instance's configuration changes, so its result is
 * tied to the configuration that it started with.
 */
import type { DesiredInstance, PluginContext } from '../../api.ts';
import type { Reason } from '../../../crdt/reason.ts';
import type { WaitCode } from '../../../crdt/facts/instance-reason.ts';

export interface InstanceProgress {
  readonly state: 'waiting' | 'pulling' | 'failed';
  readonly reason?: Reason;
  /** How far the pull is. */
  readonly progress?: string;
  /** The engine's original message, if `reason` rephrases it. */
  readonly said?: string;
}

interface Known {
  readonly progress: InstanceProgress;
  /** The hash of the configuration that this progress refers to, or undefined if the instance is not desired. */
  readonly spec: string | undefined;
}

type Described = Pick<DesiredInstance, 'instance' | 'spec'>;

export class ProgressTracker {
  readonly #clock: Pick<PluginContext['clock'], 'monotonicMs'>;
  readonly #onChange: () => void;
  readonly #known = new Map<string, Known>();
  readonly #failingSinceMs = new Map<string, number>();
  /** The configuration hash of the last attempt to create each instance's container. */
  readonly #tried = new Map<string, string>();
  /** The configuration hash that each instance's current or most recent task is working with. */
  readonly #taken = new Map<string, string>();
  #wanted: ReadonlyMap<string, string> = new Map();

  constructor(clock: Pick<PluginContext['clock'], 'monotonicMs'>, onChange: () => void) {
    this.#clock = clock;
    this.#onChange = onChange;
  }

  /** Sets the complete list of desired instances. */
  follow(instances: readonly Described[]): void {
    this.#wanted = new Map(instances.map(({ instance, spec }) => [instance, spec]));
    for (const instance of this.#taken.keys())
      if (!this.#wanted.has(instance)) this.#taken.delete(instance);
  }

  isWanted({ instance, spec }: Described): boolean {
    return this.#wanted.get(instance) === spec;
  }

  take(instance: string, spec: string): void {
    if (this.#taken.get(instance) === spec) return;
    this.#taken.set(instance, spec);
    this.#known.delete(instance);
    this.#failingSinceMs.delete(instance);
  }

  /** Returns the instance's progress, or null if none is known for its current configuration. */
  of(instance: string): InstanceProgress | null {
    const known = this.#known.get(instance);
    if (known === undefined) return null;
    const wanted = this.#wanted.get(instance);
    return wanted === undefined || known.spec === wanted ? known.progress : null;
  }

  /** Returns how long creating or starting the instance has been failing across all attempts, or 0 if it is not failing. */
  failingMs(instance: string): number {
    const sinceMs = this.of(instance) === null ? undefined : this.#failingSinceMs.get(instance);
    return sinceMs === undefined ? 0 : this.#clock.monotonicMs() - sinceMs;
  }

  /**
   * Returns why the instance could not be created or started, without the leading error code. Null if it is not
   * failing.
   */
  faultOf(instance: string): string | null {
    const { state, reason } = this.of(instance) ?? {};
    return state === 'failed' ? (reason?.text ?? '') : null;
  }

  /**
   * Records a new attempt to create the instance's container. Returns true if the previous attempt with the same
   * configuration failed.
   */
  isTriedAgain({ instance, spec }: Described): boolean {
    const isAgain = this.faultOf(instance) !== null && this.#tried.get(instance) === spec;
    this.#tried.set(instance, spec);
    return isAgain;
  }

  /** Sets an instance's progress. Null means that there is nothing to report. */
  settle(instance: string, progress: InstanceProgress | null): void {
    if (progress === null) this.#failingSinceMs.delete(instance);
    else if (progress.state === 'failed' && !this.#failingSinceMs.has(instance))
      this.#failingSinceMs.set(instance, this.#clock.monotonicMs());
    if (progress === null) this.#known.delete(instance);
    else this.#known.set(instance, { progress, spec: this.#taken.get(instance) });
    this.#onChange();
  }

  wait(instance: string, reason: Reason<WaitCode>): void {
    this.settle(instance, { state: 'waiting', reason });
  }

  /** Discards the progress and earlier failures of instances that are now in their desired state. */
  keepOnly(concerned: ReadonlySet<string>): void {
    for (const known of [this.#known, this.#failingSinceMs, this.#tried])
      for (const instance of known.keys()) if (!concerned.has(instance)) known.delete(instance);
  }
}
