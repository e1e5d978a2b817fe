/** Builds the status report for one lease: who holds it as far as this host knows, and why this host does not. */
import type { Gate } from './holder/gate.ts';
import type { LeaseDesired, LeaseMoving, LeaseState, LeaseStatus } from './guard-api.ts';
import type { History } from './history.ts';
import type { Epoch, Instant, LeaseName, Owner } from './model.ts';

/**
 * Another host's announcement that it holds a lease is ignored this long after the announced expiry. A host that still
 * held the lease would have sent a new one by then.
 */
const hintMsMax = 10_000;

/**
 * Another host's report about a lease. Such reports only affect when this host tries to acquire the lease; they never
 * allow a workload to start.
 */
export interface Hint {
  readonly owner: Owner;
  readonly epoch: Epoch;
  readonly state: 'active' | 'parked' | 'released';
  /** The time at which the reported lease expires, on this host's clock. */
  readonly untilMs: number;
}

/** The holder of a lease as recorded by this host in its role as a voter. */
export interface LocalGrant {
  readonly owner: Owner;
  readonly epoch: Epoch;
  readonly remainMs: number;
  readonly state: 'active' | 'parked';
}

export interface StatusView {
  readonly name: LeaseName;
  readonly desired: LeaseDesired | null;
  readonly isHolding: boolean;
  readonly isParked: boolean;
  /** Whether the workload is being stopped, or was stopped, for a handover. */
  readonly isStopping: boolean;
  readonly moving: LeaseMoving | null;
  readonly isAcquiring: boolean;
  readonly whyNotHere: string;
  readonly whyCode?: string;
  /** This host, with the session in which it last held the lease. */
  readonly owner: Owner;
  readonly epoch: Epoch;
  /** The time at which this host's lease expires, or null if it is not held. */
  readonly untilMs: number | null;
  readonly gate: Gate;
  readonly hint: Hint | null;
  readonly seen: LocalGrant | null;
  readonly history: History;
  readonly now: Instant;
  /** The wall-clock time that corresponds to `now`. */
  readonly wallMs: number;
}

export function leaseStatus(view: StatusView): LeaseStatus {
  const { desired, now } = view;
  const isOurs = view.isHolding || view.isParked;
  const { gate } = view;
  // A workload that keeps running without its lease reports its old epoch, even if another host has a newer one.
  const runsOn = gate.onLoss === 'keep' && gate.state === 'open' && gate.epoch > 0;
  const knownEpoch = runsOn ? gate.epoch : Math.max(view.hint?.epoch ?? 0, view.seen?.epoch ?? 0);
  return {
    name: view.name,
    title: desired?.title ?? view.name,
    state: stateOf(view),
    epoch: isOurs ? view.epoch : knownEpoch,
    holder: holderOf(view),
    remainMs: view.untilMs === null ? null : Math.max(0, view.untilMs - now.authorityMs),
    gate: gateStatus(view.gate),
    profile: view.isHolding ? view.gate.profile.name : (desired?.profile ?? 'fast'),
    onLoss: desired?.onLoss ?? 'stop',
    candidates: desired?.candidates ?? [],
    mayAcquire: view.whyNotHere === '',
    why: isOurs ? '' : view.whyNotHere,
    ...(!isOurs && view.whyNotHere !== '' && { whyCode: view.whyCode }),
    moving: view.moving,
    history: view.history.list(now, view.wallMs),
  };
}

function stateOf(view: StatusView): LeaseState {
  const { gate } = view;
  if (view.isParked) return 'parked';
  if (view.isHolding) {
    if (view.isStopping) return 'handing-over';
    if (gate.isOpen) return 'active';
    return gate.epoch === view.epoch && !gate.isEmpty ? 'frozen' : 'opening';
  }
  if (view.isAcquiring) return 'acquiring';
  return view.whyNotHere === '' ? 'waiting' : 'idle';
}

function holderOf(view: StatusView): LeaseStatus['holder'] {
  const { owner, hint, now } = view;
  if (view.untilMs !== null)
    return { owner, state: 'active', remainMs: Math.max(0, view.untilMs - now.authorityMs) };
  if (view.isParked) return { owner, state: 'parked', remainMs: 0 };
  // This host's own voting record may be outdated if it was offline, so use it only if no other host has announced a
  // later epoch.
  if (view.seen && view.seen.epoch >= (hint?.epoch ?? 0)) {
    const { owner: by, state, remainMs } = view.seen;
    return { owner: by, state, remainMs };
  }
  if (!hint || hint.state === 'released') return null;
  if (hint.state === 'active' && now.authorityMs > hint.untilMs + hintMsMax) return null;
  const remainMs = Math.max(0, hint.untilMs - now.authorityMs);
  return { owner: hint.owner, state: hint.state, remainMs };
}

function gateStatus(gate: Gate): LeaseStatus['gate'] {
  if (!gate.hasGate) return 'none';
  switch (gate.state) {
    case 'open':
      return 'open';
    case 'failed':
      return 'failed';
    case 'clearing':
    case 'unknown':
      return 'clearing';
    case 'opening':
    case 'freezing':
    case 'closed':
      return 'closed';
  }
}
