/**
 * Steps as people notice them. Two plans may place an instance alike, and it stops all the same: the path of its storage is another one, a
 * service whose address it has moves, or its lease goes to another host. Pure.
 */
import type { HostId } from '../../crdt/ids.ts';
import type { PlanStep } from '../../crdt/plan.ts';
import type { LeaseName } from '../lease/model.ts';
import { keyOf } from './fates.ts';
import type { Judge, Judged, PlacedInstance, Planned } from './fates.ts';
import { leaseNameOfService, leaseSubjects } from './leases.ts';
import { compareSteps } from './plan-diff.ts';

interface Around {
  readonly before: Planned | null;
  readonly after: Planned;
  readonly judge: Judge;
  /** Host that holds the lease; null: none is known to. */
  readonly holderOf: (lease: LeaseName) => HostId | null;
}

/** An instance where it is by the plan before, or where its lease is held. */
interface Placed extends PlacedInstance {
  /** Title of its lease; null: the plan decides where it runs. */
  readonly lease: string | null;
  /** Nobody holds that lease. */
  readonly isNowhere: boolean;
}

/** `steps`: the differences of the two plans. */
export function completeSteps(steps: readonly PlanStep[], around: Around): readonly PlanStep[] {
  const judged = new Map(
    [...around.judge.verdicts(placedBefore(around)).values()]
      .flat()
      .map((one) => [keyOf(one.instance), one] as const),
  );
  // A holder may be gone from the plan after.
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

function placedBefore({ before, holderOf, judge }: Around): readonly Placed[] {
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
      const lease = leaseNameOfService(service, inputs);
      const holder = lease === null ? host : holderOf(lease);
      return {
        service: serviceName,
        slot,
        host: holder ?? host,
        lease: lease === null ? null : (leaseSubjects(inputs).get(lease)?.title ?? lease),
        isNowhere: holder === null,
      };
    });
}

function withEffect(step: PlanStep, { fate, instance }: Judged<Placed>): PlanStep {
  if (fate === 'stays') return step;
  if (fate !== 'handed-over' || instance.isNowhere) return { ...step, effect: 'anew' };
  return { ...step, kind: 'move', effect: 'move', from: step.host, host: '' };
}

/** The step that people see for an instance; null: it just goes on. */
function stepOf(
  { fate, why: reason, instance }: Judged<Placed>,
  names: ReadonlyMap<HostId, string>,
): PlanStep | null {
  const { service, slot, lease, isNowhere } = instance;
  const host = names.get(instance.host);
  if (host === undefined || isNowhere) return null;
  const base = { service, slot, ...(lease === null ? {} : { lease }), reason };
  if (fate === 'anew') return { ...base, kind: 'update', effect: 'anew', host };
  return fate === 'handed-over'
    ? { ...base, kind: 'move', effect: 'move', from: host, host: '' }
    : null;
}
