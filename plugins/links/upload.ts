/** Sends the images and files of a change to a linked cluster, which may not download anything from this one. */
import { createReadStream } from 'node:fs';
import { z } from 'zod';
import type { Hash } from '../../crdt/ids.ts';
import { ensureBlob } from '../../daemon/member/blob-replicas.ts';
import { handle } from '../../daemon/operations/handle.ts';
import type { Operation, OperationContext } from '../../daemon/operations/operation.ts';
import { valueAt } from '../../daemon/operations/param-errors.ts';
import type { ClientLine } from '../../daemon/operations/wire.ts';
import { base64, fromBase64 } from '../../daemon/trust/text-forms.ts';
import { referencedBlobs } from '../docker/images/manifest.ts';
import commands from './commands.ts';
import { callEndpoint, type Endpoint } from './transport.ts';

export const storeOperation: Operation = handle(commands['link store'], {
  params: { hash: z.string().regex(/^[0-9a-f]{64}$/), hasContent: z.boolean() },
  run: async ({ blobs, io }, { hash, hasContent }) => {
    if (hasContent && io !== null) await blobs.put(bytesOf(io.input));
    return { isStored: blobs.has(hash as Hash) };
  },
});

export async function uploadBlob(
  context: OperationContext,
  endpoint: Endpoint,
  token: string | undefined,
  root: Hash,
): Promise<void> {
  const { blobs, signal } = context;
  const store = (hash: Hash, input?: AsyncIterable<ClientLine>): Promise<unknown> => {
    const call = {
      group: 'link',
      command: 'store',
      params: { hash, hasContent: input !== undefined },
    };
    return callEndpoint(endpoint, call, { signal, token, duplex: input ? { input } : null });
  };
  await ensureBlob(blobs, root, signal);
  for (const hash of referencedBlobs(blobs, [root])) {
    if (valueAt(await store(hash), ['isStored']) === true) continue;
    context.progress(`uploading ${hash.slice(0, 12)} to ${endpoint.link.name}`);
    await store(hash, linesOf(await blobs.fetch(hash, { signal })));
  }
}

async function* linesOf(path: string): AsyncGenerator<ClientLine> {
  for await (const chunk of createReadStream(path))
    yield { type: 'input', bytes: base64(chunk as Buffer) };
  yield { type: 'end' };
}

async function* bytesOf(input: AsyncIterable<unknown>): AsyncGenerator<Uint8Array> {
  for await (const line of input) {
    const bytes = valueAt(line, ['bytes']);
    if (typeof bytes !== 'string') return;
    yield fromBase64(bytes);
  }
}
