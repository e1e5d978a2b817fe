/** Sets, shows and removes the issuer. */
import { X509Certificate } from 'node:crypto';
import { apiDomains } from '../../crdt/addresses/api-site.ts';
import { invalid, reasonOf, refuse } from '../../daemon/base/errors.ts';
import { nodeOf, type OperationContext } from '../../daemon/operations/operation.ts';
import type { default as commands, OidcStatus } from './commands.ts';
import { mappingsOf, storeKey, unmapGroup } from './mappings.ts';
import { clientSecretName, issuerPut, oidcLevel, type Issuer } from './schema.ts';
import { signsForPeople } from './service.ts';
import { regularMembers } from '../../daemon/exclusive/members.ts';
import { editDocument } from '../../daemon/operations/edit-document.ts';
import { reportBypass } from '../../daemon/operations/planning/approval.ts';
import { addressPort } from '../../daemon/net/format-address.ts';
import { assertLevelEverywhere } from '../../daemon/operations/operators/permission-list.ts';
import type { ParamsOf } from '../../daemon/operations/handle.ts';
import { hostFactOf } from '../../daemon/health/state/host-rows.ts';

export async function setIssuer(
  context: OperationContext,
  given: ParamsOf<(typeof commands)['oidc set']>,
): Promise<void> {
  const node = nodeOf(context);
  assertLevelEverywhere(node, 'single sign-on', oidcLevel);
  const before = node.envView().oidcIssuer;
  const clientId = given.clientId ?? before?.clientId;
  if (clientId === undefined) throw invalid('specify --client-id');
  if (given.ca !== undefined) checkCertificate(given.ca);
  const wanted: Issuer = {
    url: issuerUrl(given.url),
    clientId,
    scope: given.scope ?? before?.scope ?? null,
    groupsClaim: given.groupsClaim ?? before?.groupsClaim ?? 'groups',
    nameClaim: given.nameClaim ?? before?.nameClaim ?? null,
    ca: given.ca ?? before?.ca ?? null,
  };
  const { declaredUrl } = await import('./issuer.ts');
  const issuer = { ...wanted, url: await declaredUrl(wanted, context.signal) };
  if (before !== undefined && before.url !== issuer.url && mappingsOf(context).length > 0)
    refuse(
      `groups of ${before.url} are mapped, and the same names could mean other people at ${issuer.url}`,
      'run `trellis oidc off` first',
    );
  const clientSecret = given.clientSecret?.trim();
  // The secret of one issuer is never sent to another.
  if (clientSecret !== undefined || before?.url !== issuer.url)
    await storeKey(context, clientSecretName, clientSecret || null);
  await editDocument(context, { message: `oidc: set ${issuer.url}`, puts: [issuerPut(issuer)] });
  reportBypass(context, 'changed the issuer for single sign-on');
}

export async function turnOff(context: OperationContext): Promise<void> {
  for (const { group } of mappingsOf(context)) await unmapGroup(context, group);
  await storeKey(context, clientSecretName, null);
  if (nodeOf(context).envView().oidcIssuer !== undefined)
    await editDocument(context, { message: 'oidc: off', puts: [issuerPut(null)] });
}

export function statusOf(context: OperationContext): OidcStatus {
  const node = nodeOf(context);
  const { oidcIssuer, secrets } = node.envView();
  const addresses = regularMembers(node)
    .filter(signsForPeople)
    .flatMap((host) => {
      const { advertise, apiPort } = hostFactOf(node, host) ?? {};
      return advertise && apiPort ? addressPort(advertise, apiPort) : [];
    });
  const domains = apiDomains(node.committedPlan()?.inputs);
  const redirectUris = [...domains, ...addresses].map((one) => `https://${one}/ui/login`);
  if (oidcIssuer === undefined) return { issuer: null, redirectUris, mappings: [] };
  const { ca, ...shown } = oidcIssuer;
  const issuer = { ...shown, hasCa: ca !== null, hasClientSecret: secrets.has(clientSecretName) };
  return { issuer, redirectUris, mappings: mappingsOf(context) };
}

/** Also accepts the URL of the issuer's discovery document. */
function issuerUrl(text: string): string {
  const url = URL.parse(text.trim().replace(/\/\.well-known\/openid-configuration\/?$/, ''));
  const isLoopback = /^(localhost|127(\.\d+){3}|\[::1\])$/.test(url?.hostname ?? '');
  const isSecure = url?.protocol === 'https:' || (url?.protocol === 'http:' && isLoopback);
  if (url === null || !isSecure || url.search + url.hash + url.username + url.password !== '')
    throw invalid('ISSUER must be an HTTPS URL without a query, such as https://auth.example.com');
  return url.href;
}

function checkCertificate(pem: string): void {
  if (pem.includes('PRIVATE KEY')) throw invalid('--ca-file must not contain a private key');
  try {
    new X509Certificate(pem);
  } catch (error) {
    throw invalid(`--ca-file must have a certificate in PEM format (${reasonOf(error)})`);
  }
}
