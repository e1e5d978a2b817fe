/** Predicts whether the firewall table would accept an existing connection if it were opened now. No side effects. */
import { distinctNetworks, isIpv6, matcherOf } from './networks.ts';
import { callersByDestination, ownAddresses, ruleKey, type Port } from './policy.ts';
import type { Interface, Policy, Rule } from './policy.ts';
import { openUdpPorts, type Allowlist } from './allowlist.ts';
import { hasPort } from '../schema/settings.ts';
import { isContainerBridge } from '../../shared/bridge.ts';

/** A connection attempt as the client sent it, before address translation. */
export interface Attempt extends Port {
  readonly source: string;
  readonly destination: string;
}

export type ConnectionFilter = (attempt: Attempt) => boolean;

/**
 * Returns a function that tells whether a connection is accepted or not filtered at all. The incoming interface is
 * inferred from the source address.
 */
export function filterOf(
  policy: Policy,
  allowlist: Allowlist,
  interfaces: readonly Interface[],
): ConnectionFilter {
  const own = new Set([...ownAddresses(interfaces), ...policy.serviceAddresses]);
  const networksOf = (isMeant: (name: string) => boolean): ((address: string) => boolean) => {
    const all = interfaces.flatMap((one) => (isMeant(one.name) ? one.addresses : []));
    return matcherOf(distinctNetworks(all.filter((one) => !one.startsWith('fe80:'))));
  };
  const isContainer = networksOf(isContainerBridge);
  const isOurContainer = networksOf((name) => policy.bridges.includes(name));
  const serviceAddresses = new Set(policy.serviceAddresses);
  const [inside, outside] = [containerFilter(policy, own), portFilter(policy, allowlist)];
  return (attempt) => {
    const { source, destination } = attempt;
    if (own.has(source) || source.startsWith('127.') || source === '::1') return true;
    if (isContainer(source)) return inside(attempt);
    if (serviceAddresses.has(destination)) return false;
    if (own.has(destination)) return outside(attempt);
    return !isOurContainer(destination);
  };
}

function containerFilter(
  { callees, groups, otherPorts }: Policy,
  own: ReadonlySet<string>,
): ConnectionFilter {
  if (callees === null) return () => true;
  const { numbers, places } = callersByDestination(callees);
  const isMember = matcherOf(groups[0] ?? []);
  return ({ protocol, source, destination, port }) => {
    if (isIpv6(source)) return true;
    const isAtHost = own.has(destination) || isMember(destination);
    const callers =
      places.get(`${destination} . ${protocol} . ${port}`) ??
      otherPorts?.[destination] ??
      (isAtHost ? numbers.get(`${protocol} . ${port}`) : undefined);
    return callers?.includes(source) ?? true;
  };
}

function portFilter(
  { neverClosed, rules, groups }: Policy,
  allowlist: Allowlist,
): ConnectionFilter {
  const byKey = new Map(rules.map((rule) => [ruleKey(rule), rule]));
  const inGroup = groups.map(matcherOf);
  const entries = allowlist?.map((entry) => ({
    ...entry,
    has: entry.from && matcherOf(entry.from),
  }));
  const admits = ({ from }: Rule, source: string): boolean =>
    from === null || inGroup[from.group]?.(source) === true || matcherOf(from.networks)(source);
  return ({ protocol, source, destination, port }) => {
    if (protocol === 'tcp' && neverClosed.includes(port)) return true;
    const rule =
      byKey.get(ruleKey({ protocol, port, at: destination })) ??
      byKey.get(ruleKey({ protocol, port, at: null }));
    if (rule !== undefined) return admits(rule, source);
    if (entries === undefined || (protocol === 'udp' && openUdpPorts.includes(port))) return true;
    return entries.some(
      (entry) => hasPort(entry, { protocol, port }) && (entry.has === null || entry.has(source)),
    );
  };
}

export function changedPorts(before: Policy, after: Policy): readonly Port[] {
  const groups = new Map<string, number>();
  const linesOf = (policy: Policy): Map<string, Port> => {
    const places = policy.groups.map((networks) => {
      const place = groups.get(networks.join()) ?? groups.size;
      groups.set(networks.join(), place);
      return place;
    });
    const lines = new Map<string, Port>();
    for (const rule of policy.rules) {
      const from = rule.from && `${places[rule.from.group]} ${rule.from.networks.join()}`;
      lines.set(`${ruleKey(rule)} ${from}`, rule);
    }
    for (const { protocol, number, port: inner, addresses, callers } of policy.callees ?? [])
      for (const port of number === null ? [inner] : [inner, number])
        lines.set(`${protocol} ${port} ${addresses.join()} < ${callers.join()}`, {
          protocol,
          port,
        });
    return lines;
  };
  const [old, now] = [linesOf(before), linesOf(after)];
  // Include removed rules, because their ports now fall under the allowlist, if there is one.
  const changed = [...now, ...old].filter(([line]) => !old.has(line) || !now.has(line));
  const ports = changed.map(
    ([, { protocol, port }]) => [`${protocol}${port}`, { protocol, port }] as const,
  );
  return [...new Map(ports).values()];
}
