/**
 * Read access to the object IDs and raw field values of a configuration document, from which the typed configuration is
 * built. `TrellisDocument` implements it.
 */
import type { ObjectId } from '../ids.ts';
import type { LeafReader } from './leaves.ts';

export type LeafOwner = ObjectId | 'names' | 'settings';

export interface LeafSource extends LeafReader {
  objectIds(): Iterable<ObjectId>;
}
