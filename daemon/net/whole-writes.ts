/**
 * Noise with one write per message. The library hands length and ciphertext to the socket one after the other, and without
 * Nagle each of them becomes a packet: twice the packets, and of a heartbeat's bytes two thirds are headers already.
 */
import type { ConnectionEncrypter, MessageStream } from '@libp2p/interface';
import { noise } from '@libp2p/noise';
import { cacheCipherKeys } from './cipher-keys.ts';

/** For `connectionEncrypters`; as `noise()` otherwise. */
export function noiseInWholeWrites(): ReturnType<typeof noise> {
  const make = noise();
  return (components) => wrap(cacheCipherKeys(make(components)));
}

function wrap<T extends ConnectionEncrypter>(encrypter: T): T {
  const secureInbound = encrypter.secureInbound.bind(encrypter);
  const secureOutbound = encrypter.secureOutbound.bind(encrypter);
  encrypter.secureInbound = (connection, options) => secureInbound(inWhole(connection), options);
  encrypter.secureOutbound = (connection, options) => secureOutbound(inWhole(connection), options);
  return encrypter;
}

/** The same stream; what is sent through it is copied into one piece first. */
function inWhole<T extends MessageStream>(connection: T): T {
  const send = connection.send.bind(connection);
  connection.send = (data) => send(data.subarray());
  return connection;
}
