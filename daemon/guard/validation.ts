/**
 * Validates every field of a desired state or command from a client or from disk. Only root can write these, but the
 * daemon may have a bug, and a saved desired state that crashes the guard would do so at every start.
 */
import {
  chosenConfig,
  counter,
  envName,
  fields,
  hostId,
  integer,
  list,
  listOf,
  Malformed,
  nullOr,
  readBoolean,
  text,
  type Fields,
} from '../lease/wire/fields.ts';
import type { GuardCommand, GuardDesired } from '../lease/guard-api.ts';
import { leaseLimits } from '../lease/model.ts';
import { profiles } from '../lease/profiles.ts';
import { isGateName } from './lease-table.ts';

/** Maximum length of any user-supplied string. */
const textCharsMax = 64 << 10;
const addressesMax = 1_024;
const peersMax = 4_096;
/** Higher than the daemon's own limit, which a later release may raise. */
const timeoutFactorMax = 100;
/** An upper bound for durations, longer than any realistic wait. */
const durationMsMax = 1e12;

/** Validates a desired state. Returns the problem, or null if it is valid. */
export function validateDesired(desired: unknown): string | null {
  return validationError(() => {
    const all = fields(desired);
    if (all['v'] !== 1) throw new Malformed(`unsupported version ${String(all['v'])}`);
    at('self', () => hostId(all['self']));
    at('env', () => envName(all['env']));
    at('clusterId', () => text(all['clusterId'], textCharsMax));
    at('cluster8', () => hex(all['cluster8'], 8));
    at('peers', () => list(all['peers'], peersMax, checkPeer));
    at('leases', () => listOf(all['leases']).forEach(checkLease));
    at('chosen', () => nullOr(all['chosen'], chosenConfig));
    at('votersWanted', () => nullOr(all['votersWanted'], hostList));
    at('failingProbes', () => texts(all['failingProbes']));
    at('timeoutFactor', () => integer(all['timeoutFactor'] ?? 1, 1, timeoutFactorMax));
    for (const flag of ['isFounder', 'isFrozen', 'isWitness'])
      at(flag, () => readBoolean(all[flag]));
  });
}

/** Validates a command. Returns the problem, or null if it is valid. */
export function validateCommand(command: unknown): string | null {
  return validationError(() => {
    const all = fields(command);
    const kind = typeof all['kind'] === 'string' ? all['kind'] : '';
    if (!Object.hasOwn(commandFields, kind)) throw new Malformed(`unknown command ${kind}`);
    const check = commandFields[kind as GuardCommand['kind']];
    at(kind, () => check(all));
  });
}

function checkName({ name }: Fields): void {
  at('name', () => text(name, textCharsMax));
}

function checkReason(all: Fields): void {
  checkName(all);
  at('reason', () => text(all['reason'], textCharsMax));
}

/**
 * Creates a validator for the daemon's answer to a request from the guard process. The answer has a lease name, the
 * request's id, a reason and a boolean field whose name is given by `flag`.
 */
const checkAnswer =
  (flag: string) =>
  (all: Fields): void => {
    checkName(all);
    at('id', () => text(all['id'], textCharsMax));
    at(flag, () => readBoolean(all[flag]));
    at('why', () => text(all['why'], textCharsMax));
  };

function checkNameOrAll({ name }: Fields): void {
  at('name', () => nullOr(name, (value) => text(value, textCharsMax)));
}

const commandFields: Readonly<Record<GuardCommand['kind'], (all: Fields) => void>> = {
  switch: (all) => {
    checkReason(all);
    at('to', () => nullOr(all['to'], hostId));
  },
  release: checkReason,
  pause: checkName,
  resume: checkName,
  acquire: (all) => {
    at('lease', () => checkLease(all['lease']));
    at('waitMs', () => duration(all['waitMs']));
    if (all['epochMin'] !== undefined) at('epochMin', () => counter(all['epochMin']));
  },
  park: checkNameOrAll,
  unpark: checkNameOrAll,
  'force-active': (all) => {
    checkName(all);
    at('of', () => nullOr(all['of'] ?? null, hostId));
  },
  'force-voters': (all) => {
    at('voters', () => hostList(all['voters']));
    at('assertDead', () => hostList(all['assertDead']));
  },
  prepared: checkAnswer('isReady'),
  stopped: (all) => {
    checkAnswer('isStopped')(all);
    at('copies', () => hostList(all['copies'] ?? []));
  },
  'confirm-copies': (all) => {
    checkName(all);
    at('epoch', () => counter(all['epoch']));
    at('copies', () => list(all['copies'], peersMax, checkConfirmedCopy));
  },
  settled: checkAnswer('isSettled'),
  'start-failed': (all) => {
    checkName(all);
    at('epoch', () => counter(all['epoch']));
    at('why', () => text(all['why'], textCharsMax));
  },
  'daemon-stopping': () => undefined,
  exit: (all) => at('isForced', () => readBoolean(all['isForced'])),
};

function checkConfirmedCopy(value: unknown): void {
  const copy = fields(value);
  hostId(copy['host']);
  duration(copy['ageMs']);
}

function checkPeer(value: unknown): void {
  const peer = fields(value);
  hostId(peer['host']);
  text(peer['name'], textCharsMax);
  hex(peer['node'], 64);
  list(peer['addresses'], addressesMax, (address) => text(address, textCharsMax));
}

function checkLease(value: unknown): void {
  const lease = fields(value);
  const name = text(lease['name'], textCharsMax);
  at(name, () => {
    const { gate } = lease;
    if (gate !== null && !isGateName(gate))
      throw new Malformed(`${JSON.stringify(gate)} is not a valid name for a lease's cgroup`);
    at('title', () => text(lease['title'], textCharsMax));
    at('why', () => text(lease['why'], textCharsMax));
    at('wish', () => text(lease['wish'] ?? '', textCharsMax));
    at('profile', () => checkProfile(lease['profile']));
    // Accept unknown values, which may come from a newer release. They have no effect here.
    for (const word of ['onLoss', 'fence', 'onDaemonDown']) at(word, () => text(lease[word], 64));
    at('candidates', () => hostList(lease['candidates']));
    at('forceable', () => hostList(lease['forceable'] ?? []));
    at('traffic', () => texts(lease['traffic']));
    at('fenceCommand', () => texts(lease['fenceCommand']));
    at('lockDelayMs', () => duration(lease['lockDelayMs']));
    at('stopGraceMs', () => duration(lease['stopGraceMs'] ?? 0));
    at('copyLagMsMax', () => duration(lease['copyLagMsMax'] ?? 0));
    for (const flag of ['mayAcquire', 'isFrozen']) at(flag, () => readBoolean(lease[flag]));
  });
}

/** Validates a list of hosts, which may be as long as the list of peers. */
const hostList = (value: unknown) => list(value, peersMax, hostId);
const texts = (value: unknown) =>
  list(value, leaseLimits.leasesMax, (item) => text(item, textCharsMax));

function duration(value: unknown): number {
  if (typeof value !== 'number' || !(value >= 0 && value <= durationMsMax))
    throw new Malformed('expected a duration');
  return value;
}

function hex(value: unknown, digits: number): void {
  if (typeof value !== 'string' || value.length !== digits || !/^[0-9a-f]*$/.test(value))
    throw new Malformed(`expected ${digits} hex digits`);
}

function checkProfile(value: unknown): void {
  if (typeof value !== 'string' || !Object.hasOwn(profiles, value))
    throw new Malformed(`expected one of ${Object.keys(profiles).join(', ')}`);
}

/** Runs a validator and prefixes any error message with the field name. */
function at<T>(place: string, read: () => T): T {
  try {
    return read();
  } catch (error) {
    if (error instanceof Malformed) throw new Malformed(`${place}: ${error.message}`);
    throw error;
  }
}

function validationError(check: () => void): string | null {
  try {
    check();
    return null;
  } catch (error) {
    if (error instanceof Malformed) return error.message;
    throw error;
  }
}

export function isLineId(value: unknown): boolean {
  return validationError(() => integer(value, 0, Number.MAX_SAFE_INTEGER)) === null;
}

/**
 * Replaces unknown timing profiles in an unvalidated desired state. `before` is the currently active desired state.
 * They can appear after an upgrade, because the guard keeps running its old version until an operator restarts it. This
 * host does not acquire a lease with an unknown profile, but still votes on it and keeps it if it already holds it.
 */
export function withKnownProfiles(desired: unknown, before: GuardDesired | null): unknown {
  const leases = (desired as { readonly leases?: unknown } | null | undefined)?.leases;
  if (!Array.isArray(leases) || !leases.some(hasNewProfile)) return desired;
  const previous = new Map(before?.leases.map(({ name, profile }) => [name, profile]));
  const known = leases.map((lease: unknown) => {
    if (!hasNewProfile(lease)) return lease;
    const { name, profile } = lease;
    return {
      ...lease,
      // This host will not acquire the lease anyway, so the shortest profile is a harmless default.
      profile: previous.get(String(name)) ?? 'fast',
      mayAcquire: false,
      isPreparing: false,
      why: `the guard process on this host runs an older version that does not support the ${profile} profile: restart the guard`,
    };
  });
  return { ...(desired as object), leases: known };
}

function hasNewProfile(
  lease: unknown,
): lease is { readonly name: unknown; readonly profile: string } {
  const profile = (lease as { readonly profile?: unknown } | null)?.profile;
  return (
    typeof profile === 'string' &&
    /^[a-z][a-z0-9-]{0,31}$/.test(profile) &&
    !Object.hasOwn(profiles, profile)
  );
}
