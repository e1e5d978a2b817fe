/**
 * Formats notes about images that have not been fetched or built yet. Keep the imports light, because the CLI and the
 * web UI load this file too.
 */
import type { ImageToBuild, UnseenImage } from '../desired/apply-answers.ts';
import { formatWaiting } from '../services/dependents.ts';

export function formatUnseenImage({ image, services, waiting, isLookedFor }: UnseenImage): string {
  const known = isLookedFor
    ? 'is not in the cluster or on this host (registries were not checked)'
    : 'is not in the cluster (the container engine and registries were not checked)';
  const verb = services.length === 1 ? 'starts' : 'start';
  const then = `${services.join(', ')} ${verb} once a host has the image`;
  return [`image ${image} ${known}: ${then}`, ...formatWaiting(waiting)].join('; ');
}

export function formatImageToBuild({ service, image, from, isFallback }: ImageToBuild): string {
  return isFallback
    ? `${service}: ${image} would be pulled, or built from ${from} if no registry has it`
    : `${service}: would be built from ${from}`;
}
