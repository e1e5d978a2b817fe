/** What the reboots plugin offers to the secrets plugin. */
import type { HostId, NodeId } from '../../crdt/ids.ts';
import type { NodeApi } from '../../daemon/node-api.ts';
import type { PluginKey } from '../api.ts';
import { quarantineReason } from '../clones/service.ts';
import { bootStatuses } from './status.ts';
import { refusalText } from './wording.ts';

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
  /** Calls `listener` whenever a voter has accepted this host's boot. Returns a function that unsubscribes it. */
  onAccepted(listener: () => void): () => void;
}

export const bootsKey: PluginKey<Boots> = 'boots';

/** Returns why a host gets no secrets until an operator acts, or null. Reads only replicated state. */
export function withheldReason(node: NodeApi, host: HostId): string | null {
  const status = bootStatuses(node).get(host);
  return quarantineReason(node, host) ?? (status ? refusalText(status.host.name, status) : null);
}
