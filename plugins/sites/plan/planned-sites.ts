/**
 * Describes the sites in a plan for display, with one line for each that is added, removed or changed. All functions in
 * this module are pure.
 */
import { compareText } from '../../../crdt/codec.ts';
import { fieldTitles } from '../../../crdt/kinds/object.ts';
import { listed } from '../../../crdt/listed.ts';
import type { PlanInputs } from '../../../crdt/plan.ts';
import { resolveSites, balancersOf, domainsOf, type ResolvedSite } from '../schema/resolve.ts';
import { changedFields } from '../../../daemon/plan/explain/version-diff.ts';
import type { PlannedService } from '../../../daemon/plan/explain/planned-services.ts';
import type { PluginSettings } from '../../../crdt/plugin-schema.ts';
import { takenDomains } from './taken-domains.ts';
import { isAddressName } from '../../../crdt/addresses/site-name.ts';

export function plannedSites(
  before: PlanInputs | null,
  after: PlanInputs,
  settings: PluginSettings,
): readonly PlannedService[] {
  const was = servedSites(before);
  const is = servedSites(after);
  const taken = Map.groupBy(
    before === null ? [] : takenDomains(before, after),
    ({ to }) => to.name,
  );
  return [...new Set([...was.keys(), ...is.keys()])].toSorted(compareText).flatMap((name) => {
    const line = lineOf(was.get(name), is.get(name), after, settings);
    if (line === null) return [];
    const loss = taken
      .get(name)
      ?.map((one) => `${one.loser.title} loses ${one.name}`)
      .join(', ');
    return { name: `site ${name}`, ...line, ...(loss !== undefined && { how: loss, loss }) };
  });
}

export interface ServedSite extends ResolvedSite {
  /** The names of the site's load balancer hosts. */
  readonly hosts: readonly string[];
}

export function servedSites(inputs: PlanInputs | null): ReadonlyMap<string, ServedSite> {
  if (inputs === null) return new Map();
  return new Map(
    resolveSites(inputs).map((one) => {
      const hosts = balancersOf(one, inputs.hosts).map(({ name }) => name);
      return [one.site.name, { ...one, hosts }];
    }),
  );
}

export function hasManagedRecords(one: ResolvedSite, { siteSettings }: PluginSettings): boolean {
  return siteSettings?.dnsRecords === 'on' && domainsOf(one).some((name) => !isAddressName(name));
}

function lineOf(
  was: ServedSite | undefined,
  is: ServedSite | undefined,
  after: PlanInputs,
  settings: PluginSettings,
): Omit<PlannedService, 'name'> | null {
  if (is === undefined) {
    const isKept = after.services.some(({ name }) => name === was?.site.service);
    return {
      what: 'is removed',
      how: isKept ? 'its service keeps running' : 'it stops responding',
    };
  }
  if (was === undefined)
    return {
      what: `${targetOf(is)}, through ${formatHosts(is.hosts)}`,
      how: [
        describeTls(is),
        ...(is.site.forwardAuth === undefined ? [] : ['requires a login']),
        ...describeInheritance(is),
      ].join('; '),
    };
  const fields = changedFields(was.site, is.site).filter(
    (field) => !['id', 'source', 'service', 'port', 'lb', 'aliases', 'allow'].includes(field),
  );
  const listChange = (field: 'aliases' | 'allow', title: string, none: string): string[] => {
    const [from, to] = [was, is].map(({ site }) => (site[field] ? listed(site[field]) : none));
    return String(was.site[field]) === String(is.site[field]) ? [] : [`${title} ${from} → ${to}`];
  };
  const isMoved = was.hosts.join() !== is.hosts.join();
  const news = [
    ...(targetOf(was) === targetOf(is) ? [] : [targetOf(is)]),
    ...(fields.length === 0 ? [] : [fieldTitles('site', fields)]),
    ...(was.tls === is.tls || fields.includes('tls') ? [] : ['certificate']),
    ...listChange('aliases', 'aliases', 'none'),
    ...listChange('allow', 'allows', 'everyone'),
    ...(isMoved ? [`load balancers ${formatHosts(was.hosts)} → ${formatHosts(is.hosts)}`] : []),
  ];
  if (news.length === 0) return null;
  const left = was.hosts.filter((host) => !is.hosts.includes(host));
  const how = [
    ...(was.tls === is.tls ? [] : [describeTls(is)]),
    ...describeInheritance(is),
    left.length === 0
      ? 'without downtime'
      : hasManagedRecords(is, settings)
        ? `Trellis updates its DNS records, but clients may use ${listed(left)} until the TTL ends`
        : `clients that DNS still sends to ${listed(left)} will get no response`,
  ];
  return { what: news.join(', '), how: how.join('; ') };
}

function targetOf({ site, port, isApi }: ResolvedSite): string {
  if (site.forks) return `routes to the forks of ${site.service}`;
  if (isApi) return 'publishes the web UI, API and registry of Trellis';
  return port === null ? 'has no backend' : `routes to ${site.service}:${port.container}`;
}

function describeInheritance({ inherited }: ResolvedSite): readonly string[] {
  const sites = [...new Set(Object.values(inherited))];
  return sites.length === 0 ? [] : [`inherits access rules from ${listed(sites)}`];
}

function formatHosts(names: readonly string[]): string {
  return names.length === 0 ? 'no host' : listed(names);
}

function describeTls({ place, tls }: ResolvedSite): string {
  if (place.kind === 'tcp') return 'plain TCP';
  if (tls === 'off') return 'plain HTTP';
  return tls === 'acme'
    ? "HTTPS once its certificate is issued; by ordering the certificate you accept the certificate authority's terms"
    : `HTTPS with certificate ${tls}`;
}
