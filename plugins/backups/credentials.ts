/** Turns the values of a repository's secrets into restic's environment. No error quotes a value. */
import type { Location } from './schema/location.ts';

type Parsed = { readonly env: Readonly<Record<string, string>> } | { readonly fault: string };

/** Without both of these, restic would look for credentials in files and at the cloud's metadata address. */
const required = ['AWS_ACCESS_KEY_ID', 'AWS_SECRET_ACCESS_KEY'];
/** restic runs as root, and any operator can change a secret, so no other variable is passed on. */
const allowed = [...required, 'AWS_SESSION_TOKEN', 'AWS_DEFAULT_REGION'];

export function parsePassword(text: string): Parsed {
  // restic trims a password file, so the same file would not open the repository after a disaster.
  if (text !== text.trim()) return { fault: 'it must not start or end with whitespace' };
  return /^[^\0\n\uFFFD]+$/.test(text)
    ? { env: { RESTIC_PASSWORD: text } }
    : { fault: 'it must be one line of text' };
}

function isUnencryptedKey(text: string): boolean {
  const [, type, body = ''] = /^-----BEGIN ([A-Z ]*)PRIVATE KEY-----(.*)/s.exec(text.trim()) ?? [];
  if (type === 'OPENSSH ') return !Buffer.from(body, 'base64').subarray(0, 64).includes('bcrypt');
  return type !== undefined && !text.includes('ENCRYPTED');
}

export function parseCredentials(kind: Location['kind'], text: string): Parsed {
  if (kind === 'directory') return { env: {} };
  if (/[\0\uFFFD]/.test(text))
    return { fault: 'it must be UTF-8 text; convert the file from UTF-16 or its other encoding' };
  if (kind === 'sftp')
    return isUnencryptedKey(text)
      ? { env: {} }
      : { fault: 'it must be an SSH private key without a passphrase' };
  const env: Record<string, string> = {};
  for (const [index, line] of text.split('\n').entries()) {
    if (/^\s*(#|$)/.test(line)) continue;
    const [, name = '', value = ''] = /^(?:export +)?(\w+)=([^\0]*)$/.exec(line.trim()) ?? [];
    if (!allowed.includes(name))
      return { fault: `line ${index + 1} must be KEY=value for one of ${allowed.join(', ')}` };
    env[name] = /^(["'])(.*?)\1(?:\s+#.*)?$/.exec(value)?.[2] ?? value.split(/\s#/)[0]!.trim();
  }
  const missing = required.find((name) => (env[name] ?? '') === '');
  return missing === undefined ? { env } : { fault: `it must set ${missing}` };
}
