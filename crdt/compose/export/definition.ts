/** What `diff.ts` compares and returns. That module is loaded on demand, because it needs the whole Compose converter. */
import type { LeafMap, LeafValue } from '../../document/leaves.ts';
import type { ObjectKind } from '../../kinds/kinds.ts';

/** One object at one time. */
export interface Definition {
  readonly kind: ObjectKind;
  readonly leaves: LeafMap;
  /** Facts that no file shows, such as the content of an image. They are compared as comments. */
  readonly notes: readonly string[];
}

/** Objects by their titles, such as 'service shop-web'. */
export type Definitions = ReadonlyMap<string, Definition>;

export interface ObjectDiff {
  /** For example 'service shop-web'. */
  readonly object: string;
  readonly action: 'added' | 'changed' | 'removed';
  /** Lines of YAML, each of which starts with '+ ', '- ' or two spaces. */
  readonly lines: readonly string[];
}

/** Describes an entry of the cluster's list of images. */
export function imageNotes(stored: LeafValue | undefined): readonly string[] {
  if (!Array.isArray(stored)) return [];
  return [`image ID ${String(stored[1]).replace('sha256:', '').slice(0, 12)}`];
}
