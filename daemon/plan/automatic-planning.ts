/**
 * Commits plans that need no operator approval (`autoApply: safe`).
 *
 * Automatic planning reacts to host changes (a new host with a role, a role added or removed, a drain) and keeps the
 * services as operators committed them. After two operators commit concurrently, it plans the merged configuration. The
 * host that holds the planner lease commits the plan once the cluster has been stable for a short time, and records the
 * lease's epoch in it. A host that has rejected a newer plan may also plan, without the lease; see ADR 10. When there
 * is nothing else to plan, instances are rebalanced; see `AutomaticRebalancing`.
 */
import {
  decidedOf,
  isSameDecision,
  isSamePlacements,
  type DecidedInputs,
} from '../../crdt/decided.ts';
import { firstOf } from '../../crdt/listed.ts';
import type { Plan, PlanInputs, Planned } from '../../crdt/plan.ts';
import type { CommittedPlan } from '../node-api.ts';
import { hasJoinedSince, isMissingHost } from './host-validation.ts';
import type { HostReports } from './host-reports.ts';
import type { PlanningOptions } from './planning-options.ts';
import { formatMoves, rebalanced } from './placement/rebalancing.ts';
import type { HostId, ObjectId } from '../../crdt/ids.ts';
import { slotKey } from './failover/failover-input.ts';
import { compareText } from '../../crdt/codec.ts';
import { committedInputs, emptyDynamics, leaseSubjects } from './leases/leases.ts';
import { eligibleCandidates } from './leases/candidates.ts';
import { hasSameLists } from './files/member-lists.ts';
import { isSameValue } from '../../crdt/same-value.ts';
import { upkeepIntervalMs, describeCopyChanges } from './replicas/replica-upkeep.ts';

/** How long the cluster must be unchanged before a plan is committed automatically. */
const quietMs = 2_000;
/** Delay before retrying an automatic plan that could not be committed. */
const retryMs = 60_000;

interface Planner {
  readonly hosts: HostReports;
  /** Returns the current configuration, with all concurrent changes merged, in the form that the planner expects. */
  desired(): DecidedInputs;
  /** Adds the current hosts and placements to the desired state. */
  inputs(decided: DecidedInputs): PlanInputs;
  compute(inputs: PlanInputs): Plan;
}

export class AutomaticPlanning {
  readonly #options: PlanningOptions;
  readonly #planner: Planner;
  /** When `evaluate` should be called next. */
  dueMs = Number.POSITIVE_INFINITY;
  /** The cluster state that was last evaluated, when it first appeared, and whether it has been handled. */
  #key = '';
  #sinceMs = 0;
  #isDone = false;
  /** The configuration that this host last proposed in place of a plan that it rejected. */
  #proposed: DecidedInputs | null = null;
  readonly #rebalancing: AutomaticRebalancing;
  #copiesDueMs = 0;

  constructor(options: PlanningOptions, planner: Planner) {
    this.#options = options;
    this.#planner = planner;
    this.#rebalancing = new AutomaticRebalancing(planner);
  }

  evaluate(committed: CommittedPlan | null, nowMs: number): void {
    this.dueMs = Number.POSITIVE_INFINITY;
    this.#rebalancing.noteHosts(nowMs);
    if (committed === null) return;
    const { autoApply, approval } = this.#options.envView();
    const needsApproval = (committed.inputs.approval ?? approval) !== undefined;
    // An unapproved plan is always replaced, because hosts that have just joined may be following it.
    if (autoApply === 'off' && !(needsApproval && this.#options.isRefusing())) return;
    if (this.#options.isBehind()) return;
    // Normally only the holder of the planner lease plans automatically. A host that has rejected a newer plan may do
    // so too, because it alone knows that hosts now follow different plans.
    const planEpoch = this.#options.leases.plannerLease();
    if (planEpoch === null && !this.#options.isRefusing()) return;
    const isMergePending = this.#options.isMergePending();
    const key = JSON.stringify([
      committed.pointerHash,
      isMergePending,
      this.#planner.hosts.forPlan(),
    ]);
    if (key !== this.#key) {
      this.#key = key;
      this.#sinceMs = nowMs;
      this.#isDone = false;
      this.#copiesDueMs = 0;
    }
    if (this.#isDone) {
      if (planEpoch === null || this.#options.isRefusing()) return;
      if (!this.#maintainCopies(committed, planEpoch, nowMs))
        this.#rebalance(committed, planEpoch, nowMs);
      this.dueMs = Math.min(this.dueMs, this.#copiesDueMs);
      return;
    }
    if (nowMs < this.#sinceMs + quietMs) {
      this.dueMs = this.#sinceMs + quietMs;
      return;
    }
    this.#isDone = true;
    // Saved changes are never merged into a plan while they need approval.
    const isMerging = isMergePending && !needsApproval;
    const decided = isMerging
      ? this.#withoutConflictingRollouts(this.#planner.desired())
      : decidedOf(committed.inputs);
    const inputs = this.#planner.inputs(decided);
    // A host merely going down or coming back needs no new plan: plans keep instances assigned to dead hosts, and
    // failover works without one.
    const proposal = { inputs, plan: this.#planner.compute(inputs) };
    const isNeeded =
      isMergePending ||
      hasJoinedSince(committed.inputs.hosts, inputs.hosts) ||
      ('host' in committed.pointer.author && isMissingHost(committed.inputs.hosts, inputs.hosts));
    if (!isNeeded && isSameOutcome(proposal, committed)) {
      if (inputs.replicaHosts !== undefined) this.dueMs = nowMs;
      return;
    }
    this.#options.emit({
      kind: 'plan.automatic',
      severity: 'info',
      text: isMerging
        ? 'committed a plan that merges concurrent changes by several operators'
        : isMergePending
          ? 'committed the approved configuration again because another plan competed with it'
          : 'committed a new plan because hosts changed',
      details: { planEpoch: planEpoch ?? 0 },
    });
    this.#reportCopies(committed.inputs, inputs);
    // Schedule a retry in case the commit fails, for example on a full disk. A successful commit changes the plan,
    // which cancels the retry.
    this.#isDone = false;
    this.#sinceMs = nowMs + retryMs - quietMs;
    this.dueMs = nowMs + retryMs;
    this.#options.commit({ ...proposal, planEpoch: planEpoch ?? 0 });
  }

  /**
   * Drops the rollout records if this host rejects a plan for the second time with the same configuration. Hosts then
   * disagree about the previous versions of services, and only a plan without those records is accepted by all of them.
   * The first rejection usually means only that another edit has overtaken the plan.
   */
  #withoutConflictingRollouts(decided: DecidedInputs): DecidedInputs {
    if (!this.#options.isRefusing()) return decided;
    const { changes: _changes, ...rest } = decided;
    const isRepeated = this.#proposed !== null && isSameDecision(this.#proposed, rest);
    this.#proposed = rest;
    return isRepeated ? rest : decided;
  }

  /** Commits a plan if copies of storage have to be added or removed, and returns whether it did. */
  #maintainCopies(committed: CommittedPlan, planEpoch: number, nowMs: number): boolean {
    if (nowMs < this.#copiesDueMs) return false;
    this.#copiesDueMs = Number.POSITIVE_INFINITY;
    if (committed.inputs.replicaHosts === undefined) return false;
    const inputs = this.#planner.inputs(decidedOf(committed.inputs));
    this.#copiesDueMs = nowMs + upkeepIntervalMs(inputs);
    if (isSameValue(inputs.replicaHosts, committed.inputs.replicaHosts)) return false;
    this.#copiesDueMs = nowMs + retryMs;
    this.#reportCopies(committed.inputs, inputs);
    this.#options.commit({ inputs, plan: this.#planner.compute(inputs), planEpoch });
    return true;
  }

  #reportCopies(before: PlanInputs, after: PlanInputs): void {
    const text = describeCopyChanges(before, after);
    if (text !== null) this.#options.emit({ kind: 'storage.copies', severity: 'info', text });
  }

  #rebalance(committed: CommittedPlan, planEpoch: number, nowMs: number): void {
    const found = this.#rebalancing.look(committed, nowMs);
    this.dueMs = this.#rebalancing.dueMs;
    if (found === null) return;
    const { inputs, plan, moves } = found;
    this.#options.emit({
      kind: 'plan.automatic',
      severity: 'info',
      text: `moved ${firstOf(formatMoves(moves, inputs))}: rebalanced instances across hosts`,
      details: { planEpoch },
    });
    this.#options.commit({ inputs, plan, planEpoch });
  }
}

/** How long a host must be online before it receives instances, since a host that just came back may fail again. */
const steadyMs = 300_000;
/** Delay before checking again when a rollout or move was still in progress. */
const recheckMs = 60_000;

/**
 * Rebalances services that may be moved at any time (`relocatable: yes`) once a host has been online for a while; see
 * `rebalancing.ts`. For other services, rebalancing is only recommended to the operator.
 */
class AutomaticRebalancing {
  readonly #planner: Planner;
  readonly #aliveSince = new Map<HostId, number>();
  /**
   * The plan and set of stable hosts that were last checked for rebalancing, and when to check again if neither
   * changes.
   */
  #last = { key: '', againAtMs: Number.POSITIVE_INFINITY };
  dueMs = Number.POSITIVE_INFINITY;

  constructor(planner: Planner) {
    this.#planner = planner;
  }

  /** Records since when each host has been alive. Runs on every host, because any host may become the planner later. */
  noteHosts(nowMs: number): void {
    const alive = new Set(
      this.#planner.hosts
        .members()
        .flatMap(({ id, liveness }) => (liveness === 'alive' ? [id] : [])),
    );
    for (const id of this.#aliveSince.keys()) if (!alive.has(id)) this.#aliveSince.delete(id);
    for (const id of alive) if (!this.#aliveSince.has(id)) this.#aliveSince.set(id, nowMs);
  }

  /** Returns a plan that moves instances, or null if they are already balanced or rebalancing has to wait. */
  look(committed: CommittedPlan, nowMs: number): ReturnType<typeof rebalanced> {
    const steady = new Set<HostId>();
    this.dueMs = Number.POSITIVE_INFINITY;
    for (const [id, sinceMs] of this.#aliveSince) {
      if (nowMs - sinceMs >= steadyMs) steady.add(id);
      else this.dueMs = Math.min(this.dueMs, sinceMs + steadyMs);
    }
    const key = [committed.pointerHash, ...[...steady].toSorted()].join(' ');
    const isNew = key !== this.#last.key;
    if (steady.size === 0 || (!isNew && nowMs < this.#last.againAtMs)) {
      this.dueMs = Math.min(this.dueMs, this.#last.againAtMs);
      return null;
    }
    let isWaiting = false;
    const isSettled = this.#settled(committed);
    const found = rebalanced(
      this.#planner.inputs(decidedOf(committed.inputs)),
      {
        isSteady: (host) => steady.has(host),
        isWanted: ({ relocatable }) => relocatable === 'yes',
        isSettled: (service) => {
          const is = isSettled(service);
          isWaiting ||= !is;
          return is;
        },
      },
      (inputs) => this.#planner.compute(inputs),
    );
    // If moves were found or had to wait, check again later. A newly committed plan would trigger a check anyway, but
    // the commit may fail.
    const isOpen = isWaiting || found !== null;
    this.#last = { key, againAtMs: isOpen ? nowMs + recheckMs : Number.POSITIVE_INFINITY };
    this.dueMs = Math.min(this.dueMs, this.#last.againAtMs);
    return found;
  }

  /**
   * Returns a test for whether a service is stable: no rollout is in progress, and every instance is healthy and runs
   * only on its planned host.
   */
  #settled({ inputs, plan }: CommittedPlan): (service: ObjectId) => boolean {
    const seen = this.#planner.hosts.seen();
    const unsettled = new Set(
      (inputs.changes ?? []).flatMap(({ service, isDone }) => (isDone === true ? [] : [service])),
    );
    for (const { service, slot, host } of plan.placements) {
      const [one, ...others] = seen.get(slotKey(service, slot)) ?? [];
      if (one?.host !== host || !one.isHealthy || others.length > 0) unsettled.add(service);
    }
    return (service) => !unsettled.has(service);
  }
}

/**
 * Whether two plans have the same placements and allow the same hosts to hold each lease. The latter matters because
 * the placement of an exclusive service does not show which hosts could take it over. A drain counts even if
 * nothing can move, because a host that drains itself waits for the plan to say so.
 */
function isSameOutcome(a: Planned, b: Planned): boolean {
  const drained = ({ inputs }: Planned): string =>
    inputs.hosts.flatMap(({ id, isDrained }) => (isDrained ? id : [])).join();
  if (!hasSameLists(a, b) || drained(a) !== drained(b)) return false;
  return isSamePlacements(a.plan.placements, b.plan.placements) && mayHoldKey(a) === mayHoldKey(b);
}

/**
 * Returns a key that identifies the eligible hosts of each lease. Their ranking is ignored because it depends on
 * runtime state.
 */
function mayHoldKey({ inputs, plan: { placements } }: Planned): string {
  // `#maintainCopies` handles changes of the hosts that have copies.
  const seen = committedInputs({ ...inputs, replicaHosts: {} }, placements);
  const subjects = [...leaseSubjects(seen).values()];
  return JSON.stringify(
    subjects.map((subject) => [
      subject.lease,
      eligibleCandidates(subject, seen, emptyDynamics, Infinity).toSorted(compareText),
    ]),
  );
}
