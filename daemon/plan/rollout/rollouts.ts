/**
 * Runs rollouts on one host and decides which local instances to replace now. On the rollout coordinator (the holder of
 * the planner lease), it also permits replacements on all hosts and decides on rollbacks. `rollout-steps.ts` explains
 * the protocol and why it never takes down too many instances.
 */
import { compareText } from '../../../crdt/codec.ts';
import type { InstanceFact } from '../../../crdt/facts/instances-fact.ts';
import type { GivenTurns, Term, TurnsFact } from '../../../crdt/facts/rollout-steps-fact.ts';
import type { HostId, ObjectId } from '../../../crdt/ids.ts';
import { updateDefaults } from '../../../crdt/kinds/update.ts';
import { firstLevel } from '../../../crdt/levels.ts';
import type { Service } from '../../../crdt/objects.ts';
import type { Placement, PlanInputs, ServiceChange } from '../../../crdt/plan.ts';
import type { CommittedPlan } from '../../node-api.ts';
import { changesLevel } from './rollout-records.ts';
import { blockingDependency } from './rollout-order.ts';
import { FailingSlots } from './failing-slots.ts';
import { slotKey } from '../failover/failover-input.ts';
import { Goals, hasRejectedTarget, type Goal } from './rollout-goals.ts';
import type { HostReports, ReportedInstance } from '../host-reports.ts';
import { leaseNameOfService, rolloutLeaseOf } from '../leases/leases.ts';
import type { PlanningOptions } from '../planning-options.ts';
import type { InstanceRollout } from '../render/render-input.ts';
import { maxUnavailableOf, orderOf } from './replacement.ts';
import {
  firstStartOf,
  fits,
  isBroken,
  isComplete,
  goalUsesSteps,
  isServing,
  hasContainer,
  stateOf,
} from './slot-states.ts';
import {
  acceptSteps,
  initialParticipantState,
  lingersUntilMs,
  nextSteps,
  type ParticipantState,
  type RolloutParticipant,
  type HostStep,
  type OwnSlot,
  type RollingService,
  type RollingSlot,
} from './rollout-steps.ts';
import { MonitoredSlots, type ServingSlot } from './monitored-slots.ts';
import { waitsUntilMs } from '../schedule/windows.ts';
import { memoized } from '../../../crdt/memoized.ts';
import { instancesOn } from '../reported.ts';
import { plannedCount } from '../placement/capacity.ts';

/** How long a rollout must remain complete before a plan records it as done. */
const settledMs = 2_000;
/** Delay before retrying a plan that could not be committed. */
const retryMs = 60_000;
/**
 * How long a host must be dead before rollouts stop waiting for its instances that did not fail over. Longer than any
 * replacement takes.
 */
const givenUpMs = 300_000;
const reasonCharsMax = 500;

/** The rollouts in the active plan whose status has changed, by service. */
export type RolloutResults = ReadonlyMap<ObjectId, RolloutResult>;
type RolloutResult = Pick<ServiceChange, 'isBack' | 'isDone' | 'refusal'>;

interface Participant extends RolloutParticipant {
  /** The steps that the host grants, if it is alive. */
  readonly gives: GivenTurns | undefined;
}

interface RolloutInput {
  readonly nowMs: number;
  readonly committed: CommittedPlan;
  /** Returns the current placements on all hosts; see `Planning.effective`. */
  readonly places: () => readonly Placement[];
}

export class Rollouts {
  readonly #options: PlanningOptions;
  readonly #hosts: HostReports;
  readonly #goals = memoized(
    (inputs: PlanInputs) => new Goals(inputs, (bytes) => this.#options.crypto.sha256(bytes)),
  );
  #own: ParticipantState = initialParticipantState;
  /**
   * The permissions to replace instances that this host has granted as the rollout coordinator, and that their hosts
   * have not acknowledged yet.
   */
  #granted: readonly HostStep[] = [];
  #grantedEpoch = -1;
  readonly #watched = new MonitoredSlots();
  readonly #failing = new FailingSlots();
  /** The versions that are known to work, as '<service> <revision>'. */
  #proven: ReadonlySet<string> = new Set();
  /** When each rollout became complete. */
  #settledSince = new Map<ObjectId, number>();
  #deadSince = new Map<HostId, number>();
  /** The plan that was active at the last commit attempt, and the time of that attempt. */
  #tried = { plan: '', atMs: Number.NEGATIVE_INFINITY };
  #published = '';
  #evaluatedMs = 0;
  dueMs = Number.POSITIVE_INFINITY;

  constructor(options: PlanningOptions, hosts: HostReports) {
    this.#options = options;
    this.#hosts = hosts;
  }

  goals({ inputs }: Pick<CommittedPlan, 'inputs'>): Goals {
    return this.#goals(inputs);
  }

  #ownInstances(): readonly InstanceFact[] {
    return instancesOn(this.#hosts.instances(), this.#options.self);
  }

  #isNewFirst(service: Service, { inputs, plan }: CommittedPlan): boolean {
    const place = { placements: plan.placements, host: this.#options.self };
    return orderOf(service, inputs, place).order === 'start-first';
  }

  /**
   * Whether rollouts are coordinated between hosts. If any host runs an older release that does not support this, each
   * host replaces its instances independently. A host that has not reported its release yet, as after a network
   * partition, is assumed to support it.
   */
  isInTurns(): boolean {
    const members = this.#hosts.members().filter(({ liveness }) => liveness !== 'dead');
    return (
      this.#options.turns !== undefined &&
      members.every(
        ({ id, level = firstLevel, address }) =>
          (id === this.#options.self ? this.#options.level : level) >= changesLevel ||
          address === null,
      )
    );
  }

  /**
   * Accepts permissions to replace local instances, and grants such permissions if this host is the rollout
   * coordinator. Returns true if the set of instances that this host should replace has changed.
   */
  evaluate(look: RolloutInput): boolean {
    this.dueMs = Number.POSITIVE_INFINITY;
    if (!this.isInTurns()) return false;
    this.#evaluatedMs = look.nowMs;
    this.#noteDead(look.nowMs);
    const hosts = this.#participants();
    const own = this.#ownSlots(look);
    const tried = triedIn(this.goals(look.committed));
    const proven = this.#provenIn(hosts, own, tried);
    const hasProvenChanged = proven.symmetricDifference(this.#proven).size > 0;
    this.#proven = proven;
    const gives = this.#grantSteps(look, hosts);
    const before = this.#own.busy;
    const heard = [...hosts.values()].flatMap((host) => host.gives ?? []);
    this.#own = acceptSteps(this.#own, {
      heard: gives === null ? heard : [...heard, gives],
      own,
      ticket: this.#ticket(),
      nowMs: look.nowMs,
    });
    this.#publish(gives, this.#passedHere(tried));
    this.dueMs = Math.min(this.dueMs, this.#watched.dueMs, lingersUntilMs(this.#own));
    const { busy } = this.#own;
    return (
      hasProvenChanged ||
      before.size !== busy.size ||
      [...before].some(([key, { revision }]) => busy.get(key)?.revision !== revision)
    );
  }

  /** Returns the versions that are ready on some host and have passed that host's monitoring period. */
  #provenIn(
    hosts: ReadonlyMap<HostId, RolloutParticipant>,
    own: ReadonlyMap<string, OwnSlot>,
    tried: ReadonlySet<string>,
  ): ReadonlySet<string> {
    const proven = new Set<string>();
    for (const { host, instance, isDead } of this.#hosts.instances()) {
      const { serviceId, slot, revision = '' } = instance;
      if (isDead || !isServing(instance)) continue;
      const key = slotKey(serviceId, slot);
      const isOwn = host.id === this.#options.self;
      const known = hosts.get(host.id);
      const isBusy = isOwn
        ? this.#own.busy.has(key) || own.get(key)?.isWatched === true
        : known?.busy.has(key) === true;
      const hasStep = this.#granted.some((one) => one.host === host.id && one.turn[0] === key);
      const version = `${serviceId} ${revision}`;
      // Require the host to confirm that a new version passed monitoring. Its report that the instance is ready may
      // arrive before its report that the instance is still being monitored.
      const isConfirmed = !tried.has(version) || known?.passed?.includes(version) !== false;
      if ((isOwn || known?.isHeard === true) && !isBusy && !hasStep && isConfirmed)
        proven.add(version);
    }
    return proven;
  }

  /**
   * Returns the new versions that have stayed ready on this host for their whole monitoring period; see
   * `TurnsFact.passed`. Until then, their instances count as still being replaced.
   */
  #passedHere(tried: ReadonlySet<string>): readonly string[] {
    if (tried.size === 0) return [];
    const passed = new Set<string>();
    for (const { serviceId, slot, revision = '' } of this.#ownInstances().filter(isServing)) {
      const version = `${serviceId} ${revision}`;
      if (tried.has(version) && !this.#own.busy.has(slotKey(serviceId, slot))) passed.add(version);
    }
    return [...passed].toSorted(compareText);
  }

  /**
   * Returns a lookup of the rollout state of each local placement. Null means that the instance gets its service's
   * current spec immediately.
   */
  changing(committed: CommittedPlan): (placement: Placement) => InstanceRollout | null {
    const goals = this.goals(committed);
    const isInTurns = this.isInTurns();
    const own = new Map(this.#ownInstances().map((one) => [one.instance, one]));
    return ({ service: id, serviceName, slot }) => {
      const goal = goals.of(id);
      if (goal === null || !goalUsesSteps(goal)) return null;
      const instance = own.get(`${serviceName}-${slot}`);
      const { revision } = goal.wanted;
      const isBusy = this.#own.busy.get(slotKey(id, slot))?.revision === revision;
      const isActive = instance !== undefined && hasContainer(instance) && !isBroken(instance);
      const isAtOnce = !isInTurns || goal.change?.isNow === true;
      // The container of a removed service with the same name would never get a rollout step.
      const isDispensable =
        instance !== undefined && (isBroken(instance) || instance.serviceId !== id);
      return {
        goal: isAtOnce ? { ...goal, other: null } : goal,
        runs: instance === undefined ? null : { spec: instance.spec, isActive },
        firstStart: firstStartOf(instance, goal, this.#hosts.instances()),
        isBusy,
        mayBegin: isBusy || isAtOnce || isDispensable,
        hasRefused: instance !== undefined && hasRejectedTarget(instance, goal),
        isProven: this.#proven.has(`${id} ${revision}`),
        lease: rolloutLeaseOf(this.#options.env(), id),
        isNewFirst: (service) => this.#isNewFirst(service, committed),
      };
    };
  }

  /** Returns the rollouts that should be rolled back or marked complete. Empty unless this host holds the planner lease. */
  turned({ nowMs, committed, places }: RolloutInput): RolloutResults {
    const out = new Map<ObjectId, RolloutResult>();
    if (!this.isInTurns() || this.#epoch() === null) return out;
    const retryAtMs = this.#tried.atMs + retryMs;
    if (this.#tried.plan === committed.pointerHash && nowMs < retryAtMs) {
      this.dueMs = Math.min(this.dueMs, retryAtMs);
      return out;
    }
    const open = [...this.goals(committed).open()];
    const settled = new Map<ObjectId, number>();
    const services = open.length === 0 ? [] : this.#services(open, { nowMs, committed, places });
    const failing = this.#failing.look(open, this.#hosts.instances(), nowMs);
    this.dueMs = Math.min(this.dueMs, this.#failing.dueMs);
    for (const [i, goal] of open.entries()) {
      const service = services[i]!;
      const { id, slots } = service;
      const { update = {} } = goal.wanted.service;
      const { onFailure = updateDefaults.onFailure } = update;
      const isBack = goal.change?.isBack === true;
      const failed = failing.filter((one) => slots.some((slot) => isAt(one, slot)));
      if (slots.some((slot) => slot.hasRefused) || (failed.length > 0 && !isBack)) {
        if (onFailure === 'rollback' && goal.other !== null && !isBack)
          out.set(id, { isBack: true, ...this.#refusalOf(goal, failed) });
        continue;
      }
      // During a rollback, do not wait for instances on which the previous version fails too, since nothing more can be
      // done for them.
      const left = slots.filter((slot) => !failed.some((one) => isAt(one, slot)));
      if (goal.wanted.service.isEnabled && !isComplete({ ...service, slots: left }, goal)) continue;
      const sinceMs = this.#settledSince.get(id) ?? nowMs;
      settled.set(id, sinceMs);
      if (nowMs - sinceMs >= settledMs) out.set(id, { isDone: true });
      else this.dueMs = Math.min(this.dueMs, sinceMs + settledMs);
    }
    this.#settledSince = settled;
    if (out.size > 0) this.#tried = { plan: committed.pointerHash, atMs: nowMs };
    return out;
  }

  /** Whether the service's rollout is complete. The plan records completion slightly later. */
  isComplete(service: ObjectId, { committed, places }: Omit<RolloutInput, 'nowMs'>): boolean {
    const look = { committed, places, nowMs: this.#evaluatedMs };
    const goal = this.goals(look.committed).of(service);
    return goal !== null && this.#services([goal], look).every((one) => isComplete(one, goal));
  }

  /**
   * Returns why the new version failed so that the plan can record it. Hosts discard the reason when they recreate the
   * previous instance.
   */
  #refusalOf(goal: Goal, [failed]: readonly ReportedInstance[]): Pick<ServiceChange, 'refusal'> {
    const refusing = this.#hosts
      .instances()
      .find(
        ({ instance }) =>
          instance.serviceId === goal.wanted.service.id && hasRejectedTarget(instance, goal),
      );
    const { host, instance } = refusing ?? failed ?? {};
    if (host === undefined || instance === undefined) return {};
    const later =
      instance.healthAnswer ?? instance.reason ?? 'the instance became ready but failed later';
    const reason = refusing?.instance.refused?.reason ?? later;
    return { refusal: { host: host.name, reason: reason.slice(0, reasonCharsMax) } };
  }

  /**
   * Returns the planner lease's epoch if this host may coordinate rollouts, or else null. The only host of an
   * environment may do so without the lease and uses the last epoch it saw, since no other host can have a later one.
   */
  #epoch(): number | null {
    const epoch = this.#options.leases.plannerLease();
    return epoch ?? (this.#hosts.members().length === 1 ? this.#own.heeds[0] : null);
  }

  #grantSteps(
    look: RolloutInput,
    others: ReadonlyMap<HostId, RolloutParticipant>,
  ): GivenTurns | null {
    const epoch = this.#epoch();
    if (epoch === null) return null;
    if (epoch !== this.#grantedEpoch) [this.#grantedEpoch, this.#granted] = [epoch, []];
    const due = this.#options.envView().isFrozen ? [] : this.#due(look);
    const term: Term = [epoch, this.#run()];
    // The rollout coordinator also takes part as an ordinary host. It counts as obeying itself at once, unless it
    // already knows of a newer coordinator.
    const self: RolloutParticipant = {
      heeds: this.#own.heeds[0] > epoch ? this.#own.heeds : term,
      ticket: this.#ticket(),
      busy: revisionsOf(this.#own),
      isHeard: true,
    };
    const members = new Set(this.#hosts.members().map(({ id }) => id));
    this.#granted = nextSteps({
      term,
      services: this.#services(due, look),
      hosts: new Map([...others, [this.#options.self, self]]),
      given: this.#granted.filter(({ host }) => members.has(host)),
    });
    // Keep announcing this host as the coordinator while any rollout is unfinished, because a restarted daemon does not
    // publish its rollout status until it hears from a coordinator.
    const isOpen = this.goals(look.committed).open().next().done !== true;
    if (due.length === 0 && this.#granted.length === 0 && !isOpen) return null;
    return { term, turns: this.#granted.map(({ turn }) => turn) };
  }

  #run(): number {
    return this.#options.turns?.run ?? 0;
  }

  /**
   * Returns the one-time token that the rollout coordinator must include to let this host replace an instance. It is
   * unique across all hosts and daemon restarts.
   */
  #ticket(): string {
    return `${this.#options.self.slice(0, 8)}.${this.#run()}.${this.#own.tickets}`;
  }

  /** Returns the services that have an outdated instance. */
  #due({ committed }: RolloutInput): readonly Goal[] {
    const goals = this.goals(committed);
    const found = new Map<ObjectId, Goal>();
    for (const { instance, isDead } of this.#hosts.instances()) {
      if (isDead || found.has(instance.serviceId)) continue;
      const goal = goals.of(instance.serviceId);
      if (goal !== null && goalUsesSteps(goal) && hasContainer(instance) && !fits(instance, goal))
        found.set(instance.serviceId, goal);
    }
    const nameOf = ({ wanted }: Goal): string => wanted.service.name;
    return [...found.values()].toSorted((a, b) => compareText(nameOf(a), nameOf(b)));
  }

  #services(
    of: readonly Goal[],
    { nowMs, places, committed }: RolloutInput,
  ): readonly RollingService[] {
    const wanted = new Map(of.map((goal) => [goal.wanted.service.id, goal]));
    const reports = new Map<string, ReportedInstance>();
    for (const report of this.#hosts.instances()) {
      const { host, instance, isDead } = report;
      if (isDead || !wanted.has(instance.serviceId)) continue;
      reports.set(`${slotKey(instance.serviceId, instance.slot)}@${host.id}`, report);
    }
    const slots = new Map<ObjectId, RollingSlot[]>(of.map((goal) => [goal.wanted.service.id, []]));
    for (const { service, slot, host } of places()) {
      const goal = wanted.get(service);
      if (goal === undefined) continue;
      const key = slotKey(service, slot);
      const report = reports.get(`${key}@${host}`);
      const isLive = report?.host.liveness === 'alive' || host === this.#options.self;
      // Give up on a long-dead host only if the service has other instances; by then failover has had time to act. A
      // service with a single instance waits for its host.
      const { perRole } = goal.wanted.service.count;
      const hasOthers =
        perRole === undefined || plannedCount(goal.wanted.service, committed.inputs) > 1;
      slots.get(service)?.push({
        key,
        host,
        // Keep waiting for a dead host if it had been permitted to replace this instance, because the new version
        // itself may have crashed the host.
        isGivenUp: hasOthers && this.#isGone(host, nowMs) && !this.#hasStep(key, host),
        ...stateOf(isLive ? report?.instance : undefined, goal),
      });
    }
    return of.map((goal): RollingService => {
      const { service, revision } = goal.wanted;
      const own = slots.get(service.id) ?? [];
      return {
        id: service.id,
        revision,
        maxUnavailable: maxUnavailableOf(service, own.length),
        isProven: this.#proven.has(`${service.id} ${revision}`),
        isHeld: this.#isOutsideWindow(goal) || blockingDependency(goal, committed.inputs) !== null,
        slots: own,
      };
    });
  }

  /**
   * Whether the rollout must wait for its maintenance window. Only replacements that cause downtime wait, and rollbacks
   * never do.
   */
  #isOutsideWindow({ wanted: { service }, change }: Goal): boolean {
    const time = this.#options.wallTime?.();
    const inputs = this.#options.committed()?.inputs;
    if (time === undefined || inputs === undefined) return false;
    if (change?.isNow === true || change?.isBack === true) return false;
    if (waitsUntilMs(service, this.#options.envView(), time) === null) return false;
    return orderOf(service, inputs).order === 'stop-first';
  }

  #ownSlots({ committed, nowMs }: RolloutInput): ReadonlyMap<string, OwnSlot> {
    const goals = this.goals(committed);
    const held = this.#options.leases.held();
    const own = new Map<string, Omit<OwnSlot, 'isWatched'>>();
    const serving: ServingSlot[] = [];
    for (const instance of this.#ownInstances()) {
      const goal = goals.of(instance.serviceId);
      if (goal === null || !goalUsesSteps(goal) || !this.#isHere(goal, committed, held)) continue;
      const key = slotKey(instance.serviceId, instance.slot);
      const { isDue, hasRefused } = stateOf(instance, goal);
      const { revision } = goal.wanted;
      const slot = { revision, isServing: isServing(instance), isDue: isDue && !hasRefused };
      own.set(key, slot);
      if (slot.isServing) serving.push(this.#toWatch(key, instance, goal, committed));
    }
    const watched = this.#watched.look(serving, nowMs);
    return new Map([...own].map(([key, slot]) => [key, { ...slot, isWatched: watched.has(key) }]));
  }

  #toWatch(
    key: string,
    { serviceId, revision = '' }: InstanceFact,
    goal: Goal,
    committed: CommittedPlan,
  ): ServingSlot {
    const { service, isFormer } = goal.wanted;
    const isNew = goal.other !== null && !isFormer && revision === goal.wanted.revision;
    if (!isNew || this.#proven.has(`${serviceId} ${revision}`))
      return { key, revision, watchMs: 0, isNewFirst: false };
    const { watchMs = updateDefaults.watchMs } = service.update ?? {};
    return { key, revision, watchMs, isNewFirst: this.#isNewFirst(service, committed) };
  }

  /**
   * Whether the service is active on this host. A standby container handles no traffic, and is updated after the lease
   * holder's container.
   */
  #isHere(
    { wanted }: Goal,
    { inputs }: CommittedPlan,
    held: ReadonlyMap<string, unknown>,
  ): boolean {
    const lease = leaseNameOfService(wanted.service.id, inputs);
    return lease === null || held.has(lease);
  }

  /** Whether a host has been permitted to replace this instance, or last reported that it was replacing it. */
  #hasStep(key: string, host: HostId): boolean {
    return (
      this.#granted.some((one) => one.host === host && one.turn[0] === key) ||
      this.#participants().get(host)?.busy.has(key) === true
    );
  }

  /** Returns the rollout status that each other host last published, including unreachable hosts. */
  #participants(): ReadonlyMap<HostId, Participant> {
    const members = new Map(this.#hosts.members().map((host) => [host.node as string, host]));
    const runs = new Map(this.#options.facts().map(({ owner, run }) => [owner, run]));
    const found = new Map<HostId, Participant>();
    for (const { owner, value, run } of this.#options.turns?.facts() ?? []) {
      const host = members.get(owner);
      if (host === undefined || host.id === this.#options.self || value === null) continue;
      const isAlive = host.liveness === 'alive';
      // Check that the host's rollout status and container status are from the same daemon run. After a restart, either
      // may still be from the previous one.
      const isHeard = isAlive && runs.get(owner) === run;
      const gives = isAlive ? value.gives : undefined;
      const isGone = this.#isGone(host.id);
      found.set(host.id, { ...value, busy: new Map(value.busy), gives, isHeard, isGone });
    }
    return found;
  }

  #isGone(host: HostId, nowMs = this.#evaluatedMs): boolean {
    return nowMs - (this.#deadSince.get(host) ?? nowMs) > givenUpMs;
  }

  #noteDead(nowMs: number): void {
    const dead = this.#hosts.members().filter(({ liveness }) => liveness === 'dead');
    this.#deadSince = new Map(dead.map(({ id }) => [id, this.#deadSince.get(id) ?? nowMs]));
    for (const sinceMs of this.#deadSince.values())
      if (nowMs <= sinceMs + givenUpMs) this.dueMs = Math.min(this.dueMs, sinceMs + givenUpMs + 1);
  }

  /**
   * Publishes this host's rollout status. This happens in the same synchronous pass that computes the desired state, so
   * the status is published before any instance is replaced.
   */
  #publish(gives: GivenTurns | null, passed: readonly string[]): void {
    if (this.#own.heeds[1] === 0 && gives === null) return;
    const fact: TurnsFact = {
      v: 1,
      heeds: this.#own.heeds,
      ticket: this.#ticket(),
      busy: [...revisionsOf(this.#own)].toSorted(([a], [b]) => compareText(a, b)),
      passed,
      ...(gives === null ? {} : { gives }),
    };
    const text = JSON.stringify(fact);
    if (text === this.#published) return;
    this.#published = text;
    this.#options.turns?.publish(fact);
  }
}

function triedIn(goals: Goals): ReadonlySet<string> {
  return new Set(
    [...goals.open()].flatMap(({ wanted, other }) =>
      other === null || wanted.isFormer ? [] : `${wanted.service.id} ${wanted.revision}`,
    ),
  );
}

function revisionsOf({ busy }: ParticipantState): ReadonlyMap<string, string> {
  return new Map([...busy].map(([key, { revision }]) => [key, revision]));
}

function isAt({ host, instance }: ReportedInstance, slot: RollingSlot): boolean {
  return slot.host === host.id && slot.key === slotKey(instance.serviceId, instance.slot);
}
