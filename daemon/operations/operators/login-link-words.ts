/**
 * Formats the web UI's login link for users. Keep the imports light, because both the CLI and the daemon's startup
 * print it.
 */
import type { LoginLinkAnswer } from './operator-answers.ts';

export function loginLinkLines(link: LoginLinkAnswer): readonly string[] {
  const { url, urls, operator, expiresAt, fingerprint } = link;
  const others = urls.slice(1).map((one) => new URL(one).host);
  return [
    url,
    '',
    `The web page: this address logs in as ${operator}, once and until ${expiresAt.slice(11, 16)} UTC.`,
    ...(others.length === 0 ? [] : [`The same page is at ${others.join(', ')}.`]),
    'Your browser will warn, since only this cluster vouches for the certificate. Go on if its SHA-256 fingerprint is',
    fingerprint,
  ];
}
