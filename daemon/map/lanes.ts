/**
 * Sorts the map's boxes into groups, called lanes: hosts by network or metadata key, and services and storage by role.
 * Whether a host is online does not affect its lane.
 */
import type { KnownHost } from './input.ts';
import { byName } from './order.ts';
import { readNetwork } from '../../crdt/addresses/networks.ts';
import { failureDomainKeys } from '../../crdt/failure-domains.ts';

export interface Lane<T> {
  readonly name: string;
  readonly members: readonly T[];
}

export const byNetwork = 'network';

/**
 * The maximum number of lanes (groups of boxes) that are drawn separately. If there are more, the smallest ones are
 * merged into one.
 */
const lanesMax = 24;

/**
 * Groups hosts for display on the map. `by` is 'network' or a metadata key, and by default is chosen from the hosts'
 * metadata.
 */
export function hostLanes(
  hosts: readonly KnownHost[],
  by: string = defaultGroupKey(hosts),
): Lane<KnownHost>[] {
  const laneOf = ({ address, meta }: KnownHost): string | null => {
    if (by === byNetwork) return address === null ? null : networkOf(address);
    const value = Object.hasOwn(meta, by) ? meta[by] : '';
    return value === '' ? null : `${by}=${value}`;
  };
  return lanesOf(hosts, laneOf, {
    none: by === byNetwork ? 'address not known' : `without ${by}`,
    small: by === byNetwork ? 'small networks' : `rare values of ${by}`,
  });
}

/** Returns the first key for a site that more than half of the hosts have. */
function defaultGroupKey(hosts: readonly KnownHost[]): string {
  const having = (key: string): number =>
    hosts.filter(({ meta }) => Object.hasOwn(meta, key) && meta[key] !== '').length;
  return failureDomainKeys.find((key) => having(key) * 2 > hosts.length) ?? byNetwork;
}

export function roleLanes<T extends { readonly name: string; readonly role: string }>(
  members: readonly T[],
): Lane<T>[] {
  const laneOf = ({ role }: T): string | null => (role === '' ? null : `role ${role}`);
  return lanesOf(members, laneOf, { none: 'without a role', small: 'small roles' });
}

/**
 * Groups map items into lanes (titled groups of boxes). Lanes and their items are sorted by name, and the lanes for
 * ungrouped items and merged small groups come last.
 */
function lanesOf<T extends { readonly name: string }>(
  members: readonly T[],
  laneOf: (member: T) => string | null,
  labels: { readonly none: string; readonly small: string },
): Lane<T>[] {
  const groups = Map.groupBy(members, laneOf);
  const nowhere = groups.get(null) ?? [];
  groups.delete(null);
  const least = minLaneSize([...groups.values()].map(({ length }) => length));
  const own = [...groups].filter(([, group]) => group.length >= least);
  const small = [...groups.values()].filter((group) => group.length < least).flat();
  return [
    ...own.map(([name, group]) => ({ name: name ?? '', members: group })).toSorted(byName),
    { name: labels.small, members: small },
    { name: labels.none, members: nowhere },
  ]
    .filter((lane) => lane.members.length > 0)
    .map((lane) => ({ ...lane, members: lane.members.toSorted(byName) }));
}

/**
 * Returns how many items a group needs in order to be drawn separately instead of being merged with other small groups.
 * Groups of equal size are always treated the same.
 */
function minLaneSize(sizes: readonly number[]): number {
  let least = 0;
  while (sizes.filter((size) => size >= least).length > lanesMax) least++;
  return least;
}

/** Returns the conventional subnet of an IP address (/24 for IPv4, /64 for IPv6), or null if the address is invalid. */
export function networkOf(address: string): string | null {
  return readNetwork(`${address}/${address.includes(':') ? 64 : 24}`);
}
