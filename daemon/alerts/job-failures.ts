/** An alert about a job is as old as its failure: another host raises the alert when the job's lease moves, and must not count anew. Pure. */
import type { Service } from '../../crdt/objects.ts';
import { failuresIn } from '../jobs/runs.ts';
import type { KnownRuns } from '../jobs/runs.ts';
import type { Alert } from './alert.ts';

export function datedByRuns(
  alert: Alert,
  services: ReadonlyMap<string, Pick<Service, 'id' | 'run'>>,
  runs: () => KnownRuns,
): Alert {
  const job = alert.kind === 'service-down' ? services.get(alert.subject) : undefined;
  if (job?.run === undefined) return alert;
  const sinceWallMs = failuresIn(runs().get(job.id) ?? []).at(-1)?.endedMs;
  return sinceWallMs === undefined ? alert : { ...alert, sinceWallMs };
}
