/** Stores listings as blobs, compares them with the accepted ones, and keeps copies for other hosts. */
import { hash } from 'node:crypto';
import type { Hash } from '../../../crdt/ids.ts';
import type { NodeApi } from '../../../daemon/sdk/cluster.ts';
import type { Blobs } from '../../api.ts';
import { formatChange, kindOf } from '../format.ts';
import {
  changesBetween,
  encodeListing,
  loadListing,
  type Listing,
  type ListingSource,
} from '../listing.ts';
import { checkingHosts, reportOf } from '../status.ts';
import { failed, passed, type Outcome } from './outcome.ts';
import { isWitness } from '../../../crdt/witness-hosts.ts';

export async function storeListing(blobs: Blobs, listing: Listing): Promise<string> {
  const bytes = encodeListing(listing);
  const known = hash('sha256', bytes) as Hash;
  return blobs.has(known) ? known : (await blobs.put(bytes)).hash;
}

export async function compareListing(
  source: ListingSource,
  listing: Listing,
  accepted: string,
): Promise<Outcome> {
  const before = await loadListing(source, accepted);
  if (before === null)
    return failed('something changed, and no online host has the accepted listing');
  const changes = changesBetween(before, listing);
  if (changes.length === 0) return passed;
  const counts = [...Map.groupBy(changes, kindOf)].map(([kind, { length }]) => `${length} ${kind}`);
  return { ...failed(counts.join(', '), changes.map(formatChange).join('\n')), isCertain: true };
}

/** Returns the listings of this host and, unless it is a witness, of the two that follow it by name. */
export function listingsToKeep(node: NodeApi): readonly Hash[] {
  const hosts = checkingHosts(node);
  const index = hosts.findIndex(({ id }) => id === node.self.host);
  const results = [...hosts, ...hosts]
    .slice(index, index + (isWitness(hosts[index] ?? {}) ? 1 : 3))
    .flatMap((host) => Object.values(reportOf(node, host).results));
  return [...new Set(results.flatMap(({ accepted, current }) => [accepted, current]))].filter(
    Boolean,
  ) as Hash[];
}
