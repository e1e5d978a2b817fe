/**
 * Shapes of the answers about files of desired state: types only, shared with the client's views.
 * A contract: add fields, never change or drop one.
 */
import type { LeafValue } from '../../../crdt/document/leaves.ts';
import type { ApplyNotes, ForeignFields } from './apply-answers.ts';
import type { PlanAnswer } from '../edit-answers.ts';

export interface ApplyAnswer extends ApplyNotes {
  readonly hash: string | null;
  readonly changed: number;
  /** Made because there was none, and given to these hosts. Absent: it was not needed. */
  readonly madeRole?: { readonly name: string; readonly hosts: readonly string[] };
  /** '<kind> <name>' of what `prune` deletes. */
  readonly pruned: readonly string[];
  /** Fields that differ. With `dryRun` these would be written. */
  readonly changes: readonly FieldChange[];
  /** Changes that are left out of `changes`, because there are too many. */
  readonly more: number;
  /** Images that were put into the cluster first. With `dryRun` those of this host that would be. */
  readonly pushed: readonly string[];
  /** Null with `noPlan`. */
  readonly plan: PlanAnswer | null;
  readonly dryRun: boolean;
  readonly seenBy?: readonly string[];
  /** After waiting: services that run as before, because their change waits for a window or a freeze. Absent: none. */
  readonly held?: readonly string[];
  /** Fields that the file leaves out, and that stay all the same. */
  readonly foreign: readonly ForeignFields[];
}

export interface DiffAnswer {
  readonly changes: readonly FieldChange[];
  /** Changes that are left out, because there are too many. */
  readonly more: number;
  readonly pruned: readonly string[];
  /** Of this source and no longer in the file; without `prune` they stay. */
  readonly absent: readonly string[];
  readonly foreign: readonly ForeignFields[];
}

export interface ExportedText {
  readonly format: 'yaml' | 'compose';
  readonly text: string;
}

export interface FieldChange {
  /** 'services/site/image'. */
  readonly path: string;
  readonly from: LeafValue;
  readonly to: LeafValue;
}
