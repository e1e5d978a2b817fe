/** The members that this host reports to if it is quarantined, in which case it does not load the cluster's state. */
import { z } from 'zod';
import { defineState } from '../../daemon/system/state.ts';
import type { LocalMember } from '../../daemon/member/local-member.ts';

const peersMax = 16;

/** `peers` has the 'address:port' of each member's HTTPS API. */
export const contactsState = defineState({
  name: 'contacts.json',
  shape: z.object({ caPem: z.string(), peers: z.array(z.string()) }),
  empty: { caPem: '', peers: [] },
  ifDamaged: 'recompute',
});

export function contactsOf({ node, addresses, caPem }: LocalMember): typeof contactsState.empty {
  const peers = node
    .hosts()
    .filter(({ id }) => id !== node.self.host)
    .slice(0, peersMax)
    .flatMap((host) => addresses.apiOf(host.node) ?? []);
  return { caPem, peers };
}
