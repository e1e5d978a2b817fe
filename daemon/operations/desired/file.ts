/**
 * `file put` uploads an archive of a service's files, so that the configuration can refer to it by its hash. `file
 * salt` finds a project's salt: the random text at the start of each archive, which keeps anyone from guessing the
 * contents from the hash. `image store` uploads the parts of an image.
 */
import { Readable } from 'node:stream';
import { createGunzip } from 'node:zlib';
import { z } from 'zod';
import { containerCommands } from '../../commands/core/containers.ts';
import { reasonOf, invalid } from '../../base/errors.ts';
import { nodeOf, type Operation, type OperationContext, type StreamIo } from '../operation.ts';
import type { ClientLine } from '../../answers/wire.ts';
import { handle } from '../handle.ts';
import { desiredCommands } from '../../commands/core/desired.ts';
import { open } from 'node:fs/promises';
import { carriedBlobs } from '../../../crdt/containers/carried-blobs.ts';
import type { Hash } from '../../../crdt/ids.ts';
import { projectOf } from '../../../crdt/projects/project.ts';
import { saltIn } from '../../compose/salt.ts';
import { archiveBytesMax, extraEntryBytes, permissionsIn } from '../../compose/tar.ts';
import { storeUpload, usableBlobs } from './uploads.ts';
import type { NodeApi } from '../../node-api.ts';
import type { ProjectSalt } from '../../answers/project.ts';

export const fileOperations: readonly Operation[] = [
  handle(desiredCommands['file put'], async (context, given) => {
    nodeOf(context, given);
    const { io } = context;
    if (io === null) throw invalid('the content must be sent as a stream');
    const stored = await storeUpload(context, bytesOf(io, archiveBytesMax));
    if (stored.hash === given.hash) return stored;
    throw invalid(`the uploaded content has hash ${stored.hash}, expected ${given.hash}`);
  }),
  handle(containerCommands['image store'], {
    params: {
      hash: z.string().regex(/^[0-9a-f]{64}$/),
      hasContent: z.boolean(),
      isGzip: z.boolean().default(false),
    },
    run: async (context, { hash, hasContent, isGzip }) => {
      const { blobs, io } = context;
      // The store refuses what the disk has no space for.
      const bytes = hasContent && io !== null && bytesOf(io, Infinity);
      if (bytes)
        await storeUpload(context, isGzip ? Readable.from(bytes).compose(createGunzip()) : bytes);
      return { isStored: blobs.has(hash as Hash) && usableBlobs(context)(hash) };
    },
  }),
  handle(desiredCommands['file salt'], async (context, given) => {
    const node = nodeOf(context, given);
    const names = filesOf(node, given.source);
    const permissions = await permissionsOf(context, node, given.source);
    return { salt: await saltOf(context, names), names, ...permissions };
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
    if (sizeBytes > bytesMax) throw invalid(`the files exceed the limit of ${bytesMax >> 20} MiB`);
    yield bytes;
  }
  throw invalid('the upload stream ended unexpectedly');
}

export function filesOf(node: NodeApi, source: string): readonly Hash[] {
  const { services } = projectOf(node.envView(), source);
  return [...new Set(services.flatMap((service) => carriedBlobs(service)))];
}

/** Returns the salt (the random prefix) of the given file archives, or null if no archive on a reachable host has one. */
async function saltOf(context: OperationContext, names: readonly Hash[]): Promise<string | null> {
  // Read local files first, because a remote file has to be downloaded completely just to read its first bytes.
  const here = names.filter((name) => context.blobs.path(name) !== null);
  for (const name of [...here, ...names.filter((one) => !here.includes(one))]) {
    const head = await headOf(context, name);
    const salt = head && saltIn(head);
    if (salt !== null) return salt;
  }
  return null;
}

async function permissionsOf(
  context: OperationContext,
  node: NodeApi,
  source: string,
): Promise<Pick<ProjectSalt, 'permissions'>> {
  const { services } = projectOf(node.envView(), source);
  const names = services.flatMap(({ keeps = {}, carries = {} }) =>
    Object.keys(keeps).flatMap((target) => carries[target] ?? []),
  );
  const found = [];
  for (const name of new Set(names)) {
    const head = await headOf(context, name as Hash);
    if (head === null) continue;
    const start = saltIn(head) === null ? 0 : extraEntryBytes;
    found.push([name, permissionsIn(head.subarray(start))] as const);
  }
  return found.length === 0 ? {} : { permissions: Object.fromEntries(found) };
}

/** Reads an archive's salt and first header. Returns null if no reachable host has the archive. */
async function headOf(
  { blobs, signal, log }: OperationContext,
  name: Hash,
): Promise<Uint8Array | null> {
  try {
    await using file = await open(blobs.path(name) ?? (await blobs.fetch(name, { signal })), 'r');
    const { buffer, bytesRead } = await file.read(new Uint8Array(2 * extraEntryBytes));
    return buffer.subarray(0, bytesRead);
  } catch (error) {
    signal.throwIfAborted();
    log.info('file.not-read', { name, reason: reasonOf(error) });
    return null;
  }
}
