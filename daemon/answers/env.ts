/**
 * Response types for environments and their voters, shared with the CLI's views. These are a stable API: add fields,
 * but never change or remove one.
 */
import type { QuorumAnswer } from './lease.ts';

export interface EnvRow {
  readonly name: string;
  readonly hosts: number;
  readonly live: number;
  /** The position in the chain, where 1 is the earliest. Omitted if the environment is not in the chain. */
  readonly position?: number;
  /** The hosts that vote on leases in the environment. */
  readonly voters: readonly string[];
  readonly hasQuorum: boolean | null;
  readonly frozen: boolean | null;
  readonly isOwn: boolean;
}

export interface ChainAnswer {
  /** The environments and links in the chain, earliest first. Empty if there is no chain. */
  readonly chain: readonly string[];
  /** What the command would do. Only a dry run has it. */
  readonly plan?: readonly string[];
}

export interface EnvCreated extends ChainAnswer {
  readonly name: string;
  readonly notes: readonly string[];
}

export interface EnvDetails extends EnvRow {
  /** The configured voters: 'auto' or a list of host names. */
  readonly votersWanted: 'auto' | readonly string[];
  readonly autoApply: string;
  /**
   * The maintenance window for steps that cause downtime, such as `Sun 02:00-05:00 Europe/Berlin`. If omitted, such
   * steps may run at any time.
   */
  readonly window?: string;
  /** Other settings by key, in the form that `env set` accepts. Omitted if none are set. */
  readonly settings?: Readonly<Record<string, string>>;
  /** The feature level that a host must support to make changes in the environment. */
  readonly level: number;
  /** The highest feature level that all hosts support, which is the highest that `trellis env set level` accepts. */
  readonly levelMax: number;
  readonly quorum: QuorumAnswer;
  /** The host that creates plans automatically, or null if there is none. */
  readonly planner: { readonly host: string; readonly epoch: number } | null;
  /** The trade-offs of each possible voter configuration, as text for users. Empty unless the environment has two hosts. */
  readonly choices: readonly string[];
  /** The command that replaces the voters if the unreachable ones are permanently lost. Omitted while there is a quorum. */
  readonly remedy?: string;
}

export interface ForceVotersAnswer {
  readonly env: string;
  readonly voters: readonly string[];
  readonly dead: readonly string[];
  readonly plan?: readonly string[];
}
