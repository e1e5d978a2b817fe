/** Runs the firewall on each host, ahead of the plugins that open ports. */
import { definePlugin } from '../../daemon/process/plugin.ts';
import { dockerKey, type RunningDocker } from '../docker/plugin.ts';
import { firewallName, firewallPlugin } from './host/plugin.ts';
import { firewallOperations } from './operations/firewall.ts';
import type { NodeId } from '../../crdt/ids.ts';
import { instanceOf } from '../docker/network/address-keys.ts';
import { type FirewallPorts, firewallTopic } from './host/ports.ts';
import { FirewallFirst } from './firewall-first.ts';
import { hostTopic } from '../../crdt/facts/host-fact.ts';
import { tryConnect } from '../../daemon/system/try-connect.ts';
import { leaseTopic } from '../../daemon/exclusive/facts.ts';
import { natAddresses } from '../../daemon/member/peer-addresses.ts';
import type { LocalMember } from '../../daemon/member/local-member.ts';
import { envMembers } from '../../daemon/exclusive/members.ts';

export default definePlugin({
  operations: firewallOperations,
  host: (host) => {
    const first = new FirewallFirst(host.timers, () =>
      host.requestReconcile((plugin) => plugin !== firewallName),
    );
    return {
      ignoredFields: ['instances', 'routes', 'keep', 'leaving'],
      plugin: firewallPlugin(firewallPorts(host.member, () => host.find(dockerKey))),
      wrap: (running, { plugin, opens }) => {
        if (plugin.name === firewallName) return first.firewall(running);
        return opens === undefined ? running : first.opener(running, opens);
      },
    };
  },
});

const connectMsMax = 3_000;

function firewallPorts(
  { node, network, ownFact }: LocalMember,
  docker: () => Pick<RunningDocker, 'addresses' | 'sharedBridges'> | null,
): FirewallPorts {
  const factOf = (owner: NodeId) => node.fact(hostTopic, owner)?.value;
  const others = () => envMembers(node).filter(({ id }) => id !== node.self.host);
  const portsOf = (owner: NodeId): readonly number[] => [
    factOf(owner)?.peerPort ?? 0,
    factOf(owner)?.apiPort ?? 0,
    node.fact(leaseTopic, owner)?.value.leasePort ?? 0,
  ];
  return {
    peers: () =>
      others().map(({ id, node: owner, liveness }) => ({
        host: id,
        isAlive: liveness === 'alive',
        seenAt: network.seenAt(owner),
      })),
    said: () => {
      const facts = node.facts(firewallTopic);
      const hosts = new Map(facts.length === 0 ? [] : others().map((one) => [one.node, one.id]));
      return facts.flatMap(({ owner, value }) => {
        const host = hosts.get(owner);
        return host === undefined ? [] : [{ host, fact: value }];
      });
    },
    knock: async (host) => {
      const peer = others().find(({ id }) => id === host);
      const { advertise = '', peerPort = 0 } = (peer && factOf(peer.node)) ?? {};
      if (peer === undefined || advertise === '' || peerPort === 0) return false;
      const target = { host: natAddresses(node, peer).at(-1) ?? advertise, port: peerPort };
      return (await tryConnect(target, connectMsMax)) === null;
    },
    ownPorts: () => {
      // Include the ports of other members on the same machine, because their traffic passes through the same firewall
      // table.
      const { addresses = [], bootId = '' } = ownFact.published ?? {};
      const beside = node
        .allHosts()
        .filter(
          ({ node: owner, address }) =>
            owner !== node.self.node &&
            addresses.includes(address ?? '') &&
            factOf(owner)?.bootId === bootId,
        );
      return [network.port(), ...[node.self, ...beside].flatMap((one) => portsOf(one.node))];
    },
    clusterAddresses: () =>
      node
        .allHosts()
        .flatMap(({ address, liveness }) => (liveness === 'left' ? [] : (address ?? []))),
    sharedBridges: () => docker()?.sharedBridges() ?? null,
    containers: () =>
      Object.entries(docker()?.addresses() ?? {}).map(([place, address]) => ({
        instance: instanceOf(place),
        address,
      })),
  };
}
