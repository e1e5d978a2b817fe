/**
 * Recovers the roster (the signed records of all hosts and operators) from other members when both local copies are
 * lost. Every received record is verified against the cluster ID, which is the hash of the root public key. Connecting
 * is still possible because the members' addresses are stored separately, and the members still recognize this host's
 * key.
 */
import type { NodeId } from '../../crdt/ids.ts';
import type { SignedBytes } from '../../crdt/records.ts';
import { systemCrypto } from '../base/crypto.ts';
import { ClusterError } from '../base/errors.ts';
import { tcpMultiaddr } from '../net/format-address.ts';
import type { Clock } from '../base/ports.ts';
import { Roster } from '../replication/access/roster.ts';
import { decodeMessage, encodeMessage } from '../replication/wire.ts';
import type { Store } from '../store/open-store.ts';
import type { PeerHint } from '../trust/join-wire.ts';
import { PeerNetwork, type NetworkOptions } from '../net/peer-network.ts';
import { storedHostFacts } from './local-host-fact.ts';
import { Journal } from '../replication/journal.ts';

export interface RosterRecoveryOptions extends Pick<
  NetworkOptions,
  'clusterId' | 'listen' | 'config' | 'random' | 'log'
> {
  readonly store: Store;
  /** The peer addresses that this host received when it joined. More recent addresses are read from disk. */
  readonly hints: readonly PeerHint[];
  readonly clock: Clock;
}

const responseMsMax = 60_000;
/**
 * The membership records arrive in several messages. After this long without a message, the responses so far are
 * considered complete.
 */
const quietMs = 300;
/**
 * How long to wait for the remaining members after the first response. The first to respond may be an outdated host
 * that was itself removed from the cluster without knowing it.
 */
const othersMsMax = 5_000;

/**
 * Fetches the membership records from other members, in the order in which they must be added. Throws ROSTER_LOST if no
 * member responds.
 */
export async function fetchRoster(options: RosterRecoveryOptions): Promise<readonly SignedBytes[]> {
  const { clusterId, store, clock, log } = options;
  const self = store.identity.nodeId;
  const addresses = knownAddresses(options);
  const roster = new Roster(clusterId, systemCrypto);
  const network = new PeerNetwork({
    ...options,
    seed: store.identity.seed,
    isMember: (node) => addresses.has(node),
    addressesOf: (node) => addresses.get(node) ?? [],
    nameOf: () => null,
    roster: () => [...addresses.keys()],
  });
  log.warn('roster.lost', { peers: addresses.size });
  const { promise, resolve, reject } = Promise.withResolvers<void>();
  const limit = clock.setTimer(responseMsMax, () =>
    reject(new ClusterError('ROSTER_LOST', { seconds: responseMsMax / 1_000 })),
  );
  let quiet = limit;
  let others = limit;
  let [isQuiet, isLate] = [false, false];
  const unheard = new Set(addresses.keys());
  const settle = (): void => {
    if (isQuiet && (isLate || unheard.size === 0)) resolve();
  };
  network.onPeer((peer, isConnected) => {
    // Report having no membership records, so that the peer sends all of them.
    const nothing = { t: 'det', back: true, r: new Uint8Array() } as const;
    if (isConnected) network.send(peer, encodeMessage(clusterId, nothing));
  });
  network.onFrame((from, frame) => {
    const message = decodeMessage(clusterId, frame);
    if ('rejected' in message || message.t !== 'push') return;
    unheard.delete(from);
    for (const signed of message.r ?? []) roster.accept(signed);
    if (roster.authority() === null || roster.memberEver(self) === null) return;
    limit.cancel();
    if (others === limit)
      others = clock.setTimer(othersMsMax, () => {
        isLate = true;
        settle();
      });
    isQuiet = false;
    quiet.cancel();
    quiet = clock.setTimer(quietMs, () => {
      isQuiet = true;
      settle();
    });
  });
  try {
    await network.start();
    await promise;
  } finally {
    limit.cancel();
    quiet.cancel();
    others.cancel();
    await network.stop();
  }
  return [...roster.records().values()];
}

function knownAddresses({ store, hints }: RosterRecoveryOptions): Map<NodeId, readonly string[]> {
  const known = new Map(hints.map((hint) => [hint.node as NodeId, hint.addresses]));
  for (const [node, fact] of storedHostFacts(new Journal(store.storage).addresses())) {
    const hosts = [fact.advertise, ...fact.addresses].filter((one) => one !== '');
    const multiaddrs = hosts.map((host) => tcpMultiaddr(host, fact.peerPort));
    known.set(node, [...new Set([...multiaddrs, ...(known.get(node) ?? [])])]);
  }
  known.delete(store.identity.nodeId);
  return known;
}
