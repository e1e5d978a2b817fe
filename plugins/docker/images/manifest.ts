/**
 * Encodes and decodes the manifests of images stored in the cluster. They are OCI manifests with uncompressed layers,
 * so a layer's digest equals its diff ID.
 */
import { readFileSync, statSync } from 'node:fs';
import { fieldsOf } from '../../../crdt/facts/fact-fields.ts';
import type { Hash } from '../../../crdt/ids.ts';
import { jsonOrNull } from '../../../crdt/json.ts';
import type { Blobs } from '../../api.ts';
import { manifestMediaType } from './registry.ts';
import { z } from 'zod';

export const manifestBytesMax = 4 << 20;
const layersMax = 512;

export interface BlobRef {
  readonly hash: Hash;
  readonly sizeBytes: number;
}

export interface ImageManifest {
  readonly config: BlobRef;
  /** The image's layers, base layer first. */
  readonly layers: readonly BlobRef[];
}

const digestShape = z.string().transform(hashOf).pipe(z.custom<Hash>(Boolean));
const refShape = z
  .object({ digest: digestShape, size: z.int().min(0) })
  .transform(({ digest, size }): BlobRef => ({ hash: digest, sizeBytes: size }));
const manifestShape = z.object({ config: refShape, layers: z.array(refShape).max(layersMax) });

/** Encodes a manifest deterministically, so that equal images produce equal bytes. */
export function encodeManifest(image: ImageManifest): Uint8Array {
  const descriptor = (mediaType: string, { hash, sizeBytes }: BlobRef): object => ({
    mediaType,
    digest: `sha256:${hash}`,
    size: sizeBytes,
  });
  return Buffer.from(
    JSON.stringify({
      schemaVersion: 2,
      mediaType: manifestMediaType,
      config: descriptor('application/vnd.oci.image.config.v1+json', image.config),
      layers: image.layers.map((layer) =>
        descriptor('application/vnd.oci.image.layer.v1.tar', layer),
      ),
    }),
  );
}

/**
 * Decodes a manifest received from a peer. Returns null unless it has the format of `encodeManifest` and is within the
 * size limits.
 */
export function decodeManifest(bytes: Uint8Array): ImageManifest | null {
  if (bytes.length > manifestBytesMax) return null;
  return manifestShape.safeParse(fieldsIn(bytes)).data ?? null;
}

/**
 * Returns the hashes of these image manifests and of the layers and configurations that they list, which garbage
 * collection must keep. The layers of a manifest that is not stored on this host are not included.
 */
export function referencedBlobs(blobs: Pick<Blobs, 'path'>, manifests: Iterable<Hash>): Set<Hash> {
  const hashes = new Set<Hash>();
  for (const manifest of manifests) {
    hashes.add(manifest);
    const path = blobs.path(manifest);
    // Plugins also name large files, such as system images.
    if (path === null || (statSync(path, { throwIfNoEntry: false })?.size ?? Infinity) > 1 << 20)
      continue;
    const image = decodeManifest(readFileSync(path));
    if (image === null) continue;
    for (const { hash } of [image.config, ...image.layers]) hashes.add(hash);
  }
  return hashes;
}

/** Returns the diff IDs in an image configuration, base layer first, or null if the configuration is invalid. */
export function diffIdsOf(config: Uint8Array): Hash[] | null {
  const ids = fieldsOf(fieldsIn(config)['rootfs'])['diff_ids'];
  return z.array(digestShape).max(layersMax).safeParse(ids).data ?? null;
}

function fieldsIn(json: Uint8Array): Readonly<Record<string, unknown>> {
  return fieldsOf(jsonOrNull(Buffer.from(json).toString('utf8')));
}

export function hashOf(digest: unknown): Hash | null {
  const match = typeof digest === 'string' ? /^sha256:([0-9a-f]{64})$/.exec(digest) : null;
  return match === null ? null : (match[1] as Hash);
}
