/** Generates the values of variables such as SERVICE_PASSWORD_DB, in the lengths and alphabets that templates expect. */
import { createHmac, randomBytes, randomInt } from 'node:crypto';
import type { Variables } from '../../../crdt/compose/variables.ts';

const lowercase = 'abcdefghijklmnopqrstuvwxyz';
const classes = [lowercase, lowercase.toUpperCase(), '0123456789'];

/** Returns text with a character of every class. It begins with a lowercase letter, as some programs require. */
function randomText(length: number, parts: readonly string[] = classes): string {
  const pick = (alphabet: string): string => alphabet[randomInt(alphabet.length)]!;
  const rest = Array.from({ length: length - parts.length }, () => pick(parts.join('')));
  return [...parts.map(pick), ...rest].join('');
}

const generators: Readonly<Record<string, (size: number) => string>> = {
  PASSWORD: (size) => randomText(size),
  // These symbols need no quoting in URLs and shells.
  PASSWORDWITHSYMBOLS: (size) => randomText(size, [...classes, '-_.']),
  // Despite its name, templates use this one as plain random text.
  BASE64: (size) => randomText(size),
  REALBASE64: (size) => randomBytes(size).toString('base64'),
  HEX: (size) => randomBytes(size / 2).toString('hex'),
  USER: () => randomText(16, [lowercase]),
  LOWERCASEUSER: () => randomText(16, [lowercase]),
};

/** The roles of the tokens that are signed with `signingKey`. */
const tokenRoles: Readonly<Record<string, string>> = {
  SUPABASEANON: 'anon',
  SUPABASESERVICE: 'service_role',
};
export const signingKey = 'SERVICE_PASSWORD_JWT';

function partsOf(name: string): { readonly kind: string; readonly size: number } {
  const [, kind = '', size = '32'] = /^SERVICE_([A-Z\d]+)(?:_(32|64|128))?(?:_|$)/.exec(name) ?? [];
  return { kind, size: Number(size) };
}

export function generatedKind(name: string): 'secret' | 'user' | 'token' | null {
  const { kind } = partsOf(name);
  if (Object.hasOwn(tokenRoles, kind)) return 'token';
  if (!Object.hasOwn(generators, kind)) return null;
  return kind.endsWith('USER') ? 'user' : 'secret';
}

/** Generates values for the names, which must not be tokens. */
export function generate(names: readonly string[]): Variables {
  const valueOf = (name: string): string => generators[partsOf(name).kind]!(partsOf(name).size);
  return Object.fromEntries(names.map((name) => [name, valueOf(name)]));
}

/** Returns a JSON Web Token that does not expire in practice. The same key gives the same token. */
export function signToken(name: string, key: string): string {
  const claims = {
    iss: 'supabase',
    role: tokenRoles[partsOf(name).kind],
    iat: 1_700_000_000,
    exp: 4_900_000_000,
  };
  const text = [{ alg: 'HS256', typ: 'JWT' }, claims]
    .map((part) => Buffer.from(JSON.stringify(part)).toString('base64url'))
    .join('.');
  return `${text}.${createHmac('sha256', key).update(text).digest('base64url')}`;
}
