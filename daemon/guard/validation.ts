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

/** The check of each field, which throws `Malformed`. */
type FieldChecks = Readonly<Record<string, (value: unknown) => unknown>>;

const anyText = (value: unknown): string => text(value, textCharsMax);
const word = (value: unknown): string => text(value, 64);
const texts = (value: unknown) => list(value, leaseLimits.leasesMax, anyText);
/** Validates a list of hosts, which may be as long as the list of peers. */
const hostList = (value: unknown) => list(value, peersMax, hostId);

const desiredFields: FieldChecks = {
  self: hostId,
  env: envName,
  clusterId: anyText,
  cluster8: (value) => hex(value, 8),
  peers: (value) => list(value, peersMax, checkPeer),
  leases: (value) => listOf(value).forEach(checkLease),
  chosen: (value) => nullOr(value, chosenConfig),
  votersWanted: (value) => nullOr(value, hostList),
  failingProbes: texts,
  timeoutFactor: (value) => integer(value ?? 1, 1, timeoutFactorMax),
  isFounder: readBoolean,
  isFrozen: readBoolean,
  isWitness: readBoolean,
};

const leaseFields: FieldChecks = {
  title: anyText,
  why: anyText,
  wish: (value) => anyText(value ?? ''),
  profile: checkProfile,
  // Accept unknown words, which may come from a newer release. They have no effect here.
  onLoss: word,
  fence: word,
  onDaemonDown: word,
  candidates: hostList,
  forceable: (value) => hostList(value ?? []),
  traffic: texts,
  fenceCommand: texts,
  lockDelayMs: duration,
  stopGraceMs: (value) => duration(value ?? 0),
  copyLagMsMax: (value) => duration(value ?? 0),
  mayAcquire: readBoolean,
  isFrozen: readBoolean,
};

/** The fields that identify the guard's request in the daemon's response. */
const request: FieldChecks = { name: anyText, id: anyText };

const commandFields: Readonly<Record<GuardCommand['kind'], FieldChecks>> = {
  switch: { name: anyText, reason: anyText, to: (value) => nullOr(value, hostId) },
  release: { name: anyText, reason: anyText },
  pause: { name: anyText },
  resume: { name: anyText },
  acquire: { lease: checkLease, waitMs: duration, epochMin: (value = 0) => counter(value) },
  park: { name: (value) => nullOr(value, anyText) },
  unpark: { name: (value) => nullOr(value, anyText) },
  'force-active': { name: anyText, of: (value) => nullOr(value ?? null, hostId) },
  'force-voters': { voters: hostList, assertDead: hostList },
  prepared: { ...request, isReady: readBoolean, why: anyText },
  stopped: {
    ...request,
    isStopped: readBoolean,
    why: anyText,
    copies: (value) => hostList(value ?? []),
  },
  'confirm-copies': {
    name: anyText,
    epoch: counter,
    copies: (value) => list(value, peersMax, checkConfirmedCopy),
  },
  settled: { ...request, isSettled: readBoolean, why: anyText },
  'start-failed': { name: anyText, epoch: counter, why: anyText },
  'daemon-stopping': {},
  exit: { isForced: readBoolean },
};

/** Validates a desired state. Returns the problem, or null if it is valid. */
export function validateDesired(desired: unknown): string | null {
  return validationError(() => {
    const all = fields(desired);
    if (all['v'] !== 1) throw new Malformed(`unsupported version ${String(all['v'])}`);
    checkFields(all, desiredFields);
  });
}

/** Validates a command. Returns the problem, or null if it is valid. */
export function validateCommand(command: unknown): string | null {
  return validationError(() => {
    const all = fields(command);
    const kind = typeof all['kind'] === 'string' ? all['kind'] : '';
    if (!Object.hasOwn(commandFields, kind)) throw new Malformed(`unknown command ${kind}`);
    at(kind, () => checkFields(all, commandFields[kind as GuardCommand['kind']]));
  });
}

function checkFields(all: Fields, checks: FieldChecks): void {
  for (const [field, check] of Object.entries(checks)) at(field, () => check(all[field]));
}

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
  list(peer['addresses'], addressesMax, anyText);
}

function checkLease(value: unknown): void {
  const lease = fields(value);
  const name = text(lease['name'], textCharsMax);
  at(name, () => {
    const { gate } = lease;
    if (gate !== null && !isGateName(gate))
      throw new Malformed(`${JSON.stringify(gate)} is not a valid name for a lease's cgroup`);
    checkFields(lease, leaseFields);
  });
}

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
