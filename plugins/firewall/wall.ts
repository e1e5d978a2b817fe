/** The wall of `closed`: of the ports that Trellis has not opened, only those in this list stay open. Pure. */
import { portRangeText } from '../../crdt/firewall-settings.ts';
import type { PortRange } from '../../crdt/firewall-settings.ts';
import type { DesiredHostPort } from '../firewall-api.ts';
import { distinctNetworks } from './networks.ts';
import { isPort, isProtocol, ruleKey } from './policy.ts';
import type { Policy, Protocol } from './policy.ts';

export interface Door extends PortRange {
  /** Null: everybody. */
  readonly from: readonly string[] | null;
}

/** Null: there is no wall. */
export type Wall = readonly Door[] | null;

export interface Listener {
  readonly protocol: Protocol;
  readonly port: number;
  /** As people know it; '': not to be seen. */
  readonly program: string;
}

/** Answers of DHCP servers belong to no connection that the kernel knows. */
export const dhcpPorts = [68, 546];

/** A host with more takes over the lowest. */
const takenMax = 500;

/** Listeners that no rule is about, and that may be closed. */
export function othersListeners(all: readonly Listener[], policy: Policy): readonly Listener[] {
  const ours = new Set([
    ...policy.rules.map((rule) => ruleKey({ ...rule, at: null })),
    ...policy.neverClosed.map((port) => ruleKey({ protocol: 'tcp', port, at: null })),
    ...dhcpPorts.map((port) => ruleKey({ protocol: 'udp', port, at: null })),
  ]);
  return all.filter((one) => !ours.has(ruleKey({ ...one, at: null }))).slice(0, takenMax);
}

export function rangeOf({ protocol, port }: Pick<Listener, 'protocol' | 'port'>): PortRange {
  return { protocol, first: port, last: port };
}

/** An operator's word on a port comes before its having been taken over. */
export function wallOf(
  taken: readonly Listener[],
  said: readonly DesiredHostPort[],
): readonly Door[] {
  const doors = new Map<string, Door>();
  for (const range of taken.map(rangeOf)) doors.set(portRangeText(range), { ...range, from: null });
  for (const { protocol, first, last, from } of said) {
    const key = portRangeText({ protocol, first, last });
    if (from === false) doors.delete(key);
    else doors.set(key, { protocol, first, last, from: from === true ? null : from });
  }
  return checkedDoors([...doors.values()]);
}

/** Sorted, and with nothing but ports and networks. */
export function checkedDoors(doors: readonly Door[]): readonly Door[] {
  return doors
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

/** May somebody who gets through `before` be kept out by `after`? In doubt, yes. */
export function isNarrower(after: Wall, before: Wall): boolean {
  if (after === null || before === null) return after !== null;
  return !before.every((door) => after.some((one) => covers(one, door)));
}

function covers(wide: Door, door: Door): boolean {
  if (wide.protocol !== door.protocol || wide.first > door.first || wide.last < door.last)
    return false;
  if (wide.from === null || door.from === null) return wide.from === null;
  return distinctNetworks([...wide.from, ...door.from]).join() === wide.from.join();
}
