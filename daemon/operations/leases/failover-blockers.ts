/** Explains why no host has taken over a dead host's services, using the reason that each candidate reported. */
import { withMore } from '../../../crdt/listed.ts';
import type { CandidateReason } from './lease-answers.ts';
import { candidateRows } from './lease-rows.ts';
import type { LeaseWorld } from './lease-view.ts';
import type { ServiceStatus } from '../services/service-status.ts';

/** Maximum number of hosts named in the explanation, in candidate order. */
const hostsNamedMax = 5;

export function withFailoverBlockers(
  statuses: readonly ServiceStatus[],
  world: LeaseWorld,
): readonly ServiceStatus[] {
  return statuses.map((status) => {
    const { row, judged, slots } = status;
    // If an instance is waiting for its files, that is already its reported cause.
    const isUntaken = judged.state === 'down' && judged.awaits !== undefined;
    if (!isUntaken || slots.some(({ files }) => files !== undefined)) return status;
    const why = formatBlockers(row.name, judged.awaits ?? '', world);
    if (why === '') return status;
    const cause = `${row.cause ?? `${row.name} is not running`}; ${why}`;
    return { ...status, row: { ...row, cause }, judged: { ...judged, cause } };
  });
}

/**
 * Lists why each candidate is not taking over, such as 'h1: the host is frozen; h3: it is drained'. Returns '' if there
 * are no reasons.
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
 * Formats a reason without the replication lag, because the lag changes constantly and the message must stay stable.
 */
function formatReason({ code, text }: CandidateReason): string {
  return code === 'not-in-sync' ? 'its replica is not in sync' : text;
}
