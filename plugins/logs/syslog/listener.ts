/** Receives syslog over UDP and TCP from the networks that this host is attached to. */
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { BlockList, createServer, isIPv6, type AddressInfo, type Socket } from 'node:net';
import { networkInterfaces } from 'node:os';
import { addAbortSignal } from 'node:stream';
import type { Intake } from '../collect/intake.ts';
import { lineBytesMax } from '../store/line.ts';
import { Frames, parseSyslog } from './format.ts';
import type { HostContext } from '../../../daemon/process/plugin.ts';

export interface ListenerOptions extends Pick<HostContext, 'clock' | 'timers'> {
  readonly port: number;
  readonly intake: Intake;
  /** The message ID of this environment's own lines. They are ignored, because they would circulate forever. */
  readonly ownMessageId: string;
  /** How long a TCP connection may be silent. */
  readonly idleMs?: number;
}

const connectionsMax = 64;
const connectionsPerAddressMax = 8;
/** It is long, because some senders lose a message before they notice that the connection was closed. */
const idleMsDefault = 3_600_000;
const networksFreshMs = 10_000;

/** Listens, and rejects when a socket fails or the signal aborts. */
export async function listenForSyslog(options: ListenerOptions, stop: AbortSignal): Promise<void> {
  const ended = new AbortController();
  const signal = AbortSignal.any([stop, ended.signal]);
  const senderOf = attachedSenders(options);
  const senders = new Map<Socket, string>();
  const tcp = createServer({ keepAlive: true, keepAliveInitialDelay: 60_000 }, (socket) => {
    const sender = senderOf(socket.remoteAddress ?? '');
    const count = [...senders.values()].filter((one) => one === sender).length;
    if (sender === null || count >= connectionsPerAddressMax) return void socket.destroy();
    senders.set(socket, sender);
    socket.once('close', () => senders.delete(socket));
    socket.setTimeout(options.idleMs ?? idleMsDefault, () => socket.destroy());
    readStream(options, sender, socket, AbortSignal.any([signal])).catch(() => socket.destroy());
  });
  tcp.maxConnections = connectionsMax;
  try {
    await once(tcp.listen({ port: options.port, signal }), 'listening', { signal });
    const type = (tcp.address() as AddressInfo).family === 'IPv6' ? 'udp6' : 'udp4';
    const udp = createSocket({ type, signal, recvBufferSize: 4 << 20 }, (message, { address }) => {
      const sender = senderOf(address);
      if (sender !== null) accept(options, sender, message.toString());
    });
    udp.bind(options.port);
    const errors = [tcp, udp].map((socket) => once(socket, 'error', { signal }));
    throw (await Promise.race(errors))[0];
  } finally {
    ended.abort();
  }
}

function accept({ intake, ownMessageId }: ListenerOptions, sender: string, message: string): void {
  const { tag, level, text, messageId } = parseSyslog(message);
  if (messageId !== ownMessageId)
    intake.append('system', { source: `${sender}/${tag}`, level, text }, sender);
}

/** A sender that exceeds the rate limit is slowed down instead of losing messages. */
async function readStream(
  options: ListenerOptions,
  sender: string,
  socket: Socket,
  signal: AbortSignal,
): Promise<void> {
  const frames = new Frames(2 * lineBytesMax);
  for await (const chunk of addAbortSignal(signal, socket) as AsyncIterable<Buffer>) {
    for (const message of frames.push(chunk)) {
      while (!options.intake.hasRoom('system', sender)) await options.timers.sleep(100, signal);
      accept(options, sender, message);
    }
    // Input that yields no lines must not occupy the daemon either.
    await options.timers.sleep(10, signal);
  }
  for (const message of frames.end()) accept(options, sender, message);
}

/** Returns a function that gives the source for an address, or null if the address is in none of this host's networks. */
function attachedSenders({ clock }: ListenerOptions): (address: string) => string | null {
  let [networks, readMs] = [new BlockList(), -Infinity];
  const familyOf = (address: string) => (isIPv6(address) ? 'ipv6' : 'ipv4');
  return (remote) => {
    if (clock.monotonicMs() - readMs > networksFreshMs) {
      [networks, readMs] = [new BlockList(), clock.monotonicMs()];
      for (const one of Object.values(networkInterfaces()).flat())
        if (one?.cidr)
          networks.addSubnet(one.address, Number(one.cidr.split('/')[1]), familyOf(one.address));
    }
    const address = remote.replace(/^::ffff:(?=\d+\.)|%.*/, '');
    return networks.check(address, familyOf(address)) ? `syslog/${address}` : null;
  };
}
