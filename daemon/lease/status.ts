/** Builds the status report for one lease: who holds it as far as this host knows, and why this host does not. */
import type { Gate } from './holder/gate.ts';
import type { LeaseState, LeaseStatus } from './guard-api.ts';
import type { Epoch, Instant, Owner } from './model.ts';
import type { Lease } from './holder/lease.ts';

/**
 * Another host's announcement that it holds a lease is ignored this long after the announced expiry. A host that still
 * held the lease would have sent a new one by then.
 */
const hintMsMax = 10_000;

/** The holder of a lease as recorded by this host in its role as a voter. */
export interface LocalGrant {
  readonly owner: Owner;
  readonly epoch: Epoch;
  readonly remainMs: number;
  readonly state: 'active' | 'parked';
}

/** `seen` is what this host knows about the lease from voting on it. `wallMs` is the wall-clock time at `now`. */
export function leaseStatus(
  lease: Lease,
  seen: LocalGrant | null,
  now: Instant,
  wallMs: number,
): LeaseStatus {
  const { desired, gate } = lease;
  const whyNotHere = lease.whyNotHere();
  const isOurs = lease.isHolding || lease.isParked;
  // A workload that keeps running without its lease reports its old epoch, even if another host has a newer one.
  const runsOn = gate.onLoss === 'keep' && gate.state === 'open' && gate.epoch > 0;
  const knownEpoch = runsOn ? gate.epoch : Math.max(lease.hints.last?.epoch ?? 0, seen?.epoch ?? 0);
  return {
    name: lease.name,
    title: desired?.title ?? lease.name,
    state: stateOf(lease),
    epoch: isOurs ? lease.epoch : knownEpoch,
    holder: holderOf(lease, seen, now),
    remainMs: lease.isHolding ? remainMsOf(lease, now) : null,
    gate: gateStatus(gate),
    profile: lease.isHolding ? gate.profile.name : (desired?.profile ?? 'fast'),
    onLoss: desired?.onLoss ?? 'stop',
    candidates: desired?.candidates ?? [],
    mayAcquire: whyNotHere === '',
    why: isOurs ? '' : whyNotHere,
    ...(!isOurs && whyNotHere !== '' && { whyCode: lease.eligibility.whyCode() }),
    moving: lease.handovers.source.moving,
    history: lease.history.list(now, wallMs),
  };
}

function stateOf(lease: Lease): LeaseState {
  const { gate } = lease;
  if (lease.isParked) return 'parked';
  if (lease.isHolding) {
    if (lease.handovers.source.isStopping) return 'handing-over';
    if (gate.isOpen) return 'active';
    return gate.epoch === lease.epoch && !gate.isEmpty ? 'frozen' : 'opening';
  }
  if (lease.proposer.purpose === 'acquire') return 'acquiring';
  return lease.whyNotHere() === '' ? 'waiting' : 'idle';
}

function holderOf(lease: Lease, seen: LocalGrant | null, now: Instant): LeaseStatus['holder'] {
  const owner = { host: lease.self, session: lease.heldBySession };
  const hint = lease.hints.last;
  if (lease.isHolding) return { owner, state: 'active', remainMs: remainMsOf(lease, now) };
  if (lease.isParked) return { owner, state: 'parked', remainMs: 0 };
  // This host's own voting record may be outdated if it was offline, so use it only if no other host has announced a
  // later epoch.
  if (seen && seen.epoch >= (hint?.epoch ?? 0)) {
    const { owner: by, state, remainMs } = seen;
    return { owner: by, state, remainMs };
  }
  if (!hint || hint.state === 'released') return null;
  if (hint.state === 'active' && now.authorityMs > hint.untilMs + hintMsMax) return null;
  const remainMs = Math.max(0, hint.untilMs - now.authorityMs);
  return { owner: hint.owner, state: hint.state, remainMs };
}

function remainMsOf({ proposer }: Lease, now: Instant): number {
  return Math.max(0, proposer.tenure.untilMs - now.authorityMs);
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
