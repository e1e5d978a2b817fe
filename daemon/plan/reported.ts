/** Reads the instances from the container status that a host publishes. */
import type { HostId } from '../../crdt/ids.ts';
import type { InstanceFact, InstancesFact } from '../../crdt/facts/instances-fact.ts';
import type { HostView } from '../../crdt/model.ts';
import type { EndedJob } from './render/render-input.ts';

type Reported = readonly { readonly host: HostView; readonly instance: InstanceFact }[];

/** Returns the instances in a host's published container status, or an empty list if it has published none. */
export function reportedInstances(
  value: InstancesFact | null | undefined,
): readonly InstanceFact[] {
  return value?.instances ?? [];
}

/**
 * Returns the jobs that finished on other hosts, by instance name. Results reported by a host that is now dead remain
 * valid.
 */
export function jobsEndedElsewhere(
  reported: Reported,
  self: HostId,
): ReadonlyMap<string, readonly EndedJob[]> {
  const out = new Map<string, readonly EndedJob[]>();
  for (const { host, instance: fact } of reported) {
    const { instance, endedWork: work, lastEnd: end } = fact;
    if (host.id === self || typeof work !== 'string' || end === undefined) continue;
    out.set(instance, [...(out.get(instance) ?? []), { work, end }]);
  }
  return out;
}

export function instancesOn(reported: Reported, self: HostId): readonly InstanceFact[] {
  return reported.flatMap(({ host, instance }) => (host.id === self ? [instance] : []));
}
