/** The input for building a view: a document's object IDs and leaves. `TrellisDocument` implements it. */
import type { ObjectId } from '../ids.ts';
import type { LeafReader } from './leaves.ts';

export type LeafOwner = ObjectId | 'names' | 'settings';

export interface LeafSource extends LeafReader {
  objectIds(): Iterable<ObjectId>;
}
