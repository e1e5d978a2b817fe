/**
 * Computes the virtual address that all service names of a cluster resolve to on every host. It is link-local, so
 * routers do not forward it, and it is derived from the cluster ID, so hosts need no coordination.
 */
import type { ClusterId } from '../ids.ts';

const lowestOctet = 1;
const octets = 254;
/**
 * Cloud providers serve metadata, DNS and time in 169.254.169.0/24 and 169.254.170.0/24. A virtual address that would
 * fall there is moved two blocks down.
 */
const cloudBlocks = [169, 170];

/** Returns '169.254.x.y' with x and y from 1 to 254, because RFC 3927 reserves the first and last 256 addresses. */
export function virtualAddressOf(clusterId: ClusterId): string {
  const number = Number.parseInt(clusterId.slice(0, 12), 16) % (octets * octets);
  const block = lowestOctet + Math.floor(number / octets);
  const free = cloudBlocks.includes(block) ? block - cloudBlocks.length : block;
  return `169.254.${free}.${lowestOctet + (number % octets)}`;
}
