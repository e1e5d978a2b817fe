/** Creates and revokes the operator records of tokens. */
import { seal, type OperatorRecord } from '../../crdt/records.ts';
import { ClusterError, refuse } from '../../daemon/base/errors.ts';
import { nodeOf, sessionOf, type OperationContext } from '../../daemon/operations/operation.ts';
import type { NodeApi } from '../../daemon/node-api.ts';
import { systemCrypto } from '../../daemon/base/crypto.ts';
import { editDocument } from '../../daemon/operations/edit-document.ts';
import { firstRole, firstRoleName } from '../../daemon/operations/hosts/first-role.ts';
import { objectIds } from '../../daemon/operations/object-ids.ts';
import { reportBypass } from '../../daemon/operations/planning/approval.ts';
import type { LocalMember } from '../../daemon/member/local-member.ts';
import { assertLevelEverywhere } from '../../daemon/operations/operators/permission-list.ts';
import { callOf } from '../../daemon/commands/call.ts';
import { isHome } from '../../daemon/member/self.ts';
import { newToken, parseToken } from '../../daemon/trust/token-text.ts';

type Member = Pick<LocalMember, 'node' | 'roster' | 'sessions' | 'keep'>;

/** The member behind each running node. Operators belong to the cluster, so commands for any environment may use it. */
export const members = new WeakMap<NodeApi, Member>();

export function localMember(context: OperationContext): Member {
  const node = nodeOf(context);
  const member = members.get(node.at(node.homeEnv));
  if (member === undefined) throw new ClusterError('DAEMON_STARTING');
  return member;
}

export function hasToken(context: OperationContext, name: string): boolean {
  return localMember(context)
    .roster.operators()
    .some((one) => one.isToken && one.name === name);
}

interface TokenTerms {
  readonly rights: NonNullable<OperatorRecord['rights']>;
  readonly expiresAt?: number | undefined;
  readonly group?: string;
}

export async function createToken(
  context: OperationContext,
  name: string,
  { rights, expiresAt, group }: TokenTerms,
): Promise<string> {
  const member = localMember(context);
  const { roster, node } = member;
  assertLevelEverywhere(node, 'a token');
  if (roster.operators().some((one) => one.name === name))
    refuse(
      `a token or operator named ${name} already exists`,
      'choose another name, or remove it first',
    );
  const { id: signedBy } = sessionOf(context, 'creating a token');
  const token = newToken(roster.authority()!.caCertificate);
  const { publicKey } = systemCrypto.keyPair(parseToken(token)!.seed);
  const record = {
    kind: 'operator',
    v: 1,
    clusterId: node.clusterId,
    seq: 0,
    isFirst: false,
    name,
    publicKey,
    rights,
    signedBy,
    isToken: true,
    ...(expiresAt && { expiresAt }),
    ...(group !== undefined && { group }),
  } as const;
  const isLimited = rights.some(({ project }) => project !== undefined);
  if (isLimited && isHome(nodeOf(context))) await createFirstRole(context);
  await member.keep(seal(record, (bytes) => member.sessions.sign(signedBy, bytes)));
  if (rights.some(({ right }) => right !== 'viewer'))
    reportBypass(context, `created the token ${name}`);
  return token;
}

/** The first `apply` in an environment would create it, but a token that is limited to projects may not. */
async function createFirstRole(context: OperationContext): Promise<void> {
  const node = nodeOf(context);
  const role = firstRole(node, firstRoleName, objectIds(context, node));
  if (role !== null)
    await editDocument(context, { message: `create role ${role.name}`, puts: role.puts });
}

export async function revokeToken(context: OperationContext, name: string): Promise<void> {
  const { self, homeEnv } = nodeOf(context);
  await context.at(homeEnv).remote(self.host, callOf('operator/rm', { name }));
}
