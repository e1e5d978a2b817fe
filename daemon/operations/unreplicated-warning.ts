/**
 * Warns when the configuration is changed on a host that cannot reach most other hosts, because they will not act on
 * the change until they reconnect.
 */
import type { NodeApi } from '../node-api.ts';

/** Returns the warning, or null if a majority of the hosts is reachable. */
export function unreplicatedWarning(node: NodeApi): string | null {
  const all = node.hosts().filter(({ env, liveness }) => env === node.env && liveness !== 'left');
  const unreachable = all.filter(
    ({ id, liveness }) => id !== node.self.host && liveness !== 'alive',
  );
  if (unreachable.length * 2 < all.length) return null;
  return unreachable.length === all.length - 1
    ? 'no other host has this change yet: all of them are unreachable and will receive it when they reconnect'
    : `${unreachable.length} of ${all.length} hosts do not have this change yet: they are unreachable and will receive it when they reconnect`;
}
