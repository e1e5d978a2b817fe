/**
 * Creates a default role when the first project is applied to a cluster without roles, so that Compose users need not
 * know about roles. The role is created in the same edit as the project, so a rejected file leaves nothing behind.
 */
import { pointerOf, type LeafPut } from '../../../crdt/document/leaves.ts';
import type { HostView } from '../../../crdt/model.ts';
import { commandSource, objectToLeaves } from '../../../crdt/kinds/object.ts';
import type { NodeApi } from '../../node-api.ts';
import type { objectIds } from '../object-ids.ts';
import type { ObjectId } from '../../../crdt/ids.ts';
import type { RoleSpec } from '../../../crdt/kinds/role.ts';
import { isWitness } from '../../../crdt/witness-hosts.ts';

/** The name of the default role that the CLI requests. */
export const firstRoleName = 'main';

export interface FirstRole {
  readonly name: string;
  /** The hosts that receive the new role. */
  readonly hosts: readonly HostView[];
  readonly puts: readonly LeafPut[];
}

/**
 * Returns the edits that create the default role. Returns null if none was requested or if roles already exist, in
 * which case the user must choose one.
 */
export function firstRole(
  node: NodeApi,
  name: string | undefined,
  newId: ReturnType<typeof objectIds>,
): FirstRole | null {
  const hosts = node.hosts().filter((host) => host.liveness !== 'left' && !isWitness(host));
  const hasRoles = node.envView().roles.size > 0 || hosts.some(({ roles }) => roles.length > 0);
  if (name === undefined || hasRoles) return null;
  return {
    name,
    hosts,
    puts: [
      ...newRolePuts(newId('role', name), { name }),
      ...hosts.map((host) => hostRolePut(host, name, true)),
    ],
  };
}

export function newRolePuts(id: ObjectId, spec: Omit<RoleSpec, 'source'>): LeafPut[] {
  const leaves = objectToLeaves('role', { ...spec, source: commandSource });
  return [
    ...[...leaves].map(([pointer, value]) => ({ object: id, pointer, value })),
    { object: 'names', pointer: pointerOf('role', spec.name), value: id },
  ];
}

export function hostRolePut({ id }: HostView, role: string, hasRole: boolean): LeafPut {
  return { object: 'settings', pointer: pointerOf('hosts', id, 'roles', role), value: hasRole };
}
