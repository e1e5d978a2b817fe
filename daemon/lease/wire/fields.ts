/**
 * Field-by-field validation of values from a peer or from disk. It avoids a schema library to keep the guard small.
 *
 * Each function returns the value or throws `Malformed`, which the frame decoder and `durable.ts` turn into a
 * rejection. They throw nothing else. Fields added by newer versions are ignored.
 */
import type { HostId } from '../../../crdt/ids.ts';
import { forcedGenerationsMax, type ChainState, type Slot } from '../chain/chain-voter.ts';
import { copySetLimits, type CopySet, type NamedCopySet } from '../copy-set.ts';
import type { LinkMark } from '../core-api.ts';
import { leaseLimits } from '../model.ts';
import type { Ballot, ChosenConfig, LeaseFloor, LeaseName, Owner, VoterConfig } from '../model.ts';
import { chainLimits, noLink } from '../chain/voter-config.ts';

export class Malformed extends Error {}

/** The maximum duration in a message is one day, far more than any valid value. */
export const durationMsMax = 86_400_000;

const hostPattern = /^[0-9a-f]{32}$/;
const sessionPattern = /^[0-9a-f]{24}$/;
const hashPattern = /^[0-9a-f]{64}$/;
const namePattern = /^[\x21-\x7e]{1,160}$/;
const envPattern = /^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$/;

/** Returns the result of `read`, or null if the value that it reads is malformed. */
export function unlessMalformed<T>(read: () => T): T | null {
  try {
    return read();
  } catch (error) {
    if (error instanceof Malformed) return null;
    throw error;
  }
}

export type Fields = Readonly<Record<string, unknown>>;

export function fields(value: unknown): Fields {
  if (typeof value !== 'object' || value === null || Array.isArray(value)) {
    throw new Malformed('expected an object');
  }
  return value as Fields;
}

export function listOf(value: unknown): readonly unknown[] {
  if (!Array.isArray(value)) throw new Malformed('expected a list');
  return value as unknown[];
}

export function list<T>(value: unknown, max: number, read: (item: unknown) => T): T[] {
  const items = listOf(value);
  if (items.length > max) throw new Malformed('list is too long');
  return items.map((item) => read(item));
}

export function nullOr<T>(value: unknown, read: (value: unknown) => T): T | null {
  return value === null ? null : read(value);
}

export function integer(value: unknown, min: number, max: number): number {
  if (typeof value !== 'number' || !Number.isInteger(value) || value < min || value > max) {
    throw new Malformed('expected an integer in the allowed range');
  }
  return value;
}

export function readBoolean(value: unknown): boolean {
  if (typeof value !== 'boolean') throw new Malformed('expected a boolean');
  return value;
}

/** Validates a string of at most `max` characters. */
export function text(value: unknown, max: number): string {
  if (typeof value !== 'string' || value.length > max)
    throw new Malformed('expected a string within the length limit');
  return value;
}

function matching(value: unknown, pattern: RegExp, what: string): string {
  // Check the length first, so that the pattern never runs on oversized input.
  if (
    typeof value !== 'string' ||
    value.length > leaseLimits.nameCharsMax ||
    !pattern.test(value)
  ) {
    throw new Malformed(`invalid ${what}`);
  }
  return value;
}

export const counter = (value: unknown) => integer(value, 0, leaseLimits.counterMax);
export const generation = (value: unknown) => integer(value, 0, chainLimits.numberMax);
export const number = (value: unknown) => integer(value, noLink, chainLimits.numberMax);
export const hostId = (value: unknown) => matching(value, hostPattern, 'host') as HostId;
export const sessionId = (value: unknown) => matching(value, sessionPattern, 'session');
export const hash = (value: unknown) => matching(value, hashPattern, 'hash');
export const leaseName = (value: unknown): LeaseName => matching(value, namePattern, 'lease');
export const envName = (value: unknown) => matching(value, envPattern, 'environment');

export function owner(value: unknown): Owner {
  const { host, session } = fields(value);
  return { host: hostId(host), session: sessionId(session) };
}

export function ballot(value: unknown): Ballot {
  const all = fields(value);
  return { counter: counter(all['counter']), ...owner(all) };
}

export function floor(value: unknown): LeaseFloor {
  const { name, epoch, owner: of } = fields(value);
  return { name: leaseName(name), epoch: counter(epoch), owner: owner(of) };
}

export const floorList = (value: unknown) => list(value, chainLimits.floorsMax, floor);

export function copySet(value: unknown): CopySet {
  const all = fields(value);
  return {
    epoch: counter(all['epoch']),
    counter: counter(all['counter']),
    generation: generation(all['generation']),
    hosts: list(all['hosts'], copySetLimits.hostsMax, hostId),
    isFinal: readBoolean(all['isFinal']),
  };
}

export function copySetList(value: unknown): NamedCopySet[] {
  return list(value, copySetLimits.setsMax, (item) => ({
    name: leaseName(fields(item)['name']),
    ...copySet(item),
  }));
}

export function voterConfig(value: unknown): VoterConfig {
  const all = fields(value);
  return {
    env: envName(all['env']),
    n: integer(all['n'], 0, chainLimits.numberMax),
    prevHash: all['prevHash'] === '' ? '' : hash(all['prevHash']),
    generation: generation(all['generation']),
    voters: list(all['voters'], leaseLimits.votersMax, hostId),
    ttlMsMax: integer(all['ttlMsMax'], chainLimits.ttlMsMin, chainLimits.ttlMsMax),
    floors: floorList(all['floors']),
    floorRest: counter(all['floorRest']),
    ...(all['copies'] !== undefined && { copies: copySetList(all['copies']) }),
  };
}

export function chosenConfig(value: unknown): ChosenConfig {
  const { config, electorate, votes } = fields(value);
  return {
    config: voterConfig(config),
    electorate: list(electorate, leaseLimits.votersMax, hostId),
    votes: list(votes, leaseLimits.votersMax, hostId),
  };
}

export function acceptedConfig(value: unknown): { ballot: Ballot; config: VoterConfig } {
  const { ballot: by, config } = fields(value);
  return { ballot: ballot(by), config: voterConfig(config) };
}

function slot(value: unknown): Slot {
  const all = fields(value);
  return {
    generation: generation(all['generation']),
    n: number(all['n']),
    promised: nullOr(all['promised'], ballot),
    accepted: nullOr(all['accepted'], acceptedConfig),
  };
}

export function linkMark(value: unknown): LinkMark {
  const all = fields(value);
  return {
    env: envName(all['env']),
    generation: generation(all['generation']),
    n: integer(all['n'], 0, chainLimits.numberMax),
    ttlMsMax: integer(all['ttlMsMax'], chainLimits.ttlMsMin, chainLimits.ttlMsMax),
  };
}

/**
 * Parses the stored state of this voter's votes on voter changes. Returns null if it is unreadable, which means that
 * the voter no longer knows what it promised.
 */
export function readChainState(value: unknown): ChainState | null {
  return unlessMalformed(() => {
    const all = fields(value);
    const before = nullOr(all['before'], fields);
    return {
      v: integer(all['v'], 1, 1) as 1,
      slot: nullOr(all['slot'], slot),
      force: nullOr(all['force'], slot),
      ...(all['parts'] !== undefined && {
        parts: list(all['parts'], forcedGenerationsMax, generation),
      }),
      before: before && {
        generation: generation(before['generation']),
        n: number(before['n']),
        ttlMsMax: integer(before['ttlMsMax'], chainLimits.ttlMsMin, chainLimits.ttlMsMax),
      },
    };
  });
}
