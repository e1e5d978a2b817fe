/** Simulated machines have no WireGuard, so they reach each other at their own addresses. */
export function sendsThroughTunnel(): boolean {
  return false;
}
