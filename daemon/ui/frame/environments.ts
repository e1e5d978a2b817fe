/** Groups the other hosts of the cluster by environment. */
import type { LiveCluster } from '../../answers/live.ts';

type Peer = LiveCluster['peers'][number];
type Known = Pick<LiveCluster, 'env' | 'peers'>;

/** Returns the other hosts of the environment that is shown. Their web UIs show the same data. */
export function peersInEnvironment({ env, peers }: Known): readonly Peer[] {
  return peers.filter((peer) => peer.env === undefined || peer.env === env);
}

/** Returns one host from each of the other environments, keyed by environment name. */
export function otherEnvironments({ env, peers }: Known): ReadonlyMap<string, Peer> {
  const others = new Map<string, Peer>();
  for (const peer of peers)
    if (peer.env !== undefined && peer.env !== env && !others.has(peer.env))
      others.set(peer.env, peer);
  return others;
}
