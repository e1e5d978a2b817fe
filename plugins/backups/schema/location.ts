/** Parses the location of a repository. Only the forms of restic's syntax that Trellis supports are accepted. */
import { storagePathProblem } from '../../../crdt/storage-path.ts';

export type Location =
  | { readonly kind: 'directory' | 's3' }
  | { readonly kind: 'sftp'; readonly user: string; readonly host: string; readonly port: string };

const charsMax = 512;
const host = String.raw`(?<host>[a-z\d][a-z\d.-]*|\[[\da-f:]+\])`;
const user = String.raw`(?<user>\w[\w.-]*)`;
const path = String.raw`[\w.@+/-]`;
const s3 = new RegExp(String.raw`^s3:(https?://)?${host}(:\d{1,5})?/\w${path}*$`, 'i');
const sftp = new RegExp(`^sftp:${user}@${host}:${path}+$`, 'i');
const sftpUrl = new RegExp(String.raw`^sftp://${user}@${host}(:(?<port>\d{1,5}))?/${path}+$`, 'i');

/** The fault never quotes the text, which may contain a password. */
export function parseLocation(url: string): Location | { readonly fault: string } {
  if (url.length > charsMax) return { fault: `is longer than ${charsMax} characters` };
  if (url.startsWith('/')) {
    const fault = storagePathProblem(url);
    return fault === null ? { kind: 'directory' } : { fault };
  }
  if (url.startsWith('s3:'))
    return s3.test(url)
      ? { kind: 's3' }
      : { fault: 'must have the form s3:https://HOST[:PORT]/BUCKET[/PATH], without credentials' };
  if (!url.startsWith('sftp:'))
    return { fault: 'must start with s3: or sftp:, or be an absolute directory' };
  const found = (sftpUrl.exec(url) ?? (url.includes('[') ? null : sftp.exec(url)))?.groups;
  if (found === undefined)
    return { fault: 'must have the form sftp:USER@HOST:/PATH or sftp://USER@HOST:PORT//PATH' };
  const { user = '', host = '', port = '22' } = found;
  return { kind: 'sftp', user, host: host.replaceAll(/[[\]]/g, ''), port };
}

export function isDirectory({ url }: { readonly url: string }): boolean {
  return url.startsWith('/');
}

/** Returns the host of a repository whose server does not have to prove its identity, or null. */
export function unverifiedHost(repository: {
  readonly url: string;
  readonly hostKey?: string | undefined;
}): string | null {
  const { url, hostKey } = repository;
  if (/^s3:http:\/\//i.test(url)) return s3.exec(url)?.groups?.['host'] ?? null;
  const location = parseLocation(url);
  return 'host' in location && hostKey === undefined ? location.host : null;
}

export function locationError(url: string): string | null {
  const location = parseLocation(url);
  return 'fault' in location ? location.fault : null;
}

export function hostKeyError(key: string): string | null {
  return /^(ssh|ecdsa)-[\w-]{1,40} [A-Za-z\d+/=]{32,2000}$/.test(key)
    ? null
    : 'must be a key type and a public key without a comment, such as `ssh-ed25519 AAAA…`';
}
