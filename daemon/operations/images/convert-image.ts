/** Converts an uploaded manifest or index to the cluster's form: one platform, with uncompressed layers. */
import { readFile, stat } from 'node:fs/promises';
import { fieldsOf } from '../../../crdt/facts/fact-fields.ts';
import type { Hash } from '../../../crdt/ids.ts';
import type { Blobs } from '../../../plugins/api.ts';
import {
  type BlobRef,
  decodeManifest,
  diffIdsOf,
  encodeManifest,
  hashOf,
  manifestBytesMax,
} from '../../../plugins/docker/images/manifest.ts';
import { ClusterError } from '../../base/errors.ts';
import type { ImageRow } from '../../answers/image.ts';
import { usableBlobs } from '../desired/uploads.ts';
import type { OperationContext } from '../operation.ts';
import { parseJson } from '../wire-lines.ts';

/** Finds the stored, uncompressed form of an upload by its digest. */
interface Uploads {
  find(digest: string): { readonly hash: Hash } | null | undefined;
}

/** Verifies an image whose parts a client has sent with `image/store`. Rejects with INVALID. */
export async function uploadedImage(
  context: OperationContext,
  reference: string,
  manifest: string,
): Promise<ImageRow> {
  const [{ blobs }, mayUse] = [context, usableBlobs(context)];
  const find: Uploads['find'] = (digest) => {
    const hash = hashOf(digest);
    return hash !== null && blobs.has(hash) && mayUse(hash) ? { hash } : null;
  };
  return { reference, ...(await convertImage(blobs, { find }, `sha256:${manifest}`, [])) };
}

/** `architectures` has one entry for each host. Rejects with INVALID. */
export async function convertImage(
  blobs: Blobs,
  uploads: Uploads,
  digest: string,
  architectures: readonly unknown[],
): Promise<Omit<ImageRow, 'reference'>> {
  const unpacked = async (name: string): Promise<BlobRef> => {
    const { hash } = uploads.find(name) ?? invalid(`${name.slice(0, 80)} was not uploaded`);
    return { hash, sizeBytes: (await stat(blobs.path(hash)!)).size };
  };
  const read = ({ hash, sizeBytes }: BlobRef): Promise<Buffer> =>
    sizeBytes > manifestBytesMax ? invalid(`${hash} exceeds 4 MiB`) : readFile(blobs.path(hash)!);
  let bytes = await read(await unpacked(digest));
  const { manifests } = parse(bytes);
  if (Array.isArray(manifests))
    bytes = await read(await unpacked(choose(manifests, architectures)));
  const sent = decodeManifest(bytes) ?? invalid('the manifest is not in OCI or Docker v2 format');
  const config = await unpacked(`sha256:${sent.config.hash}`);
  const configBytes = await read(config);
  const { os, architecture } = parse(configBytes);
  if (os !== 'linux' || typeof architecture !== 'string' || !/^\w{1,20}$/.test(architecture))
    invalid('the cluster stores only Linux container images');
  const layers = await Promise.all(sent.layers.map(({ hash }) => unpacked(`sha256:${hash}`)));
  if (diffIdsOf(configBytes)?.join() !== layers.map(({ hash }) => hash).join())
    invalid("the layers do not match the image's configuration");
  return {
    manifest: (await blobs.put(encodeManifest({ config, layers }))).hash,
    imageId: `sha256:${config.hash}`,
    sizeBytes: layers.reduce((sum, layer) => sum + layer.sizeBytes, config.sizeBytes),
    platform: `linux/${architecture}`,
  };
}

/** Returns the digest of the image that suits the most hosts. Attestations have the operating system 'unknown'. */
function choose(entries: readonly unknown[], architectures: readonly unknown[]): string {
  const images = entries.map(fieldsOf).flatMap(({ digest, platform }) => {
    const { os = 'linux', architecture } = fieldsOf(platform);
    const hosts = architectures.filter((one) => one === architecture).length;
    return os === 'linux' && typeof digest === 'string' ? { digest, hosts } : [];
  });
  const [best] = images.toSorted((a, b) => b.hosts - a.hosts);
  return best?.digest ?? invalid('the index lists no Linux image');
}

function parse(bytes: Buffer): Readonly<Record<string, unknown>> {
  const reason = "the image's manifest or configuration is not valid JSON";
  return fieldsOf(parseJson(bytes.toString(), reason));
}

function invalid(reason: string): never {
  throw new ClusterError('INVALID', { reason });
}
