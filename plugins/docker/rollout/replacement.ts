/**
 * Replaces a container without downtime. The new container runs alongside the old one until it has proved to be ready,
 * and then takes over its name and traffic. The old one is untouched until then, so a new container that fails does no
 * harm.
 *
 * The existing containers show a replacement's progress: a `.next` container with the desired configuration is reused,
 * even after a daemon restart.
 */
import { PluginError, type DesiredInstance } from '../../api.ts';
import { type Observed, containerNamed } from '../containers/diff.ts';
import { reasonOf, unlessMissing } from '../engine/errors.ts';
import { isOurs, label, addressIn } from '../labels.ts';
import { nextNameOf, oldNameOf, roleOf, servingNameOf } from '../network/address-keys.ts';
import { portsOf } from './container-readiness.ts';
import { runTrial, type Outcome } from './trial.ts';
import type { ReconcilerParts } from '../containers/reconciler-parts.ts';
import { listContainers, nameOf } from '../engine/calls.ts';

const stateMessages = {
  starting: 'is starting its new container',
  watched: 'has a new container that is ready and is being monitored before it receives traffic',
} as const;

/**
 * Limits how long a replacement waits for this host's forwarding rules to switch to the new container. The wait keeps
 * commands with `--wait` from returning too early.
 */
const rerouteLimits = { leastMs: 0, rulesMsMax: 10_000 };

/** Creates and starts a container for the instance, with its address and hosts file stored under the key `place`. */
type CreateContainer = (instance: DesiredInstance, place: string) => Promise<void>;

export class Replacement {
  readonly #parts: ReconcilerParts;

  constructor(parts: ReconcilerParts) {
    this.#parts = parts;
  }

  /**
   * Replaces the container and returns a description of the result. Rejects on a host or engine error, in which case
   * the new version is not marked as failed.
   */
  async run(instance: DesiredInstance, old: Observed, make: CreateContainer): Promise<string> {
    const { lifecycle, trials, tracker, context, history } = this.#parts;
    const { networks } = this.#parts.resources;
    const { containerName: name } = instance;
    let outcome: Outcome;
    let next: Observed | null = null;
    try {
      next = await this.#nextOf(instance, make);
      await trials.forget(instance);
      outcome = await this.#runTrial(instance, next, old);
    } catch (error) {
      // A PROGRAM_FAULT error, such as a missing executable in the image, marks the new version as failed.
      if (!(error instanceof PluginError) || error.code !== 'PROGRAM_FAULT') throw error;
      outcome = { refusal: error.message };
    }
    if (next !== null && typeof outcome === 'object' && 'startedAt' in outcome) {
      await networks.giveNames(instance, next.id);
      history.replaced(instance.instance, outcome.startedAt);
      await this.#takeOver(instance, next, old);
      tracker.settle(instance.instance, null);
      // Remove the old container's DNS aliases. If this fails, other containers may keep reaching it by name, but only
      // until it stops.
      await networks.takeNames(old.id).catch((error: unknown) => {
        context.log.warn('docker.names-not-taken', { container: name, reason: reasonOf(error) });
      });
      context.requestReconcile(`${name} was replaced`);
      await this.#parts.traffic.waitUntilUnrouted(old, rerouteLimits, context.timers.stopped);
      return `replaced ${name}`;
    }
    next ??= await this.#find(instance);
    if (next !== null) await lifecycle.remove(next, instance.stopGraceMs);
    if (typeof outcome !== 'object' || !('refusal' in outcome))
      return `canceled the replacement of ${name} and kept the old container, because the service's configuration changed again`;
    await trials.refuse(instance, outcome.refusal);
    tracker.settle(instance.instance, null);
    context.requestReconcile(`the new container for ${name} did not become ready`);
    return `kept ${name}: the new container did not become ready (${outcome.refusal})`;
  }

  async #find({ containerName }: DesiredInstance): Promise<Observed | null> {
    return containerNamed(await listContainers(this.#parts.engine), nextNameOf(containerName));
  }

  /** Returns the new container, reusing one from before a daemon restart or creating it now. */
  async #nextOf(instance: DesiredInstance, make: CreateContainer): Promise<Observed> {
    const { lifecycle, addressKeys, context } = this.#parts;
    const name = nextNameOf(instance.containerName);
    const found = await this.#find(instance);
    const isFit = found?.labels[label.spec] === instance.spec;
    if (found !== null && isFit && isOurs(found.labels, context.self)) {
      if (found.state === 'created')
        await lifecycle.start({ ...instance, containerName: name }, found.id);
      return found;
    }
    if (found !== null) await lifecycle.remove(found, instance.stopGraceMs);
    const place = addressKeys.free(instance.instance);
    if (place === null)
      throw new Error(`previous containers of ${instance.instance} are still draining`);
    await make({ ...instance, containerName: name }, place);
    const made = await this.#find(instance);
    if (made === null) throw new Error(`${name} was removed while it was being created`);
    return made;
  }

  async #runTrial(instance: DesiredInstance, next: Observed, old: Observed): Promise<Outcome> {
    const { engine, lifecycle, tracker } = this.#parts;
    const address = addressIn(next.labels);
    const candidate = {
      instance,
      container: next.id,
      expected: { address, ports: await portsOf(engine, old.id) },
      isWanted: () => tracker.isWanted(instance),
      isReady: () => this.#parts.seen().isKnownWell(next.id),
      isAlone: () => !this.#parts.seen().isRunning(old.id),
      onState: (state: keyof typeof stateMessages, fault: string | null) => {
        const reason = fault === null ? stateMessages[state] : `${stateMessages[state]} (${fault})`;
        tracker.wait(instance.instance, { code: 'rollout', text: reason });
      },
      onOver: () => lifecycle.start(instance, next.id),
    };
    return await runTrial(candidate, this.#parts);
  }

  async #takeOver(instance: DesiredInstance, next: Observed, old: Observed): Promise<void> {
    const name = servingNameOf(nameOf(next));
    const all = await listContainers(this.#parts.engine);
    const isTaken = all.some(({ names }) => names.includes(oldNameOf(name, old.id, false)));
    const own = all.find(({ id }) => id === old.id);
    if (own !== undefined && roleOf(own, this.#parts.context.self) === 'serving') {
      const isRenamed = await this.#rename(old.id, oldNameOf(name, old.id, isTaken));
      // Docker 20.10 also returns "not found" for a container that is waiting to be restarted. It has no connections to
      // drain, so remove it now.
      if (!isRenamed) await this.#parts.lifecycle.retire(instance.instance, own);
    }
    await this.finish(next);
  }

  /** Gives a new container that has proved to be ready the name of the instance's active container. */
  async finish(next: Observed): Promise<void> {
    await this.#rename(next.id, servingNameOf(nameOf(next)));
  }

  /** Renames a container. Returns false if the engine cannot find it. */
  async #rename(id: string, name: string): Promise<boolean> {
    const { engine } = this.#parts;
    const rename = engine.call(
      `rename a container to ${name}`,
      (signal) => engine.docker.getContainer(id).rename({ name, abortSignal: signal }),
      { mayBlock: true },
    );
    return (await unlessMissing(rename.then(() => true))) ?? false;
  }
}
