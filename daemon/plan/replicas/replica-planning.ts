/** Decides which hosts have a copy of each replicated storage. The result is part of a plan's inputs. */
import { compareText } from '../../../crdt/codec.ts';
import type { HostId } from '../../../crdt/ids.ts';
import { memoized } from '../../../crdt/memoized.ts';
import type { Storage } from '../../../crdt/objects.ts';
import type { Plan, PlanInputs } from '../../../crdt/plan.ts';
import { wantedStandbys, type ReplicaHosts } from '../../../crdt/replica-hosts.ts';
import { isProjectStorage } from '../../../crdt/projects/ownership.ts';
import { candidatesFor, mightHold } from '../leases/candidates.ts';
import { emptyDynamics, leaseSubjects, type LeaseSubject } from '../leases/leases.ts';
import { CopyLedger } from './copy-ledger.ts';
import type { ReplicaReports } from './replica-reports.ts';
import { StorageCopies, type CopiesInput } from './storage-copies.ts';

export interface ReplicaPlanningInput {
  /** The new inputs, without `replicaHosts`. */
  readonly inputs: PlanInputs;
  readonly committed: PlanInputs | undefined;
  readonly reports: ReplicaReports;
  isLost(this: void, host: HostId): boolean;
  /** See `CopyTimers`. */
  isMoveAbandoned?(this: void, storage: string, isWaiting: boolean): boolean;
  compute(this: void, inputs: PlanInputs): Plan;
}

export function planReplicaHosts(
  given: ReplicaPlanningInput,
): Readonly<Record<string, ReplicaHosts>> {
  const { inputs, committed, reports, isLost } = given;
  const entries = new Map<string, ReplicaHosts>();
  const limited: (readonly [string, StorageCopies])[] = [];
  const planOf = memoized(given.compute);
  for (const subject of leaseSubjects(inputs).values()) {
    const { storage } = subject;
    if (storage?.driver !== 'sync' || !isCounted(storage, committed)) continue;
    entries.set(storage.id, {});
    const count = 1 + wantedStandbys(storage, { replicaHosts: { [storage.id]: {} } });
    if (count === Infinity) continue;
    const firstHost = (): HostId | undefined =>
      planOf(inputs).placements.find(({ service }) => service === subject.services[0]?.id)?.host ??
      candidatesFor(subject, inputs, emptyDynamics).hosts[0];
    const report = reports.of(storage);
    const { requested, ...rest } = entryBefore(subject, committed);
    const isWaiting = requested !== undefined && report.copies.get(requested)?.isReady === true;
    const isAbandoned = given.isMoveAbandoned?.(storage.id, isWaiting) === true;
    const before = requested === undefined || isAbandoned ? rest : { ...rest, requested };
    limited.push([
      storage.id,
      new StorageCopies({ subject, storage, inputs, count, report, before, isLost, firstHost }),
    ]);
  }
  const ledger = new CopyLedger(reports);
  for (const [, copies] of limited) copies.register(ledger);
  const neediestFirst = limited.toSorted(
    ([a, one], [b, other]) => one.completeCount - other.completeCount || compareText(a, b),
  );
  for (const [id, copies] of neediestFirst) entries.set(id, copies.next(ledger));
  return Object.fromEntries(entries);
}

/** A project that a plan had before its environment could limit copies keeps all of them, until its file sets a number. */
function isCounted(storage: Storage, committed: PlanInputs | undefined): boolean {
  const { id, standbys } = storage;
  if (standbys !== undefined) return true;
  if (!isProjectStorage(storage)) return false;
  return committed?.replicaHosts?.[id] !== undefined || !isReplicatedIn(committed, id);
}

const replicatedIds = memoized(
  ({ storage = [] }: PlanInputs): ReadonlySet<string> =>
    new Set(storage.flatMap(({ id, driver }) => (driver === 'sync' ? id : []))),
);

function isReplicatedIn(inputs: PlanInputs | undefined, id: string): boolean {
  return inputs !== undefined && replicatedIds(inputs).has(id);
}

function entryBefore(
  { id, lease }: LeaseSubject,
  committed: PlanInputs | undefined,
): CopiesInput['before'] {
  const subject = committed && leaseSubjects(committed).get(lease);
  if (committed === undefined || subject === undefined || !isReplicatedIn(committed, id))
    return { hosts: [], isNew: true };
  const entry = committed.replicaHosts?.[id];
  const hosts =
    entry?.hosts ??
    committed.hosts.flatMap((host) => (mightHold(subject, committed, host.id) ? host.id : []));
  return { ...entry, hosts };
}

/** Adds a copy on the host to which an operator moves a storage. */
export function withRequestedCopy(inputs: PlanInputs, storage: string, host: HostId): PlanInputs {
  const entry = inputs.replicaHosts?.[storage];
  if (entry?.hosts === undefined) return inputs;
  const hosts = [...new Set([...entry.hosts, host])].toSorted(compareText);
  return {
    ...inputs,
    replicaHosts: { ...inputs.replicaHosts, [storage]: { ...entry, hosts, requested: host } },
  };
}
