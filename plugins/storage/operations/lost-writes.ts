/**
 * Reports the writes that a failover left behind on the previous primary, for as long as that host may still have them,
 * and the data that an operator abandoned together with a host.
 */
import type { Failover } from '../../../crdt/facts/storage-fact.ts';
import type { HostView } from '../../../crdt/model.ts';
import type { Storage } from '../../../crdt/objects.ts';
import { isoOf, type NodeApi } from '../../../daemon/sdk/cluster.ts';
import {
  formatSpan,
  newestReport,
  reportsOn,
  type HostReport,
} from '../../../daemon/sdk/storage.ts';
import { inspectAdvice } from '../quarantine/text.ts';
import type { LostWrites } from './storage-answers.ts';
import { objectRefs, type Symptom } from '../../../daemon/health/problem.ts';
import { utcSecond } from '../../shared/timestamps.ts';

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

export function unconfirmedWrites(node: NodeApi, { name }: HostView): readonly string[] {
  return [...allLostWrites(node)]
    .filter(([, { host, aside }]) => host === name && aside === null)
    .map(
      ([storage, { missingMs }]) =>
        `${name} may have ${amountOf(missingMs)} to storage ${storage} that no other host received; they are recovered only if ${name} returns as a member`,
    );
}

export function allLostWrites(node: NodeApi): ReadonlyMap<string, LostWrites> {
  const found = new Map<string, LostWrites>();
  for (const storage of node.envView().storage.values()) {
    const lost = storage.driver === 'sync' ? lostWrites(node, storage) : null;
    if (lost !== null) found.set(storage.name, lost);
  }
  return found;
}

export function lostWrites(node: NodeApi, storage: Storage): LostWrites | null {
  const reports = reportsOn(node, storage);
  const primary = newestReport(reports);
  const failover = primary?.row?.failover;
  if (primary === undefined || failover === undefined) return null;
  const quarantinedOn = ({ fact }: HostReport): string | undefined =>
    fact?.asides?.find(
      (one) => one.storage === storage.id && one.name.split('.')[0] === `aside-${failover.epoch}`,
    )?.name;
  const previous = reports.find(
    (one) => quarantinedOn(one) !== undefined || isUnreconciledPrimary(one, failover),
  );
  if (previous === undefined) return null;
  const host = previous.host.name;
  const quarantine = quarantinedOn(previous);
  const { atMs, dataAtMs, missingMs } = failover;
  const data = dataAtMs === null ? 'a replica of unknown age' : `data from ${utcSecond(dataAtMs)}`;
  const writes = amountOf(missingMs);
  const which = `${storage.name} ${quarantine} --host ${host}`;
  return {
    host,
    aside: quarantine ?? null,
    at: isoOf(atMs),
    dataAt: dataAtMs === null ? null : isoOf(dataAtMs),
    missingMs,
    text: `failed over to ${primary.host.name} with ${data}; ${writes} ${quarantine === undefined ? `may be missing and exist only on ${host}` : `are missing and are quarantined on ${host} in ${quarantine}`}`,
    todo:
      quarantine === undefined
        ? `bring ${host} back online; it will quarantine those writes for you to inspect`
        : `${inspectAdvice(storage.name, quarantine, host)}; then return to that data with \`trellis storage restore ${which}\`, or delete it with \`trellis storage discard ${which}\``,
  };
}

/** Whether a host is the previous primary and has not yet compared its data with the new primary's. */
function isUnreconciledPrimary({ host, row }: HostReport, failover: Failover): boolean {
  return row === undefined
    ? host.id === failover.host && host.liveness === 'dead'
    : row.state === 'active' && row.epoch === failover.epoch;
}

function amountOf(missingMs: number | null): string {
  return missingMs === null ? 'the last writes' : `about ${formatSpan(missingMs)} of writes`;
}
