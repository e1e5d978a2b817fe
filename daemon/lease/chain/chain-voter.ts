/**
 * The Paxos acceptor for voter configurations. It tracks what this voter has promised and accepted, and when it may
 * start voting.
 *
 * A voter votes only after it has been in the current configuration long enough for every lease granted under the
 * previous one to expire (`voteWaitMs`, measured on its own clock from adoption or process start). With two voters, it
 * first records its *intent* to reconfigure. From then on its responses set `isFull`, so renewals need both voters, and
 * it votes only after every renewal made without that flag has expired. Without the wait, or if a restart loses the
 * intent, randomized simulation finds runs with two holders (`daemon/docs/internals/leases.md`). The voter enforces all of this
 * itself and does not rely on the proposer.
 *
 * A forced reconfiguration uses a higher generation and n = -1, and gets a separate Paxos instance of the same kind.
 */
import type { HostId } from '../../../crdt/ids.ts';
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
} from './voter-config.ts';
import type { Floors } from './voter-config.ts';

/**
 * A voter withdraws its intent to reconfigure after this long without a request, provided that it has accepted nothing.
 */
export const intentIdleMs = 60_000;

/** Maximum number of overlapping forced reconfigurations that a voter remembers. The oldest are dropped first. */
export const forcedGenerationsMax = 32;

/**
 * This voter's Paxos state for one undecided configuration, identified by the preceding configuration. n = -1 denotes a
 * forced reconfiguration into `generation`.
 */
export interface Slot {
  readonly generation: number;
  readonly n: number;
  readonly promised: Ballot | null;
  readonly accepted: { readonly ballot: Ballot; readonly config: VoterConfig } | null;
}

/** The state stored in a `DurableRecord` of kind 'chain'. */
export interface ChainState {
  readonly v: 1;
  readonly slot: Slot | null;
  readonly force: Slot | null;
  /**
   * Higher generations whose forced reconfiguration this host took part in, newest last. `force` covers only the
   * highest, but a lower one may still be chosen afterward. Missing in older logs.
   */
  readonly parts?: readonly number[];
  /** The maximum exclusion period of this host's previous voter configuration, which `generation` and `n` identify. */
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

export interface VoterOptions {
  readonly self: HostId;
  readonly state: ChainState | null;
  /** The number of the configuration in which this voter recorded its intent to reconfigure. */
  readonly intentN: number | null;
  /** True if the stored promises were unreadable. The voter then abstains until the next configuration. */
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

  /** Restarts all waiting periods, because time waited before a process start does not count. */
  start(now: Instant): void {
    this.#sinceMs = now.monoMs;
    this.#intentAtMs = now.monoMs;
    this.#askedAtMs = now.monoMs;
  }

  isFull(current: ChosenConfig): boolean {
    return current.config.voters.length === 2 && this.#intentN === current.config.n;
  }

  /**
   * Whether `chosen` is the direct result of a forced reconfiguration in which this host took part as a survivor.
   * Otherwise the host counts as dead and discards its grants. A survivor must keep its grants, because those leases
   * may still be held.
   */
  tookPart(chosen: ChosenConfig): boolean {
    const isAsked = forcedGenerations(this.#state).includes(chosen.config.generation);
    return isAsked && keepsVoters(chosen) && chosen.electorate.includes(this.#self);
  }

  /** The newest generation whose forced reconfiguration this host took part in, or 0 if there is none. */
  get newestPart(): number {
    return Math.max(0, ...forcedGenerations(this.#state));
  }

  get promisedCounter(): number {
    return Math.max(
      this.#state.slot?.promised?.counter ?? 0,
      this.#state.force?.promised?.counter ?? 0,
    );
  }

  /** Returns the longest exclusion period that this voter may have granted and that may still be running. */
  exclusionMsMax(current: ChosenConfig): number {
    const { before } = this.#state;
    return Math.max(current.config.ttlMsMax, before?.ttlMsMax ?? 0);
  }

  /**
   * Returns the records that must be durable before the configuration `next` takes effect. Does not change any state.
   */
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
    floors: Floors,
    now: Instant,
  ): Vote<ChainPromise> {
    const isForce = message.n === noLink;
    const records = isForce ? [] : this.#enterIntent(current, now);
    const waitMs = this.#waitMs(current, isForce, now);
    const slot = this.#slotOf(message);
    if (slot === null || (this.#hasLostState && !isForce)) return { records, answer: null };
    const isOpen = waitMs === 0 && isAtLeast(message.ballot, slot.promised);
    if (isOpen) records.push(this.#keep({ ...slot, promised: message.ballot }, isForce));
    // Limit the epoch floors in a promise to the number that a configuration can contain. Thousands would not fit in a
    // frame.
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
   * Withdraws the intent if no proposer is pursuing the reconfiguration, so that one voter is enough for renewals
   * again. This is safe because this voter has accepted nothing, and would repeat the full wait before accepting.
   */
  tick(now: Instant): DurableRecord[] {
    if (!this.#mayDropIntent() || now.monoMs < this.#askedAtMs + intentIdleMs) return [];
    const n = this.#intentN ?? 0;
    this.#intentN = null;
    return [{ kind: 'intent', n, isOn: false }];
  }

  #mayDropIntent(): boolean {
    const { slot } = this.#state;
    return this.#intentN !== null && (slot?.n !== this.#intentN || slot.accepted === null);
  }

  /**
   * Records the intent to reconfigure. Every response now sets `isFull`, and the wait for earlier renewals to expire
   * starts.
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
   * Returns the longest exclusion period that may still apply under the current or the previous configuration. The
   * previous value is either stored, or equal to the current one unless the voter set stayed the same.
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
      return 'the generation does not match';
    const has = (host: HostId) => config.voters.includes(host);
    return has(this.#self) && has(ballot.host) ? validateConfig(config) : 'not a survivor';
  }

  #entered(next: ChosenConfig, current: ChosenConfig | null): ChainState {
    const { force } = this.#state;
    // A voter that took part in a forced reconfiguration has already waited for the replaced configuration's leases to
    // expire.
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
