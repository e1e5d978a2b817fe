/** Translates image pull errors, which talk about sockets and HTTP requests, into messages for users. No side effects. */

import { PluginError } from '../../api.ts';
import { imageUnavailable, reasonOf } from '../engine/errors.ts';
import type { Credential } from '../../secrets-api.ts';
import { registrySecretNames } from '../../../crdt/containers/registries.ts';
import type { Reason, StartProblem } from '../../../crdt/reason.ts';

function registry(text: string): string {
  const [, host = ''] =
    /\bhttps?:\/\/([^/\s"]+)/.exec(text) ?? /\blookup (\S+)/.exec(text) ?? ([] as string[]);
  return host === '' ? 'its registry' : `registry ${host}`;
}

type PullError = Reason<StartProblem>;

const noSpace: PullError = { code: 'disk-full', text: 'no space is left for it' };

function notPulled(text: string): PullError {
  return { code: 'not-pulled', text };
}

interface LoginState {
  /** Completes the sentence 'the registry requires authentication'. */
  readonly advice: string;
  readonly code: StartProblem;
}

/** Known pull errors. The first match wins, because a registry's response may also contain connection details. */
const knownErrors: readonly (readonly [RegExp, (text: string, login: LoginState) => PullError])[] =
  [
    [/no space left on device/i, () => noSpace],
    [
      /toomanyrequests|too many requests/i,
      (text) => notPulled(`${registry(text)} is rate-limiting requests`),
    ],
    [
      /no matching manifest for|no match for platform/i,
      () => notPulled("it was not built for this host's CPU architecture"),
    ],
    [
      /^(?!.*no basic auth).*(pull access denied|requested access to the resource is denied|insufficient_scope)/is,
      (_, { advice, code }) =>
        code !== 'needs-login'
          ? { code, text: `it does not exist, or its registry requires authentication${advice}` }
          : { code: 'private-or-missing', text: 'it does not exist or requires `docker login`' },
    ],
    [
      /unauthorized|authentication required|no basic auth credentials/i,
      (text, { advice, code }) => ({
        code,
        text: `${registry(text)} requires authentication${advice}`,
      }),
    ],
    [
      /manifest unknown|manifest for \S+ not found|name unknown|: not found$/i,
      () => notPulled('it does not exist in its registry'),
    ],
    [
      /server gave HTTP response to HTTPS client/i,
      (text) => notPulled(`${registry(text)} does not support HTTPS`),
    ],
    [/x509: /i, (text) => notPulled(`${registry(text)} has an untrusted certificate`)],
    [
      /dial tcp|proxyconnect|i\/o timeout|TLS handshake timeout|Client\.Timeout|deadline exceeded|connection re(fused|set)|: EOF$/i,
      (text) => ({ code: 'unreachable', text: `${registry(text)} cannot be reached` }),
    ],
  ];

/** Returns a readable message for a known pull error, or null for an unknown one. `secret` is the registry's. */
export function describePullError(
  output: string,
  image: string,
  secret: Credential | null,
): PullError | null {
  const isAwaited = secret?.text === null && secret.isNeeded;
  const code = secret === null ? 'needs-login' : isAwaited ? 'awaits-secret' : 'bad-secret';
  const login: LoginState = { advice: loginAdvice(image, secret), code };
  return knownErrors.find(([pattern]) => pattern.test(output))?.[1](output, login) ?? null;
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
  if (
    error instanceof PluginError &&
    error.code !== 'ENGINE_REFUSED' &&
    error.code !== 'BLOB_UNAVAILABLE'
  )
    return error;
  const output = withoutOwnPort(withoutSecret(reasonOf(error)));
  const known = describe(output);
  return known === null
    ? imageUnavailable(image, output, error)
    : imageUnavailable(image, known.text, error, { said: output, problem: known.code });
}

/** Removes the built-in registry's secret path, which must not appear in logs or messages. */
export function withoutSecret(text: string): string {
  return text.replaceAll(/(127\.0\.0\.1:\d+\/)[0-9a-f]{32}/g, '$1…');
}
