/** Response types for deployments. These are a stable API: add fields, but never change or remove one. */
import type { ObjectDiff } from '../../crdt/compose/export/definition.ts';

export interface DeploymentRow {
  readonly project: string;
  readonly number: number;
  /** `superseded`: a later deployment began before this one was confirmed or had a result. */
  readonly state:
    | 'queued'
    | 'building'
    | 'held'
    | 'rolling-out'
    | 'deployed'
    | 'unstable'
    | 'failed'
    | 'rolled-back'
    | 'superseded';
  readonly trigger: 'apply' | 'git' | 'image-update' | 'rollback' | 'promotion' | 'edit';
  readonly at: string;
  readonly operator: string;
  readonly commit: string | null;
  readonly author: string | null;
  /** The subject of the commit, or a summary of the change. */
  readonly message: string;
  readonly plan: readonly string[];
  readonly warnings: readonly string[];
  readonly dataChanges: readonly string[];
  /** The ID of the snapshot from before the deployment, if one was taken. */
  readonly snapshot: string | null;
  readonly error: string | null;
  readonly todo: string | null;
  /** The time from the start of its build until its outcome. Omitted while that is unknown. */
  readonly durationMs?: number;
  /** Set if it has changed the project, and had an earlier version to replace. `project rollback --before` accepts it. */
  readonly isReversible?: true;
  /** Set for the deployment whose version the project has now. */
  readonly isCurrent?: true;
  /** What it changes. Set only if a single deployment was requested. */
  readonly diff?: readonly ObjectDiff[];
}

export type DeploymentSummary = Pick<
  DeploymentRow,
  'number' | 'state' | 'trigger' | 'at' | 'operator' | 'commit' | 'author' | 'message'
>;

export function isInProgress({ state }: Pick<DeploymentRow, 'state'>): boolean {
  return state === 'queued' || state === 'building' || state === 'rolling-out';
}

/** A piece of a deployment's log. It ends with a line break. */
export interface DeploymentOutput {
  readonly text: string;
}

export interface LogPart extends DeploymentOutput {
  /** The offset in bytes at which the next part begins. */
  readonly next: number;
}

/** What a host has at a path in a storage. */
export interface DataSize {
  /** False for an empty directory, and for a mounted file that no container has changed. */
  readonly hasData: boolean;
  /** Null if measuring takes too long. */
  readonly bytes: number | null;
}

export function confirmCommand(project: string): string {
  return `trellis project deployments ${project} --confirm`;
}

export function logCommand({ project, number }: Pick<DeploymentRow, 'project' | 'number'>): string {
  return `trellis project deployments ${project} ${number} --log`;
}

/** Names the snapshot from before a deployment, and the command that returns both code and data. */
export function restoreAdvice(
  { project, number }: Pick<DeploymentRow, 'project' | 'number'>,
  snapshot: string,
): string {
  return `snapshot ${snapshot} has the data from before deployment ${number}; to return both code and data, run \`trellis project rollback ${project} --before ${number} --with-data\``;
}

/** Returns an error without the program output that follows it after a colon and a line break. The log has that output. */
export function withoutOutput(error: string): string {
  return error.split(':\n')[0]!;
}
