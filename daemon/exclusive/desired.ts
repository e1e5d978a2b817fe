/**
 * Computes the desired state that the daemon sends to its guard process: the environment's leases, the hosts that could
 * hold each in order of preference, whether this host may acquire each, and the peers. It is a pure function, so
 * daemons with the same information compute the same order. A brief disagreement is safe, because a lease still needs a
 * majority of votes.
 */
import { stopDurationMs } from '../../crdt/containers/stop-order.ts';
import { stopGraceMsMax } from '../../crdt/durations.ts';
import { compareText } from '../../crdt/codec.ts';
import { hash32 } from '../../crdt/hash32.ts';
import type { ClusterId, HostId, ObjectId } from '../../crdt/ids.ts';
import type { EnvView, HostView } from '../../crdt/model.ts';
import type { PlanInputs } from '../../crdt/plan.ts';
import { copySetsLevel, firstLevel, knownLevel } from '../../crdt/levels.ts';
import { leaseDefaults } from '../../crdt/kinds/lease.ts';
import type { GuardDesired, GuardPeer, LeaseDesired } from '../lease/guard-api.ts';
import { leasePortDefault } from '../lease/guard-start.ts';
import { leaseLimits, type ChosenConfig, type LeaseName } from '../lease/model.ts';
import { eligibilityFromFacts, newestChosen, type HostLeaseFact } from './facts.ts';
import { filesNow, newestFirst, type FilesInput } from './files.ts';
import { candidatesFor, type Candidates } from '../plan/leases/candidates.ts';
import type { CandidateDynamics } from '../plan/leases/leases.ts';
import { gateOf, leaseSubjects, plannerLeaseOf } from '../plan/leases/leases.ts';
import type { Holder, LeaseSubject } from '../plan/leases/leases.ts';
import { replicaLagMsMax } from '../../plugins/storage-api.ts';
import { addressPort } from '../net/format-address.ts';
import type { Reason } from '../../crdt/reason.ts';
import { memoized } from '../../crdt/memoized.ts';

export interface LeaseDesiredInput extends FilesInput {
  readonly clusterId: ClusterId;
  readonly env: string;
  readonly self: HostId;
  /**
   * The inputs of the committed plan, updated with which hosts are alive now, or null if no plan has been committed
   * yet.
   */
  readonly inputs: PlanInputs | null;
  /**
   * The current configuration, including uncommitted changes, because an operator's freeze of a lease or host takes
   * effect without a commit.
   */
  readonly view: Pick<EnvView, 'services' | 'storage' | 'hosts' | 'isFrozen' | 'needs' | 'window'>;
  /** The members of the environment, including this host and excluding those that have left. */
  readonly hosts: readonly HostView[];
  /** The addresses that each host reports, with its advertised address first. */
  readonly addresses: ReadonlyMap<HostId, readonly string[]>;
  readonly leaseFacts: readonly HostLeaseFact[];
  /** The measured load of each host, from 0 to 1. */
  readonly load: ReadonlyMap<HostId, number>;
  readonly holders: ReadonlyMap<LeaseName, Holder>;
  /** The leases that this host holds in any state, according to its guard. */
  readonly ownHeld: ReadonlySet<LeaseName>;
  readonly ownChosen: ChosenConfig | null;
  /** True if this host founded the environment and the first voter configuration is not known to exist yet. */
  readonly isFounder: boolean;
  /**
   * The hosts that should be voters, or null to leave them unchanged. Used only if this host holds the planner lease,
   * whose holder manages the voters.
   */
  readonly votersWanted: readonly HostId[] | null;
  readonly engine: 'ok' | 'absent' | 'hung';
  /** The reason why this host's guard cannot fence workloads, or null if it can. */
  readonly gateFault: string | null;
  /** The leases whose workload failed to start on this host, with the reason. */
  readonly startFailures: ReadonlyMap<LeaseName, string>;
  /** The leases whose containers could not start immediately, with the reason, such as an image pull or an engine error. */
  readonly unready: ReadonlyMap<LeaseName, Reason>;
  /** Returns the members that have a copy of a replicated storage, however old. */
  hostsWithCopy?(storage: ObjectId): readonly HostId[];
  /** Returns why the lease's storage is unusable on this host, or null if it is usable. */
  storageProblem?(lease: LeaseName): string | null;
  /**
   * Whether this host could run the lease's workload if the containers that cannot be created were left out. `others`
   * lists the other hosts that could hold the lease.
   */
  isNearlyReady(lease: LeaseName, others: readonly HostId[]): boolean;
  readonly failingProbes: readonly string[];
  /** Why this host takes no new work for now; see `plan/withheld.ts`. */
  readonly withheld?: string | undefined;
  readonly isLeaving: boolean;
  /** Set if this host has no plan, although another online host has one. */
  readonly isMissingPlan?: boolean;
  /** The addresses of this host's containers, by service. */
  readonly containers: ReadonlyMap<string, readonly string[]>;
}

/**
 * A lease together with the hosts that could hold it, in order of preference. Also used to decide whether to move the
 * lease to a better host.
 */
export interface LeaseEvaluation {
  readonly subject: LeaseSubject;
  readonly candidates: Candidates;
  /** The state from which the candidates were chosen. */
  readonly dynamics?: CandidateDynamics;
}

export function evaluateLeases(input: LeaseDesiredInput): readonly LeaseEvaluation[] {
  const { inputs } = input;
  if (inputs === null) return [];
  return [...leaseSubjects(inputs).values()].slice(0, leaseLimits.leasesMax - 1).map((subject) => {
    const dynamics = dynamicsOf(subject, input);
    return { subject, dynamics, candidates: candidatesFor(subject, inputs, dynamics, input.self) };
  });
}

export function guardDesired(
  input: LeaseDesiredInput,
  outlooks: readonly LeaseEvaluation[] = evaluateLeases(input),
): GuardDesired {
  const { clusterId, env, self, view, votersWanted } = input;
  const reported = input.leaseFacts.map(({ fact }) => fact.chosen);
  return {
    v: 1,
    clusterId,
    cluster8: clusterId.slice(0, 8),
    env,
    self,
    peers: peersOf(input),
    leases: [
      plannerLease(input),
      ...outlooks.map((outlook) => leaseDesired(outlook, input)),
      ...removedLeases(outlooks, input),
    ],
    chosen: newestChosen(input.ownChosen, reported, env),
    isFounder: input.isFounder,
    votersWanted: input.ownHeld.has(plannerLeaseOf(env)) ? votersWanted : null,
    isFrozen: view.isFrozen || view.hosts.get(self)?.isFrozen === true,
    failingProbes: input.failingProbes,
    isWitness: input.hosts.find(({ id }) => id === self)?.meta['witness'] === 'true',
  };
}

function leaseDesired(outlook: LeaseEvaluation, input: LeaseDesiredInput): LeaseDesired {
  const { subject, candidates } = outlook;
  const { lease, title, settings } = subject;
  const { code, text: why = '' } = ineligibleReason(outlook, input) ?? {};
  const isPreparing =
    code === 'preparing' && ineligibleReason(outlook, { ...input, unready: new Map() }) === null;
  // A host that neither holds the lease nor could acquire it creates no containers for the lease, so it needs no cgroup
  // in which to freeze them.
  const forceable = forceableOf(outlook, input);
  const isInvolved =
    [...candidates.hosts, ...forceable].includes(input.self) || input.ownHeld.has(lease);
  return {
    name: lease,
    title,
    profile: settings.profile,
    onLoss: settings.onLoss,
    candidates: failoverOrder(outlook, input).slice(0, leaseLimits.candidatesMax),
    ...(forceable.length === 0 ? {} : { forceable }),
    mayAcquire: why === '',
    why,
    ...(code !== undefined && code !== 'preparing' && { whyCode: code }),
    ...(isPreparing && { isPreparing }),
    wish: wishOf(subject),
    isFrozen: isFrozenNow(subject, input),
    gate: isInvolved ? gateOf(input.clusterId.slice(0, 8), subject.id, input.self) : null,
    // If the workload is configured to keep running after its lease is lost, its traffic is not cut off either.
    traffic:
      isInvolved && settings.onLoss !== 'keep'
        ? subject.services
            .flatMap(({ name }) => input.containers.get(name) ?? [])
            .toSorted(compareText)
        : [],
    fence: settings.fence,
    fenceCommand: settings.fenceCommand,
    lockDelayMs: settings.lockDelayMs,
    stopGraceMs: stopDurationMs(subject.services),
    onDaemonDown: settings.onDaemonDown,
    ...(subject.storage?.driver === 'sync' && {
      isReplicated: true,
      ...copySetSettings(subject.storage, input),
    }),
  };
}

function copySetSettings(
  storage: { readonly intervalMs?: number | undefined },
  { view }: LeaseDesiredInput,
): Pick<LeaseDesired, 'copyLagMsMax'> {
  const hasSets = (view.needs ?? firstLevel) >= copySetsLevel;
  return hasSets ? { copyLagMsMax: replicaLagMsMax(storage) } : {};
}

/**
 * Orders the candidates for failover, with the newest data first. A graceful handover transfers all writes anyway, so
 * it goes to the host that the placement policy prefers.
 */
function failoverOrder(
  { subject, candidates: { hosts, leaving } }: LeaseEvaluation,
  input: LeaseDesiredInput,
): readonly HostId[] {
  if (input.inputs === null) return hosts;
  const others = hosts.filter((host) => host !== leaving?.host);
  const ordered = newestFirst(others, subject, input.inputs, input);
  return leaving === null ? ordered : [...ordered, leaving.host];
}

/**
 * Returns the hosts onto which an operator may force the lease, preferring stale data or a host that is being taken out
 * of service to an outage.
 */
function forceableOf(
  { subject, candidates, dynamics }: LeaseEvaluation,
  input: LeaseDesiredInput,
): readonly HostId[] {
  if (dynamics?.files == null || input.inputs === null) return [];
  const able = candidatesFor(subject, input.inputs, { ...dynamics, files: null }, input.self).hosts;
  const { storage } = subject;
  const withCopy = storage?.driver === 'sync' ? input.hostsWithCopy?.(storage.id) : [];
  return [...new Set([...(withCopy ?? []), ...able])]
    .filter((host) => !candidates.hosts.includes(host))
    .slice(0, leaseLimits.candidatesMax);
}

/**
 * Returns leases that are still held although their service or storage was removed. They must stay in the desired
 * state, or the voters would let them expire and the workload would be killed instead of stopped gracefully.
 */
function removedLeases(
  outlooks: readonly LeaseEvaluation[],
  input: LeaseDesiredInput,
): readonly LeaseDesired[] {
  const wanted = new Set(outlooks.map(({ subject }) => subject.lease));
  const members = new Map(input.hosts.map((host) => [host.id, host]));
  const held = new Map([...input.holders].map(([lease, { host }]) => [lease, host]));
  for (const lease of input.ownHeld) held.set(lease, input.self);
  return [...held].flatMap(([lease, host]) => {
    const object = objectOf(lease, input.env);
    const isGone = host !== input.self && members.get(host)?.liveness !== 'alive';
    if (object === null || wanted.has(lease) || isGone) return [];
    const gate = gateOf(input.clusterId.slice(0, 8), object, input.self);
    return {
      ...bareLease(lease, `${lease.split('/')[0] ?? ''} ${object}`),
      candidates: [host],
      why: 'its service or storage was removed',
      // Only the containers still know their grace periods.
      stopGraceMs: stopGraceMsMax,
      gate: host === input.self ? gate : null,
      // The removal can be undone, and only this host has the last writes.
      ...(lease.startsWith('storage/') && copySetSettings({}, input)),
    };
  });
}

/** Returns the id of the lease's service or storage, or null for a lease of another kind or environment. */
function objectOf(lease: LeaseName, env: string): ObjectId | null {
  const [kind = '', inEnv, object = ''] = lease.split('/');
  const isObject = ['service', 'storage'].includes(kind) && inEnv === env;
  return isObject && /^[0-9a-f]{16}$/.test(object) ? (object as ObjectId) : null;
}

/**
 * Builds the planner lease, whose holder plans automatically and manages the voters. It has no workload, so any member
 * may hold it, but it moves away from a host whose daemon is down.
 */
function plannerLease(input: LeaseDesiredInput): LeaseDesired {
  const { env, self, hosts, view, isLeaving } = input;
  const isDrained = hosts.find(({ id }) => id === self)?.isDrained === true;
  const isFrozen = view.hosts.get(self)?.isFrozen === true;
  const isOld = (view.needs ?? firstLevel) > knownLevel;
  // A new host accepts only a plan that lists it, and cannot derive that plan from none.
  const waiting = input.isMissingPlan === true ? 'it has not received the plan' : '';
  const passing = isDrained ? 'it is drained' : isFrozen ? 'it is frozen' : waiting;
  const why = isLeaving ? leavingReason : isOld ? 'it needs a newer version of Trellis' : passing;
  return {
    ...bareLease(plannerLeaseOf(env), `planner ${env}`),
    candidates: hosts
      .map(({ id }) => id)
      .toSorted((a, b) => hash32(a) - hash32(b) || compareText(a, b))
      .slice(0, leaseLimits.candidatesMax),
    mayAcquire: why === '',
    onDaemonDown: 'move',
    why: why === '' ? '' : `this host: ${why}`,
  };
}

const leavingReason = 'it is leaving the cluster';

export function bareLease(name: LeaseName, title: string): LeaseDesired {
  const { profile, onLoss, fence, fenceCommand, lockDelayMs, onDaemonDown } = leaseDefaults;
  return {
    name,
    title,
    profile,
    onLoss,
    candidates: [],
    mayAcquire: false,
    why: '',
    isFrozen: false,
    gate: null,
    traffic: [],
    fence,
    fenceCommand,
    lockDelayMs,
    onDaemonDown,
  };
}

/** Returns the reason why this host will not acquire the lease now, or null if it will. */
function ineligibleReason(
  { subject, candidates: { hosts, passedOver, leaving } }: LeaseEvaluation,
  input: LeaseDesiredInput,
): Reason | null {
  const { self, engine, gateFault, startFailures } = input;
  if (input.isLeaving) return { code: 'leaving', text: `this host: ${leavingReason}` };
  const passed = [...passedOver, ...(leaving === null ? [] : [leaving])];
  const reason = passed.find(({ host }) => host === self)?.reason;
  // A host with an unusable path is passed over because it reports no data, so name the cause.
  if (reason !== undefined)
    return {
      code: 'passed-over',
      text: input.storageProblem?.(subject.lease) ?? `this host ${reason}`,
    };
  if (!hosts.slice(0, leaseLimits.candidatesMax).includes(self))
    return { code: 'not-candidate', text: 'this host is no candidate' };
  const { services, storage } = subject;
  if (storage === null && services.every(({ isEnabled }) => !isEnabled))
    return { code: 'stopped', text: `${services.map(({ name }) => name).join(', ')} is stopped` };
  if (input.withheld !== undefined && !input.ownHeld.has(subject.lease))
    return { code: 'withheld', text: `this host ${input.withheld}` };
  if (gateFault !== null)
    return {
      code: 'gate-fault',
      text: `exclusive workloads cannot be fenced on this host: ${gateFault}`,
    };
  if (services.length > 0 && engine !== 'ok')
    return { code: 'engine', text: `the container engine is ${engine}` };
  const failure = startFailures.get(subject.lease);
  if (failure !== undefined && hasOtherEligibleHost(subject.lease, hosts, input))
    return { code: 'start-failed', text: `it did not start here: ${failure}` };
  const unready = input.ownHeld.has(subject.lease) ? undefined : input.unready.get(subject.lease);
  // One service whose container cannot be created must not prevent the rest of its project from running anywhere.
  const isEnough = (): boolean =>
    !hasOtherEligibleHost(subject.lease, hosts, input) &&
    input.isNearlyReady(
      subject.lease,
      hosts.filter((host) => host !== self),
    );
  if (unready !== undefined && !isEnough()) return unready;
  if (input.view.hosts.get(self)?.isFrozen === true)
    return { code: 'frozen', text: 'this host is frozen' };
  if (input.failingProbes.length === 0) return null;
  return {
    code: 'probes',
    text: `health probes are failing on this host: ${input.failingProbes.join(', ')}`,
  };
}

/**
 * Whether another host holds the lease or could acquire it. If not, this host tries to start the workload again even
 * though an earlier start failed here.
 */
function hasOtherEligibleHost(
  lease: LeaseName,
  candidates: readonly HostId[],
  input: LeaseDesiredInput,
): boolean {
  const isFit = eligibilityFromFacts(input);
  const holder = input.holders.get(lease)?.host;
  const isAlive = (id: HostId): boolean =>
    input.hosts.some((host) => host.id === id && host.liveness === 'alive');
  return candidates.some(
    (host) => host !== input.self && (isFit(host, lease) || (host === holder && isAlive(host))),
  );
}

/**
 * Whether an operator has frozen the lease in the current configuration. If its service or storage has been deleted,
 * the setting from the committed plan applies.
 */
function isFrozenNow(
  { storage, services, settings }: LeaseSubject,
  { view }: LeaseDesiredInput,
): boolean {
  const now = [
    ...(storage === null ? [] : [view.storage.get(storage.name)]),
    ...services.map(({ name }) => view.services.get(name)),
  ].filter((object) => object !== undefined);
  if (now.length === 0) return settings.isFrozen;
  return now.some((object) => object.lease?.isFrozen === true);
}

function dynamicsOf(subject: LeaseSubject, input: LeaseDesiredInput): CandidateDynamics {
  const lastHolder = input.ownHeld.has(subject.lease)
    ? input.self
    : (input.holders.get(subject.lease)?.host ?? null);
  return {
    files: input.inputs === null ? null : filesNow(subject, input.inputs, input, lastHolder),
    load: input.load,
    lastHolder,
    holders: input.holders,
    frozen: frozenHosts(input.view.hosts),
  };
}

const frozenHosts = memoized(
  (hosts: EnvView['hosts']): ReadonlySet<HostId> =>
    new Set([...hosts].flatMap(([host, { isFrozen }]) => (isFrozen === true ? host : []))),
);

const wishOf = memoized(({ services }: LeaseSubject) =>
  hash32(JSON.stringify(services)).toString(16),
);

function peersOf({ self, hosts, addresses, leaseFacts }: LeaseDesiredInput): GuardPeer[] {
  const ports = new Map(leaseFacts.map(({ host, fact }) => [host, fact.leasePort]));
  return hosts
    .filter(({ id }) => id !== self)
    .map(({ id, name, node }) => {
      // If the peer's guard process is down, assume that it will come back on the port it last reported, or on the
      // default port.
      const port = ports.get(id) || leasePortDefault;
      const withPort = (addresses.get(id) ?? []).map((address) => addressPort(address, port));
      return { host: id, name, node, addresses: withPort };
    })
    .toSorted((a, b) => compareText(a.host, b.host));
}
