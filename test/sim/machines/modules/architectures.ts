/** Hosts that cannot exchange images pin the digests of a registry, as hosts of different architectures do. */
import { current } from '../kernel.ts';

export function haveMixedArchitectures(): boolean {
  const { imageBuilds, storesImages } = current().kernel;
  return imageBuilds > 0 && !storesImages;
}
