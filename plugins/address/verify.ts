/** Checks that an address is free before it is saved, and that a host holds it afterwards. */
import type { Role } from '../../crdt/objects.ts';
import type { NodeApi } from '../../daemon/sdk/cluster.ts';
import { nodeOf } from '../../daemon/operations/member-access.ts';
import type { OperationContext } from '../../daemon/operations/operation.ts';
import { until } from '../../daemon/sdk/operations.ts';
import { addressesMax } from './schema/status.ts';
import { addressRows, holderProblem } from './status.ts';
import { hostTopic } from '../../crdt/facts/host-fact.ts';

/** Lists the roles whose address belongs to a host or to an earlier role, or exceeds the limit. */
export function addressConflicts(
  node: NodeApi,
  roles: readonly Pick<Role, 'name' | 'address'>[],
): readonly { readonly role: string; readonly reason: string }[] {
  const floating = roles.filter(({ address }) => address !== undefined);
  if (floating.length === 0) return [];
  const owners = new Map<string | null | undefined, string>();
  for (const host of node.allHosts().filter(({ liveness }) => liveness !== 'left')) {
    const more = node.fact(hostTopic, host.node)?.value.addresses ?? [];
    for (const address of [host.address, ...more]) owners.set(address, `host ${host.name}`);
  }
  return floating.flatMap(({ name: role, address }, index) => {
    const owner = owners.get(address);
    if (owner !== undefined)
      return { role, reason: `${address} is already an address of ${owner}` };
    owners.set(address, `role ${role}`);
    if (index < addressesMax) return [];
    return { role, reason: `at most ${addressesMax} roles can have an address` };
  });
}

/** Waits until exactly one host holds the address of each of these roles. Throws TIMED_OUT. */
export async function waitForHolders(
  context: OperationContext,
  roles: readonly Pick<Role, 'name'>[],
  timeoutMs: number,
): Promise<void> {
  const names = roles.map(({ name }) => name);
  const pending = () =>
    addressRows(nodeOf(context)).find(
      (row) => names.includes(row.role) && row.hosts.length > 0 && holderProblem(row) !== null,
    );
  if (pending() === undefined) return;
  await until(context, {
    timeoutMs,
    check: () => (pending() === undefined ? true : null),
    timedOut: () => ({
      what: `assigning ${pending()?.address ?? 'the address'} to a host`,
      todo: 'the change was saved; run `trellis address ls` to check its progress',
    }),
  });
}
