/** Remembers the roles and metadata that the hosts of a backup had, until hosts with their names have joined. */
import { firstOf } from '../../crdt/listed.ts';
import type { InviteDefaults } from '../../daemon/operations/operation-hooks.ts';
import { hostSchema, type Contents } from './contents.ts';
import { restoredHostsPointer } from './schema.ts';
import { envDoc, type NodeApi } from '../../daemon/node-api.ts';

export function awaitedHosts(node: NodeApi): Contents['hosts'] {
  if (node.envView().restoredAtMs === undefined) return [];
  const joined = new Set([...node.hosts(), ...node.formerHosts()].map(({ name }) => name));
  return [...node.reader(envDoc(node)).leaves('settings')].flatMap(([pointer, value]) => {
    if (!pointer.startsWith(`${restoredHostsPointer}/`) || !Array.isArray(value)) return [];
    const name = pointer.slice(restoredHostsPointer.length + 1);
    const [roles, meta] = value as readonly unknown[];
    return joined.has(name) ? [] : (hostSchema.safeParse({ name, roles, meta }).data ?? []);
  });
}

/** The name must be in the invitation. Otherwise a host could get any role, and its secrets, by choosing its name. */
export function inviteDefaults(node: NodeApi, hostName: string | undefined): InviteDefaults {
  const hosts = awaitedHosts(node);
  const host = hosts.find(({ name }) => name === hostName);
  if (host !== undefined) return { roles: host.roles, meta: host.meta };
  if (hostName !== undefined || hosts.length === 0) return {};
  const names = firstOf(hosts.map(({ name }) => name));
  return {
    notes: [`to give the host the roles of one from the backup (${names}), add --host-name NAME`],
  };
}
