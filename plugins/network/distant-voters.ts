/** Finds leases whose profile is too fast for the distance between this host and the voters. */
import { firstOf } from '../../crdt/listed.ts';
import { objectRefs, type Symptom } from '../../daemon/base/problem.ts';
import { reportedVoters } from '../../daemon/exclusive/reported-leases.ts';
import type { NodeApi } from '../../daemon/node-api.ts';
import { leaseSubjects } from '../../daemon/plan/leases/leases.ts';

/** With the profile `fast`, an attempt to acquire a lease has 300 ms for two round trips and a write to disk. */
const fastRoundTripMsMax = 100;

export function distantVoters(node: NodeApi): readonly Symptom[] {
  const distant = node
    .members()
    .filter(
      ({ liveness, roundTripMs }) =>
        liveness === 'alive' && (roundTripMs ?? 0) > fastRoundTripMsMax,
    );
  const inputs = node.committedPlan()?.inputs;
  if (distant.length === 0 || inputs === undefined) return [];
  const voters = reportedVoters(node);
  // After the loss of a site, the quorum may need the most distant voter.
  const [farthest] = distant
    .filter(({ host }) => voters.includes(host))
    .toSorted((a, b) => b.roundTripMs! - a.roundTripMs!);
  const names = [...leaseSubjects(inputs).values()].flatMap(({ settings, storage, services }) =>
    settings.profile === 'fast' ? (storage ?? services[0]!).name : [],
  );
  const voter = node.hosts().find(({ id }) => id === farthest?.host);
  if (voter === undefined || names.length === 0) return [];
  const roundTripMs = Math.round(farthest!.roundTripMs! / 10) * 10;
  return [
    {
      subject: node.env,
      objects: objectRefs('voters', [node.env]),
      text: `a round trip to the voter ${voter.name} takes ${roundTripMs} ms, which is too long for the lease profile fast of ${firstOf(names)}: failover may be slow or fail`,
      todo: 'set `lease: { profile: wan }`, which a Compose file has in its top-level `x-trellis`',
    },
  ];
}
