/** What the reboots plugin offers to the secrets plugin. */
import type { HostId, NodeId } from '../../crdt/ids.ts';
import type { PluginKey } from '../api.ts';
import { quarantineReason } from '../clones/service.ts';
import { bootStatuses, modeOf } from './status.ts';
import { refusalText } from './wording.ts';
import type { NodeApi } from '../../daemon/node-api.ts';

export interface Boots {
  /**
   * Returns this host's boot key with the votes that it has so far, or the reason why it has no key. Only `verifier`
   * accepts the proof, and decides whether the votes are enough. Resolves at once; it does not wait for the voters.
   */
  proofFor(
    verifier: NodeId,
  ): Promise<{ readonly proof: Uint8Array } | { readonly refusal: string }>;
  /** Verifies another host's proof. Returns why that host must not receive secrets, or null if it may. */
  refusalOf(asker: NodeId, proof: Uint8Array): Promise<string | null>;
  /** Whether a proof is of a host's current boot, which a quorum has accepted. It records nothing, so any host may ask. */
  isProven(asker: NodeId, proof: Uint8Array): boolean;
  /** Calls `listener` whenever a voter has accepted this host's boot. Returns a function that unsubscribes it. */
  onAccepted(listener: () => void): () => void;
}

export const bootsKey: PluginKey<Boots> = 'boots';

/** Returns why a host gets no secrets until an operator acts, or null. Reads only replicated state. */
export function withheldReason(node: NodeApi, host: HostId): string | null {
  const status = bootStatuses(node).get(host);
  return quarantineReason(node, host) ?? (status ? refusalText(status.host.name, status) : null);
}

/** The first feature level at which every vault host answers a request for the proof of its boot. */
const proofRequestLevel = 8;

/** Whether a vault host must prove its boot before a login sends it the keys of its files. */
export function needsProofToOpen(node: NodeApi): boolean {
  return (node.envView().needs ?? 0) >= proofRequestLevel && modeOf(node) === 'enforced';
}
