/** Implements the `capacity` commands. */
import { z } from 'zod';
import commands from './commands.ts';
import type { HostView } from '../../crdt/model.ts';
import type { Operation, OperationContext } from '../../daemon/operations/operation.ts';
import { nodeOf, sessionOf } from '../../daemon/operations/operation.ts';
import { demands } from './scaling/demand.ts';
import { rentingRoles } from './status.ts';
import type { HostContext } from '../../daemon/process/plugin.ts';
import type { PluginKey } from '../api.ts';
import { providerForm } from '../../crdt/kinds/provider.ts';
import type { Provider } from '../../crdt/objects.ts';
import { ClusterError, reasonOf, refuse } from '../../daemon/base/errors.ts';
import { formatPrice } from './providers/provider.ts';
import { vaultHosts } from '../secrets/service.ts';
import { grantsFor, isGrantorRemoved } from './renting/rentals.ts';
import { hex, unhex } from '../../crdt/ids.ts';
import { isRented } from '../../crdt/rented-hosts.ts';
import { capacityLevel } from '../../crdt/levels.ts';
import { handle } from '../../daemon/operations/handle.ts';
import type { HostTools } from '../../daemon/operations/tools.ts';
import { createInvite } from '../../daemon/trust/invites.ts';
import { createRevocation } from '../../daemon/trust/revocations.ts';

export const contextKey: PluginKey<HostContext> = 'capacity-context';

export function capacityOperations(tools: HostTools): readonly Operation[] {
  return [
    handle(commands['capacity show'], (context, given) => {
      const node = nodeOf(context, given);
      return {
        services: demands(node).map(({ spec: _spec, isPaused: _paused, ...row }) => row),
        roles: rentingRoles(node),
      };
    }),
    handle(commands['capacity quote'], {
      params: {
        provider: z.unknown().refine((value) => providerForm.fits(value), 'must be a provider'),
      },
      run: async (_, given) => {
        const provider = given.provider as Provider;
        const { providerClient } = await import('./renting/manager.ts');
        const client = providerClient(tools.plugin(contextKey), provider);
        if (client === null)
          throw new ClusterError('CONFLICT', {
            reason: `the vault has no value for secret ${provider.secret}`,
            todo: `run \`trellis secret put ${provider.secret}\``,
          });
        const size = await client.size(provider.size).catch((error: unknown) => {
          throw new ClusterError('INVALID', { reason: reasonOf(error) });
        });
        return { price: formatPrice(size, provider.max) };
      },
    }),
    handle(commands['capacity authorize'], async (context, given) => {
      const all = [...nodeOf(context, given).envView().roles.values()];
      const roles = given.roles?.length
        ? given.roles
        : all.flatMap(({ name, provider }) => (provider ? name : []));
      if (roles.length === 0) return { roles, hosts: [] };
      const hosts = await authorize(context, tools.plugin(contextKey), roles, given.revoke);
      return { roles, hosts };
    }),
  ];
}

/** Signs a grant for each role to the vault hosts, which have all secrets anyway, and revokes the previous ones. */
async function authorize(
  context: OperationContext,
  { member }: HostContext,
  roles: readonly string[],
  isRevoking: boolean,
): Promise<readonly string[]> {
  const { node, roster, sessions } = member;
  const { id: session } = sessionOf(context, 'authorizing a provider');
  const sign = (bytes: Uint8Array): Uint8Array => sessions.sign(session, bytes);
  // `apply` authorizes a role before creating it, so only a revocation can check the name.
  for (const name of isRevoking ? roles : [])
    if (!node.envView().roles.has(name) && grantsFor(roster, node.env, name).length === 0)
      throw new ClusterError('NOT_FOUND', { kind: 'role', name, list: 'trellis role ls' });
  const hosts = isRevoking ? [] : managersOf(context);
  const keys = hosts.map((host) => host.node).toSorted();
  for (const role of roles) {
    const grants = grantsFor(roster, node.env, role);
    const current = grants.find(
      (one) => one.issuers!.map(hex).join() === keys.join() && !isGrantorRemoved(roster, one),
    );
    if (current === undefined && !isRevoking) {
      const { record } = createInvite({
        clusterId: node.clusterId,
        session,
        sign,
        nowWallMs: context.clock.wallMs(),
        env: node.env,
        roles: [role],
        uses: 1,
        ttlMs: 0,
        isProven: true,
        rental: { issuers: keys.map((key) => unhex(key)!) },
      });
      await member.keep(record);
    }
    const signer = { by: session, reason: 'replaced', sign };
    for (const { id } of grants.filter((one) => one !== current))
      await member.keep(createRevocation(roster, { subject: 'invite', id }, signer));
  }
  return hosts.map(({ name }) => name);
}

/** Returns the hosts that may call providers. Throws CONFLICT if the cluster cannot rent hosts yet. */
export function managersOf(context: OperationContext): readonly HostView[] {
  const node = nodeOf(context);
  const old = node.allHosts().find(({ level = capacityLevel }) => level < capacityLevel);
  if (old !== undefined)
    throw new ClusterError('CONFLICT', {
      reason: `${old.name} runs an older release, which would reject rented hosts`,
      todo: 'upgrade it first',
    });
  const hosts = vaultHosts(node, context.leases)?.filter((host) => !isRented(host)) ?? [];
  if (hosts.some(({ liveness }) => liveness === 'alive')) return hosts;
  refuse('no vault host is online to call the provider', 'check `trellis secret vault`');
}
