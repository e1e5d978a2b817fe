/**
 * Shapes of the answers about environments and their voters: types only, shared with the client's views.
 * A contract: add fields, never change or drop one.
 */
import type { QuorumAnswer } from '../leases/lease-answers.ts';

export interface EnvRow {
  readonly name: string;
  readonly hosts: number;
  readonly live: number;
  /** Empty where this host does not know: it is in another environment. */
  readonly voters: readonly string[];
  readonly hasQuorum: boolean | null;
  readonly frozen: boolean | null;
  readonly isOwn: boolean;
}

export interface EnvDetails extends EnvRow {
  /** As operators have set it: 'auto' or the names of the voters wanted. */
  readonly votersWanted: 'auto' | readonly string[];
  readonly autoApply: string;
  /** When steps that cost an outage may be taken, as `Sun 02:00-05:00 Europe/Berlin`. Absent: at any time. */
  readonly window?: string;
  /** Further settings by their keys, as `env set` takes them. Absent: none is set. */
  readonly settings?: Readonly<Record<string, string>>;
  /** Level that a host must have to change anything in the environment. */
  readonly level: number;
  /** Highest level that all hosts have: `env set level` may raise it that far. */
  readonly levelMax: number;
  readonly quorum: QuorumAnswer;
  /** The host that plans automatically; null: none. */
  readonly planner: { readonly host: string; readonly epoch: number } | null;
  /** Lines for people about what each choice of voters loses; empty unless there are two hosts. */
  readonly choices: readonly string[];
  /** Command that makes others the voters when those that do not answer are gone for good. Absent: enough answer. */
  readonly remedy?: string;
}

export interface ForceVotersAnswer {
  readonly env: string;
  readonly voters: readonly string[];
  readonly dead: readonly string[];
  readonly plan?: readonly string[];
}
