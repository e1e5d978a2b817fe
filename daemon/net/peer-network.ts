/**
 * The peer-to-peer network: messaging for the replication and membership protocols, and remote calls, streams and file
 * transfers for the rest of the daemon. Addresses are multiaddrs without a peer ID, such as '/ip4/10.0.0.2/tcp/7440'.
 *
 * It uses libp2p with TCP, Noise and yamux only. The identify, ping and pubsub services are omitted: hosts publish
 * their addresses through Trellis's own replication, and a protocol that is not registered needs no access control. See
 * ADR 4.
 */
import { generateKeyPairFromSeed } from '@libp2p/crypto/keys';
import type { Connection, Libp2p, Stream, Peer } from '@libp2p/interface';
import { tcp } from '@libp2p/tcp';
import { yamux } from '@libp2p/yamux';
import { createLibp2p } from 'libp2p';
import { hex, type NodeId, type ClusterId } from '../../crdt/ids.ts';
import { keyPairFromSeed } from '../base/crypto.ts';
import { ClusterError, invariant, reasonOf } from '../base/errors.ts';
import { BlobPeers } from './blob-peers.ts';
import { Bulk } from './bulk.ts';
import { Dialer } from './dialer.ts';
import { ConnectionAdmission } from './connection-admission.ts';
import { protocolMax, protocolMin, type Hello } from './hello.ts';
import { idleScale } from '../base/idle-scale.ts';
import { Link } from './link.ts';
import { watchLocalAddresses } from './local-addresses.ts';
import { hostOf, nodeIdOf, peerIdOf, portOf } from './peer-ids.ts';
import { Pacer } from './pacer.ts';
import { defaultLimits, zeroCounters, type NetworkCounters, type NetworkLimits } from './limits.ts';
import { respondsToTcp } from './gateway.ts';
import { Redial } from './redial.ts';
import {
  streamProtocols,
  Rpc,
  type CallHandler,
  type CallOptions,
  type MessageStream,
  type StreamHandler,
  type StreamPurpose,
} from './rpc.ts';
import {
  acceptSession,
  HandshakeError,
  openSession,
  type SessionOptions,
  type Session,
} from './session.ts';
import { abortConnection } from './abort-connection.ts';
import { noiseWithCoalescedWrites } from './coalesced-writes.ts';
import type { Config } from '../base/config.ts';
import type { Log, Network, Random } from '../base/ports.ts';

/**
 * The largest receive window of a stream. The read buffer is twice this size, so that it cannot overflow and abort the
 * stream while reading is paused.
 */
const windowBytesMax = 4 << 20;
const readBufferBytesMax = 2 * windowBytesMax;
/**
 * A value high enough to disable libp2p's connection limits. Trellis enforces its own, so that rejections can be
 * counted.
 */
const effectivelyUnlimited = 1_000_000;
/** Longer than the time between two pings in the largest cluster. */
const socketIdleMs = 300_000;

type Serve = (node: NodeId, stream: Stream, connection: Connection) => Promise<void>;

export interface NetworkOptions {
  /** The 32-byte secret seed of the key that identifies this daemon to its peers. */
  readonly seed: Uint8Array;
  readonly clusterId: ClusterId;
  /** The multiaddrs to listen on. Port 0 picks a free port. The production default is ['/ip4/0.0.0.0/tcp/7440']. */
  readonly listen: readonly string[];
  /** Whether a node is allowed to connect. Called for every connection and stream, so it must be fast and synchronous. */
  readonly isMember: (node: NodeId) => boolean;
  /** Returns the known addresses of a node, in the order in which to try them. */
  readonly addressesOf: (node: NodeId) => readonly string[];
  /** Returns the name of a node's host, or null if it is unknown. */
  readonly nameOf: (node: NodeId) => string | null;
  /** Returns all members to connect to, including dead ones. This node is skipped if it is listed. */
  readonly roster: () => readonly NodeId[];
  readonly log: Log;
  readonly config: Config;
  /** The source of jitter for reconnection delays. */
  readonly random: Random;
  readonly limits?: Partial<NetworkLimits>;
}

/** No sockets are opened until `start` is called. */
export class PeerNetwork implements Network {
  readonly self: NodeId;
  /** Identifies this start of the daemon. */
  readonly run: string;
  readonly blobs: BlobPeers;
  readonly #options: NetworkOptions;
  readonly #limits: NetworkLimits;
  readonly #counters = { ...zeroCounters };
  readonly #hello: Hello;
  readonly #admission: ConnectionAdmission;
  readonly #redial: Redial;
  readonly #dialer: Dialer;
  readonly #bulk: Bulk;
  readonly #rpc: Rpc;
  readonly #links = new Map<NodeId, Link>();
  readonly #addresses = new Map<NodeId, string>();
  /** The number of inbound streams being handled, per protocol and member. */
  readonly #serving = new Map<string, number>();
  readonly #idleSince = new WeakMap<Connection, number>();
  #libp2p: Libp2p | null = null;
  #port = 0;
  #sweepTimer: NodeJS.Timeout | undefined;
  #stopWatching: () => void = () => {};
  #onFrame: (from: NodeId, frame: Uint8Array) => void = () => {};
  #onPeer: (peer: NodeId, isConnected: boolean) => void = () => {};
  #onSession: (peer: NodeId, run: string) => void = () => {};

  constructor(options: NetworkOptions) {
    this.#options = options;
    this.#limits = { ...defaultLimits, ...options.limits };
    this.self = hex(keyPairFromSeed(options.seed).publicKey) as NodeId;
    const { clusterId, random } = options;
    this.run = hex(random.bytes(8));
    this.#hello = { clusterId, min: protocolMin, max: protocolMax, run: this.run };
    const parts = { ...options, self: this.self, limits: this.#limits, counters: this.#counters };
    this.#admission = new ConnectionAdmission({
      ...parts,
      connectionsOf: (node) => this.#connectionsOf(node).length,
    });
    this.#dialer = new Dialer({
      ...parts,
      connect: (address, signal) => {
        invariant(this.#libp2p !== null, 'the network must have been started');
        return this.#libp2p.dial(address, { force: true, signal });
      },
    });
    this.#redial = new Redial({
      ...parts,
      isConnected: (node) => this.#control(node) !== null,
      dial: (node) => this.#dialControl(node),
      onFailure: (node, error) => {
        if (error instanceof HandshakeError) this.#refused(node, error);
        else options.log.debug('net.dial-failed', { node, reason: reasonOf(error) });
      },
    });
    this.#bulk = new Bulk({
      ...parts,
      dialer: this.#dialer,
      controlConnection: (node) => this.#control(node),
      lastSeen: (node) => this.#lastSeen(node),
      nameOf: (node) => options.nameOf(node) ?? node.slice(0, 12),
    });
    const { blobBytesPerSecondMax, blobChunkBytes } = this.#limits;
    const pacer = new Pacer(blobBytesPerSecondMax, 2 * blobChunkBytes);
    const transfers = { ...parts, bulk: this.#bulk, pacer };
    this.#rpc = new Rpc({ ...transfers, protocol: (name) => this.#protocol(name) });
    const connected = (): readonly NodeId[] => this.connected();
    this.blobs = new BlobPeers({ ...transfers, protocol: this.#protocol('blob'), connected });
  }

  /** Starts listening and dialing the members. Throws PORT_TAKEN if the port is in use. */
  async start(): Promise<void> {
    invariant(this.#libp2p === null, 'the network must be started only once');
    const libp2p = await this.#createLibp2p();
    this.#libp2p = libp2p;
    skipProtocolRecords(libp2p);
    await this.#register(libp2p);
    try {
      await libp2p.start();
    } catch (error) {
      const port = portOf(this.#options.listen[0] ?? '');
      if (!/EADDRINUSE/.test(deepReason(error))) throw error;
      const details = { port, host: 'this host', owner: 'another process' };
      throw new ClusterError('PORT_TAKEN', details, error);
    }
    this.#admission.isOpen = true;
    this.#sweepTimer = setInterval(() => this.#sweep(), this.#limits.sweepMs).unref();
    this.#stopWatching = watchLocalAddresses(() => this.localAddressesChanged());
    this.rosterChanged();
  }

  /**
   * Closes every connection. Socket timers keep the process alive for about another second, so the caller should exit
   * explicitly.
   */
  async stop(): Promise<void> {
    this.#admission.isOpen = false;
    this.#redial.stop();
    this.#stopWatching();
    clearInterval(this.#sweepTimer);
    // Flush the queued frames, and then abort the connections, because the library's graceful close takes half a second
    // for each.
    await Promise.allSettled([...this.#links.values()].map((link) => link.finish()));
    for (const connection of this.#libp2p?.getConnections() ?? [])
      abortConnection(connection, 'stopping');
    await this.#libp2p?.stop();
  }

  send(to: NodeId, frame: Uint8Array): void {
    if (frame.length > this.#options.config.frameBytesMax) {
      this.#counters.framesDroppedTooLarge++;
      this.#options.log.warn('net.frame-too-large', { to, bytes: frame.length });
      return;
    }
    const link = this.#links.get(to);
    if (link === undefined) this.#counters.framesDroppedUnconnected++;
    else link.send(frame);
  }

  probeMachine(peer: NodeId, onResponse: () => void): void {
    const [address] = this.#dialer.addresses(peer);
    if (address === undefined) return;
    void respondsToTcp(hostOf(address), portOf(address)).then((isUp) => isUp && onResponse());
  }

  onFrame(handle: (from: NodeId, frame: Uint8Array) => void): void {
    this.#onFrame = handle;
  }

  onPeer(handle: (peer: NodeId, isConnected: boolean) => void): void {
    this.#onPeer = handle;
  }

  /** Sets the single handler that learns the peer's run ID from every completed handshake. */
  onSession(handle: (peer: NodeId, run: string) => void): void {
    this.#onSession = handle;
  }

  connected(): readonly NodeId[] {
    return [...this.#links].flatMap(([node, link]) => (link.session === null ? [] : [node]));
  }

  /** Returns the source address of a member's inbound connection, or an empty list if this host dialed the member. */
  seenAt(node: NodeId): readonly string[] {
    const connection = this.#control(node);
    return connection?.direction === 'inbound' ? [hostOf(connection.remoteAddr)] : [];
  }

  /**
   * Call this when the member list or a member's address changes. It dials unconnected members and disconnects hosts
   * that are no longer members.
   */
  rosterChanged(): void {
    const members = new Set(this.#options.roster().filter((node) => node !== this.self));
    for (const node of this.#addresses.keys()) if (!members.has(node)) this.#forget(node);
    const hosts = new Set<string>();
    for (const node of members) {
      const addresses = this.#options.addressesOf(node);
      for (const address of addresses) hosts.add(hostOf(address));
      const text = addresses.join(' ');
      const before = this.#addresses.get(node);
      this.#addresses.set(node, text);
      if (this.#libp2p === null) continue;
      this.#redial.want(node);
      if (before !== undefined && before !== text) this.#redial.hurry(node);
    }
    this.#admission.knownHosts = hosts;
    this.#closeNonMembers();
  }

  /**
   * Drops all connections to a node and redials immediately. Used when the failure detector finds the node
   * unresponsive.
   */
  disconnect(node: NodeId, reason: string): void {
    this.#links.get(node)?.drop(reason);
    this.#bulk.drop(node, reason);
    for (const connection of this.#connectionsOf(node)) abortConnection(connection, reason);
    this.#redial.hurry(node);
  }

  /**
   * Handles a change of this host's addresses by closing unresponsive sessions and redialing all members. The network
   * already watches the interfaces, but extra calls are harmless.
   */
  localAddressesChanged(): void {
    for (const [node, link] of this.#links) {
      this.#bulk.drop(node, "this host's addresses changed");
      void link.verify();
    }
    for (const node of this.#addresses.keys()) this.#redial.hurry(node);
  }

  /** Returns the listening addresses with their actual ports. A wildcard is expanded to one address per interface. */
  listening(): readonly string[] {
    const manager = this.#libp2p?.getMultiaddrs() ?? [];
    return manager.map((address) => address.toString().replace(/\/p2p\/.*/, ''));
  }

  /**
   * Returns the TCP port of the first listener, or 0 before the network has started. It is cached because every status
   * update needs it, and the library would scan all interfaces each time.
   */
  port(): number {
    if (this.#port === 0) this.#port = portOf(this.listening()[0] ?? '');
    return this.#port;
  }

  remoteAddresses(node: NodeId): readonly string[] {
    return this.#connectionsOf(node).map(({ remoteAddr }) => hostOf(remoteAddr));
  }

  counters(): NetworkCounters {
    return { ...this.#counters, connections: this.#libp2p?.getConnections().length ?? 0 };
  }

  /**
   * Sends a request and returns the reply. Throws HOST_UNREACHABLE if there is no connection or it is lost, TIMED_OUT,
   * or the peer's ClusterError.
   */
  call(node: NodeId, request: Uint8Array, options?: CallOptions): Promise<Uint8Array> {
    return this.#rpc.call(node, request, options);
  }

  /** Sets the single handler for incoming calls. If it throws, the error's code and details are sent to the caller. */
  onCall(handle: CallHandler): void {
    this.#rpc.onCall(handle);
  }

  /** Opens a bidirectional message stream to a node. Throws HOST_UNREACHABLE. */
  openStream(
    node: NodeId,
    options: { readonly signal?: AbortSignal; readonly purpose?: StreamPurpose } = {},
  ): Promise<MessageStream> {
    return this.#rpc.openStream(node, options.purpose ?? 'calls', options.signal);
  }

  /**
   * Sets the handler for incoming streams with the given purpose. The stream is closed when the handler returns, and
   * aborted if it throws.
   */
  onStream(handle: StreamHandler, purpose: StreamPurpose = 'calls'): void {
    this.#rpc.onStream(handle, purpose);
  }

  async #createLibp2p(): Promise<Libp2p> {
    const { seed, listen } = this.#options;
    const limits = this.#limits;
    return createLibp2p({
      start: false,
      privateKey: await generateKeyPairFromSeed('Ed25519', seed),
      addresses: { listen: [...listen] },
      transports: [
        tcp({
          maxConnections: limits.connectionsMax + limits.unprovenMax,
          inboundSocketInactivityTimeout: socketIdleMs,
          outboundSocketInactivityTimeout: socketIdleMs,
        }),
      ],
      connectionEncrypters: [noiseWithCoalescedWrites()],
      streamMuxers: [
        yamux({
          enableKeepAlive: false,
          maxInboundStreams: 4 * limits.streamsPerPeerMax,
          streamOptions: {
            maxStreamWindowSize: windowBytesMax,
            maxReadBufferLength: readBufferBytesMax,
          },
        }),
      ],
      connectionGater: this.#admission.gater,
      connectionManager: {
        maxConnections: limits.connectionsMax,
        maxIncomingPendingConnections: effectivelyUnlimited,
        inboundConnectionThreshold: effectivelyUnlimited,
        inboundUpgradeTimeout: limits.handshakeMsMax,
        inboundStreamProtocolNegotiationTimeout: limits.streamStepMs,
        maxParallelDials: 2 * limits.dialsParallelMax,
      },
      // Disable libp2p's connection monitor, because Trellis detects dead connections itself (see `Link.tick`).
      connectionMonitor: { enabled: false },
    });
  }

  /**
   * Registers the protocol handlers. This must happen before listening starts, so that the first connection finds all
   * of them.
   */
  async #register(libp2p: Libp2p): Promise<void> {
    const few = 4;
    const many = this.#limits.streamsPerPeerMax;
    const protocols: [name: string, streamsMax: number, serve: Serve][] = [
      ['ctl', few, (node, stream, connection) => this.#accept(node, stream, connection)],
      ['rpc', many, (node, stream) => this.#rpc.serveCall(node, stream)],
      ['blob', many, (node, stream) => this.blobs.answer(node, stream)],
    ];
    for (const purpose of Object.keys(streamProtocols) as StreamPurpose[]) {
      const serve: Serve = (node, stream) => this.#rpc.serveStream(node, stream, purpose);
      protocols.push([streamProtocols[purpose], purpose === 'keys' ? few : many, serve]);
    }
    for (const [name, streamsMax, serve] of protocols) {
      const handle = (stream: Stream, connection: Connection): void => {
        const node = this.#memberOn(connection);
        // The peer may have been removed from the cluster since it connected.
        if (node === null) stream.abort(new Error('not a member'));
        else
          void this.#serveCounted(`${name} ${node}`, stream, () => serve(node, stream, connection));
      };
      const limits = { maxInboundStreams: streamsMax, maxOutboundStreams: streamsMax };
      await libp2p.handle(this.#protocol(name), handle, limits);
    }
  }

  #memberOn(connection: Connection): NodeId | null {
    const node = nodeIdOf(connection.remotePeer);
    return node !== null && this.#options.isMember(node) ? node : null;
  }

  /**
   * Enforces the stream limit per member. The library only limits streams per connection, and a member may have several
   * connections.
   */
  async #serveCounted(key: string, stream: Stream, serve: () => Promise<void>): Promise<void> {
    const serving = this.#serving.get(key) ?? 0;
    if (serving >= this.#limits.streamsPerPeerMax) {
      this.#counters.streamsRefused++;
      stream.abort(new Error('too many streams'));
      return;
    }
    this.#serving.set(key, serving + 1);
    try {
      await serve();
    } finally {
      const left = (this.#serving.get(key) ?? 1) - 1;
      if (left > 0) this.#serving.set(key, left);
      else this.#serving.delete(key);
    }
  }

  async #dialControl(node: NodeId): Promise<void> {
    const open = async (connection: Connection, signal: AbortSignal): Promise<void> => {
      const options = this.#sessionOptions(signal);
      this.#adopt(node, await openSession(connection, this.#protocol('ctl'), options));
    };
    await this.#dialer.dial(node, open, () => this.#control(node) === null);
  }

  async #accept(node: NodeId, stream: Stream, connection: Connection): Promise<void> {
    const signal = AbortSignal.timeout(this.#limits.handshakeMsMax);
    const options = this.#sessionOptions(signal);
    try {
      this.#adopt(node, await acceptSession(stream, connection, options));
    } catch (error) {
      this.#refused(node, error);
      abortConnection(connection, 'handshake on the control stream failed');
    }
  }

  #adopt(node: NodeId, session: Session): void {
    this.#link(node).add(session);
    this.#onSession(node, session.run);
  }

  /** The frame size limit includes one extra byte for the frame type. */
  #sessionOptions(signal: AbortSignal): SessionOptions {
    return { hello: this.#hello, frameBytesMax: this.#options.config.frameBytesMax + 1, signal };
  }

  #refused(node: NodeId, error: unknown): void {
    this.#counters.protocolErrors++;
    this.#options.log.warn('net.handshake-refused', { node, reason: reasonOf(error) });
  }

  #link(node: NodeId): Link {
    let link = this.#links.get(node);
    if (link !== undefined) return link;
    link = new Link({
      self: this.self,
      node,
      limits: this.#limits,
      counters: this.#counters,
      log: this.#options.log,
      onFrame: (from, frame) => this.#onFrame(from, frame),
      onPeer: (peer, isConnected) => {
        this.#options.log.debug('net.peer', { peer, isConnected });
        if (isConnected) this.#redial.connected(peer);
        this.#onPeer(peer, isConnected);
      },
      onLost: (livedMs) => this.#redial.lost(node, livedMs),
    });
    this.#links.set(node, link);
    return link;
  }

  #forget(node: NodeId): void {
    this.#addresses.delete(node);
    this.#redial.forget(node);
    this.#dialer.forget(node);
    this.disconnect(node, 'no longer a member');
    this.#links.delete(node);
  }

  #closeNonMembers(): void {
    for (const connection of this.#libp2p?.getConnections() ?? [])
      if (this.#memberOn(connection) === null) abortConnection(connection, 'not a member');
  }

  /**
   * Closes unused connections: idle ones that were opened for large transfers, and those that never completed the
   * handshake.
   */
  #sweep(): void {
    const nowMs = performance.now();
    const inUse = new Set([...this.#links.values()].map((link) => link.session?.connection));
    for (const connection of this.#libp2p?.getConnections() ?? []) {
      if (inUse.has(connection) || connection.streams.length > 0) {
        this.#idleSince.delete(connection);
        continue;
      }
      const since = this.#idleSince.get(connection);
      if (since === undefined) this.#idleSince.set(connection, nowMs);
      else if (nowMs - since > this.#limits.idleConnectionMs) abortConnection(connection, 'idle');
    }
    for (const link of this.#links.values()) link.tick(idleScale(this.#addresses.size));
    this.#closeNonMembers();
  }

  #control(node: NodeId): Connection | null {
    return this.#links.get(node)?.session?.connection ?? null;
  }

  #connectionsOf(node: NodeId): readonly Connection[] {
    return this.#libp2p?.getConnections(peerIdOf(node)) ?? [];
  }

  #lastSeen(node: NodeId): string {
    const lastMs = this.#links.get(node)?.lastFrameMs ?? null;
    return lastMs === null ? 'never' : `${Math.round((performance.now() - lastMs) / 1_000)} s ago`;
  }

  #protocol(name: string): string {
    return `/trellis/${this.#options.clusterId}/${name}/1`;
  }
}

function deepReason(error: unknown): string {
  const inner = error instanceof AggregateError ? error.errors.map(deepReason).join(' ') : '';
  const cause = error instanceof Error && error.cause !== undefined ? deepReason(error.cause) : '';
  return `${reasonOf(error)} ${inner} ${cause}`;
}

/**
 * Keeps libp2p from recording a peer's protocol whenever a stream opens. Nothing reads that list, and the locked update
 * costs as much as a small request.
 */
function skipProtocolRecords({ peerStore }: Libp2p): void {
  const merge = peerStore.merge.bind(peerStore);
  peerStore.merge = (id, data, options) =>
    Object.keys(data).join() === 'protocols'
      ? Promise.resolve({ id } as Peer)
      : merge(id, data, options);
}
