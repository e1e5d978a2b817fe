/** What `apply` and `--wait` need to know about the sites of services. */
import { nodeOf, type OperationContext } from '../../../daemon/operations/operation.ts';
import { waitForSites } from './wait-for-sites.ts';
import { siteStatuses } from './site-rows.ts';

/** Waits until requests from outside reach services that are running. */
export function waitUntilReachable(
  context: OperationContext,
  services: readonly string[],
  timeoutMs: number,
): Promise<void> {
  const own = [...nodeOf(context).envView().sites.values()].filter(({ service }) =>
    services.includes(service),
  );
  return waitForSites(context, own, timeoutMs, { isServiceOnly: true });
}

/** Lists the URLs at which sites serve services. */
export function siteUrls(
  context: OperationContext,
): readonly { readonly service: string; readonly url: string }[] {
  return siteStatuses(nodeOf(context), context.clock.wallMs()).flatMap(
    ({ row: { service, url } }) => (url === null ? [] : { service, url }),
  );
}
