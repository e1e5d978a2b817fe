/**
 * Adds indirect effects to the steps of a plan. An instance with an unchanged placement can still be interrupted,
 * because its storage path changes, a service whose address it uses moves, or its lease moves to another host. All
 * functions in this module are pure.
 */
import type { HostId } from '../../../crdt/ids.ts';
import type { PlanStep, Planned } from '../../../crdt/plan.ts';
import type { LeaseName } from '../../lease/model.ts';
import type { ActionPredictor, InstanceAction, PlacedInstance } from './planned-actions.ts';
import { leaseSubjectOf } from '../leases/leases.ts';
import { compareSteps } from './plan-diff.ts';
import { keyOf } from '../placement/order.ts';

interface StepContext {
  readonly before: Planned | null;
  readonly after: Planned;
  readonly judge: ActionPredictor;
  /** Returns the host that holds the lease, or null if no holder is known. */
  readonly holderOf: (lease: LeaseName) => HostId | null;
}

/**
 * An instance before the plan is applied. `host` is the holder of its lease if there is one, or else its host in the
 * previous plan.
 */
interface CurrentInstance extends PlacedInstance {
  /** The display name of the instance's lease, or null if the plan decides where it runs. */
  readonly leaseTitle: string | null;
  /** Whether the instance has a lease that no host holds, and so is not running anywhere. */
  readonly isLeaseVacant: boolean;
}

/** What will happen to an instance when the plan is applied. */
type Prediction = InstanceAction<CurrentInstance>;

/** The value of `PlanStep.host` in the API when a lease decides the target host later. */
const hostChosenByLease = '';

/**
 * Extends `steps`, the differences between the two plans, with their indirect effects. An existing `update` step gets
 * the predicted effect, and an instance that has no step gets one if it will be interrupted.
 */
export function completeSteps(
  steps: readonly PlanStep[],
  context: StepContext,
): readonly PlanStep[] {
  const predictions = predictionsByInstance(context);
  const existingSteps = steps.map((step) => {
    if (!isInstanceStep(step) || step.kind !== 'update') return step;
    const prediction = predictions.get(keyOf(step));
    return prediction === undefined ? step : withPredictedEffect(step, prediction);
  });

  const instancesWithStep = new Set(steps.filter(isInstanceStep).map(keyOf));
  const hostNames = hostNamesById(context);
  const addedSteps = [...predictions.values()]
    .filter(({ instance }) => !instancesWithStep.has(keyOf(instance)))
    .map((prediction) => interruptionStep(prediction, hostNames))
    .filter((step) => step !== null);

  return [...existingSteps, ...addedSteps].toSorted(compareSteps);
}

/** Whether a step concerns an instance of a service, as opposed to storage. */
function isInstanceStep(step: PlanStep): boolean {
  return step.object === undefined;
}

/** Returns the predictions by `keyOf(instance)`. */
function predictionsByInstance(context: StepContext): ReadonlyMap<string, Prediction> {
  const byService = context.judge.verdicts(currentInstances(context));
  const predictions = [...byService.values()].flat();
  return new Map(predictions.map((prediction) => [keyOf(prediction.instance), prediction]));
}

/** Includes the previous plan's hosts, because a lease holder may be missing from the new plan. */
function hostNamesById({ before, after }: StepContext): ReadonlyMap<HostId, string> {
  const hosts = [...(before?.inputs.hosts ?? []), ...after.inputs.hosts];
  return new Map(hosts.map(({ id, name }) => [id, name]));
}

/** Lists the instances of the enabled services that the new plan may affect. */
function currentInstances({ before, holderOf, judge }: StepContext): readonly CurrentInstance[] {
  if (before === null) return [];
  const { inputs, plan } = before;
  const affectedServices = new Set(
    inputs.services
      .filter(({ name, isEnabled }) => isEnabled && judge.concerns(name))
      .map(({ id }) => id),
  );
  return plan.placements
    .filter(({ service }) => affectedServices.has(service))
    .map(({ service, serviceName, slot, host: plannedHost }) => {
      const subject = leaseSubjectOf(service, inputs);
      const runningOn = subject === null ? plannedHost : holderOf(subject.lease);
      return {
        service: serviceName,
        slot,
        host: runningOn ?? plannedHost,
        leaseTitle: subject?.title ?? null,
        isLeaseVacant: runningOn === null,
      };
    });
}

/** Shows an `update` step as a move if the instance's lease is handed over, or as a recreation unless it stays. */
function withPredictedEffect(step: PlanStep, { action, instance }: Prediction): PlanStep {
  if (action === 'stays') return step;
  if (action === 'handed-over' && !instance.isLeaseVacant)
    return { ...step, kind: 'move', effect: 'move', from: step.host, host: hostChosenByLease };
  return { ...step, effect: 'anew' };
}

/** Returns the step for a running instance that will be recreated or handed over, or null for any other instance. */
function interruptionStep(
  { action, why: reason, instance }: Prediction,
  hostNames: ReadonlyMap<HostId, string>,
): PlanStep | null {
  const { service, slot, leaseTitle, isLeaseVacant } = instance;
  const hostName = hostNames.get(instance.host);
  if (hostName === undefined || isLeaseVacant) return null;
  const common = { service, slot, ...(leaseTitle !== null && { lease: leaseTitle }), reason };
  if (action === 'recreated') return { ...common, kind: 'update', effect: 'anew', host: hostName };
  if (action === 'handed-over')
    return { ...common, kind: 'move', effect: 'move', from: hostName, host: hostChosenByLease };
  return null;
}
