import type { Libp2p, Peer } from '@libp2p/interface';

/**
 * Keeps libp2p from recording a peer's protocol whenever a stream opens. Nothing reads that list, and the locked update
 * costs as much as a small request.
 */
export function skipProtocolRecords({ peerStore }: Libp2p): void {
  const merge = peerStore.merge.bind(peerStore);
  peerStore.merge = (id, data, options) =>
    Object.keys(data).join() === 'protocols'
      ? Promise.resolve({ id } as Peer)
      : merge(id, data, options);
}
