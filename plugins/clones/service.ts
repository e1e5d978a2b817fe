/** What the clones plugin offers to other plugins. */
import { pointerOf, type LeafPut } from '../../crdt/document/leaves.ts';
import { heldKey, isHeld } from '../../crdt/held-hosts.ts';
import type { HostId } from '../../crdt/ids.ts';
import { isOnline, type HostView } from '../../crdt/model.ts';
import { ClusterError } from '../../daemon/base/errors.ts';
import { nodeOf, type OperationContext } from '../../daemon/operations/operation.ts';
import { confirmationPointer } from './schema.ts';
import { sightingsOf } from './sightings.ts';
import type { NodeApi } from '../../daemon/node-api.ts';

/**
 * Returns why a member must get no secrets, or null. A quarantined machine never connects as a member, so a host that
 * is running is the original and is not affected.
 */
export function quarantineReason(node: NodeApi, id: HostId): string | null {
  const host = node.hosts().find((one) => one.id === id);
  if (host === undefined) return null;
  if (isHeld(host.meta)) return `${host.name} is held until an operator accepts it`;
  if (isOnline(host) || sightingsOf(node, host).length === 0) return null;
  return `${host.name} is quarantined because it started on another machine`;
}

/** Returns the actions and writes that accept a held host, and confirm a quarantined machine as the same host. */
export function acknowledgeMachine(
  context: OperationContext,
  host: HostView,
): { readonly actions: readonly string[]; readonly puts: readonly LeafPut[] } {
  const steps = [];
  if (isHeld(host.meta)) {
    const pointer = pointerOf('hosts', host.id, 'meta', heldKey);
    steps.push({ action: `accept the held host ${host.name}`, pointer, value: '' });
  }
  const [first, second] = sightingsOf(nodeOf(context), host);
  if (first !== undefined && isOnline(host)) {
    context.progress(
      `warning: the machine at ${first.address} stays quarantined because ${host.name} is running; run \`trellis host reid\` on that machine`,
    );
  } else if (first !== undefined && second !== undefined) {
    throw new ClusterError('CONFLICT', {
      reason: `the machines at ${first.address} and ${second.address} both claim to be ${host.name}`,
      todo: 'run `trellis host reid` on each copy, then run this command again',
    });
  } else if (first !== undefined) {
    const action = `confirm the machine at ${first.address} as ${host.name}`;
    steps.push({ action, pointer: confirmationPointer(host.id), value: first.machine });
  }
  const actions = steps.map(({ action }) => action);
  const puts = steps.map(({ pointer, value }) => ({ object: 'settings' as const, pointer, value }));
  return { actions, puts };
}
