/**
 * `file put` uploads an archive of a service's files, so that the configuration can refer to it by its hash. `file
 * salt` finds a project's salt: the random text at the start of each archive, which keeps anyone from guessing the
 * contents from the hash. `image store` uploads the parts of an image.
 */
import { Readable } from 'node:stream';
import { createGunzip } from 'node:zlib';
import { z } from 'zod';
import { containerCommands } from '../../cli/commands/containers.ts';
import { ClusterError, reasonOf } from '../../errors.ts';
import { nodeOf } from '../member-access.ts';
import type { Operation, StreamIo, OperationContext } from '../operation.ts';
import type { ClientLine } from '../wire.ts';
import { handle } from '../handle.ts';
import { desiredCommands } from '../../cli/commands/desired.ts';
import { open } from 'node:fs/promises';
import { carriedBlobs } from '../../../crdt/containers/carried-blobs.ts';
import type { Hash } from '../../../crdt/ids.ts';
import { saltIn } from '../../compose/salt.ts';
import { extraEntryBytes } from '../../compose/tar.ts';
import type { NodeApi } from '../../node-api.ts';

const archiveBytesMax = 32 << 20;

export const fileOperations: readonly Operation[] = [
  handle(desiredCommands['file put'], async (context, given) => {
    nodeOf(context, given);
    const { io, blobs } = context;
    if (io === null)
      throw new ClusterError('INVALID', { reason: 'the content must be sent as a stream' });
    const stored = await blobs.put(bytesOf(io, archiveBytesMax));
    if (stored.hash === given.hash) return stored;
    throw new ClusterError('INVALID', {
      reason: `the uploaded content has hash ${stored.hash}, expected ${given.hash}`,
    });
  }),
  handle(containerCommands['image store'], {
    params: {
      hash: z.string().regex(/^[0-9a-f]{64}$/),
      hasContent: z.boolean(),
      isGzip: z.boolean().default(false),
    },
    run: async ({ blobs, io }, { hash, hasContent, isGzip }) => {
      // The store refuses what the disk has no space for.
      const bytes = hasContent && io !== null && bytesOf(io, Infinity);
      if (bytes) await blobs.put(isGzip ? Readable.from(bytes).compose(createGunzip()) : bytes);
      return { isStored: blobs.has(hash as Hash) };
    },
  }),
  handle(desiredCommands['file salt'], async (context, given) => {
    const names = filesOf(nodeOf(context, given), given.source);
    return { salt: await saltOf(context, names), names };
  }),
];

async function* bytesOf(io: StreamIo, bytesMax: number): AsyncGenerator<Uint8Array> {
  let sizeBytes = 0;
  for await (const line of io.input) {
    const { type, ...rest } = line as ClientLine;
    if (type === 'end') return;
    if (type !== 'input' || !('bytes' in rest)) continue;
    const bytes = Buffer.from(rest.bytes, 'base64');
    sizeBytes += bytes.length;
    if (sizeBytes > bytesMax) {
      throw new ClusterError('INVALID', {
        reason: `the files exceed the limit of ${bytesMax >> 20} MiB`,
      });
    }
    yield bytes;
  }
  throw new ClusterError('INVALID', { reason: 'the upload stream ended unexpectedly' });
}

/** Returns the hashes of all uploaded file archives that the services of one project use. */
export function filesOf(node: NodeApi, source: string): readonly Hash[] {
  const services = [...node.envView().services.values()].filter((one) => one.source === source);
  return [...new Set(services.flatMap((service) => carriedBlobs(service)))];
}

/** Returns the salt (the random prefix) of the given file archives, or null if no archive on a reachable host has one. */
async function saltOf(
  { blobs, signal, log }: Pick<OperationContext, 'blobs' | 'signal' | 'log'>,
  names: readonly Hash[],
): Promise<string | null> {
  // Read local files first, because a remote file has to be downloaded completely just to read its first bytes.
  const here = names.filter((name) => blobs.path(name) !== null);
  for (const name of [...here, ...names.filter((one) => !here.includes(one))]) {
    try {
      const salt = saltIn(await headOf(blobs.path(name) ?? (await blobs.fetch(name, { signal }))));
      if (salt !== null) return salt;
    } catch (error) {
      signal.throwIfAborted();
      log.info('file.not-read', { name, reason: reasonOf(error) });
    }
  }
  return null;
}

async function headOf(path: string): Promise<Uint8Array> {
  const file = await open(path, 'r');
  try {
    const head = new Uint8Array(extraEntryBytes);
    const { bytesRead } = await file.read(head, 0, extraEntryBytes, 0);
    return head.subarray(0, bytesRead);
  } finally {
    await file.close();
  }
}
