/** Reads the state of each name's records from the hosts' reports. No side effects. */
import { isAddressName } from '../../../crdt/addresses/site-name.ts';
import { memoized } from '../../../crdt/memoized.ts';
import { isOnline, type HostView } from '../../../crdt/model.ts';
import type { PlanInputs } from '../../../crdt/plan.ts';
import { objectRefs, type Symptom } from '../../../daemon/base/problem.ts';
import type { NodeOfSites } from '../certificates/status.ts';
import { takeOverAdvice } from '../operations/format.ts';
import type { ManagedName } from '../operations/site-answers.ts';
import { dnsTopic } from '../schema/dns-fact.ts';
import { domainsOf, resolveSites, type ResolvedSite } from '../schema/resolve.ts';

/** Maps the domains and aliases of a plan to their sites. All sites of a domain share their load balancers. */
export const namesInPlan = memoized((inputs: PlanInputs): ReadonlyMap<string, ResolvedSite> => {
  const names = new Map<string, ResolvedSite>();
  for (const site of resolveSites(inputs))
    for (const name of domainsOf(site))
      if (!isAddressName(name) && !names.has(name)) names.set(name, site);
  return names;
});

export function sitesByName(node: NodeOfSites): ReadonlyMap<string, ResolvedSite> {
  const plan = node.committedPlan();
  return plan === null ? new Map() : namesInPlan(plan.inputs);
}

export function managesRecords(node: Pick<NodeOfSites, 'envView'>): boolean {
  return node.envView().siteSettings?.dnsRecords === 'on';
}

/** Returns the host that updates the records with its reports, or else why no host does. */
export function updatingHost(node: NodeOfSites): {
  readonly host: HostView | null;
  readonly names: readonly Omit<ManagedName, 'site' | 'host'>[];
  readonly obstacle: string;
} {
  const online = node.hosts().filter(isOnline);
  const reports = node.facts(dnsTopic).flatMap(({ owner, value }) => {
    const host = online.find((one) => one.node === owner);
    return host === undefined ? [] : { ...value, host };
  });
  const [newest] = reports.toSorted((a, b) => b.epoch - a.epoch);
  if (newest !== undefined && newest.epoch > 0) return { ...newest, obstacle: '' };
  const hindered = reports.find(({ obstacle }) => obstacle !== '');
  const obstacle =
    hindered === undefined
      ? 'no load balancer holds the lease for DNS records, which takes one that is online, a quorum and up to a minute'
      : `${hindered.host.name}: ${hindered.obstacle}`;
  return { host: null, names: [], obstacle };
}

/** Returns nothing while `dns.records` is off. */
export function managedNames(node: NodeOfSites): readonly ManagedName[] {
  if (!managesRecords(node)) return [];
  const { host, names, obstacle } = updatingHost(node);
  const reports = new Map(names.map((one) => [one.name, one]));
  return [...sitesByName(node)].map(([name, { site }]) => ({
    ...(reports.get(name) ?? { name, state: 'waiting', records: [], reason: obstacle }),
    site: site.name,
    host: host?.name ?? null,
  }));
}

export function awaitsRecords(node: NodeOfSites, name: string): boolean {
  return managedNames(node).some((one) => one.name === name && one.state === 'waiting');
}

export function failingRecords(node: NodeOfSites): readonly Symptom[] {
  const names = managedNames(node);
  const [first] = names;
  if (first?.host === null) {
    const text = `no host updates the DNS records of sites: ${first.reason}`;
    const todo =
      'fix that cause, or check the quorum with `trellis env show`; Trellis keeps trying';
    return [{ subject: 'all sites', text, todo }];
  }
  return names
    .filter(({ state }) => state === 'failing')
    .map(({ name, site, reason }) => ({
      subject: name,
      objects: objectRefs('site', [site]),
      text: `cannot update the DNS records of ${name}: ${reason}`,
      todo: 'check the DNS provider and its credentials; Trellis keeps trying',
    }));
}

export function foreignRecords(node: NodeOfSites): readonly Symptom[] {
  return managedNames(node)
    .filter(({ state }) => state === 'foreign')
    .map(({ name, site, reason }) => ({
      subject: name,
      objects: objectRefs('site', [site]),
      text: `the DNS records of ${name} do not follow its load balancers, because ${reason}`,
      todo: takeOverAdvice(name),
    }));
}
