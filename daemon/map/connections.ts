/** The connections between hosts, as `network show` returns them and the web UI's map shows them. */
import type { EncryptionStage } from '../../crdt/facts/tunnel-fact.ts';

export interface NetworkAnswer {
  readonly encryption: EncryptionStage;
  readonly range: string;
  readonly mtu: number;
  readonly hosts: readonly NetworkHostRow[];
  /** At most 500 pairs, those with a problem first. In a large cluster, direct pairs are only counted. */
  readonly pairs: readonly HostPair[];
  readonly omittedPairs: number;
}

export interface NetworkHostRow {
  readonly name: string;
  readonly address: string | null;
  /** `unused` means that encryption is off, or that no other machine is a member. */
  readonly state: 'unused' | 'starting' | 'up' | 'failed' | 'offline';
  /** The implementation of WireGuard, or the problem. */
  readonly details: string;
}

export interface HostPair {
  readonly from: string;
  readonly to: string;
  /** It is `unknown` if both daemons are offline. */
  readonly path: 'direct' | 'relayed' | 'unreachable' | 'unknown';
  readonly relay: string | null;
  /** The largest tested packet that arrives, if a full-size one does not. */
  readonly pathMtu: number | null;
  readonly details: string;
}
