/**
 * Renders a firewall policy as text for `nft -f`. No side effects.
 *
 * A single base chain runs after connection tracking and before address translation, where the port and addresses are
 * still those that the client used. Ports are looked up in hash tables, so their number does not affect the cost per
 * packet.
 *
 * An update flushes and refills the chains in one transaction. The table, base chain and sets are kept: otherwise a
 * packet could pass the new hook before the commit and the old hook after it and be filtered by neither, and the
 * counters would be lost.
 */
import { isIpv6, maskOf } from './networks.ts';
import { callersByDestination, type Policy, type Rule, isPlainPath } from './policy.ts';
import { openUdpPorts, type Allowlist } from './allowlist.ts';
import { aliasNetwork, probePort } from '../../../crdt/addresses/tunnel-address.ts';

export interface Table {
  /** The nftables text of the chains, without the hash that identifies the loaded table. */
  readonly body: string;
  /** The number of generated chains, which are named `w0`, `w1` and so on. */
  readonly numbered: number;
  /** The rules of the table in the `bridge` family, which exists only while there are any. */
  readonly bridged: readonly string[];
}

export const baseChain = 'judge';
const priority = -160;

const port = 'meta l4proto . th dport';
const portType = 'inet_proto . inet_service';

/** Dynamic sets that count packets. A full set stops counting new entries, but never affects a verdict. */
export const countingSets = {
  let_in: `type ${portType}; flags dynamic; size 32768;`,
  refused: `type ${portType}; flags dynamic; size 32768;`,
  walled: `type ${portType}; flags dynamic, timeout; timeout 1h; size 512;`,
  refused4: `type ${portType} . ipv4_addr; flags dynamic, timeout; timeout 1d; size 2048;`,
  refused6: `type ${portType} . ipv6_addr; flags dynamic, timeout; timeout 1d; size 2048;`,
  visitors4: `type ${portType} . ipv4_addr; flags dynamic, timeout; timeout 1d; size 2048;`,
  visitors6: `type ${portType} . ipv6_addr; flags dynamic, timeout; timeout 1d; size 2048;`,
  held: `type ${portType} . ipv4_addr . ipv4_addr; flags dynamic, timeout; timeout 1d; size 512;`,
} as const;

const verdictChains = {
  admit: [`update @let_in { ${port} counter }`, 'accept'],
  visit: [...noting('visitors'), 'goto admit'],
  refuse: [`update @refused { ${port} counter }`, ...noting('refused'), 'drop'],
  shut: [`update @walled { ${port} counter }`, 'drop'],
  hold: [`update @held { ${port} . ip saddr . ip daddr counter }`, 'drop'],
};

function noting(set: string): readonly string[] {
  return [`update @${set}4 { ${port} . ip saddr }`, `update @${set}6 { ${port} . ip6 saddr }`];
}

/** Names a generated chain. Identical rule lists share one chain. */
type NameChain = (rules: readonly string[]) => string;

/**
 * Builds the nftables table. `kept` is the confirmed allowlist. `tried` is a new, unconfirmed one, which applies
 * instead until the elements of the `trial` set time out.
 */
export function tableOf(
  policy: Policy,
  kept: Allowlist,
  tried: Allowlist = null,
  outgoing: Readonly<Record<string, readonly string[]>> = {},
): Table {
  const numbered = new Map<string, string>();
  const nameOf: NameChain = (rules) => {
    const text = rules.join('\n');
    const name = numbered.get(text) ?? `w${numbered.size}`;
    numbered.set(text, name);
    return name;
  };
  const chains = {
    outside: outsideRules(policy, nameOf),
    inside: insideRules(policy, nameOf),
    kept: allowlistRules(kept),
    tried: allowlistRules(tried),
    ...verdictChains,
    ...outgoing,
  };
  const body = [
    ...Object.entries(chains).map(([name, rules]) => `chain ${name} {\n${rules.join('\n')}\n}`),
    ...[...numbered].map(([text, name]) => `chain ${name} {\n${text}\n}`),
  ];
  return {
    body: [...entranceRules(policy), '}', ...body].join('\n'),
    numbered: numbered.size,
    bridged: bridgeRules(policy),
  };
}

/**
 * Filters the traffic between containers on one bridge, which reaches the `inet` table only if br_netfilter is loaded. Not
 * every kernel tracks connections on a bridge, so the rules admit all TCP packets except the first of a connection.
 */
function bridgeRules({ isolated = {} }: Policy): string[] {
  const addresses = Object.keys(isolated);
  if (addresses.length === 0) return [];
  const allowed = [...Map.groupBy(addresses, (one) => isolated[one]!.join(', '))].flatMap(
    ([callers, all]) =>
      callers === '' ? [] : `ip daddr { ${all.join(', ')} } ip saddr { ${callers} } accept`,
  );
  return [
    'tcp flags & (syn | ack) != syn accept',
    'iifname != "veth*" accept',
    ...allowed,
    `ip daddr { ${addresses.join(', ')} } drop`,
  ];
}

export interface Load {
  readonly name: string;
  readonly table: Table;
  /** A hash that identifies the loaded table later. */
  readonly stamp: string;
  /** The time until the unconfirmed rules are reverted, or 0 if there are none. */
  readonly trialMs: number;
  /** The number of generated chains in the loaded table, or null to recreate the table from scratch. */
  readonly formerNumbered: number | null;
}

export function loadText({ name, table, stamp, trialMs, formerNumbered }: Load): string {
  const ours = `inet ${name}`;
  const surplus = Array.from(
    { length: Math.max(0, (formerNumbered ?? 0) - table.numbered) },
    (_, index) => `delete chain ${ours} w${table.numbered + index}`,
  );
  const timeout = `timeout ${Math.ceil(trialMs)}ms`;
  return [
    ...(formerNumbered === null
      ? [removalText(name)]
      : [`flush table ${ours}`, `flush set ${ours} trial`, ...surplus]),
    `table ${ours} {`,
    'set trial { type nf_proto; flags timeout; }',
    ...Object.entries(countingSets).map(([set, form]) => `set ${set} { ${form} }`),
    `chain ${baseChain} {`,
    `type filter hook prerouting priority ${priority}; policy accept;`,
    `ct state established,related accept comment "${stamp}"`,
    table.body,
    '}',
    ...(table.bridged.length === 0 ? [] : bridgeTableText(name, table.bridged)),
    ...(trialMs > 0 ? [`add element ${ours} trial { ipv4 ${timeout}, ipv6 ${timeout} }`] : []),
    '',
  ].join('\n');
}

/** The hook comes before that of br_netfilter, and so sees the addresses that the client used. */
function bridgeTableText(name: string, rules: readonly string[]): string[] {
  return [
    `add table bridge ${name}`,
    `flush table bridge ${name}`,
    `table bridge ${name} {`,
    `chain ${baseChain} {`,
    'type filter hook prerouting priority -200; policy accept;',
    ...rules,
    '}',
    '}',
  ];
}

/** Returns the commands that remove a table. Adding it first ensures that the delete cannot fail. */
export function removalText(name: string): string {
  return `add table inet ${name}\ndelete table inet ${name}`;
}

/** Renders a rule with a list, or nothing if the list is empty, because nft has no syntax for an empty list. */
function listing(items: readonly (string | number)[], rule: (list: string) => string): string[] {
  return items.length === 0 ? [] : [rule(`{ ${items.join(', ')} }`)];
}

function fromRules(networks: readonly string[], verdict: string, before = ''): string[] {
  const families = { ip: networks.filter((one) => !isIpv6(one)), ip6: networks.filter(isIpv6) };
  return Object.entries(families).flatMap(([family, all]) =>
    // Write short lists as separate rules. Each list becomes a kernel set, and loading thousands of sets takes seconds.
    all.length <= 4
      ? all.map((one) => `${before}${family} saddr ${one} ${verdict}`)
      : listing(all, (list) => `${before}${family} saddr ${list} ${verdict}`),
  );
}

function entranceRules({ strangeBridges }: Policy): string[] {
  const strange = [...new Set(strangeBridges)].map((name) => `"${name}"`);
  return [
    'iifname "lo" accept',
    'meta l4proto != { tcp, udp } accept',
    ...listing(strange, (list) => `iifname ${list} goto outside`),
    ...['tr-*', 'br-*', 'docker0'].map((name) => `iifname "${name}" goto inside`),
    'goto outside',
  ];
}

function outsideRules(policy: Policy, nameOf: NameChain): string[] {
  const chains = new Map<number, string>();
  const verdictOf = (from: { readonly group: number } | null): string => {
    if (from === null) return 'goto admit';
    const chain =
      chains.get(from.group) ??
      nameOf([...fromRules(policy.groups[from.group] ?? [], 'goto admit'), 'goto refuse']);
    chains.set(from.group, chain);
    return `goto ${chain}`;
  };
  const byPlace = Map.groupBy(policy.rules, ({ at }) => (at === null ? '' : familyOf(at)));
  // Rules for a specific address come before rules for all addresses.
  const portRules = (['ip', 'ip6', ''] as const).flatMap((family) => {
    const [rules, key] = [byPlace.get(family) ?? [], `${family && `${family} daddr . `}${port}`];
    const entries = rules.map(
      (rule) =>
        `${placeOf(rule)} : ${isPlainPath(policy, rule) ? 'goto refuse' : verdictOf(rule.from)}`,
    );
    return [...networkRules(rules, key), ...listing(entries, (list) => `${key} vmap ${list}`)];
  });
  const { tunnel } = policy;
  const aliases = Object.entries(tunnel?.aliases ?? {}).map(
    ([alias, group]) => `${alias} : ${verdictOf({ group })}`,
  );
  return [
    ...(tunnel === undefined
      ? []
      : [
          `iifname != "${tunnel.link}" ip daddr ${tunnel.address} goto shut`,
          `iifname "${tunnel.link}" udp dport ${probePort} accept`,
        ]),
    ...listing(aliases, (list) => `ip daddr vmap ${list}`),
    // Block traffic from outside to service addresses. A neighboring machine could otherwise route those addresses to
    // this host and reach services as if it were a local container.
    ...listing(policy.serviceAddresses, (list) => `ip daddr ${list} goto shut`),
    ...policy.bridges.map((name) => `fib daddr oifname "${name}" goto shut`),
    'fib daddr type != local accept',
    ...listing(policy.neverClosed, (list) => `tcp dport ${list} accept`),
    ...portRules,
    ...listing(openUdpPorts, (list) => `udp dport ${list} accept`),
    'meta nfproto @trial goto tried',
    'goto kept',
  ];
}

function familyOf(address: string): 'ip' | 'ip6' {
  return isIpv6(address) ? 'ip6' : 'ip';
}

function placeOf({ at, protocol, port: number }: Rule): string {
  return `${at === null ? '' : `${at} . `}${protocol} . ${number}`;
}

/**
 * Renders one hash set of ports and networks per prefix length. The kernel takes a second to load ten thousand chains
 * or ranges, but only a tenth of that for these sets.
 */
function networkRules(rules: readonly Rule[], key: string): string[] {
  const byLength = new Map<string, string[]>();
  for (const rule of rules)
    for (const network of rule.from?.networks ?? []) {
      if (rule.at !== null && isIpv6(rule.at) !== isIpv6(network)) continue;
      const [address, length] = network.split('/');
      const kind = `${familyOf(network)} ${length}`;
      if (!byLength.has(kind)) byLength.set(kind, []);
      byLength.get(kind)?.push(`${placeOf(rule)} . ${address}`);
    }
  return [...byLength].flatMap(([kind, entries]) => {
    const [family, length] = kind.split(' ');
    const mask = maskOf(family === 'ip6', Number(length));
    return listing(entries, (list) => `${key} . ${family} saddr & ${mask} ${list} goto admit`);
  });
}

function insideRules(
  { callees, groups, rules, bridge, otherPorts = {}, tunnel }: Policy,
  nameOf: NameChain,
): string[] {
  const allowed = rules.filter(
    ({ protocol, from, desired }) =>
      protocol === 'tcp' && from !== null && desired.kind === 'fixed',
  );
  // Drop non-SYN packets that would start a new flow. After the firewall has closed a client's connection, a packet
  // from the container would otherwise make the kernel track it again as an outgoing connection.
  const ended = listing(
    // Include the protocol in the key, because a set of bare ports becomes a bitmap, which is slow to fill.
    [...new Set(allowed.map((rule) => `tcp . ${rule.port}`))],
    (list) =>
      `iifname "${bridge}" meta l4proto . th sport ${list} tcp flags & syn == 0 ct state new drop`,
  );
  if (callees === null) return [...ended, 'accept'];
  const { numbers, places } = callersByDestination(callees);
  const entries = (callers: ReadonlyMap<string, readonly string[]>): string[] =>
    [...callers].map(
      ([key, all]) => `${key} : goto ${nameOf([...fromRules(all, 'accept'), 'goto hold'])}`,
    );
  const byNumber = nameOf([
    ...listing(entries(numbers), (list) => `${port} vmap ${list}`),
    'accept',
  ]);
  const members = (groups[0] ?? []).filter((one) => !isIpv6(one));
  return [
    ...ended,
    'meta nfproto ipv6 accept',
    ...listing(entries(places), (list) => `ip daddr . ${port} vmap ${list}`),
    ...listing(entries(new Map(Object.entries(otherPorts))), (list) => `ip daddr vmap ${list}`),
    ...(tunnel === undefined ? [] : [`ip daddr ${aliasNetwork} fib daddr type unicast goto hold`]),
    `fib daddr type local goto ${byNumber}`,
    ...listing(members, (list) => `ip daddr ${list} goto ${byNumber}`),
    'accept',
  ];
}

function allowlistRules(allowlist: Allowlist): string[] {
  if (allowlist === null) return ['accept'];
  const rules = allowlist.flatMap(({ protocol, first, last, from }) => {
    const ports = `${protocol} dport ${first}${last === first ? '' : `-${last}`} `;
    return from === null ? [`${ports}goto visit`] : fromRules(from, 'goto visit', ports);
  });
  return [...rules, 'goto shut'];
}
