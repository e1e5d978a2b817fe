/** Explains why `openid-client` has rejected a login. */
import { fieldsOf } from '../../crdt/facts/fact-fields.ts';

const textCharsMax = 100;

const ofClaims: Readonly<Record<string, string>> = {
  iss: 'the ID token comes from another issuer',
  aud: 'the ID token is for another audience than the client ID of Trellis',
  azp: 'the ID token is for another audience than the client ID of Trellis',
  nonce: 'the ID token has the wrong nonce, so it belongs to another login attempt',
  exp: 'the ID token has expired; check the clocks of this host and the issuer',
  nbf: 'the ID token is not valid yet; check the clocks of this host and the issuer',
};

const ofCodes: Readonly<Record<string, string>> = {
  ABORT_ERR: 'the issuer did not respond in time',
  EAI_AGAIN: "the issuer's name does not resolve on this host",
  ECONNREFUSED: 'the issuer refused the connection',
  EHOSTUNREACH: 'the issuer is unreachable from this host',
  ENOTFOUND: "the issuer's name does not resolve on this host",
  OAUTH_KEY_SELECTION_FAILED: "the ID token's signature is not from a key of the issuer",
};

/** Makes text from the issuer safe for the history and for terminals. */
export function printable(text: string): string {
  return text.slice(0, textCharsMax).replaceAll(/\p{C}/gu, '').trim();
}

export function isClientRefused(error: unknown): boolean {
  const { error: code, status } = fieldsOf(error);
  return code === 'invalid_client' || code === 'unauthorized_client' || status === 401;
}

export function describeFailure(error: unknown): string {
  if (isClientRefused(error))
    return 'the issuer does not accept the client ID or secret; an admin can correct them with `trellis oidc set`';
  const causes = causesOf(error);
  const find = (key: string): unknown => causes.findLast((one) => one[key] !== undefined)?.[key];
  const { error: refusal, error_description: description } = causes[0]!;
  if (typeof refusal === 'string')
    return `the issuer refused: ${printable(typeof description === 'string' ? description : refusal)}`;
  if (find('signature') !== undefined) return "the ID token's signature is wrong";
  if (String(find('alg')).startsWith('HS'))
    return 'the ID token is signed with the client secret; choose a signing key at the issuer, such as RS256';
  const code = String(find('code'));
  if (/CERT|VERIFY/.test(code))
    return `the issuer's certificate is not trusted (${code}); pass its CA to \`trellis oidc set --ca-file\``;
  const status = find('status');
  if (typeof status === 'number') return `the issuer sent an unexpected response (HTTP ${status})`;
  return ofClaims[String(find('claim'))] ?? ofCodes[code] ?? printable(String(find('message')));
}

function causesOf(error: unknown): readonly Readonly<Record<string, unknown>>[] {
  const cause = error instanceof Error ? error.cause : undefined;
  return [fieldsOf(error), ...(typeof cause === 'object' ? causesOf(cause) : [])];
}
