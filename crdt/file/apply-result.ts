/**
 * The result of an apply: the edit, a summary of changes per object, and the fields that someone else changed in the
 * meantime.
 */
import type { Edit, LeafValue } from '../document/leaves.ts';
import type { ObjectKind } from '../kinds/kinds.ts';

export interface ApplyResult {
  /** The edit to make. It has no writes if any field is stale. */
  readonly edit: Edit;
  readonly summary: readonly ChangeSummary[];
  readonly stale: readonly StaleField[];
}

export interface ChangeSummary {
  /**
   * The type of change. `absent`: the object is no longer in its file but was kept because `prune` was not set.
   * `foreign`: the file omits these fields, and they were kept because the object belongs to `owner`.
   */
  readonly kind: 'create' | 'update' | 'delete' | 'absent' | 'foreign';
  readonly object: ObjectKind;
  readonly name: string;
  readonly fields: readonly FieldChange[];
  readonly owner?: string;
}

export interface FieldChange {
  readonly pointer: string;
  readonly from: LeafValue;
  readonly to: LeafValue;
}

export interface StaleField {
  readonly object: ObjectKind;
  readonly name: string;
  /** The stale field, or '/deleted' if the object would be removed but was changed in the meantime. */
  readonly pointer: string;
  /** The value after the last apply. `current` is the value now, and `wanted` is the value in the file. */
  readonly applied: LeafValue;
  readonly current: LeafValue;
  readonly wanted: LeafValue;
}
