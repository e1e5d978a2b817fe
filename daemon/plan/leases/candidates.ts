/**
 * Lists the hosts that may hold a lease, best first. The list is a pure function of the committed plan and a snapshot
 * of runtime state, so hosts with the same information compute the same list. The list does not guarantee that there is
 * only one holder; voting does. It determines which host is asked first, which hosts the voters reject, and where
 * standby containers are prepared.
 *
 * The order is: eligible, reachable hosts; hosts without enough free capacity; unreachable hosts; and last the holder
 * that has to give up the lease. Within each group, hosts are sorted by placement policy, then by being the only voter
 * of a two-host cluster, then by rendezvous hash, then by ID. Removing a host does not reorder the others, unless it
 * was the last holder, on which the `sticky` and `location` policies depend.
 *
 * A holder that has to give up the lease stays on the list while another host could take over. Otherwise it could not
 * renew the lease, and its service would be stopped forcibly instead of being handed over cleanly.
 */
import { compareText } from '../../../crdt/codec.ts';
import type { HostId } from '../../../crdt/ids.ts';
import type { Service, Storage } from '../../../crdt/objects.ts';
import type { PlanHost, PlanInputs } from '../../../crdt/plan.ts';
import { emptyDynamics, type CandidateDynamics } from './leases.ts';
import { LeaseView } from './lease-view.ts';
import {
  plansInitialHost,
  leaseNameOf,
  leaseSubjects,
  type LeaseSubject,
  leaseSubjectOf,
} from './leases.ts';
import { pairWeight } from '../../../crdt/hash32.ts';
import { hasInventory } from '../placement/eligibility.ts';
import { reservedBy, usableMemory } from '../placement/capacity.ts';
import { mayHaveFiles } from '../../../crdt/replica-hosts.ts';

export interface Candidates {
  /** The candidate hosts, best first. */
  readonly hosts: readonly HostId[];
  /** The remaining hosts, sorted by name, each with the reason why it may not hold the lease. */
  readonly passedOver: readonly PassedOver[];
  /**
   * The current holder, if it has to give up the lease and is listed (last) only until another host takes over.
   * Otherwise null.
   */
  readonly leaving: Leaving | null;
}

export interface PassedOver {
  readonly host: HostId;
  readonly name: string;
  /** Why the host may not hold the lease, such as 'is drained'. Messages put the host name in front of it. */
  readonly reason: string;
}

export interface Leaving extends PassedOver {
  /**
   * True if the committed configuration excludes the host (for example, its role was removed), so it may not keep the
   * lease even when no other host is reachable. False for a drain.
   */
  readonly isLasting: boolean;
}

/** Returns the lease candidates for a service or storage. The list is empty if the object has no lease. */
export function candidatesOf(
  subject: Service | Storage,
  inputs: PlanInputs,
  dynamic: CandidateDynamics,
): Candidates {
  const found =
    'driver' in subject
      ? leaseSubjects(inputs).get(leaseNameOf(inputs.env, { kind: 'storage', id: subject.id }))
      : leaseSubjectOf(subject.id, inputs);
  if (!found) return { hosts: [], passedOver: [], leaving: null };
  return candidatesFor(found, inputs, dynamic);
}

/** With `asker`, `passedOver` omits the other hosts that have no copy, so that the time does not grow with the cluster. */
export function candidatesFor(
  subject: LeaseSubject,
  inputs: PlanInputs,
  dynamic: CandidateDynamics,
  asker?: HostId,
): Candidates {
  const view = new LeaseView(subject, inputs, dynamic);
  const later = laterView(subject, inputs, dynamic);
  const fit: Ranked[] = [];
  const passedOver: PassedOver[] = [];
  let leaver: Leaving | null = null;
  const awaited: PlanHost[] = [];
  const listed = inputs.replicaHosts?.[subject.id]?.hosts;
  const considered =
    asker === undefined || listed === undefined
      ? inputs.hosts
      : [...new Set([...listed, asker, dynamic.lastHolder ?? asker])].flatMap(
          (id) => view.hostOf(id) ?? [],
        );
  for (const host of considered) {
    // Count a host as a possible successor even if it has no replica of the storage yet. It can only get one if the
    // current holder stays the primary long enough to send it.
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
  // The holder stays listed until another host can take over, unless it is permanently ineligible and no other host is
  // reachable. Replicated storage also waits for unreachable hosts, whose replicas are out of date.
  const waitsForAll = fit.length === 0 || dynamic.files?.isPassing === true;
  const isAwaited = awaited.some(({ isAlive }) => isAlive || waitsForAll);
  const leaving = leaver?.isLasting === true && !isAwaited ? null : leaver;
  return {
    hosts: leaving === null ? hosts : [...hosts, leaving.host],
    passedOver: passedOver
      .filter(({ host }) => host !== leaving?.host)
      .toSorted((a, b) => compareText(a.name, b.name) || compareText(a.host, b.host)),
    leaving,
  };
}

/**
 * Returns the state used to choose a lease's candidate hosts as it will be once any pending replication of its storage
 * has finished.
 */
function laterView(
  subject: LeaseSubject,
  inputs: PlanInputs,
  dynamic: CandidateDynamics,
): LeaseView {
  const files = dynamic.files?.isPassing === false ? dynamic.files : null;
  return new LeaseView(subject, inputs, { ...dynamic, files });
}

/** Whether a host may hold a lease. Faster than computing the full ranking of candidate hosts. */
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
  const later = laterView(subject, inputs, dynamic);
  const awaited = inputs.hosts.filter((one) => later.refusal(one) === null);
  if (awaited.some(({ isAlive }) => isAlive || dynamic.files?.isPassing === true)) return true;
  return awaited.length > 0 && inputs.hosts.every((one) => view.refusal(one) !== null);
}

/**
 * Whether a host could hold a lease if it were not drained, in which case it keeps its replica of the storage up to
 * date. If the plan chooses the storage's initial host, port conflicts are also ignored, since they may be temporary.
 */
export function mightHold(subject: LeaseSubject, inputs: PlanInputs, host: HostId): boolean {
  if (!mayHaveFiles(inputs, subject.id, host)) return false;
  const view = new LeaseView(subject, inputs, { ...emptyDynamics, isCopyAssumed: true });
  const found = view.hostOf(host);
  if (found === null) return false;
  return plansInitialHost(subject, inputs)
    ? view.isAble(found)
    : view.refusal({ ...found, isDrained: false }) === null;
}

/** Whether the services that run under a lease may keep running on a host that holds it. */
export function mayStay(subject: LeaseSubject, inputs: PlanInputs, host: HostId): boolean {
  const view = new LeaseView(subject, inputs, { ...emptyDynamics, lastHolder: host });
  const found = view.hostOf(host);
  return found !== null && view.refusal(found) === null;
}

/** Returns up to `max` hosts that may acquire the lease, unordered and excluding a holder that has to give it up. */
export function eligibleCandidates(
  subject: LeaseSubject,
  inputs: PlanInputs,
  dynamic: CandidateDynamics,
  max: number,
): readonly HostId[] {
  const view = new LeaseView(subject, inputs, dynamic);
  const found: HostId[] = [];
  for (const host of inputs.hosts)
    if (view.refusal(host) === null && found.push(host.id) >= max) break;
  return found;
}

/** Returns the hosts that could initialize the storage of a new lease, and have the capacity for its services. */
export function hostsWithCapacity(subject: LeaseSubject, inputs: PlanInputs): readonly PlanHost[] {
  const view = new LeaseView(subject, inputs, { ...emptyDynamics, isCopyAssumed: true });
  return inputs.hosts.filter((host) => view.refusal(host) === null && hasRoom(view, host));
}

interface Ranked {
  readonly id: HostId;
  /** Sort keys, compared in order. Smaller values rank higher. */
  readonly keys: readonly number[];
}

/** A total order of candidate hosts, which does not depend on the order of the inputs. */
function compareRanked(a: Ranked, b: Ranked): number {
  for (const [index, key] of a.keys.entries()) {
    const other = b.keys[index] ?? 0;
    if (key !== other) return key < other ? -1 : 1;
  }
  return compareText(a.id, b.id);
}

/** Load is rounded to tenths so that small fluctuations do not change the ranking of hosts. */
const loadBuckets = 10;

function rankOf(view: LeaseView, host: PlanHost): Ranked {
  const group = host.isAlive ? (hasRoom(view, host) ? 0 : 1) : 2;
  const weight = pairWeight(view.hash, view.board.hashOf(host.id));
  const crowd = Number(view.isCrowded(host));
  const vote = Number(host.id !== view.soleVoter?.id);
  return { id: host.id, keys: [group, crowd, ...policyKeys(view, host), vote, -weight] };
}

function policyKeys(view: LeaseView, host: PlanHost): readonly number[] {
  const { policy, hosts = [], key = '' } = view.subject.placement;
  const { lastHolder, load } = view.dynamic;
  switch (policy) {
    case 'spread':
      return [];
    case 'pack':
      return [-bucket(share(view, host))];
    case 'load':
      return [bucket(share(view, host)), bucket(load.get(host.id) ?? 0)];
    case 'order':
    case 'pinned': {
      const place = hosts.indexOf(host.name);
      return [place === -1 ? hosts.length : place];
    }
    case 'score': {
      const score = scoreOf(host.meta[key]);
      return [score === null ? 1 : 0, -(score ?? 0)];
    }
    case 'sticky':
      return [host.id === lastHolder ? 0 : 1];
    case 'location': {
      const last = lastHolder === null ? null : view.hostOf(lastHolder);
      const value = last?.meta[key];
      return [value !== undefined && host.meta[key] === value ? 0 : 1];
    }
  }
}

function hasRoom(view: LeaseView, host: PlanHost): boolean {
  if (!hasInventory(host)) return true;
  const others = reservedByOthers(view, host);
  const { cpu, memoryBytes } = view.need;
  if (memoryBytes > 0 && others.memoryBytes + memoryBytes > usableMemory(host)) return false;
  return cpu === 0 || others.cpu + cpu <= host.cpu + 1e-9;
}

/**
 * Returns the share of a host's CPU or memory that is reserved, whichever is higher. The services that run under the
 * lease being placed are not counted.
 */
function share(view: LeaseView, host: PlanHost): number {
  const others = reservedByOthers(view, host);
  return Math.max(
    host.cpu > 0 ? others.cpu / host.cpu : 0,
    host.memoryBytes > 0 ? others.memoryBytes / host.memoryBytes : 0,
  );
}

function reservedByOthers(view: LeaseView, host: PlanHost): { cpu: number; memoryBytes: number } {
  const all = view.board.on(host.id);
  if (all === null) return { cpu: 0, memoryBytes: 0 };
  const own = view.subject.services.filter((service) => view.board.isOn(service.id, host.id));
  const { cpu, memoryBytes } = reservedBy(own);
  return { cpu: all.cpu - cpu, memoryBytes: all.memoryBytes - memoryBytes };
}

function bucket(share: number): number {
  return Math.min(loadBuckets, Math.max(0, Math.floor(share * loadBuckets + 1e-9)));
}

/** Parses a host metadata value as a number. Returns null if it is missing or not numeric. */
function scoreOf(text: string | undefined): number | null {
  if (text === undefined || text.trim() === '') return null;
  const score = Number(text);
  return Number.isFinite(score) ? score : null;
}
