/** The two steps of a person's login. */
import { firstOf } from '../../crdt/listed.ts';
import { ClusterError } from '../../daemon/base/errors.ts';
import { memberOf, type OperationContext } from '../../daemon/operations/operation.ts';
import { secretSource } from '../api.ts';
import type { GroupChoice, GroupMapping } from './commands.ts';
import { keySecretOf, mappingsOf } from './mappings.ts';
import { clientSecretName, type Issuer } from './schema.ts';
import { signsForPeople } from './service.ts';
import type { LoginAnswer } from '../../daemon/answers/operator.ts';
import type { NodeApi } from '../../daemon/node-api.ts';
import type { HostTools } from '../../daemon/operations/tools.ts';

export function offeredIssuer(node: NodeApi): Issuer | null {
  const self = node.hosts().find(({ id }) => id === node.self.host);
  return (self !== undefined && signsForPeople(self) && node.envView().oidcIssuer) || null;
}

function refuseLogin(reason: string): never {
  throw new ClusterError('SIGN_ON_REFUSED', { reason });
}

function issuerOf(context: OperationContext): Issuer {
  return offeredIssuer(memberOf(context)) ?? refuseLogin('this host does not offer it');
}

export async function startLogin(
  context: OperationContext,
  given: { readonly secret: string; readonly redirectUri: string },
): Promise<{ readonly url: string }> {
  const issuer = issuerOf(context);
  const { authorizationUrl } = await import('./issuer.ts');
  return { url: await authorizationUrl(issuer, given, context.signal) };
}

export async function finishLogin(
  context: OperationContext,
  tools: HostTools,
  given: { readonly secret: string; readonly url: string; readonly group?: string | undefined },
): Promise<LoginAnswer | GroupChoice> {
  const issuer = issuerOf(context);
  const readSecret = (name: string): string | null => {
    const secret = tools.plugin(secretSource).credential(name);
    if (secret?.text !== null) return secret?.text ?? null;
    refuseLogin('this host has not received its keys; an admin can check `trellis secret vault`');
  };
  const { verifiedPerson } = await import('./issuer.ts');
  const response = { ...given, clientSecret: readSecret(clientSecretName) };
  const { name, groups } = await verifiedPerson(issuer, response, context.signal);
  if (groups === null)
    refuseLogin(
      `the issuer sent no claim "${issuer.groupsClaim}" for ${name}; an admin can check their groups, and --scope and --groups-claim of \`trellis oidc set\``,
    );
  const mapped = mappingsOf(context).filter(({ group }) => groups.includes(group));
  if (mapped.length === 0)
    refuseLogin(
      `${name} is in no group that has access (their groups: ${firstOf(groups, 10) || 'none'}); an admin can run \`trellis oidc map GROUP\``,
    );
  const chosen =
    mapped.find(({ group }) => group === given.group) ??
    mapped.find((one) => mapped.every((other) => covers(one, other)));
  if (chosen === undefined) return { choices: mapped };
  const key =
    readSecret(keySecretOf(chosen)) ??
    refuseLogin(`the key of group ${chosen.group} is missing; an admin must map the group again`);
  return tools.logInPerson(key, chosen.group, name);
}

function covers({ rights }: GroupMapping, other: GroupMapping): boolean {
  return other.rights.every((needed) =>
    rights.some(
      ({ right, project }) =>
        right === 'operator' || (right === needed.right && project === needed.project),
    ),
  );
}
