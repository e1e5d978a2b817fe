/** Works out from the published samples how many instances each service needs now. */
import type { Service } from '../../../crdt/objects.ts';
import type { ScaledService } from '../answers.ts';
import { scaledServices, pauseReason } from '../automation.ts';
import { factOf } from '../fact.ts';
import { isRented } from '../../../crdt/rented-hosts.ts';
import { count } from '../../../crdt/listed.ts';
import { sitesOf } from '../../sites/service.ts';
import { envMembers } from '../../../daemon/exclusive/members.ts';
import type { CommittedPlan, NodeApi } from '../../../daemon/node-api.ts';
import { plannedCount } from '../../../daemon/plan/placement/capacity.ts';
import { instanceOf } from '../../../daemon/plan/data/volume-data.ts';
import { sum } from '../../../daemon/answers/usage.ts';

/** Smaller deviations from the target change nothing. */
const tolerance = 0.1;

export interface Demand extends ScaledService {
  readonly spec: Service;
  readonly isPaused: boolean;
}

interface Signal {
  /** Null for an instance or load balancer that has not reported. */
  readonly samples: readonly (number | null)[];
  readonly target: number;
  readonly text: string;
}

export function demands(node: NodeApi): readonly Demand[] {
  const committed = node.committedPlan();
  if (committed === null) return [];
  const { inputs, plan } = committed;
  const cores = new Map(
    envMembers(node).flatMap((host) => Object.entries(factOf(node, host).cores)),
  );
  return scaledServices(inputs).map((spec) => {
    const instances = plannedCount(spec, inputs);
    const range = spec.count.perRole!;
    const signals = signalsOf(node, committed, spec, cores);
    const isUpdating = inputs.changes?.some(
      ({ service, isDone, isFirst }) => service === spec.id && !isDone && !isFirst,
    );
    const pause = isUpdating ? 'a rollout is in progress' : pauseReason(node.envView());
    const unplaced = plan.unplaceable.filter(({ service }) => service === spec.name).length;
    const details = [
      pause && `paused: ${pause}`,
      unplaced > 0 && `no host has capacity for ${count(unplaced, 'instance')}`,
      !isComplete(signals) && 'not scaling down while samples are missing',
    ];
    return {
      spec,
      isPaused: pause !== '',
      service: spec.name,
      instances,
      ...range,
      wanted: Math.max(range.min, Math.min(range.max, wantedCount(instances, signals))),
      load: signals.map(({ text }) => text).join(', '),
      details: details.filter(Boolean).join('; '),
    };
  });
}

function isComplete(signals: readonly Signal[]): boolean {
  return (
    signals.length > 0 &&
    signals.every(({ samples }) => samples.length > 0 && !samples.includes(null))
  );
}

function wantedCount(instances: number, signals: readonly Signal[]): number {
  // Without an instance there would be no load to measure.
  const need = Math.max(1, ...signals.map(({ samples, target }) => sum(samples) / target));
  if (need > instances * (1 + tolerance)) return Math.ceil(need);
  return need < instances * (1 - tolerance) && isComplete(signals) ? Math.ceil(need) : instances;
}

function signalsOf(
  node: NodeApi,
  { inputs, plan }: CommittedPlan,
  { id, name, scale: { cpu, requests } = {}, resources }: Service,
  cores: ReadonlyMap<string, number>,
): readonly Signal[] {
  const placed = plan.placements.filter(({ service }) => service === id);
  const signals: Signal[] = [];
  if (cpu !== undefined && resources.cpu !== undefined) {
    const samples = placed.map((one) => cores.get(instanceOf(one)) ?? null);
    const known = samples.filter((one) => one !== null).length;
    const usage =
      known === 0 ? 'unknown' : `${Math.round((100 * sum(samples)) / known / resources.cpu)}%`;
    signals.push({
      samples,
      target: (resources.cpu * cpu) / 100,
      text: `CPU ${usage} (target ${cpu}%)`,
    });
  }
  if (requests !== undefined) {
    const samples = sitesOf(inputs, name).flatMap(({ site, role }) =>
      envMembers(node)
        .filter((host) => host.roles.includes(role) && !isRented(host))
        .map((host) => factOf(node, host).requests[site.name] ?? null),
    );
    const rate = samples.every((one) => one === null)
      ? 'unknown'
      : Math.round(sum(samples) / Math.max(1, placed.length));
    signals.push({ samples, target: requests, text: `${rate} requests/s (target ${requests})` });
  }
  return signals;
}
