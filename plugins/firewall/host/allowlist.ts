/**
 * The allowlist of the `closed` firewall policy, which blocks every port except those in this list and those that
 * Trellis opens. No side effects.
 */
import { portRangeText, type PortRange } from '../schema/settings.ts';
import type { DesiredHostPort } from '../schema/desired.ts';
import { distinctNetworks } from './networks.ts';
import { isProtocol, ruleKey, type Policy, type Port } from './policy.ts';
import { isPort } from '../../shared/network-rules.ts';
import { tunnelPort } from '../../../crdt/addresses/tunnel-address.ts';

export interface AllowlistEntry extends PortRange {
  /** The allowed networks, or null to allow anyone. */
  readonly from: readonly string[] | null;
}

/** An allowlist, or null if the `closed` policy is not in effect. */
export type Allowlist = readonly AllowlistEntry[] | null;

export interface Listener extends Port {
  /** The process's name, or '' if it is not visible. */
  readonly program: string;
}

/** The tunnel's port stays open, as do DHCP client ports, whose replies do not belong to any tracked connection. */
export const openUdpPorts = [68, 546, tunnelPort];

/**
 * The maximum number of ports that stay open automatically because a process was already listening on them when the
 * `closed` policy was enabled. The lowest ports come first.
 */
const takenMax = 500;

/**
 * Returns the listening ports that no Trellis rule covers, except SSH, DHCP and other ports that the firewall never
 * blocks.
 */
export function unmanagedListeners(all: readonly Listener[], policy: Policy): readonly Listener[] {
  const ours = new Set([
    ...policy.rules.map((rule) => ruleKey({ ...rule, at: null })),
    ...policy.neverClosed.map((port) => ruleKey({ protocol: 'tcp', port, at: null })),
    ...openUdpPorts.map((port) => ruleKey({ protocol: 'udp', port, at: null })),
  ]);
  return all.filter((one) => !ours.has(ruleKey({ ...one, at: null }))).slice(0, takenMax);
}

export function rangeOf({ protocol, port }: Port): PortRange {
  return { protocol, first: port, last: port };
}

/** Builds the allowlist. An operator's rule for a port overrides the automatic entry for an existing listener. */
export function buildAllowlist(
  taken: readonly Listener[],
  declared: readonly DesiredHostPort[],
): readonly AllowlistEntry[] {
  const entries = new Map<string, AllowlistEntry>();
  for (const range of taken.map(rangeOf))
    entries.set(portRangeText(range), { ...range, from: null });
  for (const { protocol, first, last, from } of declared) {
    const key = portRangeText({ protocol, first, last });
    if (from === false) entries.delete(key);
    else entries.set(key, { protocol, first, last, from: from === true ? null : from });
  }
  return validEntries([...entries.values()]);
}

export function validEntries(entries: readonly AllowlistEntry[]): readonly AllowlistEntry[] {
  return entries
    .filter(({ protocol, first, last }) => isProtocol(protocol) && isPort(first) && isPort(last))
    .filter(({ first, last }) => first <= last)
    .map(({ protocol, first, last, from }) => ({
      protocol,
      first,
      last,
      from: from === null ? null : distinctNetworks(from),
    }))
    .toSorted((a, b) => a.first - b.first || a.last - b.last || (a.protocol < b.protocol ? -1 : 1));
}

/** Whether the allowlist `after` may block a client that `before` accepts. Returns true when in doubt. */
export function isNarrower(after: Allowlist, before: Allowlist): boolean {
  if (after === null || before === null) return after !== null;
  return !before.every((entry) => after.some((one) => covers(one, entry)));
}

function covers(wide: AllowlistEntry, entry: AllowlistEntry): boolean {
  if (wide.protocol !== entry.protocol || wide.first > entry.first || wide.last < entry.last)
    return false;
  if (wide.from === null || entry.from === null) return wide.from === null;
  return distinctNetworks([...wide.from, ...entry.from]).join() === wide.from.join();
}
