import type { ObjectId } from '../ids.ts';

/** An error that makes part of the stored configuration unusable. The rest of the configuration stays in effect. */
export interface Problem {
  readonly kind: 'poison' | 'combined' | 'duplicate-name';
  readonly object: ObjectId | null;
  readonly detail: string;
  /** For a `duplicate-name`, the active object, if both come from the same file or both from commands. */
  readonly duplicateOf?: ObjectId;
}

/** Describes objects that are valid by themselves but conflict with each other. `object` is the one to correct. */
export function combined(object: { readonly id: ObjectId } | undefined, detail: string): Problem {
  return { kind: 'combined', object: object?.id ?? null, detail };
}
