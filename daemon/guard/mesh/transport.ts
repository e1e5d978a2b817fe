/**
 * Carries frames between guards over a full mesh. This guard dials each peer and also accepts their connections. A
 * frame is sent on the connection that most recently received data, so that a response takes the same path as its
 * request and a half-dead connection does not lose frames for long.
 *
 * Delivery is best effort: frames that cannot be sent soon are dropped, oldest first. An unauthenticated peer is
 * rejected after at most one certificate of 1 KiB has been parsed.
 */
import { once } from 'node:events';
import { createServer, connect, type Server, type Socket, type AddressInfo } from 'node:net';
import { addressGroup } from '../../base/address-group.ts';
import type { HostId } from '../../../crdt/ids.ts';
import type { LeaseCertificate } from '../../lease/wire/certificate.ts';
import { wireVersions } from '../../lease/wire/codec.ts';
import type { GuardPeer } from '../../lease/guard-api.ts';
import type { Message } from '../../lease/wire/messages.ts';
import type { Log, Random } from '../../base/ports.ts';
import { reasonOf } from '../../base/errors.ts';
import { idleScale } from '../../base/idle-scale.ts';
import { Link, type LinkEvents } from './link.ts';
import type { OpenChannel } from './secure-channel.ts';

/** Maximum number of unauthenticated connections. Beyond this, the oldest is closed. */
const unprovenMax = 32;
const unprovenPerAddressMax = 8;
const authTimeoutMs = 1_500;
/**
 * Several inbound connections per peer are allowed, because a restarted peer reconnects before its old ones are known
 * to be dead.
 */
const inboundPerPeerMax = 4;
const dialLimitMs = 1_000;
const backoffMsMin = 50;
const backoffMsMax = 1_000;
/**
 * With more peers than this, dials are spread over time, because hundreds of simultaneous handshakes would delay lease
 * renewals. A peer for which a message is waiting is still dialed at once.
 */
const dialsAtOnce = 16;
const spreadMsPerPeer = 30;
/** Limits on the frames that wait for a connection. They are small because stale lease messages are useless. */
const queuedFramesMax = 16;
const queuedMsMax = 1_000;
const keepaliveTickMs = 200;
/**
 * Keepalive limits in timer ticks: ping after 400 ms without a response, close after one second, and ping an idle
 * connection every 15 s.
 */
const keepaliveTicks = { pingAfter: 2, closeAfter: 5, idle: 75 };

interface Peer {
  readonly host: HostId;
  entry: GuardPeer;
  readonly links: Set<Link>;
  readonly queue: {
    readonly messages: readonly Message[];
    readonly isAnswer: boolean;
    readonly atMs: number;
  }[];
  dialing: AbortController | null;
  redial: NodeJS.Timeout | null;
  /** When the backoff ends. The timer may be set for later, to spread the dials. */
  mayDialAtMs: number;
  failures: number;
  /** The range of wire versions that the peer supports if none is compatible, and otherwise ''. */
  otherVersions: string;
}

export interface TransportOptions {
  readonly open: OpenChannel;
  readonly certificate: LeaseCertificate;
  readonly log: Log;
  readonly random: Random;
  readonly nowMs: () => number;
  readonly onMessages: (from: HostId, messages: readonly Message[]) => void;
  /** Called when a peer becomes reachable or unreachable. */
  readonly onPeer: (host: HostId) => void;
}

export class Transport {
  readonly #options: TransportOptions;
  readonly #peers = new Map<HostId, Peer>();
  readonly #unproven = new Set<{ readonly from: string; close(): void }>();
  readonly #server: Server;
  readonly #keepaliveTimer: NodeJS.Timeout;
  #isClosed = false;
  #meshSize = 0;
  #dialing = 0;
  /** Lengthens the time allowed for a handshake, and the period over which dials are spread. */
  timeoutFactor = 1;
  readonly counters = {
    framesIn: 0,
    framesOut: 0,
    bytesIn: 0,
    bytesOut: 0,
    framesDropped: 0,
    framesRejected: 0,
    strangers: 0,
    /** The number of connections from or to members that had no wire version in common with this guard. */
    otherVersions: 0,
    dials: 0,
    linksLost: 0,
  };

  constructor(options: TransportOptions) {
    this.#options = options;
    this.#server = createServer((socket) => void this.#accept(socket));
    this.#keepaliveTimer = setInterval(() => this.#checkLinks(), keepaliveTickMs);
    this.#keepaliveTimer.unref();
  }

  /** Starts listening and resolves with the port. Rejects if the address is in use. */
  async listen(address: string, port: number): Promise<number> {
    await once(this.#server.listen({ host: address, port, backlog: 128 }), 'listening');
    this.#server.on('error', (error) =>
      this.#options.log.error('guard.listen-failed', { error: reasonOf(error) }),
    );
    return (this.#server.address() as AddressInfo).port;
  }

  /** Sets the peers, which must not include this host, and disconnects all others. */
  setPeers(entries: readonly GuardPeer[], meshSize = entries.length): void {
    this.#meshSize = meshSize;
    const wanted = new Map(entries.map((entry) => [entry.host, entry]));
    for (const [host, peer] of this.#peers) {
      const entry = wanted.get(host);
      if (entry === undefined || entry.node !== peer.entry.node) this.#forget(peer);
    }
    for (const entry of entries) {
      const known = this.#peers.get(entry.host);
      if (known === undefined) {
        const peer: Peer = {
          host: entry.host,
          entry,
          links: new Set(),
          queue: [],
          dialing: null,
          redial: null,
          mayDialAtMs: 0,
          failures: 0,
          otherVersions: '',
        };
        this.#peers.set(entry.host, peer);
        this.#dialSoon(peer, 0);
        continue;
      }
      const isMoved = entry.addresses.join() !== known.entry.addresses.join();
      known.entry = entry;
      const hasOutbound = [...known.links].some(({ direction }) => direction === 'outbound');
      if (isMoved && !hasOutbound) this.#dialSoon(known, 0);
    }
  }

  /** Queues messages for a peer. Never throws or blocks. `isAnswer` means that no response is expected. */
  send(to: HostId, messages: readonly Message[], { isAnswer = false } = {}): void {
    const peer = this.#peers.get(to);
    if (peer === undefined) {
      this.counters.framesDropped += 1;
      return;
    }
    peer.queue.push({ messages, isAnswer, atMs: this.#options.nowMs() });
    this.#flush(peer);
    this.#dialIfNeeded(peer);
    while (peer.queue.length > queuedFramesMax) {
      peer.queue.shift();
      this.counters.framesDropped += 1;
    }
  }

  isReachable(host: HostId): boolean {
    return [...(this.#peers.get(host)?.links ?? [])].some((link) => !link.isClosed);
  }

  close(): void {
    this.#isClosed = true;
    clearInterval(this.#keepaliveTimer);
    this.#server.close();
    for (const peer of this.#peers.values()) this.#forget(peer);
    for (const link of this.#unproven) link.close();
  }

  // ---- Connections ----------------------------------------------------------------------------------------------

  async #accept(socket: Socket): Promise<void> {
    socket.on('error', () => socket.destroy());
    const from = addressGroup(socket.remoteAddress ?? '');
    const entry = { from, close: () => void socket.destroy() };
    this.#unproven.add(entry);
    // Limit connections per address, so that a single source cannot keep other guards from reconnecting.
    const same = [...this.#unproven].filter((one) => one.from === from);
    const [oldest] = same.length > unprovenPerAddressMax ? same : this.#unproven;
    if (same.length > unprovenPerAddressMax || this.#unproven.size > unprovenMax) oldest?.close();
    const timeoutMs = authTimeoutMs * this.timeoutFactor;
    const limit = setTimeout(() => socket.destroy(), timeoutMs);
    socket.once('close', () => {
      clearTimeout(limit);
      this.#unproven.delete(entry);
    });
    try {
      const signal = AbortSignal.timeout(timeoutMs);
      const open = await this.#options.open(socket, 'inbound', signal);
      this.#link(open, 'inbound', null, () => {
        clearTimeout(limit);
        this.#unproven.delete(entry);
      });
    } catch {
      // Port scans and dropped connections are only counted, not logged.
      this.counters.strangers += 1;
      socket.destroy();
    }
  }

  #dialSoon(peer: Peer, delayMs: number): void {
    if (this.#isClosed || peer.dialing !== null) return;
    if (peer.redial !== null) clearTimeout(peer.redial);
    const { nowMs, random } = this.#options;
    const spreadMs =
      Math.max(0, this.#meshSize - dialsAtOnce) * spreadMsPerPeer * this.timeoutFactor;
    peer.mayDialAtMs = nowMs() + delayMs;
    peer.redial = setTimeout(() => void this.#dial(peer), delayMs + random.next() * spreadMs);
  }

  #dialIfNeeded(peer: Peer): void {
    if (peer.redial === null || peer.links.size > 0 || this.#dialing >= dialsAtOnce) return;
    if (this.#options.nowMs() >= peer.mayDialAtMs) void this.#dial(peer);
  }

  async #dial(peer: Peer): Promise<void> {
    clearTimeout(peer.redial ?? undefined);
    peer.redial = null;
    const { addresses } = peer.entry;
    const address = addresses[peer.failures % Math.max(1, addresses.length)];
    if (address === undefined || this.#isClosed || peer.dialing !== null) return;
    const stop = new AbortController();
    peer.dialing = stop;
    this.counters.dials += 1;
    const timeout = AbortSignal.timeout(dialLimitMs * this.timeoutFactor);
    const signal = AbortSignal.any([stop.signal, timeout]);
    const socket = connect(splitAddress(address));
    const abort = (): void => void socket.destroy();
    signal.addEventListener('abort', abort);
    socket.on('error', abort);
    this.#dialing += 1;
    try {
      await connected(socket);
      const open = await this.#options.open(socket, 'outbound', signal);
      await new Promise<void>((resolve, reject) => {
        socket.once('close', () =>
          reject(new Error('the connection closed before the peer was authenticated')),
        );
        this.#link(open, 'outbound', peer.host, resolve);
      });
      peer.failures = 0;
      peer.dialing = null;
    } catch {
      socket.destroy();
      peer.dialing = null;
      peer.failures += 1;
      if (this.#peers.get(peer.host) === peer) this.#dialSoon(peer, this.#backoffMs(peer));
    } finally {
      this.#dialing -= 1;
      signal.removeEventListener('abort', abort);
    }
  }

  /** Returns the delay before redialing, which doubles after each round through the peer's addresses. */
  #backoffMs(peer: Peer): number {
    const rounds = Math.floor(peer.failures / Math.max(1, peer.entry.addresses.length));
    const capped = Math.min(backoffMsMax, backoffMsMin * 2 ** Math.min(rounds, 10));
    return Math.round(capped * (0.5 + this.#options.random.next() / 2));
  }

  #link(
    open: Awaited<ReturnType<OpenChannel>>,
    direction: 'inbound' | 'outbound',
    expected: HostId | null,
    onProved: () => void,
  ): void {
    const events: LinkEvents = {
      admit: (certificate, leaseKey) => this.#admit(certificate, leaseKey, expected),
      onReady: (link) => {
        onProved();
        this.#adopt(link);
      },
      onOtherVersion: (host, theirs) => this.#onOtherVersion(host, theirs),
      onMessages: (link, messages, bytes) => {
        this.counters.framesIn += 1;
        this.counters.bytesIn += bytes;
        if (link.host !== null) this.#options.onMessages(link.host, messages);
      },
      onRejected: (link, why) => {
        this.counters.framesRejected += 1;
        this.#options.log.warn('guard.frame-rejected', { from: link.host, why });
      },
      onUnauthenticated: () => {
        this.counters.strangers += 1;
        this.#options.log.warn('guard.stranger', { direction });
      },
      onClose: (link) => this.#lost(link),
      onDrain: (link) => {
        const peer = link.host === null ? undefined : this.#peers.get(link.host);
        if (peer !== undefined) this.#flush(peer);
      },
    };
    const { certificate, nowMs } = this.#options;
    // The connection object needs no reference here, because the socket's event listeners keep it from being garbage
    // collected.
    new Link({ open, direction, certificate, events, nowMs });
  }

  /**
   * Authenticates a peer. The handshake proved that it owns `leaseKey`, and the certificate must show that a member
   * issued that key.
   */
  #admit(certificate: LeaseCertificate, leaseKey: string, expected: HostId | null): HostId | null {
    const { host, node, clusterId } = certificate;
    const peer = this.#peers.get(host);
    const isGood =
      peer !== undefined &&
      certificate.leaseKey === leaseKey &&
      clusterId === this.#options.certificate.clusterId &&
      peer.entry.node === node &&
      (expected === null || expected === host);
    return isGood ? host : null;
  }

  /** Logs a version mismatch only once per version range, because the peer keeps reconnecting. */
  #onOtherVersion(host: HostId, theirs: readonly [number, number]): void {
    this.counters.otherVersions += 1;
    const peer = this.#peers.get(host);
    if (peer === undefined || peer.otherVersions === theirs.join('-')) return;
    peer.otherVersions = theirs.join('-');
    const ours = wireVersions.join('-');
    this.#options.log.error('guard.other-version', { host, ours, theirs: peer.otherVersions });
  }

  #adopt(link: Link): void {
    const peer = link.host === null ? undefined : this.#peers.get(link.host);
    if (peer === undefined) {
      link.close();
      return;
    }
    peer.otherVersions = '';
    peer.links.add(link);
    const same = [...peer.links].filter(({ direction }) => direction === link.direction);
    const max = link.direction === 'outbound' ? 1 : inboundPerPeerMax;
    for (const old of same.slice(0, Math.max(0, same.length - max))) old.close();
    this.#flush(peer);
    this.#options.onPeer(peer.host);
  }

  #lost(link: Link): void {
    if (link.host === null) return;
    const peer = this.#peers.get(link.host);
    if (peer === undefined || !peer.links.delete(link)) return;
    this.counters.linksLost += 1;
    if (link.direction === 'outbound') this.#dialSoon(peer, this.#backoffMs(peer));
    if (peer.links.size === 0) this.#options.onPeer(peer.host);
  }

  #forget(peer: Peer): void {
    this.#peers.delete(peer.host);
    peer.dialing?.abort();
    if (peer.redial !== null) clearTimeout(peer.redial);
    for (const link of peer.links) link.close();
  }

  #flush(peer: Peer): void {
    while (peer.queue.length > 0) {
      const link = bestLink(peer.links);
      if (link === null) break;
      const frame = peer.queue.shift();
      if (frame === undefined) break;
      if (this.#options.nowMs() - frame.atMs > queuedMsMax) {
        this.counters.framesDropped += 1;
        continue;
      }
      // Encode the messages only now that the connection is chosen, because the encoding refers to values that were
      // sent earlier on the same connection.
      const { frames, bytes } = link.sendMessages(frame.messages, frame);
      this.counters.framesOut += frames;
      this.counters.bytesOut += bytes;
    }
  }

  #checkLinks(): void {
    const ticks = { ...keepaliveTicks, idle: keepaliveTicks.idle * idleScale(this.#meshSize) };
    for (const peer of this.#peers.values()) {
      for (const link of peer.links) link.look(ticks);
    }
  }
}

/** Returns the usable connection that most recently received data, preferring an outbound one on a tie. */
function bestLink(links: ReadonlySet<Link>): Link | null {
  let best: Link | null = null;
  for (const link of links) {
    if (!link.canTake) continue;
    const isBetter =
      best === null ||
      link.lastHeardMs > best.lastHeardMs ||
      (link.lastHeardMs === best.lastHeardMs && link.direction === 'outbound');
    if (isBetter) best = link;
  }
  return best;
}

function connected(socket: Socket): Promise<void> {
  return new Promise((resolve, reject) => {
    socket.once('connect', resolve);
    socket.once('error', reject);
    socket.once('close', () => reject(new Error('closed')));
  });
}

/** Parses 'address:port' or '[v6]:port'. */
function splitAddress(text: string): { host: string; port: number } {
  const at = text.lastIndexOf(':');
  return { host: text.slice(0, at).replace(/^\[|\]$/g, ''), port: Number(text.slice(at + 1)) };
}
