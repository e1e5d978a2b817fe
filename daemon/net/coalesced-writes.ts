/**
 * Makes Noise send each message in a single write. The library writes the length and the ciphertext separately, and
 * with Nagle's algorithm off each becomes a packet. That doubles the packet count, when headers already make up two
 * thirds of a heartbeat.
 */
import type { ConnectionEncrypter, MessageStream, Stream } from '@libp2p/interface';
import { noise } from '@libp2p/noise';
import { cacheCipherKeys } from './cipher-keys.ts';

/** A drop-in replacement for `noise()` in `connectionEncrypters`. */
export function noiseWithCoalescedWrites(): ReturnType<typeof noise> {
  const make = noise();
  return (components) => wrap(cacheCipherKeys(make(components)));
}

function wrap<T extends ConnectionEncrypter>(encrypter: T): T {
  for (const direction of ['secureInbound', 'secureOutbound'] as const) {
    const secure = encrypter[direction].bind(encrypter);
    encrypter[direction] = (connection, options) => secure(coalesceWrites(connection), options);
  }
  return encrypter;
}

/** Patches a stream so that it copies each message into one contiguous buffer before sending it. */
function coalesceWrites<T extends MessageStream>(connection: T): T {
  const send = connection.send.bind(connection);
  connection.send = (data) => send(data.subarray());
  return connection;
}

interface YamuxStream {
  readonly recvWindow: number;
  readonly recvWindowCapacity: number;
  sendWindowUpdate(): void;
}

/**
 * Patches an established stream to update its receive window only when half of it is used. The library otherwise answers
 * every frame with an encrypted message of its own.
 */
export function coalesceWindowUpdates(stream: Stream): void {
  const yamux = stream as unknown as YamuxStream;
  const update = yamux.sendWindowUpdate.bind(yamux);
  yamux.sendWindowUpdate = () => {
    if (yamux.recvWindowCapacity <= yamux.recvWindow / 2) update();
  };
}
