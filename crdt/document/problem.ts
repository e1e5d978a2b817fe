import type { ObjectId } from '../ids.ts';

/** An error that makes part of the stored configuration unusable. The rest of the configuration stays in effect. */
export interface Problem {
  readonly kind: 'poison' | 'combined' | 'duplicate-name';
  readonly object: ObjectId | null;
  readonly detail: string;
}
