/**
 * Formats the web UI's login link for users. Keep the imports light, because both the CLI and the daemon's startup
 * print it.
 */
import type { LoginLinkAnswer } from '../../answers/operator.ts';

export function loginLinkLines(link: LoginLinkAnswer): readonly string[] {
  const { url, urls, operator, expiresAt, fingerprint } = link;
  const others = urls.slice(1).map((one) => new URL(one).host);
  return [
    url,
    '',
    `This link opens the web UI and logs you in as ${operator}. It works once and expires at ${expiresAt.slice(11, 16)} UTC.`,
    ...(others.length === 0 ? [] : [`The web UI is also available at ${others.join(', ')}.`]),
    "Your browser will show a warning, because the certificate is signed by the cluster's own CA. Continue if its SHA-256 fingerprint is:",
    fingerprint,
  ];
}
