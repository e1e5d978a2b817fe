/**
 * Commits what needs no person ("autoApply: safe").
 *
 * It follows changes of hosts (a new one with a role, a role given or taken, a drain) with the services as operators committed
 * them; after two operators committed side by side it plans the merged document. The holder of the planner's lease does it, after
 * things have been quiet for a moment, and its plans carry the epoch of that lease. A host that refuses a higher plan plans, too:
 * see ADR 10. When nothing else is to be planned, it spreads instances anew: `automatic-rebalancing.ts`.
 */
import { decidedOf } from '../../crdt/decided.ts';
import type { DecidedInputs } from '../../crdt/decided.ts';
import { firstOf } from '../../crdt/listed.ts';
import type { Plan, PlanInputs } from '../../crdt/plan.ts';
import type { CommittedPlan } from '../node-api.ts';
import { AutomaticRebalancing } from './automatic-rebalancing.ts';
import { hasJoinedSince, lacksHost } from './host-judgement.ts';
import type { HostReports } from './host-reports.ts';
import type { PlanningOptions } from './planning-options.ts';
import { moveWords } from './rebalancing.ts';
import { isSameOutcome } from './same-outcome.ts';

/** Things must have been as they are for this long before a plan is committed by itself. */
const quietMs = 2_000;
/** After an automatic plan that could not be committed. */
const retryMs = 60_000;

/** How a plan is made on this host. */
interface Planner {
  readonly hosts: HostReports;
  /** The merged document, as a plan takes it. */
  desired(): DecidedInputs;
  /** With the hosts and placements of now. */
  inputsFor(decided: DecidedInputs): PlanInputs;
  compute(inputs: PlanInputs): Plan;
}

export class AutomaticPlanning {
  readonly #options: PlanningOptions;
  readonly #planner: Planner;
  /** When to ask again. */
  dueMs = Number.POSITIVE_INFINITY;
  /** The situation that was last looked at, since when it has been so, and whether it has been acted on. */
  #key = '';
  #sinceMs = 0;
  #isDone = false;
  readonly #rebalancing: AutomaticRebalancing;

  constructor(options: PlanningOptions, planner: Planner) {
    this.#options = options;
    this.#planner = planner;
    this.#rebalancing = new AutomaticRebalancing(planner.hosts);
  }

  evaluate(committed: CommittedPlan | null, nowMs: number): void {
    this.dueMs = Number.POSITIVE_INFINITY;
    this.#rebalancing.noteHosts(nowMs);
    if (committed === null || this.#options.envView().autoApply === 'off') return;
    if (this.#options.isBehind()) return;
    // Only a host that refuses a higher plan knows that the cluster is apart: it plans without the lease, too.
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
    }
    if (this.#isDone) {
      if (planEpoch !== null && !this.#options.isRefusing())
        this.#rebalance(committed, planEpoch, nowMs);
      return;
    }
    if (nowMs < this.#sinceMs + quietMs) {
      this.dueMs = this.#sinceMs + quietMs;
      return;
    }
    this.#isDone = true;
    const decided = isMergePending ? this.#planner.desired() : decidedOf(committed.inputs);
    const inputs = this.#planner.inputsFor(this.#withoutRivals(decided));
    // Liveness alone moves nothing here: a plan keeps what dead hosts had, and failover needs no plan.
    const proposal = { inputs, plan: this.#planner.compute(inputs) };
    const isNeeded =
      isMergePending ||
      hasJoinedSince(committed.inputs.hosts, inputs.hosts) ||
      ('host' in committed.pointer.author && lacksHost(committed.inputs.hosts, inputs.hosts));
    if (!isNeeded && isSameOutcome(proposal, committed)) return;
    this.#options.emit({
      kind: 'plan.automatic',
      severity: 'info',
      text: isMergePending
        ? 'committed a plan of what several operators decided side by side'
        : 'committed a plan for changed hosts',
      details: { planEpoch: planEpoch ?? 0 },
    });
    // Once it is committed all of this begins anew; if it could not be (a full disk), it is tried again.
    this.#isDone = false;
    this.#sinceMs = nowMs + retryMs - quietMs;
    this.dueMs = nowMs + retryMs;
    this.#options.commit({ ...proposal, planEpoch: planEpoch ?? 0 });
  }

  /**
   * After operators have committed side by side, hosts remember different things of what services were before. A plan that says nothing
   * of it is followed by all.
   */
  #withoutRivals(decided: DecidedInputs): DecidedInputs {
    if (!this.#options.isRefusing()) return decided;
    const { changes: _changes, ...rest } = decided;
    return rest;
  }

  #rebalance(committed: CommittedPlan, planEpoch: number, nowMs: number): void {
    const found = this.#rebalancing.look({
      nowMs,
      committed,
      inputs: () => this.#planner.inputsFor(decidedOf(committed.inputs)),
      compute: (inputs) => this.#planner.compute(inputs),
    });
    this.dueMs = this.#rebalancing.dueMs;
    if (found === null) return;
    const { inputs, plan, moves } = found;
    this.#options.emit({
      kind: 'plan.automatic',
      severity: 'info',
      text: `moved ${firstOf(moveWords(moves, inputs))}: instances are spread over the hosts again`,
      details: { planEpoch },
    });
    this.#options.commit({ inputs, plan, planEpoch });
  }
}
