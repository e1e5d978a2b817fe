/**
 * The Paxos acceptor for voter configurations. It tracks what this voter has promised and accepted, and when it may
 * start voting.
 *
 * A voter votes only after it has been in the current configuration long enough for every lease granted under the
 * previous one to expire (`voteWaitMs`, measured on its own clock from adoption or process start).
 *
 * With two voters, either one is normally enough to renew a lease, so a voter first records on disk its *intent* to
 * change the configuration. From then on its responses set `isFull`, which makes renewals need both voters, and it
 * votes only after every earlier renewal has expired. Without that wait, or if a restart loses the intent, randomized
 * simulation finds runs in which two hosts hold one lease (`daemon/docs/internals/leases.md`). The voter enforces all
 * of this itself and does not rely on the proposer.
 *
 * A forced replacement of the voters uses a higher generation number and n = -1, and gets a separate Paxos instance of
 * the same kind.
 */
import type { HostId } from '../../../crdt/ids.ts';
import type { NamedCopySet } from '../copy-set.ts';
import type { DurableRecord } from '../core-api.ts';
import type {
  ChainAccept,
  ChainAccepted,
  ChainPrepare,
  ChainPromise,
  ConfigRef,
} from '../wire/messages.ts';
import { compareBallots } from '../model.ts';
import type { Ballot, ChosenConfig, Instant, VoterConfig } from '../model.ts';
import {
  chainLimits,
  compareRefs,
  validateConfig,
  configHash,
  keepsVoters,
  mergeFloors,
  noLink,
  validateStep,
  voteWaitMs,
  type Floors,
} from './voter-config.ts';

/**
 * With two voters, a pending voter change makes lease renewals need both. A voter abandons the change after this long
 * without a request for it, provided that it has not accepted a new configuration.
 */
export const intentIdleMs = 60_000;

/**
 * The maximum number of concurrent attempts to forcibly replace the voters that a voter remembers. The oldest are
 * dropped first.
 */
export const forcedGenerationsMax = 32;

/**
 * This voter's Paxos state for choosing the next voter configuration. `generation` and `n` identify the configuration
 * that is being replaced. For a forced replacement, n is -1 and `generation` is the new generation number.
 */
export interface Slot {
  readonly generation: number;
  readonly n: number;
  readonly promised: Ballot | null;
  readonly accepted: { readonly ballot: Ballot; readonly config: VoterConfig } | null;
}

/** The state that a voter keeps on disk about changes of the voter set, in a `DurableRecord` of kind 'chain'. */
export interface ChainState {
  readonly v: 1;
  readonly slot: Slot | null;
  readonly force: Slot | null;
  /**
   * The generation numbers of the pending forced voter replacements that this host took part in, newest last. `force`
   * has only the highest, but an earlier attempt may still succeed. Missing in logs from older versions.
   */
  readonly parts?: readonly number[];
  /**
   * The longest lease duration that this host's previous voter configuration allowed. `generation` and `n` identify
   * that configuration.
   */
  readonly before: {
    readonly generation: number;
    readonly n: number;
    readonly ttlMsMax: number;
  } | null;
}

/** The records to persist, and the response to send once they are durable (null for no response). */
export interface Vote<Answer> {
  readonly records: readonly DurableRecord[];
  readonly answer: Answer | null;
}

/** What a voter passes on to the next voters. */
export interface Inheritance extends Floors {
  readonly copies: readonly NamedCopySet[];
}

export interface VoterOptions {
  readonly self: HostId;
  readonly state: ChainState | null;
  /** The number of the two-voter configuration that this voter has started to replace, or null if it has not. */
  readonly intentN: number | null;
  /**
   * True if this voter's stored Paxos promises were unreadable. It then does not vote on voter changes until the next
   * configuration takes effect.
   */
  readonly hasForgotten: boolean;
}

export class ChainVoter {
  readonly #self: HostId;
  #state: ChainState;
  #hasLostState: boolean;
  #intentN: number | null;
  #intentAtMs = 0;
  #sinceMs = 0;
  #askedAtMs = 0;

  constructor(options: VoterOptions) {
    this.#self = options.self;
    this.#state = options.state ?? { v: 1, slot: null, force: null, before: null };
    this.#hasLostState = options.hasForgotten;
    this.#intentN = options.intentN;
  }

  /**
   * Restarts the delays that this voter must observe before voting on a voter change. Time that passed before the
   * process started does not count.
   */
  start(now: Instant): void {
    this.#sinceMs = now.monoMs;
    this.#intentAtMs = now.monoMs;
    this.#askedAtMs = now.monoMs;
  }

  isFull(current: ChosenConfig): boolean {
    return current.config.voters.length === 2 && this.#intentN === current.config.n;
  }

  /**
   * Whether `chosen` directly results from a forced replacement of the voters in which this host took part. If it did,
   * it must keep the leases it has granted, because they may still be held. A host that did not take part was declared
   * dead and discards them.
   */
  tookPart(chosen: ChosenConfig): boolean {
    const isAsked = forcedGenerations(this.#state).includes(chosen.config.generation);
    return isAsked && keepsVoters(chosen) && chosen.electorate.includes(this.#self);
  }

  /** The generation number of the newest forced voter replacement that this host took part in, or 0 if there is none. */
  get newestPart(): number {
    return Math.max(0, ...forcedGenerations(this.#state));
  }

  get promisedCounter(): number {
    return Math.max(
      this.#state.slot?.promised?.counter ?? 0,
      this.#state.force?.promised?.counter ?? 0,
    );
  }

  /** Returns the longest duration for which a lease that this voter granted could still be valid. */
  exclusionMsMax(current: ChosenConfig): number {
    const { before } = this.#state;
    return Math.max(current.config.ttlMsMax, before?.ttlMsMax ?? 0);
  }

  /** Returns the records that must be durable before the configuration `next` takes effect. Does not change any state. */
  recordsOfEntering(next: ChosenConfig, current: ChosenConfig | null): DurableRecord[] {
    const records: DurableRecord[] = [
      { kind: 'chosen', chosen: next },
      chainRecord(this.#entered(next, current)),
    ];
    if (this.#intentN !== null) records.push({ kind: 'intent', n: next.config.n, isOn: false });
    return records;
  }

  enter(next: ChosenConfig, current: ChosenConfig | null, now: Instant): void {
    this.#state = this.#entered(next, current);
    this.#hasLostState = false;
    this.#intentN = null;
    this.#sinceMs = now.monoMs;
  }

  prepare(
    message: ChainPrepare,
    current: ChosenConfig,
    { copies, ...floors }: Inheritance,
    now: Instant,
  ): Vote<ChainPromise> {
    const isForce = message.n === noLink;
    const records = isForce ? [] : this.#enterIntent(current, now);
    const waitMs = this.#waitMs(current, isForce, now);
    const slot = this.#slotOf(message);
    if (slot === null || (this.#hasLostState && !isForce)) return { records, answer: null };
    const isOpen = waitMs === 0 && isAtLeast(message.ballot, slot.promised);
    if (isOpen) records.push(this.#keep({ ...slot, promised: message.ballot }, isForce));
    // Limit the number of lease epochs listed in a Paxos promise to what a voter configuration can contain. Thousands
    // would not fit in a network frame.
    const reportedFloors: Floors = isOpen ? mergeFloors([floors]) : { floors: [], rest: 0 };
    const answer: ChainPromise = {
      kind: 'chain-promise',
      env: message.env,
      generation: message.generation,
      n: message.n,
      ballot: message.ballot,
      isOpen,
      waitMs,
      promised: isOpen ? message.ballot : slot.promised,
      accepted: isOpen ? slot.accepted : null,
      floors: reportedFloors.floors,
      floorRest: reportedFloors.rest,
      ...(isOpen && copies.length > 0 && { copies }),
    };
    return { records, answer };
  }

  accept(message: ChainAccept, current: ChosenConfig, now: Instant): Vote<ChainAccepted> {
    const isForce = message.n === noLink;
    const { ballot, config } = message;
    const fault = isForce ? this.#forceFault(message) : validateStep(current.config, config);
    if (fault !== null) return { records: [], answer: null };
    const records = isForce ? [] : this.#enterIntent(current, now);
    const waitMs = this.#waitMs(current, isForce, now);
    const slot = this.#slotOf(message);
    if (slot === null || (this.#hasLostState && !isForce)) return { records, answer: null };
    const isAccepted = waitMs === 0 && isAtLeast(ballot, slot.promised);
    if (isAccepted) {
      const accepted = { ballot, config };
      records.push(this.#keep({ ...slot, promised: ballot, accepted }, isForce));
    }
    const answer: ChainAccepted = {
      kind: 'chain-accepted',
      env: message.env,
      generation: message.generation,
      n: message.n,
      ballot,
      hash: configHash(config),
      isAccepted,
      waitMs,
      promised: isAccepted ? ballot : slot.promised,
    };
    return { records, answer };
  }

  nextDeadlineMs(): number {
    return this.#mayDropIntent() ? this.#askedAtMs + intentIdleMs : Infinity;
  }

  /**
   * Abandons a pending change of a two-voter configuration if no host is pursuing it any more, so that one voter is
   * again enough to renew leases. This is safe because this voter has accepted nothing, and would repeat the full wait
   * before accepting. It also raises its promise, because a proposal that is based on the earlier one would lack the sets
   * of current copies that this voter stores on its own from now on.
   */
  tick(now: Instant): DurableRecord[] {
    if (!this.#mayDropIntent() || now.monoMs < this.#askedAtMs + intentIdleMs) return [];
    const n = this.#intentN ?? 0;
    this.#intentN = null;
    const { slot } = this.#state;
    const dropped: DurableRecord = { kind: 'intent', n, isOn: false };
    if (slot?.n !== n || slot.promised === null) return [dropped];
    const promised = { ...slot.promised, counter: slot.promised.counter + 1 };
    return [this.#keep({ ...slot, promised }, false), dropped];
  }

  #mayDropIntent(): boolean {
    const { slot } = this.#state;
    return this.#intentN !== null && (slot?.n !== this.#intentN || slot.accepted === null);
  }

  /**
   * Records that a two-voter configuration is about to change. From now on, lease renewals need both voters (responses
   * set `isFull`), and the wait for earlier single-voter renewals to expire starts.
   */
  #enterIntent(current: ChosenConfig, now: Instant): DurableRecord[] {
    this.#askedAtMs = now.monoMs;
    const { voters, n } = current.config;
    if (voters.length !== 2 || this.#intentN === n) return [];
    this.#intentN = n;
    this.#intentAtMs = now.monoMs;
    return [{ kind: 'intent', n, isOn: true }];
  }

  /** Returns the milliseconds until this voter may vote, or 0 if it may vote now. */
  #waitMs(current: ChosenConfig, isForce: boolean, now: Instant): number {
    const wait = voteWaitMs(this.#ttlMsToOutlive(current));
    const isPair = current.config.voters.length === 2 && !isForce;
    const fromMs = isPair ? Math.max(this.#sinceMs, this.#intentAtMs) : this.#sinceMs;
    return Math.max(0, Math.ceil(fromMs + wait - now.monoMs));
  }

  /**
   * Returns the longest lease duration allowed by the current or the previous voter configuration. If the previous
   * limit was not stored, it is known to equal the current one only if the voters changed, because one step never
   * changes both; otherwise the absolute maximum is assumed.
   */
  #ttlMsToOutlive(current: ChosenConfig): number {
    const { config } = current;
    const { before } = this.#state;
    const isKnown = before?.generation === config.generation && before.n === config.n - 1;
    if (!isKnown && keepsVoters(current)) return chainLimits.ttlMsMax;
    return Math.max(config.ttlMsMax, before?.ttlMsMax ?? 0);
  }

  #slotOf(ref: ConfigRef): Slot | null {
    const { slot, force } = this.#state;
    const known = ref.n === noLink ? force : slot;
    if (known === null || compareRefs(ref, known) > 0) {
      return { generation: ref.generation, n: ref.n, promised: null, accepted: null };
    }
    return compareRefs(ref, known) === 0 ? known : null;
  }

  #keep(slot: Slot, isForce: boolean): DurableRecord {
    const parts = [...new Set([...forcedGenerations(this.#state), slot.generation])].slice(
      -forcedGenerationsMax,
    );
    this.#state = isForce ? { ...this.#state, force: slot, parts } : { ...this.#state, slot };
    return chainRecord(this.#state);
  }

  #forceFault(message: ChainAccept): string | null {
    const { config, ballot, generation, env } = message;
    if (config.generation !== generation || config.env !== env)
      return 'the proposed voter configuration belongs to a different environment or forced recovery than the request';
    const has = (host: HostId) => config.voters.includes(host);
    return has(this.#self) && has(ballot.host) ? validateConfig(config) : 'not a survivor';
  }

  #entered(next: ChosenConfig, current: ChosenConfig | null): ChainState {
    const { force } = this.#state;
    // A voter that took part in a forced replacement of the voters has already waited for the old configuration's
    // leases to expire.
    const last = this.tookPart(next)
      ? { generation: next.config.generation, n: next.config.n - 1 }
      : { generation: current?.config.generation ?? 0, n: current?.config.n ?? noLink };
    const before = current === null ? null : { ...last, ttlMsMax: current.config.ttlMsMax };
    return {
      v: 1,
      slot: null,
      force: force !== null && force.generation > next.config.generation ? force : null,
      parts: forcedGenerations(this.#state).filter(
        (generation) => generation > next.config.generation,
      ),
      before,
    };
  }
}

function forcedGenerations({ parts, force }: ChainState): readonly number[] {
  return parts ?? (force === null ? [] : [force.generation]);
}

function chainRecord(state: ChainState): DurableRecord {
  return { kind: 'chain', state };
}

function isAtLeast(ballot: Ballot, promised: Ballot | null): boolean {
  return promised === null || compareBallots(ballot, promised) >= 0;
}
