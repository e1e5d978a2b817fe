/**
 * Reports the writes that a failover left behind on the previous primary, for as long as that host may still have them,
 * and the data that an operator abandoned together with a host.
 */
import type { Failover } from '../../../crdt/facts/storage-fact.ts';
import type { HostView } from '../../../crdt/model.ts';
import type { Storage } from '../../../crdt/objects.ts';
import { inspectAdvice } from '../quarantine/text.ts';
import type { LostWrites } from './storage-answers.ts';
import { objectRefs, type Symptom } from '../../../daemon/base/problem.ts';
import { utcSecond } from '../../../daemon/base/timestamps.ts';
import { isoTime } from '../../../daemon/base/format-time.ts';
import type { NodeApi } from '../../../daemon/node-api.ts';
import { formatSpan } from '../../../daemon/health/state/storage-copies.ts';
import { newestReport, reportsOn, type HostReport } from '../../../daemon/health/state/replicas.ts';

/** How long the data that was abandoned with a host is reported. The audit log keeps it permanently. */
const abandonedShownMs = 7 * 86_400_000;

export function lostWriteProblems(node: NodeApi, nowMs: number): readonly Symptom[] {
  return [...failoverLosses(node), ...abandonedData(node, nowMs)];
}

function abandonedData(node: NodeApi, nowMs: number): readonly Symptom[] {
  return node.formerHosts().flatMap(({ id, name, lost }): Symptom | [] => {
    if (lost === undefined || nowMs - lost.atMs > abandonedShownMs) return [];
    const more = lost.count - lost.copies.length;
    const copies = [...lost.copies, ...(more > 0 ? [`${more} more`] : [])].join('; ');
    return {
      subject: `host ${name} (${id.slice(0, 8)})`,
      text: `${name} was forced out of the cluster at ${utcSecond(lost.atMs)} with the only copy of ${copies}`,
      todo: 'if you need this data, copy it from the disk of that machine or restore a backup; see `trellis backup ls`',
      sinceWallMs: lost.atMs,
      statusField: 'replication',
    };
  });
}

function failoverLosses(node: NodeApi): readonly Symptom[] {
  return [...allLostWrites(node)].map(([subject, { text, todo, at, aside }]) => ({
    subject,
    objects: objectRefs('storage', [subject]),
    text,
    todo,
    sinceWallMs: Date.parse(at),
    statusField: aside === null ? 'replication' : 'setAside',
  }));
}

/** Returns a warning for each storage whose lost writes a host may have, but has not quarantined yet. */
export function unconfirmedWrites(node: NodeApi, { name }: HostView): readonly string[] {
  return [...allLostWrites(node)]
    .filter(([, { host, aside }]) => host === name && aside === null)
    .map(
      ([storage, { missingMs }]) =>
        `${name} may have ${describeWrites(missingMs)} to storage ${storage} that no other host received; they are recovered only if ${name} returns as a member`,
    );
}

/** Returns the lost writes by the name of their storage. */
export function allLostWrites(node: NodeApi): ReadonlyMap<string, LostWrites> {
  const found = new Map<string, LostWrites>();
  for (const storage of node.envView().storage.values()) {
    const lost = storage.driver === 'sync' ? lostWrites(node, storage) : null;
    if (lost !== null) found.set(storage.name, lost);
  }
  return found;
}

/** Returns the writes that a storage's last failover left on the previous primary, or null if that host has none. */
export function lostWrites(node: NodeApi, storage: Storage): LostWrites | null {
  const reports = reportsOn(node, storage);
  const primary = newestReport(reports);
  const failover = primary?.row?.failover;
  if (primary === undefined || failover === undefined) return null;
  const previousPrimary = reports.find(
    (report) =>
      quarantineName(report, storage, failover) !== null || isUnreconciledPrimary(report, failover),
  );
  if (previousPrimary === undefined) return null;

  const host = previousPrimary.host.name;
  const quarantine = quarantineName(previousPrimary, storage, failover);
  const { atMs, dataAtMs, missingMs } = failover;
  const data = dataAtMs === null ? 'a replica of unknown age' : `data from ${utcSecond(dataAtMs)}`;
  const whereabouts =
    quarantine === null
      ? `may be missing and exist only on ${host}`
      : `are missing and are quarantined on ${host} in ${quarantine}`;
  return {
    host,
    aside: quarantine,
    at: isoTime(atMs),
    dataAt: dataAtMs === null ? null : isoTime(dataAtMs),
    missingMs,
    text: `failed over to ${primary.host.name} with ${data}; ${describeWrites(missingMs)} ${whereabouts}`,
    todo: recoveryAdvice(storage.name, host, quarantine),
  };
}

/** Returns the name under which a host quarantined its data from before the failover, or null if it has not. */
function quarantineName({ fact }: HostReport, storage: Storage, failover: Failover): string | null {
  // The name has a suffix such as '.2' if it was already taken.
  const found = fact?.asides?.find(
    (data) => data.storage === storage.id && data.name.split('.')[0] === `aside-${failover.epoch}`,
  );
  return found?.name ?? null;
}

function recoveryAdvice(storage: string, host: string, quarantine: string | null): string {
  if (quarantine === null)
    return `bring ${host} back online; it will quarantine those writes for you to inspect`;
  const args = `${storage} ${quarantine} --host ${host}`;
  return `${inspectAdvice(storage, quarantine, host)}; then return to that data with \`trellis storage restore ${args}\`, or delete it with \`trellis storage discard ${args}\``;
}

/** Whether a host is the previous primary and has not yet compared its data with the new primary's. */
function isUnreconciledPrimary({ host, row }: HostReport, failover: Failover): boolean {
  return row === undefined
    ? host.id === failover.host && host.liveness === 'dead'
    : row.state === 'active' && row.epoch === failover.epoch;
}

function describeWrites(missingMs: number | null): string {
  return missingMs === null ? 'the last writes' : `about ${formatSpan(missingMs)} of writes`;
}
