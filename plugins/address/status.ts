/** Reads from the hosts' published status who holds each address, and whether an address is free. */
import { listed } from '../../crdt/listed.ts';
import { addressTopic, unreported, addressesMax } from './schema/status.ts';
import { floatingRoles, type FloatingAddressRow } from './service.ts';
import type { Role } from '../../crdt/objects.ts';
import { hostTopic } from '../../crdt/facts/host-fact.ts';
import { objectRefs, type Symptom } from '../../daemon/sdk/hooks.ts';
import { nodeOf, pollUntil, type OperationContext } from '../../daemon/sdk/operations.ts';
import { envMembers, type NodeApi } from '../../daemon/sdk/cluster.ts';

export function addressRows(node: NodeApi): readonly FloatingAddressRow[] {
  const inputs = node.committedPlan()?.inputs;
  return (inputs === undefined ? [] : floatingRoles(inputs)).map(
    ({ name: role, address, hook, hosts }) => ({
      role,
      address,
      hook,
      hosts: envMembers(node)
        .filter(({ id }) => hosts.includes(id))
        .map(({ name, node: owner, liveness }) => {
          if (liveness !== 'alive')
            return { name, state: 'unknown', reason: 'the daemon does not respond' };
          const { isReady, isHeld, reason } =
            node.fact(addressTopic, owner)?.value[address] ?? unreported;
          if (isHeld) return { name, state: 'holding', reason: '' };
          if (isReady && reason === '') return { name, state: 'standby', reason };
          return { name, state: 'unavailable', reason: reason || 'keepalived is starting' };
        }),
    }),
  );
}

export function holderProblem({ role, address, hosts }: FloatingAddressRow): Symptom | null {
  const holders = hosts.filter(({ state }) => state === 'holding').map(({ name }) => name);
  if (holders.length === 1) return null;
  const subject = `address of role ${role}`;
  if (holders.length > 1)
    return {
      subject,
      objects: objectRefs('host', holders),
      text: `${address} of role ${role} is on more than one host: ${listed(holders)}`,
      todo: 'allow VRRP (IP protocol 112) between these hosts',
    };
  const silent = hosts.find(({ state }) => state === 'unknown');
  return {
    subject,
    text: `no online host holds ${address} of role ${role}`,
    todo:
      hosts.length === 0
        ? `run \`trellis role add ${role} --host HOST\``
        : 'run `trellis address ls` to see why',
    ...(silent && { cause: { kind: 'host', name: silent.name } }),
  };
}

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
  await pollUntil(context, {
    timeoutMs,
    check: () => (pending() === undefined ? true : null),
    timedOut: () => ({
      what: `assigning ${pending()?.address ?? 'the address'} to a host`,
      todo: 'the change was saved; run `trellis address ls` to check its progress',
    }),
  });
}
