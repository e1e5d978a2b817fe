/**
 * Chooses the credentials for an image's registry: those in its secret, or else those that `docker login` stored for
 * the daemon's user. The engine has no credentials of its own, so they must be sent with each pull.
 */
import { readFile } from 'node:fs/promises';
import { homedir } from 'node:os';
import { join } from 'node:path';
import { dockerHub, registryOf, parseRegistryLogin } from '../../../crdt/containers/registries.ts';
import { programOutput } from '../../../daemon/system/start-program.ts';
import { jsonOrNull } from '../../../crdt/json.ts';
import type { PluginContext } from '../../api.ts';
import type { Credential } from '../../secrets-api.ts';
import { imageUnavailable } from '../engine/errors.ts';

const helperTimeoutMs = 10_000;
/** The key for Docker Hub in Docker's configuration files. */
const hub = 'https://index.docker.io/v1/';

/** Registry credentials in the format of the engine's API. */
export interface Login {
  readonly serveraddress: string;
  readonly username?: string;
  readonly password?: string;
  readonly identitytoken?: string;
}

interface Config {
  readonly auths?: Readonly<Record<string, { auth?: string; identitytoken?: string }>>;
  readonly credHelpers?: Readonly<Record<string, string>>;
  readonly credsStore?: string;
}

/**
 * Returns the credentials for an image's registry, or null if there are none. Rejects if a configured credential helper
 * fails.
 */
export async function loginFor(
  reference: string,
  directory = process.env['DOCKER_CONFIG'] ?? join(homedir(), '.docker'),
): Promise<Login | null> {
  const config = await readConfig(join(directory, 'config.json'));
  if (config === null) return null;
  const server = serverOf(reference);
  const helper = config.credHelpers?.[server] ?? config.credsStore;
  const login = helper === undefined ? null : await askHelper(helper, server);
  if (login !== null) return login;
  const named = Object.entries(config.auths ?? {}).find(
    ([name]) => hostOf(name) === hostOf(server),
  );
  if (named === undefined) return null;
  const { auth = '', identitytoken } = named[1];
  if (identitytoken) return { serveraddress: server, identitytoken };
  const text = Buffer.from(auth, 'base64').toString('utf8');
  const colon = text.indexOf(':');
  // If a credential helper stores the secret, this entry contains only the registry's name.
  if (colon < 1) return null;
  const password = text.slice(colon + 1).replaceAll('\0', '');
  return { serveraddress: server, username: text.slice(0, colon), password };
}

function serverOf(reference: string): string {
  const registry = registryOf(reference);
  return registry === dockerHub || registry === 'index.docker.io' ? hub : registry;
}

/** Extracts the host from a registry name, which may include a scheme and a path. */
function hostOf(server: string): string {
  return server.replace(/^https?:\/\//, '').split('/')[0] ?? '';
}

async function readConfig(path: string): Promise<Config | null> {
  try {
    return JSON.parse(await readFile(path, 'utf8')) as Config;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return null;
    throw new Error(`cannot read registry credentials from ${path}: ${(error as Error).message}`, {
      cause: error,
    });
  }
}

/** Gets credentials from a credential helper, or returns null if it has none for this server. */
async function askHelper(helper: string, server: string): Promise<Login | null> {
  const name = `docker-credential-${helper}`;
  if (!/^[A-Za-z0-9._-]+$/.test(name))
    throw new Error(`${helper} is not a valid credential helper name`);
  const options = { input: server, timeout: helperTimeoutMs };
  const { code, ...ended } = await programOutput(name, ['get'], options);
  const stdout = ended.stdout.toString();
  if (code !== 0) {
    const output = `${stdout}\n${ended.stderr}`;
    if (/credentials not found/i.test(output)) return null;
    throw new Error(
      `${name} failed to get credentials for ${server}: ${output.trim().slice(0, 200)}`,
    );
  }
  // Do not pass on the parser's message, because it quotes the output, which may contain the password.
  const printed = jsonOrNull(stdout) as { Username?: string; Secret?: string } | null;
  if (printed === null)
    throw new Error(`${name} did not print valid JSON; check it with \`docker login\``);
  const { Username: username = '', Secret: password = '' } = printed;
  return username === '<token>'
    ? { serveraddress: server, identitytoken: password }
    : { serveraddress: server, username, password };
}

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
