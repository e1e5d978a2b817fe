/** The members that this host reports to if it is quarantined, in which case it does not load the cluster's state. */
import { join } from 'node:path';
import { z } from 'zod';
import { jsonOrNull } from '../../crdt/json.ts';
import type { LocalMember } from '../../daemon/member/local-member.ts';
import { LatestFile } from '../../daemon/store/latest-file.ts';
import type { Store } from '../../daemon/store/open-store.ts';
import { clonesTopic } from './sightings.ts';

const peersMax = 16;

/** `peers` has the 'address:port' of each member's HTTPS API. */
const schema = z.object({ caPem: z.string(), peers: z.array(z.string()) });

type Contacts = z.infer<typeof schema>;

export function contactsFile(store: Pick<Store, 'pluginDir'>): LatestFile {
  return new LatestFile(join(store.pluginDir(clonesTopic), 'contacts.json'));
}

export function contactsOf({ node, addresses, caPem }: LocalMember): Contacts {
  const peers = node
    .hosts()
    .filter(({ id }) => id !== node.self.host)
    .slice(0, peersMax)
    .flatMap((host) => addresses.apiOf(host.node) ?? []);
  return { caPem, peers };
}

export function readContacts(file: LatestFile): Contacts {
  return schema.safeParse(jsonOrNull(file.read())).data ?? { caPem: '', peers: [] };
}
