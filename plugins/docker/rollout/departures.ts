/**
 * Drains instances that are permanently leaving this host while other instances take over. All hosts are told to send
 * them no new traffic, and each is stopped when its last connection closes. See `DesiredView.leaving`.
 * Replaced containers drain in the same way, and a restarted daemon resumes with those that it finds.
 */
import type { DesiredView } from '../../api.ts';
import { type Observed, containerNamed } from '../containers/diff.ts';
import { reasonOf } from '../engine/errors.ts';
import { containerNameOf, label } from '../labels.ts';
import type { ReconcilerParts } from '../containers/reconciler-parts.ts';
import { nameOf } from '../engine/calls.ts';
import { updateDefaults } from '../../../crdt/kinds/update.ts';

/** The minimum drain time, which lets other hosts learn that the instance is draining and stop sending it traffic. */
const drainMsMin = 2_000;
const rulesMsMax = 5_000;
const replacedLimits = { leastMs: drainMsMin, rulesMsMax: 60_000 };
const retryMs = 10_000;

type Parts = Pick<ReconcilerParts, 'context' | 'lifecycle' | 'traffic' | 'onChange'>;

interface Departure {
  readonly abort: AbortController;
  readonly container: string;
  /** True once the process has been told to stop, after which the drain cannot be canceled. */
  isEnding: boolean;
}

export class Departures {
  readonly #parts: Parts;
  /** The drains in progress, by instance name. */
  readonly #leaving = new Map<string, Departure>();
  #wanted: ReadonlyMap<string, number> = new Map();
  /** The IDs of the replaced containers that are draining. */
  readonly #replaced = new Set<string>();

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  isLeaving(instance: string): boolean {
    return this.#leaving.has(instance);
  }

  /** Returns the names of containers that are being stopped and removed after draining. Other code must not touch them. */
  ending(): readonly string[] {
    return [...this.#leaving.values()].flatMap((one) => (one.isEnding ? one.container : []));
  }

  /**
   * Starts draining the instances in `leaving`, and cancels all other drains. If a draining instance should run here
   * again, its container is kept, or recreated if it is already being stopped.
   */
  follow({ leaving = [], isEarly }: DesiredView, containers: readonly Observed[]): void {
    const wanted = new Map(leaving.map((one) => [one.instance, one.drainMs]));
    this.#wanted = wanted;
    for (const [instance, departure] of this.#leaving) {
      if (wanted.has(instance) || departure.isEnding) continue;
      departure.abort.abort();
      this.#leaving.delete(instance);
    }
    if (isEarly === true) return;
    for (const [instance, drainMs] of wanted) {
      const name = containerNameOf(this.#parts.context.self, instance);
      const container = containerNamed(containers, name);
      if (container !== null && !this.#leaving.has(instance))
        this.#parts.context.timers.once(() => this.#leave(instance, container, drainMs));
    }
  }

  /** Drains and removes the container. Never rejects; after a failure, the next reconcile starts over. */
  async #leave(instance: string, container: Observed, drainMs: number): Promise<void> {
    const { context, lifecycle, traffic } = this.#parts;
    const name = containerNameOf(context.self, instance);
    const departure = { abort: new AbortController(), container: name, isEnding: false };
    const signal = AbortSignal.any([departure.abort.signal, context.timers.stopped]);
    const forget = (): void => {
      if (this.#leaving.get(instance) === departure) this.#leaving.delete(instance);
    };
    this.#leaving.set(instance, departure);
    this.#parts.onChange();
    try {
      await traffic.isGone(container, { leastMs: drainMsMin, rulesMsMax, drainMs }, signal);
      signal.throwIfAborted();
      departure.isEnding = true;
      await lifecycle.retire(instance, container).finally(() => (departure.isEnding = false));
      context.log.info('docker.left', { instance });
      // After the container has stopped, keep reporting the instance as draining until all hosts have seen that status,
      // so that none of them sends it traffic again.
      if (!this.#wanted.has(instance)) forget();
      context.requestReconcile(`${instance} finished draining`);
    } catch (error) {
      if (signal.aborted) return forget();
      context.log.warn('docker.not-left', { instance, reason: reasonOf(error) });
      await context.timers.pause(retryMs, signal);
      forget();
      const reason = `retrying the drain of ${instance}`;
      if (!signal.aborted) context.timers.after(0, () => context.requestReconcile(reason));
    }
  }

  /** Drains and removes a replaced container, unless that has begun. Never rejects; a delayed reconcile retries. */
  async drainReplaced(container: Observed, { instances }: DesiredView): Promise<void> {
    if (this.#replaced.has(container.id)) return;
    this.#replaced.add(container.id);
    const { context, lifecycle, traffic } = this.#parts;
    const { stopped } = context.timers;
    const name = nameOf(container);
    const own = instances.find(({ instance }) => instance === container.labels[label.instance]);
    const drainMs = own?.replacement?.drainMs ?? updateDefaults.drainMs;
    try {
      if (container.state === 'running')
        await traffic.isGone(container, { ...replacedLimits, drainMs }, stopped);
      stopped.throwIfAborted();
      await lifecycle.retire(container.labels[label.instance] ?? '', container);
      context.log.debug('docker.replaced-ended', { container: name });
    } catch (error) {
      if (stopped.aborted) return;
      context.log.warn('docker.replaced-not-ended', { container: name, reason: reasonOf(error) });
      await context.timers.pause(retryMs, stopped);
      context.timers.after(0, () => context.requestReconcile(`retrying the drain of ${name}`));
    } finally {
      this.#replaced.delete(container.id);
    }
  }
}
