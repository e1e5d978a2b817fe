/**
 * Marks exclusive services as unknown while this host has no quorum. The other hosts may be down, or may be running the
 * service without this host, so neither the known instances nor the plan show whether it is running.
 */
import type { ServiceRow } from '../services/service-answers.ts';
import { exclusiveServices } from '../hosts/host-rows.ts';
import type { QuorumAnswer } from './lease-answers.ts';
import { guardedServices, holderOf } from './lease-world.ts';
import type { LeaseWorld } from './lease-world.ts';
import { quorumOf } from '../environments/quorum.ts';
import { serviceStandings } from '../services/service-rows.ts';
import type { ServiceStanding } from '../services/service-standing.ts';
import { withRefusals } from './untaken.ts';

/** Returns the rows of all services as they are shown to users. */
export function toldRows(world: LeaseWorld): readonly ServiceRow[] {
  const standings = serviceStandings(world.node, guardedServices(world));
  return withoutVoters(withRefusals(standings, world), world).map(({ row }) => row);
}

export function withoutVoters(
  standings: readonly ServiceStanding[],
  world: LeaseWorld,
  { mode, hasQuorum }: Pick<QuorumAnswer, 'mode' | 'hasQuorum'> = quorumOf(world),
): readonly ServiceStanding[] {
  if (mode === 'none' || hasQuorum) return standings;
  const held = exclusiveServices(world.node);
  // If the last known holder is unreachable, the lease may since have moved to any other host.
  const isUnheld = (service: string): boolean => {
    const own = held.get(service);
    return own !== undefined && (own.holder === null || holderOf(world, own.lease) === null);
  };
  return standings.map((standing) => {
    const { row, judged } = standing;
    if (!guesses.has(row.condition) || !isUnheld(row.name)) return standing;
    const said = {
      cause: `cannot determine whether ${row.name} is running: no quorum`,
      todo: 'bring the offline hosts back online, or check the network',
    };
    return {
      ...standing,
      row: { ...row, condition: 'unknown', ...said },
      judged: { ...judged, state: 'unknown', host: null, ...said },
    };
  });
}

/** Service conditions that are inferred from which hosts this host can reach. */
const guesses: ReadonlySet<string> = new Set(['starting', 'unknown', 'down']);
