/** Sends test packets through the tunnel to a closed port, whose refusal is the reply. */
import { createSocket } from 'node:dgram';
import { probePort } from '../../../crdt/addresses/tunnel-address.ts';
import type { Timers } from '../../timers.ts';

const headerBytes = 28;
const replyMsMax = 1_000;
const smallerMtus = [1_420, 1_380, 1_340, 1_280, 1_200, 1_100, 1_000, 800, 576];

/** Resolves with whether a packet of this size reached the address. */
export function probe(timers: Timers, address: string, bytes = headerBytes + 1): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = createSocket({ type: 'udp4', signal: timers.timeout(replyMsMax) }).unref();
    socket.on('close', () => resolve(false));
    socket.on('error', ({ code }: NodeJS.ErrnoException) => resolve(code === 'ECONNREFUSED'));
    socket.on('connect', () => socket.send(Buffer.alloc(bytes - headerBytes)));
    socket.connect(probePort, address);
  });
}

/** Returns the largest tested size up to `mtu` that arrives, or null if none does. */
export async function pathMtu(
  timers: Timers,
  address: string,
  mtu: number,
): Promise<number | null> {
  if ((await probe(timers, address, mtu)) || (await probe(timers, address, mtu))) return mtu;
  // The largest go first, because the kernel sends only a few refusals in a row.
  const sizes = [mtu, ...smallerMtus.filter((size) => size < mtu)];
  const arrived = await Promise.all(sizes.map((size) => probe(timers, address, size)));
  return sizes[arrived.indexOf(true)] ?? null;
}
