/**
 * Checks the lease invariants (I1 to I21) after every simulation step. A violation names its invariant and stops the
 * run. The invariant for replicated storage (C1) is in `lost-writes.ts`.
 *
 * **Fault model**: the conditions under which each invariant is claimed to hold.
 * - Messages may be lost, duplicated, reordered, delayed without bound or delivered to a later incarnation. Clock rates
 *   stay within ±ρ. Anything may crash or lose power at any time. A tmpfs is kept or lost as a whole. Disks lose or
 *   tear only unsynced writes.
 * - I2 (traffic) and all invariants about acceptors, ballots, epochs and voters (I3 to I10, I12 to I14, I17, I18)
 *   always hold.
 * - I1 (a workload runs on one host at most) holds while the host's guard process is alive and on time. A guard that is
 *   dead, stopped or more than 25 ms late when its authority expires cannot freeze the workload. Its host is *excused*
 *   until the guard has been back for `settleMs`: the workload may keep running there, but receives no traffic. The
 *   specification's table documents this ("all three killed and kept dead"). The same applies to a host that was
 *   suspended, until its guard has run again. A host is never excused for the time before its authority expires.
 * - By definition, `onLoss: keep` is exempt from I1, I2 and the ordering of activations.
 * - If the kernel refuses a freeze, the host is outside the model until a freeze succeeds. A panic or the watchdog
 *   fences it.
 * - Force commands are used only against hosts that are powered off. An operator who falsely declares a host dead may
 *   get two holders.
 * - Only one host per run loses the middle of its log, and never in a run where force commands declare hosts dead. If
 *   every host that knew a generation forgot it, the hosts that were declared dead could return and never learn of it.
 *
 * Acceptors are checked in real time by the messages they send (`accepted`, `promise`). The checker keeps a shadow copy
 * of each acceptor's records that follows the specification, not the implementation.
 */
import type { HostId } from '../../../../crdt/ids.ts';
import type { AcceptorState } from '../../../../daemon/lease/voter/acceptor.ts';
import type { LeaseMemory } from '../../../../daemon/lease/holder/lease.ts';
import type { CoreMemory } from '../../../../daemon/lease/core.ts';
import type { CoreEffect, CoreEvent, DurableRecord } from '../../../../daemon/lease/core-api.ts';
import type {
  GuardCommand,
  GuardDesired,
  GuardNotice,
  GuardReply,
} from '../../../../daemon/lease/guard-api.ts';
import type {
  Accept,
  Message,
  Prepare,
  PromiseReply,
  Accepted,
  Reject,
  Release,
} from '../../../../daemon/lease/wire/messages.ts';
import {
  majorityOf,
  type Ballot,
  type ChosenConfig,
  type Instant,
} from '../../../../daemon/lease/model.ts';
import { clockMarginMs, clockRateError, profiles } from '../../../../daemon/lease/profiles.ts';
import { foreverMs } from '../../../../daemon/lease/holder/gate.ts';
import { compareRefs } from '../../../../daemon/lease/chain/voter-config.ts';
import type { Machine, SimGate } from '../machine.ts';
import type { LeaseWorld } from '../world.ts';

/** Time that a restarted guard process has to close open gates: one tick, plus the kernel's delay. */
export const settleMs = 150;

export class Violation extends Error {
  readonly law: string;
  constructor(law: string, text: string) {
    super(`${law}: ${text}`);
    this.law = law;
  }
}

interface ShadowRecord {
  readonly host: HostId;
  readonly session: string;
  readonly counter: number;
  readonly generation: number;
  readonly n: number;
  /** Whether the acceptor may legitimately have forgotten this grant. */
  readonly isDoubtful: boolean;
  /** Whether the proposal required a full majority. */
  readonly isFull: boolean;
  /** When the grant expires, on the acceptor's monotonic clock for the current boot. */
  readonly deadlineMonoMs: number;
  readonly boot: number;
}

interface ShadowAcceptor {
  record: ShadowRecord | null;
  /** The highest ballot that the acceptor promised in a message and still has in its volatile state. */
  promised: number;
}

interface Attempt {
  readonly session: string;
  readonly counter: number;
  readonly use: string;
  readonly life: number;
  readonly atMs: number;
}

interface Arm {
  readonly session: string;
  readonly epoch: number;
  readonly generation: number;
  readonly n: number;
  readonly untilMs: number;
  readonly boot: number;
}

interface Activation {
  readonly epoch: number;
  readonly host: number;
  readonly session: string;
  readonly atMs: number;
}

interface LinkRef {
  readonly generation: number;
  readonly n: number;
}

/** Everything that the checker tracks about one lease, across all hosts. */
class LeaseTracker {
  readonly acceptors: ShadowAcceptor[];
  readonly attempts: (Attempt | null)[];
  readonly arms: (Arm | null)[];
  /** The most recent lease authority of each host, even if it has ended. */
  readonly lastArms: (Arm | null)[];
  readonly activations: Activation[] = [];
  /** The highest epoch that was used to write to a shared resource. */
  written = 0;
  parkedBy: number | null = null;
  /** For each host, whether it was told to unpark the lease, which it may then do at any time. */
  readonly isUnparking: boolean[];
  forced = false;
  /** For each host, the last ballot to which it granted the lease. */
  readonly grants: string[] = [];
  /** For each host, whether it has asked to park the lease. Some voter may still store that request. */
  readonly hasParked: boolean[] = [];
  /** When each host was last told to force the lease. `parkedMs` is when any host last parked it. */
  readonly forcedMs: number[] = [];
  parkedMs = 0;
  /** The last fence command that each host requested. */
  readonly fences: ({ readonly epoch: number; readonly isDone: boolean } | undefined)[] = [];
  constructor(count: number) {
    this.acceptors = Array.from({ length: count }, () => ({ record: null, promised: 0 }));
    this.attempts = Array.from({ length: count }, () => null);
    this.arms = Array.from({ length: count }, () => null);
    this.lastArms = Array.from({ length: count }, () => null);
    this.isUnparking = Array.from({ length: count }, () => false);
  }
}

export class Checks {
  readonly #world: LeaseWorld;
  readonly #trackers = new Map<string, LeaseTracker>();
  /** For each host, the time on its monotonic clock until which it must not vote. */
  readonly #silentUntil: number[] = [];
  readonly #configs = new Map<string, ChosenConfig>();
  readonly #configTexts = new Map<string, string>();
  readonly #newestServed: number[] = [];
  #isForcing = false;
  /**
   * Whether the current event is a new desired state. Deadlines are processed before the event, so requests in the same
   * step may still follow the previous desired state.
   */
  #isDesiredEvent = false;
  /**
   * Whether the current event is a completed fsync, after which the acceptor sends responses that it decided on
   * earlier.
   */
  #isLateAnswer = false;
  /** The last desired state that each guard process received. */
  readonly #desired: (GuardDesired | null)[] = [];
  readonly #generations: number[] = [];
  /**
   * For each host that lost stored state, the newest voter configuration that it had at the time. Cleared when the host
   * is readmitted.
   */
  readonly #forgotten: (LinkRef | null)[] = [];
  readonly #newestLinks: LinkRef[] = [];
  /** Maps each scheduled run (tick) of the simulated job to the host that started it. */
  readonly #ticks = new Map<number, number>();
  #newest: ChosenConfig | null = null;
  /** For each lease, the highest epoch activated under voter configuration `n`. Used to check the epoch floors. */
  readonly #epochUnder = new Map<string, number[]>();
  readonly counters = {
    activations: 0,
    renewals: 0,
    configs: 0,
    handovers: 0,
    parks: 0,
    ticks: 0,
    fences: 0,
    /** Acquisitions of a replicated storage by another host without force. */
    takeovers: 0,
    lostWrites: 0,
  };

  constructor(world: LeaseWorld) {
    this.#world = world;
  }

  begin(): void {
    const { founding } = this.#world.truth;
    if (founding !== null) this.#learnConfig(founding);
    for (const { index } of this.#world.machines) {
      this.#silentUntil.push(0);
      this.#newestServed.push(0);
      if (founding !== null) this.#newestLinks[index] = founding.config;
    }
  }

  newestChosen(): ChosenConfig | null {
    return this.#newest;
  }

  activationsOf(name: string): readonly Activation[] {
    return this.#tracker(name).activations;
  }

  #tracker(name: string): LeaseTracker {
    let tracker = this.#trackers.get(name);
    if (tracker === undefined) {
      tracker = new LeaseTracker(this.#world.machines.length);
      this.#trackers.set(name, tracker);
    }
    return tracker;
  }

  // ---- Starts and crashes ----

  onStart(machine: Machine, isFreshBoot: boolean, isVolatileKept: boolean, now: Instant): void {
    const { index } = machine;
    if (isVolatileKept) {
      // Renewals that need only the local vote are not saved, so a restart restores an older, shorter grant.
      for (const { acceptors } of this.#trackers.values()) {
        const own = acceptors[index];
        if (own?.record?.host === machine.id) own.record = { ...own.record, isDoubtful: true };
      }
      return;
    }
    // A host that never had a voter configuration has never granted a lease.
    const isNew = !machine.durable.has('chosen') && !machine.durable.has('forgotten');
    this.#silentUntil[index] = isNew ? 0 : (isFreshBoot ? 0 : now.monoMs) + this.#ttlMsMax(machine);
    this.#forget(index);
  }

  /**
   * The longest grant that may still be active. A voter never grants for longer than its last known configuration
   * allows.
   */
  #ttlMsMax(machine: Machine): number {
    const link = machine.durable.get('chosen');
    if (link?.kind === 'chosen') return link.chosen.config.ttlMsMax;
    const lost = machine.durable.get('forgotten');
    return lost?.kind === 'forgotten' ? (lost.beyond?.ttlMsMax ?? 0) : 0;
  }

  /** Records that this host's acceptor has lost its volatile state. */
  #forget(index: number): void {
    for (const tracker of this.#trackers.values()) {
      const acceptor = tracker.acceptors[index];
      if (acceptor === undefined) continue;
      acceptor.record = null;
      acceptor.promised = 0;
      tracker.arms[index] = null;
      // A workload that this host had parked is no longer running, so the host may give up the parked lease.
      if (tracker.parkedBy === index) tracker.parkedBy = null;
    }
  }

  /** Marks this host's grants as uncertain. The next check shows whether the host still has them. */
  #doubt(index: number): void {
    for (const tracker of this.#trackers.values()) {
      const acceptor = tracker.acceptors[index];
      const record = acceptor?.record ?? null;
      if (acceptor !== undefined && record !== null)
        acceptor.record = { ...record, isDoubtful: true };
    }
  }

  /** Handles a guard process that died before it saved or sent its latest decision. */
  onCut(machine: Machine): void {
    const state = machine.volatile;
    if (state === null) return;
    const { agents } = state as CoreMemory;
    for (const [name, tracker] of this.#trackers) {
      const agent = agents.find((one) => one.name === name);
      const arm = tracker.lastArms[machine.index] ?? null;
      if (agent?.isHolding === true && arm?.epoch === agent.proposer.epoch)
        tracker.arms[machine.index] = { ...arm, untilMs: agent.proposer.untilMs };
      const acceptor = tracker.acceptors[machine.index] as ShadowAcceptor;
      acceptor.promised = Math.min(acceptor.promised, readVoterLease(state, name)?.promised ?? 0);
      const { record } = acceptor;
      if (record !== null) acceptor.record = { ...record, isDoubtful: true };
    }
  }

  /** Records that this host has lost its earlier promises. Invariant I7 is checked from this point on. */
  onDamage({ index }: Machine): void {
    this.#forgotten[index] = this.#newestLinks[index] ?? { generation: 0, n: -1 };
  }

  /**
   * Invariant I7: a host that lost part of its log must not vote on leases or configurations until it has been removed,
   * added or forced.
   */
  #mayVote(machine: Machine, kind: string): void {
    if (this.#forgotten[machine.index] ?? null)
      throw new Violation('I7', `h${machine.index} sends ${kind} although its log lost its middle`);
  }

  onPowerCut(machine: Machine): void {
    this.#forget(machine.index);
    for (const tracker of this.#trackers.values()) tracker.arms[machine.index] = null;
  }

  // ---- Events and effects ----

  beforeEvent(machine: Machine, event: CoreEvent, now: Instant): void {
    this.#isDesiredEvent = event.kind === 'desired';
    this.#isLateAnswer = event.kind === 'persisted';
    if (event.kind === 'desired') this.#desired[machine.index] = event.desired;
    if (event.kind === 'clock' && event.what === 'suspend') {
      const chosen = this.#world.core(machine.index).status(now).chosen;
      this.#silentUntil[machine.index] = now.monoMs + (chosen?.config.ttlMsMax ?? 0);
      this.#forget(machine.index);
      return;
    }
    if (event.kind === 'message' && event.message.kind === 'release')
      this.#onReleaseArrived(machine, event.from, event.message, now);
  }

  #onReleaseArrived(machine: Machine, from: HostId, message: Release, now: Instant): void {
    const acceptor = this.#tracker(message.name).acceptors[machine.index];
    const record = acceptor?.record;
    if (acceptor === undefined || record === null || record === undefined) return;
    if (this.#isSilent(machine, now)) return;
    if (from !== record.host || message.ballot.session !== record.session) return;
    if (message.ballot.counter < record.counter) return;
    acceptor.record = null;
  }

  onEffects(
    machine: Machine,
    effects: readonly CoreEffect[],
    now: Instant,
    event: CoreEvent | null,
  ): void {
    if (event?.kind === 'message' && event.message.kind === 'accept')
      if (event.message.purpose === 'acquire') this.#mayBeGranted(machine, event.message);
    // Requests are checked after responses, because a host answers its own messages last.
    this.#onSends(machine, effects, now, false);
    this.#onSends(machine, effects, now, true);
    if (event !== null && this.#mayHoldMore(machine, event)) this.#checkHeldLeases(machine, now);
    for (const effect of effects)
      if (effect.kind === 'lease-file') this.#onLeaseFileMade(machine, effect, now);
    if (this.#isPolicyFixed()) this.#onThaws(machine, effects, now);
  }

  /**
   * Checks invariant I15 when the guard decides to open a gate. Closing the gate again in the same step would not undo
   * what ran in between.
   */
  #onThaws(machine: Machine, effects: readonly CoreEffect[], now: Instant): void {
    const files = new Map<string, number | null>();
    for (const effect of effects) {
      if (effect.kind === 'lease-file') files.set(effect.name, effect.authorityUntilMs);
      if (effect.kind !== 'gate' || effect.act !== 'thaw' || this.#isKept(effect.name)) continue;
      const written = files.get(effect.name);
      const untilMs = written === undefined ? machine.gate(effect.name).fileUntilMs : written;
      if (untilMs === null || now.authorityMs >= untilMs)
        throw new Violation('I15', `h${machine.index} opens ${effect.name} beyond ${untilMs}`);
    }
  }

  #onSends(
    machine: Machine,
    effects: readonly CoreEffect[],
    now: Instant,
    areAsked: boolean,
  ): void {
    for (const effect of effects) {
      if (effect.kind === 'persist') this.#onSends(machine, effect.then, now, areAsked);
      else if (effect.kind === 'send') {
        const { kind } = effect.message;
        if ((kind === 'accept' || kind === 'prepare') === areAsked)
          this.#onMessageMade(machine, effect.message, now);
      }
    }
  }

  /**
   * Whether the event could give the host a grant. A grant arrives with a response, or immediately if the local vote is
   * enough.
   */
  #mayHoldMore(machine: Machine, event: CoreEvent): boolean {
    if (event.kind !== 'message')
      return event.kind !== 'tick' || this.#votersOf(machine) <= 2 || this.#holds(machine);
    const { kind } = event.message;
    return (
      kind === 'accepted' ||
      kind === 'handover' ||
      kind === 'config' ||
      this.#votersOf(machine) <= 2
    );
  }

  #votersOf(machine: Machine): number {
    const link = machine.durable.get('chosen');
    return link?.kind === 'chosen' ? link.chosen.config.voters.length : 0;
  }

  #holds(machine: Machine): boolean {
    for (const tracker of this.#trackers.values())
      if (tracker.arms[machine.index] !== null) return true;
    return false;
  }

  #onMessageMade(machine: Machine, message: Message, now: Instant): void {
    const { kind } = message;
    if (kind === 'accepted' || kind === 'promise') this.#mayVote(machine, kind);
    if (kind === 'chain-promise' || kind === 'chain-accepted')
      if (message.n >= 0) this.#mayVote(machine, kind);
    if (kind === 'accepted') this.#onAccepted(machine, message, now);
    else if (kind === 'promise') this.#onPromise(machine, message, now);
    else if (kind === 'reject') this.#onReject(machine, message, now);
    else if (kind === 'prepare') this.#mayAsk(machine, message);
    else if (kind === 'accept') this.#observe(machine, message.name, now, message);
  }

  #isSilent(machine: Machine, now: Instant): boolean {
    return now.monoMs < (this.#silentUntil[machine.index] ?? 0);
  }

  #isLive(machine: Machine, record: ShadowRecord, monoMs: number): boolean {
    return record.boot === machine.boot && !record.isDoubtful && monoMs < record.deadlineMonoMs;
  }

  #onAccepted(machine: Machine, message: Accepted, now: Instant): void {
    const { index } = machine;
    if (this.#isSilent(machine, now))
      throw new Violation('I7', `h${index} accepts ${message.name} while it has to be silent`);
    this.#onServed(machine, message);
    const acceptor = this.#tracker(message.name).acceptors[index] as ShadowAcceptor;
    const { ballot } = message;
    if (ballot.counter < acceptor.promised)
      throw new Violation('I7', `h${index} accepts ballot ${ballot.counter} below its promise`);
    acceptor.promised = ballot.counter;
    this.#observe(machine, message.name, now, message);
  }

  /**
   * Invariant I6: compares the acceptor's current grant with its previous one. An unexpired grant may only be replaced
   * by the same session or released.
   */
  #observe(
    machine: Machine,
    name: string,
    now: Instant,
    under: { generation: number; n: number; isFull?: boolean; ballot?: Ballot },
  ): void {
    const { index } = machine;
    const core = this.#world.guards[index]?.core;
    if (core === null || core === undefined) return;
    const tracker = this.#tracker(name);
    const acceptor = tracker.acceptors[index] as ShadowAcceptor;
    const seat = readVoterLease(core.volatileState(), name);
    const { record } = acceptor;
    const granted = seat === null ? null : seat.granted;
    if (
      record !== null &&
      this.#isLive(machine, record, now.monoMs) &&
      (granted === null ||
        granted.session !== record.session ||
        (seat?.untilMs ?? 0) < record.deadlineMonoMs - 0.001) &&
      !(record.host === machine.id && !isHeld(core.volatileState(), name))
    )
      throw new Violation(
        'I6',
        `h${index} gives up the live grant of ${record.host[0]}/${record.session.slice(0, 4)} on ${name} for ` +
          (granted === null ? 'nothing' : `${granted.host[0]}/${granted.session.slice(0, 4)}`),
      );
    // The message refers to an earlier ballot, and a later ballot was granted in the same step.
    const isOld = under.ballot !== undefined && granted?.counter !== under.ballot.counter;
    if (isOld && granted?.session === under.ballot?.session) return;
    const isSame =
      record !== null && granted?.session === record.session && granted.counter === record.counter;
    const link = isSame ? record : under;
    acceptor.record =
      granted === null || seat === null
        ? null
        : {
            host: granted.host,
            session: granted.session,
            counter: granted.counter,
            generation: link.generation,
            n: link.n,
            isDoubtful: false,
            // Use the first response to a ballot, because it may be the only one that arrives.
            isFull: isSame ? record.isFull : under.isFull === true,
            deadlineMonoMs: seat.untilMs,
            boot: machine.boot,
          };
  }

  /**
   * Invariant I21: only candidates are granted a lease. Checked when the grant is made, because it may be reported
   * later and more than once.
   */
  #mayBeGranted(machine: Machine, message: Accept): void {
    const { host, session, counter } = message.ballot;
    const seat = readVoterLease(this.#world.core(machine.index).volatileState(), message.name);
    if (seat?.granted?.session !== session || seat.granted.counter !== counter) return;
    const tracker = this.#tracker(message.name);
    const ballot = `${counter} ${session}`;
    if (tracker.grants[machine.index] === ballot) return;
    tracker.grants[machine.index] = ballot;
    const lease = this.#desired[machine.index]?.leases.find(({ name }) => name === message.name);
    if (lease === undefined || lease.candidates.includes(host)) return;
    // A host may reacquire a lease that it parked.
    const index = this.#world.indexOf(host);
    if (tracker.hasParked[index] === true) return;
    throw new Violation(
      'I21',
      `h${machine.index} grants ${message.name} to a host that is not a candidate`,
    );
  }

  /** Liveness rule L3: a host that is only waiting for a lease never causes the holder's renewal to fail. */
  #onReject(machine: Machine, message: Reject, now: Instant): void {
    if (message.why !== 'ballot' || this.#isLateAnswer) return;
    const { ballot } = message;
    const seat = readVoterLease(this.#world.core(machine.index).volatileState(), message.name);
    if (seat === null || seat.granted === null || now.monoMs >= seat.untilMs) return;
    if (seat.granted.session !== ballot.session || ballot.counter <= seat.granted.counter) return;
    // The ballot was superseded by a later ballot of the same session.
    if (seat.promisedTo === ballot.session) return;
    throw new Violation(
      'L3',
      `h${machine.index} refuses the holder of ${message.name} for a rival's ballot`,
    );
  }

  #onPromise(machine: Machine, message: PromiseReply, now: Instant): void {
    const { index } = machine;
    if (this.#isSilent(machine, now))
      throw new Violation('I7', `h${index} promises ${message.name} while it has to be silent`);
    if (!message.isOpen) return;
    this.#onServed(machine, message);
    // This is the acceptor's state before the current step, during which the host may have granted itself a lease.
    const acceptor = this.#tracker(message.name).acceptors[index] as ShadowAcceptor;
    const { record } = acceptor;
    if (
      record !== null &&
      !this.#isLateAnswer &&
      record.session !== message.ballot.session &&
      this.#isLive(machine, record, now.monoMs) &&
      !(
        record.host === machine.id && !isHeld(this.#world.core(index).volatileState(), message.name)
      )
    )
      throw new Violation('I6', `h${index} promises ${message.name} under a live lease of another`);
    if (message.ballot.counter < acceptor.promised)
      throw new Violation('I7', `h${index} promises a ballot below an earlier promise`);
    acceptor.promised = message.ballot.counter;
    this.#observe(machine, message.name, now, message);
  }

  /** Invariant I13: an acceptor never goes back to an older voter configuration. */
  #onServed(machine: Machine, message: { generation: number; n: number }): void {
    const at = message.generation * 1e6 + message.n;
    // The grant was made before the configuration changed and is only sent after an fsync, so it is an ordinary delayed
    // response.
    if (this.#isLateAnswer) return;
    if (at < (this.#newestServed[machine.index] ?? 0))
      throw new Violation('I13', `h${machine.index} serves voters ${message.n} after newer ones`);
    this.#newestServed[machine.index] = at;
  }

  // ---- Sent messages ----

  onSend(machine: Machine, _to: HostId, message: Message): void {
    if (message.kind === 'prepare') this.#onAttempt(machine, message, 'prepare');
    else if (message.kind === 'accept') {
      // A message that does not request a grant does not count as an attempt.
      if (message.exclusionMs > 0) this.#onAttempt(machine, message, message.purpose);
      if (message.purpose === 'park') this.#tracker(message.name).hasParked[machine.index] = true;
    } else if (message.kind === 'release') {
      const gate = machine.gates.get(message.name);
      if (gate !== undefined && (gate.process?.hasRun === true || !gate.isFrozen))
        throw new Violation('I11', `h${machine.index} releases ${message.name} before it is empty`);
    }
  }

  /** Invariant I10: a host never reuses a ballot or goes back to a lower one. */
  #onAttempt(machine: Machine, message: Prepare | Accept, use: string): void {
    const { index } = machine;
    const tracker = this.#tracker(message.name);
    const { counter, session } = message.ballot;
    const { life } = this.#world.guards[index] as { life: number };
    const last = tracker.attempts[index] ?? null;
    if (last !== null && last.session === session && last.counter === counter) {
      if (last.life !== life)
        throw new Violation('I10', `h${index} uses ballot ${counter} again after a restart`);
      const isSame = last.use === use || (last.use === 'prepare' && use !== 'prepare');
      if (!isSame)
        throw new Violation('I10', `h${index} uses ballot ${counter} for ${last.use} and ${use}`);
      if (last.use === use) return;
    } else if (last !== null && last.session === session && counter < last.counter) {
      throw new Violation('I10', `h${index} goes back from ballot ${last.counter} to ${counter}`);
    }
    tracker.attempts[index] = { session, counter, use, life, atMs: this.#world.nowMs };
  }

  /** Invariant I19: a witness never requests a lease, and no host requests a frozen lease. */
  #mayAsk(machine: Machine, message: Prepare): void {
    if (this.#isDesiredEvent) return;
    const { index } = machine;
    const tracker = this.#tracker(message.name);
    const last = tracker.attempts[index] ?? null;
    // The attempt is a retransmission, or it started before the lease was frozen.
    if (last?.session === message.ballot.session && last.counter >= message.ballot.counter) return;
    const desired = this.#desired[machine.index] ?? null;
    const lease = desired?.leases.find(({ name }) => name === message.name);
    if (desired === null || lease === undefined || tracker.forced) return;
    // A host may always unpark a lease that it parked.
    if (tracker.isUnparking[index] === true) return;
    if (desired.isWitness)
      throw new Violation('I19', `the witness h${index} asks for ${message.name}`);
    if (desired.isFrozen || lease.isFrozen)
      throw new Violation('I19', `h${index} asks for ${message.name}, which is frozen`);
  }

  // ---- Lease authority ----

  /** Validates the leases that the core believes it holds, after an event that may have changed them. */
  #checkHeldLeases(machine: Machine, now: Instant): void {
    const core = this.#world.guards[machine.index]?.core;
    if (core === null || core === undefined) return;
    const memory = core.volatileState() as CoreMemory;
    for (const agent of memory.agents) {
      const tracker = this.#tracker(agent.name);
      const before = tracker.arms[machine.index] ?? null;
      // Forcing the voter configuration cancels all parked leases.
      if (!agent.isParked && tracker.parkedBy === machine.index && this.#isForcing)
        tracker.parkedBy = null;
      if (!agent.isHolding && !agent.isParked) {
        if (before !== null) tracker.arms[machine.index] = null;
        tracker.isUnparking[machine.index] = false;
        // The host may have released its own vote without sending a message.
        const own = tracker.acceptors[machine.index];
        if (own?.record?.host === machine.id) own.record = null;
        continue;
      }
      const { untilMs, epoch } = agent.proposer;
      this.#world.storages.get(agent.name)?.onHeld(epoch, agent.isParked);
      if (agent.isParked) {
        if (tracker.parkedBy !== machine.index && !tracker.isUnparking[machine.index]) {
          tracker.parkedBy = machine.index;
          tracker.parkedMs = this.#world.nowMs;
          this.counters.parks++;
        }
        if (before !== null && before.untilMs !== foreverMs)
          tracker.arms[machine.index] = { ...before, untilMs: foreverMs };
        continue;
      }
      if (before?.untilMs === foreverMs) tracker.isUnparking[machine.index] = false;
      if (before?.untilMs === untilMs) continue;
      this.#granted(machine, agent, memory.session, now);
    }
  }

  /** Checks a guard that acquires a lease, or extends it, until `untilMs` on its own clock. */
  #granted(machine: Machine, agent: LeaseMemory, session: string, now: Instant): void {
    const { index } = machine;
    const { name } = agent;
    const { epoch, untilMs } = agent.proposer;
    const tracker = this.#tracker(name);
    const before = tracker.arms[index] ?? null;
    if (untilMs <= now.authorityMs)
      throw new Violation('I3', `h${index} acquires ${name} after it expired`);
    const isContinued =
      before !== null &&
      before.epoch === epoch &&
      before.session === session &&
      before.boot === machine.boot;
    if (isContinued && before.untilMs <= now.authorityMs && untilMs > before.untilMs)
      throw new Violation('I17', `h${index} renews ${name} after its authority has ended`);
    if (isContinued && untilMs <= before.untilMs) {
      tracker.arms[index] = { ...before, untilMs };
      return;
    }
    const config = this.#world.guards[index]?.core?.status(now).chosen?.config;
    if (config !== undefined) this.#observe(machine, name, now, config);
    for (const [at, { record }] of tracker.acceptors.entries()) {
      const voter = this.#world.machines[at];
      if (record?.isDoubtful === true && voter !== undefined)
        this.#observe(voter, name, this.#now(voter), record);
    }
    const under = this.#certificate(machine, tracker, { name, session, untilMs, isContinued });
    tracker.arms[index] = { session, epoch, ...under, untilMs, boot: machine.boot };
    tracker.lastArms[index] = tracker.arms[index];
    this.counters.renewals++;
    this.#onActivation(index, name, tracker, epoch, session, under);
  }

  /**
   * Invariant I3: the lease file never promises a workload more time than the lease has left. Checked when the guard
   * decides to write the file, because the write may be delayed.
   */
  #onLeaseFileMade(
    machine: Machine,
    effect: CoreEffect & { readonly kind: 'lease-file' },
    now: Instant,
  ): void {
    const { name, epoch, authorityUntilMs } = effect;
    if (authorityUntilMs === null || authorityUntilMs >= foreverMs) return;
    if (authorityUntilMs <= now.authorityMs)
      throw new Violation('I3', `h${machine.index} opens ${name} after it expired`);
    const arm = this.#tracker(name).arms[machine.index] ?? null;
    if (arm === null || authorityUntilMs > arm.untilMs || epoch !== arm.epoch)
      throw new Violation('I3', `h${machine.index} opens ${name} for longer than it holds it`);
  }

  #now(machine: Machine): Instant {
    const realMs = this.#world.nowMs;
    return { monoMs: machine.monoMs(realMs), authorityMs: machine.authorityMs(realMs) };
  }

  /**
   * Invariants I4 and I5: a quorum of distinct voters from one configuration rejects other hosts for longer than the
   * holder's authority lasts.
   */
  #certificate(
    machine: Machine,
    tracker: LeaseTracker,
    tenure: { name: string; session: string; untilMs: number; isContinued: boolean },
  ): { generation: number; n: number } {
    const { name, session, untilMs, isContinued } = tenure;
    const endMs = machine.realOfAuthority(untilMs, this.#world.nowMs);
    let seen = '';
    const core = this.#world.guards[machine.index]?.core;
    const config = core?.status(this.#now(machine)).chosen?.config;
    if (config !== undefined) {
      const key = `${config.generation}/${config.n}`;
      let count = 0;
      let isFull = false;
      for (const voter of config.voters) {
        const index = this.#world.indexOf(voter);
        if (!this.#excludes(index, tracker, session, key, endMs)) continue;
        count++;
        isFull ||= tracker.acceptors[index]?.record?.isFull === true;
      }
      const isPair = config.voters.length === 2 && isContinued && !isFull;
      const need = isPair ? 1 : majorityOf(config.voters.length);
      if (count >= need) return { generation: config.generation, n: config.n };
      seen = ` (${key}: ${count} of ${need})`;
    }
    throw new Violation('I5', `h${machine.index} holds ${name} without a quorum that lasts${seen}`);
  }

  #excludes(
    index: number,
    tracker: LeaseTracker,
    session: string,
    key: string,
    endMs: number,
  ): boolean {
    const machine = this.#world.machines[index];
    const record = tracker.acceptors[index]?.record;
    if (machine === undefined) return false;
    const realMs = this.#world.nowMs;
    if (machine.isUp && machine.realOfMono(this.#silentUntil[index] ?? 0, realMs) >= endMs)
      return true;
    if (!machine.isUp) return true;
    if (record === null || record === undefined || record.session !== session) return false;
    if (`${record.generation}/${record.n}` !== key || record.boot !== machine.boot) return false;
    return machine.realOfMono(record.deadlineMonoMs, realMs) >= endMs - 0.001;
  }

  #onActivation(
    host: number,
    name: string,
    tracker: LeaseTracker,
    epoch: number,
    session: string,
    under: { generation: number; n: number },
  ): void {
    this.#epochUnder.set(name, this.#raise(this.#epochUnder.get(name) ?? [], under.n, epoch));
    this.#adjacent(under, name);
    const last = tracker.activations.at(-1);
    if (
      last !== undefined &&
      last.epoch === epoch &&
      last.host === host &&
      last.session === session
    )
      return;
    // If the lease was parked within a second of a force command, the operator is assumed to have overridden that too.
    if (
      (tracker.forcedMs[host] ?? -1e9) + 1_100 > tracker.parkedMs &&
      tracker.forcedMs[host] !== undefined
    )
      tracker.parkedBy = null;
    if (tracker.parkedBy !== null && tracker.parkedBy !== host)
      throw new Violation(
        'I18',
        `h${host} acquires ${name}, which h${tracker.parkedBy} has parked`,
      );
    if (last !== undefined && epoch <= last.epoch && !this.#isKept(name))
      throw new Violation(
        'I8',
        `${name}: epoch ${epoch} of h${host} after ${last.epoch} of h${last.host}`,
      );
    tracker.activations.push({ epoch, host, session, atMs: this.#world.nowMs });
    this.counters.activations++;
    this.#world.storages.get(name)?.onAcquired(host, epoch, under.generation);
  }

  #raise(list: number[], n: number, epoch: number): number[] {
    while (list.length <= n) list.push(0);
    list[n] = Math.max(list[n] ?? 0, epoch);
    return list;
  }

  /** Invariant I12: no host holds a lease under a voter configuration that is two or more steps old. */
  #adjacent(under: { generation: number; n: number }, name: string): void {
    for (const [index, machine] of this.#world.machines.entries()) {
      const arm = this.#tracker(name).arms[index];
      if (arm === null || arm === undefined || arm.boot !== machine.boot) continue;
      if (arm.generation !== under.generation || arm.n >= under.n - 1) continue;
      if (arm.untilMs >= foreverMs) continue;
      if (machine.authorityMs(this.#world.nowMs) < arm.untilMs)
        throw new Violation(
          'I12',
          `h${index} holds ${name} under voters ${arm.n}, another under ${under.n}`,
        );
    }
  }

  // ---- Cgroup gates ----

  onThaw(machine: Machine, gate: SimGate): void {
    const { process } = gate;
    const fence = this.#tracker(gate.name).fences[machine.index];
    if (fence?.epoch === gate.fileEpoch && !fence.isDone)
      throw new Violation('I16', `h${machine.index} opens ${gate.name} before its owner is fenced`);
    if (process !== null && process.epoch !== gate.fileEpoch && !this.#isKept(gate.name)) {
      const { activations } = this.#tracker(gate.name);
      const lease = this.#world.truth.leases.find(({ spec }) => spec.name === gate.name);
      const since = activations.findLast(({ epoch }) => epoch === gate.fileEpoch);
      const isOlder = since !== undefined && process.startedMs < since.atMs;
      const foreign = activations.some(
        ({ epoch, host }) =>
          epoch > process.epoch && epoch <= gate.fileEpoch && host !== machine.index,
      );
      if (isOlder && (foreign || (lease?.onLoss === 'stop' && this.#isPolicyFixed())))
        throw new Violation(
          'I16',
          `h${machine.index} thaws what was started under epoch ${process.epoch} of ${gate.name} under ${gate.fileEpoch}`,
        );
    }
    this.#exclusion(machine, gate);
  }

  #isPolicyFixed(): boolean {
    return !this.#world.options.acts.includes('profile');
  }

  /** Records that the fence command, which powers off the previous holder, was requested or has completed. */
  onFence(machine: Machine, name: string, epoch: number, isDone: boolean): void {
    this.#tracker(name).fences[machine.index] = { epoch, isDone };
    if (isDone) this.counters.fences++;
  }

  onShut(_machine: Machine, _gate: SimGate): void {}

  onStarted(machine: Machine, gate: SimGate): void {
    this.#exclusion(machine, gate);
  }

  #isKept(name: string): boolean {
    return this.#world.truth.leases.some(
      ({ spec, onLoss }) => spec.name === name && (onLoss === 'keep' || spec.onLoss === 'keep'),
    );
  }

  /** Invariant I1: a workload never runs on two hosts at once. */
  #exclusion(machine: Machine, gate: SimGate): void {
    if (!gate.isRunning || this.#isKept(gate.name)) return;
    if (this.#isExcused(machine, gate)) return;
    for (const other of this.#world.machines) {
      if (other === machine || !other.isUp || other.isAsleep) continue;
      const theirs = other.gates.get(gate.name);
      if (theirs === undefined || !theirs.isRunning || this.#isExcused(other, theirs)) continue;
      throw new Violation('I1', `${gate.name} runs on h${machine.index} and h${other.index}`);
    }
    this.#write(machine, gate);
  }

  /** Invariant I9: a host that is allowed to write is never rejected by a resource that has seen a higher epoch. */
  #write(machine: Machine, gate: SimGate): void {
    if (gate.trafficUntilMs <= machine.authorityMs(this.#world.nowMs)) return;
    const tracker = this.#tracker(gate.name);
    if (gate.fileEpoch < tracker.written)
      throw new Violation(
        'I9',
        `h${machine.index} writes ${gate.name} with ${gate.fileEpoch} after ${tracker.written}`,
      );
    tracker.written = gate.fileEpoch;
  }

  #isExcused(machine: Machine, gate: SimGate): boolean {
    if (gate.isBroken || machine.isAsleep) return true;
    const realMs = this.#world.nowMs;
    if (gate.fileUntilMs !== null && machine.authorityMs(realMs) < gate.fileUntilMs) return false;
    // The lease was just released, and the kernel is about to freeze the workload.
    if (gate.fileUntilMs === null && realMs - gate.fileAtMs < settleMs) return true;
    const guard = this.#world.guards[machine.index];
    if (guard === undefined || !guard.isPrompt()) return true;
    return realMs - guard.promptSinceMs < settleMs;
  }

  onTraffic(machine: Machine, gate: SimGate): void {
    const realMs = this.#world.nowMs;
    if (gate.trafficUntilMs <= machine.authorityMs(realMs) || this.#isKept(gate.name)) return;
    for (const other of this.#world.machines) {
      if (other === machine || !other.isUp) continue;
      const theirs = other.gates.get(gate.name);
      if (theirs === undefined || theirs.trafficUntilMs <= other.authorityMs(realMs)) continue;
      throw new Violation(
        'I2',
        `traffic for ${gate.name} is allowed on both h${machine.index} and h${other.index}`,
      );
    }
  }

  /** Checks, as time passes, that no gate is open without a lease (I15) and that no workload runs twice (I1). */
  afterEvent(): void {
    for (const machine of this.#world.machines) {
      if (!machine.isUp || machine.isAsleep) continue;
      for (const gate of machine.gateList) {
        if (gate.isFrozen) continue;
        if (gate.process !== null) this.#exclusion(machine, gate);
        if (gate.fileUntilMs !== null && gate.fileUntilMs >= foreverMs) continue;
        if (this.#isKept(gate.name)) continue;
        if (this.#isLateToClose(machine, gate))
          throw new Violation('I15', `h${machine.index} does not freeze ${gate.name} in time`);
        if (this.#isExcused(machine, gate)) continue;
        const authorityMs = machine.authorityMs(this.#world.nowMs);
        if (gate.fileUntilMs === null || authorityMs > gate.fileUntilMs + clockMarginMs)
          throw new Violation(
            'I15',
            `the gate of ${gate.name} on h${machine.index} is open without authority`,
          );
      }
    }
  }

  /**
   * Whether an open gate is overdue: the guard process has been responsive since the freeze deadline, and the kernel
   * has had time to freeze it.
   */
  #isLateToClose(machine: Machine, gate: SimGate): boolean {
    const { fileUntilMs } = gate;
    if (fileUntilMs === null || gate.isBroken || !this.#isPolicyFixed()) return false;
    const lease = this.#desired[machine.index]?.leases.find(({ name }) => name === gate.name);
    if (lease === undefined) return false;
    const realMs = this.#world.nowMs;
    const freezeMs = fileUntilMs - profiles[lease.profile].freezeBeforeMs;
    if (machine.authorityMs(realMs) < freezeMs + settleMs * (1 + clockRateError)) return false;
    const guard = this.#world.guards[machine.index];
    return guard?.isPrompt() === true && realMs - guard.promptSinceMs >= settleMs;
  }

  // ---- Voter configurations ----

  onDurable(machine: Machine, record: DurableRecord): void {
    const storage = 'name' in record ? this.#world.storages.get(record.name) : undefined;
    if (storage !== undefined) storage.diskWrites++;
    if (record.kind !== 'chosen') return;
    this.#learnConfig(record.chosen);
    const { generation } = record.chosen.config;
    this.onLink(machine, record.chosen);
    // After the voters are forced, a host that did not take part forgets its grants from the old configuration.
    if (generation > (this.#generations[machine.index] ?? 0)) this.#doubt(machine.index);
    this.#generations[machine.index] = generation;
  }

  /** A voter that lost stored state may vote again once it receives a configuration newer than any it had before. */
  onLink(machine: Machine, { config, electorate }: ChosenConfig): void {
    const { index, id } = machine;
    const beyond = this.#forgotten[index] ?? null;
    if (beyond !== null && compareRefs(config, beyond) > 0) {
      const isOut = !config.voters.includes(id) || !electorate.includes(id);
      if (isOut || config.generation > beyond.generation) this.#forgotten[index] = null;
    }
    const newest = this.#newestLinks[index];
    if (newest === undefined || compareRefs(config, newest) > 0) this.#newestLinks[index] = config;
  }

  /**
   * Invariants I12 and I14: each generation has a single sequence of configurations, each changes at most one voter,
   * and its epoch floors cover every epoch used two or more steps earlier.
   */
  #learnConfig(chosen: ChosenConfig): void {
    const { config } = chosen;
    const key = `${config.generation}/${config.n}`;
    const text = JSON.stringify(config);
    const known = this.#configTexts.get(key);
    if (known !== undefined) {
      if (known !== text)
        throw new Violation('I12', `two voter configurations ${key}: ${known} and ${text}`);
      return;
    }
    this.#configTexts.set(key, text);
    this.#configs.set(key, chosen);
    this.counters.configs++;
    const newest = this.#newest?.config;
    if (
      newest === undefined ||
      config.generation > newest.generation ||
      (config.generation === newest.generation && config.n > newest.n)
    )
      this.#newest = chosen;
    const before = this.#configs.get(`${config.generation}/${config.n - 1}`)?.config;
    if (before !== undefined) {
      const changed =
        config.voters.filter((voter) => !before.voters.includes(voter)).length +
        before.voters.filter((voter) => !config.voters.includes(voter)).length;
      if (changed > 1)
        throw new Violation('I12', `configuration ${key} changes ${changed} voters at once`);
    }
    for (const [name, epochs] of this.#epochUnder) {
      const floor = config.floors.find((one) => one.name === name)?.epoch ?? config.floorRest;
      for (let n = 0; n <= config.n - 2; n++)
        if (floor < (epochs[n] ?? 0))
          throw new Violation(
            'I14',
            `configuration ${key} lets ${name} fall to ${floor} below ${epochs[n]}`,
          );
    }
  }

  // ---- Operator commands ----

  onCommand(machine: Machine, command: GuardCommand, _id: number): void {
    if (command.kind === 'unpark' || command.kind === 'park') {
      for (const [name, tracker] of this.#trackers) {
        if (command.name !== null && command.name !== name) continue;
        const isUnpark = command.kind === 'unpark';
        if (isUnpark) tracker.isUnparking[machine.index] = true;
        if (isUnpark && tracker.parkedBy === machine.index) tracker.parkedBy = null;
      }
    }
    if (command.kind === 'force-active') {
      const tracker = this.#tracker(command.name);
      tracker.parkedBy = null;
      tracker.forced = true;
      this.#world.storages.get(command.name)?.onForce(machine.index);
      tracker.forcedMs[machine.index] = this.#world.nowMs;
    }
    if (command.kind === 'force-voters') this.#isForcing = true;
    if (command.kind === 'force-voters')
      for (const tracker of this.#trackers.values()) tracker.parkedBy = null;
  }

  /** Invariant Y10: each scheduled run of a job starts at most once, regardless of hosts and clocks. */
  onTick(host: number, tick: number): void {
    const before = this.#ticks.get(tick);
    if (before !== undefined)
      throw new Violation('Y10', `h${host} starts tick ${tick}, which h${before} already started`);
    this.#ticks.set(tick, host);
    this.counters.ticks++;
  }

  onReply(machine: Machine, command: GuardCommand, reply: GuardReply): void {
    if (!reply.isOk) return;
    if (command.kind === 'switch') this.counters.handovers++;
  }

  onNotice(machine: Machine, notice: GuardNotice): void {
    if (notice.kind === 'event' && notice.name !== null)
      this.#world.storages.get(notice.name)?.onEvent(machine.index, notice.event);
  }
}

interface ObservedVoterLease {
  readonly granted: {
    readonly host: HostId;
    readonly session: string;
    readonly counter: number;
  } | null;
  readonly untilMs: number;
  readonly promised: number;
  /** The session that received the promise. */
  readonly promisedTo: string;
}

function isHeld(state: unknown, name: string): boolean {
  const agent = (state as CoreMemory).agents.find((one) => one.name === name);
  return agent !== undefined && (agent.isHolding || agent.isParked);
}

/** Reads the acceptor's state for one lease from the core's internal state. */
function readVoterLease(state: unknown, name: string): ObservedVoterLease | null {
  const { seats } = (state as { readonly acceptor: AcceptorState }).acceptor;
  const seat = seats.find(([known]) => known === name);
  if (seat === undefined) return null;
  const [, promised, granted, untilMs] = seat;
  const promisedTo = promised?.session ?? '';
  return { granted, untilMs, promised: promised?.counter ?? 0, promisedTo };
}
