/**
 * The work of this host: its plugins, the loop that drives them, and the desired slice they get. Lives while the host is a
 * member; ends without touching anything that runs.
 */
import { join } from 'node:path';
import { balancerTopic } from '../crdt/facts/balancer-fact.ts';
import { balancerPlugin } from '../plugins/balancer/plugin.ts';
import type { DockerPlugin, RunningDocker } from '../plugins/docker/plugin.ts';
import { dockerPlugin } from '../plugins/docker/plugin.ts';
import { filesPlugin } from '../plugins/files/plugin.ts';
import { firewallName, firewallPlugin } from '../plugins/firewall/plugin.ts';
import type { RunningFirewall } from '../plugins/firewall/plugin.ts';
import { inventoryPlugin } from '../plugins/inventory/inventory.ts';
import type { RunningInventory } from '../plugins/inventory/inventory.ts';
import { namesPlugin, namesPluginWith } from '../plugins/names/names.ts';
import type { RunningNames } from '../plugins/names/names.ts';
import { storagePlugin } from '../plugins/storage/plugin.ts';
import type { RunningStorage } from '../plugins/storage/running-storage.ts';
import type {
  ContainerRuntime,
  DesiredView,
  ReconcileOutcome,
  RunningPlugin,
} from '../plugins/api.ts';
import type { HostId } from '../crdt/ids.ts';
import type { InstancesFact } from '../crdt/facts/instances-fact.ts';
import { Certificates } from './certificates/certificates.ts';
import { BlobCollection } from './member/blob-collection.ts';
import { BlobCopies } from './member/blob-copies.ts';
import { firewallPorts } from './member/firewall-ports.ts';
import { FirstSight } from './member/first-sight.ts';
import type { BlobTransfer } from './net/blob-transfer.ts';
import { ClusterError } from './errors.ts';
import type { HostFault } from './alerts/host-fault.ts';
import { enginePlugin, hostFaults } from './alerts/host-faults.ts';
import type { OwnMember } from './member/own-member.ts';
import type { Config } from './config.ts';
import type { Leases } from './exclusive/leases.ts';
import { DataDisks } from './load/data-disks.ts';
import { LoadHistory } from './load/load-history.ts';
import type { Clock, Log, Random, Timer } from './ports.ts';
import { leaseNameOf } from './plan/leases.ts';
import { reportedInstances } from './plan/reported.ts';
import { writtenPlaces } from './plan/written-paths.ts';
import { PluginHost } from './reconcile/plugin-host.ts';
import type { Started } from './reconcile/plugin-host.ts';
import { FirewallFirst } from './reconcile/firewall-first.ts';
import { Reconciler, withReconcile } from './reconcile/reconciler.ts';
import { removeGates } from './exclusive/guard-process.ts';
import { heldAgoBy, pauseBy, storageControl, storagePorts } from './exclusive/storage-control.ts';
import type { Store } from './store/open-store.ts';
import { onStorageAsItIs } from './exclusive/work-on-storage.ts';

export interface WorkloadOptions {
  readonly member: OwnMember;
  readonly store: Store;
  readonly blobs: BlobTransfer;
  readonly leases: Leases;
  readonly config: Config;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Log;
  readonly runDir: string;
  /** Null: not touched. */
  readonly hostsFile: string | null;
}

/** Facts that others and the operations read; a plugin publishes under its own name. */
const dockerName = enginePlugin;
const storageName = 'storage';
const purgeMsMax = 300_000;
/** Another host may be asking for the same at this moment. */
const onceMsMax = 5_000;
/** Changes within this time are looked at together. */
const lookDelayMs = 20;

export class Workload {
  /** Plugins answer from then on. */
  isStarted = false;
  readonly #options: WorkloadOptions;
  readonly #host: PluginHost;
  #reconciler: Reconciler | null = null;
  #docker: RunningDocker | null = null;
  #inventory: RunningInventory | null = null;
  #names: RunningNames | null = null;
  #storage: RunningStorage | null = null;
  readonly #running = new Map<string, RunningPlugin>();
  #stopListening: () => void = () => {};
  #lookTimer: Timer | null = null;
  readonly #copies: BlobCopies;
  readonly #collection: BlobCollection;
  readonly #sight: FirstSight;
  readonly #firewallFirst: FirewallFirst;
  readonly load: LoadHistory;
  readonly disks: DataDisks;
  readonly certificates: Certificates;
  /** Places of this host's storage at the last outcome, as text. */
  #grounds: string | undefined = undefined;
  /** Desired view at the last look, as text. `ways`: to services, wherever they run. */
  #viewKeys = { own: '', ways: '', sites: '' };
  /** Members that this host was, and of which nothing is left. */
  readonly #formerHosts = new Set<HostId>();

  constructor(options: WorkloadOptions) {
    const { member, store, clock, log, blobs, leases } = options;
    this.#options = options;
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
        return writtenPlaces(member.node.envView(), new Set(own.map(({ name }) => name)));
      },
    });
    this.#copies = new BlobCopies({ node: member.node, blobs, clock, log });
    this.#collection = new BlobCollection({ node: member.node, blobs, clock, log });
    this.#sight = new FirstSight({
      node: member.node,
      clock,
      isGuardKnown: () => leases.link.status() !== null && leases.workload.isSettled,
      onSight: () => this.#reconciler?.request(),
    });
    this.#firewallFirst = new FirewallFirst(clock, () =>
      this.#reconciler?.requestOthers(firewallName),
    );
    this.certificates = this.#makeCertificates();
    const { clusterId, self, env } = member.node;
    this.#host = new PluginHost({
      self: { clusterId, hostId: self.host, env },
      clock,
      log,
      blobs,
      stateDir: (plugin) => store.pluginDir(plugin),
      requestReconcile: (plugin, reason) => {
        log.debug('reconcile.requested', { plugin, reason });
        // A port that is free again is what a container may have waited for.
        this.#reconciler?.request(plugin === namesPlugin.name ? undefined : plugin);
      },
      publish: (topic, value) => {
        member.node.publishFact(topic, value);
        if (topic === dockerName)
          member.ownFact.publish({ engine: (value as InstancesFact).engine.state });
      },
      // A majority has granted exactly this epoch to nobody before, and never will again.
      once: (lease, number) =>
        leases.holds.withLease(lease, { epochMin: number, waitMs: onceMsMax }, (hold) =>
          Promise.resolve(hold.epoch === number),
        ),
      onLateStart: (started) => this.#joinLate(started),
    });
  }

  #makeCertificates(): Certificates {
    const { member, store, clock, log, leases } = this.#options;
    return new Certificates({
      node: member.node,
      streams: member.network,
      withLease: (...given) => leases.holds.withLease(...given),
      dir: store.pluginDir('certificates'),
      clock,
      log,
      hasHeardAll: () => this.#sight.isOver(),
      onHeld: () => this.#reconciler?.request(balancerTopic),
    });
  }

  async start(): Promise<void> {
    const { member, leases, clock, random, log, config, store, runDir, hostsFile } = this.#options;
    const started = await this.#host.start([
      { plugin: inventoryPlugin, config: { stateDir: store.stateDir } },
      {
        plugin: storagePlugin(
          storagePorts(member, {
            reserved: [store.stateDir, runDir],
            pause: pauseBy(leases.link, member.node.env, { clock, log }),
            heldAgoMs: heldAgoBy(leases.link, member.node.env, member.node.self.host),
            restart: (id) =>
              leases.workload.restart(leaseNameOf(member.node.env, { kind: 'storage', id })),
            whileStopped: (id, work) =>
              leases.workload.whileStopped(
                leaseNameOf(member.node.env, { kind: 'storage', id }),
                work,
              ),
          }),
        ),
        config: undefined,
      },
      {
        plugin: dockerPlugin(() => this.#names?.forwarding ?? null) as DockerPlugin,
        config: undefined,
      },
      {
        plugin: namesPluginWith(() => this.#docker?.sharedBridges() ?? null),
        config: { hostsFile },
      },
      {
        plugin: balancerPlugin({
          runDir: join(runDir, 'lb'),
          certificate: (id) => this.certificates.store.held.get(id)?.pem ?? null,
          stamp: () => this.certificates.store.stamp,
          thumbprint: () => this.certificates.store.account?.thumbprint ?? null,
        }),
        config: undefined,
      },
      { plugin: filesPlugin(), config: undefined },
      { plugin: firewallPlugin(firewallPorts(member, () => this.#docker)), config: undefined },
    ]);
    for (const one of started) this.#meet(one);
    this.isStarted = true;
    for (const [plugin, reason] of this.#host.disabled) {
      member.node.emit({
        kind: 'plugin.disabled',
        severity: 'warn',
        text: `plugin ${plugin} is off, and tried again by itself: ${reason}`,
      });
    }
    this.#sight.start();
    const gated = started.map((one) => this.#gated(one));
    this.#reconciler = new Reconciler(gated, {
      clock,
      random,
      log,
      config,
      view: () => this.#view(),
      planKey: () => member.node.committedPlan()?.pointerHash ?? null,
      onOutcome: (plugin, outcome) => this.#onOutcome(plugin, outcome),
    });
    this.#stopListening = member.node.onChange(() => this.#lookAgain());
    this.#attachLeases();
    this.#reconciler.request();
    this.#copies.start();
    this.#collection.start();
    this.load.start();
    this.certificates.start();
  }

  #meet({ name, running }: Started): void {
    this.#running.set(name, running);
    if (name === inventoryPlugin.name) this.#inventory = running as RunningInventory;
    if (name === dockerName) this.#docker = running as RunningDocker;
    if (name === namesPlugin.name) this.#names = running as RunningNames;
    if (name === storageName) this.#storage = running as RunningStorage;
  }

  #gated({ name, running }: Started): Started {
    const first = this.#firewallFirst;
    if (name === firewallName) return { name, running: first.firewall(running) };
    if (name === balancerTopic) return { name, running: first.opener(running, ['site']) };
    if (name === dockerName)
      return { name, running: first.opener(this.#afterSnapshots(running), ['fixed']) };
    if (running === this.#names)
      return { name, running: first.opener(this.#afterFirstSight(running), ['number', 'fixed']) };
    return { name, running: running === this.#storage ? this.#whileMember(running) : running };
  }

  #attachLeases(): void {
    const storage = this.#storage;
    this.#options.leases.attach({
      control: this.#docker?.exclusive ?? null,
      runtime: this.runtime,
      storage: storage === null ? null : storageControl(storage),
      requestReconcile: () => this.#reconciler?.request(dockerName),
    });
  }

  /** Takes a plugin in that started after the others, which have done without it so far. */
  #joinLate(started: Started): void {
    this.#meet(started);
    this.#options.member.node.emit({
      kind: 'plugin.started',
      severity: 'info',
      text: `plugin ${started.name} runs`,
    });
    if (this.#reconciler === null) return;
    this.#attachLeases();
    this.#reconciler.add(this.#gated(started));
    this.#reconciler.request();
  }

  #view(): DesiredView | null {
    const { member } = this.#options;
    const wanted = member.node.desiredView(member.ownFact.advertise());
    const view = wanted === null ? null : onStorageAsItIs(wanted, this.#storage);
    return view === null || this.#sight.isOver() ? view : { ...view, isEarly: true };
  }

  /** A new image may migrate the data as soon as it starts. */
  #afterSnapshots(running: RunningPlugin): RunningPlugin {
    return withReconcile(running, async (view, signal) => {
      await this.#storage?.beforeUpdate(view);
      return await running.reconcile(view, signal);
    });
  }

  #afterFirstSight(running: RunningPlugin): RunningPlugin {
    // The view says itself whether it was early: one made before all hosts had spoken would close ports that lead to running work.
    return withReconcile(running, async (view, signal) =>
      view.isEarly === true
        ? { changes: [], failures: [], pending: ['waiting for what others run'] }
        : await running.reconcile(view, signal),
    );
  }

  /** Nobody has taken storage away from a host that was put out: all of it stays as it is. */
  #whileMember(running: RunningPlugin): RunningPlugin {
    return withReconcile(running, async (view, signal) =>
      this.#options.member.node.exclusion() === null
        ? await running.reconcile(view, signal)
        : { changes: [], failures: [] },
    );
  }

  /**
   * Something in the cluster changed. Plugins are bothered only when it changes what they are to do: hosts tell each other
   * facts about themselves all the time, and two that reconciled at each other's every word would never rest.
   */
  #lookAgain(): void {
    if (this.#lookTimer !== null) return;
    this.#lookTimer = this.#options.clock.setTimer(lookDelayMs, () => {
      this.#lookTimer = null;
      const { member } = this.#options;
      const {
        routes = null,
        balancer,
        siteNames,
        ...rest
      } = member.node.desiredView(member.ownFact.advertise()) ?? {};
      const own = `${member.node.committedPlan()?.pointerHash ?? ''} ${JSON.stringify(rest)}`;
      const ways = JSON.stringify([routes, siteNames]);
      const sites = JSON.stringify(balancer ?? null);
      // Each container that starts anywhere changes where services are reached, which is nothing to storage.
      if (own !== this.#viewKeys.own) this.#reconciler?.request();
      else if (ways !== this.#viewKeys.ways) this.#reconciler?.requestOthers(storageName);
      else if (sites !== this.#viewKeys.sites) this.#reconciler?.request(balancerTopic);
      this.#viewKeys = { own, ways, sites };
    });
  }

  /** Everything keeps running. */
  async stop(): Promise<void> {
    await this.#rest();
    await this.#host.stop();
  }

  /** Removes what we own on this host; returns what could not be removed. */
  async purge(): Promise<readonly string[]> {
    await this.#storage?.prepareToLeave();
    await this.#rest();
    this.certificates.store.purge();
    // The caller's own signal does not count here: the host is no member any more, and there is no way back.
    return this.#host.purge(AbortSignal.timeout(purgeMsMax));
  }

  async #rest(): Promise<void> {
    this.#stopListening();
    this.#lookTimer?.cancel();
    this.#copies.stop();
    this.#collection.stop();
    this.#sight.stop();
    this.#firewallFirst.stop();
    this.load.stop();
    this.certificates.stop();
    await this.#reconciler?.stop();
    this.#reconciler = null;
  }

  /**
   * Ends containers that this host ran as another member; returns their names. Without an engine there are none yet, and it happens
   * before anything is started there.
   */
  async endFormerLife(): Promise<readonly string[]> {
    try {
      const ended = (await this.#docker?.endFormerLife()) ?? [];
      this.#clearFormerHosts();
      return ended;
    } catch (error) {
      this.#options.log.warn('workload.former-life', { error: String(error) });
      return [];
    }
  }

  /** Gates, rules and names, once the containers behind them are gone. */
  #clearFormerHosts(): void {
    for (const { clusterId, hostId } of this.#docker?.formerHosts() ?? []) {
      if (this.#formerHosts.has(hostId)) continue;
      this.#formerHosts.add(hostId);
      removeGates(clusterId.slice(0, 8), hostId, this.#options.log);
      this.#names?.forget(hostId);
      (this.plugin(firewallName) as RunningFirewall | null)?.forget({ clusterId, hostId });
    }
  }

  get runtime(): ContainerRuntime | null {
    return this.#docker?.runtime ?? null;
  }

  get storage(): RunningStorage | null {
    return this.#storage;
  }

  get names(): RunningNames | null {
    return this.#names;
  }

  /** Null: it has not started. */
  plugin(name: string): RunningPlugin | null {
    return this.#running.get(name) ?? null;
  }

  faults(): readonly HostFault[] {
    const failures = this.#reconciler?.failures() ?? [];
    return [
      ...hostFaults({ failures, disabled: this.#host.disabled }),
      ...this.certificates.faults(),
    ];
  }

  /** Fails with PLUGIN_FAILED. */
  async rescan(): ReturnType<RunningInventory['rescan']> {
    if (this.#inventory === null)
      throw new ClusterError('PLUGIN_FAILED', { plugin: 'inventory', reason: 'it is not running' });
    return this.#inventory.rescan();
  }

  #onOutcome(plugin: string, outcome: ReconcileOutcome): void {
    const { member, log } = this.#options;
    if (outcome.changes.length > 0) {
      log.info('reconcile.changed', { plugin, changes: outcome.changes.slice(0, 20) });
      for (const change of outcome.changes.slice(0, 8))
        member.node.emit({ kind: `${plugin}.changed`, severity: 'info', text: change });
    }
    for (const failure of outcome.failures)
      log.warn('reconcile.failed', {
        plugin,
        item: failure.item,
        // The key is not `code`, which the log hides because it may be that of an invitation.
        failure: failure.code,
        reason: failure.message,
      });
    const grounds = JSON.stringify(this.#storage?.grounds());
    if (grounds !== this.#grounds) this.#reconciler?.request();
    this.#grounds = grounds;
    if (plugin === dockerName && this.#docker !== null) {
      this.#clearFormerHosts();
      // Told at once, since leases are refused where there is no engine; the plugin's own fact may come later.
      member.ownFact.publish({ engine: this.#docker.engineState() });
      this.#options.leases.onDockerOutcome(outcome);
    }
    if (this.#reconciler?.hasRun() === true) member.ownFact.markReady();
    const plan = this.#reconciler?.settledPlan() ?? member.ownFact.published?.plan ?? null;
    const isBusy = this.#reconciler?.isBusy() === true || this.#docker === null;
    member.ownFact.publish({ plan, isBusy });
  }
}
