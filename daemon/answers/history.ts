/**
 * Response types for the edit history and for conflicts between edits, shared with the CLI's views. These are a stable
 * API: add fields, but never change or remove one.
 */
import type { ObjectDiff } from '../../crdt/compose/export/definition.ts';
import type { LeafValue } from '../../crdt/document/leaves.ts';
import type { EditAnswer, PlanAnswer } from './edit.ts';
import { type DeploymentSummary } from './deployment.ts';

export interface ChangeRow {
  /** The object's name followed by the field's path. */
  readonly field: string;
  readonly now: string | null;
  readonly before: string | null;
  readonly at: string;
  /** The host on which the operator was logged in when they made the change. */
  readonly host: string;
  readonly login: string;
}

export interface RevertAnswer extends EditAnswer {
  readonly changes: readonly ChangeRow[];
  /** Number of values that are not reverted because other operators have changed the same objects. */
  readonly kept: number;
}

export interface ConflictRow {
  readonly id: string;
  readonly doc: string;
  readonly subject: string;
  readonly pointer: string;
  readonly values: readonly {
    readonly n: number;
    readonly value: LeafValue;
    readonly operator: string;
    readonly session: string;
    readonly hash: string;
    readonly at: string;
    readonly inForce: boolean;
  }[];
}

export interface HistoryRow {
  readonly hash: string;
  readonly doc: string;
  readonly operator: string;
  readonly session: string;
  readonly at: string;
  readonly message: string;
  /**
   * The fields that this configuration change modified, limited to the requested object if there is one. Present only
   * if `values` was requested.
   */
  readonly changes?: readonly HistoryChange[];
  /** Number of this edit's changes omitted from `changes`, because they concern other objects or the list is too long. */
  readonly more?: number;
  /** Number of fields that still have the value that this edit set. If it is 0, there is nothing to undo. */
  readonly standing?: number;
  /**
   * Whether `history undo` would currently revert any part of this change. A restart, for example, cannot be undone.
   * Present only if `values` was requested.
   */
  readonly isUndoable?: boolean;
  /** The deployment that the edit began, while its record is kept. */
  readonly deployment?: DeploymentSummary & { readonly project: string };
}

export interface ValueChange {
  /** The changed object, such as 'service mail', 'host h4' or 'setting voters'. */
  readonly object: string;
  /**
   * The field's path, such as 'image' or 'ports/http/container', or '' for a setting. 'kind' changing from null means
   * that the object was created, and 'deleted' changing to true that it was removed.
   */
  readonly field: string;
  /** The previous value, or null if it was not set. Long values are truncated and end with '…'. */
  readonly from: LeafValue;
  readonly to: LeafValue;
  /**
   * Set if the field may contain a password. The old and new values are then replaced with a placeholder, or are null
   * if they were not set.
   */
  readonly isHidden?: true;
}

export interface HistoryChange extends ValueChange {
  /** Set if the previous value is no longer known. `from` is then null. */
  readonly isFromLost?: true;
  /** Whether the field still has this value. */
  readonly stands: boolean;
}

/** Response of `history undo`. */
export interface UndoAnswer extends EditAnswer {
  /** The configuration change that is being undone. */
  readonly of: HistoryRow;
  /** What the undo changes: each field with its current value and the earlier value that is restored. */
  readonly changes: readonly ValueChange[];
  readonly kept: readonly KeptField[];
  /**
   * The number of entries left out of the lists of reverted (`changes`) and unreverted (`kept`) fields, because the
   * lists are too long.
   */
  readonly more: number;
  /** The plan that results from the undo, also with `dryRun`. Null if nothing is reverted. */
  readonly planned: PlanAnswer | null;
}

/** A field that an undo does not revert. */
export interface KeptField {
  readonly object: string;
  /** The field's path, or '' for the entire object. */
  readonly field: string;
  /** Why the field is not reverted, worded to follow the field's name in a sentence. */
  readonly reason: string;
  /** The later edit that set the field's current value, if that is why it is not reverted. */
  readonly by: { readonly hash: string; readonly operator: string; readonly at: string } | null;
}

export interface ProjectVersion extends Pick<HistoryRow, 'at' | 'operator' | 'message'> {
  /** The first 12 digits of the hash of the edit that made the version. */
  readonly version: string;
  /** The Git commit that the edit deployed. */
  readonly commit: string | null;
  /** Whether the project's configuration is now the same as in this version. */
  readonly isCurrent: boolean;
  /** If a single version was requested, its difference from the one before. */
  readonly diff?: readonly ObjectDiff[];
}

export interface ProjectRollback extends EditAnswer {
  /** The snapshot from before the deployment that is undone. Omitted if there is none, and by older releases. */
  readonly snapshot?: string;
  /** Set if that snapshot is restored too. */
  readonly withData?: true;
  readonly diff: readonly ObjectDiff[];
}
