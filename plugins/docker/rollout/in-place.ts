/**
 * Replaces a container when the old and new one cannot run side by side. If other instances can take the traffic, the
 * old container is drained first. The new one then takes its place, and is monitored until it is ready or has failed.
 */
import { PluginError, type DesiredInstance, type DesiredView } from '../../api.ts';
import { type Observed, containerNamed } from '../containers/diff.ts';
import { reasonOf } from '../engine/errors.ts';
import { label, addressIn } from '../labels.ts';
import { runTrial } from './trial.ts';
import type { ReconcilerParts } from '../containers/reconciler-parts.ts';

/** The minimum drain time, which lets other hosts learn that the instance is about to stop. */
const leastMs = 2_000;
const rulesMsMax = 10_000;

export class InPlaceReplacement {
  readonly #parts: ReconcilerParts;
  readonly #leaving = new Set<string>();
  readonly #watched = new Set<string>();
  /** Instances whose new container has not been seen ready yet. */
  readonly #starting = new Set<string>();

  constructor(parts: ReconcilerParts) {
    this.#parts = parts;
  }

  /** Whether the instance is draining, so that its traffic should go to other instances. */
  isLeaving(instance: string): boolean {
    return this.#leaving.has(instance);
  }

  /** Whether a new container has replaced the old one but is not ready yet. */
  isStarting(instance: string): boolean {
    return this.#starting.has(instance);
  }

  /** Whether a new container has replaced the old one, but `watch` has not started monitoring its readiness yet. */
  isUnwatched(instance: string): boolean {
    return this.#starting.has(instance) && !this.#watched.has(instance);
  }

  /**
   * Stops and removes an instance's old container. Returns false if the container is kept because it is desired again.
   * Rejects if an engine call fails.
   */
  async removeOld(instance: DesiredInstance, old: Observed, view: DesiredView): Promise<boolean> {
    const { lifecycle, tracker, trials, onChange } = this.#parts;
    const { replacement, instance: name } = instance;
    if (replacement === undefined) {
      await lifecycle.retire(name, old, instance.stopGraceMs);
      return true;
    }
    try {
      const isServing = old.state === 'running' && !trials.isOfRefused(old.labels);
      if (isServing && hasOthers(instance, old, view)) await this.#drain(instance, old);
      if (!tracker.isWanted(instance)) return false;
      if (replacement.mayBegin || replacement.isUnproven === true) await this.#startTrial(instance);
      await lifecycle.retire(name, old, instance.stopGraceMs);
      return true;
    } finally {
      // Stop reporting the instance as draining only now, so that it receives no traffic until its container has been
      // removed or is known to stay.
      if (this.#leaving.delete(name)) onChange();
    }
  }

  /**
   * Call this before creating a container for an instance that has none. If its version has not become ready on any
   * host yet, the container is monitored for readiness like a replacement.
   */
  async fillGap(instance: DesiredInstance): Promise<void> {
    if (instance.replacement?.isUnproven !== true || this.#parts.trials.isRefused(instance)) return;
    await this.#startTrial(instance);
  }

  /**
   * Records that the instance's new container must be monitored for readiness. Does nothing if the container cannot run
   * here because this host does not hold its lease.
   */
  async #startTrial(instance: DesiredInstance): Promise<void> {
    if (!this.#parts.gates.allows(instance)) return;
    await this.#parts.trials.begin(instance);
    this.#starting.add(instance.instance);
  }

  /**
   * Call this when an action on an instance fails. If the image's executable is missing, the new version is marked as
   * failed immediately, because a retry would not help.
   */
  async failed(instance: DesiredInstance, error: unknown): Promise<void> {
    const { trials } = this.#parts;
    const isItsFault = error instanceof PluginError && error.code === 'PROGRAM_FAULT';
    if (isItsFault && trials.isOn(instance)) await trials.refuse(instance, error.message);
  }

  async #drain({ instance, replacement }: DesiredInstance, old: Observed): Promise<void> {
    const { tracker, traffic, onChange } = this.#parts;
    this.#leaving.add(instance);
    tracker.wait(instance, {
      code: 'rollout',
      text: 'is waiting for the old container to drain',
    });
    onChange();
    const limits = { leastMs, rulesMsMax, drainMs: replacement?.drainMs ?? 0 };
    await traffic.isGone(old, limits, this.#parts.context.timers.stopped);
  }

  /**
   * Starts monitoring the new containers that still have to prove that they become ready, unless they are already
   * monitored.
   */
  watch(instances: readonly DesiredInstance[], containers: readonly Observed[]): void {
    for (const instance of this.#starting)
      if (!instances.some((one) => one.instance === instance && this.#parts.trials.isOn(one)))
        this.#starting.delete(instance);
    for (const instance of instances) {
      if (!this.#parts.trials.isOn(instance) || this.#watched.has(instance.instance)) continue;
      const own = containerNamed(containers, instance.containerName);
      if (own?.labels[label.spec] !== instance.spec) continue;
      if (own.state === 'created' || !this.#parts.gates.allows(instance)) continue;
      this.#watched.add(instance.instance);
      this.#parts.context.timers.once(() =>
        this.#runTrial(instance, own).finally(() => this.#watched.delete(instance.instance)),
      );
    }
  }

  /**
   * Monitors a new container until it is ready or has failed, and records the result. Never rejects; if it is
   * interrupted, the next reconcile resumes it.
   */
  async #runTrial(instance: DesiredInstance, own: Observed): Promise<void> {
    const { trials, tracker, lastExits, context } = this.#parts;
    const address = addressIn(own.labels);
    // The new container receives traffic without waiting for the monitoring period to end. If it exits, the next
    // reconcile restarts it like any other.
    const candidate = {
      instance,
      container: own.id,
      expected: { address, ports: [] },
      // Stop monitoring if the lease is lost, because the container may be frozen, or if Trellis stopped the container,
      // because that does not mean that the new version is broken.
      isWanted: () =>
        tracker.isWanted(instance) &&
        this.#parts.gates.allows(instance) &&
        !lastExits.intended.isExpected(own.id),
      onState: (state: 'starting' | 'watched') => {
        if (state === 'starting') this.#starting.add(instance.instance);
        else this.#starting.delete(instance.instance);
        this.#parts.onChange();
      },
    };
    try {
      const outcome = await runTrial(candidate, this.#parts);
      if (outcome === 'unwanted') return;
      if ('refusal' in outcome) await trials.refuse(instance, outcome.refusal);
      else await trials.forget(instance);
      this.#parts.onChange();
    } catch (error) {
      context.log.debug('docker.trial-cut-short', { reason: reasonOf(error) });
    } finally {
      this.#starting.delete(instance.instance);
    }
  }
}

/** Whether another instance of the service can take the traffic while this container is replaced. */
function hasOthers({ service }: DesiredInstance, old: Observed, { routes }: DesiredView): boolean {
  const address = addressIn(old.labels);
  const route = routes.find((one) => one.service === service);
  const ports = [route?.ports ?? [], route?.otherPorts ?? []].flat();
  return ports.some(
    ({ local, remote }) => remote.length > 0 || local.some((other) => other !== address),
  );
}
