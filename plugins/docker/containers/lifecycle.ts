/**
 * Creates, starts, stops and removes individual containers. Limits how many operations run at once, and converts the
 * engine's free-text errors to error codes.
 */
import { stopGraceMsMax } from '../../../crdt/durations.ts';
import type { ContainerCreateOptions, ContainerInfo } from 'dockerode';
import { type DesiredInstance, PluginError } from '../../api.ts';
import type { Observed } from './diff.ts';
import { parseStartFailure } from '../status/exit-reasons.ts';
import {
  changedPathError,
  explainMissing,
  missingResourceError,
  missingDevice,
} from './host-resources.ts';
import {
  isAddressTaken,
  isMissing,
  isUnreachable,
  reasonOf,
  takenPortIn,
  statusIn,
  unreachable,
} from '../engine/errors.ts';
import { isOurs, label } from '../labels.ts';
import { replacementRoleOf } from '../network/address-keys.ts';
import { fixedPortsOf } from '../network/published.ts';
import { Limiter } from '../queues.ts';
import {
  queryContainers,
  inspectExisting,
  removeContainer,
  callContainer,
  nameOf,
  toObserved,
} from '../engine/calls.ts';
import type { BaseParts } from '../parts.ts';
import { withSecretValues } from './secret-values.ts';

/**
 * The maximum number of containers created or started at once. A start mostly waits for the shim, namespaces and the
 * disk: ten took 2.5 s in parallel and 6 s in batches of four. The limit protects the engine's memory after a boot.
 */
const startsMax = 16;
/** Stops have their own concurrency limit, because they mostly wait for the container's process to exit. */
const stopsMax = 8;
/**
 * The concurrency limit for Docker calls on containers that run under a lease. If the lease is lost, the container is
 * frozen, and the call counts toward this limit until it times out.
 */
const gatedMax = 64;
/** The time that the engine gets to kill and clean up a container after its grace period. */
const stopExtraMs = 20_000;
/** The engine's status for a container that was already started or already stopped. */
const unchanged = 304;

export class Lifecycle {
  readonly #parts: BaseParts;
  readonly #starts = new Limiter(startsMax);
  readonly #stops = new Limiter(stopsMax);
  readonly #gated = new Limiter(gatedMax);

  constructor(parts: BaseParts) {
    this.#parts = parts;
  }

  /** Creates a container, and starts it if it is enabled. Rejects with CONTAINER_FOREIGN, PORT_TAKEN or ENGINE_REFUSED. */
  async create(instance: DesiredInstance, options: ContainerCreateOptions): Promise<void> {
    await this.#starts.run(async () => {
      await this.#parts.resources.prepare(instance);
      const id = await this.#createOrFind(instance, options);
      if (instance.isEnabled) await this.#startPrepared(instance, id);
    });
  }

  createOnly(instance: DesiredInstance, options: ContainerCreateOptions): Promise<string> {
    return this.#gated.run(async () => {
      // Create the networks before the container, because this host is considered ready to take over the service as
      // soon as the container exists.
      await this.#parts.resources.networks.ensure(instance);
      return await this.#createOrFind(instance, options);
    });
  }

  async start(instance: DesiredInstance, id: string): Promise<void> {
    const limiter = instance.exclusive === undefined ? this.#starts : this.#gated;
    await limiter.run(async () => {
      await this.#parts.resources.prepare(instance);
      await this.#startPrepared(instance, id);
    });
  }

  async #createOrFind(instance: DesiredInstance, options: ContainerCreateOptions): Promise<string> {
    const { networks } = this.#parts.resources;
    const missing = missingDevice(instance.settings);
    if (missing !== null) throw missingResourceError(networks.hostName, missing);
    const id = await this.#createOrAdopt(instance, options);
    await this.#parts.volumes.filled(options);
    await networks.join(instance, id, replacementRoleOf(instance.containerName) === null);
    return id;
  }

  /**
   * Creates a container, or adopts a matching one with the same name. An earlier create call that timed out may have
   * succeeded after all.
   */
  async #createOrAdopt(
    instance: DesiredInstance,
    options: ContainerCreateOptions,
  ): Promise<string> {
    const name = instance.containerName;
    try {
      const complete = withSecretValues(options, instance, this.#parts.context.secrets);
      return await this.#createContainer(instance, complete);
    } catch (error) {
      if (statusIn(error) !== 409)
        throw explainMissing(error, this.#parts.resources.networks.hostName);
      const found = await this.#find(instance);
      if (found === undefined) throw error;
      if (!isOurs(found.Labels, this.#parts.context.self))
        throw unmanagedContainerError(name, found.Id);
      if (found.Labels[label.spec] !== instance.spec) throw error;
      return found.Id;
    }
  }

  /**
   * Creates a container from its image's name, so that `docker ps` shows the name. Falls back to the image ID unless
   * the name is sure to refer to the same image.
   */
  async #createContainer(
    instance: DesiredInstance,
    options: ContainerCreateOptions,
  ): Promise<string> {
    const { Image: imageId = '' } = options;
    // A fork must not move a tag to a version that is not deployed.
    const { names } = this.#parts.images;
    const name = instance.sandbox ? null : await names.nameFor(instance.image, imageId);
    if (name === null) return await this.#createFromImage(imageId, options);
    try {
      const id = await this.#createFromImage(name, options);
      // Use the container list, because an inspection may block.
      const [made] = await queryContainers(this.#parts.engine, { filters: { id: [id] } });
      if (made?.ImageID === imageId) return id;
      await callContainer(this.#parts.engine, 'remove', { id, name: instance.containerName });
    } catch (error) {
      if (!isMissing(error)) throw error;
    }
    // The tag was moved or removed just now, so use the image ID.
    return await this.#createFromImage(imageId, options);
  }

  async #createFromImage(image: string, options: ContainerCreateOptions): Promise<string> {
    const { docker } = this.#parts.engine;
    const made = await this.#parts.engine.call(
      `create ${options.name}`,
      (signal) => docker.createContainer({ ...options, Image: image, abortSignal: signal }),
      { mayBlock: true },
    );
    return made.id;
  }

  /**
   * Finds the existing container with this instance's name. A container that runs under a lease is looked up in the
   * container list, because it may be frozen, and inspecting it would block.
   */
  async #find(
    instance: DesiredInstance,
  ): Promise<Pick<ContainerInfo, 'Id' | 'Labels'> | undefined> {
    const { engine } = this.#parts;
    const name = instance.containerName;
    if (instance.exclusive === undefined) {
      const { Id, Config } = await inspectExisting(engine, name);
      return { Id, Labels: Config.Labels };
    }
    const list = await queryContainers(engine, { filters: { name: [`^/?${name}$`] } });
    return list.find((one) => toObserved(one).names.includes(name));
  }

  async #startPrepared(instance: DesiredInstance, id: string, isRetry = false): Promise<void> {
    const { engine, config, resources } = this.#parts;
    const taken = await this.findTakenPort(instance, { isForwardedOnly: true });
    if (taken !== null) throw taken;
    const missing = missingDevice(instance.settings);
    if (missing !== null) throw missingResourceError(resources.networks.hostName, missing);
    const changed = await this.#parts.hostPaths.check(instance);
    if (changed !== null) throw changedPathError(changed, this.#parts.hostPaths.todo);
    await resources.fillNetworkVolumes(instance);
    try {
      const timeoutMs = config.startTimeoutMs;
      await callContainer(engine, 'start', { id, name: instance.containerName, timeoutMs });
    } catch (error) {
      if (statusIn(error) === unchanged) return;
      if (!isUnreachable(error) && (await engine.isRestarting()))
        throw unreachable(engine.endpoint, engine.reason, error);
      // A container from an earlier release has a dynamic address, and may have taken this one's while it was stopped.
      if (!isRetry && isAddressTaken(error) && instance.settings?.networks !== undefined) {
        await resources.networks.readdress(instance, id);
        return await this.#startPrepared(instance, id, true);
      }
      throw (
        resources.networkVolumes.explain(instance, error) ??
        (await this.#explainStart(instance, error))
      );
    }
  }

  /**
   * Returns PORT_TAKEN if another process listens on one of the instance's published host ports. Trellis's forwarding
   * rules would steal that process's traffic. At a start, Docker itself checks the ports that are not forwarded.
   */
  async findTakenPort(
    instance: DesiredInstance,
    { isForwardedOnly = false } = {},
  ): Promise<PluginError | null> {
    const forwarding = this.#parts.forwarding();
    if (forwarding === null) return null;
    const { advertise } = this.#parts.network;
    for (const { port, fixed } of fixedPortsOf(instance)) {
      if (isForwardedOnly && !forwarding.canForward(fixed, advertise)) continue;
      const owner = await forwarding.takenBy(fixed, { protocol: port.protocol, advertise });
      if (owner !== null) return await this.#portTaken(fixed.number, owner);
    }
    return null;
  }

  /** Converts the engine's free-text start errors, such as a port in use or a missing executable, to coded errors. */
  async #explainStart(instance: DesiredInstance, error: unknown): Promise<unknown> {
    const reason = reasonOf((error as Error).cause ?? error);
    const fault = parseStartFailure(reason);
    if (fault !== null) {
      const details = { item: instance.instance, reason: fault.text };
      return new PluginError('PROGRAM_FAULT', details, fault.text, error);
    }
    const taken = takenPortIn(reason);
    if (taken === null) return explainMissing(error, this.#parts.resources.networks.hostName);
    const port = Number.isNaN(taken)
      ? Number(instance.ports.find(({ host }) => host !== undefined)?.host)
      : taken;
    return await this.#portTaken(port, 'another process', error);
  }

  /** Builds the PORT_TAKEN error. It names the container that publishes the port if there is one, and otherwise `owner`. */
  async #portTaken(port: number, owner: string, cause?: unknown): Promise<PluginError> {
    const list = await queryContainers(this.#parts.engine, { all: false });
    const holder = list.find((container) =>
      container.Ports.some(({ PublicPort }) => PublicPort === port),
    );
    const name = holder === undefined ? owner : `container ${nameOf(toObserved(holder))}`;
    const details = { port, host: this.#parts.resources.networks.hostName, owner: name };
    return new PluginError('PORT_TAKEN', details, `port ${port} is in use by ${name}`, cause);
  }

  /** Stops a container like `stop` does, and removes it. Succeeds if it is already gone. */
  async remove(
    container: Observed,
    graceMs: number | null = null,
    { signal, keepsOutputOf }: { signal?: AbortSignal; keepsOutputOf?: string } = {},
  ): Promise<void> {
    const { engine, history } = this.#parts;
    const { id, state, labels } = container;
    const isGated = labels[label.lease] !== undefined;
    if (state === 'paused') await callContainer(engine, 'unpause', { id });
    if (state !== 'exited' && state !== 'created')
      await (isGated ? this.stopGated(id, graceMs, signal) : this.stop(id, graceMs, signal));
    if (keepsOutputOf !== undefined && state !== 'created') await history.keep(keepsOutputOf, id);
    await removeContainer(engine, id, nameOf(container));
  }

  /** Like `remove`, but saves the container's last output. */
  retire(instance: string, old: Observed, graceMs: number | null = null): Promise<void> {
    return this.remove(old, graceMs, { keepsOutputOf: instance });
  }

  /**
   * Sends SIGTERM, and has Docker send SIGKILL after the grace period. If `graceMs` is null, uses the stop timeout that
   * the container was created with.
   */
  async stop(id: string, graceMs: number | null, signal?: AbortSignal): Promise<void> {
    const { engine } = this.#parts;
    const ownTimeoutS = async (): Promise<number> =>
      ((await inspectExisting(engine, id)).Config as { StopTimeout?: number }).StopTimeout ?? 10;
    await this.#stops.run(() =>
      this.#stopIntentionally(id, async () => {
        const t = graceMs === null ? await ownTimeoutS() : Math.ceil(graceMs / 1000);
        const limits = { timeoutMs: t * 1000 + stopExtraMs, signal, mayBlock: false };
        await callContainer(engine, 'stop', { id, query: { t }, ...limits });
      }),
    );
  }

  /**
   * Calls `stop` and records that Trellis stopped the container on purpose. If the container had already exited, its
   * original exit reason is kept.
   */
  async #stopIntentionally(id: string, stop: () => Promise<void>): Promise<void> {
    const isNews = this.#parts.lastExits.intended.add(id);
    try {
      await stop();
    } catch (error) {
      if (isNews && statusIn(error) === unchanged) this.#parts.lastExits.intended.remove(id);
      if (!isMissing(error) && statusIn(error) !== unchanged) throw error;
    }
  }

  /**
   * Stops a container that runs under a lease, without inspecting it first. The container must not be frozen. If
   * `graceMs` is null, uses the container's own stop timeout, and allows a long time for the call.
   */
  async stopGated(id: string, graceMs: number | null, signal?: AbortSignal): Promise<void> {
    const grace = graceMs === null ? {} : { t: Math.ceil(graceMs / 1000) };
    const timeoutMs = (graceMs ?? stopGraceMsMax) + stopExtraMs;
    await this.#gated.run(() =>
      this.#stopIntentionally(id, () =>
        callContainer(this.#parts.engine, 'stop', { id, query: grace, timeoutMs, signal }),
      ),
    );
  }
}

export function unmanagedContainerError(container: string, id: string): PluginError {
  return new PluginError(
    'CONTAINER_FOREIGN',
    { container, id },
    `container ${container} already exists and is not managed by this Trellis host`,
  );
}
