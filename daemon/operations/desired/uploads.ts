/**
 * Remembers who has uploaded which data to this host. A hash is no secret, so an operator who is limited to projects may
 * refer only to data that they have uploaded, or that their projects use already.
 */
import type { Blobs } from '../../../plugins/api.ts';
import { referencedBlobs } from '../../../plugins/docker/images/manifest.ts';
import { nodeOf, type OperationContext } from '../operation.ts';
import { imageOf } from '../../../crdt/stored-images.ts';

/** An upload is followed by its apply within minutes, so the oldest can be forgotten. */
const rememberedMax = 20_000;

/** The uploads to each store, as 'OPERATOR HASH', oldest first. */
const uploads = new WeakMap<Blobs, Set<string>>();

function keyOf({ caller }: OperationContext, hash: string): string {
  return `${caller.session?.operator} ${hash}`;
}

export async function storeUpload(
  context: OperationContext,
  source: Parameters<Blobs['put']>[0],
): ReturnType<Blobs['put']> {
  const stored = await context.blobs.put(source);
  if (context.scope === undefined) return stored;
  const known = uploads.get(context.blobs) ?? new Set();
  uploads.set(context.blobs, known);
  known.delete(keyOf(context, stored.hash));
  known.add(keyOf(context, stored.hash));
  if (known.size > rememberedMax) known.delete(known.values().next().value!);
  return stored;
}

/** Returns a function that tells whether the caller may refer to the data with a hash. */
export function usableBlobs(context: OperationContext): (hash: string) => boolean {
  const { scope, blobs } = context;
  if (scope === undefined) return () => true;
  const { images, services } = nodeOf(context).envView();
  const running = new Set(
    services.values().map((one) => scope.owns('service', one.name) && imageOf(one, images)),
  );
  const manifests = [...images.values()].flatMap((image) => {
    const isOthers = image.project !== undefined && !scope.projects.includes(image.project);
    return running.has(image) || (scope.ownsImage(image.reference) && !isOthers)
      ? image.manifest
      : [];
  });
  const used = new Set([...scope.uploadedFiles(), ...referencedBlobs(blobs, manifests)]);
  return (hash) => used.has(hash) || uploads.get(blobs)?.has(keyOf(context, hash)) === true;
}
