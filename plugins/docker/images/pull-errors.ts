/** Translates image pull errors, which talk about sockets and HTTP requests, into messages for users. No side effects. */

import { PluginError } from '../../api.ts';
import { imageUnavailable, reasonOf } from '../engine/errors.ts';
import type { Credential } from '../../secrets-api.ts';
import { registrySecretNames } from '../../../crdt/containers/registries.ts';
import type { Reason, StartProblem } from '../../../crdt/reason.ts';

type PullError = Reason<StartProblem>;

const noSpace: PullError = { code: 'disk-full', text: 'no space is left for it' };

/** Known pull errors. The first match wins, because a registry's response may also contain connection details. */
function knownErrors(
  registry: string,
  login: PullError,
): readonly [RegExp, StartProblem, string][] {
  const denied =
    /^(?!.*no basic auth).*(pull access denied|requested access to the resource is denied|insufficient_scope)/is;
  const otherPlatform = /no matching manifest for|no match for platform/i;
  const unauthorized = /unauthorized|authentication required|no basic auth credentials/i;
  const missing = /manifest unknown|manifest for \S+ not found|name unknown|: not found$/i;
  const plainHttp = /server gave HTTP response to HTTPS client/i;
  const unreachable =
    /dial tcp|proxyconnect|i\/o timeout|TLS handshake timeout|Client\.Timeout|deadline exceeded|connection re(fused|set)|: EOF$/i;
  return [
    [/toomanyrequests|too many requests/i, 'not-pulled', `${registry} is rate-limiting requests`],
    [otherPlatform, 'not-pulled', "it was not built for this host's CPU architecture"],
    login.code === 'needs-login'
      ? [denied, 'private-or-missing', 'it does not exist or requires `docker login`']
      : [denied, login.code, `it does not exist, or its registry ${login.text}`],
    [unauthorized, login.code, `${registry} ${login.text}`],
    [missing, 'not-pulled', 'it does not exist in its registry'],
    [plainHttp, 'not-pulled', `${registry} does not support HTTPS`],
    [/x509: /i, 'not-pulled', `${registry} has an untrusted certificate`],
    [unreachable, 'unreachable', `${registry} cannot be reached`],
  ];
}

/** Returns a readable message for a known pull error, or null for an unknown one. `secret` is the registry's. */
export function describePullError(
  output: string,
  image: string,
  secret: Credential | null,
): PullError | null {
  const isAwaited = secret?.text === null && secret.isNeeded;
  const code = secret === null ? 'needs-login' : isAwaited ? 'awaits-secret' : 'bad-secret';
  const login: PullError = { code, text: `requires authentication${loginAdvice(image, secret)}` };
  const [, host] = /\bhttps?:\/\/([^/\s"]+)/.exec(output) ?? /\blookup (\S+)/.exec(output) ?? [];
  const registry = host === undefined ? 'its registry' : `registry ${host}`;
  const found = knownErrors(registry, login).find(([pattern]) => pattern.test(output));
  return describeDiskFull(output) ?? (found ? { code: found[1], text: found[2] } : null);
}

/** Completes the sentence 'the registry requires authentication'. */
function loginAdvice(image: string, secret: Credential | null): string {
  if (secret === null)
    return `: store USER:PASSWORD with \`trellis secret put ${registrySecretNames(image)[0]}\`, or run \`docker login\` on the service's hosts`;
  const { name, text, isNeeded } = secret;
  if (text !== null)
    return `, and did not accept secret ${name}: correct it with \`trellis secret put ${name}\``;
  return isNeeded
    ? `, and this host is waiting for secret ${name}`
    : `, and this host does not have secret ${name}: run the command on a host that \`trellis secret vault\` shows as open`;
}

/**
 * Returns a readable message if the disk is full, the only local cause for a failed pull from the cluster. Null for
 * other errors.
 */
export function describeDiskFull(output: string): PullError | null {
  return /no space left on device/i.test(output) ? noSpace : null;
}

/** Removes the engine's ephemeral source port from an error, so that the same problem always produces the same message. */
export function withoutOwnPort(output: string): string {
  return output.replaceAll(/\b(read|write) (tcp|udp) \S+->/g, '$1 $2 ');
}

/**
 * Converts a pull error to IMAGE_UNAVAILABLE. `describe` turns Docker's registry errors into readable messages. The
 * secret path of Trellis's built-in registry is removed from the message.
 */
export function toUnavailable(
  image: string,
  error: unknown,
  describe: (output: string) => PullError | null = () => null,
): PluginError {
  if (error instanceof PluginError && !['ENGINE_REFUSED', 'BLOB_UNAVAILABLE'].includes(error.code))
    return error;
  const output = withoutOwnPort(withoutSecret(reasonOf(error)));
  if ((error as PluginError | null)?.code === 'BLOB_UNAVAILABLE')
    return imageUnavailable(image, output, error, { problem: 'no-copy' });
  const known = describe(output);
  return known === null
    ? imageUnavailable(image, output, error)
    : imageUnavailable(image, known.text, error, { said: output, problem: known.code });
}

/** Removes the built-in registry's secret path, which must not appear in logs or messages. */
export function withoutSecret(text: string): string {
  return text.replaceAll(/(127\.0\.0\.1:\d+\/)[0-9a-f]{32}/g, '$1…');
}
