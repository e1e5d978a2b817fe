/** Site validation that needs information from the hosts. It runs before anything is written. */
import type { PlanInputs } from '../../../crdt/plan.ts';
import { certificateId } from '../schema/certificate-id.ts';
import { domainsOf, resolveSites, balancersOf, type ResolvedSite } from '../schema/resolve.ts';
import { isSameValue } from '../../../crdt/same-value.ts';
import { covers } from '../certificates/pem.ts';
import { certificateStatuses } from '../certificates/status.ts';
import { shownNamesMax } from '../certificates/store.ts';
import { ClusterError, refuse } from '../../../daemon/base/errors.ts';
import { refuseTakenDomains } from './domain-owners.ts';
import { portClashes } from '../plan/site-warnings.ts';
import { nodeOf, type OperationContext } from '../../../daemon/operations/operation.ts';
import { apiDomains, apiService, apiSiteLevel } from '../../../crdt/addresses/api-site.ts';
import type { Edit } from '../../../crdt/document/leaves.ts';
import { isWildcard } from '../../../crdt/addresses/site-name.ts';
import type { NodeApi } from '../../../daemon/node-api.ts';
import { askHosts } from '../../../daemon/operations/ask-hosts.ts';
import { callOf } from '../../../daemon/commands/call.ts';

const trialMsMax = 20_000;
const askedMax = 3;
const dnsProvidersLevel = 8;

/** Throws FILE_INVALID for site problems that the new configuration (`after`) introduces. Existing problems are ignored. */
export async function validateSites(
  context: OperationContext,
  after: PlanInputs,
  file: string,
): Promise<void> {
  if (after.sites === undefined) return;
  refuseTakenDomains(context, after);
  const node = nodeOf(context);
  const before = node.committedPlan()?.inputs;
  const was = new Map((before ? resolveSites(before) : []).map(({ site }) => [site.name, site]));
  const changed = resolveSites(after).filter(({ site }) => !isSameValue(was.get(site.name), site));
  const known = new Set(before === undefined ? [] : portClashes(before));
  const withLines = changed.filter(
    ({ site }) => site.include !== undefined && site.include !== was.get(site.name)?.include,
  );
  const faults = [
    ...portClashes(after).filter((words) => !known.has(words)),
    ...((node.envView().needs ?? 0) < apiSiteLevel ? apiDomains(after) : []).map(
      (name) =>
        `site ${name} needs feature level ${apiSiteLevel}: upgrade every host, then run \`trellis env set level ${apiSiteLevel}\``,
    ),
    ...unsupportedWildcards(node, changed),
    ...uncovered(node, changed),
    ...(await refusedLines(context, withLines, after)),
  ];
  if (faults.length > 0)
    throw new ClusterError('FILE_INVALID', { file, reason: faults.slice(0, 5).join('; ') });
}

/** Refuses to remove a service named `trellis` from under its site, which would then publish the API instead. */
export function refuseUnintendedApiSite(context: OperationContext, edit: Edit): Edit {
  const { services, sites } = nodeOf(context).envView();
  const writes = (id: string, ...pointers: string[]): boolean =>
    edit.puts.some((put) => put.object === id && pointers.includes(put.pointer) && put.value);
  const service = services.get(apiService);
  if (service === undefined || !writes(service.id, '/deleted')) return edit;
  for (const site of sites.values())
    if (site.service === apiService && !writes(site.id, '/deleted', '/service'))
      refuse(
        `site ${site.name} requires service ${apiService}`,
        `remove the site with \`trellis site rm '${site.name}'\``,
      );
  return edit;
}

/** The previous release can order a wildcard certificate only through a hook. */
function unsupportedWildcards(node: NodeApi, sites: readonly ResolvedSite[]): readonly string[] {
  const { needs = 0, siteSettings } = node.envView();
  if (needs >= dnsProvidersLevel || siteSettings?.acmeDnsHook !== undefined) return [];
  const todo = `upgrade every host, then run \`trellis env set level ${dnsProvidersLevel}\``;
  return sites
    .filter(({ site, tls }) => tls === 'acme' && isWildcard(site.name))
    .map(({ site }) => `site ${site.name} needs a DNS hook or a newer feature level: ${todo}`);
}

function uncovered(node: NodeApi, sites: readonly ResolvedSite[]): readonly string[] {
  const own = sites.filter(({ tls }) => tls !== 'acme' && tls !== 'off');
  const statuses = own.length === 0 ? null : certificateStatuses(node);
  return own.flatMap((one) => {
    const names = statuses?.get(certificateId(one.tls, ''))?.best?.names;
    if (names === undefined || names.length >= shownNamesMax) return [];
    const domain = domainsOf(one).find((name) => !covers(names, name));
    if (domain === undefined) return [];
    return `site ${one.site.name}: certificate ${one.tls} covers ${names.join(', ')}, but not ${domain}`;
  });
}

/**
 * Validates the custom haproxy lines that sites include. If no haproxy is available yet, the load balancer later skips
 * an invalid site and reports why.
 */
async function refusedLines(
  context: OperationContext,
  sites: readonly ResolvedSite[],
  { hosts }: PlanInputs,
): Promise<readonly string[]> {
  if (sites.length === 0) return [];
  const ids = new Set(sites.flatMap((one) => balancersOf(one, hosts).map(({ id }) => id)));
  const asked = nodeOf(context)
    .hosts()
    .filter(({ id, liveness }) => ids.has(id) && liveness === 'alive');
  const params = { sites: sites.map(({ site }) => ({ name: site.name, include: site.include! })) };
  const call = callOf('lb/try', params);
  const { answers } = await askHosts(context, asked.slice(0, askedMax), call, trialMsMax);
  const messages = new Set<string>();
  for (const { site, reason } of answers.flatMap((trial) => trial.refusals)) {
    const subject = site === null ? 'a site' : `site ${site}`;
    messages.add(`haproxy rejects the included lines of ${subject}: ${reason}`);
  }
  return [...messages];
}
