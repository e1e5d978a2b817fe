/** The responses of the `upgrade` commands, and the text that the CLI and the web UI share. */

export type UpgradeHostState =
  /** The host is not part of the upgrade, or the upgrade stopped before its turn. */
  'unchanged' | 'preparing' | 'waiting' | 'switching' | 'observing' | 'done' | 'failed';

export interface UpgradeRow {
  readonly name: string;
  /** The build of the running daemon, as 'VERSION (CONTENT8)', or only the version if it is not a bundle. */
  readonly build: string;
  /** The version of the running guard process, or null if it is unknown. */
  readonly guard: string | null;
  /** 'bundle', 'deb', 'rpm', 'npm', 'container' or 'source'. Null if the host's release does not report it. */
  readonly installedBy: string | null;
  /** The build that a rollback would return to. */
  readonly previous: string | null;
  /** The build that the latest upgrade installs on this host, or null if it does not include the host. */
  readonly target: string | null;
  readonly state: UpgradeHostState;
  readonly details: string;
}

export interface UpgradeStatus {
  /** The ID of the latest upgrade, or null if there has been none. */
  readonly id: string | null;
  readonly state: 'none' | 'awaiting-approval' | 'running' | 'done' | 'failed' | 'canceled';
  /** Describes the state in one sentence. */
  readonly summary: string;
  /** The next step for the operator, or null if there is none. */
  readonly todo: string | null;
  /** The hosts of the upgrade in the order of their turns, and then the other hosts of the environment. */
  readonly hosts: readonly UpgradeRow[];
}

export interface UpgradeAnswer {
  /** The ID of the upgrade. Null for a dry run, and if there is nothing to do. */
  readonly id: string | null;
  /** The actions that were started, or that a dry run would start. */
  readonly plan: readonly string[];
  /** One line for each selected host that is skipped, with the reason and the alternative. */
  readonly warnings: readonly string[];
}

export function isOpen({ state }: Pick<UpgradeStatus, 'state'>): boolean {
  return state === 'running' || state === 'awaiting-approval';
}
