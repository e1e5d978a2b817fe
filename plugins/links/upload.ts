/** Sends the images and files of a change to a linked cluster, which may not download anything from this one. */
import { createReadStream } from 'node:fs';
import type { Hash } from '../../crdt/ids.ts';
import { ensureBlob } from '../../daemon/member/blob-replicas.ts';
import type { OperationContext } from '../../daemon/operations/operation.ts';
import type { ClientLine } from '../../daemon/operations/wire.ts';
import { base64 } from '../../daemon/trust/text-forms.ts';
import { referencedBlobs } from '../docker/images/manifest.ts';
import { callEndpoint, type Endpoint } from './transport.ts';
import { callOf } from '../../daemon/operations/call.ts';
import { fieldsOf } from '../../crdt/facts/fact-fields.ts';

export async function uploadBlob(
  context: OperationContext,
  endpoint: Endpoint,
  token: string | undefined,
  root: Hash,
): Promise<void> {
  const { blobs, signal } = context;
  const store = (hash: Hash, input?: AsyncIterable<ClientLine>): Promise<unknown> => {
    const call = callOf('image/store', { hash, hasContent: input !== undefined });
    return callEndpoint(endpoint, call, { signal, token, duplex: input ? { input } : null });
  };
  await ensureBlob(blobs, root, signal);
  for (const hash of referencedBlobs(blobs, [root])) {
    if (fieldsOf(await store(hash))['isStored'] === true) continue;
    context.progress(`uploading ${hash.slice(0, 12)} to ${endpoint.link.name}`);
    await store(hash, linesOf(await blobs.fetch(hash, { signal })));
  }
}

async function* linesOf(path: string): AsyncGenerator<ClientLine> {
  for await (const chunk of createReadStream(path))
    yield { type: 'input', bytes: base64(chunk as Buffer) };
  yield { type: 'end' };
}
