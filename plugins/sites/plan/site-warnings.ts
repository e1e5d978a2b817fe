/**
 * Warns about sites that will not work as expected with the hosts and services in a plan. All functions in this module
 * are pure.
 */
import { isHostAddress } from '../../../crdt/addresses/host-address.ts';
import { unlistedPortsOf } from '../../../crdt/containers/image-ports.ts';
import { formatDuration } from '../../../crdt/durations.ts';
import { updateDefaults } from '../../../crdt/kinds/update.ts';
import type { Service } from '../../../crdt/objects.ts';
import type { PlanHost, PlanInputs } from '../../../crdt/plan.ts';
import {
  authBackendOf,
  listenPorts,
  resolveSites,
  balancersOf,
  type ResolvedSite,
} from '../schema/resolve.ts';
import { hasRule, siteAbove } from '../schema/access-rules.ts';
import { otherOwner, siteOwner } from './taken-domains.ts';
import { siteTimeoutMsDefault } from '../schema/site.ts';
import { listed } from '../../../crdt/listed.ts';
import { servedSites, hasManagedRecords, type ServedSite } from './planned-sites.ts';
import { isEligible } from '../../../daemon/plan/placement/eligibility.ts';
import type { PluginSettings } from '../../../crdt/plugin-schema.ts';
import { imageOf } from '../../../crdt/stored-images.ts';

export function siteWarnings(inputs: PlanInputs): readonly string[] {
  const own = resolveSites(inputs).flatMap((one) => {
    const { site, fault, role } = one;
    if (balancersOf(one, inputs.hosts).length === 0)
      return [`site ${site.name} is not served because no host has the role ${role}`];
    if (fault !== null) return [`site ${site.name} has no backend: ${fault}`];
    if (!isStickyIneffective(one, inputs.hosts)) return [];
    return [
      `site ${site.name} uses sticky sessions, which work per host, but a host runs several instances of ${site.service}: set \`count: { perHost: 1 }\` on the service`,
    ];
  });
  const sites = resolveSites(inputs);
  const undeclared = sites
    .flatMap((one) => [one, authBackendOf(one) ?? []].flat())
    .flatMap((one) => undeclaredPort(one, inputs));
  return [...own, ...sites.flatMap(shortDrain), ...undeclared, ...portClashes(inputs)];
}

/** Warns if a site names a port other than those that its service declares, which may be a typo or out of date. */
function undeclaredPort(
  { site, service, port }: ResolvedSite,
  { images }: PlanInputs,
): readonly string[] {
  if (service === null || port === null || service.ports.includes(port)) return [];
  const image = imageOf(service, images);
  const declared = [...service.ports, ...unlistedPortsOf(service, image)].flatMap((one) =>
    one.protocol === 'tcp' ? one.container : [],
  );
  if (declared.length === 0 || declared.includes(port.container)) return [];
  return [
    `site ${site.name} uses port ${port.container} of ${service.name}, which declares only ${listed([...new Set(declared)].map(String))}: make sure that the service listens on that port`,
  ];
}

/**
 * Warns if a service's old instances get less time to finish requests during a rollout than its site's timeout allows.
 * There is no warning if both settings are the defaults, since nothing then suggests long requests.
 */
function shortDrain({ site, place, service }: ResolvedSite): readonly string[] {
  const given = service?.update?.drainMs;
  if (place.kind === 'tcp' || !service || (given ?? site.timeoutMs) === undefined) return [];
  const drainMs = given ?? updateDefaults.drainMs;
  const { timeoutMs = siteTimeoutMsDefault } = site;
  if (drainMs >= timeoutMs) return [];
  return [
    `site ${site.name} has a timeout of ${formatDuration(timeoutMs)}, but ${site.service} drains for only ${formatDuration(drainMs)}: during a rollout, longer requests fail with 502; raise the service's \`update.drain\`, or lower \`timeout\``,
  ];
}

function isStickyIneffective({ site, service }: ResolvedSite, hosts: readonly PlanHost[]): boolean {
  if (site.isSticky !== true || service === null) return false;
  const { perHost, perRole } = service.count;
  if (perHost !== undefined) return perHost.max > 1;
  return (perRole?.max ?? 1) > Math.max(1, hosts.filter((one) => isEligible(service, one)).length);
}

/**
 * Warns about services that publish a port which a load balancer on the same host needs. The service would receive that
 * traffic instead of the load balancer.
 */
export function portClashes(inputs: PlanInputs): readonly string[] {
  const wanted = new Map<string, { readonly port: number; readonly one: ResolvedSite }>();
  for (const one of resolveSites(inputs).toReversed())
    for (const port of listenPorts(one)) wanted.set(`${port} ${one.role}`, { port, one });
  return [...wanted.values()].flatMap(({ port, one }) => {
    const balancers = balancersOf(one, inputs.hosts);
    return inputs.services.flatMap((service) => {
      const host = hostTakenBy(service, port, balancers);
      if (host === undefined) return [];
      const way =
        service === one.service
          ? `remove the published port ${port} from the service, or add the site with \`trellis site add\`, which takes the port over`
          : `remove the published port ${port} from the service; a site does not need it`;
      return [
        `site ${one.site.name} needs port ${port} on ${host.name}, but service ${service.name} uses it; ${way}`,
      ];
    });
  });
}

export function hostTakenBy(
  service: Service,
  port: number,
  balancers: readonly PlanHost[],
): PlanHost | undefined {
  const fixed = service.ports.find(({ host, protocol }) => host === port && protocol === 'tcp');
  if (fixed === undefined) return undefined;
  const reach = service.publish?.[fixed.name];
  // Publishing the port on one specific address is a deliberate override, so it is not a conflict.
  if (isHostAddress(reach)) return undefined;
  return balancers.find((host) => reach === 'cluster' || isEligible(service, host));
}

type Sites = ReadonlyMap<string, ServedSite>;

/**
 * Warns about side effects of a plan on site clients: hosts that stop serving a site, paths that lose their access
 * restrictions, and effects on the sites of other projects.
 */
export function siteSideEffects(
  before: PlanInputs | null,
  after: PlanInputs,
  settings: PluginSettings,
): readonly string[] {
  const [was, is] = [servedSites(before), servedSites(after)];
  const shared = before === null ? [] : sharedDomains(before, after, [was, is]);
  return [...hostsLeft(was, is, settings), ...opened(was, is, after), ...shared];
}

/**
 * Warns about hosts that stop serving a site although its `lb` setting is unchanged. For example, the first host with
 * the role lb takes sites over from all other hosts.
 */
function hostsLeft(was: Sites, is: Sites, settings: PluginSettings): readonly string[] {
  const moves = new Map<string, string[]>();
  for (const [name, one] of is) {
    const previous = was.get(name);
    if (
      previous === undefined ||
      previous.site.lb !== one.site.lb ||
      hasManagedRecords(one, settings)
    )
      continue;
    const left = previous.hosts.filter((host) => !one.hosts.includes(host));
    if (left.length === 0 || one.hosts.length === 0) continue;
    const words = `no longer served by ${listed(left)}: DNS must point to ${listed(one.hosts)} (role ${one.role})`;
    moves.set(words, [...(moves.get(words) ?? []), name]);
  }
  return [...moves].map(([words, names]) =>
    names.length === 1 ? `site ${names[0]} is ${words}` : `sites ${listed(names)} are ${words}`,
  );
}

const restrictions = [
  { field: 'allow', title: 'allow list', without: 'is open to everyone' },
  { field: 'forwardAuth', title: 'forwardAuth', without: 'requires no login' },
  { field: 'basicAuth', title: 'basicAuth', without: 'requires no password' },
  { field: 'include', title: 'custom haproxy rules', without: 'refuses no requests' },
] as const;

/** Warns about paths that lose a restriction, because they no longer inherit it or another site takes their requests. */
function opened(was: Sites, is: Sites, after: PlanInputs): readonly string[] {
  const lostBy = (from: ServedSite, to: ServedSite) =>
    restrictions.filter(({ field }) => hasRule(from.site, field) && !hasRule(to.site, field));
  const present = [...is].flatMap(([name, one]) => {
    const earlier = was.get(name);
    if (earlier !== undefined)
      return lostBy(earlier, one).flatMap(({ field, title, without }) => {
        const from = earlier.inherited[field];
        if (from === undefined) return [];
        return `site ${name} of ${siteOwner(after, one.site).title} ${without}: it no longer inherits the ${title} of ${from}`;
      });
    const above = name.includes('/') ? siteAbove(name, is) : undefined;
    const [lost] = above === undefined ? [] : lostBy(above, one);
    if (lost === undefined) return [];
    return `site ${name} ${lost.without}: it does not inherit the ${lost.title} of ${above?.site.name}`;
  });
  const gone = [...was].flatMap(([name, one]) => {
    const above = is.has(name) ? undefined : siteAbove(name, is);
    const [lost] = above === undefined ? [] : lostBy(one, above);
    return lost ? `${name} will be served by site ${above?.site.name}, which ${lost.without}` : [];
  });
  return [...present, ...gone];
}

/** Names the other project when a new site takes a part of its domain or wildcard, or restricts one of its paths. */
function sharedDomains(
  before: PlanInputs,
  after: PlanInputs,
  [was, is]: readonly [Sites, Sites],
): readonly string[] {
  return [...is].flatMap(([name, { site, inherited }]) => {
    const earlier = was.get(name);
    if (earlier === undefined) {
      const above = siteAbove(name, was)?.site;
      const loser = above && otherOwner([before, above], [after, site]);
      if (loser === undefined) return [];
      return `requests for ${name} will no longer reach ${loser.title}, which serves ${above?.name}`;
    }
    return restrictions.flatMap(({ field, title }) => {
      const from = hasRule(earlier.site, field) ? undefined : is.get(inherited[field] ?? '')?.site;
      const owner = from && otherOwner([after, site], [after, from]);
      if (owner === undefined) return [];
      return `site ${name} of ${owner.title} will inherit the ${title} of ${from?.name}`;
    });
  });
}
