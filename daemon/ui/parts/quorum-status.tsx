/** Shows whether a majority of the hosts that vote on leases is reachable, and what would happen if another one failed. */
import { count } from '../../../crdt/listed.ts';
import type { LiveCluster } from '../../answers/live.ts';
import { Badge, Reason } from './status.tsx';
import { sentence } from './format.ts';

export function QuorumStatus({ quorum }: Pick<LiveCluster, 'quorum'>) {
  const { has, survives, ifOneMoreGoes } = quorum;
  return (
    <>
      <Badge tone={has ? 'ok' : 'bad'} label={has ? 'Quorum OK' : 'No quorum'} />
      <div>
        {survives > 0 ? (
          `Tolerates ${count(survives, 'more voter failure')}`
        ) : (
          <Reason text={sentence(ifOneMoreGoes)} />
        )}
      </div>
    </>
  );
}
