/** Requests between the plugins of two hosts. Each uses a stream of its own, with one CBOR message in each direction. */
import type { ZodType } from 'zod';
import { decodeFrame, encode } from '../../crdt/codec.ts';
import type { NodeId } from '../../crdt/ids.ts';
import type { PeerNetwork } from './peer-network.ts';
import type { MessageStream, StreamPurpose } from './rpc.ts';

export type Streams = Pick<PeerNetwork, 'openStream' | 'onStream'>;

const requestMsMax = 10_000;

/** Answers the requests with the given purpose. An invalid request, or an error in `answer`, aborts the stream. */
export function serveRequests<Request>(
  streams: Streams,
  purpose: StreamPurpose,
  schema: ZodType<Request>,
  answer: (from: NodeId, request: Request) => Promise<unknown>,
): void {
  streams.onStream(async (from, stream) => {
    const request = await receive(stream, schema, AbortSignal.timeout(requestMsMax));
    await stream.send(encode(await answer(from, request)));
  }, purpose);
}

/** Sends a request and returns the reply. Rejects if the host is unreachable, its reply is invalid, or `signal` aborts. */
export async function sendRequest<Reply>(
  streams: Streams,
  to: { readonly node: NodeId; readonly purpose: StreamPurpose; readonly signal: AbortSignal },
  request: unknown,
  schema: ZodType<Reply>,
): Promise<Reply> {
  const stream = await streams.openStream(to.node, to);
  try {
    const [, reply] = await Promise.all([
      stream.send(encode(request)),
      receive(stream, schema, to.signal),
    ]);
    return reply;
  } finally {
    stream.abort('request finished');
  }
}

async function receive<Message>(
  stream: MessageStream,
  schema: ZodType<Message>,
  signal: AbortSignal,
): Promise<Message> {
  const abort = (): void => stream.abort('timed out');
  signal.throwIfAborted();
  signal.addEventListener('abort', abort);
  try {
    const first = await stream.messages[Symbol.asyncIterator]().next();
    if (first.done === true) throw new Error('the other host closed the connection');
    return schema.parse(decodeFrame(first.value));
  } finally {
    signal.removeEventListener('abort', abort);
  }
}
