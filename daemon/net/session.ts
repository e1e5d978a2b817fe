/**
 * A session is the main stream to a peer, after both sides have exchanged handshake (hello) messages. A peer counts as
 * connected only if it has a session.
 */
import type { Connection, Stream } from '@libp2p/interface';
import { FramedStream } from './framed-stream.ts';
import { decodeHello, encodeHello, incompatibility, type Hello } from './hello.ts';
import { coalesceWindowUpdates } from './coalesced-writes.ts';

export interface Session {
  readonly connection: Connection;
  readonly framed: FramedStream;
  readonly isDialedByUs: boolean;
  /** A value that changes each time the peer starts. */
  readonly run: string;
  readonly openedMs: number;
}

export interface SessionOptions {
  readonly hello: Hello;
  readonly frameBytesMax: number;
  /** Limits the duration of the entire handshake. */
  readonly signal: AbortSignal;
}

/** Thrown when a peer is reachable but is from another cluster or runs an incompatible version. */
export class HandshakeError extends Error {}

/** Performs the handshake as the dialer. Throws if the peer rejects it, and the caller must then abort the connection. */
export async function openSession(
  connection: Connection,
  protocol: string,
  options: SessionOptions,
): Promise<Session> {
  const stream = await connection.newStream(protocol, { signal: options.signal });
  const framed = new FramedStream(stream, options.frameBytesMax);
  await framed.send([encodeHello(options.hello)], helloStallMs);
  coalesceWindowUpdates(stream);
  return receiveHello(connection, framed, true, options);
}

/** Performs the handshake as the listener. Must be called as soon as the stream arrives, before any `await`. */
export async function acceptSession(
  stream: Stream,
  connection: Connection,
  options: SessionOptions,
): Promise<Session> {
  const framed = new FramedStream(stream, options.frameBytesMax);
  const session = await receiveHello(connection, framed, false, options);
  await framed.send([encodeHello(options.hello)], helloStallMs);
  coalesceWindowUpdates(stream);
  return session;
}

const helloStallMs = 2_000;

async function receiveHello(
  connection: Connection,
  framed: FramedStream,
  isDialedByUs: boolean,
  { hello, signal }: SessionOptions,
): Promise<Session> {
  const frame = await framed.next(signal);
  if (frame === null) throw new Error('the peer closed the stream');
  const other = decodeHello(frame);
  const reason =
    other === null ? 'the peer did not send a valid hello frame' : incompatibility(hello, other);
  if (other === null || reason !== null) throw new HandshakeError(reason ?? '');
  return { connection, framed, isDialedByUs, run: other.run, openedMs: performance.now() };
}
