/** Decides which servers a host runs and uses, and restricts their ports to the environment's hosts. */
import { isHostAddress } from '../../crdt/addresses/host-address.ts';
import { serverPorts, type ServerSettings } from './schema.ts';
import { type DesiredServer, type DesiredServers, serversTopic } from './schema/status.ts';
import { serverAddresses } from './service.ts';
import { hostTopic } from '../../crdt/facts/host-fact.ts';
import { definePlanHooks, type RenderContext } from '../../daemon/sdk/plan.ts';

export default definePlanHooks({
  ports: (_, { servers = [] }) =>
    servers.flatMap(({ kind: name, role }) => {
      const { port, protocols } = serverPorts[name];
      if (role === null) return [];
      return protocols.map((protocol) => ({
        kind: 'server',
        name,
        role,
        ports: [port],
        protocol,
        allow: [],
      }));
    }),
  render: (context) => {
    const { servers } = context.document;
    if (servers === undefined) return {};
    // Take the roles from the plan, as the firewall does, so that no server runs before its port is restricted.
    const planned = new Map(context.committed.inputs.hosts.map(({ id, roles }) => [id, roles]));
    const hosts = context.hosts
      .filter(({ liveness }) => liveness !== 'left')
      .map((host) => ({ ...host, roles: planned.get(host.id) ?? [] }));
    return { servers: desiredServers({ ...context, hosts }, servers) };
  },
});

function desiredServers(context: RenderContext, all: readonly ServerSettings[]): DesiredServers {
  const { self, hosts, committed, view } = context;
  const roles = hosts.find(({ id }) => id === self)?.roles ?? [];
  const own = all.filter(({ role }) => role !== null && roles.includes(role));
  const uses = all.map(
    (one) => [one.kind, serverAddresses(one, committed.inputs.roles, hosts)] as const,
  );
  const zone = `${view.env}.internal`;
  const records = [
    ...hosts.map(({ name, address }) => ({ name: `${name}.host.${zone}`, address: address ?? '' })),
    ...uses.flatMap(([kind, addresses]) =>
      addresses.map((address) => ({ name: `${kind}.server.${zone}`, address })),
    ),
  ];
  return {
    runs: Object.fromEntries(own.map((one) => [one.kind, desiredServer(context, one)])),
    uses: Object.fromEntries(uses),
    isDnsInternal: all.some(
      ({ kind, upstream, local }) => kind === 'dns' && upstream.length + local.length === 0,
    ),
    isDnsPending: all.some((one) => one.kind === 'dns' && isPending(context, one)),
    records,
    version: JSON.stringify(all),
  };
}

function isPending(context: RenderContext, { kind, role, local }: ServerSettings): boolean {
  const nodes = context.hosts
    .filter(({ roles }) => role !== null && roles.includes(role))
    .map(({ node }) => node);
  const isRunning = context
    .facts(serversTopic)
    .some(({ owner, value }) => nodes.includes(owner) && value[kind]?.state === 'running');
  return local.length === 0 && nodes.length > 0 && !isRunning;
}

function desiredServer(context: RenderContext, { role, upstream }: ServerSettings): DesiredServer {
  const { self, hosts, committed, view } = context;
  const valid = (all: readonly unknown[]): string[] =>
    [...new Set(all.filter(isHostAddress))].toSorted();
  const facts = new Map(context.facts(hostTopic).map(({ owner, value }) => [owner, value]));
  const floating = committed.inputs.roles.find(({ name }) => name === role)?.address;
  const peers = hosts.filter(({ id, roles }) => id !== self && roles.includes(role!));
  return {
    upstream,
    listen: valid([view.advertise, floating]),
    peers: valid(peers.map(({ address }) => address)),
    clients: valid([
      floating,
      ...hosts.flatMap(({ node, address }) => [address, ...(facts.get(node)?.addresses ?? [])]),
    ]),
  };
}
