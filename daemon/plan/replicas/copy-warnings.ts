/** Warns about what a plan does to the copies of storage. */
import { count, listed, firstOf } from '../../../crdt/listed.ts';
import type { PlanInputs, PlanHost } from '../../../crdt/plan.ts';
import { isReplicaHost, wantedStandbys } from '../../../crdt/replica-hosts.ts';
import { mightHold } from '../leases/candidates.ts';
import { leaseSubjects } from '../leases/leases.ts';
import { failureDomainOf } from '../../../crdt/failure-domains.ts';

export function copyWarnings(after: PlanInputs, before: PlanInputs | null): readonly string[] {
  const known = new Set(before && standingWarnings(before));
  return [
    ...(before === null ? [] : [...fewerCopies(after, before), ...replacedCopies(after, before)]),
    ...standingWarnings(after).filter((one) => !known.has(one)),
  ];
}

function standingWarnings(inputs: PlanInputs): readonly string[] {
  return [...tooFewHosts(inputs), ...similarSites(inputs)];
}

function tooFewHosts({ storage = [], hosts }: PlanInputs): readonly string[] {
  return storage.flatMap(({ name, role, driver, standbys }) => {
    if (driver !== 'sync' || typeof standbys !== 'number') return [];
    return standbys < hosts.filter(({ roles }) => roles.includes(role)).length
      ? []
      : `${name} gets fewer than ${count(standbys, 'standby')} until ${standbys + 1} hosts have the role ${role}`;
  });
}

function similarSites({ hosts }: PlanInputs): readonly string[] {
  const sites = [...new Set(hosts.map(failureDomainOf))].toSorted();
  return [...Map.groupBy(sites, (site) => site.toLowerCase()).values()].flatMap((names) =>
    names.length === 1
      ? []
      : `${listed(names)} count as different sites; if they are one, correct the name with \`trellis host set\``,
  );
}

/** Names the copies on the hosts that the plan drains, removes or takes out of their role. */
function replacedCopies(after: PlanInputs, before: PlanInputs): readonly string[] {
  const now = new Map(after.hosts.map((host) => [host.id, host]));
  const serves = (host: PlanHost | undefined, role: string): boolean =>
    host?.isDrained === false && host.roles.includes(role);
  const names = new Map<string, string[]>();
  for (const storage of after.storage ?? []) {
    const { id, name, role } = storage;
    const [was, is] = [before, after].map((inputs) => inputs.replicaHosts?.[id]);
    if (was?.hosts === undefined || is === undefined) continue;
    const hasSpare = after.hosts.some(
      (host) => serves(host, role) && !was.hosts!.includes(host.id),
    );
    const staying = was.hosts.filter((host) => serves(now.get(host), role)).length;
    const isReplaced = hasSpare && staying <= wantedStandbys(storage, after);
    for (const host of isReplaced ? before.hosts : [])
      if (was.hosts.includes(host.id) && serves(host, role) && !serves(now.get(host.id), role))
        names.set(host.name, [...(names.get(host.name) ?? []), name]);
  }
  return [...names].map(
    ([host, own]) =>
      `the data of ${firstOf(own)} is copied to another host, which replaces ${host}; see \`trellis storage ls\``,
  );
}

function fewerCopies(after: PlanInputs, before: PlanInputs): readonly string[] {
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
        ? 'it can no longer fail over or use snapshots, and they quarantine their replicas until you run `trellis storage discard`'
        : 'the others delete their replicas and automatic snapshots after ten minutes, unless you raise the number again';
    return `${now.name} keeps ${wanted === 0 ? 'none' : wanted} of its ${count(standbys, 'standby')}: ${effect}`;
  });
}
