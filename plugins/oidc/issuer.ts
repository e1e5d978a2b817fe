/** Talks to the issuer through `openid-client`, which is loaded only when someone logs in. */
import { createHash } from 'node:crypto';
import * as client from 'openid-client';
import { fieldsOf } from '../../crdt/facts/fact-fields.ts';
import { ClusterError, invalid, refuse } from '../../daemon/base/errors.ts';
import { issuerFetch } from './fetch.ts';
import { describeFailure, isClientRefused, printable } from './failures.ts';
import type { Issuer } from './schema.ts';

type Claims = Readonly<Record<string, unknown>>;

export interface Person {
  readonly name: string;
  /** Null if the issuer has not sent the claim. */
  readonly groups: readonly string[] | null;
}

interface IssuerResponse {
  readonly secret: string;
  readonly url: string;
  readonly clientSecret: string | null;
}

const timeoutSeconds = 10;

/** Returns the issuer's URL as the issuer itself spells it, which may differ in a trailing slash. */
export async function declaredUrl(issuer: Issuer, signal: AbortSignal): Promise<string> {
  const bare = (url: string): string => url.replace(/\/$/, '');
  const document = `${bare(issuer.url)}/.well-known/openid-configuration`;
  const config = await discover({ ...issuer, url: document }, signal).catch((error: unknown) =>
    refuse(`cannot read ${document}: ${describeFailure(error)}`, "check the issuer's URL"),
  );
  const { issuer: declared } = config.serverMetadata();
  if (bare(URL.parse(declared)?.href ?? '') === bare(issuer.url)) return declared;
  throw invalid(`the issuer at ${issuer.url} calls itself ${printable(declared)}; use that URL`);
}

export function authorizationUrl(
  issuer: Issuer,
  { secret, redirectUri }: { readonly secret: string; readonly redirectUri: string },
  signal: AbortSignal,
): Promise<string> {
  return explained(async () => {
    const config = await discover(issuer, signal);
    const hasGroups = config.serverMetadata().scopes_supported?.includes('groups') === true;
    const scopes = issuer.scope?.split(/[\s,]+/) ?? ['profile', 'email', hasGroups && 'groups'];
    return client.buildAuthorizationUrl(config, {
      redirect_uri: redirectUri,
      scope: [...new Set(['openid', ...scopes])].filter(Boolean).join(' '),
      state: derived('state', secret),
      nonce: derived('nonce', secret),
      code_challenge: await client.calculatePKCECodeChallenge(secret),
      code_challenge_method: 'S256',
    }).href;
  });
}

export function verifiedPerson(
  issuer: Issuer,
  response: IssuerResponse,
  signal: AbortSignal,
): Promise<Person> {
  return explained(async () => {
    const { searchParams } = new URL(response.url);
    if (searchParams.get('state') !== derived('state', response.secret))
      throw new Error('the response has the wrong state, so it belongs to another login attempt');
    if ((searchParams.get('iss') ?? issuer.url) !== issuer.url)
      throw new Error('the response comes from another issuer');
    const claims = await claimsOf(issuer, response, signal);
    const names = issuer.nameClaim === null ? ['preferred_username', 'email'] : [issuer.nameClaim];
    const name = [...names, 'sub']
      .map((claim) => claimIn(claims, claim))
      .find((value) => typeof value === 'string' && printable(value) !== '');
    return { name: printable(String(name)), groups: groupsIn(claimIn(claims, issuer.groupsClaim)) };
  });
}

/** Issuers register a client for one of the two ways to send its secret, and do not say which. */
async function claimsOf(
  issuer: Issuer,
  response: IssuerResponse,
  signal: AbortSignal,
): Promise<Claims> {
  const { clientSecret } = response;
  const redeemWith = async (method: client.ClientAuth): Promise<Claims> =>
    await redeem(await discover(issuer, signal, method), issuer, response);
  if (clientSecret === null) return await redeemWith(client.None());
  try {
    return await redeemWith(client.ClientSecretPost(clientSecret));
  } catch (error) {
    if (!isClientRefused(error)) throw error;
    return await redeemWith(client.ClientSecretBasic(clientSecret));
  }
}

async function redeem(
  config: client.Configuration,
  { groupsClaim, nameClaim }: Issuer,
  { url, secret }: IssuerResponse,
): Promise<Claims> {
  const tokens = await client.authorizationCodeGrant(config, new URL(url), {
    pkceCodeVerifier: secret,
    expectedState: derived('state', secret),
    expectedNonce: derived('nonce', secret),
    idTokenExpected: true,
  });
  const claims = tokens.claims()!;
  const needed = [groupsClaim, nameClaim ?? 'preferred_username'];
  const isComplete = needed.every((claim) => claimIn(claims, claim) !== undefined);
  if (isComplete || config.serverMetadata().userinfo_endpoint === undefined) return claims;
  return { ...(await client.fetchUserInfo(config, tokens.access_token, claims.sub)), ...claims };
}

function discover(
  { url, clientId, ca }: Issuer,
  signal: AbortSignal,
  method: client.ClientAuth = client.None(),
): Promise<client.Configuration> {
  return client.discovery(new URL(url), clientId, undefined, method, {
    [client.customFetch]: issuerFetch(ca, signal),
    timeout: timeoutSeconds,
    execute: [
      // Without this, the library relies on TLS alone, and does not verify the ID token's signature.
      client.enableNonRepudiationChecks,
      // oxlint-disable-next-line typescript/no-deprecated -- `oidc set` accepts HTTP only on loopback.
      ...(url.startsWith('http:') ? [client.allowInsecureRequests] : []),
    ],
  });
}

/** Only the browser that has started a login knows `secret`. The derived values appear in URLs. */
function derived(purpose: 'state' | 'nonce', secret: string): string {
  return createHash('sha256').update(`${purpose} ${secret}`).digest('base64url');
}

/** Reads a claim by its name, or by a path such as 'realm_access.roles'. An unverified address counts as missing. */
function claimIn(claims: Claims, name: string): unknown {
  if (name === 'email' && String(claims['email_verified']) === 'false') return undefined;
  if (Object.hasOwn(claims, name)) return claims[name];
  return name.split('.').reduce((value: unknown, key) => fieldsOf(value)[key], claims);
}

/** Issuers send a list, a single name, or a map with the names as its keys. */
function groupsIn(value: unknown): Person['groups'] {
  if (value === undefined || value === null) return null;
  const all =
    Array.isArray(value) || typeof value !== 'object' ? [value].flat() : Object.keys(value);
  return all.filter((one) => typeof one === 'string');
}

async function explained<T>(work: () => Promise<T>): Promise<T> {
  try {
    return await work();
  } catch (error) {
    throw new ClusterError('SIGN_ON_REFUSED', { reason: describeFailure(error) }, error);
  }
}
