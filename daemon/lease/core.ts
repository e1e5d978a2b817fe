/**
 * The lease state machine (the core) of the guard process. It routes each event to the responsible component and
 * returns the actions to execute.
 *
 * The components are the acceptor (which leases this host has granted as a voter), the voter chain (which hosts vote),
 * and one agent for each lease that this host may hold (acquiring, renewing and handing it over, and freezing its
 * workload). Helpers track the desired state, periodic messages and commands. Everything is synchronous and
 * deterministic, with no I/O, clocks or timers, so the guard process and the simulator run the same code.
 *
 * Every event first processes all expired deadlines, regardless of the order in which events and timers arrive. Caching
 * the earliest deadline keeps this cheap.
 *
 * Based on M. Trencseni, "PaxosLease Revisited" (2026). Our changes are described at the top of each component, and
 * with their reasons in `daemon/docs/internals/leases.md`.
 */
import { hex, type HostId } from '../../crdt/ids.ts';
import type { Random } from '../base/ports.ts';
import { Acceptor, type AcceptorState } from './voter/acceptor.ts';
import type { LeaseMemory } from './holder/lease.ts';
import { Agents, sweepMsMin } from './holder/agents.ts';
import { Chain } from './chain/chain.ts';
import type { Adoption } from './chain/chain-ports.ts';
import { Commands, type CoreParts } from './commands.ts';
import type { CoreEffect, CoreEvent, CoreStart } from './core-api.ts';
import { coreStatus, ContactTracker } from './core-status.ts';
import type { GuardDesired, GuardStatus } from './guard-api.ts';
import type { Accept, ConfigRef, Message, Prepare, StoreCopies } from './wire/messages.ts';
import type { ChosenConfig, Instant } from './model.ts';
import { profiles, silenceMs } from './profiles.ts';
import { Reminders } from './reminders.ts';
import { newShared, type Shared } from './shared.ts';
import { EventContext } from './event-context.ts';
import { DesiredLeases } from './desired-leases.ts';
import { leaseStatus } from './status.ts';

/** The state that `volatileState()` returns, from which a restarted guard resumes. */
export interface CoreMemory {
  readonly v: 1;
  readonly session: string;
  /**
   * The voter configuration's generation number, which rises when the voters are forcibly replaced. Saved state from
   * another generation is not restored.
   */
  readonly generation: number;
  readonly token: number;
  /** The number of the last attempt to acquire or renew a lease (the Paxos ballot counter). */
  readonly ballots: number;
  readonly acceptor: AcceptorState;
  readonly agents: readonly LeaseMemory[];
  /**
   * True if the daemon was running, or had disconnected without announcing a shutdown. Missing in state saved by older
   * guards.
   */
  readonly isDaemonDue?: boolean;
}

export class GuardCore {
  readonly #self: HostId;
  readonly #turn: EventContext;
  readonly #shared: Shared;
  readonly #acceptor: Acceptor;
  readonly #chain: Chain;
  readonly #commands: Commands;
  readonly #agents: Agents;
  readonly #desiredLeases: DesiredLeases;
  readonly #reminders: Reminders;
  readonly #contacts = new ContactTracker();
  readonly #counters = { messages: 0, ticks: 0, dropped: 0, turns: 0 };
  #chosen: ChosenConfig | null = null;
  #ref: ConfigRef;
  #isVoter = false;
  /**
   * The earliest deadline of any lease, on the clock that includes suspends. `#chainDueMs` is the next deadline for
   * voter changes, on the monotonic clock.
   */
  #dueMs = -Infinity;
  #chainDueMs = -Infinity;
  /** The inputs from which voter changes were last requested, or null if the voters have changed since. */
  #requested: { readonly desired: GuardDesired; readonly isPlanner: boolean } | null = null;

  constructor(start: CoreStart, random: Random, now: Instant) {
    this.#self = start.self;
    const memory = start.volatile as CoreMemory | null;
    this.#turn = new EventContext(start.self, memory?.token ?? 0);
    this.#turn.begin(now);
    this.#shared = newShared(start, random, now);
    this.#agents = new Agents(this.#shared);
    this.#desiredLeases = new DesiredLeases(start.self);
    this.#acceptor = new Acceptor({
      isEligible: (name, host, isForced) => this.#desiredLeases.isEligible(name, host, isForced),
      lockDelayMs: (name) => this.#desiredLeases.lockDelayMs(name),
      isListed: (name) => this.#desiredLeases.isListed(name),
      isAbandonedBy: (name, host) => this.#desiredLeases.isAbandonedBy(name, host),
      isFull: () => this.#chain.isFull(),
      ttlMsMax: () => this.#chosen?.config.ttlMsMax ?? 0,
      env: () => this.#ref.env,
      hasForgotten: () => this.#chain.hasForgotten,
      voters: () => this.#voters,
    });
    this.#acceptor.leases.restore(start.durable);
    this.#chain = new Chain({
      self: start.self,
      env: start.env,
      durable: start.durable,
      random,
      ports: {
        floors: () => this.#acceptor.leases.floors(),
        raiseFloors: (floors, rest) => this.#acceptor.leases.raiseFloors(floors, rest),
        copySets: (at) => this.#acceptor.leases.copySets(at.monoMs),
        token: () => this.#turn.nextToken(),
        isSilent: (at) => at.monoMs < this.#acceptor.silentUntilMs,
        keepsPark: () => this.#acceptor.hintParks(this.#turn),
        endsParks: () => this.#agents.endParks(this.#turn),
        adopted: (adoption) => this.#onAdopted(adoption),
      },
    });
    const parts: CoreParts = {
      shared: this.#shared,
      agents: this.#agents,
      acceptor: this.#acceptor,
      chain: this.#chain,
      desired: this.#desiredLeases,
    };
    this.#reminders = new Reminders(parts);
    this.#commands = new Commands(parts);
    this.#ref = this.#chain.ref();
    this.#chain.start(now);
    if (this.#chain.hasForgotten) {
      this.#turn.event(
        'lease.voter-forgot',
        'alarm',
        null,
        'this voter lost part of its stored state and has stopped voting',
      );
      // Ask peers for the voter configuration, because the records that were lost may have included a newer one.
      this.#reminders.mustAsk();
    }
    this.#noteVoters();
    if (memory && memory.generation === this.#ref.generation) this.#resume(memory);
    else this.#startNewSession(start, now);
  }

  #resume(memory: CoreMemory): void {
    this.#shared.session = memory.session;
    this.#shared.ballots.last = memory.ballots;
    this.#acceptor.resume(memory.acceptor);
    for (const state of memory.agents) this.#agents.add(state.name)?.lease.resume(state);
    // The daemon may have been killed along with the previous guard process, so start the timer for the missing-daemon
    // alarm. A running daemon connects well before it fires.
    this.#shared.isDaemonDue = memory.isDaemonDue ?? false;
    if (this.#shared.isDaemonDue) this.#onDaemonMissed();
  }

  #startNewSession(start: CoreStart, now: Instant): void {
    this.#shared.session = hex(this.#shared.random.bytes(12));
    // The voters may have changed while this host was down, so ask peers for the current ones before acquiring any
    // lease with this host's own vote.
    this.#reminders.mustAsk();
    // A host that has never known a voter configuration cannot have granted any lease, so it may vote without waiting
    // for old leases to expire.
    const silentMs = silenceMs(this.#chain.exclusionMsMax());
    if (silentMs <= 0) return;
    const fromMs = start.isFreshBoot ? Math.min(start.bootMonoMs, now.monoMs) : now.monoMs;
    this.#acceptor.silence(fromMs + silentMs);
  }

  // ---- Public interface
  // ---------------------------------------------------------------------------------------------------

  /** Handles one event. The caller owns the returned effects and must execute them in order. */
  handle(event: CoreEvent, now: Instant): readonly CoreEffect[] {
    const turn = this.#turn;
    // The first event also returns the actions that the constructor produced, ahead of its own.
    const earlier = turn.effects;
    turn.begin(now);
    if (this.#counters.turns === 0) turn.effects = earlier;
    this.#counters.turns++;
    // Handle a suspend before the deadlines, so that the host does not act on state from before it was suspended.
    if (event.kind === 'clock' && event.what === 'suspend') this.#onSuspend(now);
    // Apply the new desired state first, so that it also governs deadlines that are already due.
    if (event.kind === 'desired') this.#onDesired(event.desired, now);
    if (turn.authorityMs >= this.#dueMs) this.#sweep(now);
    else if (turn.monoMs >= this.#acceptor.nextMs()) this.#acceptor.tick(turn);
    if (turn.monoMs >= this.#chainDueMs) this.#runChain(this.#chain.tick(now));
    this.#on(event, now);
    this.#finish(now);
    return turn.effects;
  }

  /** Returns the next deadline on the monotonic clock, or Infinity if there is none. */
  nextDeadlineMs(): number {
    const aheadMs = this.#turn.authorityMs - this.#turn.monoMs;
    return Math.min(this.#dueMs - aheadMs, this.#acceptor.nextMs(), this.#chainDueMs);
  }

  volatileState(): CoreMemory {
    return {
      v: 1,
      session: this.#shared.session,
      generation: this.#ref.generation,
      token: this.#turn.token,
      ballots: this.#shared.ballots.last,
      acceptor: this.#acceptor.volatile(),
      agents: this.#agents.volatile(),
      isDaemonDue: this.#shared.isDaemonDue,
    };
  }

  /**
   * Whether this host does not hold the lease and has emptied the lease's cgroup, so that any process in it is
   * unauthorized.
   */
  isVacant(name: string): boolean {
    const lease = this.#agents.get(name)?.lease;
    return lease !== undefined && !lease.isHolding && !lease.isParked && lease.gate.isVacant;
  }

  /**
   * Returns the guard's status. `wallMs` is the current wall-clock time, used for history timestamps. The caller fills
   * in the process id, the version and the result of the cgroup self-test.
   */
  status(now: Instant, wallMs = 0): GuardStatus {
    const leases = [...this.#agents.leases()]
      .filter((lease) => lease.desired !== null || !lease.isIdle)
      .map((lease) => {
        const granted = this.#acceptor.lastGrant(lease.name);
        const status = leaseStatus(lease, this.#acceptor.peek(lease.name, now.monoMs), now, wallMs);
        const copies = lease.newestCopies(this.#acceptor.leases.get(lease.name)?.copies ?? null);
        return { ...status, ...(granted && { granted }), ...(copies && { copies }) };
      });
    return coreStatus({
      env: this.#ref.env,
      self: this.#self,
      session: this.#shared.session,
      chosen: this.#chosen,
      silentUntilMs: this.#acceptor.silentUntilMs,
      hasForgotten: this.#chain.hasForgotten,
      heard: this.#contacts,
      leases,
      counters: this.#counters,
      now,
    });
  }

  /** Returns the number of changes to all lease histories since startup. */
  historyChanges(): number {
    let count = 0;
    for (const { history } of this.#agents.leases()) count += history.added;
    return count;
  }

  // ---- Events -------------------------------------------------------------------------------------------------------------

  #on(event: CoreEvent, now: Instant): void {
    const turn = this.#turn;
    switch (event.kind) {
      case 'message':
        this.#counters.messages++;
        this.#contacts.note(event.from, event.message.kind, turn.monoMs, this.#voters);
        this.#onMessage(event.from, event.message, now);
        return;
      case 'tick':
        this.#counters.ticks++;
        return;
      case 'desired':
        return;
      case 'command':
        this.#commands.run(event.id, event.command, turn, now);
        this.#chosenMayHaveChanged();
        return;
      case 'gate': {
        const agent = this.#agents.get(event.name);
        agent?.lease.gate.answered(turn, event.token, event.result);
        this.#agents.touch(agent);
        return;
      }
      case 'persisted':
        if (!this.#acceptor.onPersisted(event.token, turn))
          this.#runChain(this.#chain.persisted(event.token, now));
        return;
      case 'fenced': {
        const agent = this.#agents.get(event.name);
        agent?.onFenced(event.epoch, event.isFenced, turn);
        this.#agents.touch(agent);
        return;
      }
      case 'clock':
        if (event.what === 'wall') this.#agents.each((agent) => agent.onWall(turn));
        return;
      case 'daemon':
        this.#onDaemon(event.isConnected);
    }
  }

  #onMessage(from: HostId, message: Message, now: Instant): void {
    const turn = this.#turn;
    switch (message.kind) {
      case 'prepare':
        if (this.#isForVoter(from, message, now)) this.#acceptor.onPrepare(from, message, turn);
        return;
      case 'accept':
        if (this.#isForVoter(from, message, now)) this.#acceptor.onAccept(from, message, turn);
        return;
      case 'store-copies':
        if (this.#isForVoter(from, message, now)) this.#acceptor.onStoreCopies(from, message, turn);
        return;
      case 'release':
        // Accept a lease release whichever voter configuration the sender has. This is safe because a sender can give
        // up only its own lease.
        if (message.env !== this.#ref.env || this.#acceptor.isSilent(turn)) return;
        this.#acceptor.onRelease(from, message, turn);
        return;
      case 'watch':
        if (message.env !== this.#ref.env || this.#acceptor.isSilent(turn)) return;
        if (this.#isVoter) this.#acceptor.onWatch(from, message, turn);
        return;
      case 'learn':
        if (message.env !== this.#ref.env) return;
        if (message.state === 'parked' && this.#isVoter)
          this.#acceptor.onParkElsewhere(from, message, turn);
        this.#agents.onMessage(from, message, turn);
        return;
      case 'promise':
      case 'accepted':
      case 'reject':
      case 'copies-stored':
      case 'expired':
      case 'handover':
        if (message.env === this.#ref.env) this.#agents.onMessage(from, message, turn);
        return;
      case 'stopping':
        // A peer's shutdown announcement needs no action here, because `guard/auto-park.ts` handles it.
        return;
      case 'config':
      case 'config-ask':
      case 'chain-prepare':
      case 'chain-promise':
      case 'chain-accept':
      case 'chain-accepted':
        this.#runChain(this.#chain.handle(from, message, now));
    }
  }

  /**
   * Whether this host should vote on the lease request, which requires the same voter configuration on both sides. A
   * sender with an older configuration is sent the newer one. A voter that is temporarily not voting sends nothing.
   */
  #isForVoter(from: HostId, message: Prepare | Accept | StoreCopies, now: Instant): boolean {
    const ref = this.#ref;
    if (message.ballot.host !== from || this.#acceptor.isSilent(this.#turn)) return false;
    if (message.n === ref.n && message.generation === ref.generation && message.env === ref.env)
      return this.#isVoter;
    this.#counters.dropped++;
    this.#runChain(this.#chain.meet(from, message, now).effects);
    return false;
  }

  #onDesired(desired: GuardDesired, now: Instant): void {
    const turn = this.#turn;
    this.#shared.desired = desired;
    this.#desiredLeases.take(desired);
    for (const [name, lease] of this.#desiredLeases.listed)
      this.#agents.add(name)?.setDesired(lease, turn);
    this.#agents.each((agent) => {
      const { name, isByCommand, desired: before } = agent.lease;
      if (!this.#desiredLeases.isListed(name) && !isByCommand && before !== null)
        agent.setDesired(null, turn);
    });
    if (desired.chosen) this.#runChain(this.#chain.adopt(desired.chosen, now));
    if (desired.isFounder) this.#runChain(this.#chain.found(now));
    this.#requestVoters(now);
    this.#reminders.onDesired(turn);
    this.#dueMs = -Infinity;
  }

  /**
   * Handles a resume from suspend or from a VM snapshot. An unknown amount of time has passed, so this host can trust
   * neither the leases it holds nor those it has granted.
   */
  #onSuspend(now: Instant): void {
    const turn = this.#turn;
    this.#agents.each((agent) => agent.lease.dropAll(turn));
    this.#shared.session = hex(this.#shared.random.bytes(12));
    const silentMs = silenceMs(this.#chain.exclusionMsMax());
    this.#acceptor.silence(turn.monoMs + silentMs);
    this.#chain.start(now);
    this.#chosenMayHaveChanged();
    // Request an empty disk write only to make the guard process save its in-memory state, so that a restart cannot
    // restore the state from before the suspend.
    turn.persist([]);
    turn.event(
      'lease.clock-jump',
      'alarm',
      null,
      'this host was suspended and has dropped all of its leases',
    );
  }

  #onDaemon(isConnected: boolean): void {
    const shared = this.#shared;
    const turn = this.#turn;
    shared.isDaemonHere = isConnected;
    if (isConnected) {
      this.#shared.isDaemonDue = true;
      shared.daemonGoneMs = Infinity;
      shared.daemonAwayMs = Infinity;
      this.#reminders.onDaemonHere();
      this.#agents.each((agent) => agent.onDaemonHere(turn));
      return;
    }
    shared.daemonAwayMs = turn.authorityMs;
    if (this.#shared.isDaemonDue) this.#onDaemonMissed();
    this.#agents.each(() => {});
  }

  #onDaemonMissed(): void {
    this.#shared.daemonGoneMs = this.#turn.authorityMs;
    this.#reminders.onDaemonGone(this.#turn);
  }

  // ---- Deadlines --------------------------------------------------------------------------------------------------------------

  /** Processes the expired deadlines of all components. */
  #sweep(now: Instant): void {
    const turn = this.#turn;
    this.#acceptor.tick(turn);
    this.#reminders.tick(turn);
    this.#commands.tick(turn);
    const dueMs = Math.min(this.#reminders.nextMs(), this.#commands.nextMs());
    this.#dueMs = Math.min(dueMs, this.#agents.settleDue(turn));
    this.#requestVoters(now);
  }

  /** Delivers messages addressed to this host until none are left and every affected lease has been reevaluated. */
  #finish(now: Instant): void {
    const turn = this.#turn;
    const { local } = turn;
    for (let round = 0; local.length > 0 || this.#agents.hasTouched; round++) {
      if (round > 64) break;
      for (let index = 0; index < local.length; index++)
        this.#onMessage(this.#self, local[index]!, now);
      local.length = 0;
      const dueMs = this.#agents.settleTouched(turn);
      if (dueMs < this.#dueMs) this.#dueMs = dueMs;
      this.#reminders.sendWatch(this.#shared.watchDue, turn);
      this.#shared.watchDue = [];
    }
    local.length = 0;
    this.#dueMs = Math.min(this.#dueMs, this.#commands.nextMs());
  }

  // ---- Voters -----------------------------------------------------------------------------------------------------------------

  /**
   * Requests the voters and the longest lease duration that the desired state calls for. Only the holder of the
   * environment's planner lease, if there is such a lease, proposes changes, which keeps competing proposals rare.
   */
  #requestVoters(now: Instant): void {
    const { desired } = this.#shared;
    if (desired === null || this.#chosen === null) return;
    const isPlanner = this.#agents.get(`planner/${desired.env}`)?.lease.isHolding ?? true;
    if (this.#requested?.desired === desired && this.#requested.isPlanner === isPlanner) return;
    this.#requested = { desired, isPlanner };
    this.#runChain(this.#chain.want(isPlanner ? desired.votersWanted : null, now));
    const needMs = Math.max(...desired.leases.map((each) => profiles[each.profile].exclusionMs), 0);
    // Read the allowed lease duration only now, because `want` may have activated a new voter configuration.
    const isShort = this.#chosen.config.ttlMsMax < needMs;
    this.#runChain(this.#chain.wantTtlMsMax(isPlanner && isShort ? needMs : null, now));
  }

  #runChain(effects: readonly CoreEffect[]): void {
    for (const effect of effects) this.#turn.effects.push(effect);
    this.#chosenMayHaveChanged();
  }

  #chosenMayHaveChanged(): void {
    this.#chainDueMs = Math.max(this.#chain.nextDeadlineMs(), this.#turn.monoMs + sweepMsMin);
    if (this.#chain.current() !== this.#chosen) this.#noteVoters();
  }

  get #voters(): readonly HostId[] {
    return this.#shared.electorate?.voters ?? [];
  }

  #noteVoters(): void {
    const chosen = this.#chain.current();
    this.#chosen = chosen;
    this.#ref = this.#chain.ref();
    this.#isVoter = this.#chain.isVoter();
    const config = chosen?.config;
    this.#shared.electorate = config
      ? { ref: this.#ref, voters: config.voters, ttlMsMax: config.ttlMsMax }
      : null;
    this.#reminders.onVoters(this.#turn);
    this.#dueMs = -Infinity;
    this.#requested = null;
    this.#agents.each((agent) => agent.onElectorate(this.#turn));
  }

  #onAdopted(adoption: Adoption): void {
    this.#acceptor.leases.raiseCopies(adoption.chosen.config.copies ?? []);
    if (adoption.endsLoss) {
      this.#acceptor.dropParks(this.#turn);
      this.#turn.event(
        'lease.voter-restored',
        'info',
        null,
        'this voter was readmitted and is voting again',
      );
    }
    if (!adoption.mustDrop) return;
    // An operator declared this host dead when forcibly replacing the voters, so all leases that it holds or has
    // granted are invalid.
    this.#acceptor.leases.forget();
    this.#acceptor.dropParks(this.#turn);
    this.#agents.each((agent) => agent.lease.forcedOut(this.#turn));
  }
}
