/** Checks the URL and the credentials of a repository. */
import { invalid } from '../../daemon/base/errors.ts';
import { isSshUrl } from './remote.ts';
import type { GitSource } from './schema.ts';

export type SourceFlags = { readonly url: string; readonly newHostKey?: boolean } & {
  readonly [Key in keyof GitSource]?: GitSource[Key] | undefined;
};

/** Flags that are not given keep their values. Credentials are kept only for the same URL. */
export function sourceOf(given: SourceFlags, known: GitSource | undefined): GitSource {
  const url = given.url.trim();
  const parsed = /^https?:\/\/[^\s?#]+$/.test(url) ? URL.parse(url) : null;
  if (parsed?.username || parsed?.password)
    throw invalid(
      'the URL must not contain a user or password; put USER:TOKEN in a file, and pass --credentials-file',
    );
  if (parsed === null && !isSshUrl(url))
    throw invalid(
      'the URL must look like https://example.com/team/shop.git, git@example.com:team/shop.git or ssh://git@example.com:2222/shop.git',
    );
  const { hasCredentials = false, hostKey = '', deployKey = '' } = known?.url === url ? known : {};
  return {
    url,
    branch: given.branch?.replace(/^refs\/heads\//, '') ?? known?.branch ?? 'main',
    intervalMs: given.intervalMs ?? known?.intervalMs ?? 300_000,
    paths: given.paths ?? known?.paths ?? ['.'],
    envFiles: given.envFiles?.filter(Boolean) ?? known?.envFiles ?? [],
    profiles: given.profiles ?? known?.profiles ?? [],
    role: given.role ?? known?.role ?? null,
    localImages: given.localImages || known?.localImages === true,
    hasCredentials,
    hostKey: given.newHostKey ? '' : hostKey,
    deployKey,
  };
}

export function cleanCredentials(typed: string, url: string): string {
  const text = typed.replaceAll(/[ \t]*(\r\n?|\n)/g, '\n').trim();
  if (isSshUrl(url)) {
    if (/^-----BEGIN [A-Z ]*PRIVATE KEY-----\n/.test(text)) return text;
    throw invalid(
      'an SSH URL needs a private key without a passphrase; leave the credentials out to generate one',
    );
  }
  if (!/^[^\n]+$/.test(text))
    throw invalid('the credentials for an HTTP URL must be one line: USER:TOKEN');
  return text.includes(':') ? text : `oauth2:${text}`;
}
