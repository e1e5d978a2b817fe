/** Warns when an edit is made on a host that cannot reach most other hosts, which therefore do not act on it yet. */
import type { NodeApi } from '../node-api.ts';

/** Returns the warning, or null if a majority of the hosts is reachable. */
export function unheardWords(node: NodeApi): string | null {
  const all = node.hosts().filter(({ env, liveness }) => env === node.env && liveness !== 'left');
  const silent = all.filter(({ id, liveness }) => id !== node.self.host && liveness !== 'alive');
  if (silent.length * 2 < all.length) return null;
  return silent.length === all.length - 1
    ? 'no other host has this change yet: all of them are unreachable and will receive it when they reconnect'
    : `${silent.length} of ${all.length} hosts do not have this change yet: they are unreachable and will receive it when they reconnect`;
}
