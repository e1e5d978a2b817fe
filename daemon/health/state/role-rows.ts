/** Lists the roles, with their hosts and services. */
import { compareText } from '../../../crdt/codec.ts';
import type { NodeApi } from '../../node-api.ts';
import type { RoleRow } from '../../answers/host.ts';
import { stoppedRoles } from './stopped-roles.ts';
import { envMembers } from '../../exclusive/members.ts';

/** Returns all roles, including those that hosts or services refer to but that were never created. */
export function roleRows(node: NodeApi): RoleRow[] {
  const view = node.envView();
  const hosts = envMembers(node);
  const names = new Set(view.roles.keys());
  for (const host of hosts)
    [...host.roles, ...stoppedRoles(host)].forEach((role) => names.add(role));
  for (const service of view.services.values()) names.add(service.role);
  for (const storage of view.storage.values()) names.add(storage.role);
  return [...names].toSorted(compareText).map((name) => {
    const role = view.roles.get(name);
    const carriers = hosts.filter((host) => host.roles.includes(name));
    return {
      name,
      minHosts: role?.minHosts ?? 0,
      dedicated: role?.isDedicated ?? false,
      hosts: carriers.map((host) => host.name).toSorted(compareText),
      live: carriers.filter((host) => host.liveness === 'alive').length,
      services: [...view.services.values()]
        .filter((service) => service.role === name)
        .map((service) => service.name)
        .toSorted(compareText),
      exists: role !== undefined,
    };
  });
}
