/** Groups peers by environment. Each host's web UI shows only that host's environment. */
import type { LiveCluster } from '../../live/topics.ts';

type Peer = LiveCluster['peers'][number];

/** Returns the peers in the same environment, whose web UI shows the same data. */
export function peersInEnvironment({
  env,
  peers,
}: Pick<LiveCluster, 'env' | 'peers'>): readonly Peer[] {
  return peers.filter((peer) => peer.env === undefined || peer.env === env);
}

/** Returns the first peer of each other environment, keyed by environment name. */
export function otherEnvironments({
  env,
  peers,
}: Pick<LiveCluster, 'env' | 'peers'>): ReadonlyMap<string, Peer> {
  const others = new Map<string, Peer>();
  for (const peer of peers)
    if (peer.env !== undefined && peer.env !== env && !others.has(peer.env))
      others.set(peer.env, peer);
  return others;
}
