/** Maps host IDs to host names for display. */
import type { NodeApi } from '../node-api.ts';

/**
 * Matches a host ID. Messages from the guard process, which manages leases, contain IDs because it does not know host
 * names.
 */
const hostId = /\b[0-9a-f]{32}\b/g;

/** Replaces every known host ID in `text` with the host's name. `names` maps IDs to names. */
export function withHostNames(text: string, names: ReadonlyMap<string, string>): string {
  return text.replaceAll(hostId, (id) => names.get(id) ?? id);
}

/** Returns display names by host ID, including hosts of other environments and this one's former members. */
export function hostNames(
  node: Pick<NodeApi, 'allHosts' | 'formerHosts'>,
): ReadonlyMap<string, string> {
  const hosts = node.allHosts();
  const taken = new Set(hosts.map(({ name }) => name));
  const previous = node.formerHosts().map(({ id, name }) => {
    // Append "(removed)" to the name of a removed host if a current host has the same name.
    return [id, taken.has(name) ? `${name} (removed)` : name] as const;
  });
  return new Map<string, string>([
    ...previous,
    ...hosts.map(({ id, name }) => [id, name] as const),
  ]);
}
