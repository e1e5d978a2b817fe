/** Recommends fewer copies for storage that every host of a large role replicates. */
import { firstLevel } from '../../../crdt/levels.ts';
import { firstOf } from '../../../crdt/listed.ts';
import type { PlanInputs } from '../../../crdt/plan.ts';
import { standbysDefault, wantedStandbys, replicaHostsLevel } from '../../../crdt/replica-hosts.ts';
import type { Recommendation } from '../explain/advice.ts';
import { mightHold } from '../leases/candidates.ts';
import { leaseSubjects } from '../leases/leases.ts';

export function adviceToLimitCopies(inputs: PlanInputs, level = firstLevel): Recommendation | null {
  const everywhere = [...leaseSubjects(inputs).values()].flatMap((subject) => {
    const { storage } = subject;
    if (
      storage?.driver !== 'sync' ||
      storage.standbys === 'all' ||
      wantedStandbys(storage, inputs) < Infinity
    )
      return [];
    const copies = inputs.hosts.filter(({ id }) => mightHold(subject, inputs, id)).length;
    return copies > 1 + standbysDefault ? storage.name : [];
  });
  if (everywhere.length === 0) return null;
  const fields = `\`x-trellis: { copies: ${standbysDefault} }\` to the Compose file, or \`standbys: ${standbysDefault}\` to the storage`;
  const text = `every host of the role stores ${firstOf(everywhere)}, so more hosts add no space: add ${fields}`;
  return level < replicaHostsLevel
    ? {
        text: `${text}, after raising the feature level`,
        command: `trellis env set level ${replicaHostsLevel}`,
      }
    : { text, command: 'trellis apply' };
}
