/**
 * Validation rules for a voter configuration and for the change from one to the next. These are pure functions;
 * `chain.ts` runs the votes.
 *
 * Each change adds or removes one voter, so that a majority of the old voters and a majority of the new voters always
 * share a host. The recorded epoch of a lease never decreases. The longest allowed lease duration changes in a separate
 * step, so a newly added voter can assume that the previous configuration had the same limit.
 */
import { sha256 } from '@noble/hashes/sha2.js';
import { compareText } from '../../../crdt/codec.ts';
import { hex, type HostId } from '../../../crdt/ids.ts';
import type { ConfigRef } from '../wire/messages.ts';
import { leaseLimits, majorityOf } from '../model.ts';
import type { ChosenConfig, Epoch, LeaseFloor, VoterConfig } from '../model.ts';
import { clockMarginMs, clockRateError } from '../profiles.ts';

export const chainLimits = Object.freeze({
  /**
   * The maximum number of leases whose highest epoch a voter configuration lists individually. If there are more, those
   * with the lowest epochs share one value, `floorRest`.
   */
  floorsMax: 512,
  ttlMsMin: 100,
  ttlMsMax: 60_000,
  /**
   * The longest lease duration that the first voter configuration allows. It is enough for the `fast` and `wan` timing
   * profiles.
   */
  ttlMsFirst: 5_000,
  /**
   * When the voters are forcibly replaced, every lease's epoch counter is raised by this much, because the lost voters
   * may have granted epochs that the survivors never saw.
   */
  forceEpochJump: 2 ** 20,
  numberMax: 2 ** 31,
});

/**
 * The placeholder for the configuration number `n` in a request to forcibly replace the voters, and on a host that
 * knows no voter configuration.
 */
export const noLink = -1;

/**
 * Returns how long a voter must be in a configuration before voting for the next, so that leases granted under the
 * previous one have expired.
 */
export function voteWaitMs(ttlMsMax: number): number {
  return Math.ceil((ttlMsMax * (1 + clockRateError)) / (1 - clockRateError)) + clockMarginMs;
}

/** Identifies a voter configuration by hashing all of its fields in a fixed order. Returns 64 hex digits. */
export function configHash(config: VoterConfig): string {
  const floors = config.floors.map((floor) => [
    floor.name,
    floor.epoch,
    floor.owner.host,
    floor.owner.session,
  ]);
  const { env, n, prevHash, generation, voters, ttlMsMax, floorRest } = config;
  const copies = (config.copies ?? []).map((set) => [
    set.name,
    set.epoch,
    set.counter,
    set.generation,
    set.hosts,
    set.isFinal,
  ]);
  const text = JSON.stringify([
    'trellis voters 1',
    env,
    n,
    prevHash,
    generation,
    voters,
    ttlMsMax,
    floors,
    floorRest,
    ...copies,
  ]);
  return hex(sha256(new TextEncoder().encode(text)));
}

export function firstConfig(env: string, founder: HostId): ChosenConfig {
  return {
    config: {
      env,
      n: 0,
      prevHash: '',
      generation: 0,
      voters: [founder],
      ttlMsMax: chainLimits.ttlMsFirst,
      floors: [],
      floorRest: 0,
    },
    electorate: [],
    votes: [],
  };
}

/**
 * Returns a positive number if voter configuration `a` is newer than `b`. The generation, which only a forced
 * replacement of the voters raises, is compared first, and then the sequence number `n`.
 */
export function compareRefs(
  a: { readonly generation: number; readonly n: number },
  b: { readonly generation: number; readonly n: number },
): number {
  return a.generation - b.generation || a.n - b.n;
}

export function refOf(config: VoterConfig): ConfigRef {
  return { env: config.env, generation: config.generation, n: config.n };
}

/** Validates a voter configuration on its own. Returns the problem, or null if it is valid. */
export function validateConfig(config: VoterConfig): string | null {
  const { n, generation, voters, ttlMsMax, floors, floorRest } = config;
  if (!inRange(n, 0, chainLimits.numberMax)) return 'the configuration number is out of range';
  if (!inRange(generation, 0, chainLimits.numberMax))
    return 'the count of forced recoveries is out of range';
  if (!isSortedSet(voters) || voters.length === 0) return 'the voter list is empty or not sorted';
  if (voters.length > leaseLimits.votersMax) return 'too many voters';
  if (!inRange(ttlMsMax, chainLimits.ttlMsMin, chainLimits.ttlMsMax))
    return 'the maximum lease duration is out of range';
  if (floors.length > chainLimits.floorsMax) return 'it lists minimum epochs for too many leases';
  if (!isSortedSet(floors.map((floor) => floor.name)))
    return 'its list of minimum lease epochs is not sorted';
  const epochs = [floorRest, ...floors.map((floor) => floor.epoch)];
  if (!epochs.every((epoch) => inRange(epoch, 0, leaseLimits.counterMax)))
    return 'an epoch is out of range';
  return null;
}

/** Checks that the voters of `current` may choose `next` as its successor. Returns the problem, or null if they may. */
export function validateStep(current: VoterConfig, next: VoterConfig): string | null {
  const fault = validateConfig(next);
  if (fault !== null) return fault;
  if (next.env !== current.env)
    return 'it is for a different environment than the previous configuration';
  if (next.generation !== current.generation)
    return 'its count of forced recoveries differs from that of the previous configuration';
  if (next.n !== current.n + 1)
    return 'its number does not directly follow that of the previous configuration';
  if (next.prevHash !== configHash(current))
    return 'it is based on a different previous configuration than the one this host has';
  const changed = distance(current.voters, next.voters);
  if (changed > 1) return 'more than one voter changes in one step';
  const isSameTtl = next.ttlMsMax === current.ttlMsMax;
  if (changed === 1 && !isSameTtl)
    return 'it changes both the voters and the maximum lease duration in one step';
  if (changed === 0 && isSameTtl) return 'it is identical to the previous configuration';
  if (!coversFloors(next, current)) return 'it lowers the minimum epoch of a lease';
  return null;
}

/**
 * Checks, as far as this host can, that `chosen` was properly elected. Returns the problem, or null. `previous` is the
 * currently known configuration, if any.
 */
export function validateChosen(chosen: ChosenConfig, previous: ChosenConfig | null): string | null {
  const { config, electorate, votes } = chosen;
  const fault = validateConfig(config);
  if (fault !== null) return fault;
  if (config.n === 0 && config.generation === 0) {
    const isFirst = config.voters.length === 1 && config.prevHash === '';
    return isFirst && electorate.length === 0 && votes.length === 0
      ? null
      : 'not a valid initial configuration';
  }
  if (!isSortedSet(electorate) || !isSortedSet(votes)) return 'the votes are not sorted';
  if (!votes.every((vote) => electorate.includes(vote)))
    return 'it includes votes from hosts that are not voters';
  if (votes.length < majorityOf(electorate.length)) return 'it was not chosen by a majority';
  if (distance(electorate, config.voters) > 1) return 'more than one voter changes in one step';
  if (previous === null || previous.config.generation !== config.generation) return null;
  if (config.n !== previous.config.n + 1) return null;
  if (distance(electorate, previous.config.voters) !== 0)
    return 'it was not chosen by the previous voters';
  return validateStep(previous.config, config);
}

/**
 * Whether a configuration lists exactly the voters that elected it. That is the case after a forced replacement of the
 * voters, but not after a voter was added or removed.
 */
export function keepsVoters(chosen: ChosenConfig): boolean {
  return chosen.votes.length > 0 && distance(chosen.electorate, chosen.config.voters) === 0;
}

/**
 * Returns the voter set after one more step toward `target`, or null if no change is needed. A step adds a voter,
 * unless there are already more voters than in `target`, in which case it removes one. A replacement is therefore added
 * before the voter that it replaces is removed, and the set never shrinks below both its initial and its target size.
 */
export function nextVoters(
  current: readonly HostId[],
  target: readonly HostId[],
): readonly HostId[] | null {
  const wanted = [...new Set(target)].toSorted(compareText);
  if (wanted.length === 0 || wanted.length > leaseLimits.votersMax) return null;
  const added = wanted.find((host) => !current.includes(host));
  const removed = current.find((host) => !wanted.includes(host));
  const mayAdd = current.length <= wanted.length && current.length < leaseLimits.votersMax;
  if (added !== undefined && (mayAdd || removed === undefined)) {
    return [...current, added].toSorted(compareText);
  }
  if (removed === undefined) return null;
  return current.filter((host) => host !== removed);
}

export interface Floors {
  readonly floors: readonly LeaseFloor[];
  readonly rest: Epoch;
}

/**
 * Merges lists of known lease epochs by taking the highest epoch for each lease. The result lists at most `floorsMax`
 * leases, sorted by name, and does not depend on the input order.
 */
export function mergeFloors(all: readonly Floors[]): Floors {
  let rest = 0;
  const highest = new Map<string, LeaseFloor>();
  for (const each of all) {
    rest = Math.max(rest, each.rest);
    for (const floor of each.floors) {
      const known = highest.get(floor.name);
      if (known === undefined || compareFloors(floor, known) > 0) highest.set(floor.name, floor);
    }
  }
  const byEpoch = [...highest.values()].toSorted(
    (a, b) => b.epoch - a.epoch || compareText(a.name, b.name),
  );
  for (const floor of byEpoch.slice(chainLimits.floorsMax)) rest = Math.max(rest, floor.epoch);
  const kept = byEpoch.slice(0, chainLimits.floorsMax).filter((floor) => floor.epoch >= rest);
  return { floors: kept.toSorted((a, b) => compareText(a.name, b.name)), rest };
}

/**
 * Raises every lease's epoch by `forceEpochJump` when the voters are forcibly replaced. The result is at least
 * `generation` times that jump, because the surviving voters may have missed earlier forced replacements.
 */
export function raiseAll(floors: Floors, generation: number): Floors {
  const by = chainLimits.forceEpochJump;
  const raised = (epoch: Epoch) => Math.min(leaseLimits.counterMax, epoch + by);
  const rest = Math.max(raised(floors.rest), Math.min(leaseLimits.counterMax, by * generation));
  const named = floors.floors.map((floor) => ({ ...floor, epoch: raised(floor.epoch) }));
  return { floors: named.filter(({ epoch }) => epoch >= rest), rest };
}

function coversFloors(next: VoterConfig, current: VoterConfig): boolean {
  if (next.floorRest < current.floorRest) return false;
  const named = new Map(next.floors.map((floor) => [floor.name, floor.epoch]));
  return current.floors.every(
    (floor) => Math.max(named.get(floor.name) ?? 0, next.floorRest) >= floor.epoch,
  );
}

/**
 * Orders two records of a lease by epoch, and then by holder. If the epochs are equal, only one of the holders can have
 * had a majority, but it is unknown which, so any deterministic order works.
 */
function compareFloors(a: LeaseFloor, b: LeaseFloor): number {
  return (
    a.epoch - b.epoch ||
    compareText(a.owner.host, b.owner.host) ||
    compareText(a.owner.session, b.owner.session)
  );
}

/** Counts the hosts that are in exactly one of the two lists. */
function distance(a: readonly HostId[], b: readonly HostId[]): number {
  return (
    a.filter((host) => !b.includes(host)).length + b.filter((host) => !a.includes(host)).length
  );
}

export function isSortedSet(texts: readonly string[]): boolean {
  return texts.every((text, index) => index === 0 || compareText(texts[index - 1] ?? '', text) < 0);
}

function inRange(value: number, min: number, max: number): boolean {
  return Number.isInteger(value) && value >= min && value <= max;
}
