/** What the reboots plugin offers to the secrets plugin. */
import type { HostId, NodeId } from '../../crdt/ids.ts';
import type { NodeApi } from '../../daemon/node-api.ts';
import type { PluginKey } from '../api.ts';

export interface Boots {
  /**
   * Returns the proof that the voters have accepted this host's current boot, or the reason why they have not. Only
   * `verifier` accepts the proof. Resolves at once; it does not wait for the voters.
   */
  proofFor(
    verifier: NodeId,
  ): Promise<{ readonly proof: Uint8Array } | { readonly refusal: string }>;
  /** Verifies another host's proof. Returns why that host must not receive secrets, or null if it may. */
  refusalOf(asker: NodeId, proof: Uint8Array): Promise<string | null>;
  /** Calls `listener` whenever this host's boot has been accepted. Returns a function that unsubscribes it. */
  onAccepted(listener: () => void): () => void;
}

export const bootsKey: PluginKey<Boots> = 'boots';

/** Returns why a host gets no secrets until an operator acts, or null. Reads only replicated state. */
export function withheldReason(_node: NodeApi, _host: HostId): string | null {
  return null;
}
