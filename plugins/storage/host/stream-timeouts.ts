/** Adds timeouts to a stream whose peer may disappear without closing it. */
import type { StorageStream } from './ports.ts';
import type { Timers } from '../../timers.ts';

/** The primary sends a keep-alive message at least this often, even while it is only preparing. */
export const keepAliveMs = 5_000;
/** The timeout for a silent peer. It is well above the keep-alive interval, to allow for a very busy host. */
const silenceMsMax = 20_000;

/** Wraps a stream so that sending or receiving rejects and aborts it after `silenceMs`. `signal` aborts it earlier. */
export function withTimeouts(
  timers: Timers,
  stream: StorageStream,
  signal?: AbortSignal,
  silenceMs = silenceMsMax,
): StorageStream {
  if (signal?.aborted === true) stream.abort('canceled');
  signal?.addEventListener('abort', () => stream.abort('canceled'), { once: true });
  const silent = Symbol('silent');
  const within = async <T>(work: Promise<T>): Promise<T> => {
    const result = await timers.within(silenceMs, work, (): typeof silent => silent);
    if (result !== silent) return result;
    const why = `the other host did not respond for ${silenceMs} ms`;
    stream.abort(why);
    throw new Error(why);
  };
  return {
    send: (message) => within(stream.send(message)),
    messages: {
      [Symbol.asyncIterator]: () => {
        const messages = stream.messages[Symbol.asyncIterator]();
        return { next: () => within(messages.next()) };
      },
    },
    close: () => stream.close(),
    abort: (reason) => stream.abort(reason),
    ended: stream.ended,
  };
}
