/**
 * Explains why no host has taken over a dead host's exclusive services, using the reason that each possible successor
 * reported.
 */
import { withMore } from '../../../crdt/listed.ts';
import type { CandidateReason } from './lease-answers.ts';
import { candidateRows } from './lease-rows.ts';
import type { LeaseWorld } from './lease-view.ts';
import type { ServiceStatus } from '../services/service-status.ts';

/** The maximum number of hosts named in the explanation, most preferred successor first. */
const hostsNamedMax = 5;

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
