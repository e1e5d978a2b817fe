/**
 * Hosts that may hold a lease, best first: a pure function of what is committed and of a snapshot of the moment, so that every
 * host that has heard the same says the same. It decides nothing exclusive: the votes do. It decides who is asked
 * first, whom acceptors refuse, and where containers are made ready beforehand.
 *
 * Order: hosts that fit and answer; those without room for the reservation; those that do not answer; the holder that has
 * to leave. Within each by policy, then the only voter of two hosts, then by rendezvous hash, then by id: a total order.
 * Taking a host away changes the order of no other two, unless it was the last holder, which `sticky` and `location` ask.
 *
 * The last holder is never dropped while somebody else could take over: a host that is left out here is refused its
 * renewals, and work that is to move must move in order and not by being fenced.
 */
import { compareText } from '../../crdt/codec.ts';
import type { HostId } from '../../crdt/ids.ts';
import type { Service, Storage } from '../../crdt/objects.ts';
import type { PlanHost, PlanInputs } from '../../crdt/plan.ts';
import type { LeaseName } from '../lease/model.ts';
import { quietDynamics } from './candidate-dynamics.ts';
import type { CandidateDynamics } from './candidate-dynamics.ts';
import { compareRanked, rankOf } from './candidate-rank.ts';
import type { Ranked } from './candidate-rank.ts';
import { LeaseView } from './lease-view.ts';
import { isPlannedToBegin, leaseNameOf, leaseNameOfService, leaseSubjects } from './leases.ts';
import type { LeaseSubject } from './leases.ts';

export interface Candidates {
  /** Best first. */
  readonly hosts: readonly HostId[];
  /** Why all others may not, by name. */
  readonly passedOver: readonly PassedOver[];
  /** The last host of the list, when it is there only until another has taken over; null: nobody has to leave. */
  readonly leaving: Leaving | null;
}

export interface PassedOver {
  readonly host: HostId;
  readonly name: string;
  /** Completes 'h1 ...': 'is drained'. */
  readonly reason: string;
}

export interface Leaving extends PassedOver {
  /** By what is committed (its role was taken), so that it may not stay even when nobody else answers; else a drain. */
  readonly isLasting: boolean;
}

/** Candidates for the lease of a service or storage. There are none when it is held by no lease. */
export function candidatesOf(
  subject: Service | Storage,
  inputs: PlanInputs,
  dynamic: CandidateDynamics,
): Candidates {
  const lease = leaseNameOfObject(subject, inputs);
  const found = lease === null ? undefined : leaseSubjects(inputs).get(lease);
  if (found === undefined) return { hosts: [], passedOver: [], leaving: null };
  return candidatesFor(found, inputs, dynamic);
}

/** The same for a lease. */
export function candidatesFor(
  subject: LeaseSubject,
  inputs: PlanInputs,
  dynamic: CandidateDynamics,
): Candidates {
  const view = new LeaseView(subject, inputs, dynamic);
  const later = laterView(subject, inputs, dynamic);
  const fit: Ranked[] = [];
  const passedOver: PassedOver[] = [];
  let leaver: Leaving | null = null;
  const awaited: PlanHost[] = [];
  for (const host of inputs.hosts) {
    // A host without a copy of the storage counts, too: it can only get one while the last holder has the original.
    if (later.refusal(host) === null) awaited.push(host);
    const refusal = view.refusal(host);
    if (refusal === null) {
      fit.push(rankOf(view, host));
      continue;
    }
    const one = { host: host.id, name: host.name, reason: refusal.reason };
    if (host.id === dynamic.lastHolder) leaver = { ...one, isLasting: refusal.isLasting };
    passedOver.push(one);
  }
  const hosts = fit.toSorted(compareRanked).map(({ id }) => id);
  // The holder stays listed until another host can take over, unless it may not have the lease at all and no other host
  // answers.
  const isAwaited =
    awaited.some(({ isAlive }) => isAlive) || (awaited.length > 0 && fit.length === 0);
  const leaving = leaver?.isLasting === true && !isAwaited ? null : leaver;
  return {
    hosts: leaving === null ? hosts : [...hosts, leaving.host],
    passedOver: passedOver
      .filter(({ host }) => host !== leaving?.host)
      .toSorted((a, b) => compareText(a.name, b.name) || compareText(a.host, b.host)),
    leaving,
  };
}

/** The lease as hosts would be judged once copies of its storage have been made, if there are to be any. */
function laterView(
  subject: LeaseSubject,
  inputs: PlanInputs,
  dynamic: CandidateDynamics,
): LeaseView {
  const files = dynamic.files?.isPassing === false ? dynamic.files : null;
  return new LeaseView(subject, inputs, { ...dynamic, files });
}

/** Is this host among the candidates? Without ranking all others. */
export function mayHold(
  subject: LeaseSubject,
  inputs: PlanInputs,
  dynamic: CandidateDynamics,
  host: HostId,
): boolean {
  const view = new LeaseView(subject, inputs, dynamic);
  const found = view.hostOf(host);
  if (found === null) return false;
  const refusal = view.refusal(found);
  if (refusal === null) return true;
  if (host !== dynamic.lastHolder) return false;
  if (!refusal.isLasting) return true;
  const awaited = [...fitHosts(laterView(subject, inputs, dynamic), inputs)];
  if (awaited.some(({ isAlive }) => isAlive)) return true;
  return awaited.length > 0 && fitHosts(view, inputs).next().done === true;
}

/**
 * Might this host hold the lease if it were not drained? Then it keeps its copy of the storage up to date. A port that another
 * service has there does not count either: that may end, and the host has to say that it has no files before work can begin
 * there.
 */
export function mightHold(subject: LeaseSubject, inputs: PlanInputs, host: HostId): boolean {
  const view = new LeaseView(subject, inputs, quietDynamics);
  const found = view.hostOf(host);
  if (found === null) return false;
  return isPlannedToBegin(subject, inputs)
    ? view.isAble(found)
    : view.refusal({ ...found, isDrained: false }) === null;
}

/** May work under the lease stay on this host? */
export function mayStay(subject: LeaseSubject, inputs: PlanInputs, host: HostId): boolean {
  const view = new LeaseView(subject, inputs, { ...quietDynamics, lastHolder: host });
  const found = view.hostOf(host);
  return found !== null && view.refusal(found) === null;
}

/** Hosts that may take the lease, in no order, without the one that has to leave; at most `max`. */
export function fitCandidates(
  subject: LeaseSubject,
  inputs: PlanInputs,
  dynamic: CandidateDynamics,
  max: number,
): readonly HostId[] {
  const view = new LeaseView(subject, inputs, dynamic);
  const found: HostId[] = [];
  for (const { id } of fitHosts(view, inputs)) if (found.push(id) >= max) break;
  return found;
}

function* fitHosts(view: LeaseView, inputs: PlanInputs): Generator<PlanHost> {
  for (const host of inputs.hosts) if (view.refusal(host) === null) yield host;
}

function leaseNameOfObject(subject: Service | Storage, inputs: PlanInputs): LeaseName | null {
  if (!('driver' in subject)) return leaseNameOfService(subject.id, inputs);
  return subject.isExclusive ? leaseNameOf(inputs.env, { kind: 'storage', id: subject.id }) : null;
}
