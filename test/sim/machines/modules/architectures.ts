/** Simulated hosts cannot exchange images, so with a registry they pin digests, as hosts of different architectures do. */
import { current } from '../kernel.ts';

export function haveMixedArchitectures(): boolean {
  return current().kernel.imageBuilds > 0;
}
