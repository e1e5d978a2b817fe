/** Carries out the container actions that `diff.ts` computes, such as create, start, stop and remove. */
import type { ContainerCreateOptions } from 'dockerode';
import { joinedServices } from '../../../crdt/containers/shared-namespaces.ts';
import type { DesiredInstance, DesiredView } from '../../api.ts';
import type { Action, Observed, Changing } from './diff.ts';
import type { PreRolloutCommands } from '../rollout/pre-rollout.ts';
import type { Drift } from './drift.ts';
import { isLeftoverTaskError, isMissing, reasonOf } from '../engine/errors.ts';
import type { Exclusive } from '../exclusive/exclusive.ts';
import type { InPlaceReplacement } from '../rollout/in-place.ts';
import { joinedIds, listedId } from './joined-containers.ts';
import { namesOwner } from '../network/hosts-files.ts';
import type { Replacement } from '../rollout/replacement.ts';
import { cgroupParentOf, createOptions } from './spec.ts';
import type { ReconcilerParts } from './reconciler-parts.ts';
import { assertSecretValues } from './secret-values.ts';
import { problemOf } from '../../../crdt/facts/instance-reason.ts';
import { callContainer, listContainers, nameOf } from '../engine/calls.ts';
import { terminateProcesses } from '../exclusive/gate-processes.ts';

interface Parts extends ReconcilerParts {
  readonly replacement: Replacement;
  readonly inPlace: InPlaceReplacement;
  readonly before: PreRolloutCommands;
  readonly drift: Drift;
  readonly exclusive: Exclusive;
}

export class ContainerActions {
  readonly #parts: Parts;

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  /** Performs an action and returns a description of it for users. Rejects if an engine call fails. */
  async apply(action: Action, view: DesiredView): Promise<string> {
    if (action.kind === 'remove') {
      await this.#parts.lifecycle.remove(action.container);
      return `removed ${nameOf(action.container)} (${action.reason})`;
    }
    try {
      return await this.#change(action, view);
    } catch (error) {
      await this.#parts.inPlace.failed(action.wanted.instance, error);
      throw error;
    }
  }

  async #change(action: Changing, view: DesiredView): Promise<string> {
    const { replacement, drift, exclusive, tracker, lifecycle } = this.#parts;
    const { instance } = action.wanted;
    const name = instance.containerName;
    switch (action.kind) {
      case 'create':
        await this.#create(instance, view, { old: null });
        return `created ${name}`;
      case 'recreate': {
        const create = (): Promise<void> => this.#create(instance, view, { old: action.container });
        await (action.wanted.defect ? exclusive.beforeStart(instance, create) : create());
        return `recreated ${name} (${action.reason})`;
      }
      case 'replace':
        return await replacement.run(instance, action.container, (next, place) =>
          this.#create(next, view, { old: null, place }),
        );
      case 'start':
        return await this.#start(instance, view, action.container);
      case 'repair': {
        const { id, state } = action.container;
        const repair = (): Promise<readonly string[]> => drift.repair(instance, id);
        const restored = await (state === 'running'
          ? repair()
          : exclusive.beforeStart(instance, repair));
        tracker.settle(instance.instance, null);
        // Reconcile again, because the repaired container may now be ready to start.
        exclusive.scheduleRecheck();
        return `repaired ${name} (${restored.join(', ')})`;
      }
      case 'unpause':
        await callContainer(this.#parts.engine, 'unpause', { id: action.container.id });
        return `unpaused ${name}`;
      case 'stop':
        if (instance.exclusive === undefined)
          await lifecycle.stop(action.container.id, instance.stopGraceMs);
        else await exclusive.stop(instance, action.container.id);
        return `stopped ${name}`;
    }
  }

  /**
   * Starts a container. Recreates it if its network is gone, or if Docker was killed earlier and left state behind. In
   * that case, its leftover processes are killed first.
   */
  async #start(instance: DesiredInstance, view: DesiredView, old: Observed): Promise<string> {
    const { containerName, exclusive, stopGraceMs } = instance;
    try {
      if (exclusive !== undefined) {
        const change = await this.#parts.exclusive.startPrepared(instance, old.id);
        this.#parts.tracker.settle(instance.instance, null);
        return change;
      }
      await this.#parts.lifecycle.start(instance, old.id);
    } catch (error) {
      if (exclusive === undefined && isMissing(error)) {
        await this.#create(instance, view, { old });
        return `recreated ${containerName} (${reasonOf(error)})`;
      }
      if (!isLeftoverTaskError(error)) throw error;
      const { timers } = this.#parts.context;
      await terminateProcesses(old.id, { graceMs: stopGraceMs, timers });
      await this.#create(instance, view, { old });
      return `recreated ${containerName} (the engine could not restart the container after it was killed)`;
    }
    this.#parts.tracker.settle(instance.instance, null);
    return `started ${containerName}`;
  }

  /**
   * Creates an instance's container, replacing `old` if given. `place` is the key of its address and hosts file, and
   * defaults to that of the active container.
   */
  async #create(
    instance: DesiredInstance,
    view: DesiredView,
    target: { old: Observed | null; place?: string },
  ): Promise<void> {
    const { tracker, addressKeys, inPlace, startOrder, exclusive } = this.#parts;
    const name = instance.instance;
    const { old, place = addressKeys.of(name) } = target;
    // During a retry, keep reporting the previous failure until the retry makes progress. Otherwise the instance would
    // briefly appear to be fine on every attempt.
    const problem = problemOf(tracker.of(name)?.reason);
    const isRetry = tracker.isTriedAgain(instance);
    if (!isRetry) tracker.settle(name, { state: 'pulling' });
    // Fetch the files and the image first, so that the old container keeps running until its replacement can be
    // created.
    assertSecretValues(instance, this.#parts.context.secrets);
    await this.#parts.resources.files.fetch(instance);
    const imageId = await this.#parts.images.pulls.resolve(
      instance,
      () => {
        // On a full disk, the retry downloads everything again and fails the same way.
        if (isRetry && problem !== 'disk-full') tracker.settle(name, { state: 'pulling' });
      },
      (progress) => {
        if (tracker.of(name)?.state === 'pulling')
          tracker.settle(name, { state: 'pulling', progress });
      },
    );
    if (tracker.faultOf(name) === null) tracker.settle(name, { state: 'waiting' });
    const isBeside = place !== addressKeys.of(name);
    await this.#parts.before.run(instance, old !== null || isBeside, async () => {
      const free = old === null ? place : (addressKeys.free(name) ?? place);
      return (await this.#describe(instance, view, { imageId, place: free })).options;
    });
    if (old !== null && !(await inPlace.removeOld(instance, old, view))) return;
    if (old === null && !isBeside) await inPlace.fillGap(instance);
    const { options, isAhead } = await this.#describe(instance, view, { imageId, place });
    const waits = startOrder.waitsFor(instance, null, view);
    // Create the container now, but start it only when its dependencies are ready. A job that has already finished on
    // another host is not started.
    const isDue = waits === null && !isAhead && startOrder.endOf(instance, view) === null;
    const due = isDue ? instance : { ...instance, isEnabled: false };
    if (instance.exclusive === undefined) await this.#parts.lifecycle.create(due, options);
    else await exclusive.create(due, options);
    if (waits !== null || isAhead) exclusive.scheduleRecheck();
    // Reconcile again so that the new container is monitored as soon as the engine lists it.
    if (old === null ? inPlace.isStarting(name) : instance.replacement !== undefined)
      exclusive.scheduleRecheck();
    if (waits === null) tracker.settle(name, null);
    else tracker.wait(name, waits);
  }

  /**
   * Builds the container's create options. `isAhead` is true if a container whose namespaces or volumes it shares is
   * not running yet.
   */
  async #describe(
    instance: DesiredInstance,
    view: DesiredView,
    { imageId, place }: { readonly imageId: string; readonly place: string },
  ): Promise<{ readonly options: ContainerCreateOptions; readonly isAhead: boolean }> {
    const { engine, network, hosts, addressKeys, resources, volumes } = this.#parts;
    const address = network.addressOf(place);
    if (address === null) throw new Error(`${instance.instance} has no address`);
    const owner = namesOwner(instance, view);
    const hostsFile = hosts.pathOf(owner === instance.instance ? place : addressKeys.of(owner));
    const containers =
      joinedServices(instance.settings).length === 0 ? [] : await listContainers(engine);
    const joined = joinedIds(instance, view, listedId(containers));
    if (joined === null)
      throw new Error(
        `${instance.instance} shares namespaces or volumes with a container that was just removed`,
      );
    const isAhead = containers.some(
      ({ id, state }) => state !== 'running' && [...joined.values()].includes(id),
    );
    const complete = await resources.complete(instance, imageId);
    const cgroup = instance.exclusive?.gate ?? instance.sandbox?.cgroup;
    const made = createOptions(complete, {
      view,
      network: network.name,
      address,
      shared: await resources.networks.atCreation(instance),
      joined,
      hostsFile,
      networkVolumes: await resources.networkVolumes.mounts(instance),
      ...(place === instance.instance ? {} : { key: place }),
      imageId,
      cgroupParent:
        cgroup === undefined ? null : cgroupParentOf(cgroup, await engine.cgroupDriver()),
      forwarding: this.#parts.forwarding(),
    });
    return { options: await volumes.complete(instance, made, imageId), isAhead };
  }
}
