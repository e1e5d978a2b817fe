/**
 * The result of an apply: the edit, a summary of changes per object, and the fields that someone else changed in the
 * meantime.
 */
import type { Edit, LeafValue } from '../document/leaves.ts';
import type { ObjectKind } from '../kinds/kinds.ts';

export interface ApplyResult {
  /**
   * The configuration change to make. It is empty if the file would overwrite a field that someone else changed since
   * the last apply.
   */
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
  /**
   * The field that someone else changed since the last apply, or '/deleted' if the apply would remove an object that
   * was changed.
   */
  readonly pointer: string;
  /** The value after the last apply. `current` is the value now, and `wanted` is the value in the file. */
  readonly applied: LeafValue;
  readonly current: LeafValue;
  readonly wanted: LeafValue;
}
