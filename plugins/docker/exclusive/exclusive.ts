/**
 * Manages containers that may run only while this host holds a lease. They are created in advance inside a cgroup (the
 * "gate"), and started only while the gate is open, meaning that the lease is valid. When the gate closes, the separate
 * guard process freezes or kills them, and this code only observes.
 *
 * Rules for engine calls here: if a container's gate may be closed, only list it, create it, or remove it when it is
 * not running. Every call has a timeout, and there is one call at a time per container. A gate can still close during a
 * call. The call then hangs, but it blocks only that container and does not mean that the engine is hung.
 */
import { mkdirSync } from 'node:fs';
import type { ContainerCreateOptions } from 'dockerode';
import { PluginError } from '../../api.ts';
import type { DesiredInstance, DesiredView, ItemFailure } from '../../api.ts';
import {
  type Action,
  type GateState,
  type Observed,
  isActive,
  containerNamed,
} from '../containers/diff.ts';
import {
  isLeftoverTaskError,
  isMissing,
  isUnreachable,
  reasonOf,
  statusIn,
} from '../engine/errors.ts';
import { gateDirOf } from './gate-processes.ts';
import type { OpenGate } from './gates.ts';
import { joinedIds, needsOneOf } from '../containers/joined-containers.ts';
import { label } from '../labels.ts';
import { stopLeaseContainers, type StopListener } from './lease-stop.ts';
import { type Known, isUpToDate, instancesOf } from './lease-readiness.ts';
import { isReadyButForFaults, unpreparedReason } from './lease-readiness.ts';
import { type Attempt, Restarts } from './restarts.ts';
import { StandbyChecks } from './standby-checks.ts';
import type { EngineEvent } from '../engine/engine.ts';
import { cgroupParentOf } from '../containers/spec.ts';
import type { Tasks } from '../containers/tasks.ts';
import type { View } from '../containers/start-order.ts';
import type { Reason } from '../../../crdt/reason.ts';
import type { ReconcilerParts } from '../containers/reconciler-parts.ts';

/** How often to check whether a waiting instance can start, while the containers on this host are changing state. */
const activePollMs = 300;
/**
 * How often to check whether a waiting instance can start, while no container changes state. The interval is long
 * because each check lists all containers.
 */
const idlePollMs = 3_000;
/** The minimum time that a service gets to start, also used if it defines no start period. */
const startPeriodMsMin = 5_000;

/**
 * How long the creation of one container must keep failing before the other containers that share its lease are run
 * without it. The wait gives another host, which may be able to create it, a chance to take the lease.
 */
const faultMsMin = 30_000;
/**
 * How long the creation of one container must keep failing before the other containers that share its lease are run
 * without it, if no other host can create all of them either.
 */
const sharedFaultMsMin = 1_000;

type AskLater = (leases: ReadonlySet<string>) => ReadonlyMap<string, string>;

/** Lets the daemon directly control containers that run under a lease, without going through the desired state. */
export interface ExclusiveControl {
  /**
   * Sets the leases whose containers may currently run on this host. After the first call, this overrides the lease
   * information in the desired state.
   */
  setGates(open: ReadonlyMap<string, OpenGate>): void;
  /**
   * Starts a lease's already created containers as soon as this host has acquired the lease, without waiting for a full
   * reconcile.
   */
  startNow(lease: string): void;
  /**
   * Registers a callback that decides whether to postpone creating standby containers for leases that other hosts hold.
   * It returns the reason for each postponed lease. Without a callback, nothing is postponed.
   */
  askLater(ask: AskLater): void;
  /** Returns what is missing before the lease's containers can start, or null if all are ready. */
  unpreparedReason(lease: string): Reason | null;
  /**
   * Whether all of the lease's containers are ready to start, ignoring those whose creation has been failing for a
   * while. Set `isSharedFault` if no other host can create all of them either, which shortens that wait.
   */
  isReadyButForFaults(lease: string, isSharedFault: boolean): boolean;
  /**
   * Stops all of a lease's containers in order and within their grace periods, even if Docker is down. Rejects if
   * Docker responds but fails to stop them.
   */
  stopAll(lease: string, signal: AbortSignal): Promise<void>;
}

type Options = ReconcilerParts & Pick<Known, 'bindOf'> & { readonly tasks: Tasks };

export class Exclusive {
  readonly standby: StandbyChecks;
  readonly #options: Options;
  readonly #restarts = new Restarts();
  #cancelWake: (() => void) | undefined;
  #wakeAtMs = Number.POSITIVE_INFINITY;
  /** True if an instance is waiting for other containers, and no container has changed state since it was last checked. */
  #isWaiting = false;
  /** When a container state change last triggered a check of the waiting instances. */
  #lastTriggeredMs = Number.NEGATIVE_INFINITY;
  #askLater: AskLater = () => new Map();
  /** The leases for which the last reconcile postponed creating standby containers, with the reason for each. */
  #later: ReadonlyMap<string, string> = new Map();

  constructor(options: Options) {
    this.#options = options;
    this.standby = new StandbyChecks(options);
  }

  /** A container that the engine stops at its shutdown has not failed, and is started as soon as the engine is back. */
  onEvent({ isShutdown, id, labels }: EngineEvent): void {
    // The run of a scheduled job is not repeated, so it needs its result.
    if (isShutdown !== true || label.run in labels) return;
    this.#options.lastExits.intended.add(id);
    this.#restarts.forget(labels[label.instance] ?? '');
  }

  /** Decides whether an instance may be started or touched now. `container` is null if it has none. */
  gateOf(instance: DesiredInstance, container: Observed | null, view: View): GateState {
    const attempt = this.#attemptOf(instance);
    const state = this.#options.gates.stateOf(instance.exclusive?.lease ?? '');
    if (attempt === null || state !== 'open' || !instance.isEnabled) return state;
    if (container !== null && isActive(container)) return state;
    if (instance.exclusive?.heldBackBy !== undefined || isSpent(instance, container))
      return 'resting';
    const nowMs = this.#nowMs();
    const { startOrder } = this.#options;
    if (startOrder.endOf(instance, view) !== null) return 'resting';
    const epoch = String(attempt.epoch);
    // After a daemon restart, a recorded exit is the only evidence that the instance has already run under this lease.
    const hasBegun =
      this.#restarts.hasBegun(instance.instance, attempt) || startOrder.hasEndedIn(epoch, instance);
    const run = hasBegun ? epoch : null;
    const isOver = container?.state === 'exited' ? startOrder.isOver(instance, run, view) : false;
    if (isOver === true) return 'resting';
    if (isOver === undefined || this.#isWaitingForOthers(instance, container, view)) {
      this.scheduleRecheck();
      return 'resting';
    }
    const dueMs = this.#restarts.dueMs(instance.instance, attempt, nowMs);
    if (dueMs <= nowMs) return 'open';
    this.#wakeAt(dueMs);
    return 'resting';
  }

  #isWaitingForOthers(instance: DesiredInstance, container: Observed | null, view: View): boolean {
    const { startOrder } = this.#options;
    if (startOrder.waitsFor(instance, container, view) !== null) return true;
    if (container === null || isActive(container)) return false;
    return startOrder.awaitedToResume(instance, view) !== null;
  }

  /**
   * Schedules a reconcile for an instance that is waiting for another container. It runs on the next change, or
   * periodically.
   */
  scheduleRecheck(): void {
    // The first check comes sooner, because a change during the last reconcile may have been missed.
    const pauseMs = this.#isWaiting ? idlePollMs : activePollMs;
    this.#isWaiting = true;
    this.#wakeAt(this.#nowMs() + pauseMs);
  }

  /** Call this when the state of this host's containers changes, because a waiting instance may now be able to start. */
  factChanged(): void {
    if (!this.#isWaiting) return;
    this.#isWaiting = false;
    const nowMs = this.#nowMs();
    const dueMs = Math.max(nowMs, this.#lastTriggeredMs + activePollMs);
    this.#lastTriggeredMs = dueMs;
    this.#wakeAt(dueMs);
  }

  /**
   * Removes from the list the actions that would only create standby containers for a service that another host is
   * currently starting. Calls `onLater` with each postponed instance and the reason.
   */
  dueNow(
    actions: readonly Action[],
    onLater: (instance: DesiredInstance, why: string) => void,
  ): readonly Action[] {
    const leases = new Set(actions.flatMap((action) => standbyLeaseOf(action) ?? []));
    this.#later = leases.size === 0 ? new Map() : this.#askLater(leases);
    return actions.filter((action) => {
      const why = this.#later.get(standbyLeaseOf(action) ?? '');
      if (why === undefined || action.kind === 'remove') return true;
      onLater(action.wanted.instance, why);
      return false;
    });
  }

  /** Reports the instances that fail to start on this host under the current lease. They are still retried. */
  failures(view: DesiredView, containers: readonly Observed[]): ItemFailure[] {
    return view.instances.flatMap((instance) => {
      const why = this.#failureOf(instance);
      const { instance: item, exclusive, spec } = instance;
      if (why === null || exclusive === undefined) return [];
      const { lease } = exclusive;
      const epoch = this.#options.gates.epochOf(lease);
      const isNoneUp = this.#isNoneUp(lease, view, containers);
      return {
        item,
        code: 'START_FAILED',
        message: `${item} did not start: ${why.text}`,
        details: { item, reason: why.text, problem: why.code, lease, epoch, spec, isNoneUp },
        isTransient: false,
      };
    });
  }

  #failureOf(instance: DesiredInstance): Reason | null {
    const attempt = this.#attemptOf(instance);
    if (attempt === null || !instance.isEnabled) return null;
    return this.#restarts.failureOf(instance.instance, attempt, this.#nowMs());
  }

  /**
   * Whether all instances that share this lease are failing, finished, disabled or waiting for another instance. If any
   * of them is running, the lease should stay on this host.
   */
  #isNoneUp(lease: string, view: DesiredView, containers: readonly Observed[]): boolean {
    const { startOrder } = this.#options;
    const all = instancesOf(lease, view);
    const failing = all.filter((one) => this.#failureOf(one) !== null);
    return all.every((one) => {
      const container = containerNamed(containers, one.containerName);
      if (!one.isEnabled || failing.includes(one) || needsOneOf(one, failing)) return true;
      return startOrder.hasEnded(one, view) || this.#isWaitingForOthers(one, container, view);
    });
  }

  /** Creates the container, and starts it if this host holds its lease. */
  async create(instance: DesiredInstance, options: ContainerCreateOptions): Promise<void> {
    this.#ensureLeaseDir(instance);
    const { lifecycle } = this.#options;
    const id = await this.beforeStart(instance, () => lifecycle.createOnly(instance, options));
    if (this.#isToRun(instance)) await this.start(instance, id);
  }

  /**
   * Runs a preparation step for a container. If the container should be running on this host, an error counts as a
   * failed start, so that the service can move to another host.
   */
  async beforeStart<T>(instance: DesiredInstance, step: () => Promise<T>): Promise<T> {
    const attempt = this.#isToRun(instance) ? this.#attemptOf(instance) : null;
    try {
      return await step();
    } catch (error) {
      if (attempt !== null && isAboutContainer(error))
        this.#recordFailedStart(instance, attempt, error);
      throw error;
    }
  }

  /**
   * Starts a container that was created earlier, and returns a description for users. If the engine refuses it, the
   * next reconcile recreates it, and only a refusal of the new container counts as a failed start.
   */
  async startPrepared(instance: DesiredInstance, id: string): Promise<string> {
    const { network, hosts, context } = this.#options;
    const isFirstFailure = this.#failureOf(instance) === null;
    const mayHeal = (error: unknown): boolean =>
      isMissing(error) || (isFirstFailure && isEngineRefusal(error));
    try {
      await this.start(instance, id, mayHeal);
      return `started ${instance.containerName}`;
    } catch (error) {
      // The caller must end the leftover processes before the container is recreated.
      if (!mayHeal(error) || isLeftoverTaskError(error)) throw error;
      this.standby.addDefect(id, `it did not start: ${reasonOf(error)}`);
      network.doubt();
      hosts.doubt();
      context.requestReconcile(`${instance.containerName} did not start`);
      return `${instance.containerName} did not start, and will be recreated`;
    }
  }

  /**
   * Starts the container, unless this host has lost its lease in the meantime. Rejects if an engine call fails.
   * `mayHeal` selects the errors that do not count as a failed start.
   */
  async start(
    instance: DesiredInstance,
    id: string,
    mayHeal: (error: unknown) => boolean = () => false,
  ): Promise<void> {
    const attempt = this.#attemptOf(instance);
    if (attempt === null) return;
    this.#ensureLeaseDir(instance);
    this.#restarts.started(instance.instance, attempt, this.#nowMs());
    try {
      await this.#assertGate(instance);
      await this.#options.lifecycle.start(instance, id);
      // Check again after the start period. If the container is still running by then, it no longer counts as failing.
      if (this.#failureOf(instance) !== null) this.#wakeAt(this.#nowMs() + attempt.startPeriodMs);
    } catch (error) {
      // The lease was lost while the container was starting, so it was killed or frozen. That does not count as a
      // failed start.
      if (this.#attemptOf(instance)?.epoch !== attempt.epoch) return;
      // An unreachable engine may be a reason for another host to take over, but is not this container's failure.
      if (!isUnreachable(error) && !mayHeal(error))
        this.#recordFailedStart(instance, attempt, error);
      else if (mayHeal(error) || this.#options.engine.state === 'absent')
        this.#restarts.forget(instance.instance);
      throw error;
    }
  }

  #recordFailedStart(instance: DesiredInstance, attempt: Attempt, error: unknown): void {
    const code =
      error instanceof PluginError && error.code === 'PORT_TAKEN' ? 'port-taken' : 'refused';
    const now = { why: { code, text: reasonOf(error) }, nowMs: this.#nowMs() };
    this.#restarts.refused(instance.instance, attempt, now);
    this.#wakeAt(this.#restarts.dueMs(instance.instance, attempt, now.nowMs));
  }

  async stop(instance: DesiredInstance, id: string, signal?: AbortSignal): Promise<void> {
    this.#restarts.forget(instance.instance);
    await this.#options.lifecycle.stopGated(id, instance.stopGraceMs, signal);
  }

  // ---- Controls for the daemon ----

  control(parts: Omit<Known, 'bindOf'> & StopListener & { onGates(): void }): ExclusiveControl {
    const known = { ...parts, bindOf: this.#options.bindOf, standby: this.standby };
    const endParts = { ...this.#options, ...parts, restarts: this.#restarts };
    return {
      setGates: (open) => {
        this.#options.gates.set(open);
        parts.onGates();
      },
      startNow: (lease) => this.#startNow(lease, known),
      askLater: (ask) => (this.#askLater = ask),
      unpreparedReason: (lease) =>
        unpreparedReason(lease, { ...known, later: this.#later.get(lease) }),
      isReadyButForFaults: (lease, isSharedFault) => {
        const faultMs = isSharedFault ? sharedFaultMsMin : faultMsMin;
        return isReadyButForFaults(lease, known, faultMs);
      },
      stopAll: (lease, signal) => stopLeaseContainers(lease, endParts, signal),
    };
  }

  #startNow(lease: string, parts: Known): void {
    const view = parts.view();
    if (view === null || this.#options.gates.stateOf(lease) !== 'open') return;
    const runningId = ({ instance }: DesiredInstance): string | null => {
      const container = parts.seen(instance);
      return container?.isRunning === true ? container.id : null;
    };
    for (const instance of instancesOf(lease, view)) {
      const seen = parts.seen(instance.instance);
      const isReady = seen !== null && !seen.isRunning && isUpToDate(instance, seen, view, parts);
      if (!isReady || !this.#isToRun(instance) || isSpent(instance, seen)) continue;
      const { startOrder, gates, tasks } = this.#options;
      if (startOrder.endOf(instance, view) !== null) continue;
      const isFirst = gates.epochOf(lease) === 1 || startOrder.isBeforeItsJobs(instance, view);
      const isEarly = isFirst && startOrder.waitsFor(instance, seen, view) !== null;
      // All containers whose network or PID namespace this one shares must be running.
      const canJoin = joinedIds(instance, view, runningId) !== null;
      if (!canJoin || isEarly || startOrder.awaitedToResume(instance, view) !== null) {
        this.scheduleRecheck();
        continue;
      }
      const run = (): Promise<string> => this.startPrepared(instance, seen.id);
      void tasks.start({ container: instance.containerName, item: instance.instance, run });
    }
  }

  // ---- Internal helpers ----

  #isToRun({ exclusive, isEnabled, run }: DesiredInstance): boolean {
    const isFree = isEnabled && exclusive?.heldBackBy === undefined && run?.mayStart !== false;
    return isFree && this.#options.gates.stateOf(exclusive?.lease ?? '') === 'open';
  }

  /**
   * Returns the details that identify the instance's current start attempt, or null while this host does not hold its
   * lease.
   */
  #attemptOf(instance: DesiredInstance): Attempt | null {
    const epoch = this.#options.gates.epochOf(instance.exclusive?.lease ?? '');
    if (epoch === null) return null;
    const startPeriodMs = Math.max(startPeriodMsMin, instance.health?.startPeriodMs ?? 0);
    return { epoch, spec: instance.spec, startPeriodMs };
  }

  /**
   * Checks that the cgroup that is frozen on lease loss exists where Docker will place the container, and rejects with
   * GATE_FAULT otherwise. If it had been created for the wrong cgroup driver, freezing it would not stop the container.
   */
  async #assertGate({ exclusive }: DesiredInstance): Promise<void> {
    if (exclusive === undefined) return;
    const parent = cgroupParentOf(exclusive.gate, await this.#options.engine.cgroupDriver());
    if (gateDirOf(parent) !== null) return;
    const reason = `the container engine places containers in cgroup ${parent}, but the cgroup that Trellis freezes when the lease is lost does not exist there`;
    throw new PluginError('GATE_FAULT', { host: 'this host', reason }, reason);
  }

  /**
   * Creates the directory with the lease files that the container mounts. It is on a file system that is cleared on
   * reboot, and Docker refuses to mount a missing path.
   */
  #ensureLeaseDir({ exclusive }: DesiredInstance): void {
    if (exclusive !== undefined) mkdirSync(exclusive.leaseDir, { recursive: true, mode: 0o755 });
  }

  #wakeAt(dueMs: number): void {
    if (this.#wakeAtMs <= dueMs) return;
    const { context } = this.#options;
    this.#cancelWake?.();
    this.#wakeAtMs = dueMs;
    this.#cancelWake = context.timers.after(Math.max(0, dueMs - this.#nowMs()), () => {
      this.#wakeAtMs = Number.POSITIVE_INFINITY;
      context.requestReconcile("the start delay of an exclusive service's container has passed");
    });
  }

  #nowMs(): number {
    return this.#options.context.clock.monotonicMs();
  }
}

/** Whether a job's container has already run, or must not run now. */
function isSpent({ run }: DesiredInstance, container: Pick<Observed, 'state'> | null): boolean {
  if (run === undefined) return false;
  return !run.mayStart || (container !== null && container.state !== 'created');
}

/**
 * If the action creates a standby container for a lease that this host does not hold, returns that lease. Otherwise
 * returns null.
 */
function standbyLeaseOf(action: Action): string | null {
  if (action.kind !== 'create' && action.kind !== 'recreate') return null;
  const { gate, instance } = action.wanted;
  const lease = instance.exclusive?.lease ?? null;
  // The holder waits until a container that predates the lease is gone.
  if (action.kind === 'recreate' && action.container.labels[label.lease] !== lease) return null;
  return gate === 'closed' ? lease : null;
}

/** Whether the engine rejected a start for a reason other than the container's command or ports. */
function isEngineRefusal(error: unknown): boolean {
  if (!(error instanceof PluginError)) return false;
  const isMissingSource =
    error.details['problem'] === 'missing-resource' && error.cause !== undefined;
  return error.code === 'ENGINE_REFUSED' || isMissingSource;
}

/**
 * Whether an error counts as a failure of the container itself. It does not if Docker is unreachable, or if an older
 * container still has the same name (HTTP 409).
 */
function isAboutContainer(error: unknown): boolean {
  return !isUnreachable(error) && statusIn(error) !== 409;
}
