/** The operations behind the `trellis role` commands. */
import { deletionPuts } from '../../../crdt/document/deletion.ts';
import { isHeld } from '../../../crdt/held-hosts.ts';
import { z } from 'zod';
import { pointerOf, type LeafPut } from '../../../crdt/document/leaves.ts';
import type { HostView } from '../../../crdt/model.ts';
import { minHostsMax } from '../../../crdt/kinds/role.ts';
import { ClusterError, refuse } from '../../base/errors.ts';
import { envDoc, type NodeApi } from '../../node-api.ts';
import { boundWorkOn } from '../../health/state/host-bound-services.ts';
import type { EditAnswer } from '../../answers/edit.ts';
import type { RoleRow } from '../../answers/host.ts';
import { handle, type ParamsOf } from '../handle.ts';
import { memberOf, nodeOf, type Operation, type OperationContext } from '../operation.ts';
import { findHost } from '../find-host.ts';
import { objectIds } from '../object-ids.ts';
import { editAndPlan } from '../planning/planning.ts';
import { operationHooks } from '../../../plugins/generated/hooks.ts';
import { hostCommands } from '../../commands/core/hosts.ts';
import { hostRolePut, newRolePuts } from './first-role.ts';
import { approvedInputs } from '../planning/approval.ts';
import { compatibleRoles, roleConflict } from './role-conflicts.ts';
import { firstOf } from '../../../crdt/listed.ts';
import { stoppedPuts, stoppedRoles } from '../../health/state/stopped-roles.ts';
import { isWitness } from '../../../crdt/witness-hosts.ts';
import { notFound } from '../../base/only-match.ts';
import { definedFields } from '../../base/defined.ts';
import { selfHost } from '../../member/self.ts';
import { roleRows } from '../../health/state/role-rows.ts';

const createParams = { minHosts: z.int().min(0).max(minHostsMax).optional() };

const verbs = ['add', 'rm', 'stop', 'start'] as const;

type Change = ParamsOf<(typeof hostCommands)['role add']>;

export const roleOperations: readonly Operation[] = [
  handle(hostCommands['role ls'], (context, given) => roleRows(memberOf(context, given))),
  handle(hostCommands['role show'], (context, given) => {
    const node = memberOf(context, given);
    const more = operationHooks.flatMap((hooks) =>
      Object.entries(hooks.roleDetails?.(node, given.role) ?? {}),
    );
    return {
      ...findRole(node, given.role),
      ...(more.length > 0 && { details: Object.fromEntries(more) }),
    };
  }),
  ...verbs.map((verb) =>
    handle(hostCommands[`role ${verb}`], (context, given) => change(context, given, verb)),
  ),
  handle(hostCommands['role create'], { params: createParams, run: create }),
  handle(hostCommands['role delete'], remove),
];

function findRole(node: NodeApi, name: string): RoleRow {
  const row = roleRows(node).find((one) => one.name === name);
  if (row !== undefined) return row;
  throw notFound('role', name);
}

async function change(
  context: OperationContext,
  given: Change,
  verb: (typeof verbs)[number],
): Promise<EditAnswer> {
  const node = nodeOf(context, given);
  const isAdd = verb === 'add' || verb === 'start';
  const roles = chosenRoles(node, given, `role ${verb}`);
  const hosts =
    given.hosts === undefined ? [selfHost(node)] : given.hosts.map((name) => findHost(node, name));
  const puts: LeafPut[] = [];
  const skipped: string[] = [];
  const changed = new Set<string>();
  for (const host of hosts) {
    const picked =
      verb === 'add' && given.allBut
        ? compatibleRoles(node.envView(), host, roles)
        : { added: roles, warnings: [] };
    skipped.push(...picked.warnings);
    const own = verb === 'add' || verb === 'rm' ? picked.added : assignedRoles(host, roles, given);
    for (const role of picked.added) changed.add(role);
    const conflict = isAdd ? roleConflict(node.envView(), host, own) : null;
    if (conflict !== null) refuse(conflict, 'use another host, or remove the other roles first');
    if (!isAdd) refuseBound(node, host, own);
    puts.push(...stoppedPuts(host, own, verb === 'stop'));
    for (const role of own)
      if (host.roles.includes(role) !== isAdd) puts.push(hostRolePut(host, role, isAdd));
  }
  const names = hosts.map((host) => host.name).join(' ');
  const message = `role ${verb} ${[...changed].join(' ')} on ${names}`;
  const answer = await editAndPlan(context, given, { message: message.slice(0, 500), puts });
  const known = new Set(
    roleRows(node)
      .filter((row) => row.exists || row.services.length > 0)
      .map((row) => row.name),
  );
  const existing = known.size > 0 ? ` (existing roles: ${firstOf([...known])})` : '';
  for (const role of operationHooks.flatMap((hooks) => hooks.roles ?? [])) known.add(role);
  const missing = isAdd ? roles.filter((role) => !known.has(role)) : [];
  const warnings = hosts
    .filter(({ meta }) => isAdd && isHeld(meta))
    .map(
      ({ name }) =>
        `${name} is held, so it gets no roles until you run \`trellis host ack ${name}\``,
    );
  for (const { name } of hosts.filter((host) => isAdd && isWitness(host)))
    warnings.push(
      `${name} is a witness, but with a role it gets replicas, images and secrets: to make it a regular host, install Docker on it and run \`trellis host set ${name} witness=\``,
    );
  if (missing.length > 0)
    warnings.push(
      `role ${missing.join(', ')} does not exist yet${existing}; define it in a file or run \`trellis role create\``,
    );
  return { ...answer, warnings: [...(answer.warnings ?? []), ...skipped, ...warnings] };
}

/** Returns those of `roles` that the host has, even if they are stopped. Throws if the operator named another. */
function assignedRoles(host: HostView, roles: readonly string[], given: Change): readonly string[] {
  const assigned = [...host.roles, ...stoppedRoles(host)];
  const other = given.roles.find((role) => !assigned.includes(role));
  if (other === undefined) return roles.filter((role) => assigned.includes(role));
  refuse(
    `${host.name} does not have the role ${other}`,
    'choose a host from `trellis role ls` with --host',
  );
}

function chosenRoles(node: NodeApi, given: Change, command: string): readonly string[] {
  if ((given.allBut === undefined) === (given.roles.length === 0)) {
    throw new ClusterError('USAGE', { reason: 'specify either roles or --all-but', command });
  }
  const known = roleRows(node).map((row) => row.name);
  const named = given.allBut ?? given.roles;
  if (given.hosts === undefined) refuseHostNames(node, given.roles, { known, command });
  // A role can be added to a host before the file that creates it is applied. In all other cases the role must exist.
  const isNewAllowed = command === 'role add' && given.allBut === undefined;
  for (const name of named)
    if (!isNewAllowed && !known.includes(name)) throw notFound('role', name);
  return given.allBut === undefined
    ? [...new Set(named)]
    : known.filter((name) => !named.includes(name));
}

/**
 * Catches the mistake `role add h2 web`, which would add the roles h2 and web to the local host. A role can still share
 * a host's name if it already exists or `--host` is given.
 */
function refuseHostNames(
  node: NodeApi,
  named: readonly string[],
  { known, command }: { readonly known: readonly string[]; readonly command: string },
): void {
  const names = new Set(node.hosts().map(({ name }) => name));
  const hosts = named.filter((name) => names.has(name) && !known.includes(name));
  if (hosts.length === 0) return;
  const roles = named.filter((name) => !hosts.includes(name)).join(' ') || 'ROLE';
  const meant = `trellis ${command} ${roles} ${hosts.map((name) => `--host ${name}`).join(' ')}`;
  const reason = `${hosts[0]} is a host, not a role; did you mean \`${meant}\`?`;
  throw new ClusterError('USAGE', { reason, command });
}

/** Refuses to remove a role if that would stop a service whose only copy of its data is on this host. */
function refuseBound(node: NodeApi, host: HostView, taken: readonly string[]): void {
  const bound = boundWorkOn(node, host.id).find(({ role }) => taken.includes(role));
  if (bound === undefined) return;
  const { place, services } = bound;
  refuse(
    `${services.join(', ')} runs on ${host.name}, and its data in ${place} exists only on that host`,
    `stop it first: \`trellis service stop ${services[0] ?? ''}\``,
  );
}

function create(
  context: OperationContext,
  given: ParamsOf<(typeof hostCommands)['role create']>,
): Promise<EditAnswer> {
  const node = nodeOf(context, given);
  if (node.envView().roles.has(given.role))
    refuse(`role ${given.role} already exists`, 'inspect it with `trellis role show`');
  const id = objectIds(context, node)('role', given.role);
  const { role: name, minHosts, isDedicated } = given;
  const puts = newRolePuts(id, { name, ...definedFields({ minHosts, isDedicated }) });
  return editAndPlan(context, given, { message: `create role ${given.role}`, puts });
}

async function remove(
  context: OperationContext,
  given: ParamsOf<(typeof hostCommands)['role delete']>,
): Promise<EditAnswer> {
  const node = nodeOf(context, given);
  const row = findRole(node, given.role);
  const storage = [...node.envView().storage.values()].filter(({ role }) => role === row.name);
  const users = [...row.services, ...storage.map(({ name }) => `storage ${name}`)];
  // The hosts lose the role at once, which would stop what is still waiting for approval to be removed or moved.
  const approved = approvedInputs(node);
  if (users.length === 0 && approved !== undefined)
    for (const { name, role } of [...approved.services, ...(approved.storage ?? [])])
      if (role === row.name) users.push(`${name} until a second operator approves its change`);
  if (users.length > 0)
    refuse(
      `role ${row.name} is used by ${users.join(', ')}`,
      'remove them or change their role first',
    );
  const actions = [
    `delete role ${row.name}`,
    ...row.hosts.map((host) => `remove role ${row.name} from host ${host}`),
  ];
  const puts: LeafPut[] = node
    .hosts()
    .filter((host) => host.roles.includes(row.name))
    .map((host) => hostRolePut(host, row.name, false));
  puts.push(...node.hosts().flatMap((host) => stoppedPuts(host, [row.name], false)));
  const role = node.envView().roles.get(row.name);
  if (role !== undefined) {
    puts.push(...deletionPuts(role.id, node.envView().problems));
    const pointer = pointerOf('role', row.name);
    const isIndexed = node.reader(envDoc(node)).leaf('names', pointer) === role.id;
    if (isIndexed) puts.push({ object: 'names', pointer, value: null });
  }
  const edit = { message: `delete role ${row.name}`, puts };
  return editAndPlan(context, { ...given, actions }, edit);
}
