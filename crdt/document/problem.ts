import type { ObjectId } from '../ids.ts';

/** An unusable part of a document. The rest of the document stays in effect. */
export interface Problem {
  readonly kind: 'poison' | 'combined' | 'duplicate-name';
  readonly object: ObjectId | null;
  readonly detail: string;
}
