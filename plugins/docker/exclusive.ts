/**
 * Containers that run under a lease. They are made beforehand, behind a gate that is closed, and started only while it is
 * open; when it closes, whoever guards it has frozen or killed what is inside, and we only watch.
 *
 * Rules for every call here: none on a container whose gate may be closed, except list, create and the removal of what has
 * never run or has ended; each with a time limit; one at a time per container. A gate may close during a call all the
 * same. The call then hangs in the engine, holds up nothing but this container, and says nothing about the engine.
 */
import { mkdirSync } from 'node:fs';
import type { ContainerCreateOptions } from 'dockerode';
import { PluginError } from '../api.ts';
import type { DesiredInstance, DesiredView, ItemFailure, PluginContext } from '../api.ts';
import { type Action, type GateState, type Observed, isActive } from './diff.ts';
import type { Engine } from './engine.ts';
import { isUnreachable, reasonOf } from './errors.ts';
import { gateDirOf } from './gate-processes.ts';
import type { Gates, OpenGate } from './gates.ts';
import { joinedIds, needsOneOf } from './joined.ts';
import type { LastEnds } from './last-ends.ts';
import { endLease } from './lease-end.ts';
import type { Lifecycle } from './lifecycle.ts';
import { type Known, type SeenContainer, fits, instancesOf } from './readiness.ts';
import { isReadyButForFaults, unpreparedReason } from './readiness.ts';
import { type Attempt, Restarts } from './restarts.ts';
import { cgroupParentOf } from './spec.ts';
import { type Tasks, newBatch } from './tasks.ts';
import type { Turns } from './turns.ts';

/** Pause between two looks at work that waits for others, while what is known of those changes. */
const turnLookMs = 300;
/** The same while nothing changes: a look asks the engine for all containers. */
const idleLookMs = 3_000;
/** A service without a start period of its own is given this long to come up. */
const startPeriodMsMin = 5_000;

/** A container that could not be made for less may be made on another host, and the rest waits for that. */
const faultMsMin = 30_000;
/** The same where no other host can make all of it either: there is nothing to wait for but the next try. */
const sharedFaultMsMin = 1_000;

type AskLater = (leases: ReadonlySet<string>) => ReadonlyMap<string, string>;

/** Requests of the daemon about exclusive containers, besides what the desired view says. */
export interface ExclusiveControl {
  /** All gates that are open now, by lease; from the first call on they count, and not the view's epochs. */
  setGates(open: ReadonlyMap<string, OpenGate>): void;
  /** The gate has just opened: asks the engine to start what is ready at once, without a look at everything. */
  startNow(lease: string): void;
  /**
   * `ask` says of leases that are not held here which of them this host need not get ready for yet, and why. Asked whenever there is
   * something to make; without it nothing waits.
   */
  askLater(ask: AskLater): void;
  /** Null: every container of it could be started now. Else what is missing. */
  unpreparedReason(lease: string): string | null;
  /**
   * Is what is missing for it only what could not be made here for a while? The rest could run. `isSharedFault`: no other host can make
   * all of it either.
   */
  isReadyButForFaults(lease: string, isSharedFault: boolean): boolean;
  /**
   * Stops everything of it in order, within the grace periods, with or without the engine. Rejects when an engine that
   * answers does not get it done.
   */
  stopAll(lease: string, signal: AbortSignal): Promise<void>;
}

interface Options {
  readonly engine: Engine;
  readonly context: PluginContext;
  readonly gates: Gates;
  readonly lifecycle: Lifecycle;
  readonly tasks: Tasks;
  readonly turns: Turns;
  readonly lastEnds: LastEnds;
  readonly bindOf: (instance: DesiredInstance, view: DesiredView) => string;
  list(): Promise<Observed[]>;
}

export class Exclusive {
  readonly #options: Options;
  readonly #restarts = new Restarts();
  #wakeTimer: NodeJS.Timeout | null = null;
  #wakeAtMs = Number.POSITIVE_INFINITY;
  /** Something waits for others, and has been looked at since anything changed. */
  #isWaiting = false;
  /** When a change last made it look. */
  #turnedMs = Number.NEGATIVE_INFINITY;
  #askLater: AskLater = () => new Map();
  /** As of the last look: leases for which this host gets ready later, and why. */
  #later: ReadonlyMap<string, string> = new Map();

  constructor(options: Options) {
    this.#options = options;
  }

  stopTimers(): void {
    if (this.#wakeTimer !== null) clearTimeout(this.#wakeTimer);
  }

  /** Says whether an instance may be started or touched now. `container` null: it has none. */
  gateOf(
    instance: DesiredInstance,
    container: Observed | null,
    view: Pick<DesiredView, 'instances' | 'storage'>,
  ): GateState {
    const attempt = this.#attemptOf(instance);
    const state = this.#options.gates.stateOf(instance.exclusive?.lease ?? '');
    if (attempt === null || state !== 'open' || !instance.isEnabled) return state;
    if (container !== null && isActive(container)) return state;
    if (instance.exclusive?.heldBackBy !== undefined || isSpent(instance, container))
      return 'resting';
    const nowMs = this.#nowMs();
    const { turns } = this.#options;
    if (turns.endOf(instance, view) !== null) return 'resting';
    const epoch = String(attempt.epoch);
    // A daemon that was started anew has not seen it begin, but knows how it has ended.
    const hasBegun =
      this.#restarts.hasBegun(instance.instance, attempt) || turns.hasEndedIn(epoch, instance);
    const run = hasBegun ? epoch : null;
    const isOver = container?.state === 'exited' ? turns.isOver(instance, run, view) : false;
    if (isOver === true) return 'resting';
    if (isOver === undefined || turns.waitsFor(instance, container, view) !== null) {
      this.lookAgain();
      return 'resting';
    }
    const dueMs = this.#restarts.dueMs(instance.instance, attempt, nowMs);
    if (dueMs <= nowMs) return 'open';
    this.#wakeAt(dueMs);
    return 'resting';
  }

  /** Something waits for another container: asks for a reconcile once more is known, and now and then. */
  lookAgain(): void {
    // A change in the middle of the last look may have been missed.
    const pauseMs = this.#isWaiting ? idleLookMs : turnLookMs;
    this.#isWaiting = true;
    this.#wakeAt(this.#nowMs() + pauseMs);
  }

  /** Call when facts about this host's containers have changed: an instance that waits for others may be next. */
  factChanged(): void {
    if (!this.#isWaiting) return;
    this.#isWaiting = false;
    const nowMs = this.#nowMs();
    const dueMs = Math.max(nowMs, this.#turnedMs + turnLookMs);
    this.#turnedMs = dueMs;
    this.#wakeAt(dueMs);
  }

  /** Without what only makes this host ready for work that another one is starting: `onLater` is told of it, and why. */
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

  /** Instances that do not come up here under the lease that is held now. They are tried again all the same. */
  failures(view: DesiredView, containers: readonly Observed[]): ItemFailure[] {
    return view.instances.flatMap((instance) => {
      const why = this.#failureOf(instance);
      const { instance: item, exclusive, spec } = instance;
      if (why === null || exclusive === undefined) return [];
      const { lease } = exclusive;
      const epoch = this.#options.gates.epochOf(lease);
      const isNoneUp = this.#isNoneUp(lease, view, containers);
      return [
        {
          item,
          code: 'START_FAILED',
          message: `${item} did not start: ${why}`,
          details: { item, reason: why, lease, epoch, spec, isNoneUp },
          isTransient: false,
        },
      ];
    });
  }

  #failureOf(instance: DesiredInstance): string | null {
    const attempt = this.#attemptOf(instance);
    if (attempt === null || !instance.isEnabled) return null;
    return this.#restarts.failureOf(instance.instance, attempt, this.#nowMs());
  }

  /** Nothing under the lease runs here, or could before what fails does: one that does speaks for this host. */
  #isNoneUp(lease: string, view: DesiredView, containers: readonly Observed[]): boolean {
    const { turns } = this.#options;
    const all = instancesOf(lease, view);
    const failing = all.filter((one) => this.#failureOf(one) !== null);
    return all.every((one) => {
      const container = containers.find(({ names }) => names.includes(one.containerName)) ?? null;
      if (!one.isEnabled || failing.includes(one) || needsOneOf(one, failing)) return true;
      return turns.hasEnded(one, view) || turns.waitsFor(one, container, view) !== null;
    });
  }

  /** Makes it; starts it if its gate is open. */
  async create(instance: DesiredInstance, options: ContainerCreateOptions): Promise<void> {
    this.#ensureLeaseDir(instance);
    const { lifecycle } = this.#options;
    const id = await this.beforeStart(instance, () => lifecycle.createOnly(instance, options));
    if (this.#isToRun(instance)) await this.start(instance, id);
  }

  /** Runs a step that a start depends on. If the container is due here, a failure counts as a failed start, so another host can try. */
  async beforeStart<T>(instance: DesiredInstance, step: () => Promise<T>): Promise<T> {
    const attempt = this.#isToRun(instance) ? this.#attemptOf(instance) : null;
    try {
      return await step();
    } catch (error) {
      if (attempt !== null && isAboutContainer(error)) this.#refused(instance, attempt, error);
      throw error;
    }
  }

  /** Does nothing when the gate has closed since this was decided. Rejects as the engine does. */
  async start(instance: DesiredInstance, id: string): Promise<void> {
    const attempt = this.#attemptOf(instance);
    if (attempt === null) return;
    this.#ensureLeaseDir(instance);
    this.#restarts.started(instance.instance, attempt, this.#nowMs());
    try {
      await this.#assertGate(instance);
      await this.#options.lifecycle.start(instance, id);
      // Once it has run for long enough it counts as failing no more.
      if (this.#failureOf(instance) !== null) this.#wakeAt(this.#nowMs() + attempt.startPeriodMs);
    } catch (error) {
      // Killed or frozen in the middle of its start, by a gate that closed: not its fault.
      if (this.#attemptOf(instance)?.epoch !== attempt.epoch) return;
      // An engine that does not answer may be another host's chance, but says nothing about this container.
      if (isUnreachable(error)) throw error;
      this.#refused(instance, attempt, error);
      throw error;
    }
  }

  #refused(instance: DesiredInstance, attempt: Attempt, error: unknown): void {
    const now = { why: reasonOf(error), nowMs: this.#nowMs() };
    this.#restarts.refused(instance.instance, attempt, now);
    this.#wakeAt(this.#restarts.dueMs(instance.instance, attempt, now.nowMs));
  }

  async stop(instance: DesiredInstance, id: string, signal?: AbortSignal): Promise<void> {
    this.#restarts.forget(instance.instance);
    await this.#options.lifecycle.stopGated(id, instance.stopGraceMs, signal);
  }

  // ---- For the daemon ---------------------------------------------------------------------------------------------

  control(parts: {
    view: () => DesiredView | null;
    seen: (instance: string) => SeenContainer | null;
    /** Why its container cannot be made, for people; null: it can, as far as is known. */
    faultOf: (instance: string) => string | null;
    /** For how long its container could not be made, over all tries; 0: it could, or was not tried. */
    failingMs: (instance: string) => number;
    onGates: () => void;
  }): ExclusiveControl {
    const known = { ...parts, bindOf: this.#options.bindOf };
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
      stopAll: (lease, signal) => endLease(lease, endParts, signal),
    };
  }

  #startNow(lease: string, parts: Known): void {
    const view = parts.view();
    if (view === null || this.#options.gates.stateOf(lease) !== 'open') return;
    for (const instance of instancesOf(lease, view)) {
      const seen = parts.seen(instance.instance);
      const isReady = seen !== null && !seen.isRunning && fits(instance, seen, view, parts);
      if (!isReady || !this.#isToRun(instance) || isSpent(instance, seen)) continue;
      const { turns, gates } = this.#options;
      if (turns.endOf(instance, view) !== null) continue;
      if (!this.#isAfterOthers(instance, view, parts)) continue;
      const isFirst = gates.epochOf(lease) === 1 || turns.isBeforeItsJobs(instance, view);
      if (isFirst && turns.waitsFor(instance, seen, view) !== null) {
        this.lookAgain();
        continue;
      }
      // Over before it begins: when it ends, and also when it fails, the reconcile that follows finds out.
      const batch = { ...newBatch(), isOver: true };
      void this.#options.tasks.start(
        {
          container: instance.containerName,
          item: instance.instance,
          run: async () => {
            await this.start(instance, seen.id);
            return `started ${instance.containerName}`;
          },
        },
        batch,
      );
    }
  }

  /** A container that shares the network or processes of another starts when that runs. */
  #isAfterOthers(instance: DesiredInstance, view: DesiredView, known: Known): boolean {
    const running = joinedIds(instance, view, (other) => {
      const container = known.seen(other.instance);
      return container?.isRunning === true ? container.id : null;
    });
    if (running === null) this.lookAgain();
    return running !== null;
  }

  // ---- Inside -----------------------------------------------------------------------------------------------------

  #isToRun({ exclusive, isEnabled, run }: DesiredInstance): boolean {
    const isFree = isEnabled && exclusive?.heldBackBy === undefined && run?.mayStart !== false;
    return isFree && this.#options.gates.stateOf(exclusive?.lease ?? '') === 'open';
  }

  /** Null while the gate is closed. */
  #attemptOf(instance: DesiredInstance): Attempt | null {
    const epoch = this.#options.gates.epochOf(instance.exclusive?.lease ?? '');
    if (epoch === null) return null;
    const startPeriodMs = Math.max(startPeriodMsMin, instance.health?.startPeriodMs ?? 0);
    return { epoch, spec: instance.spec, startPeriodMs };
  }

  /**
   * The gate must be where the engine puts the container: a guard that took the engine for one with another cgroup driver
   * would watch an empty gate. Rejects GATE_FAULT.
   */
  async #assertGate({ exclusive }: DesiredInstance): Promise<void> {
    if (exclusive === undefined) return;
    const parent = cgroupParentOf(exclusive.gate, await this.#options.engine.cgroupDriver());
    if (gateDirOf(parent) !== null) return;
    const reason = `the engine puts containers into ${parent}, and there is no such gate`;
    throw new PluginError('GATE_FAULT', { host: 'this host', reason }, reason);
  }

  /** On a volatile disk: gone after a boot, and the engine refuses to mount what is not there. */
  #ensureLeaseDir({ exclusive }: DesiredInstance): void {
    if (exclusive !== undefined) mkdirSync(exclusive.leaseDir, { recursive: true, mode: 0o755 });
  }

  #wakeAt(dueMs: number): void {
    if (this.#wakeTimer !== null && this.#wakeAtMs <= dueMs) return;
    if (this.#wakeTimer !== null) clearTimeout(this.#wakeTimer);
    this.#wakeAtMs = dueMs;
    this.#wakeTimer = setTimeout(
      () => {
        this.#wakeTimer = null;
        this.#options.context.requestReconcile('an exclusive container may be started again');
      },
      Math.max(0, dueMs - this.#nowMs()),
    );
    this.#wakeTimer.unref();
  }

  #nowMs(): number {
    return this.#options.context.clock.monotonicMs();
  }
}

/** The container of a job has had its run, or is not to have one now. */
function isSpent({ run }: DesiredInstance, container: Pick<Observed, 'state'> | null): boolean {
  if (run === undefined) return false;
  return !run.mayStart || (container !== null && container.state !== 'created');
}

/** The lease for which this host gets ready by it; null: it does something else. */
function standbyLeaseOf(action: Action): string | null {
  if (action.kind !== 'create' && action.kind !== 'recreate') return null;
  const { gate, instance } = action.wanted;
  return gate === 'closed' ? (instance.exclusive?.lease ?? null) : null;
}

/** An engine that does not answer says nothing about the container, nor does an older one (409) that still has its name. */
function isAboutContainer(error: unknown): boolean {
  return (
    !isUnreachable(error) && !(error instanceof PluginError && error.details['status'] === 409)
  );
}
