/** `trellis leave`: previews and ends this host's membership. */
import { listed } from '../../../crdt/listed.ts';
import type { HostView } from '../../../crdt/model.ts';
import { operationHooks } from '../../../plugins/generated/hooks.ts';
import { clusterCommands } from '../../commands/core/cluster.ts';
import { envMembers } from '../../exclusive/members.ts';
import { ownSoleCopies, refuseToLeave } from './leave-check.ts';
import type { NodeApi } from '../../node-api.ts';
import { lossAuditEntries, lossWarnings } from '../data/sole-copies.ts';
import { handle } from '../handle.ts';
import { assertVoteCanMove, blockedVoteWarnings } from '../hosts/parked-leases.ts';
import { worldOf, type LeaseWorld } from '../../health/state/lease-view.ts';
import type { Operation } from '../operation.ts';
import type { HostTools } from '../tools.ts';
import { clusterOf, type Lifecycle } from './lifecycle.ts';
import { copySources } from '../data/copy-survey.ts';
import { instancesTopic } from '../../../crdt/facts/instances-fact.ts';

export function leaveOperation(lifecycle: Lifecycle, tools: HostTools | undefined): Operation {
  return handle(clusterCommands.leave, async (context, { force, dryRun }) => {
    const { node } = clusterOf(lifecycle);
    const self = node.hosts().find(({ id }) => id === node.self.host);
    const copies = await ownSoleCopies(copySources(context), { willHandOver: true });
    const world = worldOf(node, context.leases);
    if (!force && node.exclusion() === null) {
      for (const hooks of operationHooks) hooks.beforeLeave?.(node);
      refuseToLeave(node, copies);
      if (self !== undefined) assertVoteCanMove(world, self);
    }
    const host = self ?? { name: 'this host' };
    const notes = self === undefined ? [] : leaveNotes(node, self);
    const votes =
      self === undefined ? [] : [...blockedVoteWarnings(world, self), ...twoHostWarnings(world)];
    if (dryRun) {
      const plan = [
        `leave cluster ${node.clusterName}`,
        ...stoppedInstances(node),
        ...lossWarnings(host, copies),
        ...votes,
        ...notes,
      ];
      return { name: node.clusterName, plan };
    }
    for (const warning of votes) context.progress(`warning: ${warning}`);
    const { soleCopies, ...outcome } = await lifecycle.leave({ isForced: force }, context);
    for (const entry of lossAuditEntries(context.caller, host, soleCopies)) tools?.audit(entry);
    const files = soleCopies.length === 0 ? [] : [...lossWarnings(host, soleCopies), ...notes];
    return files.length === 0 ? outcome : { ...outcome, files };
  });
}

function twoHostWarnings({ node, subjects }: LeaseWorld): readonly string[] {
  const others = envMembers(node).filter(({ id }) => id !== node.self.host);
  if (others.length !== 2 || subjects.every(({ services }) => services.length === 0)) return [];
  const names = listed(others.map(({ name }) => name).toSorted());
  return [
    `only ${names} remain, and automatic failover needs three hosts: one host failure can then stop exclusive services and Compose projects`,
  ];
}

function stoppedInstances(node: NodeApi): readonly string[] {
  const instances = node.fact(instancesTopic, node.self.node)?.value.instances ?? [];
  return instances.map(({ instance }) => `stop and remove ${instance}`);
}

function leaveNotes(node: NodeApi, self: HostView): readonly string[] {
  return operationHooks.flatMap((hooks) => hooks.previewLeave?.(node, self) ?? []);
}
