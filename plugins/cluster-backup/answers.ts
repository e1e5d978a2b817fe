/** The responses of the plugin's commands. */

export interface BackupAnswer {
  readonly file: string;
  readonly sizeBytes: number;
  readonly createdAt: string;
  /** What was found in the file when it was read back, such as `{ service: 3, secret: 2 }`. */
  readonly counts: Readonly<Record<string, number>>;
  /** The operators whose passphrase opens the file. The recovery key always opens it. */
  readonly operators: readonly string[];
  /** What the file does not contain. */
  readonly omitted: readonly string[];
}

export interface BackupStatus {
  /** Whether the vault hosts back up the cluster every day. */
  readonly isDaily: boolean;
  readonly targets: readonly TargetRow[];
}

/** A place to which the daily backup goes. */
export interface TargetRow {
  /** 'host h1', 'command' or 'repository offsite'. */
  readonly target: string;
  readonly state: 'ok' | 'failed' | 'overdue' | 'pending';
  /** The time of the last good backup, or null if there is none. */
  readonly lastGoodAt: string | null;
  /** Why the last attempt failed, or null. */
  readonly error: string | null;
  /** For a host, the paths of its copies, newest first. */
  readonly files: readonly string[];
}
