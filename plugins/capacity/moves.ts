/** Implements `service move` and `service split`. */
import commands from './commands.ts';
import type { Operation, OperationContext } from '../../daemon/operations/operation.ts';
import { nodeOf } from '../../daemon/operations/operation.ts';
import { ClusterError, refuse } from '../../daemon/base/errors.ts';
import type { Placement, PlanInputs } from '../../crdt/plan.ts';
import type { HostView } from '../../crdt/model.ts';
import type { Service } from '../../crdt/objects.ts';
import type { LeafPut } from '../../crdt/document/leaves.ts';
import { listed } from '../../crdt/listed.ts';
import { sitesOf } from '../sites/service.ts';
import { findHost } from '../../daemon/operations/find-host.ts';
import { handle, type ParamsOf } from '../../daemon/operations/handle.ts';
import { pollUntil } from '../../daemon/operations/until.ts';
import { notFound } from '../../daemon/base/only-match.ts';
import { findService } from '../../daemon/operations/services/named-service.ts';
import { isExclusive } from '../../daemon/health/services/service-rows.ts';
import { isInstanceReady, liveInstances } from '../../daemon/health/state/live-instances.ts';
import { editAndPlan } from '../../daemon/operations/planning/planning.ts';
import { hostRolePut, newRolePuts } from '../../daemon/operations/hosts/first-role.ts';
import { objectIds } from '../../daemon/operations/object-ids.ts';
import { keyOf } from '../../daemon/plan/placement/order.ts';
import { LoadedHosts, passedOver } from '../../daemon/plan/placement/loaded-hosts.ts';
import { instanceOf } from '../../daemon/plan/data/volume-data.ts';
import { envMembers } from '../../daemon/exclusive/members.ts';
import type { NodeApi } from '../../daemon/node-api.ts';
import type { EditAnswer } from '../../daemon/answers/edit.ts';

type Given<Name extends keyof typeof commands> = ParamsOf<(typeof commands)[Name]>;

export const moveOperations: readonly Operation[] = [
  handle(commands['service move'], move),
  handle(commands['service split'], split),
];

function findInstance(node: NodeApi, name: string): Placement {
  const all = node.committedPlan()?.plan.placements ?? [];
  const exact = all.find((one) => instanceOf(one) === name);
  const own = exact ? [exact] : all.filter(({ serviceName }) => serviceName === name);
  if (own.length > 1)
    throw new ClusterError('AMBIGUOUS', { name, kind: 'instance', choices: own.map(instanceOf) });
  if (own[0] === undefined) throw notFound('instance', name, 'trellis ps');
  return own[0];
}

function assertMovable(node: NodeApi, service: Service, placement: Placement, to: HostView): void {
  const { name, count, role } = service;
  if (isExclusive(node, service))
    refuse(`${name} is exclusive`, 'move it with `trellis lease switch`');
  if (count.perRole === undefined)
    refuse(
      `${name} runs on every host with the role ${role}`,
      'use `trellis role add` or `trellis role rm`',
    );
  const inputs = node.planInputs();
  const hosts = new LoadedHosts(inputs);
  if (hosts.files.of(service) !== null)
    refuse(`${name} has data on its host`, 'to make it movable, use replicated storage');
  const load = hosts.get(to.id) ?? refuse(`${to.name} has left`, 'choose another host');
  const services = new Map(inputs.services.map((one) => [one.id, one]));
  for (const one of inputs.previous) {
    const [other, on] = [services.get(one.service), hosts.get(one.host)];
    if (other && on && keyOf(one) !== keyOf(placement)) hosts.put(other, one.slot, on);
  }
  const reason = hosts.whyNot(service, load);
  if (reason !== passedOver)
    refuse(
      `${instanceOf(placement)} cannot move there: ${to.name} ${reason}`,
      'choose another host',
    );
}

async function move(
  context: OperationContext,
  given: Given<'service move'>,
): Promise<EditAnswer & { readonly needsConfirmation: boolean }> {
  const node = nodeOf(context, given);
  const [placement, to] = [findInstance(node, given.instance), findHost(node, given.to)];
  const service = findService(node, placement.serviceName);
  assertMovable(node, service, placement, to);
  const into = (inputs: PlanInputs): PlanInputs => ({
    ...inputs,
    previous: inputs.previous.map((one) =>
      keyOf(one) === keyOf(placement) ? { ...one, host: to.id } : one,
    ),
  });
  const moves = { reason: 'an operator requested the move', into };
  const edit = { message: `move ${instanceOf(placement)} to ${to.name}`, puts: [] };
  const answer = await editAndPlan(context, { ...given, moves, actions: [] }, edit);
  if (given.wait && !given.dryRun && service.isEnabled)
    await waitForMove(context, instanceOf(placement), to, given.timeoutMs);
  return { ...answer, needsConfirmation: service.relocatable !== 'yes' };
}

async function waitForMove(
  context: OperationContext,
  instance: string,
  to: HostView,
  timeoutMs: number,
): Promise<void> {
  const check = (): true | null => {
    const [first, ...others] = liveInstances(nodeOf(context)).filter(
      ({ fact }) => fact.instance === instance,
    );
    return (first?.host.id === to.id && isInstanceReady(first.fact) && others.length === 0) || null;
  };
  context.progress(`waiting for ${instance} to become ready on ${to.name}`);
  const timedOut = () => ({
    what: `moving ${instance}`,
    todo: 'the move continues in the background; check `trellis ps`',
  });
  await pollUntil(context, { timeoutMs, check, timedOut });
}

function split(context: OperationContext, given: Given<'service split'>): Promise<EditAnswer> {
  const node = nodeOf(context, given);
  const view = node.envView();
  const service = findService(node, given.service);
  const { role = service.name } = given;
  const old = view.roles.get(service.role);
  const isGiven = node.hosts().some(({ roles }) => roles.includes(role));
  if (view.roles.has(role) || role === 'lb' || isGiven)
    refuse(`role ${role} already exists`, 'choose a new name with --role');
  if (old?.isDedicated)
    refuse(
      `role ${old.name} is dedicated, so its hosts cannot have a second role`,
      'remove `dedicated` first',
    );
  if (old?.provider)
    refuse(
      `role ${old.name} rents hosts, which would not get the new role`,
      'define the new role and its provider in a file',
    );
  const storage = view.storage.get(service.follows ?? '');
  const services = [...view.services.values()].filter(
    (one) => one === service || (storage && one.follows === storage.name),
  );
  const names = services.map(({ name }) => name);
  const hosts = envMembers(node).filter(({ roles }) => roles.includes(service.role));
  // Without `lb`, a site would follow its service to the new role.
  const inputs = node.planInputs();
  const sites = names
    .flatMap((name) => sitesOf(inputs, name))
    .filter((one) => one.role === service.role);
  const moved = [...services, ...(storage ? [storage] : [])];
  const puts: LeafPut[] = [
    ...newRolePuts(objectIds(context, node)('role', role), { name: role }),
    ...hosts.map((host) => hostRolePut(host, role, true)),
    ...moved.map(({ id }) => ({ object: id, pointer: '/role', value: role })),
    ...sites.map(({ site }) => ({ object: site.id, pointer: '/lb', value: service.role })),
  ];
  const actions = [
    `create role ${role} on ${listed(hosts.map(({ name }) => name)) || 'no host'}`,
    `move ${listed([...names, ...(storage ? [`storage ${storage.name}`] : [])])} from role ${service.role} to ${role}`,
  ];
  const message = `split ${service.name} into role ${role}`;
  return editAndPlan(context, { ...given, actions }, { message, puts });
}
