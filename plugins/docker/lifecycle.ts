/**
 * Creates, starts, stops and removes one container, with the limits on how many at a time and with the engine's free-text
 * refusals turned into codes.
 */
import type { ContainerCreateOptions } from 'dockerode';
import {
  type DesiredInstance,
  type PluginContext,
  PluginError,
  type PortForwarding,
} from '../api.ts';
import type { DockerConfig } from './config.ts';
import type { Observed } from './diff.ts';
import type { Engine } from './engine.ts';
import { startFaultIn } from './ends.ts';
import { isMissing, reasonOf, statusOf, takenPortIn } from './errors.ts';
import { Limiter } from './files.ts';
import { explainMissing, lacking, missingDevice } from './host-parts.ts';
import { isOurs, label } from './labels.ts';
import type { Images } from './images.ts';
import type { LastEnds } from './last-ends.ts';
import { nameOf, toObserved } from './listed.ts';
import type { Past } from './past.ts';
import type { Surroundings } from './surroundings.ts';
import { besideOf } from './places.ts';
import { fixedPortsOf } from './published.ts';

/**
 * Containers being created and started at one time. Most of a start is waiting (for the shim, namespaces, the disk) and
 * not computing: ten took 2.5 s at once and 6 s four by four. The bound is for the engine's memory after a boot.
 */
const startsMax = 16;
/** Stops mostly wait for the program inside, so they do not share the places of starts. */
const stopsMax = 8;
/** Of those that a closing gate may block: a place is then taken for as long as the call is waited for. */
const gatedMax = 64;
/** On top of a container's grace period: what the engine needs to kill and clean up. */
const stopExtraMs = 20_000;
/** Of a container that is wanted no more and whose description is gone. */
const unknownGraceMs = 120_000;

export class Lifecycle {
  /** For messages. */
  hostName = '';
  /** Where members reach this host. */
  advertise = '';
  readonly #engine: Engine;
  readonly #context: PluginContext;
  readonly #config: DockerConfig;
  readonly #images: { readonly names: Pick<Images['names'], 'nameFor'> };
  readonly #surroundings: Surroundings;
  readonly #forwarding: () => PortForwarding | null;
  readonly #lastEnds: LastEnds;
  readonly #past: Pick<Past, 'keep'>;
  readonly #starts = new Limiter(startsMax);
  readonly #stops = new Limiter(stopsMax);
  readonly #gated = new Limiter(gatedMax);

  constructor(parts: {
    engine: Engine;
    context: PluginContext;
    config: DockerConfig;
    images: { readonly names: Pick<Images['names'], 'nameFor'> };
    surroundings: Surroundings;
    forwarding: () => PortForwarding | null;
    lastEnds: LastEnds;
    past: Pick<Past, 'keep'>;
  }) {
    this.#engine = parts.engine;
    this.#context = parts.context;
    this.#config = parts.config;
    this.#images = parts.images;
    this.#surroundings = parts.surroundings;
    this.#forwarding = parts.forwarding;
    this.#lastEnds = parts.lastEnds;
    this.#past = parts.past;
  }

  /** Creates it, and starts it if it is enabled. Rejects CONTAINER_FOREIGN, PORT_TAKEN or ENGINE_REFUSED. */
  async create(instance: DesiredInstance, options: ContainerCreateOptions): Promise<void> {
    await this.#starts.run(async () => {
      await this.#surroundings.prepare(instance);
      const id = await this.#createOrFind(instance, options);
      if (instance.isEnabled) await this.#startPrepared(instance, id);
    });
  }

  /** Creates an exclusive one and leaves it at that; returns its id. */
  createOnly(instance: DesiredInstance, options: ContainerCreateOptions): Promise<string> {
    return this.#gated.run(async () => {
      // First, because an existing container makes this host look ready to take over.
      await this.#surroundings.networks.ensure(instance);
      return await this.#createOrFind(instance, options);
    });
  }

  async start(instance: DesiredInstance, id: string): Promise<void> {
    const limiter = instance.exclusive === undefined ? this.#starts : this.#gated;
    await limiter.run(async () => {
      await this.#surroundings.prepare(instance);
      await this.#startPrepared(instance, id);
    });
  }

  async #createOrFind(instance: DesiredInstance, options: ContainerCreateOptions): Promise<string> {
    const missing = missingDevice(instance.settings);
    if (missing !== null) throw lacking(`${this.hostName} ${missing}`);
    const { networks } = this.#surroundings;
    const id = await this.#createOrAdopt(instance, options);
    await this.#surroundings.filled(options);
    await networks.join(instance, id, besideOf(instance.containerName) === null);
    return id;
  }

  /** A create that we gave up waiting for may have happened: then the name is taken by just what we want. */
  async #createOrAdopt(
    instance: DesiredInstance,
    options: ContainerCreateOptions,
  ): Promise<string> {
    const { docker } = this.#engine;
    const name = instance.containerName;
    try {
      return await this.#make(instance, options);
    } catch (error) {
      if (statusIn(error) !== 409) throw explainMissing(error, this.hostName);
      if (instance.exclusive !== undefined) return await this.#findByName(instance, error);
      const found = await this.#engine.call(
        `inspect ${name}`,
        (signal) => docker.getContainer(name).inspect({ abortSignal: signal }),
        { mayBlock: true },
      );
      const { Labels } = found.Config;
      if (!isOurs(Labels, this.#context.self)) throw foreign(name, found.Id);
      if (Labels[label.spec] !== instance.spec) throw error;
      return found.Id;
    }
  }

  /** By the name of its image, which people read in `docker ps`, where that is certainly the image of `options`. */
  async #make(instance: DesiredInstance, options: ContainerCreateOptions): Promise<string> {
    const { Image: imageId = '' } = options;
    const name = await this.#images.names.nameFor(instance.image, imageId);
    if (name === null) return await this.#makeFrom(imageId, options);
    try {
      const id = await this.#makeFrom(name, options);
      if ((await this.#imageOf(id)) === imageId) return id;
      await this.#engine.call(
        `remove ${instance.containerName}`,
        (signal) => this.#engine.docker.getContainer(id).remove({ abortSignal: signal }),
        { mayBlock: true },
      );
    } catch (error) {
      if (!isMissing(error)) throw error;
    }
    // Somebody has moved the name, or taken it away, in that very moment.
    return await this.#makeFrom(imageId, options);
  }

  async #makeFrom(image: string, options: ContainerCreateOptions): Promise<string> {
    const { docker } = this.#engine;
    const made = await this.#engine.call(
      `create ${options.name}`,
      (signal) => docker.createContainer({ ...options, Image: image, abortSignal: signal }),
      { mayBlock: true },
    );
    return made.id;
  }

  /** By the list, as below. */
  async #imageOf(id: string): Promise<string | undefined> {
    const [made] = await this.#engine.call('list containers', (signal) =>
      this.#engine.docker.listContainers({ all: true, filters: { id: [id] }, abortSignal: signal }),
    );
    return made?.ImageID;
  }

  /** As above, by the list: the engine may not be able to say more about it. */
  async #findByName(instance: DesiredInstance, refusal: unknown): Promise<string> {
    const name = instance.containerName;
    const list = await this.#engine.call('list containers', (signal) =>
      this.#engine.docker.listContainers({
        all: true,
        filters: { name: [`^/?${name}$`] },
        abortSignal: signal,
      }),
    );
    const found = list.map(toObserved).find(({ names }) => names.includes(name));
    if (found === undefined) throw refusal;
    if (!isOurs(found.labels, this.#context.self)) throw foreign(name, found.id);
    if (found.labels[label.spec] !== instance.spec) throw refusal;
    return found.id;
  }

  async #startPrepared(instance: DesiredInstance, id: string): Promise<void> {
    await this.#assertPorts(instance);
    const missing = missingDevice(instance.settings);
    if (missing !== null) throw lacking(`${this.hostName} ${missing}`);
    await this.#surroundings.fillNetworkVolumes(instance);
    try {
      await this.#engine.call(
        `start ${instance.containerName}`,
        (signal) => this.#engine.docker.getContainer(id).start({ abortSignal: signal }),
        { timeoutMs: this.#config.startTimeoutMs, mayBlock: true },
      );
    } catch (error) {
      if (isUnchanged(error)) return;
      throw (
        this.#surroundings.networkVolumes.explain(instance, error) ??
        (await this.#explainStart(instance, error))
      );
    }
  }

  /** As the engine refuses a port that it is to publish: what rules lead away from another program, that would never get. */
  async #assertPorts(instance: DesiredInstance): Promise<void> {
    const { advertise } = this;
    const forwarding = this.#forwarding();
    if (forwarding === null) return;
    for (const { port, fixed } of fixedPortsOf(instance)) {
      if (!forwarding.canForward(fixed, advertise)) continue;
      const owner = await forwarding.takenBy(fixed, { protocol: port.protocol, advertise });
      if (owner !== null) throw await this.#portTaken(fixed.number, owner);
    }
  }

  /** The engine says in free text that a port is taken, or that there is no such program. */
  async #explainStart(instance: DesiredInstance, error: unknown): Promise<unknown> {
    const reason = reasonOf((error as Error).cause ?? error);
    const fault = startFaultIn(reason);
    if (fault !== null) {
      const details = { item: instance.instance, reason: fault.text };
      return new PluginError('PROGRAM_FAULT', details, fault.text, error);
    }
    const taken = takenPortIn(reason);
    if (taken === null) return explainMissing(error, this.hostName);
    const port = Number.isNaN(taken)
      ? Number(instance.ports.find(({ host }) => host !== undefined)?.host)
      : taken;
    return await this.#portTaken(port, 'another process', error);
  }

  /** `owner`: as far as it is known without the engine. */
  async #portTaken(port: number, owner: string, cause?: unknown): Promise<PluginError> {
    const list = await this.#engine.call('list containers', (signal) =>
      this.#engine.docker.listContainers({ abortSignal: signal }),
    );
    const holder = list.find((container) =>
      container.Ports.some(({ PublicPort }) => PublicPort === port),
    );
    const name = holder === undefined ? owner : `container ${nameOf(toObserved(holder))}`;
    const details = { port, host: this.hostName, owner: name };
    return new PluginError('PORT_TAKEN', details, `port ${port} is in use by ${name}`, cause);
  }

  /** Stops it as `stop` does and removes it. Resolves also when it is gone already. */
  async remove(
    container: Observed,
    graceMs: number | null = null,
    signal?: AbortSignal,
  ): Promise<void> {
    await this.#endAny(container, graceMs, signal);
    await this.#delete(container);
  }

  /** The same with one that is made anew: what it has said last is kept. */
  async replace({ instance, stopGraceMs }: DesiredInstance, old: Observed): Promise<void> {
    await this.#endAny(old, stopGraceMs);
    if (old.state !== 'created') await this.#past.keep(instance, old.id);
    await this.#delete(old);
  }

  /** The same with one that serves no more, in the time that it was made with. */
  async retire(instance: string, old: Observed): Promise<void> {
    await this.#endAny(old, null);
    await this.#past.keep(instance, old.id);
    await this.#delete(old);
  }

  async #endAny(container: Observed, graceMs: number | null, signal?: AbortSignal): Promise<void> {
    const { id } = container;
    const isGated = container.labels[label.lease] !== undefined;
    if (container.state === 'paused') await this.unpause(id);
    if (container.state !== 'exited' && container.state !== 'created')
      await (isGated ? this.stopGated(id, graceMs, signal) : this.stop(id, graceMs, signal));
  }

  async #delete(container: Observed): Promise<void> {
    const { id } = container;
    try {
      await this.#engine.call(
        `remove ${nameOf(container)}`,
        (callSignal) =>
          this.#engine.docker
            .getContainer(id)
            .remove({ force: true, v: false, abortSignal: callSignal }),
        { mayBlock: true },
      );
    } catch (error) {
      // Gone, or somebody else is removing it: both are what we want.
      if (!isMissing(error) && statusIn(error) !== 409) throw error;
    }
  }

  /**
   * SIGTERM, the grace period, then SIGKILL by the engine. `graceMs` null: what the container was made with, which may have
   * been changed since.
   */
  async stop(id: string, graceMs: number | null, signal?: AbortSignal): Promise<void> {
    await this.#stops.run(() => this.#stopOnce(id, graceMs, signal));
  }

  async #stopOnce(id: string, graceMs: number | null, signal?: AbortSignal): Promise<void> {
    await this.#end(id, async () => {
      const seconds = graceMs === null ? await this.#madeGraceS(id) : Math.ceil(graceMs / 1000);
      await this.#engine.call(
        `stop ${id}`,
        (callSignal) =>
          this.#engine.docker.getContainer(id).stop({ t: seconds, abortSignal: callSignal }),
        {
          timeoutMs: seconds * 1000 + stopExtraMs,
          ...(signal === undefined ? {} : { signal }),
        },
      );
    });
  }

  /** A container that is stopped here has not failed; one that had ended before keeps its reason. */
  async #end(id: string, stop: () => Promise<void>): Promise<void> {
    const isNews = this.#lastEnds.willEnd(id);
    try {
      await stop();
    } catch (error) {
      if (isNews && isUnchanged(error)) this.#lastEnds.hadEnded(id);
      if (!isMissing(error) && !isUnchanged(error)) throw error;
    }
  }

  async #madeGraceS(id: string): Promise<number> {
    const { Config } = await this.#engine.call(
      `inspect ${id}`,
      (signal) => this.#engine.docker.getContainer(id).inspect({ abortSignal: signal }),
      { mayBlock: true },
    );
    return (Config as { StopTimeout?: number }).StopTimeout ?? 10;
  }

  /**
   * The same for an exclusive one, whose gate must be open: without looking at it first. `graceMs` null: what it was made
   * with, and the engine is waited for as long as the longest of stops takes.
   */
  async stopGated(id: string, graceMs: number | null, signal?: AbortSignal): Promise<void> {
    const options = graceMs === null ? {} : { t: Math.ceil(graceMs / 1000) };
    await this.#gated.run(() =>
      this.#end(id, () =>
        this.#engine.call(
          `stop ${id}`,
          (callSignal) =>
            this.#engine.docker.getContainer(id).stop({ ...options, abortSignal: callSignal }),
          {
            timeoutMs: (graceMs ?? unknownGraceMs) + stopExtraMs,
            mayBlock: true,
            ...(signal === undefined ? {} : { signal }),
          },
        ),
      ),
    );
  }

  async unpause(id: string): Promise<void> {
    await this.#engine.call(
      `unpause ${id}`,
      (signal) => this.#engine.docker.getContainer(id).unpause({ abortSignal: signal }),
      { mayBlock: true },
    );
  }
}

export function foreign(container: string, id: string): PluginError {
  return new PluginError(
    'CONTAINER_FOREIGN',
    { container, id },
    `container ${container} exists and is not ours`,
  );
}

function statusIn(error: unknown): unknown {
  return error instanceof PluginError ? error.details['status'] : statusOf(error);
}

/** 304: already started, or already stopped. */
function isUnchanged(error: unknown): boolean {
  return statusIn(error) === 304;
}
