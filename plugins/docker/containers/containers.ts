/**
 * Reconciles this host's containers with the desired state. `diff.ts` decides what to do, and this file schedules the
 * work.
 */
import { isHere } from '../../shared/addresses.ts';
import type { DesiredInstance, DesiredView, ReconcileOutcome } from '../../api.ts';
import {
  PreRolloutCommands,
  awaitsCommand,
  isPreRolloutContainer,
} from '../rollout/pre-rollout.ts';
import { ContainerActions } from './container-actions.ts';
import { unpublishedPorts, toFailure, obstacleFailures } from './container-failures.ts';
import {
  type Action,
  type GateState,
  type Observed,
  type Wanted,
  diff,
  isActive,
  containerNameIn,
  containerNamed,
  indexByName,
} from './diff.ts';
import { IncomingInstances } from '../rollout/incoming-instances.ts';
import { Departures } from '../rollout/departures.ts';
import { Drift } from './drift.ts';
import { orAbort } from '../engine/engine.ts';
import { unreachable, failureReason } from '../engine/errors.ts';
import { Exclusive } from '../exclusive/exclusive.ts';
import { InPlaceReplacement } from '../rollout/in-place.ts';
import { claimsOf, isOurs, label } from '../labels.ts';
import { SharedNamespaces } from './joined-containers.ts';
import { Lifecycle } from './lifecycle.ts';
import { AddressKeys, servingNameOf } from '../network/address-keys.ts';
import { Reloads } from '../volumes/reloads.ts';
import { Replacement } from '../rollout/replacement.ts';
import { bindOf } from '../network/published.ts';
import { ProgressTracker } from '../status/progress-tracker.ts';
import { TaskOrder, prematureStops } from './task-order.ts';
import { type Batch, Tasks, newBatch } from './tasks.ts';
import { Traffic } from '../rollout/traffic.ts';
import { Limiter } from '../queues.ts';
import { queryContainers, listContainers, nameOf } from '../engine/calls.ts';
import type { BaseParts } from '../parts.ts';
import type { ReconcilerParts } from './reconciler-parts.ts';
import { dependencyWait, secretWait } from './start-order.ts';
import type { Reason } from '../../../crdt/reason.ts';

const hostsWritesMax = 8;
/** How long a host that is leaving the cluster waits for aborted work to finish. */
const lateWorkMsMax = 10_000;

interface Pass {
  readonly view: DesiredView;
  readonly containers: readonly Observed[];
  readonly batch: Batch;
  /**
   * Whether a task is working on the container with this name, or was when the containers were listed. A task that has
   * finished since then makes the list stale.
   */
  readonly isBusy: (name: string) => boolean;
}

export class Containers {
  readonly #parts: ReconcilerParts;
  readonly #tasks: Tasks;
  readonly #actions: ContainerActions;
  /** The IDs of renamed containers that the last scan found, which have already been logged. */
  #strays: ReadonlySet<string> = new Set();
  readonly tracker: ProgressTracker;
  /** Containers that the last reconcile left unchanged for now, for example because the daemon had just started. */
  #postponed: readonly string[] = [];
  /** The most recent reconcile, which may still be running after it was aborted. */
  #last: Promise<void> = Promise.resolve();
  readonly exclusive: Exclusive;
  readonly joined: SharedNamespaces;
  readonly drift: Drift;
  readonly addressKeys: AddressKeys;
  readonly inPlace: InPlaceReplacement;
  readonly incoming: IncomingInstances;
  readonly departures: Departures;
  readonly #replacement: Replacement;
  readonly #reloads: Reloads;

  constructor(parts: BaseParts) {
    const { context } = parts;
    this.tracker = new ProgressTracker(context.clock, parts.onChange);
    this.addressKeys = new AddressKeys(context.self);
    this.#tasks = new Tasks({
      toFailure: (item, error) => toFailure(this.#parts, item, error),
      onLateEnd: (item) =>
        context.requestReconcile(`a background container operation on ${item} finished`),
    });
    const shared: ReconcilerParts = {
      ...parts,
      addressKeys: this.addressKeys,
      tracker: this.tracker,
      lifecycle: new Lifecycle(parts),
      traffic: new Traffic(parts),
    };
    this.#parts = shared;
    this.joined = new SharedNamespaces(context);
    this.drift = new Drift(shared);
    this.exclusive = new Exclusive({
      ...shared,
      tasks: this.#tasks,
      bindOf: (instance, view) => this.#bindOf(instance, view),
    });
    this.inPlace = new InPlaceReplacement(shared);
    this.#replacement = new Replacement(shared);
    this.#reloads = new Reloads(shared);
    this.incoming = new IncomingInstances(shared);
    this.departures = new Departures(shared);
    this.#actions = new ContainerActions({
      ...shared,
      replacement: this.#replacement,
      inPlace: this.inPlace,
      before: new PreRolloutCommands(shared),
      drift: this.drift,
      exclusive: this.exclusive,
    });
  }

  /** Whether Trellis is currently changing this container, in which case Docker events about it are expected. */
  isBusy(container: string): boolean {
    return this.#tasks.isBusy(container) || this.departures.ending().includes(container);
  }

  get busyCount(): number {
    return this.#tasks.count;
  }

  async reconcile(view: DesiredView, signal: AbortSignal): Promise<ReconcileOutcome> {
    const batch = newBatch();
    this.tracker.follow(view.instances);
    this.#parts.trials.follow(view.instances);
    this.incoming.follow(view.instances);
    this.#postponed = [];
    this.#parts.network.advertise = view.advertise;
    try {
      const work = this.#work(view, batch, signal);
      this.#last = work.catch(() => undefined);
      await orAbort(work, signal);
    } catch (error) {
      if (!signal.aborted) batch.failures.push(toFailure(this.#parts, 'engine', error));
    }
    this.#tasks.close(batch);
    batch.failures.push(...this.#parts.hostPaths.failures());
    const pending = [...this.#tasks.busy(), ...this.#postponed, ...this.#reloads.pending()];
    const outcome = { changes: [...batch.changes], failures: [...batch.failures] };
    return pending.length === 0 ? outcome : { ...outcome, pending };
  }

  /** Removes all containers managed by Trellis. Rejects if one cannot be removed. */
  async purge(signal: AbortSignal): Promise<void> {
    const { self, timers } = this.#parts.context;
    // An aborted reconcile may still be creating the network and then containers.
    const idle = () => Promise.all([...this.#tasks.busy()].map((one) => this.#tasks.whenFree(one)));
    await Promise.race([this.#last.then(idle), timers.pause(lateWorkMsMax, signal)]);
    const ours = (await listContainers(this.#parts.engine)).filter(
      ({ labels }) => isOurs(labels, self) || isPreRolloutContainer(labels, self),
    );
    const results = await Promise.allSettled(
      ours.map((container) => this.#parts.lifecycle.remove(container, null, { signal })),
    );
    for (const result of results) if (result.status === 'rejected') throw result.reason;
    await this.#parts.resources.files.purge();
  }

  /**
   * Removes the containers of finished pre-rollout commands (such as database migrations) once no instance is waiting
   * for their result.
   */
  async tidyCommands(desired: () => DesiredView['instances']): Promise<void> {
    for (const container of await listContainers(this.#parts.engine)) {
      if (!isPreRolloutContainer(container.labels, this.#parts.context.self) || isActive(container))
        continue;
      if (!desired().some((instance) => awaitsCommand(instance, container.labels)))
        await this.#parts.lifecycle.remove(container);
    }
  }

  /** Returns the image IDs and mounted host paths of all containers, including those not managed by Trellis. */
  async inUse(): Promise<{ imageIds: ReadonlySet<string>; paths: readonly string[] }> {
    const list = await queryContainers(this.#parts.engine);
    return {
      imageIds: new Set(list.map((container) => container.ImageID)),
      paths: list.flatMap(({ Mounts }) => (Mounts ?? []).map(({ Source }) => Source)),
    };
  }

  async #work(view: DesiredView, batch: Batch, signal: AbortSignal): Promise<void> {
    const { engine, network, previousIdentity, context } = this.#parts;
    if (engine.state !== 'ok' && (await engine.ping()) !== 'ok') {
      // A missing engine is not an error on a host that has nothing to run.
      if (view.instances.length === 0 && !network.hasBeenUsed) return;
      throw unreachable(engine.endpoint, engine.reason);
    }
    await previousIdentity.end();
    previousIdentity.report(batch);
    if (await network.ensure()) batch.changes.push(`network ${network.name} created`);
    if (view.instances.some(({ settings }) => settings?.networks !== undefined))
      await this.#parts.resources.networks.learnBridges();
    const busy = new Set([...this.#tasks.busy(), ...this.departures.ending()]);
    const isBusy = (name: string): boolean => busy.has(name) || this.#tasks.isBusy(name);
    const containers = await listContainers(engine);
    await this.exclusive.standby.check(view, containers, isBusy);
    await this.#parts.volumes.adopt(containers);
    this.addressKeys.follow(containers);
    this.#parts.resources.networks.learnAddresses(containers, view);
    const keys = [
      ...view.instances.flatMap((instance) => this.addressKeys.all(instance)),
      ...view.keep.map((instance) => this.addressKeys.of(instance)),
    ];
    if (await network.allocate(keys, claimsOf(containers, context.self)))
      await this.#parts.onNewAddresses?.();
    signal.throwIfAborted();
    const hosts = this.#writeHosts(view);
    // Record the new configuration only for idle containers. A task in progress still works with the configuration that
    // it started with.
    for (const { instance, containerName, spec } of view.instances)
      if (!this.#tasks.isBusy(containerName)) this.tracker.take(instance, spec);
    const pass = { view, containers, batch, isBusy };
    const work = this.#startTasks(pass, hosts).then(() => this.#finishHosts(hosts, batch));
    const files = this.#reloads.look(pass, batch, isBusy);
    const late = context.timers.pause(this.#parts.config.reconcileWaitMs, signal);
    await Promise.race([Promise.all([work, files]), late]);
  }

  /**
   * Starts writing every instance's hosts file, in start order. The writes are awaited individually, because on a busy
   * disk the first container would otherwise wait for the last write.
   */
  #writeHosts(view: DesiredView): ReadonlyMap<string, Promise<void>> {
    const described = new Map(view.instances.map((one) => [one.instance, one]));
    const writes = new Limiter(hostsWritesMax);
    const hasRules = this.#parts.forwarding()?.hasRules !== false;
    const write = async (instance: string): Promise<void> => {
      const of = described.get(instance);
      const { gateway } = this.#parts.network;
      const peers = await this.#parts.resources.networks.peerAddresses(of, view);
      const places = of === undefined ? [this.addressKeys.of(instance)] : this.addressKeys.all(of);
      for (const place of places) {
        const address = this.#parts.network.addressOf(place);
        if (address !== null)
          await this.#parts.hosts.keep(view, place, { of, address, gateway, hasRules, peers });
      }
    };
    return new Map(
      [...new Set([...described.keys(), ...view.keep])].map((instance) => {
        const written = writes.run(() => write(instance));
        // Prevent an unhandled rejection. The promise is awaited later.
        written.catch(() => undefined);
        return [instance, written];
      }),
    );
  }

  /** Waits for all hosts files, and reports failed writes that the container's own task has not already reported. */
  async #finishHosts(hosts: ReadonlyMap<string, Promise<void>>, batch: Batch): Promise<void> {
    for (const [instance, written] of hosts)
      await written.catch((error: unknown) => {
        if (!batch.failures.some(({ item }) => item === instance))
          batch.failures.push(toFailure(this.#parts, instance, error));
      });
  }

  /** Compares the desired and actual containers, reports what cannot be done now, and returns the remaining actions. */
  #decide(pass: Pass): readonly Action[] {
    const { view, containers, batch, isBusy } = pass;
    const wanted = this.#wanted(pass);
    const givenUp = this.exclusive.failures(view, containers);
    batch.failures.push(...givenUp);
    const found = diff({
      self: this.#parts.context.self,
      wanted,
      keep: new Set(view.keep),
      containers,
      isEarly: view.isEarly === true,
      isClosed: (lease) => !this.#parts.gates.isOpen(lease),
    });
    const { actions, foreign, strays, postponed, waiting, unnamed, leaving } = found;
    this.#postponed = postponed;
    this.inPlace.watch(view.instances, containers);
    this.departures.follow(view, containers);
    for (const container of leaving) void this.departures.drainReplaced(container, view);
    for (const container of unnamed)
      if (!isBusy(servingNameOf(nameOf(container)))) this.#finishRename(container, batch);
    const due = this.exclusive.dueNow(
      actions.filter((one) => !this.#mustWaitForSecrets(one)),
      ({ instance, containerName }, reason) => {
        this.tracker.wait(instance, { code: 'lease', text: reason });
        this.#postponed = [...this.#postponed, containerName];
      },
    );
    const concerned = [
      ...actions.flatMap((action) => (action.kind === 'remove' ? [] : action.wanted)),
      ...waiting,
      ...foreign.map((obstacle) => obstacle.wanted),
      ...strays.flatMap(({ inPlaceOf }) => inPlaceOf ?? []),
    ].map(({ instance }) => instance.instance);
    this.tracker.keepOnly(new Set([...concerned, ...givenUp.map(({ item }) => item)]));
    for (const failure of givenUp)
      this.tracker.settle(failure.item, { state: 'failed', reason: failureReason(failure) });
    for (const { instance } of waiting) this.#reportWaiting(instance);
    for (const { container } of strays.filter((one) => !this.#strays.has(one.container.id)))
      this.#parts.context.log.warn('docker.renamed-container-left-alone', {
        container: nameOf(container),
        instance: container.labels[label.instance],
      });
    this.#strays = new Set(strays.map(({ container }) => container.id));
    batch.failures.push(...obstacleFailures(this.#parts, found));
    batch.failures.push(...unpublishedPorts(wanted, containers));
    batch.failures.push(...this.#parts.startOrder.failures(view));
    batch.failures.push(...this.drift.failures(view.instances, containers));
    return due;
  }

  /**
   * Starts a task for each action. Resolves when all have finished, except replacements, which continue in the
   * background.
   */
  async #startTasks(pass: Pass, hosts: ReadonlyMap<string, Promise<void>>): Promise<void> {
    const { view, batch, isBusy } = pass;
    const order = new TaskOrder(this.#parts.engine);
    const all: Promise<void>[] = [];
    const actions = this.#decide(pass);
    const premature = prematureStops(actions);
    if (premature.size > 0) this.exclusive.scheduleRecheck();
    for (const action of actions.filter((one) => !premature.has(one))) {
      const awaited = this.#awaitedBy(action, view);
      if (awaited !== null && action.kind !== 'remove') {
        this.exclusive.scheduleRecheck();
        this.tracker.wait(action.wanted.instance.instance, awaited);
        continue;
      }
      const isFreeing = action.kind === 'remove' || action.kind === 'stop';
      const name = containerNameIn(action);
      // Leave the extra containers of a replacement in progress to that replacement.
      if (name !== servingNameOf(name) && isBusy(servingNameOf(name))) continue;
      // A task that was running when the containers were listed has finished since, so the list is stale for this
      // container. That task has already requested another reconcile.
      if (isBusy(name) && !this.#tasks.isBusy(name)) continue;
      const item = action.kind === 'remove' ? name : action.wanted.instance.instance;
      const run = async (): Promise<string> => {
        await Promise.all(isFreeing ? [] : order.prerequisitesOf(action.wanted.instance));
        if (!isFreeing) await hosts.get(item);
        if (action.kind === 'create')
          this.incoming.expect(action.wanted.instance, this.#addressOf(item));
        return await this.#actions.apply(action, view);
      };
      const work = this.#tasks.start({ container: name, item, run }, batch);
      // Do not wait for a replacement, because the old container keeps serving.
      if (action.kind === 'replace') continue;
      all.push(work);
      order.add(action, work);
    }
    await Promise.all(all);
  }

  #finishRename(container: Observed, batch: Batch): void {
    const name = servingNameOf(nameOf(container));
    const run = async (): Promise<string> => {
      await this.#replacement.finish(container);
      this.#parts.context.requestReconcile(`renamed the new container to ${name}`);
      return `renamed the new container to ${name}`;
    };
    void this.#tasks.start({ container: name, item: name, run }, batch);
  }

  #reportWaiting(instance: DesiredInstance): void {
    if (this.#tasks.isBusy(instance.containerName)) return;
    const { trials } = this.#parts;
    const text = trials.isRefused(instance)
      ? `the new container did not become ready: ${trials.refusalOf(instance.instance)?.reason}`
      : 'is waiting for its rollout step';
    this.tracker.wait(instance.instance, { code: 'rollout', text });
  }

  #wanted(pass: Pass): Wanted[] {
    const { view, containers, isBusy } = pass;
    const joined = this.joined.look(view, containers);
    const drifted = this.drift.find(view.instances, containers, isBusy);
    const byName = indexByName(containers);
    return view.instances.map((instance): Wanted => {
      const shared = joined.get(instance.instance);
      const hasRefused = this.#parts.trials.refusalOf(instance.instance) !== null;
      const own = byName.get(instance.containerName);
      const gate = this.#gateOf(instance, pass);
      const isToWait = shared !== undefined && shared.awaits !== null && gate !== 'closed';
      return {
        instance,
        bind: this.#bindOf(instance, view),
        ...shared,
        gate: isToWait ? 'resting' : gate,
        isRefused: hasRefused && this.#parts.trials.isRefused(instance),
        isBroken: hasRefused && own !== undefined && this.#parts.trials.isOfRefused(own.labels),
        hasDrifted: drifted.has(instance),
        defect: this.exclusive.standby.defectOf(own?.id ?? ''),
      };
    });
  }

  /**
   * Returns what an action must wait for. The old container keeps serving until the new one's dependencies are ready,
   * and a container cannot share namespaces or volumes with one that does not exist yet or is about to be recreated.
   */
  #awaitedBy(action: Action, view: DesiredView): Reason<'dependency'> | null {
    const { kind } = action;
    if (kind !== 'create' && kind !== 'recreate' && kind !== 'replace') return null;
    const { instance, joined, awaits } = action.wanted;
    const isServing = kind !== 'create' && isActive(action.container) && instance.isEnabled;
    const waits = isServing ? this.#parts.startOrder.waitsFor(instance, null, view) : null;
    return waits ?? (kind !== 'replace' && joined === null ? dependencyWait(`${awaits}`) : null);
  }

  /** Whether an action would create or start a container without its secrets. A running container is left as it is. */
  #mustWaitForSecrets(action: Action): boolean {
    if (action.kind === 'remove' || ['stop', 'unpause', 'repair'].includes(action.kind))
      return false;
    const { instance } = action.wanted;
    const missing = this.#parts.resources.files.missingSecrets(instance);
    if (missing.length > 0) this.tracker.wait(instance.instance, secretWait(missing));
    return missing.length > 0;
  }

  /**
   * Decides whether an instance may start now. Returns 'open' if nothing restricts it. A container that runs
   * under a lease is not started while another task is working on it.
   */
  #gateOf(instance: DesiredInstance, { view, containers, isBusy }: Pass): GateState {
    const isPlain = instance.waitFor === undefined && instance.whenEnded === undefined;
    if (instance.exclusive === undefined && isPlain) return 'open';
    const name = instance.containerName;
    const container = containerNamed(containers, name);
    if (instance.exclusive === undefined) {
      const isOver = this.#parts.startOrder.isOverHere(instance, container, view);
      const isWaiting = this.#parts.startOrder.waitsFor(instance, container, view) !== null;
      if (isWaiting) this.exclusive.scheduleRecheck();
      return isOver || isWaiting ? 'resting' : 'open';
    }
    return isBusy(name) ? 'resting' : this.exclusive.gateOf(instance, container, view);
  }

  #addressOf(instance: string): string {
    return this.#parts.network.addressOf(this.addressKeys.of(instance)) ?? '';
  }

  #bindOf(instance: DesiredInstance, { advertise }: DesiredView): string {
    const address = this.#addressOf(instance.instance);
    return bindOf(instance, { address, advertise, forwarding: this.#parts.forwarding(), isHere });
  }
}
