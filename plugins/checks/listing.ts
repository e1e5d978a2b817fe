/** A listing describes files, hardware or output as sorted items, so that two can be compared by hash and by item. */
import { readFile } from 'node:fs/promises';
import type { Hash } from '../../crdt/ids.ts';
import type { Blobs } from '../api.ts';
import type { ListingChange } from './answers.ts';
import type { Timers } from '../timers.ts';
import { createHash } from 'node:crypto';

export type Listing = ReadonlyMap<string, string>;

/** Joins the values of items with the same name, so that one cannot hide another. */
export function listingOf(items: Iterable<readonly [string, string]>): Listing {
  const groups = [...Map.groupBy(items, ([name]) => name)].toSorted(([a], [b]) => (a < b ? -1 : 1));
  const valuesOf = (own: (readonly [string, string])[]): string[] => own.map(([, value]) => value);
  return new Map(groups.map(([name, own]) => [name, valuesOf(own).toSorted().join(', ')]));
}

export type ListingSource = { readonly blobs: Blobs; readonly timers: Timers };

/** Reads a listing from this host, or from another one that has a copy. Returns null if none is reachable. */
export async function loadListing(source: ListingSource, hash: string): Promise<Listing | null> {
  const { blobs, timers } = source;
  const path =
    blobs.path(hash as Hash) ??
    (await blobs.fetch(hash as Hash, { signal: timers.timeout(15_000) }).catch(() => null));
  return path === null
    ? null
    : new Map(JSON.parse(await readFile(path, 'utf8')) as [string, string][]);
}

export function changesBetween(before: Listing, after: Listing): readonly ListingChange[] {
  return [...new Set([...before.keys(), ...after.keys()])]
    .filter((item) => before.get(item) !== after.get(item))
    .toSorted()
    .map((item) => ({
      item,
      accepted: before.get(item) ?? null,
      current: after.get(item) ?? null,
    }));
}

export async function storeListing(blobs: Blobs, listing: Listing): Promise<string> {
  const bytes = Buffer.from(JSON.stringify([...listing]));
  const known = createHash('sha256').update(bytes).digest('hex') as Hash;
  return blobs.has(known) ? known : (await blobs.put(bytes)).hash;
}
