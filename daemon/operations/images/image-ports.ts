/**
 * Records the ports that an image exposes when it is applied or pushed, so that other hosts know them without having
 * the image. Instance status facts would not be enough: every host must assign the same number to such a port before
 * anything runs, and keep it while daemons are down. An image that each host pulls itself has no entry, and its service
 * must list its ports.
 */
import { readFile } from 'node:fs/promises';
import { portsInConfig } from '../../../crdt/containers/image-ports.ts';
import type { Hash } from '../../../crdt/ids.ts';
import type { LeafPut } from '../../../crdt/document/leaves.ts';
import { equalLeaves, pointerOf, segmentsOf } from '../../../crdt/document/pointer.ts';
import { decodeManifest } from '../../../plugins/docker/manifest.ts';
import { asClusterError } from '../../errors.ts';
import { envDoc, nodeOf } from '../member-access.ts';
import type { OperationContext } from '../operation.ts';

/**
 * Adds writes for the exposed ports of the images in `puts`, and of the images in `services` that have not been
 * inspected yet. `puts` must contain only image entries.
 */
export async function withImagePorts(
  context: OperationContext,
  puts: readonly LeafPut[],
  services: readonly { readonly image: string }[] = [],
): Promise<readonly LeafPut[]> {
  const node = nodeOf(context);
  const { addresses, images } = node.envView();
  if (addresses === undefined) return puts;
  const manifests = new Map<string, Hash>();
  for (const { image } of services) {
    const held = images.get(image);
    if (held !== undefined && held.ports === undefined) manifests.set(image, held.manifest);
  }
  for (const { pointer, value } of puts) {
    const image = segmentsOf(pointer)[1] ?? '';
    // An image that is removed from the cluster is pulled by each host from now on.
    if (value === null) manifests.delete(image);
    else manifests.set(image, (value as readonly Hash[])[0] as Hash);
  }
  const reader = node.reader(envDoc(node));
  const found: LeafPut[] = [];
  for (const [image, manifest] of manifests) {
    const value = await portsOf(context, manifest, image);
    const pointer = pointerOf('exposed', image);
    if (value !== null && !equalLeaves(reader.leaf('settings', pointer), value))
      found.push({ object: 'settings', pointer, value });
  }
  return [...puts, ...found];
}

/** Returns the exposed ports of each image, as far as the cluster or this host's container engine knows them. */
export async function declaredPorts(
  context: OperationContext,
  images: readonly string[],
): Promise<ReadonlyMap<string, readonly string[]>> {
  const held = nodeOf(context).envView().images;
  const found = new Map<string, readonly string[]>();
  for (const image of new Set(images)) {
    const ports = held.get(image)?.ports ?? (await localPorts(context, image));
    if (ports.length > 0) found.set(image, ports);
  }
  return found;
}

async function localPorts(
  { runtime, log }: OperationContext,
  image: string,
): Promise<readonly string[]> {
  if (runtime === null) return [];
  try {
    return await runtime.imagePorts(image);
  } catch (error) {
    log.info('image.ports-unknown', { image, reason: asClusterError(error).message });
    return [];
  }
}

/**
 * Reads an image's exposed ports from its blobs. Returns null if no host can provide them now, and the next apply tries
 * again.
 */
async function portsOf(
  { blobs, signal, log }: OperationContext,
  manifest: Hash,
  image: string,
): Promise<readonly string[] | null> {
  const read = async (hash: Hash): Promise<Uint8Array> =>
    await readFile(blobs.path(hash) ?? (await blobs.fetch(hash, { signal })));
  try {
    const decoded = decodeManifest(await read(manifest));
    return decoded === null ? null : portsInConfig(await read(decoded.config.hash));
  } catch (error) {
    signal.throwIfAborted();
    log.info('image.ports-unknown', { image, reason: asClusterError(error).message });
    return null;
  }
}
