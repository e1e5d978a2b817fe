/** The docker plugin, which manages this host's containers, networks and images and reports their state. See README.md. */
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import type { Hash } from '../../crdt/ids.ts';
import type { InstancesFact } from '../../crdt/facts/instances-fact.ts';
import {
  PluginError,
  type DesiredInstance,
  type DesiredView,
  type Plugin,
  type PluginContext,
  type RunningPlugin,
  type PluginKey,
  type Blobs,
} from '../api.ts';
import type { ContainerRuntime, LogOptions } from '../container-runtime.ts';
import { defaultDockerConfig, type DockerConfig } from './config.ts';
import { Containers } from './containers/containers.ts';
import { type EngineEvent, Engine, type EngineState } from './engine/engine.ts';
import { reasonOf, unreachable } from './engine/errors.ts';
import type { ExclusiveControl } from './exclusive/exclusive.ts';
import { PreviousIdentity } from './containers/previous-identity.ts';
import { Gates } from './exclusive/gates.ts';
import { removeLeftoverHelpers } from './containers/helper-containers.ts';
import { HostPaths } from './containers/host-paths.ts';
import { HostsFiles } from './network/hosts-files.ts';
import { namesFile } from './images/image-names.ts';
import { imagesOf, imageFunctions, type Images } from './images/images.ts';

import { newestLines, outputLines } from './logs/instance-output.ts';
import { LastExits } from './status/last-exits.ts';
import { oneTimestampPerLine } from './logs/line-timestamps.ts';
import { Network } from './network/network.ts';
import { Observer } from './status/observe.ts';
import { othersVolumes } from './volumes/unmanaged-volumes.ts';
import { readLines, type ReadLine } from './logs/output-lines.ts';
import { IntendedStops } from './containers/intended-stops.ts';
import { RunHistory } from './status/run-history.ts';
import { instanceOf } from './network/address-keys.ts';
import { Registry } from './images/registry.ts';
import { SelinuxLabels } from './volumes/selinux-labels.ts';
import { exec, lastOutput, logs, startedAt } from './logs/sessions.ts';
import { ContainerResources } from './containers/container-resources.ts';
import { TrialRecords } from './rollout/trial-records.ts';
import { StartOrder } from './containers/start-order.ts';
import { Volumes } from './volumes/volumes.ts';
import { mkdirSync } from 'node:fs';
import { findEngineProblems } from './engine/engine-client.ts';
import { hostFilter, type Self } from './labels.ts';
import type { BaseParts } from './parts.ts';
import { logFilesOf, type ContainerLogFiles } from './logs/log-files.ts';
import { maskLines, maskPieces } from './logs/masking.ts';
import type { PortForwarding } from '../routes-api.ts';
import { transfer } from './logs/transfers.ts';
import { definedFields } from '../../daemon/base/defined.ts';

export interface RunningDocker extends RunningPlugin {
  /** Gives the daemon access to logs, exec, images and the engine's state. */
  readonly runtime: ContainerRuntime;
  /** Returns the container status that this host most recently published. */
  facts(): InstancesFact;
  /**
   * Returns whether Docker is currently responding. Unlike `facts`, this works before the first status has been
   * published.
   */
  engineState(): EngineState;
  /** Returns the log files of this host's containers without calling the engine, or null while they are unknown. */
  logFiles(): ContainerLogFiles | null;
  readonly exclusive: ExclusiveControl;
  /**
   * Removes the containers that this machine created before it rejoined the cluster under a new host ID, and resolves
   * to their names. Rejects if an engine call fails.
   */
  removePreviousMembership(): Promise<readonly string[]>;
  /** Returns the cluster and host IDs that this machine used previously, as found in the labels of leftover containers. */
  formerHosts(): readonly Self[];
  /**
   * Returns the IP addresses allocated to containers, including those about to be created. See `address-keys.ts` for
   * the keys.
   */
  addresses(): Readonly<Record<string, string>>;
  /** Returns the bridges of the networks that services share on this host, or null until the engine has reported them. */
  sharedBridges(): readonly string[] | null;
  /**
   * Starts another instance of this plugin for a fork. With the IDs in its context, it has its own containers and network,
   * which this one ignores. Both use the same images.
   */
  startSandbox(context: PluginContext, isInternal: boolean): Promise<RunningDocker>;
}

export const dockerKey: PluginKey<RunningDocker> = 'docker';

/**
 * Creates the docker plugin. `forwarding` routes published host ports to containers with Trellis's own rules; without
 * it, Docker publishes them. `onNewAddresses` is awaited before a container uses an address for the first time.
 */
export function dockerPlugin(
  forwarding: () => PortForwarding | null = () => null,
  settings: Partial<DockerConfig> = {},
  onNewAddresses?: () => Promise<void>,
): Plugin<RunningDocker> {
  return {
    name: dockerKey,
    start: (context) =>
      start(context, { ...defaultDockerConfig, ...settings }, { forwarding, onNewAddresses }),
  };
}

interface Parts extends BaseParts {
  /** Null in a sandbox, which does not own its images. */
  readonly registry: Registry | null;
  readonly containers: Containers;
  readonly observer: Observer;
  /** Returns the current desired state, or null until the first one arrives. */
  readonly view: () => DesiredView | null;
  /** Whether the container may be frozen, because this host does not hold its lease. */
  readonly isClosed: (containerId: string) => boolean;
}

/** Starts the plugin. This succeeds even if the engine is down or hung; the plugin then waits for it. */
async function start(
  context: PluginContext,
  config: DockerConfig,
  rules: Pick<BaseParts, 'forwarding' | 'onNewAddresses'>,
  borrowed?: Images,
): Promise<RunningDocker> {
  mkdirSync(context.stateDir, { recursive: true, mode: 0o700 });
  let view: DesiredView | null = null;
  const parts = await open({ context, config, view: () => view, ...rules }, borrowed);
  const { engine, observer } = parts;
  listenToEngine(parts);
  observer.start();
  parts.volumes.watchData(parts.onChange);
  return {
    runtime: runtimeOf(parts),
    facts: () => observer.fact(),
    engineState: () => engine.state,
    logFiles: () => logFilesOf(engine, observer),
    removePreviousMembership: async () => {
      await parts.previousIdentity.end();
      return parts.previousIdentity.ended;
    },
    formerHosts: () => parts.previousIdentity.hosts,
    addresses: () => parts.network.addresses,
    sharedBridges: () => parts.resources.networks.bridges,
    startSandbox: (own, isInternal) =>
      start(own, { ...config, isInternal, subnets: [] }, { forwarding: () => null }, parts.images),
    exclusive: parts.containers.exclusive.control({
      view: () => view,
      seen: (instance) => observer.containerOf(instance),
      missingSecrets: (instance) => parts.resources.files.missingSecrets(instance),
      pathProblem: (instance) => parts.hostPaths.problemOf(instance),
      faultOf: (instance) => parts.containers.tracker.faultOf(instance),
      failingMs: (instance) => parts.containers.tracker.failingMs(instance),
      onGates: () => observer.gatesChanged(),
      onStopped: (ids) => observer.containersStopped(ids),
    }),
    reconcile: async (given, signal) => {
      const desired = parts.hostPaths.follow(given);
      view = desired;
      parts.gates.setView(desired);
      observer.setView(desired);
      parts.resources.follow(desired);
      prefetchImages(parts, desired);
      return await parts.containers.reconcile(desired, signal);
    },
    stop: async () => {
      await Promise.all([engine.stop(), parts.registry?.close(), observer.settled()]);
    },
    purge: (signal) => purge(parts, signal),
  };
}

function listenToEngine(parts: Parts): void {
  const { engine, observer, context } = parts;
  const onEvent = (event: EngineEvent): void => {
    parts.containers.joined.onEvent(event);
    parts.containers.drift.onEvent(event);
    parts.containers.exclusive.onEvent(event);
    observer.onEvent(event);
  };
  const recheck = (reason: string): void => {
    parts.network.doubt();
    parts.containers.exclusive.standby.doubt();
    context.requestReconcile(reason);
  };
  engine.listen({
    isStopping: (id) => parts.lastExits.intended.isExpected(id),
    onRemoval: () => recheck('a network or an image was removed'),
    onEvent: context.timers.listener(onEvent, () => observer.relist()),
    onRelist: () => {
      parts.containers.drift.forget();
      observer.relist();
      recheck('connected to the container engine');
    },
    onState: () => {
      observer.changed();
      if (engine.isAway) context.requestReconcile('the container engine is not responding');
    },
  });
}

async function open(
  given: Pick<Parts, 'context' | 'config' | 'view' | 'forwarding' | 'onNewAddresses'>,
  borrowed?: Images,
): Promise<Parts> {
  const { context, config } = given;
  const { self, stateDir, log } = context;
  const engine = new Engine(context, config, hostFilter(self));
  const base = { ...given, engine };
  const fetch: Blobs['fetch'] = (hash, options) => fetchLayer(parts, hash, options);
  const registry = borrowed === undefined ? await Registry.open({ ...context, fetch }) : null;
  const repository = `trellis.internal/${self.clusterId.slice(0, 8)}-${self.hostId.slice(0, 4)}`;
  const network = new Network(base);
  const stores = {
    ...base,
    network,
    images: borrowed ?? imagesOf({ ...base, registry: registry!, repository }),
    volumes: new Volumes(base),
    hosts: new HostsFiles(context),
    hostPaths: new HostPaths(context),
  };
  const labels = new SelinuxLabels({ engine, log });
  const gates = new Gates();
  const onChange = (): void => observer.changed();
  const isClosed = (id: string): boolean => gates.mayBeFrozen(observer.labelsOf(id) ?? {});
  const lastExits = new LastExits({
    lastOutput: (id) => lastOutput(engine, id),
    wallMs: () => context.clock.wallMs(),
    onChange,
    own: new IntendedStops(context),
  });
  const shared: BaseParts = {
    ...stores,
    gates,
    lastExits,
    onChange,
    seen: () => observer,
    resources: new ContainerResources({ ...stores, ownNetwork: network.name, labels }),
    previousIdentity: new PreviousIdentity(base),
    trials: new TrialRecords(context),
    startOrder: new StartOrder({
      context,
      factOf: (name) => observer.fact().instances.find((fact) => fact.instance === name) ?? null,
    }),
    history: new RunHistory({
      dir: join(stateDir, 'past'),
      context,
      howOf: (id, exitCode) => lastExits.howOf(id, exitCode),
      read: (id, options) => outputLines(linesOf(parts, id, options)),
    }),
  };
  const containers = new Containers(shared);
  let isTidy = false;
  const onLook = async (): Promise<void> => {
    if (!isTidy) await removeLeftoverHelpers(engine, self, { isLeaving: false });
    isTidy = true;
    await afterScan(parts);
  };
  const observer: Observer = new Observer({ ...shared, containers, onLook });
  const parts: Parts = { ...given, ...shared, registry, containers, observer, isClosed };
  return parts;
}

/** Provides a layer to the built-in registry. Copying it from another local image avoids downloading it from another host. */
async function fetchLayer(
  { context, images }: Parts,
  hash: Hash,
  options: Parameters<Blobs['fetch']>[1],
): Promise<string> {
  const signal = options.signal ?? new AbortController().signal;
  // If the local copy fails, the layer is downloaded.
  if (!context.blobs.has(hash))
    await images.pushes.takeLocalLayer(hash, signal).catch((error: unknown) => {
      context.log.debug('docker.local-layer', { reason: reasonOf(error) });
    });
  return await context.blobs.fetch(hash, options);
}

async function afterScan(parts: Parts): Promise<void> {
  await parts.volumes.look();
  parts.observer.changed();
  // `logFiles` needs the engine's data directory.
  if (parts.observer.instances().length > 0) await parts.engine.setup();
  await collectGarbage(parts);
}

/**
 * Pulls the images of upcoming rollouts in the background. Errors are only logged here; they are reported when the
 * instance is replaced and the pull fails again.
 */
function prefetchImages({ engine, images, context }: Parts, { instances }: DesiredView): void {
  if (engine.state !== 'ok') return;
  for (const { replacement, instance } of instances) {
    if (replacement?.nextImage === undefined) continue;
    images.pulls.resolve(replacement.nextImage).catch((error: unknown) => {
      context.log.debug('docker.not-fetched-ahead', { instance, reason: reasonOf(error) });
    });
  }
}

/**
 * Removes unused images, networks and files. `view` is called for every decision, because the desired state may change
 * in the meantime.
 */
async function collectGarbage(parts: Parts): Promise<void> {
  const { view, images, observer } = parts;
  // Until the first desired state arrives, everything would look unused.
  if (view() === null) return;
  const desired = (): readonly DesiredInstance[] => view()?.instances ?? [];
  await parts.containers.tidyCommands(desired);
  const { imageIds, paths } = await parts.containers.inUse();
  const isWanted = (manifest: Hash): boolean =>
    desired().some(
      ({ clusterImage, replacement }) =>
        clusterImage?.manifest === manifest ||
        replacement?.nextImage?.clusterImage?.manifest === manifest,
    );
  const keepsImages = images.pulls.isBusy || parts.registry === null;
  const removed = keepsImages ? [] : await images.local.collect({ isWanted, imageIds });
  await parts.resources.networks.keepOnly(desired());
  await parts.resources.deployed.keepOnly(desired(), paths);
  await parts.resources.networkVolumes.keepOnly(desired());
  if (removed.length > 0) parts.context.log.info('docker.images-removed', { removed });
  const isHere = (instance: string): boolean =>
    desired().some((one) => one.instance === instance) ||
    view()?.keep.includes(instance) === true ||
    observer.instances().includes(instance);
  await parts.hosts.keepOnly((place) => isHere(instanceOf(place)));
  await parts.history.keepOnly(isHere);
}

/**
 * Removes everything that Trellis created in this engine and in the state directory. Rejects with ENGINE_UNREACHABLE if
 * the engine is down.
 */
async function purge(parts: Parts, signal: AbortSignal): Promise<void> {
  const { engine } = parts;
  const { self, stateDir } = parts.context;
  if ((await engine.ping()) !== 'ok') throw unreachable(engine.endpoint, engine.reason);
  await parts.containers.purge(signal);
  await removeLeftoverHelpers(engine, self, { isLeaving: true });
  await parts.resources.networks.keepOnly([]);
  await parts.resources.networkVolumes.keepOnly([]);
  await parts.network.remove();
  if (parts.registry !== null) await parts.images.local.purge();
  await parts.lastExits.intended.forget();
  await parts.startOrder.written();
  await parts.trials.written();
  await parts.history.forget();
  await parts.hostPaths.forget();
  const files = [
    'volumes.json',
    'volume-beginnings.json',
    'unused-images.json',
    'addresses.json',
    'carried',
    'ended.json',
    'own-ends.json',
    'tries.json',
    'before.json',
    'registry.json',
    'hosts',
    'past',
    namesFile,
  ];
  for (const file of files) await rm(join(stateDir, file), { recursive: true, force: true });
}

/** Reads one container's log as lines. */
function linesOf(
  { engine, isClosed }: Parts,
  containerId: string,
  options: Omit<LogOptions, 'follow'> & { follow?: boolean },
): AsyncGenerator<ReadLine> {
  const asked = { follow: false, ...options, timestamps: true };
  return readLines(logs(engine, containerId, asked, isClosed(containerId)), engine.masker);
}

function runtimeOf(parts: Parts): ContainerRuntime {
  const { engine, observer, volumes, history, isClosed } = parts;
  return {
    logs: (containerId, options) => {
      const output = logs(engine, containerId, options, isClosed(containerId));
      const whole = options.timestamps === true ? oneTimestampPerLine(output) : output;
      return maskPieces(whole, engine.masker);
    },
    lines: (containerId, options) => outputLines(linesOf(parts, containerId, options)),
    pastLines: ({ instance, containerId }, span) => {
      const { signal } = span;
      const read = async function* (tail: number | undefined): AsyncGenerator<ReadLine> {
        if (containerId === '') return;
        try {
          yield* linesOf(parts, containerId, { signal, ...definedFields({ tail }) });
        } catch (error) {
          // The container was just removed and recreated. Its log lines were saved before the removal, and are read
          // from there.
          if (!(error instanceof PluginError) || error.code !== 'NOT_FOUND') throw error;
        }
      };
      const former = () => maskLines(history.lines(instance), engine.masker());
      return newestLines({ read, former }, span);
    },
    runs: (instance) => history.runs(instance),
    startedAt: async (containerId) =>
      isClosed(containerId) ? null : await startedAt(engine, containerId),
    exec: async (containerId, options) => {
      const begin = options.transfer === undefined ? exec : transfer;
      if (!isClosed(containerId)) return await begin(engine, containerId, options);
      // A command in a frozen container would hang until it is thawed.
      const reason =
        'cannot run commands in this container because this host does not hold its lease';
      const todo = 'use the host that holds the lease, which `trellis lease ls` shows';
      throw new PluginError('CONFLICT', { reason, todo }, `${containerId}: ${reason}`);
    },
    ...imageFunctions(parts),
    volumes: () => volumes.details(),
    removeVolume: async (name) => {
      await volumes.remove(name);
      observer.changed();
    },
    acceptHostPaths: (isDryRun) => parts.hostPaths.accept(isDryRun),
    othersVolumes: () => othersVolumes(engine),
    engine: async () => {
      const state = await engine.ping();
      const { product, reason, endpoint } = engine;
      const version = product && { version: product.version, apiVersion: product.apiVersion };
      if (state !== 'ok') return { state, endpoint, ...version, reason };
      const info = await engine.describe();
      const faults = product === null ? [] : findEngineProblems(product, info);
      return { state, endpoint, ...version, dataDir: info.DockerRootDir, faults };
    },
  };
}
