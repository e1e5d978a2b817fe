/** What the sites plugin offers to other plugins. */
import type { HostId } from '../../crdt/ids.ts';
import { memoized } from '../../crdt/memoized.ts';
import { type PlanInputs } from '../../crdt/plan.ts';
import { orderingHosts } from './certificates/status.ts';
import type { PluginKey } from '../api.ts';
import {
  accessRules,
  hasRule,
  withInheritedRules,
  type AccessRule,
  type SiteAccess,
} from './schema/access-rules.ts';
import { balancerTopic } from './schema/balancer-fact.ts';
import { balancersOf, resolveSites, type ResolvedSite } from './schema/resolve.ts';
import { type SiteSettings, type Site } from './schema/site.ts';
import { namesInPlan } from './dns/status.ts';
import { type Service } from '../../crdt/objects.ts';

/**
 * The DNS hook runs as root, and any operator can change a secret. Too many variables make a program load code (PATH,
 * LD_PRELOAD, BASH_ENV, PYTHONPATH, AWS_CONFIG_FILE, …) to list them all, so only the names of credentials are allowed.
 */
const allowedName =
  /^(DNS_\w+|TOKEN|(RFC2136|DNSUPDATE)_(NAMESERVER|TSIG_ALGORITHM)|[a-z]\w*(_|API)(TOKEN|KEY|SECRET|PASSWORD|ID|USER|USERNAME|EMAIL|ZONE|REGION))$/i;

/** Parses the secret of `acme.dnsSecret` into variables, or says why it is invalid without quoting anything from it. */
export function parseHookVariables(
  text: string,
): { readonly variables: Readonly<Record<string, string>> } | { readonly fault: string } {
  const variables: Record<string, string> = {};
  for (const [index, line] of text.split('\n').entries()) {
    if (/^\s*(#|$)/.test(line)) continue;
    const [, name, value] = /^(?:export +)?(\w+)=([^\0]*)$/.exec(line.trim()) ?? [];
    if (name === undefined || value === undefined)
      return { fault: `line ${index + 1} is not in the form KEY=value` };
    if (!allowedName.test(name))
      return {
        fault: `line ${index + 1} sets a variable that is not allowed: the name must start with DNS_ or end in _TOKEN, _KEY, _SECRET, _PASSWORD, _ID, _USER, _USERNAME, _EMAIL, _ZONE or _REGION`,
      };
    variables[name] = value.replace(/^(["'])(.*)\1$/, '$2');
  }
  return Object.keys(variables).length > 0 ? { variables } : { fault: 'it has no KEY=value line' };
}

/** Returns the load balancers that order certificates, and may therefore run the DNS hook. */
export const orderingBalancers = memoized((inputs: PlanInputs) => orderingHosts(inputs));

/** Returns the load balancers of sites that have a domain. One of them updates the DNS records. */
export const dnsBalancers = memoized((inputs: PlanInputs): ReadonlySet<HostId> => {
  const sites = [...namesInPlan(inputs).values()];
  return new Set(sites.flatMap((site) => balancersOf(site, inputs.hosts).map(({ id }) => id)));
});

/** Returns the name of the secret with which DNS records are updated, or undefined while `dns.records` is off. */
export function recordsSecretOf(settings: SiteSettings = {}): string | undefined {
  return settings.dnsRecords === 'on' ? (settings.dnsSecret ?? settings.acmeDnsSecret) : undefined;
}

/** Lists the settings that name a secret with DNS credentials. */
export function dnsSecretSettings(
  settings: SiteSettings = {},
): readonly { readonly key: string; readonly secret: string }[] {
  const named = { 'acme.dnsSecret': settings.acmeDnsSecret, 'dns.secret': settings.dnsSecret };
  return Object.entries(named).flatMap(([key, secret]) => (secret ? { key, secret } : []));
}

/** The number of requests for each site since this host's load balancer started. */
export const requestCounts: PluginKey<{
  counts(): Promise<readonly { readonly site: string; readonly requests: number }[]>;
}> = balancerTopic;

/** Lists the sites of a service, each with the role of its load balancers. */
export function sitesOf(inputs: PlanInputs, service: string): readonly ResolvedSite[] {
  return resolveSites(inputs).filter(({ site }) => site.service === service);
}

/** Returns each site with the access rules that it sets or inherits, by name. */
export function accessOfSites(
  sites: Iterable<Site>,
): ReadonlyMap<string, SiteAccess & { readonly rules: readonly AccessRule[] }> {
  return new Map(
    [...withInheritedRules(sites)].map(([name, one]) => [
      name,
      { ...one, rules: accessRules.filter((rule) => hasRule(one.site, rule)) },
    ]),
  );
}

/** Returns the sites that route to forks, with the service and container port of each. */
export function sitesOfForks(
  inputs: PlanInputs,
): readonly { readonly site: Site; readonly service: Service; readonly port: number }[] {
  return resolveSites(inputs).flatMap(({ site, service, forkPort }) =>
    service !== null && forkPort !== undefined ? { site, service, port: forkPort.container } : [],
  );
}
