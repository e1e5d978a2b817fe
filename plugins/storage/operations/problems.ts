/** Reports problems with the verification of replicas, and with the disks that storage is on. */
import { objectRefs, type Symptom } from '../../../daemon/base/problem.ts';
import { inspectAdvice, isDifferingReplica } from '../quarantine/text.ts';
import { describeDifference } from '../verify-text.ts';
import { firstOf, listed } from '../../../crdt/listed.ts';
import type { NodeApi } from '../../../daemon/node-api.ts';
import { reportsOn } from '../../../daemon/health/state/replicas.ts';

/** Returns a problem for each host that still has a replica which was quarantined because it differed. */
export function differenceProblems(node: NodeApi): readonly Symptom[] {
  return [...node.envView().storage.values()].flatMap((storage) =>
    reportsOn(node, storage).flatMap(({ host, fact, row }) => {
      const { id, name } = storage;
      const aside = fact?.asides?.find((one) => one.storage === id && isDifferingReplica(one.name));
      if (aside === undefined) return [];
      const { difference } = row?.verification ?? {};
      const files = difference?.aside === aside.name ? ` in ${describeDifference(difference)}` : '';
      const which = `${name} ${aside.name} --host ${host.name}`;
      return {
        subject: `${name}/${host.name}`,
        objects: objectRefs('storage', [name]),
        text: `the replica of ${name} on ${host.name} differed from the primary${files}, and was quarantined as ${aside.name}; either host may have damaged the data`,
        todo: `check the disks of both hosts and the service's data; ${inspectAdvice(name, aside.name, host.name)}; if the service's data is intact, run \`trellis storage discard ${which}\``,
        sinceWallMs: aside.atMs,
      };
    }),
  );
}

export function unverifiedProblems(node: NodeApi): readonly Symptom[] {
  return [...node.envView().storage.values()].flatMap((storage) =>
    reportsOn(node, storage).flatMap(({ host, row }) => {
      const { problem } = row?.verification ?? {};
      if (problem === undefined) return [];
      return {
        subject: `${storage.name}/${host.name}`,
        objects: objectRefs('storage', [storage.name]),
        text: `the replica of ${storage.name} on ${host.name} is not verified: ${problem}`,
        todo: `fix the problem, and run \`trellis storage verify ${storage.name}\``,
      };
    }),
  );
}

const namedMax = 3;

export function dataDiskProblems(node: NodeApi): readonly Symptom[] {
  return [...node.envView().storage.values()].flatMap((storage) => {
    const { name, path, dataDisk } = storage;
    if (dataDisk !== 'recommended') return [];
    const found = reportsOn(node, storage).flatMap(({ host, row }) =>
      row?.diskProblem === undefined || row.hasFiles !== true
        ? []
        : `on ${host.name} ${row.diskProblem}`,
    );
    if (found.length === 0) return [];
    return {
      subject: name,
      objects: objectRefs('storage', [name]),
      text: `storage ${name} should be on a data disk, but ${path} ${firstOf(found, namedMax)}`,
      todo: `run \`trellis storage move ${name} --to DIRECTORY\`, or remove \`dataDisk\` from its definition`,
    };
  });
}

/** Reports a nearly full disk that has snapshots which only an operator may delete. */
export function snapshotSpaceProblems(node: NodeApi): readonly Symptom[] {
  return [...node.envView().storage.values()].flatMap((storage) => {
    const { name } = storage;
    const reports = reportsOn(node, storage).filter(
      ({ host, row }) => host.liveness !== 'dead' && row?.snapshotsFillingDisk !== undefined,
    );
    const ids = [...new Set(reports.flatMap(({ row }) => row?.snapshotsFillingDisk ?? []))];
    if (ids.length === 0) return [];
    const hosts = listed(reports.map(({ host }) => host.name));
    return {
      subject: name,
      objects: objectRefs('storage', [name]),
      text: `the disk of ${name} on ${hosts} is nearly full, and has manual or before-rollback snapshots, which are never deleted automatically: ${firstOf(ids, namedMax)}`,
      todo: `free other disk space, or review the snapshots with \`trellis storage snapshots ${name}\` and permanently delete the oldest with \`trellis storage snapshot ${name} --rm ${ids[0]}\``,
    };
  });
}
