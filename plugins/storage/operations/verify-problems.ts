/** Reports replicas that differed from their primary, and replicas whose scheduled verification keeps failing. */
import { objectRefs, type Symptom } from '../../../daemon/health/problem.ts';
import type { NodeApi } from '../../../daemon/node-api.ts';
import { reportsOn } from '../../../daemon/operations/data/replicas.ts';
import { inspectAdvice, isDifferingReplica } from '../quarantine/text.ts';
import { describeDifference } from '../verify-text.ts';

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
