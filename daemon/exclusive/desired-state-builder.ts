/**
 * Builds the desired state for this host's guard from the cluster state: the leases, which of them this host may
 * acquire now, and which hosts should vote. If this host has to wait for something, the reason is included.
 */
import type { HostId, NodeId } from '../../crdt/ids.ts';
import { timeoutFactor } from '../base/timeout-factor.ts';
import { nextWanted, type VoterHost } from '../lease/chain/voters.ts';
import { isServiceOrStorageLease, type LeaseName } from '../lease/model.ts';
import type { LocalMember } from '../member/local-member.ts';
import { holdersOf } from '../plan/leases/holders.ts';
import type { Clock } from '../base/ports.ts';
import { guardDesired, evaluateLeases } from './desired.ts';
import type { LeaseDesiredInput, LeaseEvaluation } from './desired.ts';
import { FirstPlacement } from './first-placement.ts';
import { CatchUp, hasWorkingQuorum, leasesAwaitingCatchUp } from './catch-up.ts';
import { gatherLeaseInput, rivalsOf } from './input.ts';
import type { LeaseLink } from './link.ts';
import { PrimaryWait } from './primary-wait.ts';
import type { LeaseProbes } from './probes.ts';
import { Standbys, type StandbyInput, knownHolders } from './standbys.ts';
import type { StartWatch } from './start-failures.ts';
import type { StorageEpochs } from './storage-epochs.ts';
import type { LeaseWorkload } from './workload.ts';
import { hostTopic } from '../../crdt/facts/host-fact.ts';
import { envMembers } from './members.ts';
import { leaseFactsOf } from './reported-leases.ts';
import type { Reason } from '../../crdt/reason.ts';
import { failureDomainOf, maySpreadVoters } from '../../crdt/failure-domains.ts';
import type { GuardDesired } from '../lease/guard-api.ts';
import { plannerLeaseOf } from '../plan/leases/leases.ts';

export interface PushedState {
  readonly input: LeaseDesiredInput;
  readonly outlooks: readonly LeaseEvaluation[];
  readonly desired: GuardDesired;
}

export interface DesiredStateBuilderParts {
  readonly member: LocalMember;
  readonly clock: Clock;
  readonly link: Pick<LeaseLink, 'status' | 'push'>;
  readonly workload: Pick<LeaseWorkload, 'isNearlyReady' | 'storageProblem' | 'unpreparedReason'>;
  readonly isFounded: () => boolean;
  readonly starts: StartWatch;
  readonly probes: Pick<LeaseProbes, 'failing'>;
  readonly storageEpochs: StorageEpochs;
  /** Requests a reconciliation because it is time to prepare standby containers whose creation was postponed. */
  readonly requestReconcile: () => void;
}

/**
 * The maximum time to wait for the first scan of this host's containers before sending the desired state to the guard
 * process. Without the scan, the host would report that it cannot run any workload.
 */
const firstPushMsMax = 5_000;

export class DesiredStateBuilder {
  readonly #parts: DesiredStateBuilderParts;
  readonly #firstPlacement = new FirstPlacement();
  readonly standbys = new Standbys();
  readonly #catchUp = new CatchUp();
  readonly #primaryWait = new PrimaryWait();
  readonly #deadSinceMs = new Map<HostId, number>();
  readonly #timeoutFactor = timeoutFactor() ?? 1;
  #startedAtMs = 0;
  #hasScanned = false;
  /** True if this host is about to leave the cluster and so acquires no more leases. */
  isLeaving = false;

  constructor(parts: DesiredStateBuilderParts) {
    this.#parts = parts;
  }

  start(): void {
    this.#startedAtMs = this.#parts.clock.monotonicMs();
  }

  /**
   * Whether a delay or the first container scan is still pending, so that the desired state must be recomputed even if
   * no input changes.
   */
  get isWaiting(): boolean {
    const parts = [this.#catchUp, this.#primaryWait, this.standbys, this.#firstPlacement];
    return parts.some(({ isWaiting }) => isWaiting) || !this.#hasScanned;
  }

  /** Records that the Docker plugin has completed a scan of this host. */
  onScanned(): void {
    this.#hasScanned = true;
  }

  /**
   * Returns the leases whose standby containers do not need to be created yet, each with the reason. See
   * `ExclusiveControl.askLater`.
   */
  later(leases: ReadonlySet<LeaseName>): ReadonlyMap<LeaseName, string> {
    return this.standbys.later(leases, this.#standbyInput());
  }

  /**
   * Sends the desired state to the guard and returns the inputs that it was built from, or null if it is too early to
   * send one.
   */
  push(): PushedState | null {
    const { clock, link, requestReconcile } = this.#parts;
    const known = this.#input();
    const outlooks = evaluateLeases(known);
    if (this.standbys.isWaiting && this.standbys.isDue(this.#standbyInput(outlooks)))
      requestReconcile();
    const hasQuorum = hasWorkingQuorum(link.status());
    const hasHeard = this.#catchUp.look(hasQuorum, clock.monotonicMs());
    const unheard = hasHeard ? [] : leasesAwaitingCatchUp(outlooks, known);
    const now = { hasHeard, nowMs: clock.monotonicMs() };
    const voters = link.status()?.voters ?? [];
    const reachable = voters.filter(({ isReachable }) => isReachable).map(({ host }) => host);
    const awaited = this.#primaryWait.refusals(outlooks, { ...known, reachable }, now);
    const unready = this.#unready(outlooks, known);
    for (const [lease, text] of [...unheard, ...awaited])
      unready.set(lease, { code: 'copy', text });
    const input: LeaseDesiredInput = {
      ...known,
      unready,
      storageProblem: (lease) => this.#parts.workload.storageProblem(lease),
      isNearlyReady: (lease, others) => !awaited.has(lease) && known.isNearlyReady(lease, others),
    };
    const isEarly = clock.monotonicMs() < this.#startedAtMs + firstPushMsMax;
    if (!this.#hasScanned && isEarly) return null;
    const desired = { ...guardDesired(input, outlooks), timeoutFactor: this.#timeoutFactor };
    link.push(desired);
    return { input, outlooks, desired };
  }

  #input(): LeaseDesiredInput {
    const { member, link, isFounded, starts, workload, probes, storageEpochs } = this.#parts;
    return gatherLeaseInput(member.node, {
      status: link.status(),
      isFounded: isFounded(),
      votersWanted: this.#votersWanted(),
      engine: member.ownFact.published?.engine ?? 'absent',
      startFailures: starts.refusals(),
      isNearlyReady: (...of) => this.#catchUp.hasHeard && workload.isNearlyReady(...of),
      failingProbes: probes.failing(),
      storageEpochs: storageEpochs.look(),
      storageUses: storageEpochs.uses(),
      isLeaving: this.isLeaving,
    });
  }

  /**
   * Returns the leases that this host should not acquire yet, because their containers cannot start or because a better
   * host gets the first start.
   */
  #unready(
    outlooks: readonly LeaseEvaluation[],
    { storageEpochs }: LeaseDesiredInput,
  ): Map<LeaseName, Reason> {
    const { member, workload } = this.#parts;
    const unready = new Map<LeaseName, Reason>();
    for (const [lease, text] of this.#deferredToOthers(outlooks))
      unready.set(lease, { code: 'preparing', text });
    for (const { subject, candidates } of outlooks) {
      const isCandidate = candidates.hosts.includes(member.node.self.host);
      const isUsed = subject.services.some(({ isEnabled }) => isEnabled);
      if (!isCandidate || !(isUsed || subject.storage?.driver === 'iscsi')) continue;
      const why = workload.unpreparedReason(subject.lease);
      // A container that predates the lease is stopped only once the lease has a holder. Its own host may lack a
      // current copy of the storage, so other hosts must not wait for it before they acquire the lease.
      const hasData = storageEpochs.has(subject.storage?.id ?? '');
      if (why?.code === 'held-back' && hasData) continue;
      if (why !== null && (isUsed || why.code === 'storage')) unready.set(subject.lease, why);
    }
    return unready;
  }

  #deferredToOthers(outlooks: readonly LeaseEvaluation[]): ReadonlyMap<LeaseName, string> {
    const { node } = this.#parts.member;
    return this.#firstPlacement.refusals(outlooks, {
      self: node.self.host,
      nowMs: this.#parts.clock.monotonicMs(),
      known: this.#parts.link.status()?.leases ?? [],
      held: holdersOf(leaseFactsOf(node)),
      rival: rivalsOf(node),
      placements: node.leaseInputs()?.previous ?? [],
    });
  }

  #standbyInput(outlooks = evaluateLeases(this.#input())): StandbyInput {
    const { node } = this.#parts.member;
    return {
      nowMs: this.#parts.clock.monotonicMs(),
      deferredToOthers: this.#deferredToOthers(outlooks),
      self: node.self.host,
      subjects: outlooks.map(({ subject }) => subject),
      holders: knownHolders(this.#parts.link.status()?.leases ?? [], holdersOf(leaseFactsOf(node))),
      rival: rivalsOf(node),
    };
  }

  /** Returns the desired voters, or null while the current ones are unknown to this host. */
  #votersWanted(): readonly HostId[] | null {
    const { member, clock, link } = this.#parts;
    const current = link.status()?.chosen?.config.voters;
    if (current === undefined) return null;
    const hosts = this.#voterHosts(current, clock.monotonicMs());
    const keepsMajority = !maySpreadVoters(envMembers(member.node));
    return nextWanted({
      hosts,
      current,
      operatorChoice: member.node.envView().voters,
      keepsMajority,
    });
  }

  /** Collects what is needed to choose voters among the environment's hosts, and tracks how long each has been dead. */
  #voterHosts(current: readonly HostId[], nowMs: number): readonly VoterHost[] {
    const { node } = this.#parts.member;
    const facts = leaseFactsOf(node);
    const factOf = new Map(facts.map(({ host, fact }) => [host, fact]));
    const work = [...holdersOf(facts)].filter(([lease]) => isServiceOrStorageLease(lease));
    const heldBy = Map.groupBy(work, ([, { host }]) => host);
    const members = envMembers(node);
    const known = new Set(members.map(({ id }) => id));
    for (const host of this.#deadSinceMs.keys())
      if (!known.has(host)) this.#deadSinceMs.delete(host);
    return members.map(({ id, node: owner, meta, liveness }) => {
      if (liveness !== 'dead') this.#deadSinceMs.delete(id);
      else if (!this.#deadSinceMs.has(id)) this.#deadSinceMs.set(id, nowMs);
      const sinceMs = this.#deadSinceMs.get(id);
      const isSelf = id === node.self.host;
      const fact = node.fact(hostTopic, owner)?.value;
      return {
        host: id,
        deadForMs: sinceMs === undefined ? null : nowMs - sinceMs,
        location: failureDomainOf({ meta }),
        isWitness: meta['witness'] === 'true',
        heldCount: heldBy.get(id)?.length ?? 0,
        isNever: meta['voter'] === 'never',
        isMute: !isSelf && (factOf.get(id)?.leasePort ?? 0) === 0 && !current.includes(id),
        hasForgotten: factOf.get(id)?.hasForgotten === true,
        isLeaving: (isSelf ? this.isLeaving : fact?.isLeaving === true) && fact?.keepsVote !== true,
      };
    });
  }
}

/** Whether time alone will change nothing, because every lease that this host could hold is where it belongs. */
export function areSettled({ input, outlooks, desired }: PushedState): boolean {
  const { self, env, hosts, ownHeld } = input;
  return (
    (!ownHeld.has(plannerLeaseOf(env)) || hosts.every(({ liveness }) => liveness === 'alive')) &&
    desired.leases.every(
      ({ mayAcquire, candidates }) => mayAcquire || !candidates.includes(self),
    ) &&
    outlooks.every(
      ({ subject, candidates }) =>
        !ownHeld.has(subject.lease) ||
        (candidates.leaving === null &&
          candidates.hosts.includes(self) &&
          subject.settings.preemptAfterMs === null),
    )
  );
}

/** Returns the holders of the replicated storage of which this host has a copy. */
export function primariesOf({ input, desired }: PushedState): ReadonlySet<NodeId> {
  const holders = new Set(
    desired.leases.map(({ name, isReplicated, gate }) =>
      isReplicated === true && gate !== null ? input.holders.get(name)?.host : undefined,
    ),
  );
  return new Set(input.hosts.flatMap(({ id, node }) => (holders.has(id) ? node : [])));
}
