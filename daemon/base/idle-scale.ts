/**
 * Returns the factor by which a large cluster slows down periodic work that involves every peer, such as keepalives, so
 * that an idle host's traffic and CPU usage stop growing with the cluster. Failure detection does not depend on it.
 */
export function idleScale(peers: number): number {
  return Math.max(1, peers / 125);
}
