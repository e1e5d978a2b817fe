/**
 * Handles other hosts' requests to replicate storage whose primary is this host. Checks that they are allowed to, and
 * limits concurrent transfers.
 */
import type { HostId } from '../../../crdt/ids.ts';
import type { DesiredStorage } from '../../api.ts';
import { CopyError } from './copy-error.ts';
import type { ManagedStorage } from './managed.ts';
import type { StorageStream } from './ports.ts';
import { NoRoomError } from './disk-space.ts';
import {
  bytesPart,
  firstRequest,
  jsonPart,
  keepAliveMs,
  withTimeouts,
  type CopyRequest,
  type VerifyRequest,
} from './wire.ts';
import type { Timers } from '../../timers.ts';
import { reasonOf } from '../../../daemon/base/errors.ts';

/** The maximum number of concurrent transfers. The limit is per storage, so that a large one does not delay the others. */
const servedMax = 16;
/** A standby first flushes what it has received, which can take long. */
const nextRequestWaitMs = 60_000;

type Found = { readonly desired: DesiredStorage; readonly managed: ManagedStorage };

/** Returns the handler for incoming streams. `find` looks up a storage on this host by ID. */
export function copyRequestHandler(timers: Timers, find: (id: string) => Found | null) {
  const transfers = new Set<{ readonly id: string }>();
  /** Returns whether another request may follow. */
  const serve = async (
    from: HostId,
    stream: StorageStream,
    messages: AsyncIterator<Uint8Array>,
    request: CopyRequest | VerifyRequest | null,
  ): Promise<boolean> => {
    const refuse = async (code: string, why: string): Promise<boolean> => {
      await stream.send(jsonPart({ isOk: false, code, why }));
      return false;
    };
    if (request === null) return await refuse('STORAGE_COPY_FAILED', 'invalid replication request');
    const found = find(request.id);
    if (found === null)
      return await refuse('STORAGE_NOT_ACTIVE', 'the storage does not exist on the primary host');
    if (found.desired.hosts?.includes(from) !== true)
      return await refuse('FORBIDDEN', 'this host is not allowed to replicate the storage');
    if ([...transfers].filter(({ id }) => id === request.id).length >= servedMax)
      return await refuse('STORAGE_COPY_FAILED', 'too many concurrent transfers');
    transfers.add(request);
    const stopKeepAlive = timers.every(keepAliveMs, () => {
      // Ignore errors here. The next awaited send detects a broken stream.
      stream.send(bytesPart(new Uint8Array())).catch(() => undefined);
    });
    const timed = withTimeouts(timers, stream);
    try {
      if ('args' in request) await found.managed.serve({ from, request, stream: timed, messages });
      else await found.managed.verifier.serve(request, timed);
      return 'args' in request && request.isReusable === true;
    } catch (error) {
      const code = error instanceof CopyError ? error.code : 'STORAGE_COPY_FAILED';
      const isLocal = error instanceof NoRoomError || !(error instanceof CopyError);
      return await refuse(code, `${isLocal ? 'on the primary: ' : ''}${reasonOf(error)}`);
    } finally {
      stopKeepAlive();
      transfers.delete(request);
    }
  };
  return async (from: HostId, stream: StorageStream): Promise<void> => {
    const messages = stream.messages[Symbol.asyncIterator]();
    let request = await firstRequest(messages);
    while (await serve(from, stream, messages, request)) {
      // A standby that has no more requests aborts the stream.
      const next = firstRequest(messages).catch(() => null);
      request = await timers.within(nextRequestWaitMs, next, () => null);
      if (request === null) return stream.abort('no more transfers');
    }
  };
}
