/** Computes the plan for a configuration, with its steps and warnings. Nothing here commits a plan. */
import { newPrivileges } from '../../../crdt/privileges/objects.ts';
import type { HostId } from '../../../crdt/ids.ts';
import { listedIn, objectKinds, hasOwnEffect } from '../../../crdt/kinds/kinds.ts';
import type { EnvView } from '../../../crdt/model.ts';
import type { Placement, Plan, PlanInputs, Planned, PlanStep } from '../../../crdt/plan.ts';
import { isSameValue } from '../../../crdt/same-value.ts';
import type { NodeApi } from '../../node-api.ts';
import { systemCrypto } from '../../base/crypto.ts';
import type { LeaseName } from '../../lease/model.ts';
import { createActionPredictor, type ActionPredictor } from '../../plan/explain/planned-actions.ts';
import { missingRoleWarnings } from '../../plan/explain/unplaced-services.ts';
import { displaced, interruptions } from '../../plan/explain/interruptions.ts';
import { pinWarnings } from '../../plan/explain/lease-warnings.ts';
import { plan as runPlanner } from '../../plan/plan.ts';
import { diffPlans } from '../../plan/explain/plan-diff.ts';
import { objectWarnings, plannedObjects } from '../../plan/explain/planned-objects.ts';
import { plannedServices } from '../../plan/explain/planned-services.ts';
import { summaryOf } from '../../plan/explain/plan-summary.ts';
import { twoHostWarnings } from '../../plan/leases/sole-voter.ts';
import { completeSteps } from '../../plan/explain/step-effects.ts';
import {
  incompatibleImageWarnings,
  sharedMemoryWarnings,
} from '../../plan/explain/container-warnings.ts';
import type { PlanAnswer } from '../../answers/edit.ts';
import { runningInstances, runningRevisions, withFirstStarts } from '../state/live-instances.ts';
import { withDelays, adjustStepsForLeases, leftUnserved } from './live-steps.ts';
import { pathClashWarnings, roleNameWarnings } from '../../plan/explain/role-rules.ts';
import { copyWarnings } from '../../plan/replicas/copy-warnings.ts';
import { cutOffUsers } from '../../plan/explain/project-users.ts';

const planIdChars = 12;

export interface Proposal extends Planned {
  readonly answer: PlanAnswer;
  /** Whether committing the plan would change anything: the placements, or the specs of the placed services. */
  readonly isNews: boolean;
}

/** Leaves other projects out of the description of a plan. The plan itself is always that of the whole environment. */
export interface PlanScope {
  /** Returns those of the named services and storage that the command does not concern, and warnings in their place. */
  othersAmong(
    names: readonly string[],
    before: PlanInputs | null,
    after: PlanInputs,
  ): { readonly hidden: ReadonlySet<string>; readonly warnings: readonly string[] };
  /** Returns `before` with the objects of other projects as they are in `after`. */
  withOthers(before: PlanInputs | null, after: PlanInputs): PlanInputs;
}

interface WhatIf {
  readonly scope?: PlanScope | undefined;
  /** The environment's configuration after a change that has not been written yet. */
  readonly view?: EnvView;
  /**
   * The reason to show for moves that a command requested, which it does by altering the previous placements
   * (`inputs.previous`).
   */
  readonly asked?: string | undefined;
  /**
   * A host to treat as failed, along with everything that runs on it. This differs from removing a host, whose
   * instances may keep running.
   */
  readonly lost?: HostId;
}

const sha256 = (bytes: Uint8Array): Uint8Array => systemCrypto.sha256(bytes);

export function makePlan(inputs: PlanInputs): Plan {
  return runPlanner(inputs, sha256);
}

/** Computes the plan for `inputs`, which default to the cluster's current state. Nothing is committed. */
export function propose(
  node: NodeApi,
  inputs: PlanInputs = node.planInputs(),
  { view = node.envView(), asked, lost, scope }: WhatIf = {},
): Proposal {
  const { plan, judge, ...found } = outcomeOf(node, inputs, asked);
  const around = { node, inputs, placements: plan.placements, view };
  const [all, before] = [withFirstStarts(node, found.steps), node.committedPlan()];
  const { hidden, previous, notes } = narrowed(scope, all, before, { inputs, plan });
  const isShown = ({ service }: { readonly service: string }): boolean => !hidden.has(service);
  const held = withDelays(all.filter(isShown), around);
  const { steps } = held;
  const unserved = leftUnserved(node, steps, plan);
  const [{ inputHash }, unplaceable] = [plan, plan.unplaceable.filter(isShown)];
  const users = cutOffUsers(inputs, previous);
  const warnings = [
    ...withoutHidden(plan.warnings, hidden, inputs),
    ...users.warnings,
    ...pinWarnings(inputs, previous),
    ...copyWarnings(inputs, previous),
    ...withoutHidden(twoHostWarnings(inputs, plan.placements), hidden, inputs),
    ...roleNameWarnings(inputs, previous, node.environments()),
    ...pathClashWarnings(inputs, previous),
    ...missingRoleWarnings(inputs, previous),
    ...incompatibleImageWarnings(inputs, previous),
    ...sharedMemoryWarnings(inputs, previous),
    ...unserved.map(({ warning }) => warning),
    ...withoutHidden(objectWarnings(inputs, previous, view), hidden, inputs),
    ...notes,
  ];
  const members = new Set(inputs.hosts.map((host) => host.id));
  // When predicting downtime, ignore instances that are running but not ready, because they cannot serve traffic.
  const running = runningInstances(node).filter(
    ({ service, slot, host }) =>
      (members.has(host) || host === lost) &&
      !unserved.some((one) => one.service === service && one.slots.includes(slot)),
  );
  const interrupts = interruptions(judge.verdicts(running), { inputs, plan }).filter(isShown);
  const objects = plannedObjects(previous, inputs, view);
  const homeless = displaced(before?.plan ?? null, plan).filter((name) => !hidden.has(name));
  const summary = summaryOf(steps, interrupts, homeless, objects) + held.summary;
  const id = inputHash.slice(0, planIdChars);
  const powers = newPrivileges(inputs, [before?.inputs ?? {}]);
  const more = powers.length === 0 ? {} : { powers };
  const base = { id, inputHash, steps, warnings, unplaceable, recommendations: [], ...more };
  const isNews =
    before === null
      ? isWorthPlanning(inputs)
      : !isSameSituation(before.inputs, inputs) ||
        !isSamePlaces(before.plan.placements, plan.placements);
  const { window, isFrozen } = view;
  const own = plannedServices(steps, { before, after: { inputs, plan }, window, isFrozen });
  const nowhere = new Set(plan.unplaceable.map(({ service }) => service));
  const listedNames = new Set(own.services.map(({ name }) => name));
  // A service that loses its database is not reported as unchanged.
  const changing = inputs.services.filter(
    ({ name }) =>
      (hidden.has(name) || users.services.has(name)) &&
      !nowhere.has(name) &&
      !listedNames.has(name),
  );
  const lines = {
    services: [...own.services, ...objects],
    unchanged: own.unchanged - changing.length,
  };
  const quiet = isNews && all.length === 0 ? { isQuiet: true as const } : {};
  return { inputs, plan, answer: { ...base, ...lines, ...quiet, interrupts, summary }, isNews };
}

/** Returns the services and storage that a scope hides, and the inputs with which to compare the other objects. */
function narrowed(
  scope: PlanScope | undefined,
  steps: readonly PlanStep[],
  before: Planned | null,
  { inputs, plan }: Planned,
): { hidden: ReadonlySet<string>; previous: PlanInputs | null; notes: readonly string[] } {
  const previous = before?.inputs ?? null;
  if (scope === undefined) return { hidden: new Set(), previous, notes: [] };
  const names = [...steps, ...plan.unplaceable].map(({ service }) => service);
  const { hidden, warnings: notes } = scope.othersAmong(names, previous, inputs);
  const isFirst = previous === null && hidden.size === 0;
  return { hidden, previous: isFirst ? null : scope.withOthers(previous, inputs), notes };
}

/** Drops the warnings that name only hidden services and storage. */
function withoutHidden(
  warnings: readonly string[],
  hidden: ReadonlySet<string>,
  { services, storage = [] }: PlanInputs,
): readonly string[] {
  if (hidden.size === 0) return warnings;
  const shown = new Set([...services, ...storage].map(({ name }) => name)).difference(hidden);
  return warnings.filter((warning) => {
    const words = new Set(warning.split(/[\s,:()]+/));
    return words.isDisjointFrom(hidden) || !words.isDisjointFrom(shown);
  });
}

/**
 * Returns the plan with all root-level host access that this change grants to containers, even if a concurrent apply
 * has already committed the change. Entries for the services in `names` are listed first.
 */
export function withPrivileges(
  { answer }: Proposal,
  before: Proposal,
  names: readonly string[],
): PlanAnswer {
  const powers = [...new Set([...(before.answer.powers ?? []), ...(answer.powers ?? [])])];
  if (powers.length === 0) return answer;
  const isOwn = (power: string): boolean => names.includes(power.split(' ')[0] ?? '');
  return { ...answer, powers: powers.toSorted((a, b) => Number(isOwn(b)) - Number(isOwn(a))) };
}

export function outcomeOf(
  node: NodeApi,
  inputs: PlanInputs,
  asked?: string,
): { readonly plan: Plan; readonly steps: readonly PlanStep[]; readonly judge: ActionPredictor } {
  const plan = makePlan(inputs);
  const before = node.committedPlan();
  const after = { inputs, plan };
  const holders = node.leaseHolders();
  const holderOf = (lease: LeaseName): HostId | null => holders.get(lease)?.host ?? null;
  const steps = diffPlans(before, after, asked);
  const differences = adjustStepsForLeases(steps, before?.inputs ?? null, inputs, holderOf);
  const running = { clusterId: node.clusterId, revisionOf: runningRevisions(node) };
  const judge = createActionPredictor({ before, after, steps: differences, sha256, ...running });
  return { plan, steps: completeSteps(differences, { before, after, judge, holderOf }), judge };
}

export function isWorthPlanning(inputs: PlanInputs): boolean {
  if (inputs.approval !== undefined) return true;
  if (inputs.roles.some((role) => hasOwnEffect('role', role))) return true;
  return objectKinds.some((kind) => kind !== 'role' && listedIn(inputs, kind).length > 0);
}

/**
 * Whether two sets of planner inputs are equivalent. The comparison ignores the results of the previous plan, and
 * whether hosts are alive, because failover needs no new plan.
 */
export function isSameSituation(a: PlanInputs, b: PlanInputs): boolean {
  return isSameValue(situationOf(a), situationOf(b));
}

function situationOf(inputs: PlanInputs): readonly unknown[] {
  const { hosts, numbers, images = [], approval = null } = inputs;
  const lasting = hosts.map((host) => ({
    ...host,
    isAlive: undefined,
    withheld: undefined,
    busyPorts: undefined,
  }));
  return [...objectKinds.map((kind) => listedIn(inputs, kind)), lasting, numbers, images, approval];
}

function isSamePlaces(a: readonly Placement[], b: readonly Placement[]): boolean {
  const isSame = (one: Placement, other: Placement | undefined): boolean =>
    one.service === other?.service && one.slot === other.slot && one.host === other.host;
  return a.length === b.length && a.every((one, index) => isSame(one, b[index]));
}
