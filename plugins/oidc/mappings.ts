/** Maps the issuer's groups to permissions. Each mapping is a token that only hosts have. */
import { compareText } from '../../crdt/codec.ts';
import { signOnSecretPrefix } from '../../crdt/files/secrets.ts';
import { hash32 } from '../../crdt/hash32.ts';
import { clusterName } from '../../crdt/compose/project-name.ts';
import { hex } from '../../crdt/ids.ts';
import { invalid, refuse } from '../../daemon/base/errors.ts';
import { nodeOf, type OperationContext } from '../../daemon/operations/operation.ts';
import { createToken, revokeToken, rosterOf } from '../tokens/service.ts';
import type { default as commands, GroupMapping } from './commands.ts';
import { callOf } from '../../daemon/commands/call.ts';
import { notFound } from '../../daemon/base/only-match.ts';
import { permissionList } from '../../daemon/operations/operators/permission-list.ts';
import type { ParamsOf } from '../../daemon/operations/handle.ts';

export function keySecretOf({ name }: Pick<GroupMapping, 'name'>): string {
  return signOnSecretPrefix + name;
}

/** Stores a secret of this plugin, or removes it if `value` is null. */
export async function storeKey(
  context: OperationContext,
  name: string,
  value: string | null,
): Promise<void> {
  const node = nodeOf(context);
  if (value !== null)
    await context.remote(
      node.self.host,
      callOf('secret/import', { secrets: { [name]: value }, noPlan: true }),
    );
  else if (node.envView().secrets.has(name))
    await context.remote(node.self.host, callOf('secret/rm', { names: [name] }));
}

export function mappingsOf(context: OperationContext): readonly GroupMapping[] {
  const roster = rosterOf(context);
  return roster
    .operators()
    .flatMap(({ name, group, publicKey }) =>
      group === undefined ? [] : { group, name, rights: roster.rightsOf(hex(publicKey)) },
    )
    .filter(({ rights }) => rights.some(({ env }) => env === nodeOf(context).env))
    .toSorted((a, b) => compareText(a.group, b.group));
}

export async function mapGroup(
  context: OperationContext,
  { group, right, projects = [] }: ParamsOf<(typeof commands)['oidc map']>,
): Promise<void> {
  const node = nodeOf(context);
  const { env } = node;
  if (node.envView().oidcIssuer === undefined)
    refuse('single sign-on is off', 'run `trellis oidc set ISSUER --client-id ID` first');
  if (right === undefined && projects.length === 0)
    throw invalid('specify --permission viewer, --permission operator or --project');
  // The key is a secret of this environment, so it must not be worth more than the environment itself.
  const rights = [
    ...(right === 'viewer' ? permissionList(node, { right, env }) : []),
    ...(right === 'viewer' && projects.length === 0
      ? []
      : permissionList(node, { right: 'operator', env, projects })),
  ];
  const name = mappingName(env, group);
  if (mappingsOf(context).some((one) => one.group === group)) await revokeToken(context, name);
  const token = await createToken(context, name, { rights, group });
  await storeKey(context, keySecretOf({ name }), token).catch(async (error: unknown) => {
    await revokeToken(context, name);
    throw error;
  });
}

export async function unmapGroup(context: OperationContext, group: string): Promise<void> {
  const mapping = mappingsOf(context).find((one) => one.group === group);
  if (mapping === undefined) throw notFound('mapped group', group, 'trellis oidc show');
  await revokeToken(context, mapping.name);
  await storeKey(context, keySecretOf(mapping), null);
}

/** A group can have any name, so a hash tells apart those that are spelled alike. */
function mappingName(env: string, group: string): string {
  const words = group.toLowerCase().match(/[a-z\d]+/g) ?? [];
  const suffix = words.join('-') === group ? [] : [hash32(group).toString(16)];
  return clusterName(`oidc-${env}`, [...words, ...suffix].join('-'));
}
