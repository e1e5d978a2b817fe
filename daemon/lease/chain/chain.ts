/**
 * The chain of voter configurations of one environment. Each configuration (a "link") lists the hosts whose acceptors
 * count, and is chosen by the voters of the previous one.
 *
 * This is standard, durable single-decree Paxos, run once per configuration: the voters of configuration n choose
 * configuration n + 1. See `chain-voter.ts` for the voting rules, `voter-config.ts` for the allowed changes, and
 * `daemon/docs/internals/leases.md` for the reasons.
 *
 * Rules for the caller:
 * - Call `start` first, and again after the host was suspended. It restarts every waiting period.
 * - A configuration takes effect only when its write is reported durable (`persisted`). Until then `current()` returns
 *   the old one.
 * - Volatile state saved under another generation must not be resumed. Treat it as lost: abstain and start a new
 *   session.
 * - Every method returns effects that must be executed in order.
 */
import type { HostId } from '../../../crdt/ids.ts';
import type { ChainMessage, ChainOptions, ChainPorts, ForceAnswer } from './chain-ports.ts';
import { ChainProposer, type Goal, type ProposerActions } from './chain-proposer.ts';
import { ChainVoter, type Inheritance, type Vote } from './chain-voter.ts';
import { ChainWrites } from './chain-writes.ts';
import type { CoreEffect, DurableRecord } from '../core-api.ts';
import { ConfigAnnouncer, requestConfig } from './config-announcer.ts';
import { readChainState } from '../wire/fields.ts';
import type {
  ChainAccept,
  ChainAccepted,
  ChainPrepare,
  ChainPromise,
  ConfigRef,
} from '../wire/messages.ts';
import type { ChosenConfig, Instant } from '../model.ts';
import {
  validateChosen,
  compareRefs,
  configHash,
  firstConfig,
  nextVoters,
  noLink,
  refOf,
} from './voter-config.ts';
import { VoterForce } from './voter-force.ts';
import { VoterMemory, readmittedRecord } from '../voter/voter-memory.ts';

/** How long to wait for a voter configuration to reach the disk before writing it again. */
const persistMs = 5_000;

export class Chain {
  readonly #self: HostId;
  readonly #env: string;
  readonly #ports: ChainPorts;
  readonly #voter: ChainVoter;
  readonly #memory: VoterMemory;
  readonly #proposer: ChainProposer;
  #chosen: ChosenConfig | null = null;
  /** The configuration that is being written to disk and has not taken effect yet. */
  #entering: { readonly chosen: ChosenConfig; readonly sinceMs: number } | null = null;
  #wanted: readonly HostId[] | null = null;
  #wantedTtlMs: number | null = null;
  readonly #force: VoterForce;
  readonly #announcer: ConfigAnnouncer;
  readonly #writes: ChainWrites;
  #alarm = '';

  constructor(options: ChainOptions) {
    this.#self = options.self;
    this.#env = options.env;
    this.#ports = options.ports;
    const found = readDurable(options.durable, options.env);
    this.#chosen = found.chosen;
    this.#voter = new ChainVoter({ self: options.self, ...found });
    this.#memory = new VoterMemory(options.durable, options.env);
    this.#writes = new ChainWrites(() => options.ports.token());
    this.#force = new VoterForce(options.self);
    this.#announcer = new ConfigAnnouncer(options.self);
    this.#proposer = new ChainProposer({
      self: options.self,
      random: options.random,
      counter: this.#voter.promisedCounter,
      generation: this.#memory.generation,
    });
  }

  /**
   * Starts the delays that this voter must observe before voting on a voter change. Called once after construction, and
   * again after the host was suspended.
   */
  start(now: Instant): void {
    this.#voter.start(now);
    if (this.#chosen !== null) {
      const { floors, floorRest } = this.#chosen.config;
      this.#ports.raiseFloors(floors, floorRest);
    }
  }

  /**
   * Creates configuration 0 with this host as the only voter, unless a configuration is already known. Call only on the
   * environment's founding host.
   */
  found(now: Instant): CoreEffect[] {
    if (this.#chosen !== null || this.#entering !== null) return [];
    return this.#take(firstConfig(this.#env, this.#self), now);
  }

  /** Returns the active voter configuration. If it is null, this host may neither grant nor request leases. */
  current(): ChosenConfig | null {
    return this.#chosen;
  }

  /** Returns the reference to the active voter configuration, with n = -1 if there is none. */
  ref(): ConfigRef {
    if (this.#chosen === null) return { env: this.#env, generation: 0, n: noLink };
    return refOf(this.#chosen.config);
  }

  /**
   * Returns the configuration version to send when asking peers for a newer voter configuration. A voter that lost its
   * state reports the highest generation number it ever had, so that a forced replacement of the voters does not reuse
   * that number.
   */
  askRef(): ConfigRef {
    const ref = this.ref();
    return { ...ref, generation: Math.max(ref.generation, this.#memory.generation) };
  }

  isVoter(): boolean {
    return this.#chosen?.config.voters.includes(this.#self) ?? false;
  }

  /**
   * Whether this voter is one of two and a voter change is pending, in which case lease renewals need both voters. Sent
   * as `Accepted.isFull`.
   */
  isFull(): boolean {
    return this.#chosen !== null && this.#voter.isFull(this.#chosen);
  }

  /**
   * Whether this voter has lost its on-disk state, in which case it does not vote until it has been added as a voter
   * again. See `voter-memory.ts`.
   */
  get hasForgotten(): boolean {
    return this.#memory.isLost;
  }

  /**
   * Returns the longest lease duration that this voter may have granted under the current or the previous
   * configuration. If it loses its record of granted leases, it must not vote for at least this long.
   */
  exclusionMsMax(): number {
    const lostMs = this.#memory.ttlMsMax;
    return this.#chosen === null
      ? lostMs
      : Math.max(lostMs, this.#voter.exclusionMsMax(this.#chosen));
  }

  /**
   * Checks whether a lease message was sent under the active voter configuration. If not, the message must be dropped,
   * and the returned effects update whichever host is behind.
   */
  meet(from: HostId, ref: ConfigRef, now: Instant): { isOurs: boolean; effects: CoreEffect[] } {
    if (ref.env !== this.#env) return { isOurs: false, effects: [] };
    const order = compareRefs(ref, this.ref());
    const isOurs = order === 0 && this.#chosen !== null;
    return { isOurs, effects: isOurs ? [] : this.#exchangeConfig(from, order, now) };
  }

  /** Sends the voter configuration to a peer that is behind (`order` is negative), and otherwise asks for the peer's. */
  #exchangeConfig(peer: HostId, order: number, now: Instant): CoreEffect[] {
    return order < 0
      ? this.#announcer.tell(peer, this.#chosen, now)
      : this.#announcer.askFor(peer, this.askRef(), now);
  }

  /** Handles a reconfiguration message. The transport has already authenticated `from`. Never throws. */
  handle(from: HostId, message: ChainMessage, now: Instant): CoreEffect[] {
    if (message.kind === 'config') return this.#onConfig(from, message.chosen, now);
    if (message.env !== this.#env) return [];
    switch (message.kind) {
      case 'config-ask': {
        this.#proposer.sawGeneration(message.generation);
        const order = compareRefs(message, this.askRef());
        // A request that names the current configuration is only a check that this host can vote. One that has lost its
        // state or has just booted cannot, so it does not respond.
        if (order === 0 && (this.#memory.isLost || this.#ports.isSilent(now))) return [];
        if (from === this.#self) return this.#move(this.#proposer.reached(from, now), now);
        return [
          ...this.#announcer.tell(from, this.#chosen, now),
          ...(order > 0 ? this.#announcer.askFor(from, this.askRef(), now) : []),
        ];
      }
      case 'chain-prepare':
      case 'chain-accept':
        return this.#vote(from, message, now);
      case 'chain-promise':
        return this.#move(this.#proposer.promise(from, message, now), now);
      case 'chain-accepted':
        return this.#move(this.#proposer.accepted(from, message, now), now);
    }
  }

  /** Must be called whenever a disk write completes. Ignores writes that other components started. */
  persisted(token: number, now: Instant): CoreEffect[] {
    return this.#writes.persisted(token, now);
  }

  tick(now: Instant): CoreEffect[] {
    const chosen = this.#chosen;
    if (chosen === null) return [];
    const effects = [
      ...this.#writes.store(this.#voter.tick(now)),
      ...this.#announcer.announce(now),
    ];
    effects.push(...this.#tickForce(chosen, now));
    effects.push(...this.#move(this.#proposer.tick(chosen, this.#goal(chosen, now), now), now));
    return effects;
  }

  /** Returns the monotonic time (`Instant.monoMs`) at which `tick` is next due, or Infinity if nothing is pending. */
  nextDeadlineMs(): number {
    return Math.min(
      this.#proposer.nextDeadlineMs(),
      this.#voter.nextDeadlineMs(),
      this.#announcer.nextMs(),
      this.#force.nextMs(),
    );
  }

  /**
   * Sets the desired voters, which are then reached by adding or removing one host at a time. Null stops any change.
   * The caller ensures that few hosts propose changes concurrently.
   */
  want(target: readonly HostId[] | null, now: Instant): CoreEffect[] {
    this.#wanted = target;
    return this.tick(now);
  }

  /**
   * Sets the longest lease duration that the voter configuration should allow, or null for no change. It is changed in
   * a separate step, before any change of voters.
   */
  wantTtlMsMax(ttlMsMax: number | null, now: Instant): CoreEffect[] {
    this.#wantedTtlMs = ttlMsMax;
    return this.tick(now);
  }

  /**
   * Adopts a voter configuration received by gossip or in a message. Older, identical and invalid configurations have
   * no effect.
   */
  adopt(chosen: ChosenConfig, now: Instant): CoreEffect[] {
    if (chosen.config.env !== this.#env) return [];
    const order = compareRefs(chosen.config, this.ref());
    if (order < 0) return [];
    if (order === 0) return this.#compare(chosen);
    const fault = validateChosen(chosen, this.#chosen);
    if (fault !== null) {
      return this.#warn(
        'lease.chain-refused',
        `rejected voter configuration ${formatConfigNumber(chosen)}: ${fault}`,
      );
    }
    const { chosen: coming, sinceMs } = this.#entering ?? { chosen: null, sinceMs: 0 };
    const ahead = coming === null ? 1 : compareRefs(chosen.config, coming.config);
    // Never write an older configuration after a newer one: it would be last in the log, and a restart would revert to
    // it.
    if (ahead < 0 || (ahead === 0 && now.monoMs < sinceMs + persistMs)) return [];
    return this.#take(chosen, now);
  }

  /**
   * Forcibly replaces the voters with the surviving hosts, after waiting twice the longest lease duration. Every other
   * voter must be declared dead. The caller is responsible for asking the operator to confirm twice. A restart cancels
   * the request.
   */
  force(voters: readonly HostId[], assertDead: readonly HostId[], now: Instant): ForceAnswer {
    const chosen = this.#chosen;
    if (chosen === null) return { isOk: false, reason: 'this host does not know the voters yet' };
    const waitMs = 2 * Math.max(chosen.config.ttlMsMax, this.exclusionMsMax());
    const reason = this.#force.begin({ chosen, voters, assertDead, waitMs }, now);
    if (reason !== null) return { isOk: false, reason };
    // Use a new generation number, because other surviving hosts may still complete an earlier forced replacement of
    // the voters, and two configurations must not share a number.
    this.#proposer.sawGeneration(this.#voter.newestPart);
    return { isOk: true, waitMs, effects: this.tick(now) };
  }

  // ---- Voting ---------------------------------------------------------------------------------------------------------

  #vote(from: HostId, message: ChainPrepare | ChainAccept, now: Instant): CoreEffect[] {
    const chosen = this.#chosen;
    if (message.ballot.host !== from) return [];
    if (chosen === null) return this.#announcer.askFor(from, this.askRef(), now);
    if (message.n === noLink) {
      if (message.generation <= chosen.config.generation)
        return this.#announcer.tell(from, this.#chosen, now);
      // Do not vote on a forced voter replacement with this generation number, because this voter may have voted on it
      // before losing its state.
      if (message.generation <= this.#memory.generation)
        return [requestConfig(from, this.askRef())];
      if (this.#ports.endsParks?.() === false) return [];
    } else {
      const order = compareRefs(message, chosen.config);
      if (order !== 0) return this.#exchangeConfig(from, order, now);
      if (!this.isVoter() || this.#memory.isLost || this.#ports.keepsPark?.() === true) return [];
    }
    if (this.#ports.isSilent(now)) return [];
    const vote: Vote<ChainPromise | ChainAccepted> =
      message.kind === 'chain-prepare'
        ? this.#voter.prepare(message, chosen, this.#inheritance(now), now)
        : this.#voter.accept(message, chosen, now);
    return this.#answer(from, vote, now);
  }

  #inheritance(now: Instant): Inheritance {
    return { ...this.#ports.floors(), copies: this.#ports.copySets?.(now) ?? [] };
  }

  /** Responds only once the vote is durable, even when the proposer is on this host. */
  #answer(to: HostId, vote: Vote<ChainPromise | ChainAccepted>, now: Instant): CoreEffect[] {
    const { records, answer } = vote;
    if (answer === null) return this.#writes.store(records);
    if (to !== this.#self) {
      const send: CoreEffect = { kind: 'send', to, message: answer };
      return records.length === 0 ? [send] : this.#writes.store(records, [send]);
    }
    if (records.length === 0) return this.handle(to, answer, now);
    return this.#writes.store(records, [], (later) => this.handle(to, answer, later));
  }

  // ---- Configurations
  // -------------------------------------------------------------------------------------------------

  #onConfig(from: HostId, chosen: ChosenConfig, now: Instant): CoreEffect[] {
    if (chosen.config.env !== this.#env) return [];
    const order = compareRefs(chosen.config, this.ref());
    if (order < 0) return this.#announcer.tell(from, this.#chosen, now);
    const effects = this.adopt(chosen, now);
    if (order === 0) effects.push(...this.#move(this.#proposer.reached(from, now), now));
    return effects;
  }

  #take(chosen: ChosenConfig, now: Instant): CoreEffect[] {
    this.#entering = { chosen, sinceMs: now.monoMs };
    const records = this.#voter.recordsOfEntering(chosen, this.#chosen);
    if (this.#endsLoss(chosen)) records.push(readmittedRecord);
    return this.#writes.store(records, [], (later) => this.#enter(chosen, later));
  }

  #endsLoss(chosen: ChosenConfig): boolean {
    return this.#memory.endsBy(chosen, this.#self, this.#voter.tookPart(chosen));
  }

  #enter(chosen: ChosenConfig, now: Instant): CoreEffect[] {
    const previous = this.#chosen;
    if (this.#entering?.chosen === chosen) this.#entering = null;
    if (previous !== null && compareRefs(chosen.config, previous.config) <= 0) return [];
    const isForced = previous !== null && chosen.config.generation > previous.config.generation;
    const mustDrop = isForced && !this.#voter.tookPart(chosen);
    const endsLoss = this.#endsLoss(chosen);
    if (endsLoss) this.#memory.end();
    this.#chosen = chosen;
    this.#voter.enter(chosen, previous, now);
    this.#proposer.reset(now);
    const { floors, floorRest } = chosen.config;
    this.#ports.raiseFloors(floors, floorRest);
    this.#ports.adopted({ chosen, previous, mustDrop, endsLoss });
    return this.tick(now);
  }

  /**
   * Raises an alarm if two different voter configurations have the same number. That happens only if the voters were
   * forcibly replaced on both sides of a network partition.
   */
  #compare(chosen: ChosenConfig): CoreEffect[] {
    if (this.#chosen === null || configHash(chosen.config) === configHash(this.#chosen.config)) {
      return [];
    }
    return this.#warn(
      'lease.chain-forked',
      `two different voter sets share configuration number ${formatConfigNumber(chosen)}: ${chosen.config.voters.join(', ')} and ` +
        `${this.#chosen.config.voters.join(', ')}; stop the hosts on one side and run \`trellis env force-voters\` again`,
    );
  }

  // ---- Proposing
  // ------------------------------------------------------------------------------------------------------

  #goal(chosen: ChosenConfig, now: Instant): Goal | null {
    const { voters, ttlMsMax } = chosen.config;
    if (this.#force.isOn) return this.#force.goal(ttlMsMax, now);
    // This host is one of two voters and has lost its state, so no voter change can succeed. Proposing one would only
    // make lease renewals need both voters.
    if (this.#memory.isLost && this.isVoter() && voters.length === 2) return null;
    if (this.#wantedTtlMs !== null && this.#wantedTtlMs !== ttlMsMax) {
      return { kind: 'step', voters, ttlMsMax: this.#wantedTtlMs };
    }
    const next = this.#wanted === null ? null : nextVoters(voters, this.#wanted);
    return next === null ? null : { kind: 'step', voters: next, ttlMsMax };
  }

  #move(moves: ProposerActions, now: Instant): CoreEffect[] {
    const effects: CoreEffect[] = [];
    for (const { to, message } of moves.sends) {
      if (to === this.#self) effects.push(...this.handle(to, message, now));
      else effects.push({ kind: 'send', to, message });
    }
    if (moves.chosen !== null) {
      const chosen = moves.chosen;
      const recipients = new Set([...(this.#chosen?.config.voters ?? []), ...chosen.config.voters]);
      for (const host of this.#force.dead) recipients.add(host);
      this.#announcer.announceSoon(chosen, recipients);
      effects.push(...this.adopt(chosen, now), ...this.#announcer.announce(now));
    }
    return effects;
  }

  #tickForce(chosen: ChosenConfig, now: Instant): CoreEffect[] {
    const { asked, fault } = this.#force.tick(chosen, now);
    if (fault !== null)
      return [event('lease.force-failed', 'alarm', `cannot replace the voters by force: ${fault}`)];
    return asked.map((to) => requestConfig(to, this.askRef()));
  }

  #warn(name: string, text: string): CoreEffect[] {
    if (this.#alarm === text) return [];
    this.#alarm = text;
    return [event(name, 'alarm', text)];
  }
}

function readDurable(durable: readonly DurableRecord[], env: string) {
  let chosen: ChosenConfig | null = null;
  let state: unknown = null;
  let intentN: number | null = null;
  for (const record of durable) {
    if (record.kind === 'chosen' && record.chosen.config.env === env) chosen = record.chosen;
    if (record.kind === 'chain') state = record.state;
    if (record.kind === 'intent') intentN = record.isOn ? record.n : null;
  }
  const read = state === null ? null : readChainState(state);
  return { chosen, state: read, intentN, hasForgotten: state !== null && read === null };
}

function formatConfigNumber(chosen: ChosenConfig): string {
  return `${chosen.config.generation}.${chosen.config.n}`;
}

function event(name: string, severity: 'info' | 'alarm', text: string): CoreEffect {
  return { kind: 'notice', notice: { kind: 'event', event: name, severity, name: null, text } };
}
