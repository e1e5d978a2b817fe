/**
 * Response types for desired state files, shared with the CLI's views. These are a stable API: add fields, but never
 * change or remove one.
 */
import type { LeafValue } from '../../crdt/document/leaves.ts';
import type { ApplyNotes, ForeignFields } from './apply.ts';
import type { PlanAnswer } from './edit.ts';

export interface ApplyAnswer extends ApplyNotes {
  /** Set by `--fork`, which deploys nothing. */
  readonly fork?: StartedFork;
  readonly hash: string | null;
  /** The number of the project's deployment. Omitted if nothing was deployed, and by older releases. */
  readonly deployment?: number;
  readonly changed: number;
  /** The role that was created because none existed, and the hosts it was assigned to. Omitted if no role was created. */
  readonly madeRole?: { readonly name: string; readonly hosts: readonly string[] };
  /** The objects ('<kind> <name>') that `prune` deletes. */
  readonly pruned: readonly string[];
  /** The fields that differ. With `dryRun`, these are the fields that would be written. */
  readonly changes: readonly FieldChange[];
  /** Number of changes omitted from `changes` because the list is too long. */
  readonly more: number;
  /** Images that were pushed to the cluster first. With `dryRun`, the local images that would be pushed. */
  readonly pushed: readonly string[];
  /** The resulting plan, or null with `noPlan`. */
  readonly plan: PlanAnswer | null;
  readonly dryRun: boolean;
  readonly seenBy?: readonly string[];
  /**
   * The services that still run their previous version after the wait, because their rollout is waiting for a
   * maintenance window or an operator has frozen changes. Omitted if there are none.
   */
  readonly held?: readonly string[];
  /** Fields that the file omits but that keep their values. */
  readonly foreign: readonly ForeignFields[];
  /** The secrets that got a new value, or with `dryRun` would get one. Omitted if there are none. */
  readonly secrets?: readonly string[];
  /** What the machines that the file allows to be rented may cost. Omitted if that is unchanged. */
  readonly costs?: readonly string[];
  /** The services of a Compose project after the wait. Older releases omit it. */
  readonly running?: readonly RunningService[];
}

export interface RunningService {
  readonly name: string;
  /** As in `service ls`, such as 'running', or 'done' for a job. */
  readonly condition: string;
  readonly hosts: readonly string[];
  /** The service's sites, followed by its published ports. */
  readonly urls: readonly string[];
}

export interface DiffAnswer {
  readonly costs?: readonly string[];
  /** The secrets that would get a new value. Omitted if there are none. */
  readonly secrets?: readonly string[];
  readonly changes: readonly FieldChange[];
  /** Number of changes omitted because the list is too long. */
  readonly more: number;
  readonly pruned: readonly string[];
  /**
   * Objects that an earlier version of the file created but that are no longer in it. They are kept unless `prune` is
   * set.
   */
  readonly absent: readonly string[];
  readonly foreign: readonly ForeignFields[];
}

export interface ExportedText {
  readonly format: 'yaml' | 'compose';
  readonly text: string;
}

export interface FieldChange {
  /** The field's path, such as 'services/site/image'. */
  readonly path: string;
  readonly from: LeafValue;
  readonly to: LeafValue;
}

export interface StartedFork {
  readonly name: string;
  readonly project: string;
  readonly host: string;
  /** Describes the data that the fork has started with. */
  readonly data: string;
  /** The names by which `logs`, `exec`, `cp` and `forward` reach its services. */
  readonly services: readonly string[];
  readonly urls: readonly string[];
  readonly expiresAt: string | null;
}
