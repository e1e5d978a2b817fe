/** Tells whether the saved configuration is ahead of the committed plan. */
import type { EnvView } from '../../../crdt/model.ts';
import type { PlanInputs } from '../../../crdt/plan.ts';
import type { CommittedPlan, NodeApi } from '../../node-api.ts';
import { plannedObjects } from '../../plan/explain/planned-objects.ts';
import { outcomeOf, isWorthPlanning, isSameSituation } from './proposal.ts';
import { decidedOf, isSameDecision } from '../../../crdt/decided.ts';

export function isPlanStale(node: NodeApi): boolean {
  return node.committedPlan() === null
    ? isWorthPlanning(node.planInputs())
    : stepsWaiting(node) > 0;
}

interface Waiting {
  /**
   * The state that the cached step count was computed from. It can be compared by identity, because the node returns
   * the same objects until they change.
   */
  readonly view: EnvView;
  readonly committed: CommittedPlan | null;
  readonly hosts: string;
  readonly inputs: PlanInputs;
  readonly steps: number;
  readonly awaitsApproval: boolean;
}

const waiting = new WeakMap<NodeApi, Waiting>();

/**
 * Counts the plan steps that have not been applied yet. This is called on every state change, so it replans only when
 * the plan's inputs have changed.
 */
export function stepsWaiting(node: NodeApi): number {
  const known = waiting.get(node);
  const view = node.envView();
  const committed = node.committedPlan();
  const hosts = JSON.stringify(
    node.hosts().map((host) => {
      const { node: _, address: __, liveness, ...rest } = host;
      return { ...rest, hasLeft: liveness === 'left' };
    }),
  );
  if (known?.view === view && known.committed === committed && known.hosts === hosts)
    return known.steps;
  const inputs = node.planInputs();
  const isKnown =
    known !== undefined &&
    known.committed?.pointerHash === committed?.pointerHash &&
    isSameSituation(known.inputs, inputs);
  const isCommitted = committed !== null && isSameSituation(committed.inputs, inputs);
  const steps = isKnown ? known.steps : isCommitted ? 0 : stepCount(node, inputs);
  const isUnapproved = steps > 0 && needsApproval(node, inputs);
  waiting.set(node, { view, committed, hosts, inputs, steps, awaitsApproval: isUnapproved });
  return steps;
}

/** Whether saved changes await a second operator's approval. Cached like `stepsWaiting`. */
export function awaitsApproval(node: NodeApi): boolean {
  return stepsWaiting(node) > 0 && waiting.get(node)?.awaitsApproval === true;
}

function stepCount(node: NodeApi, inputs: PlanInputs): number {
  const objects = plannedObjects(node.committedPlan()?.inputs ?? null, inputs);
  const steps = outcomeOf(node, inputs).steps.length + objects.length;
  // A change needs approval even if it affects no instance.
  return steps === 0 && needsApproval(node, inputs) ? 1 : steps;
}

/** Whether hosts would follow a plan with these inputs only after two operators have signed it. */
export function needsApproval(node: NodeApi, inputs: PlanInputs): boolean {
  const active = node.committedPlan()?.inputs;
  if ((active?.approval ?? inputs.approval) === undefined) return false;
  return active === undefined || !isSameDecision(decidedOf(inputs), decidedOf(active));
}
