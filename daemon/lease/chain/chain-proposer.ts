/**
 * The Paxos proposer for voter configurations. While a change is wanted, it runs one attempt at a time to get the next
 * configuration chosen.
 *
 * The phases are prepare, promises from a majority, accept, and acceptance by a majority. A previously accepted value
 * reported in a promise takes precedence, regardless of who proposed it. The new configuration carries the highest
 * epoch of each lease known to the majority or to the previous configuration, so that epochs keep increasing,
 * and likewise the newest sets of current copies.
 *
 * With two voters, the proposer first checks that both are reachable (`reach`). Normally one of the two is enough to
 * renew a lease, but after a prepare request both are needed, so a holder whose peer is dead would lose its lease.
 * A host that is to be added must respond too, because the next quorum may depend on its vote.
 *
 * A forced replacement of the voters needs promises from all surviving voters, to learn their epochs. If one of them
 * has already accepted another forced replacement, the proposer retries with a higher generation number.
 */
import { compareText } from '../../../crdt/codec.ts';
import { hex, type HostId } from '../../../crdt/ids.ts';
import type { Random } from '../../base/ports.ts';
import type {
  ChainAccept,
  ChainAccepted,
  ChainPrepare,
  ChainPromise,
  ConfigRequest,
  ConfigRef,
} from '../wire/messages.ts';
import { newestSets } from '../copy-set.ts';
import { compareBallots, majorityOf } from '../model.ts';
import type { Ballot, ChosenConfig, Instant, VoterConfig } from '../model.ts';
import { compareRefs, configHash, mergeFloors, noLink, raiseAll, refOf } from './voter-config.ts';

export const proposerTimes = Object.freeze({
  attemptMs: 3_000,
  resendMs: 300,
  backoffMsMin: 50,
  backoffMsMax: 10_000,
});

export type Goal =
  | { readonly kind: 'step'; readonly voters: readonly HostId[]; readonly ttlMsMax: number }
  | { readonly kind: 'force'; readonly voters: readonly HostId[]; readonly ttlMsMax: number };

type Question = ConfigRequest | ChainPrepare | ChainAccept;

export interface ProposerActions {
  readonly sends: readonly { readonly to: HostId; readonly message: Question }[];
  /** The configuration that a majority has accepted, or null if there is none yet. */
  readonly chosen: ChosenConfig | null;
}

interface Attempt {
  readonly goal: Goal;
  readonly base: ChosenConfig;
  readonly ref: ConfigRef;
  readonly ballot: Ballot;
  readonly electorate: readonly HostId[];
  phase: 'reach' | 'prepare' | 'accept';
  /** The hosts that must still respond before the prepare phase. */
  readonly unreached: Set<HostId>;
  readonly promises: Map<HostId, ChainPromise>;
  readonly accepts: Set<HostId>;
  readonly refusals: Set<HostId>;
  waitMs: number;
  proposal: { readonly config: VoterConfig; readonly hash: string } | null;
  resendAtMs: number;
  readonly endsAtMs: number;
}

const noActions: ProposerActions = { sends: [], chosen: null };

export class ChainProposer {
  readonly #self: HostId;
  readonly #random: Random;
  readonly #session: string;
  #counter: number;
  #generationSeen = 0;
  #attempt: Attempt | null = null;
  #nextTryMs = 0;
  #failures = 0;
  #hasGoal = false;

  /**
   * `counter` (the Paxos ballot number) and `generation` (raised by each forced replacement of the voters) are the
   * values from before the restart. The proposer never uses lower ones.
   */
  constructor(options: { self: HostId; random: Random; counter: number; generation: number }) {
    this.#self = options.self;
    this.#generationSeen = options.generation;
    this.#random = options.random;
    this.#counter = options.counter;
    // A random session id keeps ballots unique across restarts without writing to disk.
    this.#session = hex(options.random.bytes(12));
  }

  /**
   * Records a generation number that some host uses or has used. The next forced replacement of the voters must use a
   * higher one.
   */
  sawGeneration(generation: number): void {
    this.#generationSeen = Math.max(this.#generationSeen, generation);
  }

  /** Abandons the current attempt because a new voter configuration has taken effect. */
  reset(now: Instant): void {
    this.#attempt = null;
    this.#failures = 0;
    this.#nextTryMs = now.monoMs;
  }

  nextDeadlineMs(): number {
    if (this.#attempt !== null) return Math.min(this.#attempt.resendAtMs, this.#attempt.endsAtMs);
    return this.#hasGoal ? this.#nextTryMs : Infinity;
  }

  tick(current: ChosenConfig, goal: Goal | null, now: Instant): ProposerActions {
    this.#hasGoal = goal !== null;
    const attempt = this.#attempt;
    if (goal === null || (attempt !== null && !sameGoal(attempt.goal, goal))) this.#attempt = null;
    if (goal === null) return noActions;
    if (this.#attempt === null) {
      return now.monoMs >= this.#nextTryMs ? this.#begin(current, goal, now) : noActions;
    }
    if (now.monoMs >= this.#attempt.endsAtMs) return this.#fail(this.#attempt, now);
    return now.monoMs >= this.#attempt.resendAtMs ? this.#ask(this.#attempt, now) : noActions;
  }

  /** Records that `from` has responded and knows the configuration that is to be replaced. */
  reached(from: HostId, now: Instant): ProposerActions {
    const attempt = this.#attempt;
    if (attempt?.phase !== 'reach' || !attempt.unreached.delete(from)) return noActions;
    if (attempt.unreached.size > 0) return noActions;
    attempt.phase = 'prepare';
    return this.#ask(attempt, now);
  }

  promise(from: HostId, message: ChainPromise, now: Instant): ProposerActions {
    const attempt = this.#matching(from, message, 'prepare');
    if (attempt === null) return noActions;
    if (!message.isOpen) return this.#refused(attempt, from, message, now);
    attempt.promises.set(from, message);
    const isEnough = attempt.promises.size >= promisesNeeded(attempt);
    return isEnough ? this.#propose(attempt, now) : noActions;
  }

  accepted(from: HostId, message: ChainAccepted, now: Instant): ProposerActions {
    const attempt = this.#matching(from, message, 'accept');
    const proposal = attempt?.proposal ?? null;
    if (attempt === null || message.hash !== proposal?.hash) return noActions;
    if (!message.isAccepted) return this.#refused(attempt, from, message, now);
    attempt.accepts.add(from);
    if (attempt.accepts.size < majorityOf(attempt.electorate.length)) return noActions;
    const { electorate } = attempt;
    const votes = [...attempt.accepts].toSorted(compareText);
    // A majority has accepted the new configuration. Wait for it to take effect on this host before proposing again; if
    // it does not, the next attempt chooses the same configuration.
    this.#attempt = null;
    this.#nextTryMs = now.monoMs + proposerTimes.attemptMs;
    return { sends: [], chosen: { config: proposal.config, electorate, votes } };
  }

  #begin(current: ChosenConfig, goal: Goal, now: Instant): ProposerActions {
    const isForce = goal.kind === 'force';
    const { env, generation } = current.config;
    const above = Math.max(this.#generationSeen, generation) + 1;
    this.#counter += 1;
    const electorate = isForce ? goal.voters : current.config.voters;
    const pair = !isForce && electorate.length === 2 ? electorate : [];
    const added = goal.voters.filter((host) => !electorate.includes(host));
    const unreached = new Set([...pair, ...added]);
    const attempt: Attempt = {
      goal,
      base: current,
      ref: isForce ? { env, generation: above, n: noLink } : refOf(current.config),
      ballot: { counter: this.#counter, host: this.#self, session: this.#session },
      electorate,
      phase: unreached.size > 0 ? 'reach' : 'prepare',
      unreached,
      promises: new Map(),
      accepts: new Set(),
      refusals: new Set(),
      waitMs: 0,
      proposal: null,
      resendAtMs: 0,
      endsAtMs: now.monoMs + proposerTimes.attemptMs,
    };
    this.#attempt = attempt;
    return this.#ask(attempt, now);
  }

  /** Sends the current phase's request to the voters that have not responded yet. */
  #ask(attempt: Attempt, now: Instant): ProposerActions {
    attempt.resendAtMs = now.monoMs + proposerTimes.resendMs;
    const { phase, ref, ballot, base } = attempt;
    const sends = [];
    for (const to of phase === 'reach' ? attempt.unreached : attempt.electorate) {
      if (hasAnswered(attempt, to)) continue;
      if (phase === 'reach') {
        sends.push({ to, message: { kind: 'config-ask', ...refOf(base.config) } as const });
      } else if (phase === 'prepare') {
        sends.push({ to, message: { kind: 'chain-prepare', ...ref, ballot } as const });
      } else if (attempt.proposal !== null) {
        const { config } = attempt.proposal;
        sends.push({ to, message: { kind: 'chain-accept', ...ref, ballot, config } as const });
      }
    }
    return { sends, chosen: null };
  }

  #propose(attempt: Attempt, now: Instant): ProposerActions {
    const earlier = isAbandoned(attempt) ? null : highestAccepted([...attempt.promises.values()]);
    if (earlier !== null && attempt.goal.kind === 'force') {
      this.#generationSeen = attempt.ref.generation;
      return this.#fail(attempt, now);
    }
    const config = earlier ?? this.#configOf(attempt);
    attempt.phase = 'accept';
    attempt.proposal = { config, hash: configHash(config) };
    attempt.refusals.clear();
    return this.#ask(attempt, now);
  }

  #configOf(attempt: Attempt): VoterConfig {
    const { base, goal, ref } = attempt;
    const known = [...attempt.promises.values()].map((promise) => ({
      floors: promise.floors,
      rest: promise.floorRest,
    }));
    const merged = mergeFloors([
      ...known,
      { floors: base.config.floors, rest: base.config.floorRest },
    ]);
    const isForce = goal.kind === 'force';
    const { floors, rest } = isForce ? raiseAll(merged, ref.generation) : merged;
    const copies = newestSets(
      [...attempt.promises.values(), base.config].flatMap((one) => one.copies ?? []),
    );
    return {
      env: base.config.env,
      n: base.config.n + 1,
      prevHash: configHash(base.config),
      generation: ref.generation,
      voters: goal.voters,
      ttlMsMax: goal.ttlMsMax,
      floors,
      floorRest: rest,
      ...(copies.length > 0 && { copies }),
    };
  }

  #refused(
    attempt: Attempt,
    from: HostId,
    answer: ChainPromise | ChainAccepted,
    now: Instant,
  ): ProposerActions {
    this.#counter = Math.max(this.#counter, answer.promised?.counter ?? 0);
    if (answer.waitMs > 0) {
      attempt.waitMs =
        attempt.waitMs === 0 ? answer.waitMs : Math.min(attempt.waitMs, answer.waitMs);
    }
    attempt.refusals.add(from);
    const needed =
      attempt.phase === 'prepare' ? promisesNeeded(attempt) : majorityOf(attempt.electorate.length);
    const isQuorumImpossible = attempt.electorate.length - attempt.refusals.size < needed;
    return isQuorumImpossible ? this.#fail(attempt, now) : noActions;
  }

  /** Schedules a retry after the shortest wait that a voter requested, or otherwise with exponential backoff. */
  #fail(attempt: Attempt, now: Instant): ProposerActions {
    this.#attempt = null;
    const { backoffMsMin, backoffMsMax } = proposerTimes;
    const isWaiting = attempt.waitMs > 0;
    if (!isWaiting) this.#failures += 1;
    const backoff = Math.min(backoffMsMax, backoffMsMin * 2 ** Math.min(this.#failures, 16));
    const delay = isWaiting
      ? attempt.waitMs + this.#random.next() * backoffMsMin
      : backoff * (0.5 + this.#random.next() / 2);
    this.#nextTryMs = now.monoMs + delay;
    return noActions;
  }

  #matching(
    from: HostId,
    message: ChainPromise | ChainAccepted,
    phase: Attempt['phase'],
  ): Attempt | null {
    const attempt = this.#attempt;
    if (attempt?.phase !== phase || !attempt.electorate.includes(from)) return null;
    const isSame =
      compareBallots(message.ballot, attempt.ballot) === 0 &&
      compareRefs(message, attempt.ref) === 0;
    return isSame ? attempt : null;
  }
}

function promisesNeeded(attempt: Attempt): number {
  const { electorate, goal } = attempt;
  return goal.kind === 'force' ? electorate.length : majorityOf(electorate.length);
}

function hasAnswered(attempt: Attempt, host: HostId): boolean {
  if (attempt.refusals.has(host)) return true;
  return attempt.phase === 'prepare' ? attempt.promises.has(host) : attempt.accepts.has(host);
}

/**
 * Whether one of two voters has accepted nothing, so that no configuration can have been chosen. One that the other
 * voter accepted must not be proposed again, because the first may since have stored a newer set of copies on its own.
 */
function isAbandoned({ goal, electorate, promises }: Attempt): boolean {
  if (goal.kind === 'force' || electorate.length !== 2) return false;
  return [...promises.values()].some(({ accepted }) => accepted === null);
}

function highestAccepted(promises: readonly ChainPromise[]): VoterConfig | null {
  let highest: ChainPromise['accepted'] = null;
  for (const { accepted } of promises) {
    if (accepted === null) continue;
    if (highest === null || compareBallots(accepted.ballot, highest.ballot) > 0) highest = accepted;
  }
  return highest?.config ?? null;
}

function sameGoal(a: Goal, b: Goal): boolean {
  const isSame = a.kind === b.kind && a.ttlMsMax === b.ttlMsMax;
  return isSame && a.voters.join() === b.voters.join();
}
