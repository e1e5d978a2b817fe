/** Chooses the credentials for an image's registry: those in its secret, or else those of `docker login`. */
import { parseRegistryLogin } from '../../../crdt/containers/registries.ts';
import type { PluginContext } from '../../api.ts';
import type { Credential } from '../../secrets-api.ts';
import { imageUnavailable } from '../engine/errors.ts';
import { loginFor, serverOf, type Login } from './registry-credentials.ts';

/** After this wait, a pull is attempted without the secret, so that a closed vault does not block public images. */
const waitMsMax = 10_000;
const pollMs = 100;

/** Waits a short time for a secret that this host is about to receive. */
export async function waitForRegistrySecret(image: string, context: PluginContext): Promise<void> {
  await context.timers.poll({ everyMs: pollMs, timeoutMs: waitMsMax }, () => {
    const secret = context.secrets?.registryCredential(image);
    return secret?.text !== null || !secret.isNeeded || context.timers.stopped.aborted;
  });
}

/** Rejects with IMAGE_UNAVAILABLE if the secret is malformed, or like `loginFor`. */
export async function registryLogin(
  image: string,
  secret: Credential | null,
): Promise<Login | null> {
  if (secret?.text == null) return await loginFor(image);
  const login = parseRegistryLogin(secret.text);
  if (login !== null) return { serveraddress: serverOf(image), ...login };
  throw imageUnavailable(
    image,
    `its registry requires authentication, and secret ${secret.name} is not USER:PASSWORD: run \`trellis secret put ${secret.name}\``,
    undefined,
    { problem: 'bad-secret' },
  );
}
