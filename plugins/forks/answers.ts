/** The answers of the commands for forks. The web UI uses this file too. */
import type { StartedFork } from '../../daemon/answers/desired.ts';

export interface ForkRow extends StartedFork {
  readonly purpose: 'manual' | 'rehearsal' | 'verification' | 'preview';
  /** `removed` if its host has needed the memory or the disk in the last hour, or has rebooted. */
  readonly state: 'preparing' | 'starting' | 'running' | 'failed' | 'removed';
  readonly reason: string | null;
  readonly operator: string;
  readonly allowsOutgoing: boolean;
  readonly backup: string | null;
  readonly branch: string | null;
  readonly commit: string | null;
}

export interface ForkAnswer {
  /** Null after `--rm`. */
  readonly fork: ForkRow | null;
  /** What a dry run would do, or what `--rm` has done. */
  readonly plan?: readonly string[];
  /** What a new fork lacks or cannot reach, compared with production. */
  readonly warnings?: readonly string[];
}

/** The answer of the host that runs a fork. */
export interface HostAnswer {
  /** Null if the host cannot run it, or has rehearsed nothing because no service would start. */
  readonly fork: ForkRow | null;
  /** Why this host cannot run it. Another one may be able to. */
  readonly obstacle?: string;
  /** Why its services have failed. */
  readonly error?: string;
  /** The last output of its jobs and failed services. */
  readonly output: readonly string[];
  /** What the fork lacks, compared with production. */
  readonly notes: readonly string[];
}

export interface VerificationRow {
  readonly project: string;
  /** The interval of automatic verifications, or null. */
  readonly everyMs: number | null;
  /** When the services last started on a backup. */
  readonly verifiedAt: string | null;
  /** The backup of the latest attempt, and why that failed. */
  readonly backup: string | null;
  readonly error: string | null;
}

export interface ForkSettingsRow {
  readonly project: string;
  readonly rehearses: boolean;
  readonly allowsOutgoing: boolean;
  /** Null if the project has no backups. */
  readonly verification: VerificationRow | null;
  readonly hasRepository: boolean;
  readonly previews: {
    readonly branches: readonly string[];
    readonly withData: boolean;
    readonly allowsOutgoing: boolean;
    readonly isPublic: boolean;
    /** The name under which the previews' variables are stored. */
    readonly source: string;
    readonly sites: readonly string[];
  } | null;
}
