/** Reads from the hosts' published status who holds each address. */
import { listed } from '../../crdt/listed.ts';
import { envMembers, type NodeApi } from '../../daemon/sdk/cluster.ts';
import { objectRefs, type Symptom } from '../../daemon/health/problem.ts';
import { addressTopic, unreported } from './schema/status.ts';
import { floatingRoles, type FloatingAddressRow } from './service.ts';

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
