/**
 * Manages this host's workload: its plugins, the reconcile loop that drives them, and their part of the desired state.
 * It exists while the host is a member, and stopping it leaves all containers running.
 */
import { dockerPlugin, dockerKey, type RunningDocker } from '../../plugins/docker/plugin.ts';
import { inventoryPlugin, inventoryKey } from '../../plugins/inventory/inventory.ts';
import {
  containerFilter,
  portForwarder,
  secretSource,
  type DesiredView,
  type ReconcileOutcome,
  type PluginKey,
  type RunningPlugin,
} from '../../plugins/api.ts';
import type { ContainerRuntime } from '../../plugins/container-runtime.ts';
import type { HostId } from '../../crdt/ids.ts';
import { type InstancesFact, instancesTopic } from '../../crdt/facts/instances-fact.ts';
import { keepBlobReplicas } from '../member/blob-replicas.ts';
import { serviceProject } from '../member/service-project.ts';
import { StartupWait } from '../member/startup-wait.ts';
import type { BlobTransfer } from '../net/blob-transfer.ts';
import { ClusterError } from '../base/errors.ts';
import { idleScale } from '../base/idle-scale.ts';
import type { Symptom } from '../base/problem.ts';
import { hostFaults } from '../health/alerts/host-faults.ts';
import { DataDisks } from '../health/load/data-disks.ts';
import { LoadHistory } from '../health/load/load-history.ts';
import type { Random, Timer } from '../base/ports.ts';
import { reportedInstances } from '../plan/reported.ts';
import { writtenDirectories } from '../plan/data/written-paths.ts';
import { PluginHost, type Started } from './reconcile/plugin-host.ts';
import { Reconciler, withReconcile } from './reconcile/reconciler.ts';
import { removeGates } from '../exclusive/guard-process.ts';
import { applyStorageReadiness, storageControl } from '../exclusive/storage-readiness.ts';
import { storageDriver, type StorageDriver, volumeDriver } from '../../plugins/storage-api.ts';
import { daemonPluginOwners, daemonPlugins } from '../../plugins/generated/daemon.ts';
import type { HostPart, HostContext } from './plugin.ts';
import type { InventoryFact } from '../../crdt/facts/inventory-fact.ts';
import { defaultConfig } from '../base/config.ts';
import { scaledTimeouts } from '../member/timeouts.ts';
import { collectBlobs } from '../member/blob-collection.ts';
import { withHostServices } from '../../plugins/host-services/plugin.ts';
import { linkTargets } from '../../crdt/levels.ts';
import { isWitness } from '../../crdt/witness-hosts.ts';
import { Timers } from '../../plugins/timers.ts';
import { isCode } from '../base/system-calls.ts';
import { memoized } from '../../crdt/memoized.ts';

export interface WorkloadOptions extends Omit<
  HostContext,
  'find' | 'load' | 'requestReconcile' | 'isSynced' | 'faults' | 'timers' | 'statePlace'
> {
  readonly blobs: BlobTransfer;
  readonly random: Random;
}

const purgeMsMax = 300_000;
/**
 * How long to wait for the lease that ensures that a one-time action runs on only one host. Another host may be
 * requesting it at the same time.
 */
const onceMsMax = 5_000;
/** Cluster changes within this interval are handled in one batch. */
const changeDebounceMs = 20;
/** After a batch, the next one waits this many times as long as it took, so that a busy host handles larger batches. */
const changeRestFactor = 8;
const changeRestMsMax = 400;

const noView = {};
const serialized = memoized((view: Partial<DesiredView>) =>
  Object.fromEntries(Object.entries(view).map(([field, value]) => [field, JSON.stringify(value)])),
);

export class Workload {
  isStarted = false;
  readonly #options: WorkloadOptions;
  readonly #host: PluginHost;
  readonly #timers: Timers;
  #reconciler: Reconciler | null = null;
  /** The plugins of this host, in start order. */
  readonly #parts: readonly HostPart[];
  /** For each part that a listed plugin has created, the name of that plugin and the timers of its `HostContext`. */
  readonly #owners = new Map<string, { readonly name: string; readonly timers: Timers }>();
  /** The running plugins and the services of all plugins, by their keys. */
  readonly #services = new Map<string, object>();
  #stopListening: () => void = () => {};
  #changeTimer: Timer | null = null;
  #changeRestUntilMs = 0;
  readonly #initialSync: StartupWait;
  readonly load: LoadHistory;
  readonly disks: DataDisks;
  /** The serialized locations of this host's storage after the last reconcile, used to detect changes. */
  #storageLocations: string | undefined = undefined;
  /** The plan and the desired state at the end of the last batch of changes. */
  #batched: { readonly plan?: string | undefined; readonly view: DesiredView | null } = {
    view: null,
  };
  /** The desired states that plugins have received since the last batch. A later change may have undone them. */
  readonly #interimViews = new Set<DesiredView>();
  /**
   * The IDs that this host had in earlier cluster memberships, for which the leftover resources have already been
   * removed.
   */
  readonly #formerHosts = new Set<HostId>();

  constructor(options: WorkloadOptions) {
    const { member, store, clock, log, blobs, leases } = options;
    this.#options = options;
    this.#timers = new Timers(clock);
    this.load = new LoadHistory({
      stateDir: store.stateDir,
      running: () =>
        reportedInstances(this.#docker?.facts()).filter(({ state }) => state === 'running'),
      clock,
      log,
    });
    this.disks = new DataDisks({
      stateDir: store.stateDir,
      clock,
      places: () => {
        const own = this.#storage?.facts().storage ?? [];
        return writtenDirectories(member.node.envView(), new Set(own.map(({ name }) => name)));
      },
    });
    this.#initialSync = new StartupWait({
      node: member.node,
      clock,
      timers: this.#timers,
      isGuardKnown: () => leases.link.status() !== null && leases.workload.isSettled,
      onWaitOver: () => this.#reconciler?.request(),
    });
    this.#parts = this.#createParts();
    const { clusterId, self, env } = member.node;
    this.#host = new PluginHost({
      self: { clusterId, hostId: self.host, env },
      clock,
      log,
      blobs,
      timersOf: (plugin) => member.pluginErrors.timersOf(this.#ownerOf(plugin)),
      secrets: this.find(secretSource)!,
      allowedPaths: () => linkTargets(member.node.envView()),
      projectOf: (service) => serviceProject(member, service),
      stateDir: (plugin) => store.pluginDir(plugin),
      requestReconcile: (plugin, reason) => {
        log.debug('reconcile.requested', { plugin, reason });
        this.#reconciler?.request(plugin);
      },
      publish: (topic, value) => {
        member.node.publishFact(topic, value);
        if (topic === instancesTopic)
          member.ownFact.publish({ engine: (value as InstancesFact).engine.state });
      },
      reportDamage: this.#options.member.damaged.report,
      once: (lease, number) => leases.holds.claim(lease, number, onceMsMax),
      onLateStart: (started) => this.#addLatePlugin(started),
    });
  }

  #createParts(): readonly HostPart[] {
    const context: Omit<HostContext, 'timers'> = {
      ...this.#options,
      load: this.load,
      statePlace: (plugin) => ({
        stateDir: this.#options.store.pluginDir(plugin),
        reportDamage: this.#options.member.damaged.report,
      }),
      find: (key) => this.find(key),
      requestReconcile: (filter = () => true) => this.#reconciler?.requestSome(filter),
      isSynced: () => this.#initialSync.isOver(),
      faults: () => this.faults(),
    };
    const parts = daemonPlugins.flatMap((plugin, index) => {
      const name = daemonPluginOwners[index]!;
      const timers = context.member.pluginErrors.timersOf(name);
      const part = plugin.host?.({ ...context, timers });
      if (part !== undefined) this.#owners.set(part.plugin.name, { name, timers });
      return part ?? [];
    });
    for (const [key, service] of parts.flatMap(({ services = {} }) => Object.entries(services)))
      this.#services.set(key, service);
    const intervalScale = (): number => idleScale(context.member.node.allHosts().length);
    return [
      {
        plugin: inventoryPlugin({ stateDir: context.store.stateDir, intervalScale }),
        ignoredFields: ['instances', 'routes', 'keep', 'leaving'],
      },
      ...parts.filter(({ startsBeforeDocker }) => startsBeforeDocker === true),
      {
        plugin: withHostServices(
          dockerPlugin(
            () => this.find(portForwarder)?.forwarding ?? null,
            scaledTimeouts().engine,
            async () => await this.find(containerFilter)?.coverNewAddresses(),
          ),
        ),
        opens: ['fixed'],
      },
      ...parts.filter(({ startsBeforeDocker }) => startsBeforeDocker !== true),
    ];
  }

  #ownerOf(part: string): string {
    return this.#owners.get(part)?.name ?? part;
  }

  async start(): Promise<void> {
    const { member, blobs, clock, random, log } = this.#options;
    const started = await this.#host.start(this.#parts.map(({ plugin }) => plugin));
    for (const { name, running } of started) this.#services.set(name, running);
    this.isStarted = true;
    for (const [plugin, reason] of this.#host.disabled) {
      member.node.emit({
        kind: 'plugin.disabled',
        severity: 'warn',
        text: `plugin ${plugin} failed to start and will be retried automatically: ${reason}`,
      });
    }
    this.#initialSync.start();
    const wrapped = started.map((one) => this.#wrap(one));
    this.#reconciler = new Reconciler(wrapped, {
      clock,
      random,
      log,
      config: defaultConfig,
      view: () => this.#view(),
      isExpected: ({ code, item }) =>
        (code === 'ENGINE_UNREACHABLE' || item === 'engine-rules') && this.isWitness(),
      planKey: () => member.node.committedPlan()?.pointerHash ?? null,
      onOutcome: (plugin, outcome) => this.#onOutcome(plugin, outcome),
    });
    this.#stopListening = member.node.onChange(
      (isOnlyReports) => isOnlyReports || this.#onClusterChange(),
    );
    this.#attachLeases();
    this.#reconciler.request();
    keepBlobReplicas({ node: member.node, blobs, clock, log }, this.#timers);
    collectBlobs(member.node, blobs, { timers: this.#timers, log }, () => this.#neededBlobs());
    this.load.start();
    for (const { plugin, background } of this.#parts)
      this.#owners.get(plugin.name)?.timers.run(() => background?.start?.());
  }

  /** Returns null if a plugin cannot tell. */
  #neededBlobs(): readonly string[] | null {
    const { member, blobs } = this.#options;
    const results = daemonPlugins.map((plugin, index) =>
      member.pluginErrors.call(daemonPluginOwners[index]!, 'listing the files that it needs', () =>
        plugin.neededBlobs?.(member.node, blobs),
      ),
    );
    return results.some(({ hasFailed }) => hasFailed)
      ? null
      : results.flatMap(({ value }) => value ?? []);
  }

  /** Applies every plugin's `wrap` hook. Later plugins wrap earlier ones, so their conditions are checked first. */
  #wrap({ name, running }: Started): Started {
    const own = this.#parts.find(({ plugin }) => plugin.name === name)!;
    const rendered = withReconcile(running, (view, signal) =>
      view.unrendered?.includes(this.#ownerOf(name)) === true
        ? Promise.resolve({ changes: [], failures: [], pending: [name] })
        : running.reconcile(view, signal),
    );
    return {
      name,
      running: this.#parts.reduce((inner, part) => part.wrap?.(inner, own) ?? inner, rendered),
    };
  }

  #attachLeases(): void {
    this.#options.leases.attach({
      control: this.#docker?.exclusive ?? null,
      runtime: this.runtime,
      storage: storageControl(this.#storage, this.find(volumeDriver)!),
      requestReconcile: () => this.#reconciler?.request(dockerKey),
    });
  }

  #addLatePlugin(started: Started): void {
    this.#services.set(started.name, started.running);
    this.#options.member.node.emit({
      kind: 'plugin.started',
      severity: 'info',
      text: `plugin ${started.name} started`,
    });
    if (this.#reconciler === null) return;
    this.#attachLeases();
    this.#reconciler.add(this.#wrap(started));
    this.#reconciler.request();
  }

  #view(): DesiredView | null {
    const { member } = this.#options;
    const wanted = member.node.desiredView(member.ownFact.advertise());
    // A change can be undone before it is announced, as when a lease is frozen for a moment.
    if (wanted !== null && wanted !== this.#batched.view) this.#interimViews.add(wanted);
    const view = wanted === null ? null : applyStorageReadiness(wanted, this.#storage);
    return view === null || this.#initialSync.isOver() ? view : { ...view, isEarly: true };
  }

  /**
   * Handles a cluster change by requesting a reconcile only from the plugins whose desired state changed. Hosts publish
   * status updates constantly, so reconciling on every change would make them trigger each other forever.
   */
  #onClusterChange(): void {
    if (this.#changeTimer !== null) return;
    const { clock } = this.#options;
    const delayMs = Math.max(changeDebounceMs, this.#changeRestUntilMs - clock.monotonicMs());
    this.#changeTimer = clock.setTimer(delayMs, () => {
      this.#changeTimer = null;
      const startMs = clock.monotonicMs();
      this.#reconcileChanges();
      const endMs = clock.monotonicMs();
      const restMs = Math.min(changeRestMsMax, (endMs - startMs) * changeRestFactor);
      this.#changeRestUntilMs = endMs + restMs;
    });
  }

  #reconcileChanges(): void {
    const { member } = this.#options;
    const view = member.node.desiredView(member.ownFact.advertise());
    const plan = member.node.committedPlan()?.pointerHash;
    const changed = [this.#batched.view, ...this.#interimViews].flatMap((earlier) =>
      (Object.keys({ ...earlier, ...view }) as (keyof DesiredView)[]).filter(
        (field) => serialized(earlier ?? noView)[field] !== serialized(view ?? noView)[field],
      ),
    );
    const isNewPlan = plan !== this.#batched.plan;
    this.#batched = { plan, view };
    this.#interimViews.clear();
    const affected = this.#parts
      .filter((part) => isNewPlan || changed.some((field) => this.#reads(part, field)))
      .map(({ plugin }) => plugin.name);
    this.#reconciler?.requestSome((name) => affected.includes(name));
  }

  #reads(part: HostPart, field: keyof DesiredView): boolean {
    const owner = this.#parts.find(({ privateFields }) => privateFields?.includes(field));
    return owner === undefined ? part.ignoredFields?.includes(field) !== true : owner === part;
  }

  /** Stops the plugins and the reconcile loop, leaving all containers running. */
  async stop(): Promise<void> {
    await this.#stopBackgroundWork();
    await this.#host.stop();
  }

  /** Asks the other hosts which replicas `purge` may delete, while this host is still a member. */
  async prepareToLeave(): Promise<void> {
    await this.#storage?.prepareToLeave();
  }

  /** Removes everything that Trellis manages on this host, and returns what could not be removed. */
  async purge(wasWitness: boolean): Promise<readonly string[]> {
    await this.#stopBackgroundWork();
    for (const { background } of this.#parts) background?.purge?.();
    // Ignore the caller's abort signal: the host has already left the cluster, so the cleanup cannot be undone halfway.
    return this.#host.purge(
      this.#timers.timeout(purgeMsMax),
      (error) => isCode(error, 'ENGINE_UNREACHABLE') && wasWitness,
    );
  }

  isWitness(): boolean {
    const { node } = this.#options.member;
    return node.hosts().some((host) => host.id === node.self.host && isWitness(host));
  }

  async #stopBackgroundWork(): Promise<void> {
    this.#timers.stop();
    for (const { timers } of this.#owners.values()) timers.stop();
    this.#stopListening();
    this.#changeTimer?.cancel();
    this.load.stop();
    for (const { background } of this.#parts) background?.stop?.();
    await this.#reconciler?.stop();
    this.#reconciler = null;
  }

  /**
   * Removes containers left over from this host's previous cluster membership and returns their names. If the container
   * engine is unavailable, returns none, and the cleanup happens later, before any container is started.
   */
  async removePreviousMembership(): Promise<readonly string[]> {
    try {
      const ended = (await this.#docker?.removePreviousMembership()) ?? [];
      this.#clearFormerHosts();
      return ended;
    } catch (error) {
      this.#options.log.warn('workload.former-life', { error: String(error) });
      return [];
    }
  }

  /**
   * Removes the cgroups, firewall rules and service names left over from this host's earlier cluster memberships, once
   * their containers are gone.
   */
  #clearFormerHosts(): void {
    for (const { clusterId, hostId } of this.#docker?.formerHosts() ?? []) {
      if (this.#formerHosts.has(hostId)) continue;
      this.#formerHosts.add(hostId);
      removeGates(clusterId.slice(0, 8), hostId, this.#options.log);
      for (const { plugin } of this.#parts)
        this.find<RunningPlugin>(plugin.name)?.forget?.({ clusterId, hostId });
    }
  }

  get runtime(): ContainerRuntime | null {
    return this.#docker?.runtime ?? null;
  }

  get #docker(): RunningDocker | null {
    return this.find(dockerKey);
  }

  get #storage(): StorageDriver | null {
    return this.find(storageDriver);
  }

  /** Returns a running plugin or one of its services, or null if it has not started. */
  find<Service>(key: PluginKey<Service>): Service | null {
    return (this.#services.get(key) as Service | undefined) ?? null;
  }

  faults(): readonly Symptom[] {
    const failures = this.#reconciler?.failures() ?? [];
    const { damaged, pluginErrors } = this.#options.member;
    const reported = this.#parts.flatMap(({ plugin, background }) => {
      if (background?.faults === undefined) return [];
      const list = (): readonly Symptom[] | undefined => background.faults?.();
      return (
        pluginErrors.call(this.#ownerOf(plugin.name), 'listing its problems', list).value ?? []
      );
    });
    return [
      ...hostFaults({ failures, disabled: this.#host.disabled }),
      ...damaged.faults(),
      ...pluginErrors.blockedFiles(),
      ...reported,
      ...pluginErrors.problems(),
    ];
  }

  /** Refreshes the host inventory. Throws PLUGIN_FAILED if the inventory plugin is not running. */
  async rescan(): Promise<InventoryFact> {
    const inventory = this.find(inventoryKey);
    if (inventory === null)
      throw new ClusterError('PLUGIN_FAILED', {
        plugin: 'inventory',
        reason: 'the plugin is not running',
      });
    return inventory.rescan();
  }

  #onOutcome(plugin: string, outcome: ReconcileOutcome): void {
    const { member, log } = this.#options;
    if (outcome.changes.length > 0) {
      log.info('reconcile.changed', { plugin, changes: outcome.changes.slice(0, 20) });
      // Every host updates its forwarding rules when any instance changes, and every event is sent to every host.
      const isLogOnly = plugin === 'names' && member.node.replica.sync.isLarge;
      for (const change of isLogOnly ? [] : outcome.changes.slice(0, 8))
        member.node.emit({ kind: `${plugin}.changed`, severity: 'info', text: change });
    }
    for (const failure of outcome.failures)
      log.warn('reconcile.failed', {
        plugin,
        item: failure.item,
        // Do not use the key `code`, which the logger redacts because it could be an invitation code.
        failure: failure.code,
        reason: failure.message,
      });
    const disks = JSON.stringify(this.#storage?.diskStates());
    if (disks !== this.#storageLocations) this.#reconciler?.request();
    this.#storageLocations = disks;
    if (plugin === dockerKey && this.#docker !== null) {
      this.#clearFormerHosts();
      // Publish the container engine's state immediately. A host cannot acquire leases until it reports a working
      // engine, and the Docker plugin may publish its own status only later.
      member.ownFact.publish({ engine: this.#docker.engineState() });
      this.#options.leases.onDockerOutcome(outcome);
    }
    if (this.#reconciler?.hasRun() === true) member.ownFact.markReady();
    const plan = this.#reconciler?.settledPlan() ?? member.ownFact.published?.plan ?? null;
    const isBusy = this.#reconciler?.isBusy() === true || this.#docker === null;
    member.ownFact.publish({ plan, isBusy });
  }
}
