/** Reads the state of each server from the hosts' published status. */
import type { NetworkServerRow } from './commands.ts';
import { formatUpstream } from './schema.ts';
import { serversTopic } from './schema/status.ts';
import { serverAddresses } from './service.ts';
import { envMembers, type NodeApi } from '../../daemon/sdk/cluster.ts';

export function serverRows(node: NodeApi): readonly NetworkServerRow[] {
  const { servers = [] } = node.envView();
  return servers.map((settings) => {
    const { kind, role, upstream, local } = settings;
    return {
      kind,
      role,
      upstream: upstream.map((one) => formatUpstream(kind, one)),
      local,
      addresses: serverAddresses(settings, node.committedPlan()?.inputs.roles ?? [], node.hosts()),
      hosts: envMembers(node)
        .filter(({ roles }) => role !== null && roles.includes(role))
        .map(({ name, node: owner, liveness }) => {
          if (liveness !== 'alive')
            return { name, state: 'unknown', reason: 'the daemon does not respond' };
          const fact = node.fact(serversTopic, owner)?.value;
          const status = fact?.version === JSON.stringify(servers) ? fact[kind] : undefined;
          return { name, state: 'starting', reason: '', ...status };
        }),
    };
  });
}
