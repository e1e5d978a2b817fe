/** Waits until the load balancers serve a site, and fails as soon as one of them reports that it cannot. */
import { ClusterError } from '../../../daemon/base/errors.ts';
import { nodeOf, type OperationContext } from '../../../daemon/operations/operation.ts';
import { siteStatuses, type SiteHostStatus } from './site-rows.ts';
import { reportStep } from '../../../daemon/operations/progress.ts';
import { pollUntil } from '../../../daemon/operations/until.ts';

/**
 * How long to wait before treating a load balancer's error as final, because its report may still describe the previous
 * configuration.
 */
const certainAfterMs = 3_000;
const quietMs = 1_000;
const reportedMax = 50;

/**
 * Waits until the given sites are served. It does not wait for unreachable hosts or stopped services, or for a site
 * whose recent requests failed, because only a new request can clear that state. Throws SERVICE_FAILED or TIMED_OUT.
 */
export async function waitForSites(
  context: OperationContext,
  sites: readonly { readonly name: string }[],
  timeoutMs: number,
  /**
   * Set `isPatient` to keep waiting even if a load balancer reports an error, as it does until another service has
   * released a port that the site needs. Set `isServiceOnly` to wait only until the load balancers reach the service.
   */
  { isPatient = false, isServiceOnly = false } = {},
): Promise<void> {
  const names = sites.map(({ name }) => name);
  if (names.length === 0) return;
  const node = nodeOf(context);
  const { clock } = context;
  const [wanted, reported, beganMs] = [new Set(names), new Set<string>(), clock.monotonicMs()];
  let missing: readonly (SiteHostStatus & { readonly site: string })[] = [];
  await pollUntil(context, {
    timeoutMs,
    check: () => {
      const own = siteStatuses(node, clock.wallMs()).filter(({ row }) => wanted.has(row.name));
      const nowhere = own.find(({ hosts }) => hosts.length === 0)?.row;
      if (nowhere !== undefined && !isServiceOnly) throw failed(nowhere.name, nowhere);
      missing = own.flatMap(({ one, hosts }) =>
        hosts.flatMap((host) => {
          const { state, cause } = host;
          if (state === 'serving' || cause === 'daemon' || cause === 'errors') return [];
          const isAwaited = cause === 'service' ? one.service?.isEnabled !== false : !isServiceOnly;
          return isAwaited ? { ...host, site: one.site.name } : [];
        }),
      );
      const forMs = clock.monotonicMs() - beganMs;
      const hopeless = missing.find(({ cause }) => cause === 'balancer');
      if (hopeless !== undefined && !isPatient && forMs >= certainAfterMs)
        throw failed(hopeless.site, hopeless);
      const line =
        missing[0] === undefined ? '' : `waiting for site ${missing[0].site}: ${missing[0].reason}`;
      if (line !== '' && forMs >= quietMs && !reported.has(line) && reported.size < reportedMax) {
        reported.add(line);
        reportStep(context, line);
      }
      return missing.length === 0 ? true : null;
    },
    timedOut: () => ({
      what: `waiting for site ${missing[0]?.site}`,
      todo: `${missing[0]?.reason}; the change was saved; ${missing[0]?.todo ?? 'it continues in the background'}`,
    }),
  });
}

function failed(
  site: string,
  { reason, todo }: Pick<SiteHostStatus, 'reason' | 'todo'>,
): ClusterError {
  return new ClusterError('SERVICE_FAILED', {
    reason: `site ${site} is unavailable: ${reason}`,
    todo,
    sites: [site],
  });
}
