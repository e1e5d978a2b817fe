/** Runs real network nodes on loopback for the tests of daemon/net. */
import { hex } from '../../../crdt/ids.ts';
import type { ClusterId, NodeId } from '../../../crdt/ids.ts';
import { defaultConfig } from '../../../daemon/base/config.ts';
import type { Config } from '../../../daemon/base/config.ts';
import { keyPairFromSeed } from '../../../daemon/base/crypto.ts';
import { silentLog } from '../../../daemon/base/logger.ts';
import { PeerNetwork } from '../../../daemon/net/peer-network.ts';
import { systemRandom } from '../../../daemon/base/random.ts';
import { eventually } from '../../await.ts';
import type { NetworkLimits } from '../../../daemon/net/limits.ts';

export const clusterA = 'a'.repeat(32) as ClusterId;
export const clusterB = 'b'.repeat(32) as ClusterId;

export interface TestNode {
  readonly id: NodeId;
  readonly seed: Uint8Array;
  readonly network: PeerNetwork;
  readonly frames: { from: NodeId; text: string }[];
  readonly peerEvents: { peer: NodeId; isConnected: boolean }[];
}

export interface NodeOptions {
  readonly seed?: Uint8Array;
  readonly clusterId?: ClusterId;
  readonly limits?: Partial<NetworkLimits>;
  readonly config?: Config;
  readonly port?: number;
  /**
   * A dedicated address for a port that is reused later, so that no outgoing connection, not even a self-connection,
   * takes the port in between.
   */
  readonly address?: string;
  /** Sets custom handlers before the start, replacing those that record frames and peer events. */
  readonly prepare?: (network: PeerNetwork) => void;
}

/** A test cluster whose members know each other's keys and addresses. Tests may modify `addresses` and `roster`. */
export class TestCluster {
  readonly addresses = new Map<NodeId, string>();
  readonly roster = new Set<NodeId>();
  readonly #nodes: TestNode[] = [];

  /** Starts a node and adds it to the roster, unless `isStranger` is set. */
  async start(options: NodeOptions & { readonly isStranger?: boolean } = {}): Promise<TestNode> {
    const seed = options.seed ?? systemRandom.bytes(32);
    const id = hex(keyPairFromSeed(seed).publicKey) as NodeId;
    if (options.isStranger !== true) this.roster.add(id);
    const network = new PeerNetwork({
      seed,
      clusterId: options.clusterId ?? clusterA,
      listen: [`/ip4/${options.address ?? '127.0.0.1'}/tcp/${options.port ?? 0}`],
      isMember: (node) => this.roster.has(node),
      addressesOf: (node) => [this.addresses.get(node) ?? []].flat(),
      nameOf: (node) => (this.roster.has(node) ? `h${[...this.roster].indexOf(node)}` : null),
      roster: () => [...this.roster],
      log: silentLog,
      config: options.config ?? defaultConfig,
      random: systemRandom,
      limits: { ...options.limits },
    });
    const node: TestNode = { id, seed, network, frames: [], peerEvents: [] };
    network.onFrame((from, frame) =>
      node.frames.push({ from, text: new TextDecoder().decode(frame) }),
    );
    network.onPeer((peer, isConnected) => node.peerEvents.push({ peer, isConnected }));
    options.prepare?.(network);
    this.#nodes.push(node);
    await network.start();
    if (options.isStranger !== true) this.addresses.set(id, addressOf(node));
    this.changed();
    return node;
  }

  /** Notifies all nodes that the roster or the addresses have changed. */
  changed(): void {
    for (const { network } of this.#nodes) network.rosterChanged();
  }

  async stop(node: TestNode): Promise<void> {
    this.#nodes.splice(this.#nodes.indexOf(node), 1);
    await node.network.stop();
  }

  async close(): Promise<void> {
    await Promise.all(this.#nodes.splice(0).map(({ network }) => network.stop()));
  }
}

export function addressOf(node: TestNode): string {
  return node.network.listening()[0] ?? '';
}

export function bytes(text: string): Uint8Array {
  return new TextEncoder().encode(text);
}

export async function meshed(nodes: readonly TestNode[]): Promise<void> {
  await eventually(
    () => nodes.every(({ network }) => network.connected().length === nodes.length - 1),
    { withinMs: 10_000, what: 'all hosts are connected to each other' },
  );
}
