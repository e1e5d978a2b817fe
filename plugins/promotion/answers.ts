/** Response types of `promote`, `change …` and `env diff`. */
import type { ObjectDiff } from '../../crdt/compose/export/definition.ts';
import type { LeafValue } from '../../crdt/document/leaves.ts';
import type { PlanAnswer } from '../../daemon/answers/edit.ts';

/** A field with its old and new value, formatted for display. Null means that the field is not set. */
export interface FieldRow {
  /** For example 'services/shop/image'. The path of an object itself, such as 'services/shop', stands for its existence. */
  readonly path: string;
  readonly from: LeafValue;
  readonly to: LeafValue;
}

/** Something that must be resolved before a promotion can start. */
export interface Question {
  /**
   * - `conflict`: pass `subject` in `take`, `keep` or `stay`.
   * - `absent`: the target lacks the object. Pass `subject` in `keep` or `stay`.
   * - `value`, `secret`: pass `subject` with a value in `set`.
   * - `site`: pass `subject` with the target's domain in `site`.
   * - `blocker`: no parameter resolves it.
   */
  readonly kind: 'conflict' | 'absent' | 'value' | 'secret' | 'site' | 'blocker';
  readonly subject: string;
  readonly text: string;
  readonly todo: string;
}

export interface PromoteAnswer {
  readonly from: string;
  readonly to: string;
  /** The names of the changes, including one that the promotion publishes. Empty if there is nothing to promote. */
  readonly changes: readonly string[];
  readonly authors: readonly string[];
  /** The fields that are written in the target, with their values there. At most 1,000 are listed. */
  readonly fields: readonly FieldRow[];
  readonly fieldCount: number;
  /** All fields as the difference between two files. Omitted by older releases. */
  readonly diff?: readonly ObjectDiff[];
  /** The fields of the promoted objects in which the target keeps its own value. */
  readonly stays: readonly string[];
  /** The values and secrets that the promoted objects declare or use. */
  readonly values: readonly {
    readonly name: string;
    readonly state: 'set' | 'default' | 'generated' | 'missing';
    readonly default?: LeafValue;
  }[];
  /** Only a dry run returns questions. Otherwise they are in the details of the error PROMOTION_REFUSED. */
  readonly questions: readonly Question[];
  readonly warnings: readonly string[];
  /** Identifies the fields to write. Pass it as `expect` to promote only what a dry run showed. */
  readonly digest: string;
  readonly plan: PlanAnswer | null;
  /** The edit in the target, or null if nothing was written. */
  readonly hash: string | null;
  readonly dryRun: boolean;
}

/** `saved` means that the fields are written, but that their plan has not been applied or approved yet. */
export type ChangeState = 'pending' | 'saved' | 'deploying' | 'deployed' | 'failed' | 'reverted';

export interface ListedChange {
  readonly name: string;
  /** Null unless the change is published. */
  readonly id: string | null;
  /** `waiting` stands for all of an environment's fields that have not been published. */
  readonly type: 'published' | 'label' | 'draft' | 'waiting';
  /** The environment, link or file that the change comes from. */
  readonly origin: string;
  readonly authors: readonly string[];
  /** When it was published (ISO 8601), or null. */
  readonly at: string | null;
  readonly fieldCount: number;
  /** The names of the changes that a release includes. */
  readonly includes: readonly string[];
  readonly states: Readonly<Record<string, ChangeState>>;
}

export interface ChangeList {
  readonly env: string;
  /** Changes with every edit of one of the environments. */
  readonly revision: string;
  /** The environments that the caller may see, earliest first. */
  readonly environments: readonly string[];
  /** The environment or link that `promote` pulls from by default. */
  readonly previous: string | null;
  readonly changes: readonly ListedChange[];
}

export interface ChangeDetails {
  readonly name: string;
  readonly id: string | null;
  readonly fields: readonly FieldRow[];
  readonly fieldCount: number;
  /** All fields as the difference between two files. Omitted by older releases. */
  readonly diff?: readonly ObjectDiff[];
  /** With `format`, the change as a file. */
  readonly text?: string;
}

export interface PublishAnswer extends ChangeDetails {
  /** The next environment in the chain, and the operators who may promote the change there. */
  readonly next: { readonly env: string; readonly operators: readonly string[] } | null;
  readonly dryRun: boolean;
}

/** A field that differs between two environments. `from` is its value in the first, and `to` in the second. */
export interface DifferenceRow extends FieldRow {
  readonly cause: string;
}
