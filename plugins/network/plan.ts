/** Adds the names of hosts and roles to a host's desired state. */
import { isHostAddress } from '../../crdt/addresses/host-address.ts';
import { sendsThroughTunnel } from '../../crdt/facts/tunnel-fact.ts';
import { firstLevel, networkLevel } from '../../crdt/levels.ts';
import { definePlanHooks, type RenderContext } from '../../daemon/plan/plan-hooks.ts';
import type { NamedAddress } from '../routes-api.ts';

export default definePlanHooks({
  render: (context) =>
    (context.document.needs ?? firstLevel) < networkLevel
      ? {}
      : { names: [...hostNames(context), ...roleNames(context)] },
  warnings: (_, { roles, services }) =>
    roles.flatMap(({ name, service }) =>
      service === undefined || services.some((one) => one.name === service && one.role === name)
        ? []
        : `the name of role ${name} does not resolve, because the role has no service ${service}`,
    ),
});

function hostNames({ hosts, self, view, pathTo }: RenderContext): readonly NamedAddress[] {
  const own = sendsThroughTunnel(view.tunnel?.stage) ? view.tunnel?.address : view.advertise;
  return hosts.flatMap((host) => {
    const address = host.id === self ? own : pathTo(host)?.hostAddress;
    if (host.liveness === 'left' || !isHostAddress(address) || !/^[a-z\d-]+$/.test(host.name))
      return [];
    return { name: `${host.name}.host.${view.env}.internal`, address };
  });
}

function roleNames({ committed: { inputs }, view }: RenderContext): readonly NamedAddress[] {
  const addresses = new Map(view.routes.map(({ service, address }) => [service, address]));
  const chosen = new Map(inputs.roles.map(({ name, service }) => [name, service]));
  const reachable = inputs.services.filter(({ name }) => addresses.get(name) !== undefined);
  return [...Map.groupBy(reachable, ({ role }) => role)].flatMap(([role, services]) => {
    const matches = services.filter(({ name }) => name === (chosen.get(role) ?? name));
    if (matches.length !== 1) return [];
    return { name: `${role}.role.${view.env}.internal`, address: addresses.get(matches[0]!.name)! };
  });
}
