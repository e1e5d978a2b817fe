/**
 * Formats notes about images that have not been fetched or built yet. Keep the imports light, because the CLI and the
 * web UI load this file too.
 */
import type { ImageToBuild, UnseenImage } from '../desired/apply-answers.ts';
import { waitingWords } from '../services/dependents.ts';

export function unseenImageWords({ image, services, waiting, isLookedFor }: UnseenImage): string {
  const known = isLookedFor
    ? 'is neither in the cluster nor on this host, and no registry was asked'
    : 'is not in the cluster, and neither an engine nor a registry was asked';
  const verb = services.length === 1 ? 'starts' : 'start';
  const then = `${services.join(', ')} ${verb} once a host has it`;
  return [`image ${image} ${known}: ${then}`, ...waitingWords(waiting)].join('; ');
}

export function toBuildWords({ service, image, from, isFallback }: ImageToBuild): string {
  return isFallback
    ? `${service}: ${image} would be fetched, or built from ${from} where no registry has it`
    : `${service}: would be built from ${from}`;
}
