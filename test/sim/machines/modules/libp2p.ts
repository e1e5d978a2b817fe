/** The part of libp2p that `daemon/net/` uses: connections that carry streams, without encryption or flow control. */
import { once } from 'node:events';
import type { PeerId, PublicKey } from '@libp2p/interface';
import { peerIdFromPublicKey } from '@libp2p/peer-id';
import { hostOf, portOf } from '../../../../daemon/net/peer-ids.ts';
import { current } from '../kernel.ts';
import { SimServer, SimSocket } from '../socket.ts';

type Packet =
  | { readonly kind: 'open'; readonly id: number; readonly protocol: string }
  | { readonly kind: 'data'; readonly id: number; readonly data: Uint8Array }
  | { readonly kind: 'end' | 'reset'; readonly id: number };
type Handlers = ReadonlyMap<string, (stream: Stream, connection: Connection) => void>;
type Listener = (event: { readonly data?: Uint8Array; readonly error?: Error }) => void;

class Stream {
  status: 'open' | 'closed' | 'aborted' = 'open';
  remoteWriteStatus: 'writable' | 'closed' = 'writable';
  readonly readBufferLength = 0;
  readonly #id: number;
  readonly #socket: SimSocket;
  readonly #listeners: (readonly [string, Listener])[] = [];
  #hasEnded = false;

  constructor(id: number, socket: SimSocket) {
    this.#id = id;
    this.#socket = socket;
  }

  addEventListener(type: string, listener: Listener): void {
    this.#listeners.push([type, listener]);
  }

  send(data: Uint8Array): boolean {
    if (this.status !== 'open' || this.#hasEnded) throw new Error('the stream is closed');
    current().kernel.counts.messages++;
    return this.#socket.write({ kind: 'data', id: this.#id, data } satisfies Packet) || true;
  }

  sendWindowUpdate(): void {
    // The receive window is unlimited.
  }

  async close(): Promise<void> {
    if (this.status !== 'open' || this.#hasEnded) return;
    this.#hasEnded = true;
    this.#socket.write({ kind: 'end', id: this.#id } satisfies Packet);
    if (this.remoteWriteStatus === 'closed') this.finish();
  }

  abort(error: Error): void {
    if (this.status === 'open')
      this.#socket.write({ kind: 'reset', id: this.#id } satisfies Packet);
    this.finish(error);
  }

  receive(packet: Packet): void {
    if (packet.kind === 'data') this.#emit('message', packet);
    if (packet.kind === 'reset') this.finish(new Error('the stream was reset'));
    if (packet.kind !== 'end') return;
    this.remoteWriteStatus = 'closed';
    this.#emit('end', {});
    if (this.#hasEnded) this.finish();
  }

  finish(error?: Error): void {
    if (this.status !== 'open') return;
    this.status = error === undefined ? 'closed' : 'aborted';
    this.#emit('close', error === undefined ? {} : { error });
  }

  #emit(type: string, event: Parameters<Listener>[0]): void {
    for (const [own, listener] of this.#listeners) if (own === type) listener(event);
  }
}

class Connection {
  readonly remotePeer: PeerId;
  readonly remoteAddr: string;
  readonly direction: 'inbound' | 'outbound';
  readonly #socket: SimSocket;
  readonly #streams = new Map<number, Stream>();
  #nextId: number;

  constructor(
    socket: SimSocket,
    peer: PeerId,
    direction: Connection['direction'],
    handlers: Handlers,
  ) {
    this.#socket = socket;
    this.remotePeer = peer;
    this.remoteAddr = `/ip4/${socket.remoteAddress}/tcp/7440`;
    this.direction = direction;
    this.#nextId = direction === 'inbound' ? 0 : 1;
    socket.on('close', () => this.abort(new Error('the connection was closed')));
    socket.on('data', (packet: Packet) => {
      if (packet.kind === 'open') handlers.get(packet.protocol)?.(this.#add(packet.id), this);
      else this.#streams.get(packet.id)?.receive(packet);
    });
  }

  get status(): string {
    return this.#socket.destroyed ? 'closed' : 'open';
  }

  get streams(): readonly Stream[] {
    return [...this.#streams.values()];
  }

  async newStream(protocol: string): Promise<Stream> {
    if (this.#socket.destroyed) throw new Error('the connection is closed');
    const id = (this.#nextId += 2);
    this.#socket.write({ kind: 'open', id, protocol } satisfies Packet);
    return this.#add(id);
  }

  async close(): Promise<void> {
    this.#socket.end();
  }

  abort(error: Error): void {
    this.#socket.destroy();
    for (const stream of this.streams) stream.finish(error);
  }

  #add(id: number): Stream {
    const stream = new Stream(id, this.#socket);
    this.#streams.set(id, stream);
    stream.addEventListener('close', () => this.#streams.delete(id));
    return stream;
  }
}

interface Options {
  readonly privateKey: { readonly publicKey: PublicKey };
  readonly addresses: { readonly listen: readonly [string] };
  readonly connectionGater: { denyInboundEncryptedConnection(peer: PeerId): boolean };
}

export async function createLibp2p(options: Options): Promise<object> {
  const self = peerIdFromPublicKey(options.privateKey.publicKey);
  const port = portOf(options.addresses.listen[0]);
  const { address } = current().machine;
  const handlers = new Map<string, (stream: Stream, connection: Connection) => void>();
  const connections = new Set<Connection>();
  const add = (socket: SimSocket, peer: PeerId, direction: Connection['direction']): Connection => {
    const connection = new Connection(socket, peer, direction, handlers);
    connections.add(connection);
    socket.on('close', () => connections.delete(connection));
    return connection;
  };
  const server = new SimServer((socket) =>
    socket.once('data', (peer: PeerId) => {
      if (options.connectionGater.denyInboundEncryptedConnection(peer)) return socket.destroy();
      socket.write(self);
      return add(socket, peer, 'inbound');
    }),
  );
  return {
    peerStore: { merge: async () => ({}) },
    handle: async (protocol: string, handler: never) => void handlers.set(protocol, handler),
    start: async () => void server.listen(port),
    stop: async () => void server.close(),
    getMultiaddrs: () => (server.listening ? [`/ip4/${address}/tcp/${port}`] : []),
    getConnections: (peer?: PeerId) =>
      [...connections].filter(
        (one) => one.status === 'open' && (peer?.equals(one.remotePeer) ?? true),
      ),
    dial: async (target: string, { signal }: { readonly signal: AbortSignal }) => {
      const socket = SimSocket.connect({ host: hostOf(target), port: portOf(target) });
      const refuse = (): void => void socket.emit('error', new Error('the peer hung up'));
      socket.on('error', () => socket.destroy()).on('close', refuse);
      socket.write(self);
      try {
        const [peer] = (await once(socket, 'data', { signal })) as [PeerId];
        if (!String(target).endsWith(peer.toString())) throw new Error('another peer responded');
        return add(socket, peer, 'outbound');
      } catch (error) {
        socket.destroy();
        throw error;
      }
    },
  };
}
