/** In-memory message streams between simulated daemons. They replace the socket-based streams of `net/`. */
import type { NodeId } from '../../crdt/ids.ts';
import { ClusterError } from '../../daemon/base/errors.ts';
import type { PeerNetwork } from '../../daemon/net/peer-network.ts';
import type { MessageStream } from '../../daemon/net/rpc.ts';

type Handle = (from: NodeId, stream: MessageStream) => Promise<void>;

export class PageStreams {
  readonly #handles = new Map<NodeId, Handle>();
  readonly #isReached: (from: NodeId, to: NodeId) => boolean;

  constructor(isReached: (from: NodeId, to: NodeId) => boolean) {
    this.#isReached = isReached;
  }

  of(self: NodeId): Pick<PeerNetwork, 'openStream' | 'onStream'> {
    return {
      onStream: (handle) => void this.#handles.set(self, handle),
      openStream: async (to) => {
        const handle = this.#handles.get(to);
        if (handle === undefined || !this.#isReached(self, to)) throw unreachable(to);
        const ending = new AbortController();
        const [there, here] = [new Queue(ending.signal), new Queue(ending.signal)];
        const remote = end(self, { sent: here, received: there, ending });
        // Rejections are sent as ordinary messages. If the handler throws, the error can only be passed to the other
        // end of the stream.
        void handle(self, remote).catch((error: unknown) => remote.abort(String(error)));
        return end(to, { sent: there, received: here, ending });
      },
    };
  }
}

function unreachable(host: string): ClusterError {
  return new ClusterError('HOST_UNREACHABLE', { host, state: 'not connected', ago: 'some time' });
}

function end(
  peer: NodeId,
  {
    sent,
    received,
    ending,
  }: { readonly sent: Queue; readonly received: Queue; readonly ending: AbortController },
): MessageStream {
  return {
    peer,
    send: async (message) => {
      if (ending.signal.aborted) throw unreachable(peer);
      sent.push(message);
    },
    messages: received,
    close: async () => sent.push(null),
    abort: (reason) => ending.abort(new Error(reason)),
    ended: ending.signal,
  };
}

/** A queue of messages in one direction. Null marks the end of the stream. */
class Queue implements AsyncIterable<Uint8Array> {
  readonly #waiting: (Uint8Array | null)[] = [];
  #wake = (): void => {};

  constructor(ended: AbortSignal) {
    ended.addEventListener('abort', () => this.push(null), { once: true });
  }

  push(message: Uint8Array | null): void {
    this.#waiting.push(message);
    this.#wake();
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<Uint8Array> {
    for (;;) {
      const next = this.#waiting.shift();
      if (next === null) return;
      if (next !== undefined) yield next;
      else await new Promise<void>((resolve) => (this.#wake = resolve));
    }
  }
}
