/**
 * Reads the registry credentials that `docker login` stored for the daemon's user. The engine has no credentials of its
 * own, so they must be sent with each pull.
 */
import { readFile } from 'node:fs/promises';
import { homedir } from 'node:os';
import { join } from 'node:path';
import { dockerHub, registryOf } from '../../../crdt/containers/registries.ts';
import { programOutput } from '../../shared/start-program.ts';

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
  if (helper !== undefined) {
    const login = await askHelper(helper, server);
    if (login !== null) return login;
  }
  const named = Object.entries(config.auths ?? {}).find(
    ([name]) => hostOf(name) === hostOf(server),
  );
  if (named === undefined) return null;
  const { auth = '', identitytoken } = named[1];
  if (identitytoken !== undefined && identitytoken !== '')
    return { serveraddress: server, identitytoken };
  const text = Buffer.from(auth, 'base64').toString('utf8');
  const colon = text.indexOf(':');
  // If a credential helper stores the secret, this entry contains only the registry's name.
  if (colon < 1) return null;
  const password = text.slice(colon + 1).replaceAll('\0', '');
  return { serveraddress: server, username: text.slice(0, colon), password };
}

export function serverOf(reference: string): string {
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
  const { Username: username = '', Secret: password = '' } = parseCredentials(name, stdout);
  return username === '<token>'
    ? { serveraddress: server, identitytoken: password }
    : { serveraddress: server, username, password };
}

function parseCredentials(helper: string, stdout: string): { Username?: string; Secret?: string } {
  try {
    return JSON.parse(stdout) as { Username?: string; Secret?: string };
  } catch {
    // Do not pass on the parser's message, because it quotes the output, which may contain the password.
    throw new Error(`${helper} did not print valid JSON; check it with \`docker login\``);
  }
}
