/** The dependencies and callbacks that the replication layer needs from the rest of the daemon. */
import type { Container } from '../../crdt/document/document.ts';
import type { DecidedInputs } from '../../crdt/decided.ts';
import type { ClusterId, NodeId, SessionId } from '../../crdt/ids.ts';
import type { Plan, PlanHost, PlanInputs } from '../../crdt/plan.ts';
import type { Config } from '../base/config.ts';
import type { DocName } from '../node-api.ts';
import type { Clock, Crypto, KeyPair, Log, Network, Random, Storage } from '../base/ports.ts';

/** Identifies which kind of replicated state changed. Listeners query the details themselves. */
export type Change = 'roster' | 'document' | 'facts' | 'reports' | 'plan';

export interface Ports {
  readonly clock: Clock;
  readonly random: Random;
  readonly network: Network;
  readonly storage: Storage;
  readonly crypto: Crypto;
  readonly log: Log;
}

/** Signs on behalf of the operator sessions in this process. Throws LOGIN_REQUIRED for an unknown session. */
export interface SessionSigner {
  sign(session: SessionId, bytes: Uint8Array): Uint8Array;
  /**
   * Prevents a session from signing again after one of its edits was reverted, because the next edit would reuse its
   * sequence number.
   */
  retire(session: SessionId): void;
}

export interface ReplicaOptions {
  readonly clusterId: ClusterId;
  readonly self: NodeId;
  readonly keys: KeyPair;
  readonly incarnation: number;
  readonly ports: Ports;
  readonly config: Config;
  readonly signer: SessionSigner;
  /** The highest feature level that this host's release supports; see `crdt/levels.ts`. */
  readonly level: number;
  computePlan(inputs: PlanInputs): Plan;
  desired(env: string): DecidedInputs | null;
  areHosts(env: string, hosts: readonly PlanHost[]): boolean;
  onChange(what: Change, touched?: ReadonlySet<Container>, doc?: DocName): void;
  onEvent(
    kind: string,
    severity: 'warn' | 'alarm',
    text: string,
    details: Record<string, unknown>,
  ): void;
}
