/**
 * Prepares `trellis lock`, which then talks to the guard process directly. The daemon is not involved while the command
 * holds the lease, so a daemon crash neither ends nor delays the lease.
 */
import { hex, type ObjectId } from '../../../crdt/ids.ts';
import { systemCrypto } from '../../base/crypto.ts';
import { hostNames } from '../../member/host-names.ts';
import { guardApiVersion, type LeaseDesired } from '../../lease/guard-api.ts';
import { leaseByCommand } from '../../exclusive/hold.ts';
import type { NodeApi } from '../../node-api.ts';
import { gateOf } from '../../plan/leases/leases.ts';
import { nodeOf, type Operation } from '../operation.ts';
import type { HostTools } from '../tools.ts';
import { leaseCommands } from '../../commands/core/leases.ts';
import { handle } from '../handle.ts';
import { envHosts } from '../../exclusive/input.ts';

const gateDigits = 11;

export function lockOperations(tools: HostTools): readonly Operation[] {
  return [
    handle(leaseCommands['lock prepare'], (context, given) => {
      const node = nodeOf(context, given);
      const lease = lockLease(node, given);
      const hosts = Object.fromEntries(hostNames(node));
      return { socket: tools.guardSocket(), guardApiVersion, lease, hosts };
    }),
  ];
}

function lockLease(
  node: NodeApi,
  given: { readonly name: string; readonly profile: LeaseDesired['profile'] },
): LeaseDesired {
  const digest = hex(systemCrypto.sha256(new TextEncoder().encode(given.name)));
  return leaseByCommand({
    name: `lock/${given.name}`,
    title: `lock ${given.name}`,
    profile: given.profile,
    self: node.self.host,
    hosts: envHosts(node),
    // Service and storage IDs contain only hex digits, so the 'l' prefix keeps a lock's cgroup name from colliding with
    // theirs.
    gate: gateOf(
      node.clusterId.slice(0, 8),
      `l${digest.slice(0, gateDigits)}` as ObjectId,
      node.self.host,
    ),
  });
}
