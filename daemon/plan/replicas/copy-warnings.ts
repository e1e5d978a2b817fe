/** Warns about a plan that leaves a storage with fewer replicas. */
import { count } from '../../../crdt/listed.ts';
import type { PlanInputs } from '../../../crdt/plan.ts';
import { isReplicaHost, wantedStandbys } from '../../../crdt/replica-hosts.ts';
import { mightHold } from '../leases/candidates.ts';
import { leaseSubjects } from '../leases/leases.ts';

export function fewerCopiesWarnings(
  after: PlanInputs,
  before: PlanInputs | null,
): readonly string[] {
  if (before === null) return [];
  const next = new Map(after.storage?.map((one) => [one.id, one]));
  return [...leaseSubjects(before).values()].flatMap((subject) => {
    const [was, now] = [subject.storage, next.get(subject.id)];
    if (was?.driver !== 'sync' || now === undefined) return [];
    const wanted = now.driver === 'sync' ? wantedStandbys(now, after) : 0;
    if (wanted >= wantedStandbys(was, before)) return [];
    const hosts = before.hosts.filter(
      ({ id }) => isReplicaHost(before, was.id, id) && mightHold(subject, before, id),
    );
    const standbys = hosts.length - 1;
    if (wanted >= standbys) return [];
    const effect =
      wanted === 0
        ? 'it can no longer fail over, and they quarantine their replicas until you run `trellis storage discard`'
        : 'the others delete their replicas and automatic snapshots after ten minutes, unless you raise the number again';
    return `${now.name} keeps ${wanted === 0 ? 'none' : wanted} of its ${count(standbys, 'standby')}: ${effect}`;
  });
}
