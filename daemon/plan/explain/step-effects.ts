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
 * An instance and the host it runs on before the plan is applied: its lease holder if it has one, or else its host in
 * the previous plan.
 */
interface Placed extends PlacedInstance {
  /** The display name of the instance's lease, or null if the plan decides where it runs. */
  readonly lease: string | null;
  /** Whether the instance has a lease that no host holds. */
  readonly isNowhere: boolean;
}

/** Extends `steps`, the differences between the two plans, with their indirect effects. */
export function completeSteps(
  steps: readonly PlanStep[],
  around: StepContext,
): readonly PlanStep[] {
  const judged = new Map(
    [...around.judge.verdicts(placedBefore(around)).values()]
      .flat()
      .map((one) => [keyOf(one.instance), one] as const),
  );
  // Include the previous plan's hosts, because a lease holder may be missing from the new plan.
  const hosts = [...(around.before?.inputs.hosts ?? []), ...around.after.inputs.hosts];
  const names = new Map(hosts.map(({ id, name }) => [id, name]));
  const known = new Set(steps.flatMap((step) => (step.object === undefined ? [keyOf(step)] : [])));
  const others = [...judged.values()].flatMap((one) =>
    known.has(keyOf(one.instance)) ? [] : (stepOf(one, names) ?? []),
  );
  const noticed = steps.map((step) => {
    const one = step.object === undefined ? judged.get(keyOf(step)) : undefined;
    return step.kind === 'update' && one !== undefined ? withEffect(step, one) : step;
  });
  return [...noticed, ...others].toSorted(compareSteps);
}

function placedBefore({ before, holderOf, judge }: StepContext): readonly Placed[] {
  if (before === null) return [];
  const { inputs, plan } = before;
  const enabled = new Set(
    inputs.services
      .filter(({ name, isEnabled }) => isEnabled && judge.concerns(name))
      .map(({ id }) => id),
  );
  return plan.placements
    .filter(({ service }) => enabled.has(service))
    .map(({ service, serviceName, slot, host }) => {
      const subject = leaseSubjectOf(service, inputs);
      const holder = subject === null ? host : holderOf(subject.lease);
      return {
        service: serviceName,
        slot,
        host: holder ?? host,
        lease: subject?.title ?? null,
        isNowhere: holder === null,
      };
    });
}

function withEffect(step: PlanStep, { action, instance }: InstanceAction<Placed>): PlanStep {
  if (action === 'stays') return step;
  if (action !== 'handed-over' || instance.isNowhere) return { ...step, effect: 'anew' };
  return { ...step, kind: 'move', effect: 'move', from: step.host, host: '' };
}

/** Returns the step to display for an instance, or null if it keeps running unchanged. */
function stepOf(
  { action, why: reason, instance }: InstanceAction<Placed>,
  names: ReadonlyMap<HostId, string>,
): PlanStep | null {
  const { service, slot, lease, isNowhere } = instance;
  const host = names.get(instance.host);
  if (host === undefined || isNowhere) return null;
  const base = { service, slot, ...(lease === null ? {} : { lease }), reason };
  if (action === 'recreated') return { ...base, kind: 'update', effect: 'anew', host };
  return action === 'handed-over'
    ? { ...base, kind: 'move', effect: 'move', from: host, host: '' }
    : null;
}
