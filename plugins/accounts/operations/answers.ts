/** Response types of the `account` commands. */

export interface AccountRow {
  readonly name: string;
  /** Null if the account is on all hosts. */
  readonly role: string | null;
  readonly hasSudo: boolean;
  readonly keys: readonly KeyRow[];
  readonly hosts: readonly AccountHost[];
  /** The file that declares the account, or 'command'. */
  readonly source: string;
}

export interface KeyRow {
  /** The fingerprint as `ssh-keygen -l` prints it, such as 'SHA256:uNiV…'. */
  readonly fingerprint: string;
  readonly type: string;
  readonly comment: string;
  readonly options: string;
}

export interface AccountHost {
  readonly name: string;
  /** `pending` means that the host has not applied the latest change. */
  readonly state: 'ready' | 'pending' | 'failed';
  /** For a failure, its cause and the next step. Otherwise empty. */
  readonly reason: string;
  readonly todo: string;
}

export interface OpenSessions {
  readonly host: string;
  /** The IDs of the sshd processes that serve the sessions. */
  readonly pids: readonly number[];
}

export interface SshTarget {
  readonly host: string;
  readonly address: string;
  /** The caller's name if the host has an account with that name, otherwise null. */
  readonly user: string | null;
}
