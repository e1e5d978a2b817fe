/** Lets other plugins download what a linked cluster has published. */
import type { Hash } from '../../crdt/ids.ts';
import { reasonOf } from '../../daemon/base/errors.ts';
import { referencedBlobs } from '../docker/images/manifest.ts';
import type { OperationContext } from '../../daemon/operations/operation.ts';
import type { BlobDownload } from '../api.ts';
import { findEndpoint, read, usableLink, type LinkTools } from './client.ts';
import { outgoingLinks } from './settings.ts';
import { linkFailed, type Endpoint } from './transport.ts';
import type { NodeApi } from '../../daemon/node-api.ts';

const feedBytesMax = 32 << 20;

export function isLink(node: NodeApi, name: string): boolean {
  return (
    !node.environments().includes(name) && outgoingLinks(node).some((link) => link.name === name)
  );
}

/** Returns the published changes of a link as parsed JSON, which the caller must validate. */
export async function pullFeed(
  context: OperationContext,
  tools: LinkTools,
  name: string,
): Promise<unknown> {
  const endpoint = await findEndpoint(context, usableLink(context, name));
  const chunks: Uint8Array[] = [];
  let sizeBytes = 0;
  await read(context, tools, endpoint, { kind: 'changes' }, (bytes) => {
    sizeBytes += bytes.length;
    if (sizeBytes > feedBytesMax)
      throw new Error(`its published changes exceed ${feedBytesMax >> 20} MiB`);
    if (bytes.length > 0) chunks.push(bytes);
  });
  try {
    return JSON.parse(Buffer.concat(chunks).toString()) as unknown;
  } catch (error) {
    throw linkFailed(endpoint, `its published changes are not valid JSON: ${reasonOf(error)}`);
  }
}

/**
 * Downloads the parts of a published file or image that this host lacks. An interrupted download resumes at the next call.
 * A dry run leaves out the layers of images.
 */
export async function pullBlobs(
  context: OperationContext,
  tools: LinkTools,
  name: string,
  root: string,
  isDryRun = false,
): Promise<void> {
  const link = usableLink(context, name);
  let endpoint: Endpoint | undefined;
  const download: BlobDownload = async ({ hash, offset, signal, write }) => {
    endpoint ??= await findEndpoint(context, link);
    context.progress(
      `${offset > 0 ? 'resuming' : 'downloading'} ${hash.slice(0, 12)} from ${name}`,
    );
    const query = { kind: 'blob', root, hash, offset } as const;
    await read({ ...context, signal }, tools, endpoint, query, write);
  };
  const options = { signal: context.signal, download };
  await context.blobs.fetch(root as Hash, options);
  if (isDryRun) return;
  for (const part of referencedBlobs(context.blobs, [root as Hash]))
    await context.blobs.fetch(part, options);
}
