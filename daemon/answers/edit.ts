/**
 * Response types for configuration changes and the resulting plans, shared with the CLI's views. These are a stable
 * API: add fields, but never change or remove one.
 */
import type { PlanStep, Unplaceable } from '../../crdt/plan.ts';
import type { PlannedService } from '../plan/explain/planned-services.ts';
import type { Interruption } from '../plan/explain/interruptions.ts';
import type { ApplyNotes } from './apply.ts';
import type { Recommendation } from '../plan/explain/advice.ts';
import type { LeafValue } from '../../crdt/document/leaves.ts';

/** The response of every operation that changes the configuration. */
export interface EditAnswer {
  /** The hash that identifies the configuration change, or null if nothing needed to change. */
  readonly hash: string | null;
  readonly changed: number;
  /** With `draft`, the draft that the edit was added to. The response then has no other optional fields. */
  readonly draft?: string;
  /** With `wait`, the names of the online members that have received the change. */
  readonly seenBy?: readonly string[];
  /** With `dryRun`, one line for each action that would be taken. */
  readonly plan?: readonly string[];
  readonly warnings?: readonly string[];
  /** The plan that results from the change or, with `dryRun`, would result from it. Null if no plan was created. */
  readonly planned?: PlanAnswer | null;
  /** Set in a dry run: nothing was written, and `changed` counts the fields that would change. */
  readonly dryRun?: true;
}

/** A plan. If it was requested for a file, it also includes the notes about that file. */
export interface PlanAnswer extends Partial<ApplyNotes> {
  /** The plan ID to pass to `plan apply`: the first 12 digits of the hash of the plan's inputs. */
  readonly id: string;
  readonly inputHash: string;
  readonly steps: readonly PlanStep[];
  /** The steps in readable form, with one entry per service. Omitted by daemons that run an older release. */
  readonly services?: readonly PlannedService[];
  /** Number of services that the plan does not change. Omitted by daemons that run an older release. */
  readonly unchanged?: number;
  /** Set if the plan requires no action on any host, but was computed from newer information than the active plan. */
  readonly isQuiet?: true;
  readonly warnings: readonly string[];
  readonly unplaceable: readonly Unplaceable[];
  readonly recommendations: readonly unknown[];
  /**
   * Host privileges that the plan newly grants to containers, such as access to the host's network. Omitted if there
   * are none.
   */
  readonly powers?: readonly string[];
  /** The services that are interrupted while the plan is carried out, sorted by name. */
  readonly interrupts: readonly Interruption[];
  /** A one-line summary for users: how many instances are created or recreated, and which services have downtime. */
  readonly summary: string;
  /** Set by `plan` if the saved changes need a second operator's approval. */
  readonly approval?: PendingApproval;
}

export interface PendingApproval {
  /** The ID to pass to `plan approve` or `plan withdraw`. */
  readonly id: string;
  /** The operators who have signed the plan. If there are none, it needs two approvals. */
  readonly signedBy: readonly string[];
  /** The operators who can give the next approval. */
  readonly approvers: readonly string[];
  readonly changes: readonly PendingChange[];
  /** The number of changes left out because the list is too long. */
  readonly more: number;
}

/** A field that differs from the active plan, with the operator who changed it and when. */
export interface PendingChange {
  readonly object: string;
  readonly field: string;
  readonly from: LeafValue;
  readonly to: LeafValue;
  /** Set if the values are hidden from a viewer, because they may contain a password. */
  readonly isHidden?: true;
  readonly operator: string;
  readonly at: string;
}

export interface AdviceAnswer {
  readonly recommendations: readonly Recommendation[];
  /** Instances that cannot be placed on any host, such as 'big-0'. Omitted if there are none, and by older releases. */
  readonly unplaceable?: readonly string[];
}
