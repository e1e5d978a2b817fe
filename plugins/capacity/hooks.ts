/** Checks providers during `apply`, keeps rented machines from being forgotten, and reports problems. */
import { describeProvider } from './format.ts';
import { defineHooks, type OperationHooks } from '../../daemon/operations/operation-hooks.ts';
import { nodeOf, type OperationContext } from '../../daemon/operations/operation.ts';
import { isSameValue } from '../../crdt/same-value.ts';
import { managersOf } from './operations.ts';
import { ClusterError, asClusterError, invalid } from '../../daemon/base/errors.ts';
import { rentingProblems, rentingRoles } from './status.ts';
import { demands } from './scaling/demand.ts';
import { listed, count } from '../../crdt/listed.ts';
import { isRented, providerKey } from '../../crdt/rented-hosts.ts';
import { providerRoles } from './automation.ts';
import type { Provider } from '../../crdt/objects.ts';
import { callOf } from '../../daemon/commands/call.ts';
import { isHome } from '../../daemon/member/self.ts';
import { runOn } from '../../daemon/operations/find-host.ts';
import { envMembers, regularMembers } from '../../daemon/exclusive/members.ts';
import type { NodeApi } from '../../daemon/node-api.ts';

function refuseWhileRenting(node: NodeApi, role: string, action: string): void {
  const hosts = envMembers(node).filter((host) => isRented(host) && host.roles.includes(role));
  const { machines = [] } = rentingRoles(node).find((one) => one.role === role) ?? {};
  // These are the machines that the role may still be paying for.
  const names = [...new Set([...hosts, ...machines].map(({ name }) => name))];
  if (names.length > 0)
    throw new ClusterError('CONFLICT', {
      reason: `cannot ${action} while role ${role} rents ${listed(names)}`,
      todo: "set its provider's `max` to 0, and wait until `trellis capacity show` lists no machines",
    });
}

async function costOf(
  context: OperationContext,
  role: string,
  provider: Provider,
): Promise<string> {
  const host = managersOf(context).find(({ liveness }) => liveness === 'alive')!;
  const quote = runOn(context, host, callOf('capacity/quote', { provider }));
  const { price } = await quote.catch((error: unknown) => {
    const { code, details } = asClusterError(error);
    if (code !== 'INVALID') throw error;
    throw invalid(`roles.${role}.provider, checked on ${host.name}: ${String(details['reason'])}`);
  });
  return `role ${role} may rent ${count(provider.max, 'machine')} (${provider.size} at ${provider.name}) for a total of ${price}`;
}

/** DigitalOcean does not document which images need a key, so a missing one is not an error. */
function sshKeyWarnings(role: string, { name, options = '{}' }: Provider): readonly string[] {
  const { image, ssh_keys: keys } = JSON.parse(options) as Record<string, unknown>;
  const hasKeys = Array.isArray(keys) && keys.length > 0;
  if (name !== 'digitalocean' || hasKeys || String(image).startsWith('ubuntu-')) return [];
  return [`DigitalOcean may reject the machines of role ${role} unless you set options.ssh_keys`];
}

const prepareApply: OperationHooks['prepareApply'] = async (context, { roles }) => {
  const node = nodeOf(context);
  const before = (role: string): Provider | undefined => node.envView().roles.get(role)?.provider;
  const concerned = roles.filter(({ provider }) => provider !== undefined);
  // The check of privileges refuses a change by anyone else.
  if (concerned.length === 0 || context.isAdmin !== true) return null;
  const costs: string[] = [];
  for (const { name, provider } of concerned)
    if (provider && provider.max > 0 && !isSameValue(provider, before(name)))
      costs.push(await costOf(context, name, provider), ...sshKeyWarnings(name, provider));
  const params = { roles: concerned.map(({ name }) => name) };
  const write = async (): Promise<void> => {
    if (isHome(node)) await context.remote(node.self.host, callOf('capacity/authorize', params));
    else if (!params.roles.every(before))
      context.progress(
        `warning: a new provider rents nothing until you run \`trellis capacity authorize\` on a host of ${node.env}`,
      );
  };
  return { puts: [], costs, write };
};

export default defineHooks({
  prepareApply,
  checks: [{ code: 'renting', find: rentingProblems }],
  beforeEdit: (context, edit) => {
    const node = nodeOf(context);
    for (const { id, name, provider } of providerRoles(node))
      for (const { object, pointer, value } of edit.puts)
        if (
          object === id &&
          ((pointer === '/deleted' && value === true) ||
            (pointer === '/provider/name' && value !== provider.name))
        )
          refuseWhileRenting(node, name, 'remove or replace the provider');
    return edit;
  },
  beforeLeave: (node) => {
    const permanent = regularMembers(node).filter((host) => !isRented(host));
    if (permanent.length === 1 && permanent[0]!.id === node.self.host)
      for (const { name } of providerRoles(node))
        refuseWhileRenting(node, name, 'remove the last permanent host');
  },
  hostNotes: (_, host) => {
    if (!isRented(host)) return [];
    const text = `${host.name} is rented from ${host.meta[providerKey]}`;
    return [{ label: 'rented', text, todo: 'run `trellis capacity show` to see why' }];
  },
  roleDetails: (node, name) => {
    const { includes } = node.envView().roles.get(name) ?? {};
    const row = rentingRoles(node).find(({ role }) => role === name);
    return {
      ...(includes && { includes: includes.join(', ') }),
      ...(row && { provider: describeProvider(row) }),
      ...Object.fromEntries(
        row?.machines.map((one) => [one.name, `${one.state}: ${one.reason}`]) ?? [],
      ),
    };
  },
  advice: (node) => [
    ...demands(node)
      .filter(({ instances, wanted }) => node.envView().autoApply === 'off' && instances !== wanted)
      .map(({ service, instances, wanted, max, load }) => ({
        text: `scale ${service} from ${instances} to ${wanted} instances: ${load}`,
        command: `trellis service scale ${service} ${wanted > instances ? `${wanted}-${max}` : wanted}`,
      })),
    ...rentingRoles(node).flatMap(({ role, advice }) =>
      advice ? { text: `role ${role}: ${advice}`, command: 'trellis capacity show' } : [],
    ),
  ],
});
