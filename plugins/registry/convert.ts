/** Converts an uploaded manifest or index to the cluster's form: one platform, with uncompressed layers. */
import { readFile, stat } from 'node:fs/promises';
import { fieldsOf } from '../../crdt/facts/fact-fields.ts';
import { ClusterError } from '../../daemon/errors.ts';
import type { ImageRow } from '../../daemon/operations/images/image-answers.ts';
import type { Blobs } from '../api.ts';
import { decodeManifest, diffIdsOf, encodeManifest } from '../docker/images/manifest.ts';
import { manifestBytesMax, type BlobRef } from '../docker/images/manifest.ts';
import type { Uploads } from './uploads.ts';

/** `architectures` has one entry for each host. Rejects with INVALID. */
export async function convertImage(
  blobs: Blobs,
  uploads: Pick<Uploads, 'find'>,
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
    invalid('this registry stores only Linux container images');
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
  try {
    return fieldsOf(JSON.parse(bytes.toString()));
  } catch {
    return invalid("the image's manifest or configuration is not valid JSON");
  }
}

function invalid(reason: string): never {
  throw new ClusterError('INVALID', { reason });
}
