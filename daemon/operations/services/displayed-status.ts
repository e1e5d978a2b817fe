/** Adds what is known about leases and voters to the status of exclusive services. */
import type { ServiceRow } from './service-answers.ts';
import { exclusiveServices } from '../hosts/host-rows.ts';
import type { QuorumAnswer, CandidateReason } from '../leases/lease-answers.ts';
import { guardedServices, holderOf, type LeaseWorld } from '../leases/lease-view.ts';
import { quorumOf } from '../environments/quorum.ts';
import { serviceStatuses } from './service-rows.ts';
import type { ServiceStatus } from './service-status.ts';
import { withMore } from '../../../crdt/listed.ts';
import { candidateRows } from '../leases/lease-rows.ts';

/** Returns the rows of all services as they are shown to users. */
export function displayedServiceRows(world: LeaseWorld): readonly ServiceRow[] {
  const statuses = serviceStatuses(world.node, guardedServices(world));
  return markUnknownWithoutQuorum(withFailoverBlockers(statuses, world), world).map(
    ({ row }) => row,
  );
}

/**
 * Shows the status of exclusive services as unknown while this host cannot reach a majority of the voters. The other
 * hosts may be down, or may be running the service without this host.
 */
export function markUnknownWithoutQuorum(
  statuses: readonly ServiceStatus[],
  world: LeaseWorld,
  { mode, hasQuorum }: Pick<QuorumAnswer, 'mode' | 'hasQuorum'> = quorumOf(world),
): readonly ServiceStatus[] {
  if (mode === 'none' || hasQuorum) return statuses;
  const held = exclusiveServices(world.node);
  // If the last known holder is unreachable, the lease may since have moved to any other host.
  const isUnheld = (service: string): boolean => {
    const own = held.get(service);
    return own !== undefined && (own.holder === null || holderOf(world, own.lease) === null);
  };
  return statuses.map((status) => {
    const { row, judged } = status;
    if (!inferredConditions.has(row.condition) || !isUnheld(row.name)) return status;
    const explanation = {
      cause: `cannot determine whether ${row.name} is running: no quorum`,
      todo: 'bring the offline hosts back online, or check the network',
    };
    return {
      ...status,
      row: { ...row, condition: 'unknown', ...explanation },
      judged: { ...judged, state: 'unknown', host: null, ...explanation },
    };
  });
}

/**
 * Service conditions that this host infers from not reaching other hosts, and that may therefore be wrong without a
 * quorum.
 */
const inferredConditions: ReadonlySet<string> = new Set(['starting', 'unknown', 'down']);

/** The maximum number of hosts named in the explanation, most preferred successor first. */
const hostsNamedMax = 5;

/** Explains why no host has taken over a dead host's exclusive services, with each possible successor's reason. */
export function withFailoverBlockers(
  statuses: readonly ServiceStatus[],
  world: LeaseWorld,
): readonly ServiceStatus[] {
  return statuses.map((status) => {
    const { row, judged, slots } = status;
    // Add nothing if an instance is waiting for data on the dead host, because its status already gives that as the
    // cause.
    const isUntaken = judged.state === 'down' && judged.awaits !== undefined;
    if (!isUntaken || slots.some(({ files }) => files !== undefined)) return status;
    const why = formatBlockers(row.name, judged.awaits ?? '', world);
    if (why === '') return status;
    const cause = `${row.cause ?? `${row.name} is not running`}; ${why}`;
    return { ...status, row: { ...row, cause }, judged: { ...judged, cause } };
  });
}

/**
 * Lists why each possible successor is not taking over a service, such as 'h1: the host is frozen; h3: it is drained'.
 * Returns '' if there are no reasons.
 */
function formatBlockers(service: string, gone: string, world: LeaseWorld): string {
  const subject = world.subjects.find(
    ({ services, objects }) => objects.length > 0 && services.includes(service),
  );
  if (subject === undefined) return '';
  const refusing = candidateRows(world, subject).filter(
    ({ host, isHolder, reasons }) => host !== gone && !isHolder && reasons.length > 0,
  );
  const refusals = refusing.map(
    ({ host, reasons }) => `${host}: ${reasons.map(formatReason).join(', ')}`,
  );
  return withMore(refusals, hostsNamedMax).join('; ');
}

/**
 * Formats the reason why a host is not taking over. The replication lag is left out, because it changes constantly and
 * the message must stay stable.
 */
function formatReason({ code, text }: CandidateReason): string {
  return code === 'not-in-sync' ? 'its replica is not in sync' : text;
}
