/**
 * Connects `btrfs send` and `btrfs receive` to a stream between two hosts. Both use a named pipe, so that they can be
 * started from a small shell: forking the daemon once a second would cost more than the transfer.
 */
import { dirname } from 'node:path';
import type { StorageStream } from '../ports.ts';
import { bytesPart } from '../wire.ts';
import { noTimeoutMs, run } from './commands.ts';
import type { Pipes } from './pipes.ts';

/**
 * Output is batched to this size, because `btrfs send` writes fragmented files in tiny pieces and each message has a
 * fixed cost on both hosts. With one more piece it must stay below 128 KiB, from which malloc maps fresh pages for each
 * copy.
 */
const messageBytes = 60 << 10;

/** A failure of the local `btrfs receive`, as opposed to the network or the sender. */
export class ReceiveError extends Error {}

/**
 * Sends a snapshot, or its difference from `parent`. Returns the message if the stream fit in one, and otherwise null.
 *
 * On Linux 7.3, two simultaneous sends of one snapshot can silently put zeros into each other's streams. A file lock
 * prevents that, and also covers a send that was aborted but has not exited yet.
 */
export async function sendSnapshot(
  { files, parent, pipes }: { files: string; parent: string | null; pipes: Pipes },
  stream: StorageStream,
): Promise<Uint8Array | null> {
  await using pipe = await pipes.open('read', stream.ended);
  const base = parent === null ? [] : ['-p', parent];
  const sending = run(['btrfs', 'send', '-q', ...base, '-f', pipe.path, files], {
    lock: dirname(files),
    signal: pipe.closed,
    timeoutMs: noTimeoutMs,
  });
  const forward = async (): Promise<Uint8Array | null> => {
    let chunks: Buffer[] = [];
    let [bytes, isWhole] = [0, true];
    for await (const chunk of pipe.socket as AsyncIterable<Buffer>) {
      chunks.push(chunk);
      bytes += chunk.length;
      if (bytes < messageBytes) continue;
      await stream.send(bytesPart(...chunks));
      chunks = [];
      [bytes, isWhole] = [0, false];
    }
    const last = bytesPart(...chunks);
    await stream.send(last);
    return isWhole ? last : null;
  };
  return (await Promise.all([sending, forward()]))[1];
}

/** Receives one snapshot into the directory `into`, to which `btrfs receive` is confined. */
export async function receiveSnapshot(
  { into, pipes, signal }: { into: string; pipes: Pipes; signal: AbortSignal },
  chunks: AsyncIterable<Uint8Array>,
): Promise<void> {
  await using pipe = await pipes.open('write', signal);
  const receiving = run(['btrfs', 'receive', '-e', '--chroot', '-f', pipe.path, into], {
    signal: pipe.closed,
    timeoutMs: noTimeoutMs,
  }).catch((error: unknown) => {
    signal.throwIfAborted();
    throw new ReceiveError((error as Error).message);
  });
  const forward = async (): Promise<void> => {
    for await (const chunk of chunks)
      await new Promise((resolve) => pipe.socket.write(chunk, resolve));
  };
  await Promise.all([receiving, forward()]);
}
