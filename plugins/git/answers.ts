/** Response types of `trellis git`. These are a stable API: add fields, but never change or remove one. */
import type { ObjectDiff } from '../../crdt/compose/export/definition.ts';
import type { GrantNeed, ProjectNeeds } from '../../daemon/answers/project-needs.ts';

export interface GitRow {
  readonly project: string;
  readonly url: string;
  readonly branch: string;
  /** `failed`: the last commit was refused or did not start. `stalled`: an obstacle outside the commit, which is retried. */
  readonly state:
    | 'waiting'
    | 'deploying'
    | 'deployed'
    | 'stopped'
    | 'failed'
    | 'stalled'
    | 'drifted'
    | 'paused';
  /** The commit that the project's configuration comes from. */
  readonly commit: string | null;
  readonly attemptedAt: string | null;
  /** The commit that has failed or is held. */
  readonly attemptedCommit?: string;
  /** Set if that commit changes data and waits for a confirmation. The state is then `paused`. */
  readonly isHeld?: true;
  /** The host that polls and deploys. */
  readonly host: string | null;
  readonly problem: { readonly text: string; readonly todo: string } | null;
  /** What `trellis apply` has warned about in the last successful deployment. */
  readonly warnings: readonly string[];
  /** The public key to add to the repository, if Trellis has generated one. */
  readonly deployKey: string | null;
  /** How often the repository is polled. */
  readonly intervalMs?: number;
  readonly hasWebhook?: boolean;
}

export interface GitAdded extends GitRow {
  /** Set if the deploy key is new, so that nothing can be deployed yet. */
  readonly needsKey: boolean;
}

export interface GitRequested extends GitRow {
  /** With `--dry-run`, what the deployment would undo of the changes that were made outside Git. */
  readonly diff?: readonly ObjectDiff[];
}

/** What a repository needs before its first deployment. All lists are empty while `deployKey` is set. */
export interface GitInspection extends ProjectNeeds {
  readonly project: string;
  readonly branch: string;
  /** The Compose files, or their directory. */
  readonly paths: readonly string[];
  readonly commit: string;
  readonly message: string;
  /** The public key to add to the repository before it can be read. */
  readonly deployKey: string | null;
  readonly grants: readonly GrantNeed[];
  /** Why a deployment would fail although it has all variables and grants. */
  readonly problems: readonly string[];
}

export const webhookAdvice =
  'In GitLab, enter the secret as "Secret token", not as "Signing token". Gitea and Forgejo reach a private address only if their ALLOWED_HOST_LIST has it.';

export interface Webhook {
  readonly url: string;
  readonly secret: string;
}

export function shortCommit(commit: string): string {
  return commit.slice(0, 8);
}

export const errorCharsMax = 1_500;

export const warningsMax = 10;
